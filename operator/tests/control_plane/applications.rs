//! ChatApplications: the operator creates applications through a fake API, and writes their keys
//! into Secrets.

mod changes;
mod deletion;
mod fake_api;
mod identity;

use crate::control_plane::{eventually, in_a_namespace};
use crate::embedded_operator::EmbeddedOperator;
use crate::fake_kubelet::FakeKubelet;
use crate::fixtures::with_an_operator;
use crate::interceptor::{Action, Interceptor, Operation};
use crate::namespace::TestNamespace;
use fake_api::{ADMIN_KEY, FakeChatApi};
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use operator::application::ROTATE_KEY;
use operator::crd::{ChatApplication, SecretKey};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::JoinSet;

/// Runs a test with an operator, and with a system whose API is a fake.
fn with_a_chat_api(test: impl AsyncFnOnce(TestNamespace, FakeChatApi)) {
    with_an_operator(async |namespace, _| {
        let mut tasks = JoinSet::new();
        let api = FakeChatApi::start(&mut tasks, &namespace).await;
        install_system(&namespace).await;
        test(namespace, api).await;
    });
}

/// Installs the ChatSystem `acme`, whose admin key is being replaced.
async fn install_system(namespace: &TestNamespace) {
    let keys = format!("{ADMIN_KEY},the-next-admin-key");
    let secret = json!({ "metadata": { "name": "acme-admin" }, "stringData": { "key": keys } });
    let secret: Secret = serde_json::from_value(secret).unwrap();
    create_secret(namespace, &secret).await;
    create_system(namespace).await;
}

async fn create_secret(namespace: &TestNamespace, secret: &Secret) -> Secret {
    let (secrets, params) = (namespace.api::<Secret>(), PostParams::default());
    secrets.create(&params, secret).await.unwrap()
}

async fn patch_secret(namespace: &TestNamespace, name: &str, patch: Value) {
    let (secrets, params) = (namespace.api::<Secret>(), PatchParams::default());
    let (name, patch) = (format!("{name}-credentials"), Patch::Merge(patch));
    secrets.patch(&name, &params, &patch).await.unwrap();
}

async fn create_system(namespace: &TestNamespace) {
    let reference = SecretKey {
        name: "acme-admin".to_owned(),
        key: "key".to_owned(),
    };
    namespace
        .install(|system| system.spec.api.auth.admin_key_secret_ref = Some(reference))
        .await;
    namespace.wait_until_ready().await;
}

async fn create(namespace: &TestNamespace, name: &str, deletion_policy: &str) -> ChatApplication {
    let created = try_create(namespace, name, deletion_policy).await;
    created.unwrap()
}

async fn try_create(
    namespace: &TestNamespace,
    name: &str,
    deletion_policy: &str,
) -> Result<ChatApplication, kube::Error> {
    let application = json!({
        "apiVersion": "chatsystem.io/v1alpha1",
        "kind": "ChatApplication",
        "metadata": { "name": name },
        "spec": { "chatSystemName": "acme", "deletionPolicy": deletion_policy },
    });
    let application: ChatApplication = serde_json::from_value(application).unwrap();
    let applications = namespace.api::<ChatApplication>();
    let params = PostParams::default();
    applications.create(&params, &application).await
}

async fn patch(namespace: &TestNamespace, name: &str, patch: Value) -> Result<(), kube::Error> {
    let applications = namespace.api::<ChatApplication>();
    let (params, patch) = (PatchParams::default(), Patch::Merge(patch));
    applications.patch(name, &params, &patch).await.map(drop)
}

/// Makes the operator replace the key.
async fn rotate_key(namespace: &TestNamespace, name: &str, value: &str) {
    let annotations = json!({ "metadata": { "annotations": { ROTATE_KEY: value } } });
    patch(namespace, name, annotations).await.unwrap();
}

async fn wait_for_reason(namespace: &TestNamespace, name: &str, reason: &str) {
    let expected = format!("the ChatApplication {name} has the reason {reason}");
    eventually(&expected, async || {
        let applications = namespace.api::<ChatApplication>();
        let application = applications.get(name).await.unwrap();
        let status = application.status?;
        let is_current = status.observed_generation == application.metadata.generation;
        (is_current && status.conditions[0].reason == reason).then_some(())
    })
    .await;
}

/// The values in the Secret of a ChatApplication. Empty if it does not exist.
async fn secret_values(namespace: &TestNamespace, name: &str) -> BTreeMap<String, String> {
    let (secrets, name) = (namespace.api::<Secret>(), format!("{name}-credentials"));
    let data = secrets
        .get_opt(&name)
        .await
        .unwrap()
        .and_then(|found| found.data);
    let values = data.into_iter().flatten();
    values
        .map(|(name, value)| (name, String::from_utf8(value.0).unwrap()))
        .collect()
}

