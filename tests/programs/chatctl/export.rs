//! Tests that importing an export reproduces the chats.

use crate::chatctl::runner::{Chatctl, Server};
use serde_json::{Value, json};
use std::collections::HashMap;

const TEXTS: [&str; 12] = [
    "plain",
    " \t leading and trailing \n",
    "two\r\nlines\n",
    "quotes \" ' ` and \\ and / and \u{0}",
    "'; DROP TABLE messages; --",
    "{\"content\":\"not a line\"}",
    "👩‍👩‍👧 é\u{301} ﷽",
    "שלום \u{202e}olleh\u{202c}",
    "\u{1b}[31mred\u{7f}\u{9b}",
    "\u{feff}mark and \u{2028} separators \u{2029}",
    "\u{fffd}\u{ffff}\u{10ffff}",
    "<em>not a match</em> &amp;",
];

/// Creates chats and messages that use every optional field, and deletes some of them so that
/// numbers are missing.
fn fill(server: &Server) -> Chatctl {
    let chatctl = server.application("original");
    chatctl.run_ok(&["chat", "create", "--name", "deleted"]);
    chatctl.run_ok(&[
        "chat",
        "create",
        "--name",
        "everything",
        "--metadata",
        r#"{"z":1,"a":{"b":[1.5,null,"x"]}}"#,
    ]);
    chatctl.run_ok(&["chat", "create"]);
    chatctl.run_ok(&["chat", "create", "--name", "everything"]);
    chatctl.run_ok(&["chat", "create", "--name", "empty"]);
    chatctl.run_ok(&["chat", "create", "--metadata", "{}"]);
    chatctl.run_ok(&["send", "--chat", "1", "gone with its chat"]);
    chatctl.run_ok(&["chat", "delete", "1"]);
    for (index, text) in TEXTS.iter().enumerate() {
        let text = text.replace('\0', "");
        let mut arguments = vec!["send", "--chat", "2", "--", text.as_str()];
        if index == 5 {
            arguments.splice(
                3..3,
                [
                    "--created-at",
                    "2001-02-03T04:05:06.789Z",
                    "--reply-to",
                    "3",
                ],
            );
        }
        if index == 6 {
            arguments.splice(
                3..3,
                [
                    "--author",
                    "Ada 👩‍💻",
                    "--metadata",
                    r#"{"k":"v"}"#,
                    "--reply-to",
                    "6",
                ],
            );
        }
        // Both are deleted below.
        if index == 7 {
            arguments.splice(3..3, ["--reply-to", "1"]);
        }
        if index == 8 {
            arguments.splice(3..3, ["--reply-to", "5"]);
        }
        chatctl.run_ok(&arguments);
    }
    chatctl.run_ok(&["delete", "--chat", "2", "1"]);
    chatctl.run_ok(&["delete", "--chat", "2", "5"]);
    chatctl.run_ok(&[
        "edit",
        "--chat",
        "2",
        "3",
        "edited",
        "--metadata",
        r#"{"e":1}"#,
    ]);
    chatctl.run_ok(&["send", "--chat", "3", "in a chat without name"]);
    chatctl.run_ok(&["send", "--chat", "4", "in another chat of the same name"]);
    chatctl
}

