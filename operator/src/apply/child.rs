//! Decides whether a child has to be written, and writes it.

use super::{ALREADY_EXISTS, Applier, ApplyError};
use crate::build::{APPLIED_HASH, MANAGER};
use crate::kinds::Kind;
use crate::observe::child_state::{self, ChildId, ChildState};
use kube::Api;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::core::Status;
use serde::Serialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

/// The result of an apply, kept to recognize later changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastApply {
    pub(super) hash: String,
    /// The `managed_fields_hash` of the child after the apply.
    pub(super) managed_fields_hash: Option<u64>,
    /// The resourceVersion that the watch had delivered before the apply. While this is still the
    /// newest one, the watch has not delivered the result of the apply, and `managed_fields_hash`
    /// cannot be compared.
    pub(super) previous_version: Option<String>,
}

/// A child in its desired state.
pub(super) struct DesiredChild {
    pub(super) id: ChildId,
    hash: String,
    pub(super) document: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApplyOutcome {
    Unchanged,
    Changed,
}

impl LastApply {
    /// Whether `current` is the result of the apply or newer.
    fn is_delivered(&self, current: &ChildState) -> bool {
        self.previous_version.as_deref() != Some(&current.resource_version)
    }

    /// The outcome if nothing has to be written. Before the watch delivers the last apply, the
    /// facts of the child are outdated: its rollout would seem to be finished.
    fn outcome(&self, current: &ChildState) -> ApplyOutcome {
        if self.is_delivered(current) {
            ApplyOutcome::Unchanged
        } else {
            ApplyOutcome::Changed
        }
    }
}

impl DesiredChild {
    pub(super) fn new(object: &impl Serialize) -> Self {
        let mut document = serde_json::to_value(object).expect("objects have a JSON form");
        let digest = Sha256::digest(document.to_string());
        let hash: String = digest[..8]
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        document["metadata"]["annotations"][APPLIED_HASH] = hash.clone().into();
        Self {
            id: ChildId::of(&document),
            hash,
            document,
        }
    }

    /// Whether the child has to be written. After a start of the operator every child is written
    /// once, because only the response says which fields the operator manages. Writes without a
    /// difference change nothing.
    fn needs_apply(&self, current: Option<&ChildState>, last_apply: Option<&LastApply>) -> bool {
        let (Some(current), Some(last_apply)) = (current, last_apply) else {
            return true;
        };
        if last_apply.hash != self.hash {
            return true;
        }
        if !last_apply.is_delivered(current) {
            return false;
        }
        current.managed_fields_hash != last_apply.managed_fields_hash
            || !self.is_last_applied(current)
    }

    /// Whether this document was applied last, perhaps by an earlier operator.
    pub(super) fn is_last_applied(&self, current: &ChildState) -> bool {
        current.applied_hash.as_ref() == Some(&self.hash)
    }
}

impl Applier<'_> {
    pub(super) fn needs_apply(&self, desired: &DesiredChild) -> bool {
        let id = &desired.id;
        desired.needs_apply(self.children.get(id), self.last_applies.get(id))
    }

    /// Whether the operator has set the class of this Ingress. Reads the Ingress from the API
    /// server, because the index does not keep its managed fields.
    pub(super) async fn manages_ingress_class(
        &self,
        ingress: &ChildId,
    ) -> Result<bool, ApplyError> {
        let found = self.api(ingress.kind).get_metadata_opt(&ingress.name).await;
        let found = found.map_err(|error| ApplyError {
            child: ingress.clone(),
            error,
        })?;
        Ok(found.is_some_and(|found| child_state::manages_ingress_class(&found.metadata)))
    }

    /// Writes the child if this is needed.
    pub(super) async fn apply_child(
        &mut self,
        desired: DesiredChild,
    ) -> Result<ApplyOutcome, ApplyError> {
        let kind = desired.id.kind;
        let current = self.children.get(&desired.id);
        if !self.needs_apply(&desired) {
            let last_apply = self.last_applies.get(&desired.id).zip(current);
            let outcome = last_apply.map(|(last, current)| last.outcome(current));
            return Ok(outcome.unwrap_or(ApplyOutcome::Unchanged));
        }
        if current.is_none() {
            self.check_owner(&desired.id).await?;
        }
        let api = self.api(kind);
        let params = PatchParams::apply(MANAGER).force();
        let patch = Patch::Apply(&desired.document);
        let result = api.patch_metadata(&desired.id.name, &params, &patch).await;
        let meta = match result {
            Ok(object) => object.metadata,
            Err(error) => {
                return Err(ApplyError {
                    child: desired.id,
                    error,
                });
            }
        };
        let previous_version = current.map(|current| current.resource_version.clone());
        let outcome = if previous_version == meta.resource_version {
            ApplyOutcome::Unchanged
        } else {
            ApplyOutcome::Changed
        };
        if outcome == ApplyOutcome::Changed {
            let name = &desired.id.name;
            tracing::info!(
                namespace = self.namespace,
                kind = kind.name(),
                name,
                "applied"
            );
        }
        let last_apply = LastApply {
            hash: desired.hash,
            managed_fields_hash: child_state::managed_fields_hash(&meta),
            previous_version: previous_version.filter(|_| outcome == ApplyOutcome::Changed),
        };
        self.last_applies.insert(desired.id, last_apply);
        Ok(outcome)
    }