/// Waits until the Secret contains another key than `before`. Returns the token and the key.
async fn wait_for_key(namespace: &TestNamespace, name: &str, before: &str) -> (String, String) {
    eventually(
        &format!("the Secret of {name} contains a new key"),
        async || {
            let mut values = secret_values(namespace, name).await;
            let (token, key) = (values.remove("token")?, values.remove("key")?);
            (key != before).then_some((token, key))
        },
    )
    .await
}

/// Deletes a resource, and does not wait for its finalizer.
async fn start_deletion(namespace: &TestNamespace, name: &str) {
    let applications = namespace.api::<ChatApplication>();
    let params = DeleteParams::default();
    applications.delete(name, &params).await.unwrap();
}

async fn wait_until_deleted(namespace: &TestNamespace, name: &str) {
    let applications = namespace.api::<ChatApplication>();
    eventually(
        &format!("the ChatApplication {name} is deleted"),
        async || {
            let found = applications.get_opt(name).await.unwrap();
            found.is_none().then_some(())
        },
    )
    .await;
}

async fn delete_resource(namespace: &TestNamespace, name: &str) {
    start_deletion(namespace, name).await;
    wait_until_deleted(namespace, name).await;
}

#[test]
fn a_key_is_replaced_while_the_one_before_stays_valid() {
    with_a_chat_api(async |namespace, api| {
        let uid = create(&namespace, "billing", "Retain").await.uid().unwrap();
        wait_for_reason(&namespace, "billing", "KeyIssued").await;
        let (token, first) = wait_for_key(&namespace, "billing", "").await;
        let application = api.only_application();
        assert_eq!(
            (&application.token, application.active_keys()),
            (&token, vec![first.clone()])
        );
        let secrets = namespace.api::<Secret>();
        let secret = secrets.get("billing-credentials").await.unwrap();
        assert_eq!(secret.owner_references()[0].uid, uid);

        rotate_key(&namespace, "billing", "1").await;
        let (_, second) = wait_for_key(&namespace, "billing", &first).await;
        assert_eq!(
            api.only_application().active_keys(),
            [first, second.clone()]
        );
        rotate_key(&namespace, "billing", "2").await;
        let (same_token, third) = wait_for_key(&namespace, "billing", &second).await;
        assert_eq!(api.only_application().active_keys(), [second, third]);
        assert_eq!(same_token, token);
    });
}

#[test]
fn the_limits_of_an_application_are_those_of_its_resource() {
    with_a_chat_api(async |namespace, api| {
        create(&namespace, "billing", "Retain").await;
        let (_, key) = wait_for_key(&namespace, "billing", "").await;
        for (quota, expected) in [
            (
                json!({ "chats": 3, "messages": 5, "bytes": 7 }),
                json!({ "chats": 3, "messages": 5, "bytes": 7 }),
            ),
            // In a merge patch, null removes a field.
            (
                json!({ "messages": null }),
                json!({ "chats": 3, "messages": null, "bytes": 7 }),
            ),
            (
                json!(null),
                json!({ "chats": null, "messages": null, "bytes": null }),
            ),
        ] {
            let change = json!({ "spec": { "quota": quota } });
            patch(&namespace, "billing", change).await.unwrap();
            eventually(&format!("the quota is {expected}"), async || {
                (api.only_application().quota == expected).then_some(())
            })
            .await;
        }
        let change = json!({ "spec": { "rateLimit": { "keyRequestsPerSecond": 9 } } });
        patch(&namespace, "billing", change).await.unwrap();
        let rate = async || api.only_application().rate_limit;
        assert_eq!(eventually("the rate is set", rate).await["key"], 9);
        assert_eq!(api.only_application().active_keys(), [key]);

        api.is_overloaded
            .store(true, std::sync::atomic::Ordering::SeqCst);
        let change = json!({ "spec": { "quota": { "bytes": 1 } } });
        patch(&namespace, "billing", change).await.unwrap();
        wait_for_reason(&namespace, "billing", "ApiRefused").await;
    });
}

#[test]
fn the_retention_of_an_application_is_that_of_its_resource() {
    with_a_chat_api(async |namespace, api| {
        create(&namespace, "billing", "Retain").await;
        wait_for_key(&namespace, "billing", "").await;
        let set = async |days: &serde_json::Value| {
            let change = json!({ "spec": { "retentionDays": days } });
            patch(&namespace, "billing", change).await
        };
        for days in [json!(1), json!(36_500), json!(null)] {
            set(&days).await.unwrap();
            eventually(&format!("the retention is {days}"), async || {
                (api.only_application().retention_days == days).then_some(())
            })
            .await;
        }
        for days in [json!(0), json!(36_501)] {
            assert!(set(&days).await.is_err(), "{days}");
        }
    });
}

