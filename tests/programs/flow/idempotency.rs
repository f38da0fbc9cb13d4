//! Idempotency keys: a request that is repeated with the same key changes nothing.

use super::{count, create_chat, create_message, send_with_key};
use futures::future::join_all;
use reqwest::Method;
use serde_json::json;
use testkit::client::{Client, application_of, token_of};

pub(super) async fn a_repeated_message_is_created_once(client: &Client) {
    let chat = create_chat(client).await;
    let messages = format!("{chat}/messages");
    let send = async |key: &str, content: &str| {
        let body = json!({ "content": content });
        send_with_key(client, Method::POST, &messages, key, &body).await
    };
    let first = send("key one", "same").await.expect(201);
    assert!(!first.replayed());
    let again = send("key one", "same").await.expect(201);
    assert!(again.replayed());
    assert_eq!(
        (again.body.clone(), again.location()),
        (first.body.clone(), first.location())
    );
    // A request with the same meaning but other JSON counts as the same request.
    let wrapped = json!({ "message": { "body": "same", "author": null } });
    let again = send_with_key(client, Method::POST, &messages, "key one", &wrapped).await;
    assert_eq!(again.expect(201).text, first.text);
    let more = json!({ "content": "same", "metadata": { "a": 1 } });
    let refused = send_with_key(client, Method::POST, &messages, "key one", &more).await;
    refused.expect_problem(422, "idempotency-mismatch");
    send("key one", "different")
        .await
        .expect_problem(422, "idempotency-mismatch");
    assert_eq!(send("key two", "same").await.expect(201).number(), 2);
    for wrong in ["", "ümlaut", &"x".repeat(256)] {
        send(wrong, "same")
            .await
            .expect_invalid(&["Idempotency-Key"]);
    }
    client.read_when_stored(&format!("{messages}/2")).await;
    assert_eq!(count(client, &chat, "messages_count").await, 2);

    // In another chat, the same key is a different one.
    let other = client.create_chat_in(application_of(&chat)).await;
    let other = format!("{other}/messages");
    let body = json!({ "content": "different" });
    let other = send_with_key(client, Method::POST, &other, "key one", &body);
    assert!(!other.await.expect(201).replayed());

    // The key still belongs to the message after it is deleted.
    client.delete(&first.location()).await.expect(202);
    client.wait_until_deleted(&first.location()).await;
    let again = send("key one", "same").await.expect(201);
    assert_eq!((again.number(), again.replayed()), (1, true));
    assert_eq!(count(client, &chat, "messages_count").await, 1);
}

pub(super) async fn repeated_creates_and_edits_change_nothing(client: &Client) {
    let application = client.create_application().await;
    let unique = token_of(&application);

    let body = json!({ "name": "keyed" });
    let create = async |body| send_with_key(client, Method::POST, "/apps", unique, body).await;
    let first = create(&body).await.expect(201);
    let again = create(&body).await.expect(201);
    assert!(
        again.replayed() && again.body["api_key"].is_null(),
        "{again:?}"
    );
    assert_eq!(again.body["token"], first.body["token"]);
    assert!(first.body["api_key"].is_string());
    create(&json!({ "name": "other" }))
        .await
        .expect_problem(422, "idempotency-mismatch");
    let mut created = client.list("/api/v1/applications?per_page=100").await;
    created.retain(|one| one["name"] == "keyed" || one["name"] == "other");
    assert_eq!(created.len(), 1);

    let chats = format!("{application}/chats");
    let create = async |body| send_with_key(client, Method::POST, &chats, "chat", body).await;
    let chat = create(&body).await.expect(201);
    let again = create(&body).await.expect(201);
    assert!(!chat.replayed() && again.replayed());
    assert_eq!((again.number(), &again.text), (1, &chat.text));
    assert_eq!(again.location(), chat.location());
    for other in [
        json!({ "name": "other" }),
        json!({ "name": "keyed", "metadata": { "a": 1 } }),
    ] {
        let refused = send_with_key(client, Method::POST, &chats, "chat", &other).await;
        refused.expect_problem(422, "idempotency-mismatch");
    }
    client.read_when_stored(&chat.location()).await;
    assert_eq!(count(client, &application, "chats_count").await, 1);

    // The key of a chat is a different one for a message.
    let messages = format!("{}/messages", chat.location());
    let content = json!({ "content": "first" });
    let sent = send_with_key(client, Method::POST, &messages, "chat", &content).await;
    assert!(!sent.replayed());
    let message = sent.expect(201).location();
    client.read_when_stored(&message).await;
    let edit = async |content: &str| {
        let body = json!({ "content": content });
        send_with_key(client, Method::PATCH, &message, "edit", &body).await
    };
    let edited = edit("second").await.expect(202);
    let again = edit("second").await.expect(202);
    assert_eq!(
        (again.body.clone(), again.replayed()),
        (edited.body.clone(), true)
    );
    edit("third")
        .await
        .expect_problem(422, "idempotency-mismatch");
    let shown = client.read_revision(&message, &edited.body["rev"]).await;
    assert_eq!(shown["content"], "second");
    edit("third")
        .await
        .expect_problem(422, "idempotency-mismatch");
}

/// A response with status 409 must say when to retry.
pub(super) async fn concurrent_requests_with_one_key_create_one_message(client: &Client) {
    let chat = create_chat(client).await;
    let messages = format!("{chat}/messages");
    let body = json!({ "content": "once" });
    let tries = (0..20).map(|_| send_with_key(client, Method::POST, &messages, "many", &body));
    let responses = join_all(tries).await;
    let (mut accepted, mut replayed) = (0, 0);
    for response in responses {
        if response.status == 409 {
            response.expect_problem(409, "in-flight");
            continue;
        }
        let response = response.expect(201);
        assert_eq!(response.number(), 1);
        accepted += 1;
        replayed += u32::from(response.replayed());
    }
    assert_eq!(accepted - replayed, 1, "exactly one request created it");
    client.read_when_stored(&format!("{messages}/1")).await;
    assert_eq!(count(client, &chat, "messages_count").await, 1);
    // The other requests used no number, so the next message has number 2.
    create_message(client, &chat, "next").await;
    client.read_when_stored(&format!("{messages}/2")).await;
}
