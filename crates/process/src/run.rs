//! How a program reads its command line, starts logging and traces, and exits.

use crate::command_line::{self, is_known};
use crate::settings::{InvalidSettings, Process, ServerSettings};
use anyhow::Context;
use clap::{Arg, ArgAction, Command, Parser};
use model::endpoint::Servers;
use model::error::Error;
use std::io::Write;
use std::net::SocketAddr;
use std::process::ExitCode;
use telemetry::traces;
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Builder;

/// Runs a program with its command line, which also has the subcommand `config`. The fields of `A`
/// with a variable are the settings.
pub fn run<A: Parser>(start: impl FnOnce(A) -> anyhow::Result<()>) -> ExitCode {
    let command = command::<A>();
    let result = run_command(&command, start);
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => report(command.get_name(), &error),
    }
}

fn run_command<A: Parser>(
    command: &Command,
    start: impl FnOnce(A) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let arguments: Vec<_> = std::env::args_os().collect();
    let matches = command_line::parse(command, &arguments)?;
    match matches.subcommand() {
        Some(("config", config)) if config.get_flag("markdown") => {
            print(&command_line::markdown(command))
        }
        Some(("config", _)) => print(&command_line::show(command, &matches)),
        _ => start(A::from_arg_matches(&matches)?),
    }
}

fn command<A: Parser>() -> Command {
    A::command()
        .version(env!("CARGO_PKG_VERSION"))
        .after_help(
            "Every setting is also an environment variable; flags override it. A default like $CHAT_ADMIN_KEY is \
             the variable that contains the secret itself.\n\
             Exit codes: 0 success, 1 failure, 2 invalid command line or setting.",
        )
        .max_term_width(100)
        .next_line_help(true)
        .disable_help_subcommand(true)
        // So that flags are accepted before and after a subcommand.
        .mut_args(|arg| arg.global(true))
        .subcommand(
            Command::new("config")
                .about("Print the effective settings, secrets masked")
                .arg(
                    Arg::new("markdown")
                        .long("markdown")
                        .action(ArgAction::SetTrue)
                        .hide(true),
                ),
        )
}

/// Starts logging with these settings, and warns about unknown environment variables whose names
/// start like those of settings.
#[expect(
    clippy::disallowed_methods,
    reason = "it looks for names that are not those of settings"
)]
pub fn start_logging(process: &Process) -> anyhow::Result<()> {
    crate::logging::init(&process.log, process.log_format).map_err(anyhow::Error::from_boxed)?;
    for (name, _) in std::env::vars_os() {
        let name = name.to_string_lossy();
        if name.starts_with("CHAT_") && !is_known(&name) {
            tracing::warn!("{name} is set, but no setting has this name; see --help");
        }
    }
    Ok(())
}

/// Runs a task on a multi-threaded runtime, then exports its traces.
pub fn block_on<T>(task: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run_on(Builder::new_multi_thread(), task)
}

/// Like `block_on`, but on one thread. For programs that compute little, because every thread takes
/// memory.
pub fn block_on_one_thread<T>(task: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run_on(Builder::new_current_thread(), task)
}

fn run_on<T>(
    mut runtime: Builder,
    task: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let runtime = runtime.enable_all().build()?;
    let result = runtime.block_on(task);
    runtime.block_on(traces::flush());
    // Dropping the runtime instead would wait for blocking tasks, however long they take.
    runtime.shutdown_background();
    result
}

/// Listens on `address`. Errors name `setting`, the variable that contains it.
pub fn bind(address: SocketAddr, setting: &str) -> anyhow::Result<TcpListener> {
    /// With tokio's 128, the kernel would drop everyone's new connections during one client's
    /// burst, and they would be tried again only after a second.
    const BACKLOG: u32 = 4_096;
    let listen = || {
        let socket = match address {
            SocketAddr::V4(_) => TcpSocket::new_v4()?,
            SocketAddr::V6(_) => TcpSocket::new_v6()?,
        };
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(BACKLOG)
    };
    listen()
        .with_context(|| format!("cannot listen on {address}; set {setting} to another address"))
}

/// Starts tracing if the settings name a collector. `sample` is the fraction (0 to 1) of requests
/// to trace among those whose caller does not decide it. Work that a traced request causes is
/// always traced. Must be called inside the task of `block_on`.
pub fn start_traces(program: &'static str, servers: &Servers, sample: f64) -> anyhow::Result<()> {
    match &servers.otlp {
        None => Ok(()),
        Some(_) if !traces::BUILT_IN => {
            tracing::warn!(
                "CHAT_OTLP_ENDPOINT is set, but this program was built without tracing (feature otlp)"
            );
            Ok(())
        }
        Some(collector) => {
            traces::start(program, collector, sample).context("cannot start tracing")
        }
    }
}

/// Logs a warning for each server that may be reached without TLS.
pub fn warn_of_plaintext(servers: &ServerSettings) {
    for server in &servers.tls_insecure {
        tracing::warn!(
            %server,
            "CHAT_TLS_INSECURE allows connections to this server without TLS: others on the network can read them"
        );
    }
}

/// Prints an error, and returns its exit code. clap's errors include the text of `--help`.
#[expect(clippy::print_stderr, reason = "there may be no log yet")]
fn report(program: &str, error: &anyhow::Error) -> ExitCode {
    if let Some(error) = error.downcast_ref::<InvalidSettings>() {
        // If standard output is closed, the text has no reader.
        error.print().ok();
        return ExitCode::from(if error.use_stderr() { 2 } else { 0 });
    }
    eprintln!("{program}: {}", message_with_causes(error));
    match error.downcast_ref() {
        Some(Error::SchemaTooNew { .. }) => ExitCode::from(3),
        _ => ExitCode::FAILURE,
    }
}

/// The error and its causes, without causes whose text the message already contains.
fn message_with_causes(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text.push_str(": ");
            text.push_str(&cause);
        }
    }
    text
}

/// Prints to standard output. Fails if its reader has closed it.
pub fn print(text: &str) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout();
    stdout.write_all(text.as_bytes())?;
    Ok(stdout.flush()?)
}

#[cfg(test)]
mod tests;
