//! Tests of the individual commands.

use crate::chatctl::runner::{Chatctl, Server, wait};
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::process::Child;
use std::time::Duration;
use testkit::eventually::eventually;
use testkit::program::Program;

#[tokio::test]
async fn messages_chats_and_applications_are_managed_from_the_command_line() {
    let server = Server::start().await;
    let chatctl = server.application("support");
    assert_eq!(
        chatctl.run_ok(&[
            "chat",
            "create",
            "--name",
            "billing",
            "--metadata",
            "{\"a\":1}"
        ]),
        "chat 1\n"
    );
    assert_eq!(
        chatctl.run_ok(&["send", "--chat", "1", "hello, world", "--author", "Ada"]),
        "message 1\n"
    );
    let piped = chatctl.run_with_input(
        &["send", "-c", "1", "-", "--reply-to", "1"],
        b"two\nlines\r\n",
    );
    assert_eq!(
        (piped.code, piped.stdout.as_str()),
        (Some(0), "message 2\n")
    );

    let listed = chatctl.run_ok(&["list", "--chat", "1"]);
    assert!(listed.starts_with("#1  Ada  20"), "{listed}");
    assert!(
        listed.ends_with(", reply to #1\n    two\n    lines\n"),
        "{listed}"
    );
    assert_eq!(chatctl.contents(1), ["hello, world", "two\nlines"]);

    assert_eq!(
        chatctl.run_ok(&["edit", "--chat", "1", "2", "three lines"]),
        "message 2 edited\n"
    );
    let shown = chatctl.json(&["show", "--chat", "1", "2"]);
    assert_eq!(
        (&shown["content"], &shown["reply_to"]),
        (&"three lines".into(), &1.into())
    );

    assert_eq!(
        chatctl.run_ok(&["delete", "--chat", "1", "1"]),
        "message 1 deleted\n"
    );
    let gone = chatctl.run(&["show", "--chat", "1", "1"]);
    assert_eq!((gone.code, gone.stdout.as_str()), (Some(1), ""));
    assert!(
        gone.stderr.contains("deleted") && gone.stderr.contains("status 410"),
        "{gone:?}"
    );

    assert_eq!(chatctl.json(&["chat", "show", "1"])["messages_count"], 1);
    assert_eq!(chatctl.json_lines(&["chat", "list"]).len(), 1);
    assert_eq!(chatctl.json(&["app", "rename", "help"])["name"], "help");
    let faster = chatctl.run_ok(&["app", "set-rate-limit", "--per-key", "9000"]);
    assert!(faster.contains("\nrate     key=9000/s\n"), "{faster}");
    let limited = chatctl.run_ok(&["app", "set-quota", "--messages", "1000000"]);
    assert!(limited.contains(" of at most 1000000\nbytes "), "{limited}");
    assert_eq!(
        chatctl.json(&["app", "show"])["quota"],
        json!({ "chats": null, "messages": 1_000_000, "bytes": null })
    );
    assert!(
        chatctl
            .run_ok(&["app", "list"])
            .contains("  help  1 chat, created")
    );

    assert!(
        chatctl
            .run_ok(&["chat", "delete", "1"])
            .starts_with("chat 1 deleted")
    );
    assert_eq!(chatctl.run(&["chat", "show", "1"]).code, Some(1));
    let token = chatctl.token.clone().unwrap();
    assert!(
        chatctl
            .run_ok(&["app", "delete", &token])
            .starts_with("application deleted")
    );
    assert_eq!(chatctl.run(&["app", "show"]).code, Some(1));
}

#[tokio::test]
async fn a_list_is_complete_or_shows_how_to_continue() {
    let server = Server::start().await;
    let chatctl = server.application("long");
    let lines: String = (1..=450)
        .map(|n| format!("{{\"chat\":{{\"name\":\"a\"}},\"content\":\"m{n}\"}}\n"))
        .collect();
    chatctl.run_ok(&["import", &server.write("long.jsonl", lines)]);
    let page = chatctl.run(&["list", "--chat", "1", "--limit", "2", "--after", "10"]);
    assert!(
        page.stdout.contains("m11") && page.stdout.contains("m12") && !page.stdout.contains("m13")
    );
    assert_eq!(page.stderr, "There are more: continue with --after 12\n");
    assert_eq!(
        chatctl.json_lines(&["list", "--chat", "1", "--before", "100", "--limit", "3"])[0]["number"],
        97
    );
    let expected: Vec<_> = (1..=450).map(|n| format!("m{n}")).collect();
    assert_eq!(chatctl.contents(1), expected);
}

