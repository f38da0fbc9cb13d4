//! Sends generated names, texts and metadata. Every chat and message that the API accepts must then
//! be readable, listed, found by search, copied by an export and an import, edited and deleted,
//! without an effect on others. `campaigns` does the same with many more of them, also on a
//! cluster.

use crate::naughty::{NaughtyString, search_failure};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{RngSeed, TestRunner};
use reqwest::Method;
use serde_json::{Value, json};
use std::process::Command;
use std::time::Duration;
use testkit::addresses::Addresses;
use testkit::client::{Client, token_of};
use testkit::eventually::eventually;
use testkit::process::{built, run};
use testkit::program::Program;
use testkit::seed::Seed;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Characters that programs treat specially.
const SPECIAL: &str = "\0\t\n\r\u{1b} \u{7f}\u{85}\u{a0}\u{ad}\u{300}\u{200b}\u{200d}\u{2028}\u{202e}\u{fe0f}\u{feff}\u{fffd}\u{ffff}\
    \u{1f1e9}\u{1f3fd}\u{e0041}\"'\\/<>&%_*-+:;,.#?{}[]()|~^$@=!`0123ab ıİßſﬁǅéñ东京ไทย가न्शिצל۳½²ªأ👍👩😀";
const TIMES: [&str; 5] = [
    "1970-01-01T00:00:00Z",
    "2016-12-31T23:59:60Z",
    "2001-02-03t04:05:06.7891234z",
    "2024-02-29T23:59:59.999-23:59",
    "0001-01-01T00:00:00Z",
];

/// The bodies of requests that create a chat and its messages. They are text, because a JSON value
/// cannot hold repeated keys or every digit of a number.
#[derive(Clone, Debug)]
struct Bodies {
    chat: String,
    messages: Vec<String>,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accepted_content_stays_usable() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    check_generated_content(&program.addresses, Seed::of(1), 12).await;
    program.stop().await;
}

pub(crate) async fn check_generated_content(addresses: &Addresses, seed: Seed, cases: u32) {
    let client = Client::new(addresses).await;
    let config = ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(seed.number()),
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let check = |bodies| {
        Handle::current().block_on(check(&client, &addresses.apis[0], &bodies));
        Ok(())
    };
    let outcome = block_in_place(|| TestRunner::new(config).run(&bodies(), check));
    if let Err(error) = outcome {
        panic!("{seed:?}: {error}");
    }
}

