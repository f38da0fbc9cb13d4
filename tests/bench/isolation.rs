//! The latency of one application while another one sends all that it can.

use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::connection::{Connection, get_with, post};
use crate::load::{self, Load, LoadModel, Measurement};
use crate::results::Results;
use crate::standalone::Standalone;
use crate::text::TextGenerator;
use anyhow::Result;
use futures::future::try_join_all;
use serde_json::json;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const AGGRESSORS: [&str; 5] = [
    "short messages",
    "long messages",
    "large pages",
    "hard searches",
    "wrong keys",
];
const CONNECTIONS: usize = 256;
/// After a refusal. Without it, the load generator would take the processors from the server.
const PAUSE: Duration = Duration::from_millis(100);

/// Measures with keys and the default rate limits.
pub(crate) async fn measure(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    let settings = [
        ("CHAT_AUTH_MODE", "keys"),
        ("CHAT_ADMIN_KEY", ADMIN_KEY),
        ("CHAT_RATE_LIMIT", ""),
    ];
    for _ in 0..workload.rounds {
        for name in [None].into_iter().chain(AGGRESSORS.map(Some)) {
            let data = tempfile::tempdir_in(dir)?;
            let standalone = Standalone::start(&data.path().join("chat"), &settings, 1).await?;
            let (victim, address) = (&standalone.application, standalone.server.api);
            let attack = match name {
                Some(name) => Some(prepare(name, address).await?),
                None => None,
            };
            let measured = tokio::select! {
                measured = measure_victim(victim, workload) => measured?,
                Some(Err(error)) = repeat(address, attack) => return Err(error),
            };
            measured.record(&format!("beside {}", name.unwrap_or("nobody")), results);
        }
    }
    Ok(())
}

/// 200 requests per second: messages, pages and searches in turn.
async fn measure_victim(victim: &Application, workload: &Workload) -> Result<Measurement> {
    let messages = format!("{}/chats/1/messages", victim.path);
    let requests = vec![
        victim.create_with(1, "hello"),
        get_with(&format!("{messages}?limit=20"), &victim.key),
        get_with(&format!("{messages}/search?query=hello"), &victim.key),
    ];
    load::run(Load {
        address: victim.address,
        connections: 32,
        requests: Arc::new(requests),
        status: None,
        until: workload.timed(),
        model: LoadModel::Open(200.0),
    })
    .await
}

/// Creates the application of an aggressor, and returns the request that it repeats.
async fn prepare(name: &str, address: SocketAddr) -> Result<Vec<u8>> {
    let application = Application::create(address, ADMIN_KEY, 1).await?;
    let messages = format!("{}/chats/1/messages", application.path);
    let long = application.create_with(1, &"a ".repeat(5_000));
    let mut connection = Connection::open(address).await?;
    for _ in 0..100 {
        connection.request(&long, 201).await?;
    }
    let phrases = (49..=64).map(|words| vec!["a"; words].join("."));
    let query = phrases.collect::<Vec<_>>().join("+");
    Ok(match name {
        "short messages" => application.create_in(1, &mut TextGenerator::new(1)),
        "long messages" => long,
        "large pages" => get_with(&format!("{messages}?limit=100"), &application.key),
        "hard searches" => get_with(
            &format!("{messages}/search?query={query}"),
            &application.key,
        ),
        _ => post(&messages, "a guess", &json!({ "content": "hello" })),
    })
}

/// Returns only if there is no request, or if a connection fails.
async fn repeat(address: SocketAddr, request: Option<Vec<u8>>) -> Option<Result<Vec<()>>> {
    let request = request?;
    let client = async |_| {
        let mut connection = Connection::open(address).await?;
        loop {
            if connection.exchange(&request).await?.0 >= 400 {
                tokio::time::sleep(PAUSE).await;
            }
        }
    };
    Some(try_join_all((0..CONNECTIONS).map(client)).await)
}
