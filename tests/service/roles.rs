//! Roles: what each may do, and what each learns about other members.

use crate::events::EventStream;
use crate::system::{ADMIN_KEY, System, start_system, with_keys};
use crate::users::{follow, issue_token, join, leave, user};
use futures::future::join_all;
use serde_json::{Value, json};
use testkit::client::{Client, application_of};

/// The requests for each row of the table, after the path of the application: the caller is `ada`,
/// `bob` is a member and `max` a moderator. Message 1 is by `ada`, message 2 by `bob`.
const REQUESTS: &[(&str, &[&str])] = &[
    (
        "set quotas and rate limits",
        &[
            r#"PUT /quota {"chats":null,"messages":null,"bytes":null}"#,
            r#"PUT /rate_limit {"key":5000}"#,
        ],
    ),
    (
        "create, edit and delete chats; set retention",
        &[
            "POST /chats {}",
            r#"PUT /retention {"retention_days":9}"#,
            r#"PATCH CHAT {"name":"a"}"#,
            "DELETE CHAT",
        ],
    ),
    (
        "add members, appoint and remove moderators",
        &[
            "PUT CHAT/members/eve",
            r#"PUT CHAT/members/bob {"role":"moderator"}"#,
            r#"PUT CHAT/members/max {"role":"reader"}"#,
            "DELETE CHAT/members/max",
        ],
    ),
    (
        "set profiles, and what others have read or muted",
        &[
            r#"PUT /users/ada {"name":"Ada"}"#,
            r#"PUT CHAT/members/bob {"muted":true}"#,
            r#"PUT CHAT/members/bob {"read_through":1}"#,
        ],
    ),
    (
        "edit the messages of others, erase users",
        &[
            r#"PATCH CHAT/messages/2 {"content":"a"}"#,
            "DELETE /users/zoe",
        ],
    ),
    (
        "read all chats, profiles and inboxes",
        &[
            "GET /chats",
            "GET /users",
            "GET /users/bob",
            "GET /users/bob/chats",
            "GET /users/bob/unread",
            "GET /users/ada/messages",
            "GET /users/ada/reactions",
        ],
    ),
    ("delete the messages of others", &["DELETE CHAT/messages/2"]),
    (
        "switch others between member and reader, or remove them",
        &[
            r#"PUT CHAT/members/bob {"role":"reader"}"#,
            r#"PUT CHAT/members/bob {"role":"member"}"#,
            "DELETE CHAT/members/bob",
        ],
    ),
    (
        "send, upload and react; edit and delete own messages",
        &[
            "POST CHAT/files?name=a a",
            "PUT CHAT/messages/2/reactions/%F0%9F%91%8D?user=ada",
            "DELETE CHAT/messages/2/reactions/%F0%9F%91%8D?user=ada",
            r#"POST CHAT/messages {"content":"a"}"#,
            r#"PATCH CHAT/messages/1 {"content":"a"}"#,
            "DELETE CHAT/messages/1",
        ],
    ),
    ("report typing", &["PUT CHAT/typing"]),
    (
        "set their own read position, mute, leave",
        &[
            r#"PUT CHAT/members/ada {"read_through":1,"muted":true}"#,
            "DELETE CHAT/members/ada",
        ],
    ),
    (
        "read and search the chat, list its members",
        &[
            "GET CHAT",
            "GET CHAT/messages",
            "GET CHAT/messages/search?query=a",
            "GET CHAT/members",
            "GET /users/ada/chats",
        ],
    ),
];

pub(crate) async fn set_role(caller: &Client, chat: &str, user: &str, role: &str) {
    let member = format!("{chat}/members/{user}");
    caller
        .put(&member, json!({ "role": role }))
        .await
        .expect(204);
}

#[tokio::test]
async fn each_key_and_role_may_do_what_the_table_in_the_docs_says() {
    let docs = include_str!("../../docs/users.md").lines();
    let table = docs.skip_while(|line| !line.starts_with("| | admin key"));
    let cells =
        |line: &'static str| Vec::from_iter(line[1..line.len() - 1].split('|').map(str::trim));
    let table: Vec<Vec<&str>> = table
        .take_while(|line| !line.is_empty())
        .map(cells)
        .collect();
    let rows = Vec::from_iter(table[2..].iter().map(|row| row[0]));
    assert_eq!(rows, Vec::from_iter(REQUESTS.iter().map(|(row, _)| *row)));

    let system = System::with(with_keys()).await;
    let admin = system.with_key(ADMIN_KEY);
    let created = system.create_application_with_key().await;
    let application = created.location();
    let read_key = admin
        .post(&format!("{application}/keys"), json!({ "access": "read" }))
        .await;
    let token = issue_token(&admin, &application, "ada").await;
    for (column, caller) in table[0].iter().enumerate().skip(1) {
        let (key, role) = match *caller {
            "admin key" => (ADMIN_KEY, "member"),
            "application key" => (created.string("api_key"), "member"),
            "read key" => (read_key.string("api_key"), "member"),
            role => (token.as_str(), role),
        };
        for (row, (_, requests)) in table[2..].iter().zip(REQUESTS) {
            let chat = admin.create_chat_in(&application).await;
            for (name, role) in [("ada", role), ("bob", "member"), ("max", "moderator")] {
                set_role(&admin, &chat, name, role).await;
                admin
                    .create(
                        &format!("{chat}/messages"),
                        json!({ "content": "a", "author": name }),
                    )
                    .await;
            }
            for request in *requests {
                let parts: Vec<&str> = request.split(' ').collect();
                let path = parts[1]
                    .strip_prefix("CHAT")
                    .map_or(format!("{application}{}", parts[1]), |rest| {
                        format!("{chat}{rest}")
                    });
                let call = system.call(parts[0].parse().unwrap(), &path).key(key);
                let status = call
                    .raw("application/json", *parts.get(2).unwrap_or(&""))
                    .send()
                    .await
                    .status;
                let expected = if row[column] == "yes" {
                    200..=204
                } else {
                    403..=404
                };
                assert!(expected.contains(&status), "{caller}: {request}: {status}");
            }
        }
    }
}

