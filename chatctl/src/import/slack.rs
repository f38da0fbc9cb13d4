//! Reads a Slack export: `channels.json`, `users.json` and others, and a folder for each
//! conversation with one file per day.
//!
//! What ChatSystem has no field for, such as reactions, edits and the names of files, becomes
//! metadata.

mod names;

use super::archive::Archive;
use super::convert::{
    ForeignMessage, attachments_text, chat_number, first_name, into_fields, send_chat,
};
use super::item::{Item, Place, Sink};
use names::Names;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::io;

const CONVERSATIONS: [&str; 4] = ["channels.json", "groups.json", "mpims.json", "dms.json"];
const USERS: [&str; 2] = ["users.json", "org_users.json"];

/// Fields of a message that do not become metadata, because they are imported otherwise, follow
/// from other messages, or matter only to Slack's own clients.
const OTHER_FIELDS: [&str; 25] = [
    "bot_profile",
    "client_msg_id",
    "display_as_bot",
    "hidden",
    "icons",
    "is_locked",
    "last_read",
    "latest_reply",
    "parent_user_id",
    "replies",
    "reply_count",
    "reply_users",
    "reply_users_count",
    "source_team",
    "subscribed",
    "team",
    "text",
    "thread_ts",
    "ts",
    "type",
    "upload",
    "user",
    "user_profile",
    "user_team",
    "username",
];

/// The folder that contains the export, with a slash at its end; empty if it is not in a folder.
/// `None` if there is no export.
pub(super) fn root(archive: &Archive) -> Option<String> {
    let roots = archive.names().filter_map(|name| {
        CONVERSATIONS
            .iter()
            .find_map(|list| name.strip_suffix(*list))
    });
    let root = roots
        .filter(|root| root.is_empty() || root.ends_with('/'))
        .min_by_key(|root| root.len());
    root.map(str::to_owned)
}

pub(super) fn read(mut archive: Archive, root: &str, sink: &Sink) -> io::Result<()> {
    sink.send(Item::Identity(archive.identity()))?;
    let mut days = BTreeMap::<String, Vec<String>>::new();
    for file in archive.names() {
        let name = file.strip_prefix(root).unwrap_or_default();
        match name.split_once('/') {
            Some((folder, day)) if is_day(day) => {
                days.entry(folder.into()).or_default().push(file.into());
            }
            _ if CONVERSATIONS.contains(&name) || USERS.contains(&name) => {}
            _ => sink.leave_out(Place::file(file), "not imported")?,
        }
    }
    let mut names = Names::default();
    for list in USERS {
        for user in objects(&mut archive, &format!("{root}{list}"), sink)? {
            let profile = &user["profile"];
            let candidates = [
                &profile["display_name"],
                &profile["real_name"],
                &user["real_name"],
                &user["name"],
            ];
            names.add(&user, first_name(candidates.map(Value::as_str)));
        }
    }
    let mut conversations = Vec::new();
    for list in CONVERSATIONS {
        for conversation in objects(&mut archive, &format!("{root}{list}"), sink)? {
            // Some conversations are in two lists.
            if names.get(&conversation["id"]).is_none() {
                names.add(&conversation, first_name([conversation["name"].as_str()]));
                conversations.push(conversation);
            }
        }
    }
    for conversation in conversations {
        // The folder of a direct message is named after its id.
        let folders = ["name", "id"].map(|field| conversation[field].as_str().map(str::to_owned));
        let mut folders = folders.into_iter().flatten();
        let folder = folders.find(|folder| days.contains_key(folder));
        let files = folder.as_ref().and_then(|folder| days.remove(folder));
        let id = folder.unwrap_or_else(|| conversation["id"].to_string());
        send_conversation(chat_number(&id), &names, conversation, sink)?;
        for file in files.unwrap_or_default() {
            read_day(&mut archive, &file, chat_number(&id), &names, sink)?;
        }
    }
    for (folder, files) in days {
        send_conversation(
            chat_number(&folder),
            &names,
            json!({ "name": folder }),
            sink,
        )?;
        for file in files {
            read_day(&mut archive, &file, chat_number(&folder), &names, sink)?;
        }
    }
    Ok(())
}

/// Whether a file is named like `2026-01-02.json`.
fn is_day(file: &str) -> bool {
    let date = file.strip_suffix(".json").unwrap_or_default();
    date.len() == 10
        && date
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte == b'-')
}

