//! `chat-worker`: stores queued commands in MySQL, indexes messages in Elasticsearch, sends
//! webhooks, and maintains the system.
//!
//! Exit codes: 0 done, 1 failed, 2 the command line or a setting is wrong, 3 the schema is newer
//! than this program.

mod args;
mod audit;
mod copy;
mod dead_letters;
mod migrate;
mod queue_members;
mod reconcile;
mod reindex;
mod run;

use adapters::{Cluster, ClusterSettings, open_cluster};
use args::{Arguments, Command};
use model::endpoint::Servers;
use std::process::ExitCode;

/// For many small objects in several threads, mimalloc uses less memory and time than the system
/// allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Has no effect: a worker reserves no blocks, it only reads the last one handed out.
const NUMBER_BLOCK: u32 = 256;

fn main() -> ExitCode {
    process::run(|Arguments { settings, command }| {
        process::start_logging(&settings.process)?;
        let servers = settings.servers.endpoints()?;
        process::warn_of_plaintext(&settings.servers);
        process::block_on(async {
            match command {
                Command::Run { role } => run::run(&settings, &servers, role).await,
                Command::Topology(arguments) => {
                    run::topology(&identified(&servers, true).await?, arguments).await
                }
                Command::Migrate(arguments) => migrate::migrate(&servers, arguments).await,
                Command::Copy { file } => copy::copy(&servers, &file).await,
                Command::Reconcile(arguments) => {
                    reconcile::reconcile(
                        &cluster(&servers, false)?,
                        settings.deletion.lifetimes(),
                        arguments,
                    )
                    .await
                }
                Command::Audit(arguments) => {
                    audit::audit(&identified(&servers, false).await?, arguments).await
                }
                Command::Reindex => reindex::reindex(&identified(&servers, false).await?).await,
                Command::DeadLetters(command) => {
                    dead_letters::run(&identified(&servers, false).await?, command).await
                }
            }
        })
    })
}

/// For commands that end by themselves: they fail if the database does not tell the id of the
/// system.
async fn identified(servers: &Servers, declares: bool) -> model::error::Result<Cluster> {
    let cluster = cluster(servers, declares)?;
    cluster.store.system_id().await?;
    Ok(cluster)
}

/// Only `run` and `topology` declare queues, because that raises the number of partitions for good.
fn cluster(servers: &Servers, declares: bool) -> model::error::Result<Cluster> {
    open_cluster(
        servers,
        ClusterSettings {
            number_block: NUMBER_BLOCK,
            replicas: 1,
            declares,
        },
    )
}
