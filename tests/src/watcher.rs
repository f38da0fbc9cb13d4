//! A client that follows the events of an application, through kills and restarts, and keeps a copy
//! of its chats and messages. It checks that no change is missing or repeated, and that the copy
//! equals what the API returns in the end.

use crate::client::Client;
use crate::eventually::poll_until;
use crate::load::CurrentClient;
use reqwest::{Method, Response};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// Before the first change.
const START: &str = "0-00000000";
/// A client that has missed more events has to start again.
const MAX_BEHIND: u64 = 10_000;
/// Time until everything accepted is stored, and the client was told.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The pause before the next connection. The server proposes a longer one, which would only make
/// the tests slower.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
const NO_PANIC: &str = "nothing panics while holding this lock";

pub struct Watcher {
    /// The path of the application.
    application: String,
    copy: Arc<Mutex<LocalCopy>>,
    task: JoinHandle<()>,
}

/// What went wrong for a watcher.
pub struct Findings {
    /// Missing or repeated events, and differences between the copy and what the API returns.
    pub faults: Vec<String>,
    /// The times of resets although few events were missed.
    pub early_resets: Vec<Instant>,
}

/// What the client knows.
#[derive(Debug)]
struct LocalCopy {
    /// The id of the last event.
    last: String,
    /// The chats and messages by their ids. A deleted one has no content.
    objects: BTreeMap<String, Value>,
    /// After a reset, the lists must be read before further events.
    needs_lists: bool,
    /// Whether the copy began with lists. Then it has missed the events before them.
    was_reset: bool,
    /// A new chat whose messages must be read before further events: they may be older than it.
    unread_chat: Option<Value>,
    /// The times of resets although few events were missed.
    early_resets: Vec<Instant>,
    events: u64,
    faults: Vec<String>,
}

impl Watcher {
    /// Follows the application with this token from its first change on.
    pub fn start(token: &str, current_client: CurrentClient) -> Self {
        let application = format!("/api/v1/applications/{token}");
        let copy = Arc::new(Mutex::new(LocalCopy::new()));
        let following = follow(application.clone(), current_client, copy.clone());
        Self {
            application,
            copy,
            task: tokio::spawn(following),
        }
    }

    /// Waits until the copy equals what the API returns. Panics if it does not, or if an event was
    /// missing or repeated.
    pub async fn finish(self, client: &Client) {
        let Findings {
            faults,
            early_resets,
        } = self.findings(client, TIMEOUT).await;
        assert!(faults.is_empty(), "{faults:#?}");
        // A killed MySQL may lose a commit that readers have seen already. A single process loses
        // none.
        if client.stores_on_accept() {
            assert_eq!(early_resets.len(), 0, "the log still has what follows");
        }
    }

    /// Waits at most this long until the copy equals what the API returns, and stops following.
    pub async fn findings(self, client: &Client, timeout: Duration) -> Findings {
        let differences = async || {
            let Some(current) = read_lists(client, &self.application).await else {
                return vec!["the lists cannot be read".to_owned()];
            };
            let copy = self.copy.lock().expect(NO_PANIC);
            copy.differences(&current)
        };
        let (Ok(mut faults) | Err(mut faults)) =
            poll_until(timeout, differences, Vec::is_empty).await;
        self.task.abort();
        let copy = self.copy.lock().expect(NO_PANIC);
        faults.extend(copy.faults.iter().cloned());
        if copy.events == 0 {
            faults.push("the watcher was told nothing".to_owned());
        }
        Findings {
            faults,
            early_resets: copy.early_resets.clone(),
        }
    }
}

async fn follow(
    application: String,
    mut current_client: CurrentClient,
    copy: Arc<Mutex<LocalCopy>>,
) {
    loop {
        let client = current_client.borrow_and_update().clone();
        let Some(client) = client else {
            if current_client.changed().await.is_err() {
                return;
            }
            continue;
        };
        let needs_lists = copy.lock().expect(NO_PANIC).needs_lists;
        let unread_chat = copy.lock().expect(NO_PANIC).unread_chat.clone();
        if needs_lists {
            if let Some(objects) = read_lists(&client, &application).await {
                let mut copy = copy.lock().expect(NO_PANIC);
                copy.objects = objects;
                copy.needs_lists = false;
            }
        } else if let Some(chat) = unread_chat {
            if let Some(messages) = read_messages(&client, &application, &chat).await {
                let mut copy = copy.lock().expect(NO_PANIC);
                messages.into_iter().for_each(|message| copy.keep(message));
                copy.unread_chat = None;
                continue;
            }
        } else {
            let last = copy.lock().expect(NO_PANIC).last.clone();
            let path = format!("{application}/events");
            let request = client.call(Method::GET, &path);
            let stream = request.header("Last-Event-ID", &last).open_stream().await;
            if let Ok(stream) = stream
                && stream.status().is_success()
            {
                read_events(stream, &copy).await;
            }
        }
        sleep(RECONNECT_PAUSE).await;
    }
}

