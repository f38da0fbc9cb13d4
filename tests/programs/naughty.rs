//! Naughty strings: texts that are known to break programs, listed in `naughty.json`. Each is
//! written into every text field, read back unchanged, and found by its words.

use futures::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use testkit::client::Client;
use testkit::metrics::wait_until_idle;
use testkit::program::Program;
use testkit::url::encoded;

const LIST: &str = include_str!("naughty.json");
/// Number of concurrent requests.
const CONCURRENT_REQUESTS: usize = 8;
/// How much of a text is searched for.
const QUERY_CHARACTERS: usize = 500;
const TIMEOUT: Duration = Duration::from_secs(60);
/// The characters of the list that are neither white space nor control characters, and still
/// invisible.
const INVISIBLE: &str = "\u{ad}\u{17b4}\u{17b5}\u{200b}\u{200c}\u{2800}\u{fe0f}\u{feff}";

pub(crate) struct NaughtyString {
    pub(crate) kind: String,
    pub(crate) text: String,
}

#[tokio::test]
async fn naughty_strings_are_stored_unchanged_and_found() {
    let list = naughty_strings();
    assert!(list.len() >= 300, "{} strings", list.len());
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let application = client.create_application().await;
    let chat = client.create_chat_in(&application).await;

    let written: Vec<Option<u64>> = stream::iter(&list)
        .map(|naughty| write_everywhere(&client, &application, &chat, &naughty.text))
        .buffered(CONCURRENT_REQUESTS)
        .collect()
        .await;
    wait_until_idle(&client, TIMEOUT).await;
    let mut lost = Vec::new();
    for (naughty, number) in list.iter().zip(&written) {
        if let Some(number) = number {
            lost.extend(search_failure(&client, &chat, naughty, *number).await);
        }
        rename_application(&client, &application, &naughty.text).await;
        use_in_paths_and_parameters(&client, &chat, &naughty.text).await;
    }
    assert!(
        lost.is_empty(),
        "{} are not found:\n{}",
        lost.len(),
        lost.join("\n")
    );
    let count = client.get(&chat).await.expect(200).body["messages_count"].as_u64();
    let accepted = written.iter().flatten().count();
    assert_eq!(
        count,
        u64::try_from(accepted).ok(),
        "a refused request stored a message"
    );
    program.stop().await;
}

/// The whole list. Long texts are written as `{"repeat": .., "times": .., "tail": ..}`.
fn naughty_strings() -> Vec<NaughtyString> {
    let list: BTreeMap<String, Vec<Value>> = serde_json::from_str(LIST).expect("the list is JSON");
    let text = |value: &Value| match value.as_str() {
        Some(text) => text.to_owned(),
        None => {
            let times = value["times"]
                .as_u64()
                .and_then(|times| usize::try_from(times).ok());
            let part = |name: &str| value[name].as_str().unwrap_or_default();
            part("repeat").repeat(times.unwrap_or(0)) + part("tail")
        }
    };
    list.iter()
        .flat_map(|(kind, values)| values.iter().map(|value| (kind.clone(), text(value))))
        .map(|(kind, text)| NaughtyString { kind, text })
        .collect()
}

fn is_name(text: &str) -> bool {
    !text.contains('\0') && !is_blank(text) && text.chars().count() <= 200
}

fn is_blank(text: &str) -> bool {
    let is_invisible = |c: char| c.is_whitespace() || c.is_control() || INVISIBLE.contains(c);
    text.chars().all(is_invisible)
}

/// Writes the text as content, author and metadata of a message and as name and metadata of a chat.
/// Fields for which the text is invalid must be refused, and so must blank content without
/// metadata. Returns the number of the message, or `None` if the content was refused.
async fn write_everywhere(
    client: &Client,
    application: &str,
    chat: &str,
    text: &str,
) -> Option<u64> {
    let has_nul = text.contains('\0');
    let is_name = is_name(text);
    let is_content = !has_nul && text.chars().count() <= 10_000;
    let mut metadata = json!({ "as value": text });
    metadata[text] = json!("as key");
    let is_metadata = !has_nul && metadata.to_string().len() <= 8 * 1024;

    let messages = format!("{chat}/messages");
    let chats = format!("{application}/chats");
    if !is_name {
        let body = json!({ "content": "x", "author": text });
        client
            .post(&messages, body)
            .await
            .expect_invalid(&["author"]);
        client
            .post(&chats, json!({ "name": text }))
            .await
            .expect_invalid(&["name"]);
    }
    if is_blank(text) {
        client
            .post(&messages, json!({ "content": text }))
            .await
            .expect_invalid(&["content"]);
    }
    if !is_metadata {
        let body = json!({ "content": "x", "metadata": metadata });
        client
            .post(&messages, body)
            .await
            .expect_invalid(&["metadata"]);
    }
    let (name, metadata) = (is_name.then_some(text), is_metadata.then_some(&metadata));
    if let Some(name) = name {
        let body = json!({ "name": name, "metadata": metadata });
        let created = client.post(&chats, body).await.expect(201);
        let shown = client.read_when_stored(&created.location()).await;
        assert_eq!(shown["name"], name);
        assert_eq!(shown["metadata"], json!(metadata));
    }
    let body = json!({ "content": text, "author": name, "metadata": metadata });
    let created = client.post(&messages, body).await;
    if !is_content {
        created.expect_invalid(&["content"]);
        return None;
    }
    let created = created.expect(201);
    let shown = client.read_when_stored(&created.location()).await;
    assert_eq!(shown["content"], text);
    assert_eq!(shown["author"], json!(name));
    assert_eq!(shown["metadata"], json!(metadata));
    Some(created.number())
}

