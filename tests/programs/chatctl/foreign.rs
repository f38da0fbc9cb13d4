//! Tests that conversations from Slack and Mattermost are imported completely. The samples are
//! small exports in the format of each system.

use crate::chatctl::runner::{Chatctl, Server};
use serde_json::{Value, json};
use std::fs::File;
use std::io::Write;
use std::path::Path;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

fn write_folder(folder: &Path, files: &[(&str, String)]) {
    for (name, content) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }
}

fn write_zip(path: &Path, files: &[(&str, String)]) {
    let mut zip = ZipWriter::new(File::create(path).unwrap());
    for (name, content) in files {
        let name = format!("export/{name}");
        zip.start_file(name, SimpleFileOptions::default()).unwrap();
        zip.write_all(content.as_bytes()).unwrap();
    }
    zip.finish().unwrap();
}

fn export(chatctl: &Chatctl) -> Vec<Value> {
    let lines = chatctl.run_ok(&["export"]);
    lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Imports the file twice: the second run must add nothing. Returns the counts of the first run.
fn import_twice(chatctl: &Chatctl, path: &Path) -> Value {
    let path = path.to_str().unwrap();
    let first = chatctl.json(&["import", path]);
    let second = chatctl.json(&["import", path]);
    assert_eq!(first["refused"], 0, "{first}");
    assert_eq!(second["already_there"], first["imported"], "{second}");
    assert_eq!(second["changed"], first["changed"], "{second}");
    first
}

fn slack_sample() -> Vec<(&'static str, String)> {
    let files = [
        (
            "channels.json",
            json!([{
                "id": "C1", "name": "general", "created": 1767225600, "creator": "U1", "is_archived": false,
                "members": ["U1", "U2"], "topic": { "value": "All of us" },
            }]),
        ),
        ("dms.json", json!([{ "id": "D1", "members": ["U1", "U2"] }])),
        (
            "users.json",
            json!([
                { "id": "U1", "name": "ada", "profile": { "display_name": "Ada", "real_name": "Ada Lovelace" } },
                { "id": "U2", "name": "grace", "profile": { "display_name": "", "real_name": "Grace Hopper" } },
            ]),
        ),
        ("integration_logs.json", json!([])),
        (
            "general/2026-01-01.json",
            json!([
                {
                    "type": "message", "subtype": "channel_join", "ts": "1767225600.000100", "user": "U1",
                    "text": "<@U1> has joined the channel",
                },
                {
                    "type": "message", "ts": "1767225601.000200", "thread_ts": "1767225601.000200", "user": "U1",
                    "text": "Is <https://example.org|the page> down? &lt;3", "reply_count": 1,
                    "reactions": [{ "name": "eyes", "users": ["U2"], "count": 1 }],
                    "edited": { "user": "U1", "ts": "1767225605.000000" },
                    "blocks": [{ "type": "rich_text" }],
                },
                {
                    "type": "message", "subtype": "tombstone", "ts": "1767225602.000300", "user": "USLACKBOT",
                    "thread_ts": "1767225602.000300", "text": "This message was deleted.",
                },
            ]),
        ),
        (
            "general/2026-01-02.json",
            json!([
                {
                    "type": "message", "ts": "1767312000.000100", "user": "U2", "text": "", "upload": true,
                    "files": [{
                        "id": "F1", "name": "log.txt", "mimetype": "text/plain", "size": 5,
                        "url_private": "https://files.example/log.txt?t=secret",
                    }],
                },
                {
                    "type": "message", "ts": "1767312001.000000", "thread_ts": "1767225601.000200", "user": "U2",
                    "text": "Yes, <@U1>",
                },
                {
                    "type": "message", "ts": "1767312002.000000", "thread_ts": "1767225602.000300", "user": "U2",
                    "text": "What was that?",
                },
                {
                    "type": "message", "ts": "1767312003.000000", "thread_ts": "1767000000.000000", "user": "U3",
                    "user_profile": { "display_name": "Guest" }, "text": "older than the export",
                },
                {
                    "type": "message", "subtype": "bot_message", "ts": "1767312004.000000", "bot_id": "B1",
                    "username": "CI", "text": "", "attachments": [{ "fallback": "Build passed" }],
                },
            ]),
        ),
        (
            "D1/2026-01-02.json",
            json!([{ "type": "message", "ts": "1767312000.000000", "user": "U1", "text": "psst" }]),
        ),
    ];
    files.map(|(name, json)| (name, json.to_string())).into()
}

#[tokio::test]
async fn a_slack_export_is_imported_from_a_folder_and_from_a_zip_file() {
    let server = Server::start().await;
    let folder = server.path("slack");
    write_folder(&folder, &slack_sample());
    let chatctl = server.application("slack");
    let counts = import_twice(&chatctl, &folder);
    assert_eq!(
        (&counts["imported"], &counts["changed"]),
        (&json!(9), &json!(3))
    );

    let general = json!({ "number": 1, "name": "general" });
    let direct = json!({ "number": 2, "name": "Ada, Grace Hopper" });
    let members = json!(["Ada", "Grace Hopper"]);
    let expected = [
        json!({ "chat": { "number": 1, "name": "general", "metadata": {
            "id": "C1", "created": 1767225600, "creator": "Ada", "members": members, "topic": { "value": "All of us" },
        } } }),
        json!({
            "chat": general, "number": 1, "author": "Ada", "content": "@Ada has joined the channel",
            "metadata": { "subtype": "channel_join" }, "created_at": "2026-01-01T00:00:00.000Z",
        }),
        json!({
            "chat": general, "number": 2, "author": "Ada", "content": "Is the page (https://example.org) down? <3",
            "metadata": {
                "reactions": [{ "name": "eyes", "users": ["Grace Hopper"], "count": 1 }],
                "edited": { "user": "Ada", "ts": "1767225605.000000" },
            },
            "created_at": "2026-01-01T00:00:01.000Z",
        }),
        json!({
            "chat": general, "number": 4, "author": "Grace Hopper", "content": "",
            "metadata": { "files": [{ "id": "F1", "name": "log.txt", "mimetype": "text/plain", "size": 5 }] },
            "created_at": "2026-01-02T00:00:00.000Z",
        }),
        json!({
            "chat": general, "number": 5, "author": "Grace Hopper", "content": "Yes, @Ada", "reply_to": 2,
            "created_at": "2026-01-02T00:00:01.000Z",
        }),
        json!({
            "chat": general, "number": 6, "author": "Grace Hopper", "content": "What was that?", "reply_to": 3,
            "created_at": "2026-01-02T00:00:02.000Z",
        }),
        json!({
            "chat": general, "number": 8, "author": "Guest", "content": "older than the export", "reply_to": 7,
            "created_at": "2026-01-02T00:00:03.000Z",
        }),
        json!({
            "chat": general, "number": 9, "author": "CI", "content": "Build passed",
            "metadata": {
                "subtype": "bot_message", "bot_id": "B1", "attachments": [{ "fallback": "Build passed" }],
            },
            "created_at": "2026-01-02T00:00:04.000Z",
        }),
        json!({ "chat": {
            "number": 2, "name": "Ada, Grace Hopper", "metadata": { "id": "D1", "members": members },
        } }),
        json!({
            "chat": direct, "number": 1, "author": "Ada", "content": "psst",
            "created_at": "2026-01-02T00:00:00.000Z",
        }),
    ];
    assert_eq!(export(&chatctl), expected);

    let zip = server.path("slack.zip");
    write_zip(&zip, &slack_sample());
    let chatctl = server.application("zip");
    assert_eq!(import_twice(&chatctl, &zip), counts);
    assert_eq!(export(&chatctl), expected);
}

/// The posts are not in order, as in a real export.
fn mattermost_sample() -> String {
    let lines = [
        json!({ "type": "version", "version": 1 }),
        json!({ "type": "team", "team": { "name": "core", "display_name": "Core", "type": "O" } }),
        json!({ "type": "channel", "channel": {
            "team": "core", "name": "town", "display_name": "Town Square", "type": "O", "header": "", "purpose": "",
        } }),
        json!({ "type": "user", "user": {
            "username": "ada", "nickname": "", "first_name": "Ada", "last_name": "Lovelace",
        } }),
        json!({ "type": "user", "user": {
            "username": "grace", "nickname": "Amazing Grace", "first_name": "", "last_name": "",
        } }),
        json!({ "type": "post", "post": {
            "team": "core", "channel": "town", "user": "grace", "type": "", "message": "third", "props": {},
            "create_at": 1767225603000_u64, "edit_at": 0, "replies": null, "attachments": [{ "path": "data/a.png" }],
        } }),
        json!({ "type": "post", "post": {
            "team": "core", "channel": "town", "user": "ada", "type": "", "message": "first", "props": {},
            "create_at": 1767225601000_u64, "edit_at": 0,
            "reactions": [{ "user": "grace", "create_at": 1767225609000_u64, "emoji_name": "wave" }],
            "replies": [
                { "user": "grace", "type": "", "message": "fourth", "create_at": 1767225604000_u64 },
                { "user": "ada", "type": "", "message": "second", "create_at": 1767225602000_u64 },
            ],
        } }),
        json!({ "type": "direct_channel", "direct_channel": { "members": ["ada", "grace"], "header": "" } }),
        json!({ "type": "direct_post", "direct_post": {
            "channel_members": ["grace", "ada"], "user": "ada", "message": "psst", "create_at": 1767225600000_u64,
        } }),
        json!({ "type": "emoji", "emoji": { "name": "parrot", "image": "data/parrot.gif" } }),
    ];
    lines.map(|line| line.to_string() + "\n").concat()
}

#[tokio::test]
async fn a_mattermost_export_is_imported_in_the_order_of_its_posts() {
    let server = Server::start().await;
    let sample = mattermost_sample();
    let file = server.write("mattermost.jsonl", &sample);
    let chatctl = server.application("mattermost");
    let counts = import_twice(&chatctl, Path::new(&file));
    assert_eq!(
        (&counts["imported"], &counts["changed"]),
        (&json!(5), &json!(1))
    );

    let town = json!({ "number": 1, "name": "Town Square" });
    let direct = json!({ "number": 2, "name": "Ada Lovelace, Amazing Grace" });
    let expected = [
        json!({ "chat": { "number": 1, "name": "Town Square", "metadata": {
            "team": "core", "name": "town", "display_name": "Town Square", "type": "O",
        } } }),
        json!({
            "chat": town, "number": 1, "author": "Ada Lovelace", "content": "first",
            "metadata": {
                "reactions": [{ "user": "grace", "create_at": 1767225609000_u64, "emoji_name": "wave" }],
            },
            "created_at": "2026-01-01T00:00:01.000Z",
        }),
        json!({
            "chat": town, "number": 2, "author": "Ada Lovelace", "content": "second", "reply_to": 1,
            "created_at": "2026-01-01T00:00:02.000Z",
        }),
        json!({
            "chat": town, "number": 3, "author": "Amazing Grace", "content": "third",
            "metadata": { "attachments": [{ "path": "data/a.png" }] }, "created_at": "2026-01-01T00:00:03.000Z",
        }),
        json!({
            "chat": town, "number": 4, "author": "Amazing Grace", "content": "fourth", "reply_to": 1,
            "created_at": "2026-01-01T00:00:04.000Z",
        }),
        json!({ "chat": {
            "number": 2, "name": "Ada Lovelace, Amazing Grace", "metadata": { "members": ["ada", "grace"] },
        } }),
        json!({
            "chat": direct, "number": 1, "author": "Ada Lovelace", "content": "psst",
            "created_at": "2026-01-01T00:00:00.000Z",
        }),
    ];
    assert_eq!(export(&chatctl), expected);

    let zip = server.path("mattermost.zip");
    write_zip(
        &zip,
        &[
            ("import.jsonl", sample.clone()),
            ("data/a.png", "an image".into()),
        ],
    );
    let chatctl = server.application("zip");
    assert_eq!(import_twice(&chatctl, &zip)["changed"], 2);
    assert_eq!(export(&chatctl), expected);

    let output = chatctl.run_with_input(&["import", "-"], sample.as_bytes());
    assert_eq!(output.code, Some(1));
    assert!(output.stderr.contains("write it to a file"), "{output:?}");
}

#[tokio::test]
async fn a_damaged_input_is_refused_with_the_reason_and_can_be_repaired() {
    let server = Server::start().await;
    let chatctl = server.application("broken");
    let folder = server.path("other");
    write_folder(&folder, &[("notes.txt", "no conversation".into())]);
    let output = chatctl.run(&["import", folder.to_str().unwrap()]);
    assert_eq!(output.code, Some(2));
    assert!(
        output.stderr.contains("neither a Slack export"),
        "{output:?}"
    );
    let output = chatctl.run(&["import", &server.write("broken.zip", b"PK\x03\x04 cut off")]);
    assert_eq!(output.code, Some(1));

    let folder = server.path("damaged");
    let mut files = slack_sample();
    for (_, content) in files
        .iter_mut()
        .filter(|(name, _)| *name == "general/2026-01-01.json")
    {
        content.truncate(100);
    }
    write_folder(&folder, &files);
    let output = chatctl.run(&["import", folder.to_str().unwrap()]);
    assert_eq!(output.code, Some(1));
    let reason = "general/2026-01-01.json: not a JSON array: ";
    assert!(output.stderr.contains(reason), "{output:?}");
    assert!(output.stdout.contains("6 messages imported"), "{output:?}");

    // Repaired, it adds only what was missing. The place of the deleted message is already there.
    write_folder(&folder, &slack_sample());
    let words = output.stderr.split_whitespace();
    let id = words.skip_while(|word| *word != "--import-id").nth(1);
    let id = id.unwrap().trim_end_matches(':');
    let counts = chatctl.json(&["import", "--import-id", id, folder.to_str().unwrap()]);
    let imported = (&counts["imported"], &counts["already_there"]);
    assert_eq!(imported, (&json!(2), &json!(7)), "{counts}");
}