/// Reads until the connection ends, or until a list has to be read.
async fn read_events(mut stream: Response, copy: &Mutex<LocalCopy>) {
    let mut received = Vec::new();
    while let Ok(Some(chunk)) = stream.chunk().await {
        received.extend_from_slice(&chunk);
        while let Some(end) = received.windows(2).position(|bytes| bytes == b"\n\n") {
            let block: Vec<u8> = received.drain(..end + 2).collect();
            let block = String::from_utf8(block).expect("events are UTF-8");
            let mut copy = copy.lock().expect(NO_PANIC);
            copy.apply(&block);
            if copy.needs_lists || copy.unread_chat.is_some() {
                return;
            }
        }
    }
}

impl LocalCopy {
    fn new() -> Self {
        Self {
            last: START.to_owned(),
            objects: BTreeMap::new(),
            needs_lists: false,
            was_reset: false,
            unread_chat: None,
            early_resets: Vec::new(),
            events: 0,
            faults: Vec::new(),
        }
    }

    /// Applies one block of the stream.
    fn apply(&mut self, block: &str) {
        let field = |name: &str| block.lines().find_map(|line| line.strip_prefix(name));
        let [id, name, data] = ["id: ", "event: ", "data: "]
            .map(|name| field(name).unwrap_or_else(|| panic!("no {name:?} in {block:?}")));
        if name == "reset" {
            let missed = position(id).saturating_sub(position(&self.last));
            if missed <= MAX_BEHIND {
                self.early_resets.push(Instant::now());
            }
            self.last = id.to_owned();
            (self.needs_lists, self.was_reset) = (true, true);
            return;
        }
        let expected = position(&self.last) + u64::from(name != "position");
        if position(id) != expected {
            self.faults
                .push(format!("{id} ({name}) follows {}", self.last));
        }
        self.last = id.to_owned();
        if name == "position" {
            return;
        }
        self.events += 1;
        let object: Value = serde_json::from_str(data).expect("the data of an event is JSON");
        if name == "chat.created" && self.was_reset {
            self.unread_chat = Some(object.clone());
        }
        match name.split('.').next() {
            Some("reaction") => self.count_reaction(&object),
            Some("member") => {}
            _ => self.keep(object),
        }
    }

    fn count_reaction(&mut self, reaction: &Value) {
        let is_its_message = |message: &&mut Value| {
            message["chat_number"] == reaction["chat_number"]
                && message["number"] == reaction["message_number"]
        };
        let message = self.objects.values_mut().find(is_its_message);
        let counts = message.and_then(|message| message.get_mut("reactions")?.as_object_mut());
        if let Some((counts, emoji)) = counts.zip(reaction["emoji"].as_str()) {
            counts.insert(emoji.to_owned(), reaction["count"].clone());
            counts.retain(|_, count| *count != 0);
        }
    }

    /// Adds or replaces an object, unless the copy has a higher revision.
    fn keep(&mut self, object: Value) {
        let uid = object["id"]
            .as_str()
            .expect("an object has an id")
            .to_owned();
        let known = self.objects.get(&uid);
        if known.is_none_or(|known| known["rev"].as_u64() <= object["rev"].as_u64()) {
            self.objects.insert(uid, comparable(object));
        }
    }

    /// Descriptions of the first objects that differ from the current ones.
    fn differences(&self, current: &BTreeMap<String, Value>) -> Vec<String> {
        let live = || {
            self.objects
                .iter()
                .filter(|(_, object)| !is_deleted(object))
        };
        let chats: Vec<&Value> = live()
            .filter(|(_, object)| is_chat(object))
            .map(|(_, chat)| &chat["number"])
            .collect();
        // Messages of a deleted chat are not deleted one by one, and a message can be stored before
        // its chat.
        let live: BTreeMap<&String, &Value> = live()
            .filter(|(_, object)| is_chat(object) || chats.contains(&&object["chat_number"]))
            .collect();
        let missing = current
            .iter()
            .filter(|(id, object)| live.get(id) != Some(object))
            .map(|(id, object)| format!("{object} is {:?} in the copy", live.get(id)));
        let left = live
            .iter()
            .filter(|(id, _)| !current.contains_key(**id))
            .map(|(_, object)| format!("{object} is only in the copy"));
        missing.chain(left).take(5).collect()
    }
}

