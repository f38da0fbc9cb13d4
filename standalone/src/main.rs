//! `chat-standalone`: API, workers and embedded backends in one process, started by one command.
//!
//! Exit codes: 0 done, 1 failed, 2 the command line or a setting is wrong.

mod backup;
mod banner;
mod key_command;
mod keys;
mod lock;
mod run;

use clap::{Parser, Subcommand};
use process::settings::Standalone;
use std::path::PathBuf;
use std::process::ExitCode;

/// For many small objects in several threads, mimalloc uses less memory and time than the system
/// allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A durable, searchable, multi-tenant chat in one process. Its API is documented at /docs.
#[derive(Parser)]
#[command(name = "chat-standalone")]
struct Arguments {
    #[command(flatten)]
    settings: Standalone,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, PartialEq, Eq, Subcommand)]
enum Command {
    /// Start the chat (the default).
    Run,
    /// Copy the database to FILE and uploaded files to FILE.files, even while the chat runs.
    Backup {
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    /// Print the admin key that is kept in the data directory.
    AdminKey,
}

fn main() -> ExitCode {
    process::run(|Arguments { settings, command }| match command {
        Some(Command::Backup { file }) => process::print(&process::block_on(backup::backup(
            &settings.data_dir,
            &file,
        ))?),
        Some(Command::AdminKey) => process::print(&keys::show_admin_key(&settings)?),
        Some(Command::Run) | None => {
            process::start_logging(&settings.process)?;
            process::block_on(run::run(&settings))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_subcommand_the_chat_is_started() {
        for (arguments, expected) in [
            (&["chat-standalone"][..], Some(None)),
            (&["chat-standalone", "run"], Some(Some(Command::Run))),
            (&["chat-standalone", "backup"], None),
            (&["chat-standalone", "unknown"], None),
        ] {
            let parsed = Arguments::try_parse_from(arguments).ok();
            assert_eq!(parsed.map(|parsed| parsed.command), expected);
        }
    }
}
