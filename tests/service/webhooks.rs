//! The settings of webhooks. Without a worker that sends, nothing is delivered here.

use crate::system::{ADMIN_KEY, System, start_system, with_keys};
use http::Method;
use serde_json::{Value, json};
use testkit::response::Response;

const URL: &str = "https://example.com/webhooks";

async fn create(system: &System, application: &str) -> Response {
    let webhooks = format!("{application}/webhooks");
    system.post(&webhooks, json!({ "url": URL })).await
}

#[tokio::test]
async fn a_webhook_can_be_created_shown_changed_and_deleted() {
    let system = start_system().await;
    let application = system.create_application().await;
    let created = create(&system, &application).await.expect(201);
    let path = created.location();
    let secret = created.string("secret");
    assert!(
        secret.starts_with("whsec_") && secret.len() == 50,
        "{secret}"
    );
    let shown = system.get(&path).await.expect(200);
    let expected = json!({
        "id": created.body["id"],
        "url": URL,
        "events": null,
        "unread_after_seconds": null,
        "enabled": true,
        "last_success_at": null,
        "failing_since": null,
        "next_attempt_at": null,
        "last_error": null,
        "created_at": created.body["created_at"],
        "updated_at": created.body["updated_at"],
    });
    assert_eq!(shown.body, expected);
    let listed = system.get(&format!("{application}/webhooks")).await;
    assert_eq!(listed.expect(200).body["data"], json!([expected]));

    let replaced = system.call(Method::POST, &format!("{path}/secret"));
    assert_ne!(replaced.send().await.expect(200).body["secret"], secret);
    let test = || system.call(Method::POST, &format!("{path}/test")).send();
    test().await.expect(202);
    let disable = json!({ "enabled": false });
    let changed = system.patch(&path, disable).await.expect(200);
    assert_eq!(
        (&changed.body["enabled"], &changed.body["url"]),
        (&json!(false), &json!(URL))
    );
    test().await.expect_invalid(&["webhook_id"]);

    system.delete(&path).await.expect(204);
    system.get(&path).await.expect_problem(404, "not-found");
    system.delete(&path).await.expect_problem(404, "not-found");
}

#[tokio::test]
async fn an_invalid_webhook_is_refused_and_an_application_has_at_most_ten() {
    let system = start_system().await;
    let application = system.create_application().await;
    let webhooks = format!("{application}/webhooks");
    for (body, field) in [
        (json!({}), "url"),
        (json!({ "url": "example.com" }), "url"),
        (json!({ "url": "https://user:password@example.com" }), "url"),
        (json!({ "url": 7 }), "url"),
        (json!({ "url": "http://example.com" }), "url"),
        (json!({ "url": "https://10.0.0.1" }), "url"),
        (json!({ "url": URL, "secret": "mine" }), "secret"),
    ] {
        system.post(&webhooks, body).await.expect_invalid(&[field]);
    }
    let path = create(&system, &application).await.expect(201).location();
    let unclear = json!({ "enabled": "yes" });
    system
        .patch(&path, unclear)
        .await
        .expect_invalid(&["enabled"]);
    let internal = json!({ "url": "https://10.0.0.1" });
    system.patch(&path, internal).await.expect_invalid(&["url"]);
    system
        .patch(&path, json!({}))
        .await
        .expect_invalid(&["(body)"]);
    for _ in 1..10 {
        create(&system, &application).await.expect(201);
    }
    create(&system, &application)
        .await
        .expect_invalid(&["webhooks"]);
}

#[tokio::test]
async fn a_tenant_cannot_use_the_webhooks_of_another() {
    let system = System::with(with_keys()).await;
    let (owner, other) = (
        system.create_application_with_key().await,
        system.create_application_with_key().await,
    );
    let webhooks = format!("{}/webhooks", owner.location());
    let create = system.call(Method::POST, &webhooks).key(ADMIN_KEY);
    let created = create.json(json!({ "url": URL })).send().await.expect(201);
    let id = created.string("id");
    let own_path = format!("{}/webhooks/{id}", other.location());
    let key = other.string("api_key");
    for (method, path) in [
        (Method::GET, own_path.clone()),
        (Method::DELETE, own_path.clone()),
        (Method::POST, format!("{own_path}/secret")),
        (Method::POST, format!("{own_path}/test")),
    ] {
        let refused = system.call(method, &path).key(key).send().await;
        refused.expect_problem(404, "not-found");
    }
    let shown = system.call(Method::GET, &created.location()).key(ADMIN_KEY);
    assert_eq!(
        shown.send().await.expect(200).body["enabled"],
        Value::Bool(true)
    );
}

#[tokio::test]
async fn a_webhook_gets_either_changes_or_unread_messages() {
    let system = start_system().await;
    let webhooks = format!("{}/webhooks", system.create_application().await);
    let body = json!({ "url": "https://example.com/", "events": ["member.left", "chat.created"] });
    let webhook = system.create(&webhooks, body).await;
    for (edit, expected) in [
        (
            json!({ "unread_after_seconds": null }),
            Some(json!([["chat.created", "member.left"], null])),
        ),
        (json!({ "unread_after_seconds": 60 }), None),
        (json!({ "events": ["message.unread"] }), None),
        (json!({ "events": ["message.sent"] }), None),
        (json!({ "events": [] }), None),
        (
            json!({ "events": null, "unread_after_seconds": 60 }),
            Some(json!([["message.unread"], 60])),
        ),
        (
            json!({ "events": ["message.unread"], "unread_after_seconds": 5 }),
            Some(json!([["message.unread"], 5])),
        ),
        (
            json!({ "unread_after_seconds": null }),
            Some(json!([null, null])),
        ),
    ] {
        let response = system.patch(&webhook, edit).await;
        let shown = json!([
            response.body["events"],
            response.body["unread_after_seconds"]
        ]);
        match expected {
            Some(expected) => assert_eq!(shown, expected),
            None => drop(response.expect_invalid(&["events"])),
        }
    }
}
