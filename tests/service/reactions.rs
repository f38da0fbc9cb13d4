//! Reactions and replies over HTTP.

use crate::roles::{listen, next};
use crate::system::{TIMEOUT, start_system};
use crate::users::user;
use http::Method;
use serde_json::json;
use testkit::client::Client;
use testkit::eventually::eventually;
use testkit::response::Response;
use testkit::url::encoded;

async fn react(caller: &Client, message: &str, emoji: &str) -> Response {
    caller
        .call(Method::PUT, &format!("{message}/reactions/{emoji}"))
        .wait(5)
        .send()
        .await
}

/// U+2764, without and with U+FE0F.
const HEARTS: [&str; 2] = ["%E2%9D%A4", "%E2%9D%A4%EF%B8%8F"];

#[tokio::test]
async fn a_reaction_is_counted_listed_and_sent_as_an_event_but_is_no_edit() {
    let system = start_system().await;
    let application = system.create_application().await;
    let chat = system
        .create(
            &format!("{application}/chats"),
            json!({ "members": ["ada", "bob"] }),
        )
        .await;
    let message = system.create_message(&chat, "a").await;
    let (before, chat_before) = (system.get(&message).await, system.get(&chat).await);
    let mut stream = listen(&system, &chat, "bob").await;
    let ada = user(&system, &application, "ada").await;

    for heart in HEARTS {
        react(&ada, &message, heart).await.expect(204);
    }
    let event = |name: &str, user: &str, count: u8| {
        let data = json!({ "chat_number": 1, "message_number": 1, "emoji": "❤️", "user": user, "count": count });
        (name.to_owned(), data)
    };
    assert_eq!(next(&mut stream).await, event("reaction.added", "ada", 1));
    react(&system, &message, &format!("{}?user=eve", HEARTS[0]))
        .await
        .expect(204);
    assert_eq!(next(&mut stream).await, event("reaction.added", "eve", 2));

    let page = ada.get(&format!("{chat}/messages")).await.body;
    assert_eq!(
        page["data"][0]["reactions"],
        json!([{ "emoji": "❤️", "count": 2 }])
    );
    assert_eq!(
        (&page["my_reactions"], &page["data"][0]["rev"]),
        (&json!({ "1": ["❤️"] }), &json!(0))
    );
    let who = ada.list(&format!("{message}/reactions?limit=1")).await;
    assert_eq!(
        who,
        ["ada", "eve"].map(|user| json!({ "emoji": "❤️", "user": user }))
    );
    assert_eq!(system.get(&chat).await.body, chat_before.body);
    let conditional = |method, header| {
        system
            .call(method, &message)
            .header(header, before.header("etag"))
    };
    conditional(Method::GET, "If-None-Match")
        .send()
        .await
        .expect(200);
    conditional(Method::PATCH, "If-Match")
        .json(json!({ "content": "b" }))
        .send()
        .await
        .expect(200);
    assert_eq!(next(&mut stream).await.1["reactions"][0]["count"], 2);

    ada.delete(&format!("{message}/reactions/{}", HEARTS[1]))
        .await
        .expect(202);
    assert_eq!(next(&mut stream).await, event("reaction.removed", "ada", 1));
}

#[tokio::test]
async fn a_reaction_needs_one_emoji_and_its_own_user_who_has_at_most_20() {
    let system = start_system().await;
    let application = system.create_application().await;
    let chat = system
        .create(
            &format!("{application}/chats"),
            json!({ "members": ["ada"] }),
        )
        .await;
    let message = system.create_message(&chat, "a").await;
    let ada = user(&system, &application, "ada").await;
    react(&ada, &message, "like")
        .await
        .expect_invalid(&["emoji"]);
    react(&system, &message, HEARTS[0])
        .await
        .expect_invalid(&["user"]);
    react(&ada, &message, &format!("{}?user=bob", HEARTS[0]))
        .await
        .expect(403);
    let face = |n: u8| format!("%F0%9F%98%{:X}", 0x80 + n);
    for n in (0..20).chain([0]) {
        react(&ada, &message, &face(n)).await.expect(204);
    }
    react(&ada, &message, &face(20))
        .await
        .expect_invalid(&["emoji"]);

    // Removing what was never added leaves rows, too.
    let remove = async |emoji: char| {
        let emoji = encoded(&emoji.to_string());
        ada.delete(&format!("{message}/reactions/{emoji}")).await
    };
    for emoji in ('🐀'..).take(80) {
        remove(emoji).await.expect(202);
    }
    remove('🎉').await.expect_invalid(&["emoji"]);
    remove('😀').await.expect(202);
}

#[tokio::test]
async fn where_members_are_hidden_others_learn_the_count_but_not_the_user() {
    let system = start_system().await;
    let application = system.create_application().await;
    let body = json!({ "members": ["ada", "bob"], "hide_members": true });
    let chat = system.create(&format!("{application}/chats"), body).await;
    let message = system.create_message(&chat, "a").await;
    let mut stream = listen(&system, &chat, "bob").await;
    for (name, shown, count) in [("ada", None, 1), ("bob", Some("bob"), 2)] {
        react(
            &user(&system, &application, name).await,
            &message,
            HEARTS[0],
        )
        .await
        .expect(204);
        let (_, data) = next(&mut stream).await;
        assert_eq!(
            (&data["user"], &data["count"]),
            (&json!(shown), &json!(count))
        );
    }
    let bob = user(&system, &application, "bob").await;
    let who = bob.list(&format!("{message}/reactions")).await;
    assert_eq!(who, [json!({ "emoji": "❤️", "user": "bob" })]);
}

#[tokio::test]
async fn the_replies_to_a_message_are_listed_in_both_directions_and_leave_with_their_chat() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let messages = format!("{chat}/messages");
    for reply_to in [None, Some(1), None, Some(1), Some(2)] {
        system
            .create(&messages, json!({ "content": "a", "reply_to": reply_to }))
            .await;
    }
    let replies = format!("{messages}?reply_to=1&limit=1");
    assert_eq!(system.numbers(&replies).await, [[2], [4]]);
    assert_eq!(
        system.numbers(&format!("{replies}&order=newest")).await,
        [[4], [2]]
    );
    assert_eq!(
        system.get(&format!("{messages}/1")).await.body["replies_count"],
        2
    );

    system.delete(&chat).await.expect(202);
    let rows = "SELECT (SELECT COUNT(*) FROM replies) + (SELECT COUNT(*) FROM message_counts) + (SELECT COUNT(*) FROM activity)";
    eventually(TIMEOUT, || system.count(rows), |rows| *rows == 0).await;
}
