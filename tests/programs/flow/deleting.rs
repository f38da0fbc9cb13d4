//! Deleting a chat or an application deletes everything in it.

use super::{count, create_chat, create_message, found_numbers};
use serde_json::json;
use testkit::client::{Client, application_of};

pub(super) async fn deleting_a_chat_deletes_its_messages(client: &Client) {
    let chat = create_chat(client).await;
    let application = application_of(&chat);
    let message = create_message(client, &chat, "doomed").await;
    client.wait_until_searchable(&message).await;
    let other = client
        .post(&format!("{application}/chats"), json!({}))
        .await;
    let other = other.expect(201).location();
    client.read_when_stored(&other).await;
    assert_eq!(count(client, application, "chats_count").await, 2);
    assert_eq!(
        found_numbers(client, application, &[("query", "doomed")]).await,
        [1]
    );

    client.delete(&chat).await.expect(202);
    client.wait_until_deleted(&chat).await;
    assert_eq!(count(client, application, "chats_count").await, 1);
    assert_eq!(
        found_numbers(client, application, &[("query", "doomed")]).await,
        [0; 0]
    );
    client.wait_until_deleted(&message).await;
    for inside in ["/messages", "/gaps", "/messages/search?query=doomed"] {
        client
            .get(&format!("{chat}{inside}"))
            .await
            .expect_problem(410, "gone");
    }
    let messages = format!("{chat}/messages");
    let late = client.post(&messages, json!({ "content": "late" })).await;
    late.expect_problem(410, "gone");
    client.delete(&chat).await.expect_problem(410, "gone");
    client
        .patch(&chat, json!({ "name": "late" }))
        .await
        .expect_problem(410, "gone");
    assert_eq!(client.list(&format!("{application}/chats")).await.len(), 1);
    let all = client.list("/api/v1/messages?limit=200").await;
    assert!(all.iter().all(|message| message["content"] != "doomed"));
}

pub(super) async fn deleting_an_application_deletes_its_chats_and_messages(client: &Client) {
    let chat = create_chat(client).await;
    let application = application_of(&chat);
    let message = create_message(client, &chat, "doomed as well").await;
    let deleted = client.delete(application).await.expect(202);
    assert_eq!(deleted.body["status"], "processing");
    let paths = [
        application.to_owned(),
        format!("{application}/chats"),
        format!("{application}/keys"),
        format!("{application}/messages/search?query=doomed"),
        chat.clone(),
        format!("{chat}/messages"),
        message.clone(),
        format!("{message}/status"),
    ];
    for path in paths {
        client.get(&path).await.expect_problem(404, "not-found");
    }
    client
        .delete(application)
        .await
        .expect_problem(404, "not-found");
    let messages = format!("{chat}/messages");
    let late = client.post(&messages, json!({ "content": "late" })).await;
    late.expect_problem(404, "not-found");
    let all = client.list("/api/v1/messages?limit=200").await;
    assert!(
        all.iter()
            .all(|message| message["content"] != "doomed as well")
    );
}
