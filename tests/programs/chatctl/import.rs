//! Tests that an import adds every line exactly once, even if it or the server is interrupted.

use crate::chatctl::runner::{Chatctl, Server, wait};
use serde_json::{Value, json};
use std::process::Child;
use std::time::Duration;
use testkit::client::Client;
use testkit::eventually::eventually;

const CHATS: usize = 40;
const LINES: usize = 1200;
/// How many messages are stored at least when an import is interrupted.
const STORED: u64 = 100;

/// Many lines with repeated texts, some with numbers, spread over many chats.
fn long_file() -> String {
    let line = |n: usize| {
        let mut line = json!({ "chat": { "name": format!("chat {}", n % CHATS) }, "content": format!("text {}", n / CHATS / 10) });
        if n.is_multiple_of(3) {
            line["number"] = json!(n + 1);
        }
        line.to_string() + "\n"
    };
    (0..LINES).map(line).collect()
}

/// Every chat holds exactly its lines, in their order.
#[track_caller]
fn assert_everything_once(chatctl: &Chatctl) {
    let chats = chatctl.json_lines(&["chat", "list", "--all"]);
    let counts: Vec<_> = chats.iter().map(|chat| &chat["messages_count"]).collect();
    assert_eq!(counts, vec![LINES / CHATS; CHATS]);
    let exported = chatctl.run_ok(&["export"]);
    let exported: Vec<_> = exported
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .map(|mut line| (line["chat"]["name"].take(), line["content"].take()))
        .collect();
    // The chats have the order of the file.
    let lines = (0..CHATS).flat_map(|chat| (chat..LINES).step_by(CHATS));
    let expected: Vec<_> = lines
        .map(|n| {
            let chat = format!("chat {}", n % CHATS);
            (json!(chat), json!(format!("text {}", n / CHATS / 10)))
        })
        .collect();
    assert_eq!(exported, expected);
}

/// Starts an import, and kills the server while it is in progress. The arguments must allow only a
/// few requests at a time: otherwise the import may end before this has looked twice.
async fn interrupted_import(server: &mut Server, chatctl: &Chatctl, arguments: &[&str]) -> Child {
    let client = Client::new(&server.program.addresses).await;
    let application = chatctl.token.as_deref().unwrap();
    let chats = format!("/api/v1/applications/{application}/chats?limit=200");
    let import = chatctl.command(arguments).spawn().unwrap();
    let stored = async || {
        let chats = client.list(&chats).await;
        let counts = chats.iter().map(|chat| chat["messages_count"].as_u64());
        counts.sum::<Option<u64>>()
    };
    eventually(Duration::from_secs(30), stored, |now| *now >= Some(STORED)).await;
    server.program.kill();
    import
}

#[tokio::test]
async fn an_import_repeated_after_a_kill_of_the_server_adds_no_duplicates() {
    let mut server = Server::start().await;
    let mut chatctl = server.application("killed");
    let file = server.write("history.jsonl", long_file());
    let arguments = ["import", file.as_str(), "--retry-for=0", "--parallel=1"];
    let import = interrupted_import(&mut server, &chatctl, &arguments).await;
    let output = wait(import);
    assert_eq!(output.code, Some(1), "{output:?}");
    assert!(
        output
            .stderr
            .contains("run the same command again to continue"),
        "{output:?}"
    );
    server.restart(&[]).await;
    chatctl.url = server.program.addresses.apis[0].clone();
    let counts = chatctl.json(&["import", &file]);
    assert_eq!(
        sum(&counts, &["imported", "already_there"]),
        LINES as u64,
        "{counts}"
    );
    let already_there = counts["already_there"].as_u64();
    assert!(already_there >= Some(STORED), "{counts}");
    assert_eq!(
        (&counts["refused"], &counts["lines"]),
        (&json!(0), &json!(LINES))
    );
    assert_everything_once(&chatctl);

    let counts = chatctl.json(&["import", &file]);
    assert_eq!(counts["already_there"], LINES);
    assert_eq!(counts["chats_already_there"], CHATS);
    assert_everything_once(&chatctl);
}

#[tokio::test]
async fn an_import_continues_after_a_restart_of_the_server() {
    let mut server = Server::start().await;
    let chatctl = server.application("restarted");
    let file = server.write("history.jsonl", long_file());
    let arguments = ["import", file.as_str(), "--json", "--parallel=4"];
    let import = interrupted_import(&mut server, &chatctl, &arguments).await;
    let address = chatctl.url.trim_start_matches("http://").to_owned();
    server.restart(&[("CHAT_LISTEN", &address)]).await;
    let output = wait(import);
    assert_eq!(output.code, Some(0), "{output:?}");
    let counts: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(counts["imported"], LINES);
    assert_everything_once(&chatctl);
}

