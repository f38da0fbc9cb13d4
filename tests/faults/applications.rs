//! A client that creates and deletes applications, and the check of what it was told.

use crate::check::{Finding, Harm};
use reqwest::Method;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use testkit::client::Client;
use testkit::load::Load;
use testkit::seed::Seed;
use tokio::time::sleep;

pub(crate) const PATH: &str = "/api/v1/applications";
const PAUSE: Duration = Duration::from_millis(500);

/// An application whose create was accepted.
pub(crate) struct Application {
    /// Unique in a round, and also the idempotency key.
    name: String,
    token: String,
    /// `None`: the result of its delete is unknown.
    is_deleted: Option<bool>,
}

/// Runs until the load is over. Every second application is deleted a little later.
pub(crate) async fn create_and_delete(
    client: Client,
    load: Arc<Load>,
    seed: Seed,
) -> Vec<Application> {
    let mut created: Vec<Application> = Vec::new();
    while !load.is_over() {
        let name = format!("{}-{}", seed.number(), created.len());
        created.push(create(&client, name).await);
        if let Some(earlier) = created.len().checked_sub(4).filter(|index| index % 2 == 0) {
            created[earlier].is_deleted = delete(&client, &created[earlier].token).await;
        }
    }
    created
}

async fn create(client: &Client, name: String) -> Application {
    loop {
        sleep(PAUSE).await;
        let call = client.call(Method::POST, PATH).idempotency_key(&name);
        let sent = call.json(json!({ "name": name })).try_send().await;
        let Some(response) = sent
            .ok()
            .filter(|sent| ![409, 503, 504].contains(&sent.status))
        else {
            continue;
        };
        return Application {
            name,
            token: response.expect(201).string("token").to_owned(),
            is_deleted: Some(false),
        };
    }
}

async fn delete(client: &Client, token: &str) -> Option<bool> {
    let call = client.call(Method::DELETE, &format!("{PATH}/{token}"));
    let response = call.try_send().await.ok()?;
    let is_unknown = matches!(response.problem_slug(), Some("outcome-unknown" | "timeout"));
    (!is_unknown).then_some(response.status == 202)
}

impl Application {
    /// `listed` are all applications at the end of the round.
    pub(crate) fn check(&self, listed: &[Value]) -> Option<Finding> {
        let named = listed.iter().filter(|other| other["name"] == *self.name);
        let (same, others): (Vec<_>, Vec<_>) =
            named.partition(|other| other["token"] == *self.token);
        let (harm, problem) = match (self.is_deleted, same.is_empty()) {
            (Some(false), true) => (Harm::Lost, "was accepted, but does not exist"),
            (Some(true), false) => (Harm::Lost, "exists after an accepted delete"),
            _ if !others.is_empty() => (Harm::Doubled, "was also created with another token"),
            _ => return None,
        };
        let description = format!("application {} ({}) {problem}", self.token, self.name);
        Some(Finding { harm, description })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_exists_once_unless_it_was_deleted() {
        for (is_deleted, tokens, harm) in [
            (Some(false), &["a"][..], None),
            (Some(false), &[], Some(Harm::Lost)),
            (Some(false), &["a", "b"], Some(Harm::Doubled)),
            (Some(true), &[], None),
            (Some(true), &["a"], Some(Harm::Lost)),
            (None, &[], None),
            (None, &["a"], None),
        ] {
            let application = Application {
                name: "name".to_owned(),
                token: "a".to_owned(),
                is_deleted,
            };
            let listed = tokens
                .iter()
                .map(|token| json!({ "name": "name", "token": token }));
            let finding = application.check(&listed.collect::<Vec<_>>());
            assert_eq!(
                finding.map(|finding| finding.harm),
                harm,
                "{is_deleted:?} {tokens:?}"
            );
        }
    }
}