#[test]
fn a_key_stays_valid_while_the_api_is_down() {
    with_a_chat_api(async |namespace, _| {
        create(&namespace, "billing", "Retain").await;
        wait_for_reason(&namespace, "billing", "KeyIssued").await;

        let pods = namespace.api::<Pod>();
        pods.delete("api", &DeleteParams::default()).await.unwrap();
        // The restored address shows that the operator has checked the application again.
        let secrets = namespace.api::<Secret>();
        let change = Patch::Merge(json!({ "stringData": { "url": "changed" } }));
        let changed = secrets
            .patch("billing-credentials", &PatchParams::default(), &change)
            .await;
        let changed = changed.unwrap().data;
        eventually("the Secret is restored", async || {
            let secret = secrets.get("billing-credentials").await.unwrap();
            (secret.data != changed).then_some(())
        })
        .await;
        wait_for_reason(&namespace, "billing", "KeyIssued").await;
        rotate_key(&namespace, "billing", "1").await;
        wait_for_reason(&namespace, "billing", "ApiUnavailable").await;
    });
}

#[test]
fn an_invalid_application_is_refused() {
    in_a_namespace(async |namespace| {
        create(&namespace, &"a".repeat(200), "Retain").await;
        let too_long = try_create(&namespace, &"a".repeat(201), "Retain").await;
        create(&namespace, "billing", "Retain").await;
        let other = json!({ "spec": { "chatSystemName": "other" } });
        let other = patch(&namespace, "billing", other).await;
        for (refused, message) in [
            (too_long.map(drop), "metadata.name must have at most 200"),
            (other, "chatSystemName is immutable"),
        ] {
            let refused = refused.unwrap_err().to_string();
            assert!(refused.contains(message), "{refused}");
        }
    });
}

/// Loses the response to the first request that creates or changes a Secret after `is_armed` was
/// set.
#[derive(Default)]
struct LostResponse {
    is_armed: AtomicBool,
    /// Whether the API server executes the request.
    is_executed: bool,
}

impl Interceptor for LostResponse {
    fn action(&self, operation: Operation, path: &str) -> Action {
        let is_write = matches!(operation, Operation::Write(_)) && path.contains("/secrets");
        if !is_write || !self.is_armed.swap(false, Ordering::SeqCst) {
            return Action::Forward;
        }
        if self.is_executed {
            Action::DropResponse
        } else {
            Action::DropRequest
        }
    }
}

/// Interrupts the first write of the Secret, and the one that replaces its key. There must be one
/// application, whose old key stays valid.
async fn interrupt(namespace: TestNamespace, is_executed: bool) {
    let _kubelet = FakeKubelet::start(&namespace);
    let lost_response = Arc::new(LostResponse {
        is_executed,
        ..LostResponse::default()
    });
    let _operator = EmbeddedOperator::start_with_interceptor(&namespace, lost_response.clone());
    let mut tasks = JoinSet::new();
    let api = FakeChatApi::start(&mut tasks, &namespace).await;
    install_system(&namespace).await;
    let mut before = String::new();
    for is_new in [true, false] {
        lost_response.is_armed.store(true, Ordering::SeqCst);
        if is_new {
            drop(create(&namespace, "billing", "Retain").await)
        } else {
            rotate_key(&namespace, "billing", "1").await
        }
        let (token, key) = wait_for_key(&namespace, "billing", &before).await;
        let application = api.only_application();
        assert_eq!(application.token, token);
        let active = application.active_keys();
        assert!(active.contains(&key), "{key} is not in {active:?}");
        assert!(
            is_new || active.contains(&before),
            "{before} is not in {active:?}"
        );
        before = key;
    }
    wait_for_reason(&namespace, "billing", "KeyIssued").await;
}

#[test]
fn a_secret_that_was_not_written_gets_another_key_of_the_same_application() {
    in_a_namespace(async |namespace| interrupt(namespace, false).await);
}

#[test]
fn a_secret_whose_write_was_not_confirmed_keeps_its_key() {
    in_a_namespace(async |namespace| interrupt(namespace, true).await);
}

#[test]
fn no_key_is_added_while_the_secret_cannot_be_written() {
    with_a_chat_api(async |namespace, api| {
        create(&namespace, "billing", "Retain").await;
        let (_, key) = wait_for_key(&namespace, "billing", "").await;
        patch_secret(&namespace, "billing", json!({ "immutable": true })).await;
        rotate_key(&namespace, "billing", "1").await;
        wait_for_reason(&namespace, "billing", "ApplyRefused").await;
        assert_eq!(api.only_application().keys, [(key, false)]);
    });
}
