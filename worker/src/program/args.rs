//! The command line of `chat-worker`.

use clap::builder::TypedValueParser;
use clap::{Args, Parser, Subcommand, ValueEnum, value_parser};
use model::command::Queue;
use model::{Millis, SystemId};
use process::settings::Worker;
use std::path::PathBuf;
use std::time::Duration;

/// Stores and indexes what chat-api accepted, and maintains the system: tables, topology, counts,
/// gaps, search index and dead letters.
#[derive(Debug, Parser)]
#[command(name = "chat-worker")]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) settings: Worker,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Consume queues and send webhooks until a stop signal.
    Run {
        /// Queues to consume, or webhooks to send changes to them; messages includes unrouted and
        /// suspect commands.
        #[arg(long, default_value = "all")]
        role: Role,
    },
    /// Create or update the tables; concurrent runs are safe.
    #[command(after_help = "Exit code 3: the schema is newer than this program.")]
    Migrate(MigrateArguments),
    /// Copy all data of chat-standalone into a database that has tables but no applications.
    Copy {
        /// The chat.db in the data directory of a chat-standalone that is stopped, or a backup.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Declare exchanges and queues, create an empty search index.
    Topology(TopologyArguments),
    /// Fold counts, remove deleted, erased and expired data, and explain gaps. A long purge takes
    /// several passes.
    Reconcile(ReconcileArguments),
    /// Recount chats and messages, and compare the search index and the bucket with the database;
    /// exit code 1 if anything differs.
    Audit(AuditArguments),
    /// Build a new search index next to the old one, verify that it equals the database, and swap
    /// them. Resumes an interrupted run.
    Reindex,
    /// Dead letters: commands no worker could process.
    #[command(subcommand, name = "dlq")]
    DeadLetters(DeadLetterCommand),
}

/// What a worker does.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Role {
    Chats,
    Messages,
    Indexing,
    Webhooks,
    All,
}

impl Role {
    pub(crate) fn queues(self) -> &'static [Queue] {
        match self {
            Self::Chats => &[Queue::Chats],
            Self::Messages => &[Queue::Messages],
            Self::Indexing => &[Queue::Indexing, Queue::BulkIndexing],
            Self::Webhooks => &[],
            Self::All => &Queue::ALL,
        }
    }

    pub(crate) fn sends_webhooks(self) -> bool {
        matches!(self, Self::Webhooks | Self::All)
    }
}

#[derive(Args, Debug)]
pub(crate) struct MigrateArguments {
    /// Use after restoring the database without the journal, before any API starts: numbers
    /// continue far above those in the copy.
    #[arg(long)]
    pub(crate) after_restore: bool,
    /// Never replay what was accepted after TIME, such as 2026-01-02T03:04:05Z. Use it before any
    /// worker starts. Deletes this system's data in Redis and its search index.
    #[arg(long, value_name = "TIME", requires = "after_restore", value_parser = time)]
    pub(crate) replay_until: Option<Millis>,
    /// Record which system uses the database, and fail if another one does.
    #[arg(long, value_name = "NAMESPACE/NAME")]
    pub(crate) owner: Option<String>,
    /// Take over the database of another owner.
    #[arg(long, requires = "owner")]
    pub(crate) adopt: bool,
    /// Only for a copy of a database: make it a system of its own, and disable its webhooks.
    #[arg(long, conflicts_with = "after_restore")]
    pub(crate) new_system_id: bool,
}

#[derive(Args, Debug)]
pub(crate) struct TopologyArguments {
    /// Take over the virtual host of this system, whose database is lost for good.
    #[arg(long, value_name = "SYSTEM_ID")]
    pub(crate) take_over_from: Option<SystemId>,
}

#[derive(Args, Debug)]
pub(crate) struct ReconcileArguments {
    /// Repeat after SECONDS, until a stop signal.
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(1..=86_400).map(Duration::from_secs))]
    pub(crate) every: Option<Duration>,
    /// Print the metrics of the pass.
    #[arg(long)]
    pub(crate) metrics: bool,
}

