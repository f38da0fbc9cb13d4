//! Messages.

use crate::system::start_system;
use http::Method;
use serde_json::{Value, json};
use testkit::client::token_of;

#[tokio::test]
async fn a_message_is_accepted_shown_edited_and_deleted() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let body = json!({
        "content": "héllo \u{1F600}\r\n",
        "author": "Ada",
        "metadata": { "z": [1, { "a": null }], "a": "b" },
        "reply_to": 999,
        "created_at": "2001-02-03T04:05:06.789+01:00",
    });
    let created = system
        .post(&format!("{chat}/messages"), body.clone())
        .await
        .expect(201);
    let path = created.location();
    assert_eq!(path, format!("{chat}/messages/1"));

    let shown = system.get(&path).await.expect(200);
    for field in ["content", "author", "metadata", "reply_to"] {
        assert_eq!(shown.body[field], body[field]);
    }
    assert_eq!(shown.body["created_at"], "2001-02-03T03:05:06.789Z");
    assert_eq!(
        (&shown.body["chat_number"], &shown.body["rev"]),
        (&json!(1), &json!(0))
    );
    assert_eq!(shown.body["id"], created.body["id"]);
    assert_eq!(
        system.get(&chat).await.expect(200).body["messages_count"],
        1
    );

    let edited = system
        .patch(&path, json!({ "message": { "body": "changed" } }))
        .await
        .expect(202);
    let shown = system
        .get_until(&path, |shown| shown.body["content"] == "changed")
        .await;
    assert_eq!(shown.body["rev"], edited.body["rev"]);
    assert_eq!(
        shown.body["metadata"], body["metadata"],
        "a field that was not sent is not changed"
    );
    system
        .put(&path, json!({ "metadata": null }))
        .await
        .expect(202);

    assert_eq!(system.delete(&path).await.expect(202).location(), path);
    system
        .get_until(&path, |shown| shown.status == 410)
        .await
        .expect_problem(410, "gone");
    system.delete(&path).await.expect_problem(410, "gone");
    system
        .patch(&path, json!({ "content": "x" }))
        .await
        .expect_problem(410, "gone");
    assert_eq!(
        system
            .get(&format!("{chat}/messages"))
            .await
            .expect(200)
            .body["data"],
        json!([])
    );
    let count = system
        .get_until(&chat, |shown| shown.body["messages_count"] == 0)
        .await;
    count.expect(200);
}

#[tokio::test]
async fn the_status_shows_whether_a_message_is_stored_searchable_or_deleted() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let path = system.create_message(&chat, "findable").await;
    let status = format!("{path}/status");
    let stored = system
        .get_until(&status, |status| status.body["searchable"] == true)
        .await
        .expect(200);
    assert_eq!(
        (&stored.body["status"], &stored.body["rev"]),
        (&json!("stored"), &json!(0))
    );
    assert!(stored.body["accepted_at"].is_string() && stored.body["stored_at"].is_string());
    system.delete(&path).await.expect(202);
    let deleted = system
        .get_until(&status, |status| status.body["status"] == "deleted")
        .await
        .expect(200);
    assert_eq!(deleted.body["searchable"], false);
    system
        .get(&format!("{chat}/messages/2/status"))
        .await
        .expect_problem(404, "not-found");
}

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

fn numbers(page: &Value) -> Vec<u64> {
    page["data"]
        .as_array()
        .unwrap()
        .iter()
        .map(|message| message["number"].as_u64().unwrap())
        .collect()
}

#[tokio::test]
async fn pages_of_messages_ascend_in_both_directions() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    for number in 1..=7 {
        system
            .create_message(&chat, &format!("message {number}"))
            .await;
    }
    system
        .delete(&format!("{chat}/messages/4"))
        .await
        .expect(202);
    let messages = format!("{chat}/messages");
    let fourth = format!("{messages}/4");
    system.get_until(&fourth, |shown| shown.status == 410).await;

    let mut forwards = Vec::new();
    let mut next = Some(format!("{messages}?after=0&limit=3"));
    let mut complete_through = 0;
    while let Some(page) = next {
        let page = system.get(&page).await.expect(200);
        forwards.extend(numbers(&page.body));
        complete_through = page.body["complete_through"].as_u64().unwrap();
        next = page.next_link();
    }
    assert_eq!(forwards, [1, 2, 3, 5, 6, 7]);
    assert_eq!(complete_through, 7);

    for end in ["before=8", "order=newest"] {
        let mut backwards = Vec::new();
        let mut next = Some(format!("{messages}?{end}&limit=3"));
        while let Some(page) = next {
            let page = system.get(&page).await.expect(200);
            backwards.push(numbers(&page.body));
            next = page.next_link();
        }
        assert_eq!(backwards.first().unwrap(), &[5, 6, 7]);
        backwards.reverse();
        assert_eq!(backwards.concat(), [1, 2, 3, 5, 6, 7]);
    }

    system
        .get(&format!("{messages}?after=1&before=3"))
        .await
        .expect_invalid(&["before"]);
    system
        .get(&format!("{messages}?before=0"))
        .await
        .expect_invalid(&["before"]);
    system
        .get(&format!("{messages}?limit=0&after=x&page=2"))
        .await
        .expect_invalid(&["after", "limit", "page"]);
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

#[tokio::test]
async fn an_administrator_lists_messages_of_all_applications() {
    let system = start_system().await;
    for _ in 0..2 {
        let chat = system.create_chat().await;
        system.create_message(&chat, "a").await;
        system.create_message(&chat, "b").await;
    }
    let mut contents = Vec::new();
    let mut next = Some("/messages?limit=3".to_owned());
    while let Some(page) = next {
        let page = system.get(&page).await.expect(200);
        let data = page.body["data"].as_array().unwrap().iter();
        contents.extend(data.map(|message| message["content"].as_str().unwrap().to_owned()));
        next = page.next_link();
    }
    assert_eq!(contents, ["a", "b", "a", "b"]);
    system
        .get("/messages?after=nonsense&query=x")
        .await
        .expect_invalid(&["after", "query"]);
}
