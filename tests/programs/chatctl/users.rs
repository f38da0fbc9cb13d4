//! The commands for users, reactions and webhooks, and what an export keeps of them.

use crate::chatctl::runner::{Chatctl, Server};
use crate::standalone::backup::back_up;
use crate::webhooks::{Fault, Receiver};
use serde_json::{Value, json};
use testkit::program::WEBHOOKS_TO_LOOPBACK;

/// Runs a command whose arguments contain no spaces.
fn run(chatctl: &Chatctl, command: &str) -> String {
    chatctl.run_ok(&Vec::from_iter(command.split(' ')))
}

/// The second chat has a key, and its first message is deleted.
fn fill(server: &Server) -> Chatctl {
    let chatctl = server.application("original");
    for command in [
        "chat create --hide-members --member eve",
        "chat create --chat-key ada:bob --member ada --member bob",
        "send --chat 2 gone",
        "send --chat 2 --author ada question",
        "send --chat 2 --author bob --reply-to 2 answer",
        "send --chat 2 --author bob more",
        "delete --chat 2 1",
        "reaction add --chat 2 2 👍 --user bob",
        "reaction add --chat 2 2 👍 --user ada",
        "reaction add --chat 2 3 🎉 --user ada",
        "reaction remove --chat 2 3 🎉 --user ada",
        "member add --chat 2 ada --role moderator --read-through 3",
        "member add --chat 2 --muted bob",
        r#"user set ada --name Ada --metadata {"a":1.10}"#,
    ] {
        run(&chatctl, command);
    }
    chatctl
}

#[tokio::test]
async fn the_commands_show_members_reactions_and_the_inbox() {
    let server = Server::start().await;
    let chatctl = fill(&server);
    for (command, expected) in [
        (
            "chat create --chat-key ada:bob",
            "chat 2 (it has this key already)\n",
        ),
        (
            "member list --chat 2",
            "ada  Ada  moderator, read through #3\nbob  member, read through #0, muted\n",
        ),
        ("reaction list --chat 2 2", "👍  ada\n👍  bob\n"),
        ("user list", "ada  Ada  {\"a\":1.10}\n"),
        (
            "user set ada --name= --image a.png",
            "ada  a.png  {\"a\":1.10}\n",
        ),
        ("user unread ada", "1 unread message in 1 chat\n"),
    ] {
        assert_eq!(run(&chatctl, command), expected);
    }
    for (command, part) in [
        (
            "user inbox bob --unread",
            "#2  ada  1 unread, muted, active 20",
        ),
        ("chat list --recent --limit 1", "#2  "),
        ("chat list --chat-key ada:bob", "#2  "),
        ("show --chat 2 2", ", 1 reply\n    question\n    👍 2\n"),
        ("list --chat 2 --reply-to 2", "reply to #2\n    answer\n"),
    ] {
        let shown = run(&chatctl, command);
        assert!(shown.contains(part), "{command}: {shown}");
    }
}

