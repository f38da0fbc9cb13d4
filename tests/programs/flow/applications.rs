//! Applications, under all names that the API accepts for them.

use super::count;
use serde_json::json;
use testkit::client::Client;

pub(super) async fn applications_are_created_shown_and_renamed(client: &Client) {
    let created = client.post("/api/v1/applications", json!({ "name": "flat" }));
    let created = created.await.expect(201);
    let token = created.string("token");
    assert_eq!(created.location(), format!("/api/v1/applications/{token}"));
    assert_eq!(created.body["name"], "flat");
    let key = created.string("api_key");
    assert!(key.starts_with("cs_"), "{key}");
    for wrapper in ["application", "app"] {
        let body = json!({ wrapper: { "name": "wrapped" } });
        let wrapped = client.post("/apps", body).await.expect(201);
        assert_eq!(wrapped.body["name"], "wrapped");
    }

    // All paths lead to the same application, and its key is never shown again.
    let shown = client.get(&created.location()).await.expect(200);
    let (created_at, updated_at) = (&shown.body["created_at"], &shown.body["updated_at"]);
    let expected = json!({
        "token": token, "name": "flat", "chats_count": 0,
        "quota": { "chats": null, "messages": null, "bytes": null }, "used": { "messages": 0, "bytes": 0 },
        "rate_limit": { "general": null, "create": null, "key": null, "users": null },
        "retention_days": null,
        "created_at": created_at, "updated_at": updated_at,
    });
    assert_eq!(shown.body, expected);
    for base in ["/applications", "/apps", "/api/v1/apps"] {
        let same = client.get(&format!("{base}/{token}")).await.expect(200);
        assert_eq!(same.body, expected);
    }

    let path = created.location();
    let renamed = client.patch(&path, json!({ "name": "patched" })).await;
    assert_eq!(renamed.expect(200).body["name"], "patched");
    let renamed = client.put(&path, json!({ "app": { "name": "put" } })).await;
    assert_eq!(renamed.expect(200).body["name"], "put");
    assert_eq!(client.get(&path).await.expect(200).body["name"], "put");
    assert_eq!(count(client, &path, "chats_count").await, 0);

    for wrong in [json!({}), json!({ "name": " " }), json!({ "name": 1 })] {
        client
            .post("/api/v1/applications", wrong.clone())
            .await
            .expect_invalid(&["name"]);
        client.patch(&path, wrong).await.expect_invalid(&["name"]);
    }

    // A location starts with the base path of its request.
    let chats = format!("/apps/{token}/chats");
    let chat = client.create(&chats, json!({})).await;
    assert_eq!(chat, format!("{chats}/1"));
    client.read_when_stored(&chat).await;
}
