//! An edit of a chat changes only the fields that it contains.

use serde_json::json;
use testkit::client::Client;

pub(super) async fn chats_are_edited(client: &Client) {
    let chats = format!("{}/chats", client.create_application().await);
    let metadata = json!({ "topic": "billing" });
    let body = json!({ "chat": { "name": "general", "metadata": metadata } });
    let created = client.post(&chats, body).await.expect(201);
    let path = created.location();
    let shown = client.read_when_stored(&path).await;
    assert_eq!(shown["id"], created.id());
    assert_eq!(shown["metadata"], metadata);

    let edited = client.patch(&path, json!({ "name": null })).await;
    let edited = edited.expect(202);
    assert_eq!(edited.location(), path);
    assert_eq!(edited.id(), created.id());
    let shown = client.read_revision(&path, &edited.body["rev"]).await;
    assert!(shown["name"].is_null());
    assert_eq!(shown["metadata"], metadata);

    let put = client.put(&path, json!({ "metadata": null })).await;
    let put = put.expect(202);
    let shown = client.read_revision(&path, &put.body["rev"]).await;
    assert!(shown["metadata"].is_null());
}
