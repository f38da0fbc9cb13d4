//! Unusual and invalid requests for messages.

use crate::system::start_system;
use http::Method;
use serde_json::{Value, json};
use testkit::client::token_of;

#[tokio::test]
async fn a_message_can_name_its_application_and_chat_in_the_body() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let token = token_of(&chat);
    let body = json!({ "application_token": token, "chat_number": 1, "content": "a" });
    for path in ["/messages", "/api/v1/messages"] {
        let created = system.post(path, body.clone()).await.expect(201);
        assert_eq!(
            system.get(&created.location()).await.expect(200).body["content"],
            "a"
        );
    }
    system
        .post("/messages", json!({ "message": body }))
        .await
        .expect(201);
    system.post("/messages", json!({})).await.expect_invalid(&[
        "application_token",
        "chat_number",
        "content",
    ]);
    let unknown = json!({ "application_token": "7".repeat(26), "chat_number": 1, "content": "a" });
    system
        .post("/messages", unknown)
        .await
        .expect_problem(404, "not-found");
    let missing = json!({ "application_token": token, "chat_number": 2, "content": "a" });
    system
        .post("/messages", missing)
        .await
        .expect_problem(404, "not-found");
}

#[tokio::test]
async fn the_wait_preference_is_applied_up_to_10_seconds() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let path = system.create_message(&chat, "x").await;
    let get = |prefer: &str| {
        system
            .call(Method::GET, &path)
            .header("prefer", prefer)
            .send()
    };
    assert_eq!(
        get("wait=1").await.expect(200).header("preference-applied"),
        "wait=1"
    );
    assert_eq!(
        get("respond-async, wait=600")
            .await
            .expect(200)
            .header("preference-applied"),
        "wait=10"
    );
    assert_eq!(
        get("wait=soon")
            .await
            .expect(200)
            .header("preference-applied"),
        ""
    );
}

#[tokio::test]
async fn a_chat_or_message_that_was_never_created_is_not_found() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let unknown = chat.replace("/chats/1", "/chats/77");
    for path in [
        format!("{chat}/messages/1"),
        format!("{chat}/messages/1/status"),
        format!("{unknown}/gaps"),
        format!("{unknown}/messages/1"),
        format!("{unknown}/messages"),
    ] {
        system.get(&path).await.expect_problem(404, "not-found");
    }
    system
        .post(&format!("{unknown}/messages"), json!({ "content": "x" }))
        .await
        .expect_problem(404, "not-found");
    system
        .delete(&format!("{chat}/messages/1"))
        .await
        .expect_problem(404, "not-found");
    system
        .patch(&format!("{chat}/messages/1"), json!({ "content": "x" }))
        .await
        .expect_problem(404, "not-found");
}

#[tokio::test]
async fn a_message_with_an_invalid_field_is_refused() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let messages = format!("{chat}/messages");
    for content in [
        json!(null),
        json!(""),
        json!(7),
        json!("a\u{0}b"),
        json!("x".repeat(10_001)),
        json!(["x"]),
    ] {
        system
            .post(&messages, json!({ "content": content }))
            .await
            .expect_invalid(&["content"]);
    }
    let wrong = json!({
        "content": "x", "author": "", "metadata": "text", "reply_to": 0, "created_at": "yesterday", "rev": 1,
    });
    system.post(&messages, wrong).await.expect_invalid(&[
        "author",
        "metadata",
        "reply_to",
        "created_at",
        "rev",
    ]);
    for reply_to in [
        json!(-1),
        json!(1.5),
        json!("1"),
        json!(9_007_199_254_740_992_u64),
    ] {
        system
            .post(&messages, json!({ "content": "x", "reply_to": reply_to }))
            .await
            .expect_invalid(&["reply_to"]);
    }
    system
        .post(
            &messages,
            json!({ "content": "x", "created_at": "2999-01-01T00:00:00Z" }),
        )
        .await
        .expect_invalid(&["created_at"]);
    system
        .post(&messages, json!({ "content": "x", "body": "y" }))
        .await
        .expect_invalid(&["body"]);
    let deep = json!({ "a": { "b": { "c": { "d": { "e": {} } } } } });
    system
        .post(&messages, json!({ "content": "x", "metadata": deep }))
        .await
        .expect_invalid(&["metadata"]);
    system
        .post(
            &messages,
            json!({ "content": "x", "metadata": { "a": "x".repeat(8192) } }),
        )
        .await
        .expect_invalid(&["metadata"]);
    assert_eq!(
        system.get(&chat).await.expect(200).body["messages_count"],
        0
    );
    let largest = "\u{1F600}".repeat(10_000);
    let path = system.create_message(&chat, &largest).await;
    assert_eq!(
        path,
        format!("{chat}/messages/1"),
        "refused messages cost no numbers"
    );
    assert_eq!(system.get(&path).await.expect(200).body["content"], largest);
}

#[tokio::test]
async fn a_message_needs_text_or_metadata() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let messages = format!("{chat}/messages");
    for empty in [
        json!({}),
        json!({ "content": " \u{200b}", "metadata": {} }),
        json!({ "content": null, "author": "Ada" }),
    ] {
        system
            .post(&messages, empty)
            .await
            .expect_invalid(&["content"]);
    }
    let image = json!({ "image": 7 });
    let sent = system.post(&messages, json!({ "metadata": image })).await;
    let path = sent.expect(201).location();
    let shown = system.get(&path).await.expect(200);
    assert_eq!(
        (&shown.body["content"], &shown.body["metadata"]),
        (&json!(""), &image)
    );
    system
        .patch(&path, json!({ "metadata": null }))
        .await
        .expect_invalid(&["metadata"]);

    let path = system.create_message(&chat, "text").await;
    for empty in [json!({ "content": "" }), json!({ "content": null })] {
        system
            .patch(&path, empty)
            .await
            .expect_invalid(&["content"]);
    }
    // The second edit is valid only after the first, which may not be applied yet.
    for edit in [json!({ "metadata": image }), json!({ "content": null })] {
        system.patch(&path, edit).await.expect(202);
    }
    system
        .get_until(&path, |shown| shown.body["content"] == "")
        .await;

    let path = system.create_message(&chat, "text").await;
    let edit = json!({ "content": null, "metadata": image });
    system.patch(&path, edit).await.expect(202);
    system
        .get_until(&path, |shown| shown.body["content"] == "")
        .await;
}

#[tokio::test]
async fn a_time_slightly_ahead_of_the_server_becomes_the_current_time() {
    let system = start_system().await;
    let messages = format!("{}/messages", system.create_chat().await);
    let body = |minutes: i64| {
        let created_at = model::clock::now().plus(minutes * 60_000).to_rfc3339();
        json!({ "content": "x", "created_at": created_at })
    };
    let send = |body: &Value| {
        let call = system.call(Method::POST, &messages);
        let call = call.idempotency_key("key");
        call.json(body.clone()).send()
    };
    let early = body(4);
    let sent = send(&early).await.expect(201);
    let shown = system.get(&sent.location()).await.expect(200);
    // Times of the same format sort like text.
    assert!(shown.body["created_at"].as_str() < early["created_at"].as_str());
    let again = send(&early).await.expect(201);
    assert_eq!(
        again.text, sent.text,
        "a retry with the same time is the same request"
    );
    send(&body(6)).await.expect_invalid(&["created_at"]);
}
