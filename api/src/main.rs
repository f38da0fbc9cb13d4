//! `chat-api`: the HTTP API on MySQL, Redis, RabbitMQ and Elasticsearch. Any number of replicas can
//! serve one system.
//!
//! It can be started before its servers: it listens immediately, becomes ready once the servers it
//! needs respond, and recovers by itself when a server was unavailable.
//!
//! Exit codes: 0 success, 1 failure, 2 invalid command line or setting.

use adapters::{ClusterSettings, open_cluster};
use anyhow::{Context, Result};
use api::ApiSettings;
use clap::Parser;
use ops::Ops;
use process::settings::Api;
use process::{AdminServer, ServeLimits, bind, shutdown};
use std::process::ExitCode;
use std::time::Duration;

/// For many small objects in several threads, mimalloc uses less memory and time than the system
/// allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// How long shutdown may take after the stop signal.
const STOP_TIMEOUT: Duration = Duration::from_secs(25);
/// The HTTP API of a chat on MySQL, Redis, RabbitMQ and Elasticsearch. Its documentation is at
/// /docs.
#[derive(Parser)]
#[command(name = "chat-api")]
struct Arguments {
    #[command(flatten)]
    settings: Api,
}

fn main() -> ExitCode {
    process::run(|Arguments { settings }| {
        process::start_logging(&settings.process)?;
        process::block_on(run(&settings))
    })
}

/// Serves requests until a stop signal, then shuts down.
async fn run(settings: &Api) -> Result<()> {
    let servers = settings.servers.endpoints()?;
    let serving = process::fit_to_open_files(&settings.serving);
    let api_settings = ApiSettings::new(&serving, settings.page, &settings.webhooks)?;
    let stop = shutdown::on_signal().context("cannot wait for signals")?;
    let api = bind(settings.serving.listen, "CHAT_LISTEN")?;
    let admin = bind(settings.process.admin_listen, "CHAT_ADMIN_LISTEN")?;
    process::warn_of_plaintext(&settings.servers);
    process::start_traces("chat-api", &servers, settings.otlp_sample)?;
    let cluster = open_cluster(
        &servers,
        ClusterSettings {
            number_block: settings.serving.number_block,
            replicas: settings.expected_replicas,
            declares: false,
        },
    )?;
    tracing::info!(api = %api.local_addr()?, admin = %admin.local_addr()?, "listening");
    let health = cluster.health_of_api();
    let admin = AdminServer::start(admin, health);
    let router = api::router(
        Ops::new(cluster.ports.clone()),
        cluster.limiter.clone(),
        api_settings,
    );
    let limits = ServeLimits::from(&serving);
    let api_server = tokio::spawn(process::serve(api, router, limits, stop.clone()));

    cluster.stopped(&stop).await;
    let shutdown = async {
        api_server.await.context("the API server panicked")?;
        cluster.close().await.context("cannot close connections")
    };
    let consequence = "all accepted commands are in the queue";
    let stopped = admin.stop_after(shutdown, STOP_TIMEOUT, consequence).await;
    cluster.identity().check_unchanged()?;
    stopped
}
