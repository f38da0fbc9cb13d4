//! What grows with users: an inbox, the members of a chat, and the reactions to one message.

use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::connection::{Connection, get_with, post, put, with_header};
use crate::load::{self, Load, LoadModel, Measurement, Until};
use crate::machine;
use crate::results::Results;
use crate::server::{Server, Settings};
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub(crate) const SETTINGS: Settings<'static> = &[
    ("CHAT_AUTH_MODE", "keys"),
    ("CHAT_ADMIN_KEY", ADMIN_KEY),
    ("CHAT_RATE_LIMIT", "off"),
    ("CHAT_SIGNING_KEY", "the-key-that-signs-the-tokens-of-users"),
    // Each user has a connection, and one address gets half of them.
    ("CHAT_MAX_CONNECTIONS", "4000"),
];
const INBOXES: [usize; 2] = [100, 10_000];
const MEMBERS: [usize; 2] = [2, 10_000];
const REACTING_USERS: usize = 1_000;
/// Time until all that was accepted is stored.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) async fn measure_standalone(
    dir: &Path,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    machine::raise_file_limit()?;
    let server = Server::start(&dir.join("users"), SETTINGS)?;
    measure(server.api, workload, results).await
}

pub(crate) async fn measure(
    api: SocketAddr,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    measure_reactions(api, workload, results).await?;
    measure_inboxes(api, workload, results).await?;
    measure_members(api, workload, results).await
}

/// Each chat has two members and a message.
async fn measure_inboxes(
    api: SocketAddr,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let application = Application::create(api, ADMIN_KEY, 0).await?;
    let Application { path, key, .. } = &application;
    for size in INBOXES {
        let create = |other| {
            let members = [format!("of-{size}"), format!("user-{other}")];
            post(
                &format!("{path}/chats"),
                key,
                &json!({ "members": members }),
            )
        };
        send_all(&application, (0..size).map(create).collect(), 201).await?;
    }
    let chats = 1..=INBOXES.iter().sum::<usize>() as u64;
    send_all(
        &application,
        chats
            .map(|chat| application.create_with(chat, "hello"))
            .collect(),
        201,
    )
    .await?;
    tokio::time::sleep(workload.rest).await;
    for _ in 0..workload.rounds {
        for size in INBOXES {
            let page = get_with(&format!("{path}/users/of-{size}/chats?order=activity"), key);
            let measured = application
                .load(1, &Arc::new(vec![page]), 200, Until::Count(100))
                .await?;
            measured.record(&format!("inbox {size}"), results);
        }
    }
    Ok(())
}

/// One member sends a message after the other, and waits until each is stored.
async fn measure_members(
    api: SocketAddr,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let application = Application::create(api, ADMIN_KEY, 2).await?;
    let Application { path, key, .. } = &application;
    let mut creates = Vec::new();
    for (chat, size) in (1..).zip(MEMBERS) {
        let token = application.add_members(chat, 1).await?.remove(0);
        let add = |user| put(&format!("{path}/chats/{chat}/members/user-{user}"), key);
        send_all(&application, (2..=size).map(add).collect(), 204).await?;
        let create = post(
            &format!("{path}/chats/{chat}/messages"),
            &token,
            &json!({ "content": "hello" }),
        );
        let create = with_header(&create, "Prefer: wait=5\r\n");
        creates.push((size, Arc::new(vec![create])));
    }
    for _ in 0..workload.rounds {
        for (size, create) in &creates {
            let measured = application.load(1, create, 201, Until::Count(200)).await?;
            measured.record(&format!("members {size}"), results);
        }
    }
    Ok(())
}

/// Fails if a request is refused, or if the count is not exact.
async fn measure_reactions(
    api: SocketAddr,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let other = Application::create(api, ADMIN_KEY, 1).await?;
    let application = Application::create(api, ADMIN_KEY, 1).await?;
    let tokens = application.add_members(1, REACTING_USERS).await?;
    for number in 1..=workload.rounds {
        send_all(&application, vec![application.create_with(1, "news")], 201).await?;
        measure_other(&other)
            .await?
            .record("beside no reactions", results);
        let message = format!("{}/chats/1/messages/{number}", application.path);
        let react = |token: &String| put(&format!("{message}/reactions/%F0%9F%91%8D"), token);
        let reactions = Arc::new(tokens.iter().map(react).collect());
        let react_at_once = async {
            let sent = application
                .load(
                    REACTING_USERS,
                    &reactions,
                    202,
                    Until::Count(REACTING_USERS),
                )
                .await?;
            wait_until_counted(&application, &message).await?;
            Ok(sent.start.elapsed())
        };
        let (took, beside) = tokio::try_join!(react_at_once, measure_other(&other))?;
        results.add("reactions counted", "ms", took.as_secs_f64() * 1_000.0);
        beside.record("beside reactions", results);
    }
    Ok(())
}

/// 200 requests in a second: messages and pages in turn.
pub(crate) async fn measure_other(other: &Application) -> Result<Measurement> {
    let page = get_with(
        &format!("{}/chats/1/messages?limit=20", other.path),
        &other.key,
    );
    load::run(Load {
        address: other.address,
        connections: 32,
        requests: Arc::new(vec![other.create_with(1, "hello"), page]),
        status: None,
        until: Until::Count(200),
        model: LoadModel::Open(200.0),
    })
    .await
}

async fn wait_until_counted(application: &Application, message: &str) -> Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    let mut connection = Connection::open(application.address).await?;
    let read = get_with(message, &application.key);
    loop {
        let read: Value = serde_json::from_slice(connection.request(&read, 200).await?)?;
        if read["reactions"][0]["count"] == REACTING_USERS {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "the count is wrong: {read}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn send_all(application: &Application, requests: Vec<Vec<u8>>, status: u16) -> Result<()> {
    let all = Until::Count(requests.len());
    application
        .load(32, &Arc::new(requests), status, all)
        .await?;
    Ok(())
}
