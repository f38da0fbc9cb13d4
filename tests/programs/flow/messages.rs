//! Messages are accepted, read, edited and deleted, with exact counts after every step.

use super::{count, create_chat, create_message};
use futures::future::join_all;
use reqwest::Method;
use serde_json::json;
use testkit::client::{Client, token_of};
use testkit::response::Response;

pub(super) async fn accepted_messages_are_never_missing(client: &Client) {
    let application = client.create_application().await;
    let token = token_of(&application);
    let body = json!({ "chat": { "name": "general" } });
    let chat = client.post(&format!("{application}/chats"), body).await;
    let chat = chat.expect(201);
    assert_eq!(chat.body["status"], "processing");
    assert_eq!((chat.number(), &chat.body["rev"]), (1, &json!(0)));
    // A message may be sent before its chat is stored.
    let messages = format!("{}/messages", chat.location());
    let first = client.post(&messages, json!({ "content": "flat" })).await;
    let first = first.expect(201);
    assert_eq!(first.location(), format!("{messages}/1"));
    let read = client.call(Method::GET, &first.location()).wait(10);
    let read = read.send().await.expect(200);
    assert_eq!(read.header("preference-applied"), "wait=10");
    assert_eq!(
        (read.id(), &read.body["content"]),
        (first.id(), &json!("flat"))
    );
    // Another worker stores chats, so a message can be readable before its chat is.
    client.read_when_stored(&chat.location()).await;
    assert_eq!(count(client, &chat.location(), "messages_count").await, 1);

    let bodies = [
        json!({ "message": { "content": "wrapped" } }),
        json!({ "body": "by its old name" }),
        json!({ "message": { "body": "both" } }),
    ];
    for (before, body) in (1..).zip(bodies) {
        let created = client.post(&messages, body).await.expect(201);
        assert_eq!(created.number(), before + 1);
        if client.stores_on_accept() {
            let read = client.get(&created.location()).await.expect(200);
            assert_eq!(read.id(), created.id());
        }
        client.read_when_stored(&created.location()).await;
        assert_eq!(
            count(client, &chat.location(), "messages_count").await,
            before + 1
        );
    }
    let addressed = json!({ "application_token": token, "chat_number": 1, "content": "addressed" });
    let addressed = client.post("/messages", addressed).await.expect(201);
    assert_eq!(addressed.location(), format!("{messages}/5"));
    let fifth = client.read_when_stored(&addressed.location()).await;
    assert_eq!(fifth["content"], "addressed");
    assert_eq!(count(client, &chat.location(), "messages_count").await, 5);
    assert_eq!(count(client, &application, "chats_count").await, 1);

    for unused in [6, 1_000_000] {
        let missing = client.get(&format!("{messages}/{unused}")).await;
        missing.expect_problem(404, "not-found");
    }
    let refused = client.post(&messages, json!({ "content": "" })).await;
    refused.expect_invalid(&["content"]);
    assert_eq!(count(client, &chat.location(), "messages_count").await, 5);
}

pub(super) async fn messages_are_edited_and_deleted(client: &Client) {
    let chat = create_chat(client).await;
    let path = create_message(client, &chat, "before").await;
    let created = client.read_when_stored(&path).await;

    let edited = client
        .patch(&path, json!({ "content": "after" }))
        .await
        .expect(202);
    assert_eq!((edited.number(), &edited.body["id"]), (1, &created["id"]));
    assert_eq!(edited.location(), path);
    let mut expected = created.clone();
    let shown = client.read_revision(&path, &edited.body["rev"]).await;
    expected["content"] = json!("after");
    expected["rev"] = edited.body["rev"].clone();
    expected["updated_at"] = shown["updated_at"].clone();
    assert_eq!(shown, expected);

    let put = json!({ "message": { "metadata": { "mood": "good" } } });
    let put = client.put(&path, put).await.expect(202);
    let shown = client.read_revision(&path, &put.body["rev"]).await;
    assert_eq!(
        shown["content"], "after",
        "a field that is not sent keeps its value"
    );
    assert_eq!(shown["metadata"], json!({ "mood": "good" }));
    client
        .patch(&path, json!({}))
        .await
        .expect_invalid(&["(body)"]);
    assert_eq!(count(client, &chat, "messages_count").await, 1);

    let other = create_message(client, &chat, "other").await;
    assert_eq!(count(client, &chat, "messages_count").await, 2);
    let deleted = client.delete(&path).await.expect(202);
    assert_eq!(deleted.body["id"], created["id"]);
    assert_eq!(deleted.location(), path);
    client.wait_until_deleted(&path).await;
    assert_eq!(count(client, &chat, "messages_count").await, 1);
    client.delete(&path).await.expect_problem(410, "gone");
    client
        .patch(&path, json!({ "content": "too late" }))
        .await
        .expect_problem(410, "gone");
    let status = client.get(&format!("{path}/status")).await.expect(200);
    assert_eq!(status.body["status"], "deleted");
    assert_eq!(status.body["searchable"], false);
    client.read_when_stored(&other).await;
    // The number of a deleted message is not reused.
    let next = create_message(client, &chat, "next").await;
    assert_eq!(next, format!("{chat}/messages/3"));
    assert_eq!(count(client, &chat, "messages_count").await, 2);
}

