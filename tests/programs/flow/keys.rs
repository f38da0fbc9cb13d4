//! Authentication with keys: what each key gives access to, and when it is revoked.

use reqwest::Method;
use serde_json::json;
use testkit::client::{Client, token_of};

pub(super) async fn keys_give_access_until_they_are_revoked(admin: &Client) {
    let create = async |name: &str| {
        let created = admin
            .post("/api/v1/applications", json!({ "name": name }))
            .await;
        let created = created.expect(201);
        let key = created.string("api_key").to_owned();
        (created.location(), key)
    };
    let (application, first_key) = create("mine").await;
    let (foreign, foreign_key) = create("theirs").await;
    let own = admin.with_key(&first_key);
    own.get(&application).await.expect(200);
    own.get(&foreign)
        .await
        .expect_problem(401, "unauthenticated");
    for path in ["/api/v1/applications", "/api/v1/chats", "/api/v1/messages"] {
        own.get(path).await.expect_problem(403, "forbidden");
        admin
            .without_key()
            .get(path)
            .await
            .expect_problem(401, "unauthenticated");
    }
    let create = own
        .post("/api/v1/applications", json!({ "name": "not by me" }))
        .await;
    create.expect_problem(403, "forbidden");
    for wrong in [
        admin.without_key(),
        admin.with_key("nonsense"),
        admin.with_key(&foreign_key),
        admin.with_key(&first_key[..20]),
    ] {
        let refused = wrong.get(&application).await;
        assert!(!refused.header("www-authenticate").is_empty());
        refused.expect_problem(401, "unauthenticated");
    }

    let keys = format!("{application}/keys");
    let repeatable = own.call(Method::POST, &keys).idempotency_key("key");
    repeatable.send().await.expect_invalid(&["Idempotency-Key"]);
    let rotated = own.call(Method::POST, &keys).send().await.expect(201);
    let second_key = rotated.string("api_key");
    assert_ne!(second_key, first_key);
    assert_eq!(rotated.string("token"), token_of(&application));
    own.call(Method::POST, &keys)
        .send()
        .await
        .expect_invalid(&["keys"]);
    let new = admin.with_key(second_key);
    let listed = new.get(&keys).await.expect(200);
    assert_eq!(listed.body["data"].as_array().map(Vec::len), Some(2));
    for key in [first_key.as_str(), second_key] {
        // The secret itself can contain underscores.
        let secret = key.splitn(3, '_').nth(2).expect("a key has a secret");
        assert!(!listed.text.contains(secret));
    }

    let first_id = first_key.split('_').nth(1).expect("a key has an id");
    new.delete(&format!("{keys}/{first_id}")).await.expect(204);
    own.get(&application)
        .await
        .expect_problem(401, "unauthenticated");
    new.get(&application).await.expect(200);
    for id in [first_id, "nonsense"] {
        let refused = new.delete(&format!("{keys}/{id}")).await;
        refused.expect_problem(404, "not-found");
    }
    let mut revoked = admin.list(&keys).await;
    revoked.retain(|key| !key["revoked_at"].is_null());
    assert_eq!(revoked.len(), 1);
    assert_eq!(revoked[0]["id"], first_id);
    new.call(Method::POST, &keys).send().await.expect(201);
}