#[tokio::test]
async fn a_word_is_found_with_a_typo_and_shown_in_colour() {
    let server = Server::start().await;
    let chatctl = server.application("search");
    chatctl.run_ok(&["chat", "create"]);
    chatctl.run_ok(&["send", "--chat", "1", "a <b>bold</b> hello & more"]);
    let search = || async { chatctl.run(&["search", "hallo"]) };
    let found = eventually(Duration::from_secs(10), search, |output| {
        !output.stdout.is_empty()
    })
    .await;
    assert!(found.stdout.starts_with("chat 1 #1  20"), "{found:?}");
    assert!(
        found
            .stdout
            .ends_with("\n    a <b>bold</b> *hello* & more\n"),
        "{found:?}"
    );
    assert_eq!(found.stderr, "1 message, page 1 of 1\n");
    let coloured = chatctl.run_ok(&["search", "--color", "always", "hallo"]);
    assert!(coloured.contains("\x1b[1;33mhello\x1b[0m"), "{coloured:?}");
    let page = chatctl.json(&["search", "--chat", "1", "hello", "--sort", "number"]);
    assert_eq!(page["total"], 1);
    assert_eq!(
        page["messages"][0]["highlight"],
        "a &lt;b&gt;bold&lt;/b&gt; <em>hello</em> &amp; more"
    );
    let newest = ["search", "hello", "--sort", "newest", "--per-page", "1"];
    let next = chatctl.json(&newest)["next"].clone();
    let next = next.as_str().expect("a full page has a cursor").to_owned();
    let rest = chatctl.json(&[&newest[..], &["--after", &next]].concat());
    assert_eq!((&rest["total"], &rest["messages"]), (&json!(1), &json!([])));
    assert_eq!(
        chatctl.run(&["search", "nowhere"]).stderr,
        "no messages found\n"
    );
}

#[tokio::test]
async fn control_characters_do_not_reach_the_terminal() {
    let server = Server::start().await;
    let chatctl = server.application("control");
    chatctl.run_ok(&["chat", "create", "--name", "n\u{1b}[31m"]);
    chatctl.run_ok(&[
        "send",
        "--chat",
        "1",
        "a\u{1b}[2Jb\u{9b}c\r",
        "--author",
        "x\u{7}",
    ]);
    for arguments in [
        &["list", "--chat", "1"][..],
        &["chat", "list"],
        &["tail", "--chat", "1"],
    ] {
        let out = chatctl.run_ok(arguments);
        assert!(out.chars().all(|c| c == '\n' || !c.is_control()), "{out:?}");
    }
    assert_eq!(chatctl.contents(1), ["a\u{1b}[2Jb\u{9b}c\r"]);
}

#[tokio::test]
async fn a_refusal_names_the_field_and_the_fix() {
    let server = Server::start().await;
    let chatctl = server.application("errors");
    chatctl.run_ok(&["chat", "create"]);
    let refused = chatctl.run(&["send", "--chat", "1", "", "--author", " "]);
    assert_eq!((refused.code, refused.stdout.as_str()), (Some(1), ""));
    for part in [
        "content: is empty; send",
        "author: is blank; send",
        "status 400",
    ] {
        assert!(refused.stderr.contains(part), "{refused:?}");
    }
    let refused = chatctl.run(&["send", "--chat", "1", "", "--json"]);
    let problem: serde_json::Value = serde_json::from_str(&refused.stderr).unwrap();
    assert_eq!(problem["errors"][0]["field"], "content");
    for (arguments, code) in [
        (&["send", "--chat", "2", "hi"][..], 1),
        (&["show", "--chat", "1", "7"], 1),
        (&["--token", "nonsense", "chat", "list"], 1),
        (&["--token", "../../x", "chat", "list"], 1),
        (&["import", "/nowhere/at.all"], 1),
        (&["--token", "", "chat", "list"], 2),
        (&["--url", "nonsense", "app", "list"], 2),
        (&["send", "hi"], 2),
        (&["unknown"], 2),
    ] {
        let output = chatctl.run(arguments);
        assert_eq!(output.code, Some(code), "{arguments:?}: {output:?}");
        assert!(!output.stderr.is_empty(), "{arguments:?}");
    }
}

