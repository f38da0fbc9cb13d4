//! A user writes marked texts, names and files, and is erased while still sending. Each place that
//! had the marks before has none once the times of docs/data-protection.md have passed.

mod places;

use crate::restore::restore;
use crate::standalone::backup::back_up;
use reqwest::Method;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use testkit::client::{Client, application_of};
use testkit::cluster::{Cluster, Role, Size};
use testkit::eventually::eventually;
use testkit::program::Program;
use testkit::queues::{DEAD, Message};

const TIMEOUT: Duration = Duration::from_secs(240);
const SHORT_TIMES: [(&str, &str); 2] = [
    ("CHAT_EVENTS_MAX_AGE_SECONDS", "5"),
    ("CHAT_EXPUNGE_INTERVAL_SECONDS", "2"),
];

const USER: &str = "markeduser";
const TEXT: &str = "markedtext";
const EDITED: &str = "markededit";
const METADATA: &str = "markedmetadata";
const PROFILE: &str = "markedprofile";
const FILE_NAME: &str = "markedname";
const BYTES: &str = "markedbytes";
const MARKS: [&str; 7] = [USER, TEXT, EDITED, METADATA, PROFILE, FILE_NAME, BYTES];

fn marks_in(bytes: impl AsRef<[u8]>) -> BTreeSet<&'static str> {
    let text = String::from_utf8_lossy(bytes.as_ref());
    MARKS
        .into_iter()
        .filter(|mark| text.contains(mark))
        .collect()
}

/// Waits until a place has at least these marks. Without any, until it has none.
async fn expect_marks<F: Future<Output = Vec<u8>>>(
    name: &str,
    read: impl Fn() -> F,
    marks: &[&str],
) {
    let found = async || (name, marks_in(read().await));
    eventually(TIMEOUT, found, |(_, found)| {
        marks.iter().all(|mark| found.contains(mark)) && found.is_empty() == marks.is_empty()
    })
    .await;
}

struct MarkedUser {
    backend: Client,
    own: Client,
    chat: String,
    file_url: String,
}

impl MarkedUser {
    async fn write(backend: Client) -> Self {
        let chat = backend.create_chat().await;
        let application = application_of(&chat);
        backend.read_when_stored(&chat).await;
        backend
            .put(&format!("{chat}/members/{USER}"), json!({}))
            .await
            .expect(204);
        backend
            .put(
                &format!("{application}/users/{USER}"),
                json!({ "name": PROFILE }),
            )
            .await
            .expect(200);
        let token = backend
            .post(&format!("{application}/tokens"), json!({ "user": USER }))
            .await;
        let own = backend.with_key(token.string("token"));

        let other = backend.create_message(&chat, "stays").await;
        backend.read_when_stored(&other).await;
        own.call(Method::PUT, &format!("{other}/reactions/%F0%9F%91%8D"))
            .send()
            .await
            .expect(202);
        own.upload(&chat, FILE_NAME, BYTES).await.expect(201);
        let (with_file, _) = own.send_file(&chat, FILE_NAME, BYTES).await;
        let file_url = own.read_when_stored(&with_file).await["files"][0]["url"]
            .as_str()
            .expect("a URL")
            .to_owned();
        let edited = own.create_message(&chat, TEXT).await;
        own.wait_until_searchable(&edited).await;
        own.patch(&edited, json!({ "content": EDITED }))
            .await
            .expect(202);
        let user = Self {
            backend,
            own,
            chat,
            file_url,
        };
        user.backend
            .wait_until_searchable(&user.send().await.expect("the token is valid"))
            .await;
        user
    }

    /// Returns the path of the message. `None` if the token is refused.
    async fn send(&self) -> Option<String> {
        let call = self
            .own
            .call(Method::POST, &format!("{}/messages", self.chat));
        // Longer than a page of SQLite.
        let body = json!({ "content": format!("{TEXT} {}{TEXT}", "word ".repeat(900)), "metadata": { "a": METADATA } });
        let sent = call
            .idempotency_key(&rand::random::<u64>().to_string())
            .json(body)
            .send()
            .await;
        (sent.status != 401).then(|| sent.expect(201).location())
    }

    async fn erase_while_sending(&self) {
        let sending = async || while self.send().await.is_some() {};
        let erasing = async {
            self.send().await;
            self.backend
                .delete(&format!("{}/users/{USER}", application_of(&self.chat)))
                .await
                .expect(202)
        };
        let ((), (), begun) = tokio::join!(sending(), sending(), erasing);
        self.backend
            .get_until(&begun.location(), |erasure| {
                erasure.body["status"] == "done"
            })
            .await;
    }

    async fn responses(&self) -> Vec<u8> {
        let mut all = self.backend.get(&self.file_url).await.bytes;
        for path in [
            "chats/1/messages?limit=200",
            "chats/1/members",
            "chats/1/messages/1/reactions",
            "users",
            "users/USER/chats",
            "users/USER/messages",
            "users/USER/reactions",
            "messages/search?query=word",
            "events?after=0-00000000",
        ] {
            let path = format!(
                "{}/{}",
                application_of(&self.chat),
                path.replace("USER", USER)
            );
            all.extend(self.backend.read(&path).await.expect(200).text.bytes());
        }
        all
    }