    /// Fails if an object with this name exists and does not belong to this ChatSystem. Server-side
    /// apply would take it over.
    async fn check_owner(&self, child: &ChildId) -> Result<(), ApplyError> {
        let found = self.api(child.kind).get_metadata_opt(&child.name).await;
        let error = match found {
            Ok(Some(found)) if !child_state::belongs_to(&found.metadata, self.uid, self.name) => {
                let message = "it exists and does not belong to this ChatSystem";
                let status = Status::failure(message, ALREADY_EXISTS).with_code(409);
                kube::Error::Api(status.boxed())
            }
            Ok(_) => return Ok(()),
            Err(error) => error,
        };
        Err(ApplyError {
            child: child.clone(),
            error,
        })
    }

    pub(super) fn api(&self, kind: Kind) -> Api<DynamicObject> {
        Api::namespaced_with(self.client.clone(), self.namespace, &kind.resource())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::child_state::Facts;
    use serde_json::json;

    fn desired(value: &str) -> DesiredChild {
        DesiredChild::new(&json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": "acme-config", "labels": { "ours": "yes" } },
            "data": { "key": value },
        }))
    }

    impl DesiredChild {
        /// The state of the child right after it was applied.
        pub(in crate::apply) fn applied_state(&self) -> ChildState {
            ChildState {
                resource_version: "20".to_owned(),
                managed_fields_hash: Some(7),
                applied_hash: Some(self.hash.clone()),
                checksum: None,
                facts: Facts::None,
            }
        }
    }

    fn current(desired: &DesiredChild) -> ChildState {
        desired.applied_state()
    }

    fn last_apply(desired: &DesiredChild) -> LastApply {
        LastApply {
            hash: desired.hash.clone(),
            managed_fields_hash: Some(7),
            previous_version: Some("10".to_owned()),
        }
    }

    #[test]
    fn a_child_in_its_desired_state_is_not_written() {
        let desired = desired("value");
        let current = current(&desired);
        assert!(!desired.needs_apply(Some(&current), Some(&last_apply(&desired))));
    }

    #[test]
    fn a_child_is_written_if_another_operator_has_applied_another_document() {
        let desired = desired("value");
        let current = current(&super::tests::desired("outdated"));
        assert!(desired.needs_apply(Some(&current), Some(&last_apply(&desired))));
    }

    #[test]
    fn a_child_that_is_missing_or_was_not_applied_in_this_version_is_written() {
        let desired = desired("value");
        let (current, last_apply) = (current(&desired), last_apply(&desired));
        assert!(desired.needs_apply(None, Some(&last_apply)));
        assert!(desired.needs_apply(Some(&current), None), "after a start");
        let other = super::tests::desired("other");
        assert!(other.needs_apply(Some(&current), Some(&last_apply)));
    }

    #[test]
    fn a_child_is_written_if_another_manager_took_over_a_managed_field() {
        let desired = desired("value");
        let mut changed = current(&desired);
        changed.managed_fields_hash = Some(8);
        assert!(desired.needs_apply(Some(&changed), Some(&last_apply(&desired))));
        let mut extended = current(&desired);
        extended.resource_version = "21".to_owned();
        let needs_apply = desired.needs_apply(Some(&extended), Some(&last_apply(&desired)));
        assert!(!needs_apply, "fields of other managers do not matter");
    }

    #[test]
    fn a_child_is_not_written_again_before_the_watch_delivers_the_last_apply() {
        let desired = desired("value");
        let mut outdated = current(&desired);
        outdated.resource_version = "10".to_owned();
        outdated.managed_fields_hash = Some(6);
        let last_apply = last_apply(&desired);
        assert!(!desired.needs_apply(Some(&outdated), Some(&last_apply)));
        // What waits for its rollout goes on waiting.
        assert_eq!(last_apply.outcome(&outdated), ApplyOutcome::Changed);
        let current = current(&desired);
        assert_eq!(last_apply.outcome(&current), ApplyOutcome::Unchanged);
    }
}
