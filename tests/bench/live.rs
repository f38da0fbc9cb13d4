//! Events: the time from a create to its delivery, how many events per second reach their readers,
//! and what 10,000 open streams need, also when all of them return after a restart.
//!
//! The readers are users with tokens, like those of the web page. Each must get every event, or the
//! benchmark fails.

use crate::Workload;
use crate::application::Application;
use crate::connection::Connection;
use crate::event_stream::{EndedStream, EventStream};
use crate::load::{Load, LoadModel, Measurement, Until, generate, on_own_thread};
use crate::machine;
use crate::results::Results;
use crate::server::{Server, Settings};
use crate::standalone::Standalone;
use crate::text::TextGenerator;
use anyhow::{Context, Result};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Of the server, which is a single process or `chat-api`.
pub(crate) const SETTINGS: Settings<'static> = &[
    // One application gets at most 88 % of them.
    ("CHAT_MAX_STREAMS", "20000"),
    ("CHAT_SIGNING_KEY", "the-key-that-signs-the-tokens-of-users"),
];
/// Streams that are open at the same time.
const STREAMS: usize = 10_000;
/// Each has eight of these streams. Ten are allowed, but earlier ones may not have ended yet.
const USERS: usize = STREAMS / 8;
const CHAT: u64 = 1;
const MANY_READERS: usize = 1_000;

/// Connections that create messages.
const CONNECTIONS: usize = 64;
/// Streams that are opened concurrently.
const CONCURRENCY: usize = 64;
/// How long messages are created for one measurement. The first second does not count.
const SECONDS: usize = 5;
const WARM_UP: Duration = Duration::from_secs(1);
/// Timeout for events that were sent, and for the end and the return of all streams.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Messages that are created at a steady rate, and users who read all of them.
struct Delivery {
    name: &'static str,
    readers: usize,
    messages_per_s: usize,
}

const DELIVERIES: [Delivery; 3] = [
    Delivery {
        name: "quiet",
        readers: 1,
        messages_per_s: 200,
    },
    Delivery {
        name: "delivery",
        readers: 1,
        messages_per_s: 2_000,
    },
    Delivery {
        name: "fan-out",
        readers: MANY_READERS,
        messages_per_s: 60,
    },
];

/// Measures a single process.
pub(crate) async fn measure(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    machine::raise_file_limit()?;
    let dir = tempfile::tempdir_in(dir)?;
    let data_dir = dir.path().join("chat");
    let Standalone {
        server,
        application,
        ..
    } = Standalone::start(&data_dir, SETTINGS, 1).await?;
    let users = add_users(&application).await?;
    let streams = open_streams(&application, &users).await?;
    tokio::time::sleep(workload.rest).await;
    let memory = machine::memory(server.id())?;
    results.add("idle streams", "MB", memory.resident_mb);
    let ((), ended) = tokio::try_join!(server.stop(), read_to_end(streams))?;
    let server = Server::start(&data_dir, SETTINGS)?;
    let application = application.at(server.api);
    resume(&application, &ended, results).await?;
    for _ in 0..workload.rounds {
        measure_delivery(&application, &users, results).await?;
    }
    server.stop().await
}

/// Returns the tokens of new users who can read the chat.
pub(crate) async fn add_users(application: &Application) -> Result<Vec<String>> {
    application.add_members(CHAT, USERS).await
}

/// Measures each of `DELIVERIES` once.
pub(crate) async fn measure_delivery(
    application: &Application,
    users: &[String],
    results: &mut Results,
) -> Result<()> {
    for delivery in DELIVERIES {
        let name = delivery.name;
        let (application, users) = (application.clone(), users[..delivery.readers].to_vec());
        let (creates, events) = on_own_thread(move || delivery.measure(application, users)).await?;
        creates.record(&format!("{name} create"), results);
        events.record(name, results);
    }
    let (application, users) = (application.clone(), users[..MANY_READERS].to_vec());
    let rate = on_own_thread(move || highest_rate(application, users)).await?;
    results.add("highest fan-out", "1/s", rate);
    Ok(())
}