fn position(id: &str) -> u64 {
    let position = id.split('-').next().and_then(|text| text.parse().ok());
    position.expect("an id begins with a position")
}

fn is_chat(object: &Value) -> bool {
    object.get("chat_number").is_none()
}

/// Only live objects have metadata, or null.
fn is_deleted(object: &Value) -> bool {
    object.get("metadata").is_none()
}

/// Without the fields that change without an event of the object, and with reactions by emoji.
fn comparable(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        for field in [
            "messages_count",
            "members_count",
            "replies_count",
            "active_at",
            "users",
        ] {
            fields.remove(field);
        }
    }
    if let Some(reactions) = object["reactions"].as_array() {
        let by_emoji = |it: &Value| Some((it["emoji"].as_str()?.to_owned(), it["count"].clone()));
        object["reactions"] = Value::Object(reactions.iter().filter_map(by_emoji).collect());
    }
    object
}

/// All live chats and messages of an application by their ids. `None` if the system does not answer
/// every request.
async fn read_lists(client: &Client, application: &str) -> Option<BTreeMap<String, Value>> {
    let chats = read_list(client, format!("{application}/chats?limit=200")).await?;
    let mut objects = Vec::new();
    for chat in &chats {
        objects.extend(read_messages(client, application, chat).await?);
    }
    let objects = chats.into_iter().chain(objects);
    let by_id = objects.map(|object| Some((object["id"].as_str()?.to_owned(), comparable(object))));
    by_id.collect()
}

async fn read_messages(client: &Client, application: &str, chat: &Value) -> Option<Vec<Value>> {
    let path = format!("{application}/chats/{}/messages?limit=200", chat["number"]);
    read_list(client, path).await
}

async fn read_list(client: &Client, path: String) -> Option<Vec<Value>> {
    let (mut all, mut next) = (Vec::new(), Some(path));
    while let Some(path) = next {
        let page = client.call(Method::GET, &path).try_send().await.ok()?;
        if page.status == 410 {
            // The chat was deleted after the list of chats was read.
            return Some(all);
        }
        all.extend(page.body["data"].as_array()?.iter().cloned());
        next = page.next_link();
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn block(position: u64, event: &str, data: &Value) -> String {
        format!("id: {position}-00000001\nevent: {event}\ndata: {data}\n\n")
    }

    fn message(id: &str, rev: u64) -> Value {
        json!({ "id": id, "rev": rev, "chat_number": 1, "metadata": null })
    }

    #[test]
    fn a_missing_repeated_or_late_event_is_a_fault() {
        for (positions, is_correct) in [
            ([1, 2, 3], true),
            ([1, 3, 4], false),
            ([1, 2, 2], false),
            ([2, 1, 3], false),
        ] {
            let mut copy = LocalCopy::new();
            for position in positions {
                copy.apply(&block(position, "message.created", &message("a", 0)));
            }
            let faults = &copy.faults;
            assert_eq!(faults.is_empty(), is_correct, "{positions:?}: {faults:?}");
        }
    }

    #[test]
    fn a_position_above_the_last_event_is_a_fault() {
        let mut copy = LocalCopy::new();
        copy.apply(&block(1, "message.created", &message("a", 0)));
        copy.apply(&block(1, "position", &json!({})));
        assert!(copy.faults.is_empty(), "{:?}", copy.faults);
        copy.apply(&block(2, "position", &json!({})));
        assert_eq!(copy.faults.len(), 1);
    }

    #[test]
    fn a_reset_is_early_unless_many_events_were_missed() {
        for (position, early_resets) in [(10_000, 1), (10_001, 0)] {
            let mut copy = LocalCopy::new();
            copy.apply(&block(position, "reset", &json!({})));
            assert_eq!(
                (copy.early_resets.len(), copy.needs_lists),
                (early_resets, true)
            );
        }
    }

    #[test]
    fn a_copy_differs_from_lists_with_other_objects() {
        let chat = json!({ "id": "c", "rev": 0, "number": 1, "metadata": null });
        let mut copy = LocalCopy::new();
        copy.apply(&block(1, "chat.created", &chat));
        copy.apply(&block(2, "message.created", &message("a", 0)));
        for (messages, differences) in [
            (vec![message("a", 0)], 0),
            (vec![], 1),
            (vec![message("a", 1)], 1),
            (vec![message("a", 0), message("b", 0)], 1),
        ] {
            let objects = messages.iter().chain([&chat]);
            let by_id = |object: &Value| Some((object["id"].as_str()?.to_owned(), object.clone()));
            let lists: BTreeMap<String, Value> = objects.filter_map(by_id).collect();
            assert_eq!(copy.differences(&lists).len(), differences, "{lists:?}");
        }
    }
}