#[tokio::test]
async fn an_unreachable_server_is_reported_in_one_line() {
    let chatctl = Chatctl {
        url: "http://127.0.0.1:1".into(),
        token: Some("T".into()),
        key: None,
    };
    let output = chatctl.run(&["chat", "list", "--retry-for", "0"]);
    assert_eq!(output.code, Some(1));
    assert!(
        output
            .stderr
            .starts_with("chatctl: no response from http://127.0.0.1:1/api/v1: Connection refused"),
        "{output:?}"
    );
    assert_eq!(output.stderr.lines().count(), 1);
}

#[tokio::test]
async fn keys_are_created_used_and_revoked() {
    let files = tempfile::tempdir().unwrap();
    let program = Program::start_with_keys(&files.path().join("data")).await;
    let without_key = Chatctl::of(&program.addresses);
    let refused = without_key.run(&["app", "create", "x"]);
    assert_eq!(refused.code, Some(1));
    assert!(
        refused.stderr.contains("--key-file or CHATCTL_KEY"),
        "{refused:?}"
    );

    let file = files.path().join("key");
    std::fs::write(&file, format!("{}\n", testkit::program::ADMIN_KEY)).unwrap();
    let created = without_key.json(&["app", "create", "x", "--key-file", file.to_str().unwrap()]);
    let text = |field: &str| Some(created[field].as_str().unwrap().to_owned());
    let chatctl = Chatctl {
        token: text("token"),
        key: text("api_key"),
        ..without_key
    };
    chatctl.run_ok(&["chat", "create"]);

    let second = chatctl.json(&["app", "rotate-key"])["api_key"]
        .as_str()
        .unwrap()
        .to_owned();
    let keys = chatctl.json_lines(&["app", "keys"]);
    assert_eq!(keys.len(), 2);
    let newer = Chatctl {
        key: Some(second),
        ..chatctl.clone()
    };
    newer.run_ok(&["app", "revoke-key", keys[0]["id"].as_str().unwrap()]);
    let list = || async { chatctl.run(&["chat", "list"]) };
    eventually(Duration::from_secs(10), list, |output| {
        output.code == Some(1)
    })
    .await;
    newer.run_ok(&["chat", "list"]);

    let expires_at = "9999-01-01T00:00:00Z";
    let reading = [
        "app",
        "rotate-key",
        "--read-only",
        "--expires-at",
        expires_at,
    ];
    let reader = Chatctl {
        key: newer.json(&reading)["api_key"].as_str().map(str::to_owned),
        ..chatctl.clone()
    };
    reader.run_ok(&["chat", "list"]);
    let refused = reader.run(&["chat", "create"]);
    assert!(
        refused.stderr.contains("this key can only read"),
        "{refused:?}"
    );
    let keys = reader.run_ok(&["app", "keys"]);
    assert!(
        keys.contains("  read  expiry 9999-01-01 00:00:00  "),
        "{keys}"
    );
}

#[tokio::test]
async fn tail_shows_the_last_messages_and_then_new_ones() {
    let server = Server::start().await;
    let chatctl = server.application("tail");
    chatctl.run_ok(&["chat", "create"]);
    for content in ["one", "two", "three"] {
        chatctl.run_ok(&["send", "--chat", "1", content]);
    }
    let last = chatctl.json_lines(&["tail", "--chat", "1", "-n", "2"]);
    assert_eq!(
        last.iter()
            .map(|message| &message["content"])
            .collect::<Vec<_>>(),
        ["two", "three"]
    );

    let follow = [
        "tail",
        "--chat",
        "1",
        "-f",
        "-n",
        "1",
        "--interval",
        "50",
        "--json",
    ];
    let mut child = Following(chatctl.command(&follow).spawn().unwrap());
    let mut lines = BufReader::new(child.0.stdout.take().unwrap()).lines();
    let mut next = || {
        let message: serde_json::Value =
            serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap();
        message["content"].as_str().unwrap().to_owned()
    };
    assert_eq!(next(), "three");
    for content in ["four", "five"] {
        chatctl.run_ok(&["send", "--chat", "1", content]);
        assert_eq!(next(), content);
    }
}