/// Events per second, if each connection creates its next message once all readers have the last
/// ones.
async fn highest_rate(application: Application, users: Vec<String>) -> Result<f64> {
    let mut readers = open_all(&application, &users).await?;
    let opening = (0..CONNECTIONS).map(|_| Connection::open(application.address));
    let mut connections = try_join_all(opening).await?;
    let create = application.create_with(CHAT, "0 to many readers");
    let (start, mut events) = (Instant::now(), 0);
    while start.elapsed() < Duration::from_secs(SECONDS as u64) {
        let sending = connections
            .iter_mut()
            .map(|connection| connection.request(&create, 201));
        let reading = readers.iter_mut().map(|reader| read(reader, CONNECTIONS));
        let reading = timeout(TIMEOUT, try_join_all(reading));
        let (sent, received) = tokio::join!(try_join_all(sending), reading);
        sent?;
        events += received.context("not every event arrived")??.len() * CONNECTIONS;
    }
    Ok(events as f64 / start.elapsed().as_secs_f64())
}

impl Delivery {
    /// Measures the creates and the events. The latencies of both begin at the planned time of the
    /// create.
    async fn measure(
        self,
        application: Application,
        users: Vec<String>,
    ) -> Result<(Measurement, Measurement)> {
        let mut text = TextGenerator::new(7);
        let messages = SECONDS * self.messages_per_s;
        // Each text begins with the number of its request, by which the readers recognise the
        // message.
        let requests = (0..messages)
            .map(|number| application.create_with(CHAT, &format!("{number} {}", text.sentence())));
        let model = LoadModel::Open(self.messages_per_s as f64);
        let load = Load {
            address: application.address,
            connections: CONNECTIONS,
            requests: Arc::new(requests.collect()),
            status: Some(201),
            until: Until::Count(messages),
            model,
        };
        let readers = open_all(&application, &users).await?;
        let reading = readers.into_iter().map(|mut reader| {
            let reading = tokio::spawn(async move { read(&mut reader, messages).await });
            async move { reading.await? }
        });
        let reading = timeout(TIMEOUT, try_join_all(reading));
        let (sent, received) = tokio::join!(generate(load), reading);
        let (sent, received) = (sent?, received.context("not every event arrived")??);
        let start = sent.start;

        let from = start + WARM_UP;
        let (mut latencies, mut end) = (Vec::new(), from);
        for (message, at) in received.into_iter().flatten() {
            let planned = model.planned_time(message, start);
            if let Some(planned) = planned.filter(|planned| *planned >= from) {
                latencies.push(at - planned);
                end = end.max(at);
            }
        }
        let events = latencies.len() as u64;
        Ok((sent, Measurement::new(start, events, latencies, end - from)))
    }
}

/// The next `count` messages, each with the time at which it arrived.
async fn read(stream: &mut EventStream, count: usize) -> Result<Vec<(usize, Instant)>> {
    let mut received = Vec::with_capacity(count);
    while received.len() < count {
        let message = stream.next_message().await?;
        let message = message.context("the server has ended a stream")?;
        received.push((message, Instant::now()));
    }
    Ok(received)
}

/// Opens 10,000 streams.
pub(crate) async fn open_streams(
    application: &Application,
    users: &[String],
) -> Result<Vec<EventStream>> {
    let users: Vec<String> = users.iter().cycle().take(STREAMS).cloned().collect();
    open_all(application, &users).await
}

/// Opens a stream for each of these tokens.
async fn open_all(application: &Application, users: &[String]) -> Result<Vec<EventStream>> {
    let opening = stream::iter(users).map(|user| EventStream::open(application, user, ""));
    opening.buffer_unordered(CONCURRENCY).try_collect().await
}

/// Reads until the server stops. Fails if one of the streams has ended earlier.
pub(crate) async fn read_to_end(streams: Vec<EventStream>) -> Result<Vec<EndedStream>> {
    let reading = try_join_all(streams.into_iter().map(EventStream::read_to_end));
    let ended = timeout(TIMEOUT, reading).await;
    ended.context("the server has not ended every stream")?
}

/// Measures the time until all streams have continued, on a server that has just started, and got a
/// message that they would have missed.
pub(crate) async fn resume(
    application: &Application,
    ended: &[EndedStream],
    results: &mut Results,
) -> Result<()> {
    let start = Instant::now();
    let mut connection = Connection::open(application.address).await?;
    let create = application.create_with(CHAT, "0 missed");
    connection.request(&create, 201).await?;
    let resuming = try_join_all(ended.iter().map(|stream| stream.resume(application)));
    let resumed = timeout(TIMEOUT, resuming).await;
    resumed.context("not every stream has continued")??;
    results.add("streams resumed", "s", start.elapsed().as_secs_f64());
    Ok(())
}