fn sum(counts: &Value, fields: &[&str]) -> u64 {
    fields
        .iter()
        .map(|field| counts[field].as_u64().unwrap())
        .sum()
}

#[tokio::test]
async fn refused_lines_are_reported_and_the_others_are_imported() {
    let server = Server::start().await;
    let chatctl = server.application("bad lines");
    let mut file = Vec::new();
    file.extend(b"\xEF\xBB\xBF{\"chat\":{\"name\":\"a\"},\"content\":\"one\"}\r\n");
    file.extend(b"\r\n");
    file.extend(b"nonsense\r\n");
    file.extend(b"{\"chat\":{\"name\":\"a\"},\"content\":\"");
    file.extend(vec![b'x'; 3 << 20]);
    file.extend(b"\"}\n");
    file.extend(b"{\"chat\":{\"name\":\"a\"},\"content\":\"\xFF\"}\n");
    file.extend(b"{\"chat\":{\"name\":\"a\"},\"content\":\"\"}\n");
    file.extend(b"{\"chat\":{\"name\":\"a\"},\"content\":\"two\",\"created_at\":\"2999-01-01T00:00:00Z\"}\n");
    file.extend(b"{\"chat\":{\"name\":\"  \"},\"content\":\"three\"}\n");
    file.extend(b"{\"chat\":{\"name\":\"a\"},\"content\":\"four\"}");
    let output = chatctl.run(&["import", &server.write("bad.jsonl", file)]);
    assert_eq!(output.code, Some(1));
    assert_eq!(
        output.stdout,
        "8 lines: 3 messages imported, 0 already there, 1 changed, 5 refused; 1 chat created, 0 already there\n"
    );
    let mut reasons: Vec<_> = output.stderr.lines().collect();
    let note = reasons.pop().unwrap();
    assert!(note.contains("again with --import-id"), "{note}");
    reasons.sort_unstable();
    let expected = [
        "line 3: not JSON: expected ident at column 2",
        "line 4: longer than 1048576 bytes",
        "line 5: not UTF-8 at byte 33",
        "line 6: has no text; a deleted message takes its place",
        "line 7: created_at: is in the future;",
        "line 8: its chat was refused: name: is blank;",
    ];
    assert_eq!(reasons.len(), expected.len(), "{reasons:#?}");
    for (reason, start) in reasons.iter().zip(expected) {
        assert!(reason.starts_with(start), "{reason}");
    }
    assert_eq!(chatctl.contents(1), ["one", "four"]);
}

#[tokio::test]
async fn a_corrected_line_is_added_and_the_others_are_not_repeated() {
    let server = Server::start().await;
    let chatctl = server.application("corrected");
    let line = |number: u64, content: &str| {
        json!({ "chat": { "number": 9 }, "number": number, "content": content }).to_string()
    };
    let write = |lines: &[String]| server.write("corrected.jsonl", lines.join("\n"));
    let file = write(&[line(1, "one"), line(2, "\0"), line(3, "three")]);
    assert_eq!(chatctl.run(&["import", &file]).code, Some(1));
    let file = write(&[
        "".into(),
        line(1, "one"),
        line(2, "two"),
        line(3, "three"),
        line(4, "four"),
    ]);
    let counts = chatctl.json(&["import", &file]);
    assert_eq!(
        (&counts["imported"], &counts["already_there"]),
        (&json!(2), &json!(2))
    );
    assert_eq!(chatctl.contents(1), ["one", "three", "two", "four"]);
}

#[tokio::test]
async fn two_files_with_the_same_name_are_two_imports() {
    let server = Server::start().await;
    let chatctl = server.application("one name");
    let line =
        |content: &str| json!({ "chat": { "number": 1 }, "content": content }).to_string() + "\n";
    for content in ["one", "two", "one"] {
        let file = server.write("history.jsonl", line(content));
        chatctl.run_ok(&["import", &file]);
        let output = chatctl.run_with_input(&["import", "-"], line(content).as_bytes());
        assert!(
            output.stdout.contains("1 already there"),
            "piped, it is the same import: {output:?}"
        );
    }
    assert_eq!(chatctl.contents(1), ["one"]);
    assert_eq!(chatctl.contents(2), ["two"]);
}

#[tokio::test]
async fn a_corrected_first_line_is_added_to_the_import_that_refused_it() {
    let server = Server::start().await;
    let chatctl = server.application("first line");
    let lines = |first: &str| {
        let line = |content: &str| json!({ "chat": { "number": 1 }, "content": content });
        format!("{}\n{}\n", line(first), line("two"))
    };
    let output = chatctl.run(&["import", &server.write("first.jsonl", lines("\0"))]);
    let words = output.stderr.split_whitespace();
    let id = words.skip_while(|word| *word != "--import-id").nth(1);
    let id = id
        .unwrap_or_else(|| panic!("{output:?}"))
        .trim_end_matches(':');
    let corrected = server.write("first.jsonl", lines("one"));
    chatctl.run_ok(&["import", "--import-id", id, &corrected]);
    assert_eq!(chatctl.contents(1), ["two", "one"]);
    assert_eq!(chatctl.json_lines(&["chat", "list"]).len(), 1);
}

