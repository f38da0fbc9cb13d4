//! Users: what their tokens allow, and which events they get.

use crate::events::EventStream;
use crate::operations::{FILE_ID, operations};
use crate::system::{ADMIN_KEY, System, start_system, with_keys, without_keys};
use http::Method;
use model::Millis;
use model::user_tokens::Issuer;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;
use testkit::client::{Client, application_of, token_of};

/// A client with the token of a user of the application at this path.
pub(crate) async fn user(system: &System, application: &str, name: &str) -> Client {
    system.with_key(&issue_token(system, application, name).await)
}

pub(crate) async fn issue_token(issuer: &Client, application: &str, name: &str) -> String {
    let tokens = format!("{application}/tokens");
    let issued = issuer.post(&tokens, json!({ "user": name })).await;
    issued.expect(200).string("token").to_owned()
}

/// Follows the events of a user after this one, or those from now on.
pub(crate) async fn follow(
    system: &System,
    application: &str,
    name: &str,
    after: &str,
) -> EventStream {
    let token = issue_token(system, application, name).await;
    EventStream::open(system, &format!("{application}/events"), &token, after).await
}

pub(crate) async fn join(system: &Client, chat: &str, user: &str) {
    let member = system.call(Method::PUT, &format!("{chat}/members/{user}"));
    member.send().await.expect(204);
}

pub(crate) async fn leave(system: &Client, chat: &str, user: &str) {
    let member = format!("{chat}/members/{user}");
    system.delete(&member).await.expect(204);
}

/// The name of the next event, and its text, or else its user.
async fn next_event(stream: &mut EventStream) -> (String, String) {
    let [_, name, data] = stream.next().await.unwrap();
    let data: Value = serde_json::from_str(&data).unwrap();
    let text = data["content"].as_str().or(data["user"].as_str());
    (name, text.unwrap().to_owned())
}

fn event(name: &str, text: &str) -> (String, String) {
    (name.to_owned(), text.to_owned())
}

/// Every route that is open to users needs a reason, because a new one is closed.
const OPEN_TO_USERS: [&str; 25] = [
    "DELETE /chats/{chat_number}/members/{user}",
    "DELETE /chats/{chat_number}/messages/{message_number}",
    "DELETE /chats/{chat_number}/messages/{message_number}/reactions/{emoji}",
    "GET /chats/{chat_number}",
    "GET /chats/{chat_number}/files/{file_id}",
    "GET /chats/{chat_number}/gaps",
    "GET /chats/{chat_number}/members",
    "GET /chats/{chat_number}/messages",
    "GET /chats/{chat_number}/messages/search",
    "GET /chats/{chat_number}/messages/{message_number}",
    "GET /chats/{chat_number}/messages/{message_number}/reactions",
    "GET /chats/{chat_number}/messages/{message_number}/status",
    "GET /events",
    "GET /messages/search",
    "GET /users/{user}",
    "GET /users/{user}/chats",
    "GET /users/{user}/chats/{chat_number}",
    "GET /users/{user}/unread",
    "PATCH /chats/{chat_number}/messages/{message_number}",
    "POST /chats/{chat_number}/files",
    "POST /chats/{chat_number}/messages",
    "PUT /chats/{chat_number}/members/{user}",
    "PUT /chats/{chat_number}/messages/{message_number}/reactions/{emoji}",
    "PUT /chats/{chat_number}/read",
    "PUT /chats/{chat_number}/typing",
];

