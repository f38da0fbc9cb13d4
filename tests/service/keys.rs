//! Keys that can only read, keys that expire, and how long they are listed.

use crate::operations::{Operation, operations};
use crate::system::{ADMIN_KEY, System, TIMEOUT, with_keys};
use http::Method;
use model::clock;
use serde_json::{Value, json};
use testkit::client::token_of;
use testkit::eventually::eventually;
use testkit::response::Response;

/// Returns a system, the path of an application in it, and the application's first key.
async fn start_system_with_application() -> (System, String, String) {
    let system = System::with(with_keys()).await;
    let created = system.create_application_with_key().await;
    let key = created.string("api_key").to_owned();
    (system, created.location(), key)
}

async fn create_key(system: &System, path: &str, key: &str, body: Value) -> Response {
    let keys = format!("{path}/keys");
    system.with_key(key).post(&keys, body).await
}

#[tokio::test]
async fn a_key_that_only_reads_can_be_used_for_every_get_and_nothing_else() {
    let (system, path, key) = start_system_with_application().await;
    let created = create_key(&system, &path, &key, json!({ "access": "read" })).await;
    let reader = system.with_key(created.expect(201).string("api_key"));
    let token = token_of(&path);
    let body = json!({ "application_token": token, "chat_number": 1, "content": "x" });
    for operation in operations().filter(Operation::needs_credential) {
        let call = reader.call(operation.method.clone(), &operation.path(token));
        let response = call.json(&body).send().await;
        let is_application_route = operation.template.contains("{token}");
        if is_application_route && operation.method == Method::GET {
            let is_refused = matches!(response.status, 401 | 403);
            assert!(!is_refused, "{}: {response:?}", operation.route());
            continue;
        }
        let refused = response.expect_problem(403, "forbidden");
        if is_application_route {
            refused.expect_detail("this key can only read; send a key whose access is 'write'");
        }
    }
}

#[tokio::test]
async fn an_expired_key_is_refused_and_does_not_count_against_the_limit() {
    let (system, path, key) = start_system_with_application().await;
    let expires_at = clock::now().plus(3_000).to_rfc3339();
    let body = json!({ "expires_at": expires_at });
    let created = create_key(&system, &path, &key, body).await.expect(201);
    let expiring = created.string("api_key");
    let show = || system.call(Method::GET, &path).key(expiring).send();
    show().await.expect(200);
    create_key(&system, &path, &key, json!({ "access": null }))
        .await
        .expect_invalid(&["keys"]);

    eventually(TIMEOUT, show, |response| response.status != 200)
        .await
        .expect_problem(401, "unauthenticated");
    create_key(&system, &path, &key, json!({}))
        .await
        .expect(201);
    let list = system.call(Method::GET, &format!("{path}/keys")).key(&key);
    let listed = list.send().await.expect(200);
    let shown = listed.body["data"].as_array().unwrap().iter();
    let shown = shown.map(|key| (&key["access"], &key["expires_at"], &key["revoked_at"]));
    let (write, null) = (json!("write"), Value::Null);
    assert_eq!(
        shown.collect::<Vec<_>>(),
        [
            (&write, &null, &null),
            (&write, &json!(expires_at), &null),
            (&write, &null, &null)
        ]
    );
}

#[tokio::test]
async fn a_new_key_with_an_invalid_field_is_refused() {
    let (system, path, key) = start_system_with_application().await;
    for (body, field, problem) in [
        (
            json!({ "access": "admin" }),
            "access",
            "is neither 'read' nor 'write'",
        ),
        (
            json!({ "expires_at": "2020-01-01T00:00:00Z" }),
            "expires_at",
            "is not in the future",
        ),
        (
            json!({ "expires_at": "tomorrow" }),
            "expires_at",
            "is not an RFC 3339 time from 1970 on",
        ),
        (
            json!({ "name": "x" }),
            "name",
            "is not a field of this request",
        ),
    ] {
        let refused = create_key(&system, &path, &key, body)
            .await
            .expect_invalid(&[field]);
        assert_eq!(refused.body["errors"][0]["problem"], problem);
    }
}

#[tokio::test]
async fn a_revoked_key_is_deleted_after_30_days() {
    let (system, path, key) = start_system_with_application().await;
    create_key(&system, &path, &key, json!({}))
        .await
        .expect(201);
    let id = key.split('_').nth(1).unwrap();
    let revoke = system.call(Method::DELETE, &format!("{path}/keys/{id}"));
    revoke.key(ADMIN_KEY).send().await.expect(204);
    let keys = async || system.count("SELECT COUNT(*) FROM api_keys").await;
    assert_eq!(keys().await, 2);
    const DAYS_31: &str = "UPDATE api_keys SET revoked_at = revoked_at - 2678400000 \
                           WHERE revoked_at IS NOT NULL";
    system.execute(DAYS_31).await;
    eventually(TIMEOUT, keys, |keys| *keys == 1).await;
    let admin = system.with_key(ADMIN_KEY);
    assert_eq!(admin.list(&format!("{path}/keys")).await.len(), 1);
}