#[tokio::test]
async fn the_same_file_with_another_id_is_another_import() {
    let server = Server::start().await;
    let chatctl = server.application("twice");
    let line = b"{\"chat\":{\"name\":\"a\"},\"content\":\"x\"}\n";
    for _ in 0..2 {
        for name in ["first", "second"] {
            let output =
                chatctl.run_with_input(&["import", "--import-id", name, "-"], &line.repeat(2));
            assert_eq!(output.code, Some(0), "{output:?}");
        }
    }
    assert_eq!(chatctl.contents(1), ["x", "x"]);
    assert_eq!(chatctl.contents(2), ["x", "x"]);
    assert_eq!(chatctl.json_lines(&["chat", "list"]).len(), 2);
}

/// The `reply_to` of all messages of a chat.
fn replies(chatctl: &Chatctl, chat: &str) -> Vec<Option<u64>> {
    let messages = chatctl.json_lines(&["list", "--chat", chat]);
    let replies = messages.iter().map(|message| message["reply_to"].as_u64());
    replies.collect()
}

#[tokio::test]
async fn replies_refer_to_the_new_numbers_and_those_to_a_missing_message_stay_together() {
    let server = Server::start().await;
    let chatctl = server.application("replies");
    let line = |number: u64, reply_to: Option<u64>| {
        json!({ "chat": { "number": 1 }, "number": number, "content": "x", "reply_to": reply_to })
            .to_string()
    };
    let lines = [
        line(70, None),
        line(80, Some(70)),
        line(90, Some(5)),
        line(95, Some(80)),
        line(97, Some(5)),
    ];
    let file = server.write("replies.jsonl", lines.join("\n"));
    let output = chatctl.run(&["import", &file]);
    assert_eq!(output.code, Some(0), "{output:?}");
    let changes: Vec<_> = output.stderr.lines().collect();
    let reason =
        "the message it replies to was not imported before it; a deleted one takes its place";
    assert_eq!(changes, [3, 5].map(|line| format!("line {line}: {reason}")));
    assert_eq!(
        replies(&chatctl, "1"),
        [None, Some(1), Some(3), Some(2), Some(3)]
    );
    let deleted = chatctl.run(&["show", "--chat", "1", "3"]);
    assert!(deleted.stderr.contains("status 410"), "{deleted:?}");
}

#[tokio::test]
async fn replies_stay_together_if_their_target_is_corrected_later() {
    let server = Server::start().await;
    let chatctl = server.application("corrected target");
    let file = |first: &str| {
        let line = |number: u64, content: &str, reply_to: Option<u64>| {
            json!({ "chat": { "number": 1 }, "number": number, "content": content, "reply_to": reply_to })
                .to_string()
        };
        let lines = [
            line(1, "zero", None),
            line(2, first, None),
            line(3, "a", Some(2)),
            line(4, "b", Some(2)),
        ];
        server.write("replies.jsonl", lines.join("\n"))
    };
    assert_eq!(chatctl.run(&["import", &file("\0")]).code, Some(1));
    let expected = [None, Some(2), Some(2)];
    assert_eq!(replies(&chatctl, "1"), expected);
    let counts = chatctl.json(&["import", &file("corrected")]);
    assert_eq!(
        (&counts["imported"], &counts["already_there"]),
        (&json!(1), &json!(3))
    );
    assert_eq!(replies(&chatctl, "1"), [&expected[..], &[None]].concat());
}

#[tokio::test]
async fn a_wrong_token_causes_one_error_and_not_one_for_each_line() {
    let server = Server::start().await;
    let chatctl = Chatctl {
        token: Some("nonsense".into()),
        ..server.application("x")
    };
    let output = chatctl.run(&["import", &server.write("a.jsonl", long_file())]);
    assert_eq!(
        (output.code, output.stderr.lines().count()),
        (Some(1), 1),
        "{output:?}"
    );
}

#[tokio::test]
async fn the_sample_conversations_are_imported_completely_and_found_despite_a_typo() {
    let server = Server::start().await;
    let chatctl = server.application("demo");
    let sample = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../examples/conversations.jsonl"
    );
    let lines = std::fs::read_to_string(sample).unwrap().lines().count();
    let counts = chatctl.json(&["import", sample]);
    assert_eq!(counts["imported"], lines, "{counts}");
    let found = async || chatctl.json(&["search", "invioce"])["total"].as_u64();
    eventually(Duration::from_secs(30), found, |total| *total > Some(0)).await;
}
