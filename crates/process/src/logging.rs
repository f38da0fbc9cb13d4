//! Logging: to standard error, for people or as JSON, filtered by `CHAT_LOG`.
//!
//! Standard output is reserved for the output of commands. Log messages must never contain a token,
//! a key or text that a user wrote.

use crate::settings::LogFormat;
use parking_lot::Mutex;
use std::io::{self, IsTerminal, Write};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tracing::Metadata;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

/// The target of the line that each request gets.
pub const ACCESS_LOG: &str = "chat::access";
/// How long such a line waits for others, with which it shares a write.
const MAX_DELAY: Duration = Duration::from_millis(10);
const MAX_WAITING_BYTES: usize = 32 * 1024;

/// Turns off a log target of the RabbitMQ client that prints returned messages, including text that
/// users wrote.
const NO_RETURNED_MESSAGES: &str = "lapin::returned_messages=off";
/// Turns off that client's errors for channels that the broker closes. It also closes one to say
/// that a queue does not exist, which can be the expected answer. Callers log what is an error.
const NO_CLOSED_CHANNELS: &str = "lapin::channel[{method}]=off";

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
                .add_directive(NO_RETURNED_MESSAGES.parse()?)
                .add_directive(NO_CLOSED_CHANNELS.parse()?),
        )
        .with_writer(Log::to(io::stderr()));
    match format {
        // Colours are on by default, unless NO_COLOR (<https://no-color.org>) is set.
        LogFormat::Human if io::stderr().is_terminal() => lines.try_init(),
        LogFormat::Human => lines.with_ansi(false).try_init(),
        LogFormat::Json => lines.json().flatten_event(true).try_init(),
    }
}

/// Writes lines in their order. Only those of the access log wait.
struct Log<W>(Arc<Mutex<Output<W>>>);

struct Output<W> {
    writer: W,
    waiting: Vec<u8>,
}

struct Line<'a, W> {
    log: &'a Log<W>,
    may_wait: bool,
}

/// Also writes the waiting lines if the runtime ends first.
struct FlushOnDrop<W: Write>(Arc<Mutex<Output<W>>>);

impl<W> Log<W> {
    fn to(writer: W) -> Self {
        let waiting = Vec::new();
        Self(Arc::new(Mutex::new(Output { writer, waiting })))
    }
}

impl<W: Write> Output<W> {
    fn flush(&mut self) -> io::Result<()> {
        let written = self.writer.write_all(&self.waiting);
        self.waiting.clear();
        written
    }
}

impl<'a, W: Write + Send + 'static> MakeWriter<'a> for Log<W> {
    type Writer = Line<'a, W>;

    fn make_writer(&'a self) -> Line<'a, W> {
        Line {
            log: self,
            may_wait: false,
        }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Line<'a, W> {
        Line {
            log: self,
            may_wait: event.target() == ACCESS_LOG,
        }
    }
}

impl<W: Write + Send + 'static> Write for Line<'_, W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut output = self.log.0.lock();
        let is_first = output.waiting.is_empty();
        output.waiting.extend_from_slice(line);
        if !self.may_wait || output.waiting.len() >= MAX_WAITING_BYTES {
            output.flush()?;
        } else if is_first {
            drop(output);
            let flush = FlushOnDrop(self.log.0.clone());
            if let Ok(runtime) = Handle::try_current() {
                runtime.spawn(async move {
                    tokio::time::sleep(MAX_DELAY).await;
                    drop(flush);
                });
            }
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.log.0.lock().flush()
    }
}

impl<W: Write> Drop for FlushOnDrop<W> {
    fn drop(&mut self) {
        // There is no other place to report that the log cannot be written.
        let _ = self.0.lock().flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_the_access_log_waits_only_until_its_delay_another_line_or_the_end() {
        let log = Log::to(Vec::new());
        let write = |text: &str, may_wait| {
            let mut line = Line {
                log: &log,
                may_wait,
            };
            line.write_all(text.as_bytes()).unwrap();
            String::from_utf8(log.0.lock().writer.clone()).unwrap()
        };
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            assert_eq!(write("a", true), "");
            tokio::time::sleep(2 * MAX_DELAY).await;
            assert_eq!(write("b", true), "a");
            assert_eq!(write("C", false), "abC");
            assert_eq!(write("d", true), "abC");
        });
        drop(runtime);
        assert_eq!(log.0.lock().writer, b"abCd");
    }
}
