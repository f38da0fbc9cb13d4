//! Authentication and authorization.

use crate::operations::{Operation, operations};
use crate::system::{ADMIN_KEY, System, start_system, with_keys};
use api::ApiSettings;
use http::Method;
use process::settings::Auth;
use serde_json::json;

/// Returns the token and the key of the new application.
async fn create_application(system: &System) -> (String, String) {
    let created = system.create_application_with_key().await;
    (
        created.string("token").to_owned(),
        created.string("api_key").to_owned(),
    )
}

#[tokio::test]
async fn every_route_refuses_requests_without_a_valid_credential() {
    let system = System::with(with_keys()).await;
    let (token, _) = create_application(&system).await;
    let body = json!({ "application_token": token, "chat_number": 1, "content": "x" });
    for operation in operations().filter(Operation::needs_credential) {
        let call = || system.call(operation.method.clone(), &operation.path(&token));
        let invalid = ["Bearer wrong", "Basic Zm9vOmJhcg==", "Bearer"];
        let invalid = invalid.map(|header| call().header("authorization", header));
        for call in invalid.into_iter().chain([call()]) {
            let refused = call.json(&body).send().await;
            assert!(refused.header("www-authenticate").starts_with("Bearer"));
            refused.expect_problem(401, "unauthenticated");
        }
    }
}

#[tokio::test]
async fn admin_routes_require_the_admin_key() {
    let system = System::with(with_keys()).await;
    let (_, key) = create_application(&system).await;
    for (method, path) in [
        (Method::GET, "/applications"),
        (Method::POST, "/applications"),
        (Method::GET, "/chats"),
        (Method::GET, "/messages"),
    ] {
        let call = || {
            system
                .call(method.clone(), path)
                .json(json!({ "name": "b" }))
        };
        call()
            .key(&key)
            .send()
            .await
            .expect_problem(403, "forbidden");
        let accepted = call().key(ADMIN_KEY).send().await;
        assert!(matches!(accepted.status, 200 | 201), "{accepted:?}");
    }
}

#[tokio::test]
async fn an_application_accepts_its_own_key_and_the_admin_key() {
    let system = System::with(with_keys()).await;
    let (token, key) = create_application(&system).await;
    for key in [key.as_str(), ADMIN_KEY] {
        system
            .with_key(key)
            .get(&format!("/applications/{token}"))
            .await
            .expect(200);
        let body = json!({ "application_token": token, "chat_number": 9, "content": "x" });
        system
            .call(Method::POST, "/messages")
            .key(key)
            .json(body)
            .send()
            .await
            .expect_problem(404, "not-found");
    }
}

#[tokio::test]
async fn unknown_foreign_and_missing_objects_get_the_same_response() {
    let system = System::with(with_keys()).await;
    let (mine, key) = create_application(&system).await;
    let (foreign, _) = create_application(&system).await;
    let get = async |token: &str, key: &str| {
        let call = system
            .call(Method::GET, &format!("/applications/{token}/chats/1"))
            .key(key);
        call.header("x-request-id", "one")
            .header("traceparent", "none")
            .send()
            .await
    };
    let expected = get(&foreign, &key)
        .await
        .expect_problem(401, "unauthenticated");
    for (token, key) in [
        ("01234567890123456789012345", key.as_str()),
        ("malformed", &key),
        (
            &mine,
            "cs_0123456789abcdef_0123456789012345678901234567890123456789012",
        ),
        (&mine, "nonsense"),
    ] {
        let refused = get(token, key).await;
        assert_eq!(
            (refused.status, &refused.text),
            (expected.status, &expected.text),
            "{token}"
        );
    }
    let missing = get("01234567890123456789012345", ADMIN_KEY)
        .await
        .expect_problem(404, "not-found");
    assert_eq!(get("malformed", ADMIN_KEY).await.text, missing.text);
    assert_eq!(
        get(&mine, &key).await.expect_problem(404, "not-found").text,
        missing.text
    );
}

#[tokio::test]
async fn without_keys_only_loopback_host_names_are_accepted() {
    let system = start_system().await;
    for host in ["localhost:8080", "127.0.0.1", "[::1]:8080"] {
        system
            .call(Method::GET, "/applications")
            .header("host", host)
            .send()
            .await
            .expect(200);
    }
    for host in ["example.com", "127.0.0.1.example.com:8080"] {
        let call = system
            .call(Method::GET, "/applications")
            .header("host", host);
        call.send().await.expect_problem(403, "forbidden");
    }
    let with_keys = System::with(with_keys()).await;
    let call = with_keys
        .call(Method::GET, "/applications")
        .header("host", "example.com")
        .key(ADMIN_KEY);
    call.send().await.expect(200);
}

#[tokio::test]
async fn while_one_admin_key_replaces_the_other_both_are_valid() {
    const NEW: &str = "another-admin-key-of-some-length";
    let settings = ApiSettings {
        auth: Auth::Keys {
            admin_keys: vec![ADMIN_KEY.into(), NEW.into()],
        },
        ..with_keys()
    };
    let system = System::with(settings).await;
    let list = |key: &str| system.call(Method::GET, "/applications").key(key).send();
    for key in [ADMIN_KEY, NEW] {
        list(key).await.expect(200);
    }
    let both = format!("{ADMIN_KEY},{NEW}");
    list(&both).await.expect_problem(401, "unauthenticated");
}
