//! The headers of dead letters: why a command became one, and where it came from. Pure.

use super::message::{Outgoing, as_count, read_integer, read_text, text};
use super::topology::DEAD_LETTERS;
use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable};

const REASON: &str = "reason";
const ERROR: &str = "error";
const ATTEMPTS: &str = "attempts";
const WORKER_VERSION: &str = "worker_version";
const SOURCE: &str = "source_queue";
/// Written by the broker when it dead-letters a message itself.
const BROKERS_SOURCE: &str = "x-first-death-queue";
const BROKERS_REASON: &str = "x-first-death-reason";
/// The maximum length of the error text in a dead letter, in bytes.
const MAX_ERROR_BYTES: usize = 1_000;

/// Why a delivery becomes a dead letter, and where it came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DeadLetterHeaders {
    pub(super) reason: String,
    /// Must not contain text that users wrote.
    pub(super) error: Option<String>,
    pub(super) source: Option<String>,
    pub(super) attempts: u32,
    pub(super) worker_version: Option<String>,
}

impl DeadLetterHeaders {
    /// For a dead letter that this program makes.
    pub(super) fn new(reason: &str, error: String, source: &str, attempts: u32) -> Self {
        Self {
            reason: reason.to_owned(),
            error: Some(error),
            source: Some(source.to_owned()),
            attempts,
            worker_version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        }
    }
}

/// A dead letter with this command.
pub(super) fn dead_letter(command: Vec<u8>, cause: &DeadLetterHeaders) -> Outgoing {
    let source = cause.source.as_deref().unwrap_or_default();
    let mut headers = FieldTable::default();
    let mut set = |name: &str, value: AMQPValue| {
        headers.insert(name.into(), value);
    };
    set(REASON, text(&cause.reason));
    set(SOURCE, text(source));
    set(ATTEMPTS, i64::from(cause.attempts).into());
    if let Some(error) = &cause.error {
        let end = error.floor_char_boundary(MAX_ERROR_BYTES);
        set(ERROR, text(&error[..end]));
    }
    if let Some(version) = &cause.worker_version {
        set(WORKER_VERSION, text(version));
    }
    let mut letter = Outgoing::new(DEAD_LETTERS, source, &[command]);
    letter.properties = letter.properties.with_headers(headers);
    letter
}

/// Reads the headers of a dead letter, also of one that the broker dead-lettered itself.
pub(super) fn cause(properties: &BasicProperties) -> DeadLetterHeaders {
    let read = |name| read_text(properties, name);
    let reason = read(REASON).or_else(|| {
        // A message reaches the broker's limit only if its workers keep ending without settling it.
        read(BROKERS_REASON).map(|reason| match reason.as_str() {
            "delivery_limit" => "crash".to_owned(),
            _ => reason,
        })
    });
    DeadLetterHeaders {
        reason: reason.unwrap_or_else(|| "unknown".to_owned()),
        error: read(ERROR),
        source: read(SOURCE).or_else(|| read(BROKERS_SOURCE)),
        attempts: read_integer(properties, ATTEMPTS).map_or(0, as_count),
        worker_version: read(WORKER_VERSION),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headers_of_a_dead_letter_are_read_back() {
        let headers = DeadLetterHeaders {
            reason: "refused".into(),
            error: Some("too long".into()),
            source: Some("chat.messages".into()),
            attempts: 3,
            worker_version: Some("1.2.3".into()),
        };
        let letter = dead_letter(b"command".to_vec(), &headers);
        assert_eq!(cause(&letter.properties), headers);
        assert_eq!(letter.body, b"command");
    }

    #[test]
    fn the_delivery_limit_of_the_broker_means_crash() {
        let mut headers = FieldTable::default();
        headers.insert(BROKERS_REASON.into(), text("delivery_limit"));
        headers.insert(BROKERS_SOURCE.into(), text("chat.suspect"));
        let cause = cause(&BasicProperties::default().with_headers(headers));
        assert_eq!(cause.reason, "crash");
        assert_eq!(cause.source.as_deref(), Some("chat.suspect"));
    }
}
