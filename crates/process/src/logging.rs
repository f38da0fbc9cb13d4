//! Logging: to standard error, for people or as JSON, filtered by `CHAT_LOG`.
//!
//! Standard output is reserved for the output of commands. Log messages must never contain a token,
//! a key or text that a user wrote.

use crate::settings::LogFormat;
use std::io::IsTerminal;
use tracing_subscriber::EnvFilter;

/// Turns off a log target of the RabbitMQ client that prints returned messages, including text that
/// users wrote.
const NO_RETURNED_MESSAGES: &str = "lapin::returned_messages=off";

/// Starts logging for the whole process. Fails when `filter` is not valid or logging was started
/// before.
pub fn init(
    filter: &str,
    format: LogFormat,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let lines = tracing_subscriber::fmt()
        .with_env_filter(
            EnvFilter::builder()
                .parse(filter)?
                .add_directive(NO_RETURNED_MESSAGES.parse()?),
        )
        .with_writer(std::io::stderr);
    match format {
        // Colours are on by default, unless NO_COLOR (<https://no-color.org>) is set.
        LogFormat::Human if std::io::stderr().is_terminal() => lines.try_init(),
        LogFormat::Human => lines.with_ansi(false).try_init(),
        LogFormat::Json => lines.json().flatten_event(true).try_init(),
    }
}
