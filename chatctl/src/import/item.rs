//! What the reader of any format passes to the import, and the channel that carries it.

use std::fmt;
use std::io;
use std::sync::Arc;
use tokio::sync::mpsc;

/// What the reader of a format finds.
#[derive(Debug)]
pub(crate) enum Item {
    /// Identifies the input, if its first line does not.
    Identity(Vec<u8>),
    Line(InputLine),
    /// Something that is not imported, or only in part.
    LeftOut {
        place: Place,
        what: String,
    },
}

/// A line of the format of `chatctl export`.
#[derive(Debug)]
pub(crate) struct InputLine {
    pub(crate) place: Place,
    /// Length in the input.
    pub(crate) bytes: u64,
    /// `Err`: why the line cannot be read.
    pub(crate) text: Result<Vec<u8>, String>,
}

/// Where something is in the input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Place {
    /// Set if the input consists of many JSON files.
    pub(crate) file: Option<Arc<str>>,
    /// The line, or the message in the file. Counts from 1; 0 means the whole file.
    pub(crate) line: u64,
}

impl Place {
    pub(crate) fn file(name: &str) -> Self {
        Self {
            file: Some(name.into()),
            line: 0,
        }
    }

    pub(crate) fn line(line: u64) -> Self {
        Self { file: None, line }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self { file: None, line } => write!(f, "line {line}"),
            Self {
                file: Some(file),
                line: 0,
            } => write!(f, "{file}"),
            Self {
                file: Some(file),
                line,
            } => write!(f, "{file}, message {line}"),
        }
    }
}

/// Passes items to the import. Its functions fail once the import has ended.
pub(crate) struct Sink(mpsc::Sender<io::Result<Item>>);

impl Sink {
    pub(super) fn new() -> (Self, mpsc::Receiver<io::Result<Item>>) {
        let (sender, receiver) = mpsc::channel(16);
        (Self(sender), receiver)
    }

    pub(crate) fn send(&self, item: Item) -> io::Result<()> {
        let sent = self.0.blocking_send(Ok(item));
        sent.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    /// `bytes`: how long the line was in the input.
    pub(crate) fn line(&self, place: Place, bytes: u64, text: Vec<u8>) -> io::Result<()> {
        self.send(Item::Line(InputLine {
            place,
            bytes,
            text: Ok(text),
        }))
    }

    pub(crate) fn refuse(&self, place: Place, bytes: u64, reason: String) -> io::Result<()> {
        self.send(Item::Line(InputLine {
            place,
            bytes,
            text: Err(reason),
        }))
    }

    pub(crate) fn leave_out(&self, place: Place, what: impl Into<String>) -> io::Result<()> {
        let what = what.into();
        self.send(Item::LeftOut { place, what })
    }

    /// Ends the import with `error`, unless it has ended already.
    pub(super) fn fail(self, error: io::Error) {
        let _ = self.0.blocking_send(Err(error));
    }
}

pub(super) fn too_long(limit: usize) -> String {
    format!("longer than {limit} bytes, which is the limit; shorten the line")
}
