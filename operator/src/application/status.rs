//! Computes the status of a ChatApplication.

use super::secret_name;
use crate::crd::{ChatApplication, ChatApplicationStatus};
use crate::failure::Failure;
use crate::status::{condition, failed};
use k8s_openapi::jiff::Timestamp;

/// The new status. `failure`: why the Secret does not contain a valid key, or why the quota cannot
/// be set or the application cannot be deleted.
pub(super) fn application_status(
    resource: &ChatApplication,
    failure: Option<&Failure>,
    now: Timestamp,
) -> ChatApplicationStatus {
    let ready = match failure {
        Some(failure) => failed("Ready", failure),
        None => {
            let message = format!(
                "the Secret {} contains the URL, the token and the key",
                secret_name(resource)
            );
            condition("Ready", "True", "KeyIssued", message)
        }
    };
    let before = resource.status.as_ref();
    let application = before.and_then(|status| status.application.clone());
    let before = before.map_or(&[][..], |status| &status.conditions);
    let generation = resource.metadata.generation;
    ChatApplicationStatus {
        observed_generation: generation,
        application,
        conditions: vec![ready.complete(generation, before, now)],
    }
}

/// Whether the current specification was applied, and nothing has failed since.
pub(super) fn is_ready(resource: &ChatApplication) -> bool {
    let mut conditions = resource.status.iter().flat_map(|status| &status.conditions);
    conditions
        .any(|it| it.status == "True" && it.observed_generation == resource.metadata.generation)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_failure_changes_the_transition_time_only_once() {
        let resource = json!({
            "apiVersion": "chatsystem.io/v1alpha1",
            "kind": "ChatApplication",
            "metadata": { "name": "billing", "generation": 2 },
            "spec": { "chatSystemName": "acme" },
        });
        let mut resource: ChatApplication = serde_json::from_value(resource).unwrap();
        let failure = |reason: &str| Failure {
            reason: reason.to_owned(),
            message: String::new(),
        };
        let (one, other) = (failure("ApiUnavailable"), failure("ApplicationDeleted"));
        for (second, failure, expected) in [
            (1, None, ("True", "KeyIssued", 1)),
            (2, None, ("True", "KeyIssued", 1)),
            (3, Some(&one), ("False", "ApiUnavailable", 3)),
            (4, Some(&other), ("False", "ApplicationDeleted", 3)),
        ] {
            let now = Timestamp::from_second(second).unwrap();
            let status = application_status(&resource, failure, now);
            assert_eq!(status.observed_generation, Some(2));
            let ready = &status.conditions[0];
            let since = ready.last_transition_time.0.as_second();
            assert_eq!((&*ready.status, &*ready.reason, since), expected);
            resource.status = Some(status);
        }
    }
}
