//! Four users who meet in chats by key, reply, react, mute and rename themselves, while the writers
//! run and processes are killed. Each repeats a request until it is accepted, so the state in the
//! end is known exactly.

use crate::client::{Call, Client, token_of};
use crate::load::{CurrentClient, Load};
use crate::response::Response;
use crate::seed::Seed;
use crate::url::encoded;
use crate::watcher::Watcher;
use futures::future::join_all;
use rand::RngExt;
use rand::rngs::SmallRng;
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio::time::sleep;

const USERS: [&str; 4] = ["ada", "bob", "eve", "joe"];
const EMOJIS: [&str; 2] = ["🎉", "👍"];
/// After each request.
const PAUSE: Duration = Duration::from_millis(20);
/// Time until a request is accepted, although processes are killed.
const TIMEOUT: Duration = Duration::from_secs(120);

pub struct Users {
    /// The path of their application.
    application: String,
    /// For each chat, what each user has done in it.
    visits: JoinHandle<Vec<Vec<Visit>>>,
    watcher: Watcher,
}

/// What was accepted of one user in one chat.
#[derive(Debug)]
struct Visit {
    chat: u64,
    reply: u64,
    /// The user's reactions to the first message.
    emojis: BTreeSet<&'static str>,
    role: &'static str,
    muted: bool,
}

struct User {
    name: &'static str,
    application: String,
    current_client: CurrentClient,
    rng: SmallRng,
}

impl Users {
    /// They visit one new chat after the other, until the load is over.
    pub(crate) async fn start(load: Arc<Load>, current_client: CurrentClient, seed: Seed) -> Self {
        let client = current_client.borrow().clone().expect("the system is up");
        let application = client.create_application().await;
        let user = |(stream, name)| User {
            name,
            application: application.clone(),
            current_client: current_client.clone(),
            rng: seed.rng(stream),
        };
        let mut users: Vec<User> = (100..).zip(USERS).map(user).collect();
        let visits = tokio::spawn(async move {
            let mut visits = Vec::new();
            while visits.is_empty() || !load.is_over() {
                let key = format!("key-{}", visits.len());
                visits.push(join_all(users.iter_mut().map(|user| user.visit(key.clone()))).await);
            }
            visits
        });
        Self {
            watcher: Watcher::start(token_of(&application), current_client),
            application,
            visits,
        }
    }

    /// Panics unless the system has, or soon has, exactly what was accepted.
    pub(crate) async fn finish(self, client: &Client) {
        let Self {
            application,
            visits,
            watcher,
        } = self;
        let visits = visits.await.expect("a user does not panic");
        let last_key = format!("key-{}", visits.len() - 1);
        for (index, visits) in visits.iter().enumerate() {
            let chat = visits[0].chat;
            assert!(visits.iter().all(|visit| visit.chat == chat), "{visits:?}");
            let found = client
                .get(&format!("{application}/chats?key=key-{index}"))
                .await;
            assert_eq!(found.numbers(), [chat]);
            check_chat(
                client,
                &format!("{application}/chats/{chat}"),
                visits,
                &last_key,
            )
            .await;
        }
        // Each chat has all its messages before the next one is created.
        let newest_first: Vec<u64> = visits.iter().rev().map(|visits| visits[0].chat).collect();
        for owner in ["", "/users/ada", "/users/joe"] {
            let chats = format!("{application}{owner}/chats?order=activity&limit=7");
            assert_eq!(
                client.numbers(&chats).await.concat(),
                newest_first,
                "{chats}"
            );
        }
        watcher.finish(client).await;
    }
}