/// The objects in a file that may be missing. One that cannot be read is reported.
fn objects(archive: &mut Archive, file: &str, sink: &Sink) -> io::Result<Vec<Value>> {
    if !archive.contains(file) {
        return Ok(Vec::new());
    }
    let text = archive.read(file).map_err(|error| error.to_string());
    let objects = text.and_then(|text| {
        serde_json::from_slice(&text).map_err(|error| format!("not a JSON array: {error}"))
    });
    match objects {
        Ok(objects) => Ok(objects),
        Err(reason) => {
            sink.refuse(Place::file(file), 0, reason)?;
            Ok(Vec::new())
        }
    }
}

fn send_conversation(
    chat: u64,
    names: &Names,
    mut conversation: Value,
    sink: &Sink,
) -> io::Result<()> {
    names.simplify(&mut conversation);
    // A direct message has no name of its own.
    let members = conversation["members"].as_array().into_iter().flatten();
    let members: Vec<&str> = members.filter_map(Value::as_str).collect();
    let members = members.join(", ");
    let name = first_name([conversation["name"].as_str(), Some(members.as_str())]);
    let mut fields = into_fields(conversation);
    fields.remove("name");
    send_chat(chat, name, fields, sink)
}

fn read_day(
    archive: &mut Archive,
    file: &str,
    chat: u64,
    names: &Names,
    sink: &Sink,
) -> io::Result<()> {
    let text = match archive.read(file) {
        Ok(text) => text,
        Err(error) => return sink.refuse(Place::file(file), 0, error.to_string()),
    };
    // Parsed one at a time, because all together take many times the memory of the text.
    let mut messages: Vec<&RawValue> = match serde_json::from_slice(&text) {
        Ok(messages) => messages,
        Err(error) => {
            let reason = format!("not a JSON array: {error}");
            return sink.refuse(Place::file(file), text.len() as u64, reason);
        }
    };
    messages.sort_by_cached_key(|message| time_of(message));
    let mut place = Place::file(file);
    for message in messages {
        place.line += 1;
        let bytes = message.get().len() as u64;
        match convert(chat, names, message) {
            Ok(message) => message.send(place.clone(), bytes, sink)?,
            Err(reason) => sink.refuse(place.clone(), bytes, reason)?,
        }
    }
    Ok(())
}

fn convert(chat: u64, names: &Names, message: &RawValue) -> Result<ForeignMessage, String> {
    let time = time_of(message).ok_or("ts: is not a time, such as 1355517523.000005")?;
    let mut fields: Value =
        serde_json::from_str(message.get()).map_err(|error| format!("not JSON: {error}"))?;
    let thread = fields["thread_ts"].as_str().and_then(micros);
    let mut message = ForeignMessage {
        chat,
        // Slack identifies a message by its time, too.
        number: time,
        author: names.author(&fields),
        content: names.plain_text(fields["text"].as_str().unwrap_or_default()),
        reply_to: thread.filter(|thread| *thread != time),
        time,
        other: Map::new(),
    };
    if fields["subtype"] == "tombstone" {
        // The text only says that the message was deleted.
        message.content.clear();
        return Ok(message);
    }
    let has_text = !message.content.trim().is_empty();
    if !has_text {
        message.content = names.plain_text(&attachments_text(&fields["attachments"]));
    }
    names.simplify(&mut fields);
    message.other = into_fields(fields);
    // Blocks contain the text once more, with its markup.
    let is_other = |name: &str| !(OTHER_FIELDS.contains(&name) || has_text && name == "blocks");
    message.other.retain(|name, _| is_other(name));
    Ok(message)
}

fn time_of(message: &RawValue) -> Option<u64> {
    #[derive(Deserialize)]
    struct Message {
        ts: String,
    }
    let message: Message = serde_json::from_str(message.get()).ok()?;
    micros(&message.ts)
}

/// Microseconds since 1970 from text like `1355517523.000005`.
fn micros(ts: &str) -> Option<u64> {
    let (seconds, fraction) = ts.split_once('.').unwrap_or((ts, ""));
    let seconds: u64 = seconds.parse().ok()?;
    let micros: u64 = format!("{fraction:0<6.6}").parse().ok()?;
    seconds.checked_mul(1_000_000)?.checked_add(micros)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_exact_to_the_microsecond() {
        for (ts, expected) in [
            ("1355517523.000005", Some(1_355_517_523_000_005)),
            ("1355517523.5", Some(1_355_517_523_500_000)),
            ("1355517523", Some(1_355_517_523_000_000)),
            ("99999999999999999999", None),
            ("yesterday", None),
        ] {
            assert_eq!(micros(ts), expected, "{ts}");
        }
    }
}