async fn rename_application(client: &Client, application: &str, text: &str) {
    let renamed = client.patch(application, json!({ "name": text })).await;
    if !is_name(text) {
        renamed.expect_invalid(&["name"]);
        return;
    }
    assert_eq!(renamed.expect(200).body["name"], text);
    let shown = client.get(application).await.expect(200);
    assert_eq!(shown.body["name"], text);
}

/// Searches for the message by its own text. If it is not found, returns a description of the
/// failure.
pub(crate) async fn search_failure(
    client: &Client,
    chat: &str,
    naughty: &NaughtyString,
    number: u64,
) -> Option<String> {
    let NaughtyString { kind, text } = naughty;
    let query: String = text.chars().take(QUERY_CHARACTERS).collect();
    let words = encoded(&query);
    let search = format!("{chat}/messages/search?query={words}&sort=number&per_page=100");
    let mut found = Vec::new();
    for page in client.pages(&search).await {
        let hits = page.body["messages"].as_array().expect("a search has hits");
        hits.iter().for_each(check_highlight);
        found.extend(page.numbers());
    }
    let has_words = kind == "emoji" || query.chars().any(char::is_alphanumeric);
    let is_lost = has_words && !found.contains(&number);
    is_lost.then(|| format!("{kind} {text:?}: {query:?} finds only {found:?}"))
}

/// Checks that the highlight is a part of the content, and that it contains no HTML except `<em>`
/// and entities.
fn check_highlight(hit: &Value) {
    let content = hit["content"].as_str().expect("a hit has content");
    let html = hit["highlight"].as_str().expect("a hit has a highlight");
    let unmarked = html.replace("<em>", "").replace("</em>", "");
    assert!(!unmarked.contains(['<', '>', '"', '\'']), "{html:?}");
    let entities = [
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&quot;", "\""),
        ("&#39;", "'"),
        ("&amp;", "&"),
    ];
    let text = entities
        .iter()
        .fold(unmarked, |text, (entity, sign)| text.replace(entity, sign));
    let excerpt = text.trim_start_matches('…').trim_end_matches('…');
    assert!(
        content.contains(excerpt),
        "{html:?} is not a part of {content:?}"
    );
}

/// Sends the text as a token, number, cursor and parameter. The response must be 400 or 404, never
/// a server error.
async fn use_in_paths_and_parameters(client: &Client, chat: &str, text: &str) {
    let text: String = text.chars().take(1_000).collect();
    let text = encoded(&text);
    let statuses = [400, 404];
    for path in [
        format!("/api/v1/applications/{text}"),
        format!("/api/v1/applications/{text}/chats/1"),
        format!("{chat}/messages/x{text}"),
        format!("{chat}/messages?after=x{text}"),
        format!("{chat}/messages/search?query=a&sort={text}"),
        format!("{chat}?x{text}=1"),
    ] {
        let response = client.get(&path).await;
        assert!(statuses.contains(&response.status), "{path}: {response:?}");
    }
}

#[tokio::test]
async fn invalid_text_and_json_is_refused_and_nothing_is_stored() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let client = Client::new(&program.addresses).await;
    let messages = format!("{}/messages", client.create_chat().await);
    let bodies: [&[u8]; 18] = [
        br#"{"content":"\ud800"}"#,
        br#"{"content":"\udfff tail"}"#,
        br#"{"content":"\ude00\ud83d"}"#,
        br#"{"content":"\ud83dx"}"#,
        br#"{"content":"\u00zz"}"#,
        br#"{"content":"\x41"}"#,
        b"{\"content\":\"\xff\"}",
        b"{\"content\":\"\xc0\xaf\"}",
        b"{\"content\":\"\xed\xa0\x80\"}",
        b"{\"content\":\"\xf4\x90\x80\x80\"}",
        b"{\"content\":\"\xe2\x82\"}",
        br#"{"content":"twice","content":"in one object"}"#,
        b"\xff\xfe{\0}\0",
        b"{\"content\":\"raw\nline\"}",
        b"{\"content\":\"raw\x01control\"}",
        b"{'content':'single'}",
        b"{\"content\":\"twice\"}{\"content\":\"twice\"}",
        b"{\"content\":\"cut off",
    ];
    for body in bodies {
        let call = client
            .call(Method::POST, &messages)
            .raw("application/json", body);
        call.send().await.expect(400);
    }
    let deep = "[".repeat(100_000);
    let call = client
        .call(Method::POST, &messages)
        .raw("application/json", deep);
    call.send().await.expect_problem(400, "malformed-body");
    let list = client.get(&messages).await.expect(200);
    assert_eq!(list.body["data"], json!([]));
    program.stop().await;
}