#[tokio::test]
async fn a_token_gives_access_to_the_chats_of_which_its_user_is_a_member() {
    let server = Server::start().await;
    let chatctl = server.application("users");
    chatctl.run_ok(&["chat", "create"]);
    let add = ["member", "add", "--chat", "1", "ada"];
    assert_eq!(chatctl.run_ok(&add), "ada is a member of chat 1\n");
    assert_eq!(
        chatctl.run_ok(&["member", "list", "--chat", "1"]),
        "ada  member, read through #0\n"
    );
    let token = chatctl.run_ok(&["token", "ada", "--expires-in", "60"]);
    let send = ["send", "--chat", "1", "hello", "--key", token.trim()];
    chatctl.run_ok(&send);
    let message = chatctl.json(&["show", "--chat", "1", "1"]);
    assert_eq!(message["author"], "ada");
    let remove = ["member", "remove", "--chat", "1", "ada"];
    assert_eq!(chatctl.run_ok(&remove), "ada is not a member of chat 1\n");
    assert_eq!(chatctl.run(&send).code, Some(1));
}

#[tokio::test]
async fn watch_shows_each_change_of_every_chat_or_of_one() {
    let server = Server::start().await;
    let chatctl = server.application("watch");
    chatctl.run_ok(&["chat", "create"]);
    chatctl.run_ok(&["chat", "create"]);
    chatctl.run_ok(&["send", "--chat", "1", "one"]);
    let start = ["watch", "--after", "0-00000000"];
    let watch = |arguments: &[&str]| {
        let command = [&start[..], arguments].concat();
        let mut child = Following(chatctl.command(&command).spawn().unwrap());
        let lines = BufReader::new(child.0.stdout.take().unwrap()).lines();
        (child, lines)
    };
    let (_all, mut all) = watch(&["--json"]);
    let (_second, mut second) = watch(&["--chat", "2"]);
    let mut next = || {
        let event: serde_json::Value = serde_json::from_str(&all.next().unwrap().unwrap()).unwrap();
        (event["event"].clone(), event["data"]["number"].clone())
    };
    for (name, number) in [
        ("chat.created", 1),
        ("chat.created", 2),
        ("message.created", 1),
    ] {
        assert_eq!(next(), (name.into(), number.into()));
    }
    let mut line = || second.next().unwrap().unwrap();
    assert_eq!(line(), "chat 2  chat.created");

    chatctl.run_ok(&["send", "--chat", "2", "two", "--author", "Ada"]);
    assert_eq!(next(), ("message.created".into(), 1.into()));
    assert!(line().starts_with("chat 2 #1  Ada  20"));
    assert_eq!(line(), "    two");
    chatctl.run_ok(&["delete", "--chat", "2", "1"]);
    assert_eq!(next(), ("message.deleted".into(), 1.into()));
    assert_eq!(line(), "chat 2 #1  message.deleted");
    chatctl.run_ok(&["member", "add", "--chat", "2", "ada"]);
    assert_eq!(line(), "chat 2 ada  member.joined");
}

struct Following(Child);

impl Drop for Following {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[tokio::test]
async fn a_closed_output_pipe_is_not_an_error() {
    let server = Server::start().await;
    let chatctl = server.application("pipe");
    let lines = "{\"chat\":{\"name\":\"a\"},\"content\":\"x\"}\n".repeat(300);
    chatctl.run_ok(&["import", &server.write("pipe.jsonl", lines)]);
    for arguments in [&["list", "--chat", "1", "--all"][..], &["export", "-"]] {
        let mut child = chatctl.command(arguments).spawn().unwrap();
        drop(child.stdout.take());
        let output = wait(child);
        assert_eq!((output.code, output.stderr.as_str()), (Some(0), ""));
    }
}

#[tokio::test]
async fn a_text_above_the_limit_is_refused_before_it_is_sent() {
    let server = Server::start().await;
    let chatctl = server.application("long");
    chatctl.run_ok(&["chat", "create"]);
    // The limit falls into the middle of a character.
    let text = "€".repeat(100_000);
    let output = chatctl.run_with_input(
        &["send", "--chat", "1", "-"],
        &text.as_bytes()[..256 * 1024],
    );
    assert_eq!(output.code, Some(2), "{output:?}");
    assert!(output.stderr.contains("256 KiB"), "{output:?}");
}