async fn check_chat(client: &Client, chat: &str, visits: &[Visit], last_key: &str) {
    let mut replies: Vec<u64> = visits.iter().map(|visit| visit.reply).collect();
    replies.sort_unstable();
    let messages = format!("{chat}/messages");
    let is_complete = |page: &Response| page.numbers().len() > USERS.len();
    let numbers = client.get_until(&messages, is_complete).await.numbers();
    assert_eq!(numbers[1..], replies, "{chat}");
    let listed = client
        .numbers(&format!("{messages}?reply_to={}", numbers[0]))
        .await;
    assert_eq!(listed.concat(), replies, "{chat}");

    let first = format!("{messages}/{}", numbers[0]);
    let users = || USERS.into_iter().zip(visits);
    let with = |emoji| users().filter(move |(_, visit)| visit.emojis.contains(emoji));
    for emoji in EMOJIS {
        let expected: Value = with(emoji)
            .map(|(user, _)| json!({ "emoji": emoji, "user": user }))
            .collect();
        let reactions = format!("{first}/reactions?emoji={}", encoded(emoji));
        client
            .get_until(&reactions, |page| page.body["data"] == expected)
            .await;
    }
    let has_counts = |message: &Response| {
        let reactions = message.body["reactions"].as_array().expect("it is a list");
        let count = |emoji| {
            reactions
                .iter()
                .find(|it| it["emoji"] == emoji)
                .map_or(json!(0), |it| it["count"].clone())
        };
        message.body["replies_count"] == USERS.len()
            && EMOJIS
                .into_iter()
                .all(|emoji| count(emoji) == with(emoji).count())
    };
    client.get_until(&first, has_counts).await;

    let members = client.list(&format!("{chat}/members")).await;
    let members = members
        .iter()
        .map(|it| json!([it["user"], it["name"], it["role"], it["muted"]]));
    let expected = users().map(|(user, visit)| json!([user, last_key, visit.role, visit.muted]));
    assert_eq!(
        members.collect::<Value>(),
        expected.collect::<Value>(),
        "{chat}"
    );
    assert_eq!(client.get(chat).await.body["members_count"], USERS.len());
}

impl User {
    /// All users open the chat and send its first message at once, with the same keys.
    async fn visit(&mut self, key: String) -> Visit {
        let (name, application) = (self.name, self.application.clone());
        let new = json!({ "key": key, "members": USERS });
        let chat = self
            .send(Method::POST, &format!("{application}/chats"), |call| {
                call.json(&new)
            })
            .await
            .number();
        let path = format!("{application}/chats/{chat}");
        let first = self
            .create_message(&path, &key, json!({ "content": "first" }))
            .await;
        let reply = json!({ "content": "a reply", "author": name, "reply_to": first });
        let reply = self
            .create_message(&path, &format!("{key}-{name}"), reply)
            .await;

        let mut emojis = BTreeSet::new();
        for _ in 0..4 {
            let emoji = EMOJIS[self.rng.random_range(0..EMOJIS.len())];
            let method = if self.rng.random_bool(0.6) {
                emojis.insert(emoji);
                Method::PUT
            } else {
                emojis.remove(emoji);
                Method::DELETE
            };
            let reaction = format!(
                "{path}/messages/{first}/reactions/{}?user={name}",
                encoded(emoji)
            );
            self.send(method, &reaction, |call| call).await;
        }
        let role = ["reader", "member", "moderator"][self.rng.random_range(0..3)];
        let muted = self.rng.random_bool(0.5);
        let member = json!({ "role": role, "muted": muted });
        self.send(Method::PUT, &format!("{path}/members/{name}"), |call| {
            call.json(&member)
        })
        .await;
        let profile = json!({ "name": key });
        self.send(
            Method::PUT,
            &format!("{application}/users/{name}"),
            |call| call.json(&profile),
        )
        .await;
        Visit {
            chat,
            reply,
            emojis,
            role,
            muted,
        }
    }

    async fn create_message(&mut self, chat: &str, key: &str, body: Value) -> u64 {
        let complete = |call: Call| call.json(&body).idempotency_key(key);
        self.send(Method::POST, &format!("{chat}/messages"), complete)
            .await
            .number()
    }

    /// Repeats the request until it is accepted. Panics if it is refused for good.
    async fn send(
        &mut self,
        method: Method,
        path: &str,
        complete: impl Fn(Call) -> Call,
    ) -> Response {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let client = self
                .current_client
                .wait_for(Option::is_some)
                .await
                .map(|client| client.clone());
            let client = client
                .ok()
                .flatten()
                .expect("the writers outlive the users");
            let response = complete(client.call(method.clone(), path)).try_send().await;
            sleep(PAUSE).await;
            let may_be_repeated = response
                .as_ref()
                .map_or(true, |it| matches!(it.status, 409 | 503 | 504));
            match response {
                Ok(response) if response.status < 300 => return response,
                _ => assert!(
                    may_be_repeated && Instant::now() < deadline,
                    "{method} {path}: {response:?}"
                ),
            }
        }
    }
}