#[tokio::test]
async fn an_import_restores_keys_members_positions_reactions_and_profiles() {
    let server = Server::start().await;
    let (original, copy) = (fill(&server), server.application("copy"));
    let file = server.write("export.jsonl", run(&original, "export"));

    let summary = run(&copy, &format!("import {file}"));

    assert!(
        summary.ends_with("; 3 members set; 1 profile set; 2 reactions set\n"),
        "{summary}"
    );
    // The copy lacks the deleted message, so its numbers are lower.
    let lower = |mut line: Value| {
        for pointer in [
            "/number",
            "/reply_to",
            "/reaction/message",
            "/member/read_through",
        ] {
            if let Some(number) = line.pointer_mut(pointer) {
                *number = json!(number.as_u64().unwrap().saturating_sub(1));
            }
        }
        line
    };
    let expected = Vec::from_iter(original.json_lines(&["export"]).into_iter().map(lower));
    assert_eq!(copy.json_lines(&["export"]), expected);
    run(&copy, &format!("import {file}"));
    assert_eq!(copy.json_lines(&["export"]), expected);

    // In the original the key is taken, so its chat gets nothing.
    let imported = original.json(&["import", &file]);
    assert_eq!(
        (&imported["changed"], &imported["chats_created"]),
        (&json!(1), &json!(2))
    );
    assert_eq!(original.contents(2), ["question", "answer", "more"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_webhook_is_created_tested_changed_and_deleted() {
    let mut server = Server::start().await;
    server.program.kill();
    server.restart(&[WEBHOOKS_TO_LOOPBACK]).await;
    let chatctl = server.application("a");
    let receiver = Receiver::start(Fault::Status500).await;
    let created = chatctl.json(&["webhook", "create", &receiver.url(), "--unread-after", "60"]);
    let id = created["id"].as_str().unwrap();

    let failed = chatctl.run(&["webhook", "test", id]).stderr;
    assert!(
        failed.contains("the test failed") && failed.contains("500"),
        "{failed}"
    );
    for (command, part) in [
        ("test ID", "message.unread after 60 s; last accepted"),
        (
            "edit ID --events member.left,chat.created",
            "chat.created, member.left; last",
        ),
        (
            "edit ID --events all --enabled false",
            "all changes; disabled",
        ),
        ("rotate-secret ID", "secret whsec_"),
        ("delete ID", "deleted"),
    ] {
        let shown = run(&chatctl, &format!("webhook {}", command.replace("ID", id)));
        assert!(shown.contains(part), "{shown}");
    }
    assert_eq!(run(&chatctl, "webhook list"), "");
}

#[tokio::test]
async fn files_are_sent_exported_and_imported_and_a_user_is_exported_and_erased() {
    let server = Server::start().await;
    let (original, copy) = (fill(&server), server.application("copy"));
    let photo = server.write("photo.txt", "bytes");
    run(
        &original,
        &format!("send --chat 2 --author ada --file {photo}"),
    );
    assert!(
        run(&original, "show --chat 2 5")
            .contains("file photo.txt  text/plain, 5 bytes, /api/v1/files/")
    );
    assert!(
        run(&original, "app set-retention --days 90").contains("keeps    messages for 90 days")
    );
    assert!(
        original
            .run(&["export"])
            .stderr
            .contains("the bytes of 1 file are left out")
    );

    let [all, of_ada] = ["all", "ada"].map(|name| server.write(name, ""));
    run(&original, &format!("export {all}"));
    copy.run(&["import", &all, "--files", "elsewhere"])
        .expect(1)
        .expect_error("elsewhere is not a folder");
    for _ in 0..2 {
        run(&copy, &format!("import {all}"));
    }
    run(&copy, &format!("user export ada {of_ada}"));
    let lines = std::fs::read_to_string(&of_ada).unwrap();
    let kinds = Vec::from_iter(lines.lines().filter_map(|line| line.split('"').nth(1)));
    assert_eq!(
        kinds,
        ["profile", "member", "message", "message", "reaction"]
    );
    let saved = std::fs::read_dir(format!("{of_ada}.files")).unwrap();
    assert_eq!(
        Vec::from_iter(saved.map(|file| std::fs::read(file.unwrap().path()).unwrap())),
        [b"bytes"]
    );

    std::fs::remove_dir_all(server.path("data/files")).unwrap();
    original
        .run(&["export", &all])
        .expect(1)
        .expect_error("the export lacks 1 file");
    back_up(&server.path("data"), &server.path("copy.db"))
        .await
        .expect(1)
        .expect_error("the bytes of");
    let large = server.write("large", vec![0; 100 << 20]);
    // The 413 may be lost when the connection is closed.
    original
        .run(&["send", "--chat", "2", "--file", &large])
        .expect(1)
        .expect_error(" bytes");

    assert!(run(&copy, "user erase ada --wait").ends_with("the user is erased\n"));
    assert_eq!(copy.contents(2), ["answer", "more"]);
}