fn lines(text: &str) -> Vec<Value> {
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

/// Renumbers chats and messages from 1, in the order in which they are named.
fn renumbered(mut lines: Vec<Value>) -> Vec<Value> {
    let mut chats = Vec::<(u64, HashMap<u64, usize>)>::new();
    for line in &mut lines {
        let chat = line["chat"]["number"].as_u64().unwrap();
        if chats.last().is_none_or(|(last, _)| *last != chat) {
            chats.push((chat, HashMap::new()));
        }
        line["chat"]["number"] = json!(chats.len());
        let (_, messages) = chats.last_mut().unwrap();
        if let Some(number) = line["number"].as_u64() {
            let position = messages.len() + 1;
            messages.insert(number, position);
            line["number"] = json!(position);
        }
        if let Some(target) = line["reply_to"].as_u64() {
            // A deleted message has no line.
            let next = messages.len() + 1;
            line["reply_to"] = json!(*messages.entry(target).or_insert(next));
        }
    }
    lines
}

#[tokio::test]
async fn an_imported_export_equals_the_original() {
    let server = Server::start().await;
    let original = fill(&server);
    let file = server.path("original.jsonl");
    original.run_ok(&["export", file.to_str().unwrap()]);
    let exported = std::fs::read_to_string(&file).unwrap();
    let chats: Vec<_> = lines(&exported)
        .iter()
        .map(|line| line["chat"]["number"].as_u64().unwrap())
        .collect();
    assert!(
        chats.is_sorted() && chats[0] == 2 && chats.contains(&5),
        "{chats:?}"
    );
    assert_eq!(
        lines(&exported)
            .iter()
            .filter(|line| line["chat"]["number"] == 2)
            .count(),
        1 + TEXTS.len() - 2
    );

    let copy = server.application("copy");
    copy.run_ok(&["import", file.to_str().unwrap()]);
    let again = copy.run_ok(&["export", "-"]);
    assert_eq!(renumbered(lines(&again)), renumbered(lines(&exported)));

    // In the copy, only messages with replies are missing. They are missing in its copy too, so
    // that has the same text.
    let third = server.application("copy of the copy");
    third.run_ok(&["import", &server.write("copy.jsonl", &again)]);
    assert_eq!(third.run_ok(&["export"]), again);

    // Importing the same file into the same application again adds nothing.
    third.run_ok(&["import", &server.write("copy.jsonl", &again)]);
    assert_eq!(third.run_ok(&["export"]), again);
}

#[tokio::test]
async fn long_and_blank_texts_are_the_same_in_every_further_copy() {
    let server = Server::start().await;
    let line = |number: u64, reply_to: Option<u64>, content: &str| {
        let line = json!({
            "chat": { "number": 1 },
            "number": number,
            "content": content,
            "reply_to": reply_to,
        });
        line.to_string() + "\n"
    };
    let long = "word ".repeat(4500);
    let mut export = [
        line(1, None, &long),
        line(2, Some(1), "on the long one"),
        line(3, None, ""),
        line(4, Some(3), "on the blank one"),
        line(5, Some(3), "also on the blank one"),
    ]
    .concat();
    for (copy, changed) in [("first", 2), ("second", 2), ("third", 2)] {
        let chatctl = server.application(copy);
        let file = server.write("export.jsonl", &export);
        let counts = chatctl.json(&["import", &file]);
        assert_eq!(counts["changed"], changed, "{counts}");
        export = chatctl.run_ok(&["export"]);
        let messages = lines(&export);
        let contents: Vec<_> = messages
            .iter()
            .map(|line| line["content"].as_str().unwrap())
            .collect();
        assert_eq!(contents[..3].concat(), long);
        assert_eq!(
            contents[3..],
            [
                "on the long one",
                "on the blank one",
                "also on the blank one"
            ]
        );
        let replies: Vec<_> = messages
            .iter()
            .map(|line| line["reply_to"].as_u64())
            .collect();
        assert_eq!(replies, [None, None, None, Some(1), Some(5), Some(5)]);
    }
}

#[tokio::test]
async fn a_single_chat_can_be_exported() {
    let server = Server::start().await;
    let original = fill(&server);
    let one = lines(&original.run_ok(&["export", "--chat", "4"]));
    assert_eq!(one.len(), 1);
    assert_eq!(one[0]["chat"], json!({ "number": 4, "name": "everything" }));
    assert_eq!(one[0]["content"], "in another chat of the same name");
    let gone = original.run(&["export", "--chat", "1"]);
    assert_eq!((gone.code, gone.stdout.as_str()), (Some(1), ""));
}

#[tokio::test]
async fn a_failed_export_does_not_overwrite_an_older_one() {
    let server = Server::start().await;
    let chatctl = server.application("x");
    let file = server.write("old.jsonl", "precious");
    assert_eq!(chatctl.run(&["export", "--chat", "9", &file]).code, Some(1));
    let wrong_token = Chatctl {
        token: Some("nonsense".into()),
        ..chatctl
    };
    assert_eq!(wrong_token.run(&["export", &file]).code, Some(1));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "precious");
    assert!(!std::path::Path::new(&format!("{file}.part")).exists());
}
