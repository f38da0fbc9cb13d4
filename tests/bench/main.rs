//! `make bench`, and with the feature `stack` also `make bench-stack`: measures ChatSystem against
//! baselines in the same run, and reports which targets are met.
//!
//! It is not a test: it fails if something does not work, not if something is slow. Load generator
//! and server share this machine; their data is below `target/bench` and is removed at the end.
//! Rounds of ChatSystem and of the baselines alternate. Only `isolation` has rate limits.

mod accept;
mod application;
mod bare;
mod baseline;
mod connection;
mod drain;
mod event_stream;
mod files;
mod footprint;
mod growth;
mod isolation;
mod live;
mod load;
mod machine;
mod messages;
mod plain;
mod report;
mod results;
mod row;
mod server;
#[cfg(feature = "stack")]
mod stack;
mod standalone;
mod targets;
mod text;
mod users;

use anyhow::{Context, Result};
use clap::{Parser, ValueEnum};
use report::Run;
use results::Results;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The allocator of the chat's programs, so that the baselines and the drain use the same one.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Above this share of the machine, other programs make the results unreliable.
const MAX_CPU_SHARE_OF_OTHERS: f64 = 0.1;

/// Measures ChatSystem against baselines in the same run.
#[derive(Parser)]
struct Args {
    /// Take a minute instead of about six, to see that everything works. The numbers mean little.
    #[arg(long)]
    quick: bool,
    /// Only these parts, separated by commas. By default all of them.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(clap::Subcommand)]
enum Command {
    /// The baseline's server, which the benchmark starts by itself.
    #[command(hide = true)]
    BareHandler,
    /// A cluster on real servers instead of one process.
    #[cfg(feature = "stack")]
    Stack(stack::StackArgs),
    /// The baseline of accepting on a cluster, which the benchmark starts by itself.
    #[cfg(feature = "stack")]
    #[command(hide = true)]
    UnsafeAccept(stack::UnsafeAccept),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Accepting and storing messages, compared with baselines, and the memory of a new system.
    Accept,
    /// Lists, reads, inserts and searches in a small and a large system.
    Growth,
    /// Events: their delay, their rate, and 10,000 streams.
    Live,
    /// The latency of one application beside another one that sends all that it can.
    Isolation,
    /// 100 uploads at once, and downloads.
    Files,
    /// Large inboxes, chats with many members, and many reactions at once.
    Users,
}

/// How much is measured, and for how long.
pub(crate) struct Workload {
    rounds: usize,
    /// Duration of the load that precedes each timed measurement.
    warm_up: Duration,
    measured: Duration,
    /// Rows inserted by drain and plain inserts.
    rows: usize,
    /// Messages of the small and the large system.
    small: u64,
    large: u64,
    /// Requests of each `RequestKind` in one round, sent one after the other.
    samples: u64,
    /// Pause before memory is measured.
    rest: Duration,
}

impl Workload {
    const FULL: Self = Self {
        rounds: 3,
        warm_up: Duration::from_secs(1),
        measured: Duration::from_secs(4),
        rows: 50_000,
        small: 10_000,
        large: 1_000_000,
        samples: 500,
        rest: Duration::from_secs(5),
    };
    const QUICK: Self = Self {
        rounds: 1,
        warm_up: Duration::from_millis(300),
        measured: Duration::from_secs(1),
        rows: 10_000,
        small: 10_000,
        large: 40_000,
        samples: 200,
        rest: Duration::from_secs(2),
    };
}

#[tokio::main]
async fn main() -> Result<()> {
    let Args {
        quick,
        only,
        command,
    } = Args::parse();
    match command {
        None => unless_interrupted(measure(quick, &only)).await,
        Some(Command::BareHandler) => bare::serve().await,
        #[cfg(feature = "stack")]
        Some(Command::Stack(args)) => unless_interrupted(stack::measure(args)).await,
        #[cfg(feature = "stack")]
        Some(Command::UnsafeAccept(baseline)) => baseline.serve().await,
    }
}

/// Fails on SIGINT or SIGTERM. It then drops `measuring`, which ends every process and removes the
/// data.
async fn unless_interrupted(measuring: impl Future<Output = Result<()>>) -> Result<()> {
    let stop = process::shutdown::on_signal()?;
    tokio::select! {
        measured = measuring => measured,
        () = stop.cancelled() => anyhow::bail!("interrupted"),
    }
}

async fn measure(quick: bool, only: &[Part]) -> Result<()> {
    let workload = if quick {
        Workload::QUICK
    } else {
        Workload::FULL
    };
    let data = tempfile::Builder::new()
        .prefix("data-")
        .tempdir_in(bench_dir()?)?;
    let other_programs = machine::OtherPrograms::start()?;
    let parts = if only.is_empty() {
        Part::value_variants()
    } else {
        only
    };
    let mut results = Results::default();
    for part in parts {
        eprintln!("{part:?}");
        match part {
            Part::Accept => compare(data.path(), &workload, &mut results).await?,
            Part::Growth => growth::measure(data.path(), &workload, &mut results).await?,
            Part::Live => live::measure(data.path(), &workload, &mut results).await?,
            Part::Files => files::measure_standalone(data.path(), &workload, &mut results).await?,
            Part::Users => users::measure_standalone(data.path(), &workload, &mut results).await?,
            Part::Isolation => isolation::measure(data.path(), &workload, &mut results).await?,
        }
    }
    let conditions = conditions(quick, other_programs.cpu_share()?);
    let run = Run::ended(workload.rounds, conditions);
    report::report("standalone", &run, targets::rows(&results), &results)
}

fn conditions(quick: bool, cpu_share_of_others: f64) -> String {
    let percent = cpu_share_of_others * 100.0;
    let mut conditions = format!("other programs used {percent:.0} % of the CPU");
    if cpu_share_of_others > MAX_CPU_SHARE_OF_OTHERS {
        conditions += ", so REPEAT THE BENCHMARK ON AN IDLE MACHINE";
    }
    if quick {
        conditions += "; a quick run, whose numbers mean little";
    }
    conditions
}

/// Measures the chat and its baselines in turn.
async fn compare(dir: &Path, workload: &Workload, results: &mut Results) -> Result<()> {
    for round in 1..=workload.rounds {
        eprintln!("round {round} of {}", workload.rounds);
        footprint::round(dir, workload, results).await?;
        drain::round(dir, workload, results).await?;
        accept::round(dir, workload, results).await?;
    }
    Ok(())
}

/// `target/bench`: on the disk of the repository, where a chat would keep its data too.
fn bench_dir() -> Result<PathBuf> {
    let program = std::env::current_exe()?;
    // target/<profile>/bench
    let target = program.ancestors().nth(2);
    let dir: &Path = target.context("the program is not in `target/<profile>`")?;
    let dir = dir.join("bench");
    std::fs::create_dir_all(&dir)?;
    Ok(dir)
}
