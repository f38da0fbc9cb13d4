//! A ChatApplication on a real API: clients use the keys in its Secret.

use serde_json::json;
use testkit::client::Client;
use testkit::eventually::eventually;
use testkit::kubernetes::{SOON, System};
use testkit::repository::repository;

const SECRET: &str = "billing-credentials";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn a_key_in_a_secret_is_replaced_without_an_interruption() {
    let system = System::installed().await;
    let client = Client::new(system.addresses()).await;
    let sample = repository("examples/application.yaml");
    system.kubectl(&["apply", "--filename", &sample]);
    system.wait_for(&["get", "secret", SECRET]).await;
    let token = system.secret_value(SECRET, "token");
    let first = system.secret_value(SECRET, "key");
    let chats = format!("/api/v1/applications/{token}/chats");
    let old = client.with_key(&first);
    old.post(&chats, json!({})).await.expect(201);

    // The value has to be new, also if an earlier test has replaced a key.
    let id = first.split('_').nth(1).expect("the key contains its id");
    let rotation = format!("chatsystem.io/rotate-key={id}");
    let annotate = ["annotate", "chatapplication/billing", "--overwrite"];
    system.kubectl(&[&annotate[..], &[&rotation]].concat());
    let key = async || system.secret_value(SECRET, "key");
    let second = eventually(SOON, key, |key| *key != first).await;
    let new = client.with_key(&second);
    for client in [&old, &new] {
        client.post(&chats, json!({})).await.expect(201);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn a_resource_that_is_applied_again_keeps_its_application_unless_that_was_deleted() {
    let system = System::installed().await;
    let apply_and_delete = |deletion_policy: &str| {
        system.apply(&json!({
            "apiVersion": "chatsystem.io/v1alpha1",
            "kind": "ChatApplication",
            "metadata": { "name": "shop" },
            "spec": { "chatSystemName": "acme", "deletionPolicy": deletion_policy },
        }));
        let resource = "chatapplication/shop";
        system.kubectl(&["wait", resource, "--for=condition=Ready", "--timeout=2m"]);
        let token = system.secret_value("shop-credentials", "token");
        system.kubectl(&["delete", resource, "--timeout=2m"]);
        token
    };
    let [retained, deleted, new] = ["Retain", "Delete", "Delete"].map(apply_and_delete);
    assert_eq!(retained, deleted);
    assert_ne!(deleted, new);
}