#[tokio::test]
async fn only_the_listed_routes_are_open_to_users() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let token = token_of(application);
    let ada = user(&system, application, "ada").await;
    join(&system, &chat, "ada").await;
    let text = json!({ "content": "word" });
    let messages = format!("{chat}/messages");
    ada.post(&messages, text).await.expect(201);

    let file = ada.upload(&chat, "a", "a").await.expect(201);
    let (mut open, mut described) = (BTreeSet::new(), BTreeSet::new());
    for operation in operations() {
        let route = operation.route();
        let route = route.replace("/api/v1/applications/{token}/", "/");
        let security = operation.description["security"].as_array().unwrap();
        let is_for_users = |scheme: &Value| scheme["user_token"].is_array();
        if security.iter().any(is_for_users) {
            described.insert(route.clone());
        }
        let body = match route.as_str() {
            "POST /api/v1/messages" => {
                json!({ "application_token": token, "chat_number": 1, "content": "word" })
            }
            "PUT /chats/{chat_number}/read" => json!({ "through": 1 }),
            _ => json!({ "content": "word" }),
        };
        // An earlier request may have left the chat.
        join(&system, &chat, "ada").await;
        let path = operation.path(token).replace(FILE_ID, file.id());
        let path = path.replace("/search", "/search?query=word");
        let response = ada.call(operation.method, &path).json(body).send().await;
        assert_ne!(response.status, 401, "{route}: {response:?}");
        if !matches!(response.status, 403 | 404) {
            open.insert(route);
        }
    }
    let expected: BTreeSet<String> = OPEN_TO_USERS.map(String::from).into();
    assert_eq!(open, expected);
    assert_eq!(described, expected);
}

#[tokio::test]
async fn a_chat_without_the_user_looks_like_a_missing_one() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let message = system.create_message(&chat, "text").await;
    let (application, missing) = (application_of(&chat), chat.replace("/chats/1", "/chats/9"));
    let ada = user(&system, application, "ada").await;
    let problem = async |path: &str| {
        let response = ada.get(path).await.expect_problem(404, "not-found");
        response.body["detail"].clone()
    };
    assert_eq!(problem(&chat).await, problem(&missing).await);
    assert_eq!(problem(&message).await, problem(&missing).await);
    join(&system, &chat, "ada").await;
    ada.get(&message).await.expect(200);
    leave(&system, &chat, "ada").await;
    problem(&message).await;

    // Members are added only to chats that exist.
    let member = system.call(Method::PUT, &format!("{missing}/members/ada"));
    member.send().await.expect_problem(404, "not-found");
    let member = system.call(Method::PUT, &format!("{chat}/members/%20ada"));
    member.send().await.expect_invalid(&["user"]);
}

#[tokio::test]
async fn a_user_is_the_author_of_own_messages_and_changes_no_others() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let messages = format!("{chat}/messages");
    let ada = user(&system, application, "ada").await;
    let bob = user(&system, application, "bob").await;
    for user in ["ada", "bob"] {
        join(&system, &chat, user).await;
    }
    let send = async |user: &Client, content: &str| {
        let call = user.call(Method::POST, &messages);
        let call = call.idempotency_key("the same");
        let body = json!({ "content": content, "author": "the boss" });
        call.json(body).send().await.expect(201)
    };
    let first = send(&ada, "hello").await;
    assert_eq!(send(&ada, "hello").await.location(), first.location());
    let second = send(&bob, "hi").await.location();
    let first = first.location();
    assert_ne!(first, second);
    assert_eq!(bob.get(&first).await.expect(200).body["author"], "ada");

    let edit = json!({ "content": "edited" });
    for (method, body) in [
        (Method::PATCH, &edit),
        (Method::PUT, &edit),
        (Method::DELETE, &json!({})),
    ] {
        let refused = bob.call(method, &first).json(body).send().await;
        refused.expect_problem(403, "forbidden");
    }
    ada.patch(&first, edit).await.expect(202);
    bob.delete(&second).await.expect(202);
    let import = json!({ "content": "old", "created_at": "2020-01-01T00:00:00Z" });
    let refused = ada.post(&messages, import).await;
    refused.expect_invalid(&["created_at"]);
}