fn bodies() -> impl Strategy<Value = Bodies> {
    let optional = |json| prop_oneof![1 => Just("null".to_owned()), 3 => json];
    let chat = (optional(text(0..30).boxed()), optional(metadata().boxed()))
        .prop_map(|(name, metadata)| format!(r#"{{"name":{name},"metadata":{metadata}}}"#));
    let message = (
        text(0..60),
        optional(text(1..20).boxed()),
        optional(metadata().boxed()),
        select(&TIMES[..]),
    );
    let message = message.prop_map(|(content, author, metadata, created_at)| {
        format!(r#"{{"content":{content},"author":{author},"metadata":{metadata},"created_at":"{created_at}"}}"#)
    });
    (chat, vec(message, 1..6)).prop_map(|(chat, messages)| Bodies { chat, messages })
}

/// A JSON string with this many characters, some of them escaped.
fn text(length: std::ops::Range<usize>) -> impl Strategy<Value = String> {
    let special: Vec<char> = SPECIAL.chars().collect();
    let character = prop_oneof![6 => select(special), 1 => any::<char>()];
    let escaped = |character: char| {
        let mut units = [0; 2];
        let units = character.encode_utf16(&mut units).iter();
        units.map(|unit| format!("\\u{unit:04x}")).collect()
    };
    let character =
        (character, any::<bool>()).prop_map(move |(character, escape)| match character {
            '"' | '\\' | '\0'..' ' => escaped(character),
            _ if escape => escaped(character),
            _ => character.to_string(),
        });
    vec(character, length).prop_map(|characters| format!("\"{}\"", characters.concat()))
}

/// A JSON object, with any numbers and repeated keys.
fn metadata() -> impl Strategy<Value = String> {
    let number = "-?(0|[1-9][0-9]{0,25})(\\.[0-9]{1,20})?([eE][+-]?[0-9]{1,3})?";
    let word = select(&["null", "true", "false", "[]", "{}"][..]).prop_map(str::to_owned);
    let leaf = prop_oneof![number, word, text(0..10)];
    let value = leaf.prop_recursive(3, 12, 4, |value| {
        let list = vec(value.clone(), 0..4).prop_map(|values| format!("[{}]", values.join(" , ")));
        prop_oneof![list, object(value)]
    });
    object(value)
}

fn object(value: impl Strategy<Value = String>) -> impl Strategy<Value = String> {
    let field = (text(0..4), value).prop_map(|(key, value)| format!("{key}: {value}"));
    vec(field, 0..4).prop_map(|fields| format!("{{{}}}", fields.join(",")))
}

async fn check(client: &Client, url: &str, bodies: &Bodies) {
    let original = client.create_application().await;
    let chats = format!("{original}/chats");
    let chat = match create(client, &chats, &bodies.chat).await {
        Some(chat) => chat,
        None => create(client, &chats, "{}")
            .await
            .expect("a body without fields is valid"),
    };
    let messages = format!("{chat}/messages");
    let mut accepted = Vec::new();
    for body in &bodies.messages {
        accepted.extend(create(client, &messages, body).await);
    }
    // The lists of all applications come in one page, because those of earlier rounds are deleted.
    for list in [&chats, &messages, "/api/v1/chats", "/api/v1/messages"] {
        client.get(&format!("{list}?limit=200")).await.expect(200);
    }
    for path in &accepted {
        wait_until_found(client, &chat, path).await;
    }
    let copy = client.create_application().await;
    copy_application(client, url, &original, &copy).await;
    edit_and_delete(client, &chat, &accepted).await;
    for application in [original, copy] {
        client.delete(&application).await.expect(202);
    }
}

/// Sends the body. If it is accepted, the new object must be read as it was sent, and its path is
/// returned.
async fn create(client: &Client, list: &str, body: &str) -> Option<String> {
    let call = client.call(Method::POST, list);
    let created = call.raw("application/json", body).send().await;
    if created.status == 400 {
        return None;
    }
    let path = created.expect(201).location();
    let shown = client.read_when_stored(&path).await;
    let sent: Value = serde_json::from_str(body).expect("only valid JSON is accepted");
    for field in ["name", "content", "author", "metadata"] {
        assert_eq!(shown[field], sent[field], "{field} of {body}");
    }
    Some(path)
}

async fn wait_until_found(client: &Client, chat: &str, path: &str) {
    client.wait_until_searchable(path).await;
    let message = client.read_when_stored(path).await;
    let text = message["content"].as_str().expect("a message has content");
    let number = message["number"].as_u64().expect("a message has a number");
    let generated = NaughtyString {
        kind: "generated".to_owned(),
        text: text.to_owned(),
    };
    assert_eq!(search_failure(client, chat, &generated, number).await, None);
}

/// Exports one application and imports it into another. Both must then have the same contents.
async fn copy_application(client: &Client, url: &str, from: &str, to: &str) {
    let file = tempfile::NamedTempFile::new().expect("a file can be made");
    let name = file.path().to_str().expect("its name is text");
    for (application, command) in [(from, "export"), (to, "import")] {
        let mut chatctl = Command::new(built("chatctl"));
        chatctl
            .env_clear()
            .env("CHATCTL_URL", url)
            .env("CHATCTL_TOKEN", token_of(application))
            .args([command, name]);
        run(chatctl).await.expect(0);
    }
    // A cluster has accepted all of it, and may still be storing it.
    let original = contents(client, from).await;
    eventually(TIMEOUT, || contents(client, to), |copy| *copy == original).await;
}

/// Everything that an export contains.
async fn contents(client: &Client, application: &str) -> Vec<Value> {
    let mut contents = Vec::new();
    for chat in client.list(&format!("{application}/chats")).await {
        let number = &chat["number"];
        contents.push(json!([number, chat["name"], chat["metadata"]]));
        let messages = format!("{application}/chats/{number}/messages");
        for message in client.list(&messages).await {
            let fields = ["number", "content", "author", "metadata", "created_at"];
            contents.push(fields.map(|field| message[field].clone()).to_vec().into());
        }
    }
    contents
}

/// Gives the first message the text and metadata of the last one, and deletes them one by one.
async fn edit_and_delete(client: &Client, chat: &str, messages: &[String]) {
    if let [first, .., last] = messages {
        let last = client.read_when_stored(last).await;
        let change = json!({ "content": last["content"], "metadata": last["metadata"] });
        let edited = client.patch(first, change.clone()).await.expect(202);
        let shown = client.read_revision(first, &edited.body["rev"]).await;
        assert_eq!(
            json!({ "content": shown["content"], "metadata": shown["metadata"] }),
            change
        );
    }
    for (index, message) in messages.iter().enumerate() {
        client.delete(message).await.expect(202);
        client.wait_until_deleted(message).await;
        for remaining in &messages[index + 1..] {
            client.get(remaining).await.expect(200);
        }
    }
    client.delete(chat).await.expect(202);
    client.wait_until_deleted(chat).await;
}
