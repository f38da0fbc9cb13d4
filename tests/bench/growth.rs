//! Which latencies grow with the number of messages: sends the same requests in turns to a small
//! and a large chat system, which run at the same time.
//!
//! Chat 1 has a thousand messages in both systems, for the search in a chat of constant size. The
//! other messages are distributed evenly over the other chats, which get the lists, reads and
//! inserts.

use crate::Workload;
use crate::application::Application;
use crate::connection::get;
use crate::footprint::measure_start;
use crate::load::{Measurement, Requests, Until};
use crate::machine::{megabytes_of, memory};
use crate::results::Results;
use crate::standalone::Standalone;
use crate::text::TextGenerator;
use anyhow::{Result, ensure};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

pub(crate) const CONSTANT_CHAT: u64 = 1;
pub(crate) const CONSTANT_MESSAGES: u64 = 1_000;
pub(crate) const GROWING_CHATS: u64 = 10;
/// Messages that are created between two checks of the index, and how many rows may wait for the
/// index then. The set of waiting rows overflows at 100,000.
const BATCH: u64 = 20_000;
const MAX_INDEX_LAG: f64 = 50_000.0;

pub(crate) async fn measure(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    let small_dir = tempfile::tempdir_in(dir)?;
    let large_dir = tempfile::tempdir_in(dir)?;
    let small = fill(small_dir.path(), workload.small, results, "small").await?;
    let large = fill(large_dir.path(), workload.large, results, "large").await?;
    results.add("growth rows", "", workload.large as f64);
    tokio::time::sleep(workload.rest).await;
    for (name, standalone) in [("small", &small), ("large", &large)] {
        let memory = memory(standalone.server.id())?;
        results.add(&format!("memory {name}"), "MB", memory.resident_mb);
        let anonymous = format!("memory {name}, anonymous");
        results.add(&anonymous, "MB", memory.anonymous_mb);
    }
    for _ in 0..workload.rounds {
        for kind in REQUEST_KINDS {
            for (size, standalone, messages) in [
                ("small", &small, workload.small),
                ("large", &large, workload.large),
            ] {
                let measured =
                    measure_requests(&standalone.application, messages, kind, workload.samples)
                        .await?;
                let name = format!("{} {size}", kind.name());
                measured.record(&name, results);
            }
        }
    }
    small.server.stop().await?;
    large.server.stop().await?;
    let disk = [("database", "chat.db"), ("index", "index")];
    for (name, file) in disk {
        let megabytes = megabytes_of(&large_dir.path().join("chat").join(file))?;
        results.add(&format!("{name} large"), "MB", megabytes);
    }
    for _ in 0..workload.rounds {
        let (server, ready_ms, answered_ms) = measure_start(&large_dir.path().join("chat")).await?;
        results.add("start large", "ms", ready_ms);
        results.add("first answer large", "ms", answered_ms);
        server.stop().await?;
    }
    Ok(())
}

/// Starts a chat system and creates the messages over HTTP. Returns once all of them are indexed.
async fn fill(dir: &Path, messages: u64, results: &mut Results, name: &str) -> Result<Standalone> {
    let mut standalone = Standalone::start(&dir.join("chat"), &[], 1 + GROWING_CHATS).await?;
    let mut text = TextGenerator::new(3);
    let constant = requests(CONSTANT_MESSAGES, |_| {
        let application = &standalone.application;
        application.create_in(CONSTANT_CHAT, &mut text)
    });
    let count = Until::Count(constant.len());
    standalone.create_all(64, &constant, count).await?;

    let start = Instant::now();
    let mut left = messages - CONSTANT_MESSAGES;
    while left > 0 {
        let batch = left.min(BATCH);
        let creates = requests(batch, |index| {
            let chat = 2 + index % GROWING_CHATS;
            standalone.application.create_in(chat, &mut text)
        });
        let count = Until::Count(creates.len());
        standalone.create_all(256, &creates, count).await?;
        standalone.wait_for_index_lag_below(MAX_INDEX_LAG).await?;
        left -= batch;
    }
    standalone.wait_until_indexed().await?;
    let rate = (messages - CONSTANT_MESSAGES) as f64 / start.elapsed().as_secs_f64();
    results.add(&format!("fill {name} rate"), "1/s", rate);
    let stored = standalone.application.messages_count(2).await?;
    let expected = (messages - CONSTANT_MESSAGES) / GROWING_CHATS;
    ensure!(
        stored == expected,
        "{stored} messages instead of {expected}"
    );
    Ok(standalone)
}

fn requests(count: u64, request: impl FnMut(u64) -> Vec<u8>) -> Requests {
    Arc::new((0..count).map(request).collect())
}

#[derive(Clone, Copy)]
pub(crate) enum RequestKind {
    List,
    Read,
    Insert,
    SearchChat,
    SearchApplication,
}

pub(crate) const REQUEST_KINDS: [RequestKind; 5] = [
    RequestKind::List,
    RequestKind::Read,
    RequestKind::Insert,
    RequestKind::SearchChat,
    RequestKind::SearchApplication,
];

impl RequestKind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::List => "list 50",
            Self::Read => "read one",
            Self::Insert => "insert one",
            Self::SearchChat => "search a chat of 1,000",
            Self::SearchApplication => "search the application",
        }
    }
}

/// Sends requests of one kind, one at a time, to an application with this number of messages.
pub(crate) async fn measure_requests(
    application: &Application,
    messages: u64,
    kind: RequestKind,
    samples: u64,
) -> Result<Measurement> {
    let messages_per_chat = (messages - CONSTANT_MESSAGES) / GROWING_CHATS;
    let mut text = TextGenerator::new(4);
    let count = match kind {
        RequestKind::SearchApplication => samples / 10,
        _ => samples,
    };
    let path = &application.path;
    let requests = requests(count, |index| {
        let chat = 2 + index % GROWING_CHATS;
        match kind {
            RequestKind::List => {
                let after = text.number(messages_per_chat - 50);
                get(&format!(
                    "{path}/chats/{chat}/messages?limit=50&after={after}"
                ))
            }
            RequestKind::Read => {
                let number = text.number(messages_per_chat);
                get(&format!("{path}/chats/{chat}/messages/{number}"))
            }
            RequestKind::Insert => application.create_in(chat, &mut text),
            RequestKind::SearchChat => get(&format!(
                "{path}/chats/{CONSTANT_CHAT}/messages/search?query={}",
                text.search_word()
            )),
            RequestKind::SearchApplication => get(&format!(
                "{path}/messages/search?query={}",
                text.search_word()
            )),
        }
    });
    let status = match kind {
        RequestKind::Insert => 201,
        _ => 200,
    };
    let count = Until::Count(requests.len());
    application.load(1, &requests, status, count).await
}