#[tokio::test]
async fn a_stream_contains_only_what_happens_while_the_user_is_a_member() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let mut stream = follow(&system, application, "ada", "").await;
    let mut stream_of_bob = follow(&system, application, "bob", "").await;
    let [start, ..] = stream.next().await.unwrap();
    stream_of_bob.next().await.unwrap();
    system.create_message(&chat, "before").await;
    join(&system, &chat, "ada").await;
    let joined = event("member.joined", "ada");
    assert_eq!(next_event(&mut stream).await, joined);
    system.create_message(&chat, "first").await;
    let first = event("message.created", "first");
    assert_eq!(next_event(&mut stream).await, first);
    leave(&system, &chat, "ada").await;
    let left = event("member.left", "ada");
    assert_eq!(next_event(&mut stream).await, left);
    system.create_message(&chat, "between").await;
    join(&system, &chat, "ada").await;
    assert_eq!(next_event(&mut stream).await, joined);
    system.create_message(&chat, "last").await;
    let last = event("message.created", "last");
    assert_eq!(next_event(&mut stream).await, last);

    // Who returns later gets nothing from before the last time of joining.
    let mut resumed = follow(&system, application, "ada", &start).await;
    resumed.next().await.unwrap();
    for expected in [&joined, &left, &joined, &last] {
        assert_eq!(next_event(&mut resumed).await, *expected);
    }
    // Nothing of this was sent to a user who was not a member.
    join(&system, &chat, "bob").await;
    let joined = event("member.joined", "bob");
    assert_eq!(next_event(&mut stream_of_bob).await, joined);
    assert_eq!(next_event(&mut stream).await, joined);
}

#[tokio::test]
async fn a_token_is_valid_for_one_application_also_without_keys() {
    let system = start_system().await;
    let (application, other) = (
        system.create_application().await,
        system.create_application().await,
    );
    let valid = issue_token(&system, &application, "ada").await;
    let ada = system.with_key(&valid);
    let foreign = ada.get(&format!("{other}/events")).await;
    let foreign = foreign.expect_problem(401, "unauthenticated");
    foreign.expect_detail("belongs to another application");
    let (events, token) = (format!("{application}/events"), token_of(&application));
    let user = model::User::parse("ada").unwrap();
    let expired = without_keys().signing_keys.issue(
        token,
        &user,
        Issuer::Anyone,
        Millis::new(0),
        Millis::new(0),
    );
    for (token, problem) in [
        (&*expired.unwrap(), "has expired"),
        (&valid[..50], "is incomplete"),
    ] {
        let refused = system.with_key(token).get(&events).await;
        refused
            .expect_problem(401, "unauthenticated")
            .expect_detail(problem);
    }
    ada.get(&application).await.expect_problem(404, "not-found");
    let tokens = format!("{application}/tokens");
    for (body, field) in [
        (json!({}), "user"),
        (json!({ "user": ".." }), "user"),
        (json!({ "user": "ada", "expires_in": 86_401 }), "expires_in"),
        (json!({ "user": "ada", "expires_in": 0 }), "expires_in"),
    ] {
        system.post(&tokens, body).await.expect_invalid(&[field]);
    }
}

#[tokio::test]
async fn tokens_are_issued_with_write_access_and_end_with_the_key_that_issued_them() {
    let system = System::with(with_keys()).await;
    let created = system.create_application_with_key().await;
    let application = created.location();
    let (admin, key) = (system.with_key(ADMIN_KEY), created.string("api_key"));
    let ada = system.with_key(&issue_token(&system.with_key(key), &application, "ada").await);
    let by_admin = system.with_key(&issue_token(&admin, &application, "ada").await);
    let keys = format!("{application}/keys");
    let read_only = admin.post(&keys, json!({ "access": "read" })).await;
    let reader = system.with_key(read_only.expect(201).string("api_key"));
    let tokens = format!("{application}/tokens");
    for (issuer, status, slug) in [(&ada, 404, "not-found"), (&reader, 403, "forbidden")] {
        let refused = issuer.post(&tokens, json!({ "user": "ada" })).await;
        refused.expect_problem(status, slug);
    }

    let chats = format!("{application}/users/ada/chats");
    ada.get(&chats).await.expect(200);
    let id = key.split('_').nth(1).unwrap();
    admin.delete(&format!("{keys}/{id}")).await.expect(204);
    ada.get(&chats)
        .await
        .expect_problem(401, "unauthenticated")
        .expect_detail("issued with a key that was revoked");
    by_admin.get(&chats).await.expect(200);
}

