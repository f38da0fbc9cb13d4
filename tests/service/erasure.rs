//! Listing and erasing the data of a user. `programs/erasure.rs` looks for what is left.

use crate::roles::{listen, next};
use crate::system::start_system;
use crate::users::{join, leave, user};
use http::Method;
use serde_json::json;
use testkit::client::application_of;

#[tokio::test]
async fn what_a_user_has_sent_is_listed_and_erased_with_the_usual_events() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let (left, path) = (
        system.create_chat_in(application).await,
        format!("{application}/users/ada"),
    );
    let (ada, bob) = (
        user(&system, application, "ada").await,
        user(&system, application, "bob").await,
    );
    for (chat, name) in [(&chat, "ada"), (&left, "ada"), (&chat, "bob")] {
        join(&system, chat, name).await;
    }
    let other = bob.create_message(&chat, "stays").await;
    ada.send_file(&chat, "a", "bytes").await;
    ada.create_message(&left, "old").await;
    ada.call(Method::PUT, &format!("{other}/reactions/%F0%9F%91%8D"))
        .send()
        .await
        .expect(202);
    leave(&system, &left, "ada").await;
    assert_eq!(
        system.numbers(&format!("{path}/messages?limit=1")).await,
        [[2], [1]]
    );
    let reaction = json!({ "chat_number": 1, "message_number": 1, "emoji": "👍" });
    assert_eq!(system.list(&format!("{path}/reactions")).await, [reaction]);
    system.get(&format!("{path}/erasure")).await.expect(404);

    let mut stream = listen(&system, &chat, "bob").await;
    let begun = system.delete(&path).await.expect(202);
    assert_eq!(begun.body["status"], "processing");
    ada.get(&chat)
        .await
        .expect_problem(401, "unauthenticated")
        .expect_detail("erased");
    bob.get(&chat).await.expect(200);
    system.files_after(1).await;
    assert_eq!(system.files_after(2).await, 0);
    assert_eq!(system.get(&begun.location()).await.body["status"], "done");
    for expected in ["member.left", "message.deleted", "reaction.removed"] {
        assert_eq!(next(&mut stream).await.0, expected);
    }
    for list in ["messages", "reactions", "chats"] {
        assert_eq!(
            system.get(&format!("{path}/{list}")).await.body["data"],
            json!([])
        );
    }
    assert_eq!(bob.numbers(&format!("{chat}/messages")).await, [[1]]);
}

#[tokio::test]
async fn an_edit_or_delete_leaves_no_hash_of_the_earlier_text() {
    let system = start_system().await;
    let application = system.create_application().await;
    let create = |list: &str, key: &str, body| {
        system
            .call(Method::POST, list)
            .idempotency_key(key)
            .json(body)
            .send()
    };
    let chat = create(
        &format!("{application}/chats"),
        "chat",
        json!({ "name": "493817" }),
    )
    .await
    .expect(201)
    .location();
    let messages = format!("{chat}/messages");
    let edited = create(&messages, "edited", json!({ "content": "493817" }))
        .await
        .expect(201)
        .location();
    let deleted = create(&messages, "deleted", json!({ "content": "493817" }))
        .await
        .expect(201)
        .location();
    create(&messages, "purged", json!({ "content": "493817" }))
        .await
        .expect(201);
    let hashes = || {
        system.count("SELECT (SELECT COUNT(fingerprint) FROM messages) + (SELECT COUNT(fingerprint) FROM chats) + (SELECT COUNT(fingerprint) FROM chat_keys)")
    };
    assert_eq!(hashes().await, 5);
    system
        .patch(&edited, json!({ "content": "a" }))
        .await
        .expect(202);
    system.delete(&deleted).await.expect(202);
    assert_eq!(hashes().await, 3);
    system.delete(&chat).await.expect(202);
    testkit::eventually::eventually(crate::system::TIMEOUT, hashes, |hashes| *hashes == 0).await;
}