#[derive(Args, Debug)]
pub(crate) struct AuditArguments {
    /// Fix differences.
    #[arg(long)]
    pub(crate) repair: bool,
    /// Print JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DeadLetterCommand {
    /// List them.
    Ls {
        /// Print JSON instead of a table.
        #[arg(long)]
        json: bool,
    },
    /// Print one with its body.
    Show {
        /// Id of the dead letter, from `ls`.
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Publish again to the original queue; safe to repeat.
    Redrive(Selection),
    /// Delete forever.
    Drop(Selection),
}

#[derive(Args, Debug)]
#[group(required = true, multiple = false)]
pub(crate) struct Selection {
    /// Id of the dead letter, from `ls`; or use --all.
    #[arg(value_name = "ID")]
    pub(crate) id: Option<String>,
    /// All current dead letters.
    #[arg(long)]
    pub(crate) all: bool,
}

fn time(text: &str) -> Result<Millis, &'static str> {
    Millis::parse_rfc3339(text).ok_or("write a time with its zone, such as 2026-01-02T03:04:05Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Option<Command> {
        let arguments = [&["chat-worker"], arguments].concat();
        let parsed = Arguments::try_parse_from(arguments).ok()?;
        Some(parsed.command)
    }

    #[test]
    fn runbooks_name_only_existing_commands() {
        let commands = <Arguments as clap::CommandFactory>::command();
        let runbooks = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/runbooks");
        for page in std::fs::read_dir(runbooks).unwrap() {
            let page = page.unwrap().path();
            let text = std::fs::read_to_string(&page).unwrap();
            for after in text.split("chat-worker ").skip(1) {
                let word = after.split(|c: char| !c.is_ascii_lowercase()).next();
                let command = word.and_then(|word| commands.find_subcommand(word));
                assert!(command.is_some(), "{page:?}: {word:?} is no command");
            }
        }
    }

    #[test]
    fn a_role_selects_its_queues() {
        let (all, indexing) = (&Queue::ALL, &[Queue::Indexing, Queue::BulkIndexing]);
        for (arguments, queues, sends_webhooks) in [
            (&["run", "--role", "chats"][..], &[Queue::Chats][..], false),
            (&["run", "--role", "indexing"], indexing, false),
            (&["run", "--role", "webhooks"], &[], true),
            (&["run"], all, true),
        ] {
            let Some(Command::Run { role }) = parse(arguments) else {
                panic!("{arguments:?}")
            };
            assert_eq!(
                (role.queues(), role.sends_webhooks()),
                (queues, sends_webhooks)
            );
        }
        assert!(parse(&["run", "--role", "unknown"]).is_none());
    }

    #[test]
    fn dead_letters_are_selected_by_id_or_with_all() {
        for (arguments, id) in [(["redrive", "7"], Some("7")), (["redrive", "--all"], None)] {
            let parsed = parse(&["dlq", arguments[0], arguments[1]]);
            let Some(Command::DeadLetters(DeadLetterCommand::Redrive(selection))) = parsed else {
                panic!("{parsed:?}")
            };
            assert_eq!(selection.id.as_deref(), id);
        }
        for invalid in [
            &["dlq", "redrive"][..],
            &["dlq", "drop", "7", "--all"],
            &["dlq"],
            &[],
        ] {
            assert!(parse(invalid).is_none(), "{invalid:?}");
        }
    }

    #[test]
    fn reconcile_can_repeat_at_an_interval() {
        let parsed = parse(&["reconcile", "--every", "5", "--metrics"]);
        let Some(Command::Reconcile(reconcile)) = parsed else {
            panic!("{parsed:?}")
        };
        let every = Some(Duration::from_secs(5));
        assert_eq!((reconcile.every, reconcile.metrics), (every, true));
        assert!(parse(&["reconcile", "--every", "0"]).is_none());
    }

    #[test]
    fn only_with_an_owner_a_database_can_be_adopted() {
        assert!(parse(&["migrate", "--owner", "space/acme", "--adopt"]).is_some());
        assert!(parse(&["migrate", "--adopt"]).is_none());
    }
}