#[tokio::test]
async fn a_user_can_open_ten_streams() {
    let system = start_system().await;
    let application = system.create_application().await;
    let ada = user(&system, &application, "ada").await;
    let mut streams = Vec::new();
    for _ in 0..10 {
        streams.push(follow(&system, &application, "ada", "").await);
    }
    let call = ada.call(Method::GET, &format!("{application}/events"));
    let call = call.header("accept", "text/event-stream");
    call.send().await.expect_problem(429, "rate-limited");
    // The error advises this.
    let poll = format!("{application}/events?after=0-00000000");
    ada.get(&poll).await.expect(200);
    follow(&system, &application, "bob", "").await;
    streams.pop();
    follow(&system, &application, "ada", "").await;
}

#[tokio::test]
async fn a_user_sees_own_chats_with_the_last_message_and_unread_ones() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let ada = user(&system, application, "ada").await;
    let bob = user(&system, application, "bob").await;
    let chats = format!("{application}/users/ada/chats");
    assert_eq!(ada.get(&chats).await.expect(200).body["data"], json!([]));
    join(&system, &chat, "ada").await;
    join(&system, &chat, "bob").await;
    let mut stream = follow(&system, application, "bob", "").await;
    stream.next().await.unwrap();
    let messages = format!("{chat}/messages");
    for (user, text) in [(&bob, "one"), (&bob, "two"), (&ada, "three")] {
        let text = json!({ "content": text });
        user.post(&messages, text).await.expect(201);
        stream.next().await.unwrap();
    }
    let shown = async || {
        let page = ada.get(&chats).await.expect(200);
        let chat = &page.body["data"][0];
        let last = chat["last_message"]["content"].as_str().unwrap().to_owned();
        (last, chat["read_through"].clone(), chat["unread"].clone())
    };
    assert_eq!(shown().await, ("three".to_owned(), json!(0), json!(2)));
    let read = format!("{chat}/read");
    for (through, position, unread) in [(1, 1, 1), (9, 3, 0), (2, 3, 0)] {
        let body = json!({ "through": through });
        ada.put(&read, body).await.expect(204);
        let expected = ("three".to_owned(), json!(position), json!(unread));
        assert_eq!(shown().await, expected);
    }
    let typing = format!("{chat}/typing");
    ada.put(&typing, json!({})).await.expect(204);
    // Of the positions of one moment, only the highest is sent.
    let mut signals: BTreeMap<String, Value> = BTreeMap::new();
    while signals.len() < 2 || signals["read"]["read_through"] != 3 {
        let [id, name, data] = stream.next().await.unwrap();
        assert_eq!(id, "", "{name}");
        signals.insert(name, serde_json::from_str(&data).unwrap());
    }
    let read = json!({ "chat_number": 1, "user": "ada", "read_through": 3 });
    assert_eq!(signals["read"], read);
    let typing_ada = json!({ "chat_number": 1, "user": "ada" });
    assert_eq!(signals["typing"], typing_ada);

    let foreign = bob.get(&chats).await;
    foreign.expect_problem(404, "not-found");
    system.get(&chats).await.expect(200);
    let by_key = system.call(Method::PUT, &typing).send().await;
    by_key.expect_problem(403, "forbidden");
}

#[tokio::test]
async fn a_user_does_not_learn_how_much_the_application_stores() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let ada = user(&system, application, "ada").await;
    join(&system, &chat, "ada").await;
    let quota = system.call(Method::PUT, &format!("{application}/quota"));
    let limits = json!({ "messages": 0, "bytes": null });
    quota.json(limits).send().await.expect(200);
    let (messages, text) = (format!("{chat}/messages"), json!({ "content": "a" }));
    let refused = ada.post(&messages, text).await;
    let refused = refused.expect_problem(403, "quota-exceeded");
    let detail = refused.string("detail");
    assert!(!detail.contains(|c: char| c.is_ascii_digit()), "{detail}");
}

