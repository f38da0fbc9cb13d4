//! Keys that can only read, keys that expire, and how long they are listed.

use crate::contract::DOCUMENT;
use crate::system::{ADMIN_KEY, Response, System, eventually, with_keys};
use http::Method;
use model::clock;
use serde_json::{Value, json};

/// Returns a system, the path of an application in it, and the application's first key.
async fn start_system_with_application() -> (System, String, String) {
    let system = System::with(with_keys()).await;
    let created = system.create_application_with_key().await;
    let key = created.body["api_key"].as_str().unwrap().to_owned();
    (system, created.location(), key)
}

async fn create_key(system: &System, path: &str, key: &str, body: Value) -> Response {
    let call = system.call(Method::POST, &format!("{path}/keys"));
    call.key(key).json(body).send().await
}

#[tokio::test]
async fn a_key_that_only_reads_can_be_used_for_every_get_and_nothing_else() {
    let (system, path, key) = start_system_with_application().await;
    let created = create_key(&system, &path, &key, json!({ "access": "read" })).await;
    let reader = created.expect(201).body["api_key"].clone();
    let token = path.rsplit('/').next().unwrap();
    for (template, methods) in DOCUMENT["paths"].as_object().unwrap() {
        let path = template
            .replace("{token}", token)
            .replace("{chat_number}", "1")
            .replace("{message_number}", "1")
            .replace("{key_id}", "0123456789abcdef");
        for method in methods.as_object().unwrap().keys() {
            let method: Method = method.to_uppercase().parse().unwrap();
            let call = system.call(method.clone(), &path).json(json!({
                "application_token": token, "chat_number": 1, "content": "x",
            }));
            let response = call.key(reader.as_str().unwrap()).send().await;
            let is_application_route = template.contains("{token}");
            if is_application_route && method == Method::GET {
                assert!(
                    !matches!(response.status, 401 | 403),
                    "{path}: {response:?}"
                );
                continue;
            }
            let refused = response.expect_problem(403, "forbidden");
            if is_application_route {
                assert_eq!(
                    refused.body["detail"],
                    "this key can only read; send a key whose access is 'write'"
                );
            }
        }
    }
}

#[tokio::test]
async fn an_expired_key_is_refused_and_does_not_count_against_the_limit() {
    let (system, path, key) = start_system_with_application().await;
    let expires_at = clock::now().plus(3_000).to_rfc3339();
    let body = json!({ "expires_at": expires_at });
    let created = create_key(&system, &path, &key, body).await.expect(201);
    let expiring = created.body["api_key"].as_str().unwrap();
    let show = || system.call(Method::GET, &path).key(expiring).send();
    show().await.expect(200);
    create_key(&system, &path, &key, json!({ "access": null }))
        .await
        .expect_invalid(&["keys"]);

    eventually(show, |response| response.status != 200)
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
    let list = || {
        let call = system.call(Method::GET, &format!("{path}/keys"));
        call.key(ADMIN_KEY).send()
    };
    let has_one_key =
        |response: &Response| response.body["data"].as_array().map(Vec::len) == Some(1);
    eventually(list, has_one_key).await;
    let deadline = tokio::time::Instant::now() + std::time::Duration::from_secs(20);
    while keys().await > 1 {
        assert!(
            tokio::time::Instant::now() < deadline,
            "the revoked key is still stored"
        );
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}
