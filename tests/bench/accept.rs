//! Accepting messages over HTTP, compared with a bare handler.

use crate::Workload;
use crate::application::{ADMIN_KEY, Application};
use crate::baseline::BaselineServer;
use crate::load::{Measurement, Until};
use crate::machine;
use crate::results::Results;
use crate::server::Settings;
use crate::standalone::Standalone;
use crate::text::TextGenerator;
use anyhow::Result;
use std::path::Path;

pub(crate) const CONNECTIONS: [usize; 3] = [1, 64, 256];
const CHATS: u64 = 16;
/// Prepared requests.
const REQUESTS: usize = 4_096;

/// Other settings, measured with 64 connections.
pub(crate) const VARIANTS: [(&str, Settings<'static>); 3] = [
    (
        "without access log",
        &[("CHAT_LOG", "info,tantivy=warn,chat::access=off")],
    ),
    ("with rate limits", &[("CHAT_RATE_LIMIT", "key=100000/s")]),
    (
        "with keys",
        &[("CHAT_AUTH_MODE", "keys"), ("CHAT_ADMIN_KEY", ADMIN_KEY)],
    ),
];

/// Measures each variant once, on a new data directory.
pub(crate) async fn round(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    let bare = BaselineServer::start("bare-handler", [])?;
    for connections in CONNECTIONS {
        measure_bare(&bare, connections, workload, results).await?;
        let name = format!("accept {connections}");
        measure(dir, &[], connections, &name, workload, results).await?;
    }
    for (variant, settings) in VARIANTS {
        let name = format!("accept 64 {variant}");
        measure(dir, settings, 64, &name, workload, results).await?;
    }
    Ok(())
}

async fn measure(
    dir: &Path,
    settings: Settings<'_>,
    connections: usize,
    name: &str,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let data = tempfile::tempdir_in(dir)?;
    let mut standalone = Standalone::start(&data.path().join("chat"), settings, CHATS).await?;
    let requests = standalone
        .application
        .creates(REQUESTS, &mut TextGenerator::new(1));
    let before = standalone.cpu_seconds()?;
    let measured = standalone
        .create_all(connections, &requests, workload.timed())
        .await?;
    let cpu = standalone.cpu_seconds()? - before;
    record(name, &measured, cpu, results);
    Ok(())
}

async fn measure_bare(
    bare: &BaselineServer,
    connections: usize,
    workload: &Workload,
    results: &mut Results,
) -> Result<()> {
    let application = Application::nonexistent(bare.address, 1);
    let requests = application.creates(REQUESTS, &mut TextGenerator::new(1));
    let before = machine::cpu_seconds(bare.id())?;
    let until = workload.timed();
    let measured = application.load(connections, &requests, 201, until).await?;
    let cpu = machine::cpu_seconds(bare.id())? - before;
    record(&format!("bare {connections}"), &measured, cpu, results);
    Ok(())
}

/// Records the rate, the latencies, and the server's processor time per response.
pub(crate) fn record(name: &str, measured: &Measurement, cpu_seconds: f64, results: &mut Results) {
    measured.record(name, results);
    let cpu_us = cpu_seconds * 1e6 / measured.responses as f64;
    results.add(&format!("{name} cpu"), "us", cpu_us);
}

impl Workload {
    pub(crate) fn timed(&self) -> Until {
        Until::Time {
            warm_up: self.warm_up,
            measured: self.measured,
        }
    }
}