#[tokio::test]
async fn only_the_members_of_a_chat_learn_who_reads_it() {
    let system = start_system().await;
    let left = system.create_chat().await;
    let application = application_of(&left);
    let current = system.create_chat_in(application).await;
    let ada = user(&system, application, "ada").await;
    for chat in [&left, &current] {
        join(&system, chat, "ada").await;
        join(&system, chat, "bob").await;
        system.create_message(chat, "first").await;
    }
    let mut stream = follow(&system, application, "bob", "").await;
    stream.next().await.unwrap();
    leave(&system, &left, "bob").await;
    assert_eq!(next_event(&mut stream).await, event("member.left", "bob"));
    for chat in [&left, &current] {
        let read = json!({ "through": 1 });
        let read = ada.put(&format!("{chat}/read"), read).await;
        read.expect(204);
    }
    let [_, name, data] = stream.next().await.unwrap();
    let data: Value = serde_json::from_str(&data).unwrap();
    assert_eq!((name.as_str(), &data["chat_number"]), ("read", &json!(2)));
    system.create_message(&current, "last").await;
    let last = event("message.created", "last");
    assert_eq!(next_event(&mut stream).await, last);
}

#[tokio::test]
async fn typing_is_reported_once_a_second() {
    const MESSAGES: u64 = 8;
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    let ada = user(&system, application, "ada").await;
    join(&system, &chat, "ada").await;
    let [messages, typing, read] =
        ["messages", "typing", "read"].map(|name| format!("{chat}/{name}"));
    for _ in 0..MESSAGES {
        let message = json!({ "content": "text" });
        ada.post(&messages, message).await.expect(201);
    }
    let mut stream = follow(&system, application, "ada", "").await;
    stream.next().await.unwrap();
    let (started, mut reported) = (Instant::now(), 0);
    for through in 1..=MESSAGES {
        ada.put(&typing, json!({})).await.expect(204);
        let position = json!({ "through": through });
        ada.put(&read, position).await.expect(204);
        while stream.next().await.unwrap()[1] != "read" {
            reported += 1;
        }
    }
    // Two are accepted at once.
    let allowed = 3 + started.elapsed().as_secs();
    assert!(reported <= allowed, "{reported} of {MESSAGES}");
}

#[tokio::test]
async fn in_a_large_chat_only_the_user_learns_of_a_read_position() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let application = application_of(&chat);
    for member in 0..51 {
        join(&system, &chat, &format!("user{member}")).await;
    }
    system.create_message(&chat, "first").await;
    let mut own = follow(&system, application, "user0", "").await;
    let mut other = follow(&system, application, "user1", "").await;
    let reader = user(&system, application, "user0").await;
    let read = reader
        .put(&format!("{chat}/read"), json!({ "through": 1 }))
        .await;
    read.expect(204);
    for (stream, expected) in [(&mut own, "read"), (&mut other, "typing")] {
        stream.next().await.unwrap();
        assert_eq!(next_event(stream).await, event(expected, "user0"));
        reader
            .put(&format!("{chat}/typing"), json!({}))
            .await
            .expect(204);
    }
}

#[tokio::test]
async fn a_user_can_type_in_several_chats_at_once() {
    let system = start_system().await;
    let application = system.create_application().await;
    let bot = user(&system, &application, "bot").await;
    let mut chats = Vec::new();
    for _ in 0..5 {
        let chat = system.create_chat_in(&application).await;
        join(&system, &chat, "bot").await;
        chats.push(chat);
    }
    let mut stream = follow(&system, &application, "bot", "").await;
    stream.next().await.unwrap();
    for chat in &chats {
        bot.put(&format!("{chat}/typing"), json!({}))
            .await
            .expect(204);
    }
    for _ in &chats {
        assert_eq!(next_event(&mut stream).await, event("typing", "bot"));
    }
}

#[tokio::test]
async fn an_author_cannot_put_back_a_text_that_the_backend_has_replaced() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    join(&system, &chat, "ada").await;
    let ada = user(&system, application_of(&chat), "ada").await;
    let message = ada.create_message(&chat, "rude").await;
    ada.patch(&message, json!({ "content": "very rude" }))
        .await
        .expect(202);

    system
        .patch(&message, json!({ "content": "redacted" }))
        .await
        .expect(202);

    let refused = ada.patch(&message, json!({ "content": "rude" })).await;
    refused.expect_problem(403, "forbidden");
    system.wait_until_searchable(&message).await;
    // The version in the index is now above the revision of a delete.
    ada.delete(&message).await.expect(202);
    let search = format!("{chat}/messages/search?query=redacted");
    system
        .get_until(&search, |found| found.body["total"] == 0)
        .await;
}