#[tokio::test]
async fn no_user_changes_the_own_role() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    let ada = user(&system, application_of(&chat), "ada").await;
    for (role, wanted) in [
        ("reader", "member"),
        ("member", "moderator"),
        ("moderator", "member"),
    ] {
        set_role(&system, &chat, "ada", role).await;
        set_role(&ada, &chat, "ada", role).await;
        let refused = ada
            .put(&format!("{chat}/members/ada"), json!({ "role": wanted }))
            .await;
        refused.expect_problem(403, "forbidden");
    }
}

/// The name and the data of the next event.
pub(crate) async fn next(stream: &mut EventStream) -> (String, Value) {
    let [_, name, data] = stream.next().await.unwrap();
    (name, serde_json::from_str(&data).unwrap())
}

/// A stream of the events of a user from now on, without its first position.
pub(crate) async fn listen(system: &System, chat: &str, name: &str) -> EventStream {
    let mut stream = follow(system, application_of(chat), name, "").await;
    stream.next().await.unwrap();
    stream
}

#[tokio::test]
async fn other_users_learn_of_a_new_role_but_never_that_a_chat_is_muted() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    join(&system, &chat, "ada").await;
    join(&system, &chat, "bob").await;
    let (mut of_ada, mut of_bob) = (
        listen(&system, &chat, "ada").await,
        listen(&system, &chat, "bob").await,
    );
    let ada = user(&system, application_of(&chat), "ada").await;

    ada.put(&format!("{chat}/members/ada"), json!({ "muted": true }))
        .await
        .expect(204);
    set_role(&system, &chat, "ada", "reader").await;

    let changed = |role: &str, muted: Value| {
        let data =
            json!({ "chat_number": 1, "user": "ada", "role": role, "muted": muted, "users": {} });
        ("member.changed".to_owned(), data)
    };
    assert_eq!(next(&mut of_ada).await, changed("member", true.into()));
    assert_eq!(next(&mut of_ada).await, changed("reader", true.into()));
    assert_eq!(next(&mut of_bob).await, changed("reader", Value::Null));
    let bob = user(&system, application_of(&chat), "bob").await;
    for (caller, expected) in [
        (&ada, json!([true, null])),
        (&bob, json!([null, false])),
        (&system, json!([true, false])),
    ] {
        let members = caller.list(&format!("{chat}/members")).await;
        assert_eq!(
            Value::from_iter(members.iter().map(|it| it["muted"].clone())),
            expected
        );
    }
}

#[tokio::test]
async fn where_members_are_hidden_only_moderators_learn_about_others() {
    let system = start_system().await;
    let application = system.create_application().await;
    let chat = system
        .create(
            &format!("{application}/chats"),
            json!({ "hide_members": true }),
        )
        .await;
    system.create_message(&chat, "first").await;
    join(&system, &chat, "ada").await;
    set_role(&system, &chat, "max", "moderator").await;
    let (mut of_ada, mut of_max) = (
        listen(&system, &chat, "ada").await,
        listen(&system, &chat, "max").await,
    );
    let [ada, bob, max] =
        join_all(["ada", "bob", "max"].map(|name| user(&system, &application, name)))
            .await
            .try_into()
            .ok()
            .unwrap();

    system
        .put(&format!("{chat}/members/bob"), json!({ "read_through": 0 }))
        .await
        .expect(204);
    assert_eq!(next(&mut of_max).await.0, "member.joined");
    bob.put(&format!("{chat}/typing"), json!({}))
        .await
        .expect(204);
    assert_eq!(next(&mut of_max).await.0, "typing");
    bob.put(&format!("{chat}/read"), json!({ "through": 1 }))
        .await
        .expect(204);
    assert_eq!(next(&mut of_max).await.0, "read");
    for (caller, expected) in [(&ada, json!(["ada"])), (&max, json!(["ada", "bob", "max"]))] {
        let members = caller.list(&format!("{chat}/members?limit=1")).await;
        assert_eq!(
            Value::from_iter(members.iter().map(|it| it["user"].clone())),
            expected
        );
    }
    leave(&system, &chat, "bob").await;
    system.create_message(&chat, "second").await;

    assert_eq!(next(&mut of_ada).await.0, "message.created");
    assert_eq!(next(&mut of_max).await.0, "member.left");
}

#[tokio::test]
async fn the_members_of_a_deleted_chat_get_its_last_event_and_nothing_else() {
    let system = start_system().await;
    let chat = system.create_chat().await;
    join(&system, &chat, "ada").await;
    let mut stream = listen(&system, &chat, "ada").await;
    let ada = user(&system, application_of(&chat), "ada").await;

    system.delete(&chat).await.expect(202);

    assert_eq!(next(&mut stream).await.0, "chat.deleted");
    ada.put(&format!("{chat}/typing"), json!({}))
        .await
        .expect_problem(410, "gone");
}
