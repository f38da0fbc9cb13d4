//! The database is copied while messages are written, and restored from the copy, with the commands
//! in docs/cluster.md. Later messages come back, all of them or those before a chosen time, and no
//! number is given out again. A database that comes back empty is mended by the commands in the
//! status.

use serde_json::json;
use std::path::Path;
use std::process::Command;
use std::time::Instant;
use testkit::client::Client;
use testkit::eventually::eventually;
use testkit::kubernetes::{self, SOON, System};
use testkit::repository::repository;
use testkit::response::Response;
use testkit::tour::{self, shell_blocks};

pub(crate) const PAGE: &str = "docs/cluster.md";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn a_database_that_is_restored_as_documented_gives_no_number_twice() {
    let system = System::installed().await;
    let commands = documented_commands(PAGE, "## Backing up the database");
    copy_and_restore(&system, commands).await;
    system.explain_numbers().await;
    system.run_audit();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the cluster of `make e2e-long`"]
async fn the_commands_in_the_status_mend_a_database_that_comes_back_empty() {
    let system = System::installed().await;
    let key = system.addresses().admin_key.as_deref();
    tour::run_at("http://localhost", key).await;
    system.sql("DROP DATABASE chat; CREATE DATABASE chat CHARACTER SET utf8mb4");
    for (condition, reason) in [
        ("Stalled", "SchemaMissing"),
        ("BackendsReady", "VirtualHostTaken"),
    ] {
        let message = system.wait_for_condition(condition, reason).await;
        let (_, command) = message.split_once("run: ").expect("it names a command");
        tokio::task::block_in_place(|| run(command, Path::new(".")));
    }
    system.wait_until_ready().await;
    // It fails if the index still contains lost messages.
    system.run_audit();
    tour::run_at("http://localhost", key).await;
}

/// Checks the documented commands that copy the database, and those that restore it.
pub(crate) async fn copy_and_restore(system: &System, [copy, restore]: [String; 2]) {
    let client = Client::new(system.addresses()).await;
    let app = client
        .post("/api/v1/applications", json!({ "name": "Restored" }))
        .await;
    let app = format!(
        "/api/v1/applications/{}",
        app.expect(201).body["token"]
            .as_str()
            .expect("a token is a text")
    );
    let chats = format!("{app}/chats");
    for name in ["Billing", "Busy"] {
        let chat = client.post(&chats, json!({ "name": name })).await;
        chat.expect(201);
    }
    let (messages, busy) = (format!("{chats}/1/messages"), format!("{chats}/2/messages"));
    let create_in = async |messages: &str, text: &str| {
        let created = client.post(messages, json!({ "content": text })).await;
        created.expect(201).number()
    };
    let create = async |text: &str| create_in(&messages, text).await;
    let stored = async || client.get(&messages).await.text;

    create("copied").await;
    eventually(SOON, stored, |text| text.contains("copied")).await;
    let dir = tempfile::tempdir().expect("a directory can be created");
    let copying = {
        let dir = dir.path().to_owned();
        tokio::task::spawn_blocking(move || run(&copy, &dir))
    };
    while !copying.is_finished() {
        create_in(&busy, "during the copy").await;
    }
    copying.await.expect("copying does not panic");
    let last = create("later").await;
    eventually(SOON, stored, |text| text.contains("later")).await;

    let started = Instant::now();
    let [stop, start] = documented_commands(PAGE, "### With the operator");
    let run = |commands: &str| tokio::task::block_in_place(|| run(commands, dir.path()));
    for commands in [&stop, &restore, &start] {
        run(commands);
    }
    system.wait_until_ready().await;
    println!(
        "found: writing was possible again after {:.0?}",
        started.elapsed()
    );
    system
        .wait_for_condition("DatabaseWentBack", "Replayed")
        .await;
    let restored = stored().await;
    assert!(
        restored.contains("copied") && restored.contains("later"),
        "{restored}"
    );
    let search = format!("{app}/messages/search?query=later");
    let hits = async || client.read(&search).await.text;
    eventually(SOON, hits, |text| text.contains("<em>later</em>")).await;
    assert!(create("new").await > last, "a number was given out twice");
    eventually(SOON, stored, |text| text.contains("\"new\"")).await;

    // The second restore ends before a mistake.
    let until = now_in_rfc_3339();
    let chat = format!("{chats}/1");
    assert!(client.delete(&chat).await.status < 300);
    let is_deleted = |read: &Response| read.status != 200;
    client.get_until(&chat, is_deleted).await;
    let [migrate, wait] = documented_commands(PAGE, "### With the operator, up to a chosen time");
    let migrate = format!("UNTIL={until}\n{migrate}");
    for commands in [&stop, &restore, &migrate, &wait, &start] {
        run(commands);
    }
    system.wait_until_ready().await;
    eventually(SOON, stored, |text| text.contains("\"new\"")).await;
    eventually(SOON, hits, |text| text.contains("<em>later</em>")).await;
}

fn now_in_rfc_3339() -> String {
    let mut date = Command::new("date");
    let time = kubernetes::run(date.args(["--utc", "+%FT%T.%3NZ"]), "");
    time.expect("date prints the time").trim().to_owned()
}

/// The blocks of commands in the section of this page with this heading.
pub(crate) fn documented_commands<const BLOCKS: usize>(
    page: &str,
    heading: &str,
) -> [String; BLOCKS] {
    let text = std::fs::read_to_string(repository(page));
    let text = text.expect("the page exists");
    let section = text.split(&format!("\n{heading}\n")).nth(1);
    let section = section.and_then(|rest| rest.split("\n##").next());
    let blocks = shell_blocks(section.unwrap_or_default());
    blocks.try_into().expect("the section has these blocks")
}

pub(crate) fn run(commands: &str, dir: &Path) {
    let bash = ["-euo", "pipefail", "-c", commands];
    let status = Command::new("bash").args(bash).current_dir(dir).status();
    assert!(status.is_ok_and(|status| status.success()), "{commands}");
}