    async fn expect_only_the_message_of_the_backend(&self) {
        expect_marks("responses", || self.responses(), &[]).await;
        let messages = self.backend.list(&format!("{}/messages", self.chat)).await;
        assert_eq!(
            Vec::from_iter(messages.iter().map(|message| &message["content"])),
            ["stays"]
        );
        self.backend
            .get_until(
                &format!("{}/messages/search?query=stays", self.chat),
                |found| found.body["total"] == 1,
            )
            .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_process_keeps_nothing_of_an_erased_user() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let program = Program::start_with(&data, &SHORT_TIMES).await;
    let user = MarkedUser::write(Client::new(&program.addresses).await).await;
    let new_backup = async || {
        let backup = tempfile::tempdir().unwrap();
        back_up(&data, &backup.path().join("copy.db"))
            .await
            .expect(0);
        places::directory(backup.path())
    };
    expect_marks("responses", || user.responses(), &MARKS).await;
    for (in_files, in_index) in [(&MARKS[..], &[USER, TEXT, EDITED][..]), (&[], &[])] {
        if in_files.is_empty() {
            user.erase_while_sending().await;
        }
        expect_marks(
            "the data directory",
            async || places::directory(&data),
            in_files,
        )
        .await;
        expect_marks(
            "the index",
            async || places::embedded_index(&data),
            in_index,
        )
        .await;
        expect_marks("a new backup", new_backup, in_files).await;
    }
    user.expect_only_the_message_of_the_backend().await;
    assert_eq!(marks_in(program.log()), [].into());
    program.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_keeps_nothing_of_an_erased_user_also_after_a_replay() {
    let settings = [
        &SHORT_TIMES[..],
        &[
            ("CHAT_JOURNAL_MAX_AGE_SECONDS", "90"),
            ("CHAT_INDEX_SHARDS", "1"),
        ],
    ]
    .concat();
    let signing_key = [("CHAT_SIGNING_KEY", "the-key-that-signs-the-tokens-of-users")];
    let size = Size {
        apis: 1,
        workers: 1,
    };
    let Some(mut cluster) = Cluster::start_replacing(|_| {}, size, &settings, &signing_key).await
    else {
        return;
    };
    let mut user = MarkedUser::write(Client::new(&cluster.addresses()).await).await;

    // The backup has the marks, and one message becomes a dead letter.
    let stopped = cluster.members(&[Role::Chats, Role::Messages, Role::Upkeep]);
    cluster.stop_members(&stopped).await;
    cluster.copy_database().await;
    user.send().await;
    let queues = cluster.addresses().queues.expect("a cluster has queues");
    for queue in queues
        .names()
        .await
        .iter()
        .filter(|name| name.starts_with("chat.messages"))
    {
        for message in queues.take_all(queue).await {
            queues
                .put(&Message {
                    routing_key: DEAD.to_owned(),
                    ..message
                })
                .await;
        }
    }
    cluster.start_again(&stopped).await;
    expect_marks("responses", || user.responses(), &MARKS).await;
    expect_marks("the tables", || places::tables(&cluster), &MARKS[..6]).await;
    expect_marks(
        "the index",
        || places::author_in_index(&cluster, USER),
        &[USER],
    )
    .await;
    expect_marks(
        "dead letters",
        || places::dead_letters(&cluster),
        &[USER, TEXT, METADATA],
    )
    .await;
    expect_marks(
        "the journal",
        || places::journal(&cluster),
        &[USER, TEXT, EDITED, METADATA, FILE_NAME],
    )
    .await;
    expect_marks("the bucket", || places::bucket(&cluster), &[BYTES]).await;
    // Redis has only hashes of users and texts.
    let redis = places::redis(&cluster).await;
    assert!(String::from_utf8_lossy(&redis).contains(":claims:"));
    assert_eq!(marks_in(redis), [].into());

    user.erase_while_sending().await;
    user.backend = restore(&mut cluster, &user.backend, &[]).await;
    expect_marks("the tables", || places::tables(&cluster), &[]).await;
    expect_marks("the journal", || places::journal(&cluster), &[]).await;
    expect_marks("the bucket", || places::bucket(&cluster), &[]).await;
    expect_marks("the index", || places::author_in_index(&cluster, USER), &[]).await;
    expect_marks("dead letters", || places::dead_letters(&cluster), &[]).await;
    expect_marks("Redis", || places::redis(&cluster), &[]).await;
    user.expect_only_the_message_of_the_backend().await;
    user.own
        .at(&cluster.addresses())
        .get(&user.chat)
        .await
        .expect(401);
    cluster.run(&["audit"]).await;
    cluster.stop().await;
}
