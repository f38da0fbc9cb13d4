//! `make bench-stack`: the chat as a cluster on real servers, and baselines on the same servers.
//!
//! Each part has its own database, virtual host, keys and indices. They are removed at its end,
//! even if it fails or is interrupted. The next run removes the data of a killed run.

mod accept;
mod broker;
mod drain;
mod fold;
mod growth;
mod idle;
mod journal;
mod live;
mod partitions;
mod publish;
mod rows;
mod steady;
mod system;
mod targets;
mod unprotected;
mod upkeep;
mod versions;

pub(crate) use unprotected::UnsafeAccept;

use crate::report::{Run, report};
use crate::results::Results;
use crate::{Workload, users};
use anyhow::Result;
use clap::ValueEnum;
use std::time::Instant;
use testkit::cluster::Role;

#[derive(clap::Args)]
pub(crate) struct StackArgs {
    /// Only these parts, separated by commas. By default all of them.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// Commands in the queue that is drained.
    #[arg(long, default_value_t = 200_000)]
    messages: u64,
    /// Messages of the large system.
    #[arg(long, default_value_t = 1_000_000)]
    rows: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Creating messages over HTTP, compared with an unsafe baseline.
    Accept,
    /// A tenant's message behind the backlog of another one.
    Backlog,
    /// A worker on a full queue, compared with a loop that only inserts.
    Drain,
    /// 100 uploads at once.
    Files,
    /// Folding the ledger into counts.
    Fold,
    /// Lists, reads, inserts and searches in a small and a large system.
    Growth,
    /// Memory with 10,000 idle connections.
    Idle,
    /// 2,000 messages per second, and the time until a search finds them.
    Indexing,
    /// Accepting and storing with the journal, compared with the same without it.
    Journal,
    /// Events: their delay, their rate, and 10,000 streams.
    Live,
    /// A pass over idle chats, and the purge of a long chat.
    Upkeep,
    /// Large inboxes, chats with many members, and many reactions at once.
    Users,
    /// Four workers compared with one, on a slow database.
    Workers,
}

pub(crate) async fn measure(args: StackArgs) -> Result<()> {
    let workload = Workload::FULL;
    let parts = if args.only.is_empty() {
        Part::value_variants()
    } else {
        &args.only
    };
    let start = Instant::now();
    let mut results = Results::default();
    let mut servers = String::new();
    for (index, part) in parts.iter().enumerate() {
        let start = Instant::now();
        progress(&format!("{part:?}, {} of {}", index + 1, parts.len()));
        servers = match part {
            Part::Accept => accept::measure(&workload, &mut results).await?,
            Part::Backlog => {
                partitions::measure_backlog(&workload, args.messages, &mut results).await?
            }
            Part::Upkeep => upkeep::measure(&workload, args.rows, &mut results).await?,
            Part::Users => {
                crate::machine::raise_file_limit()?;
                let system = system::System::start(users::SETTINGS).await?;
                users::measure(system.api()?, &workload, &mut results).await?;
                versions::versions(&system).await
            }
            Part::Files => {
                let system = system::System::start(users::SETTINGS).await?;
                let api = system
                    .cluster
                    .process_id(system.cluster.members(&[Role::Api])[0]);
                crate::files::measure_uploads(system.api()?, api, &workload, &mut results).await?;
                versions::versions(&system).await
            }
            Part::Workers => partitions::measure_workers(&workload, &mut results).await?,
            Part::Drain => drain::measure(&workload, args.messages, &mut results).await?,
            Part::Fold => fold::measure(&workload, &mut results).await?,
            Part::Growth => growth::measure(&workload, args.rows, &mut results).await?,
            Part::Idle => idle::measure(&workload, &mut results).await?,
            Part::Indexing => steady::measure(&workload, &mut results).await?,
            Part::Journal => journal::measure(&workload, args.messages, &mut results).await?,
            Part::Live => live::measure(&workload, &mut results).await?,
        };
        progress(&format!("{part:?} took {:.0?}", start.elapsed()));
    }
    progress(&format!("all of it took {:.0?}", start.elapsed()));
    let run = Run::ended(workload.rounds, servers);
    report("stack", &run, targets::rows(&results), &results)
}

fn progress(message: &str) {
    eprintln!("{message}");
}