pub(super) async fn messages_keep_every_field(client: &Client) {
    let chat = create_chat(client).await;
    let content = " képt as it is 😀\r\n";
    let body = json!({
        "content": content, "author": "ada", "metadata": { "a": [1, 2.5, null, { "b": "c" }] },
        "reply_to": 77, "created_at": "2020-02-29T12:00:00.5+01:00",
    });
    let created = client
        .post(&format!("{chat}/messages"), body)
        .await
        .expect(201);
    let shown = client.read_when_stored(&created.location()).await;
    let expected = json!({
        "number": 1, "id": created.id(), "chat_number": 1, "content": content, "author": "ada",
        "metadata": { "a": [1, 2.5, null, { "b": "c" }] }, "reply_to": 77, "rev": 0,
        "files": [], "replies_count": 0, "reactions": [],
        "created_at": "2020-02-29T11:00:00.500Z", "updated_at": shown["updated_at"],
    });
    assert_eq!(shown, expected);
    let edit = json!({ "message": { "body": "changed" } });
    let edited = client.patch(&created.location(), edit).await.expect(202);
    let shown = client
        .read_revision(&created.location(), &edited.body["rev"])
        .await;
    assert_eq!(shown["content"], "changed");
    assert_eq!(shown["metadata"], expected["metadata"]);
    let emptied = client
        .patch(&created.location(), json!({ "metadata": null }))
        .await;
    let shown = client
        .read_revision(&created.location(), &emptied.expect(202).body["rev"])
        .await;
    assert!(shown["metadata"].is_null());
    let future = json!({ "content": "x", "created_at": "2999-01-01T00:00:00Z" });
    let refused = client.post(&format!("{chat}/messages"), future).await;
    refused.expect_invalid(&["created_at"]);
}

pub(super) async fn of_edits_with_the_same_etag_exactly_one_is_applied(client: &Client) {
    let chat = create_chat(client).await;
    let create = client.call(Method::POST, &format!("{chat}/messages"));
    let created = create.json(json!({ "content": "a" })).wait(10).send().await;
    let created = created.expect(201);
    assert_eq!(created.body["content"], "a", "it is stored");
    let path = created.location();
    let mut etag = created.header("etag").to_owned();
    for round in 0..5 {
        let edits = (0..4).map(|writer| {
            let edit = client.call(Method::PATCH, &path).header("If-Match", &etag);
            edit.json(json!({ "content": format!("{writer} in {round}") }))
                .send()
        });
        let (applied, refused): (Vec<Response>, Vec<Response>) = join_all(edits)
            .await
            .into_iter()
            .partition(|response| response.status == 200);
        let [applied] = &applied[..] else {
            panic!("{applied:?} were applied, {refused:?} were refused");
        };
        for refused in refused {
            refused.expect_problem(412, "precondition-failed");
        }
        assert_eq!(client.get(&path).await.expect(200).body, applied.body);
        applied.header("etag").clone_into(&mut etag);
    }
    let read = client.call(Method::GET, &path);
    let unchanged = read.header("If-None-Match", &etag).send().await;
    assert_eq!(unchanged.expect(304).header("etag"), etag);
    let delete = client.call(Method::DELETE, &path).wait(10);
    delete.send().await.expect(204);
    client.get(&path).await.expect_problem(410, "gone");
}
