//! Opens the input of an import, recognizes its format, and reads it as lines of the format of `chatctl export`.

use super::archive::Archive;
use super::lines::{LONGEST_LINE, Lines, RawLine};
use super::{mattermost, slack};
use crate::error::{Error, Result};
use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;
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
}

/// An open input.
pub(crate) struct Input {
    format: Format,
    /// In bytes, if it is known.
    pub(crate) length: Option<u64>,
}

enum Format {
    /// The format of `chatctl export`.
    Lines(Box<dyn Read + Send>),
    /// With the folder inside the archive that contains the export.
    Slack(Archive, String),
    /// With the name of the file inside the archive.
    Mattermost(Archive, String),
}

impl Input {
    /// Opens a file or a folder; `-` is standard input.
    pub(crate) fn open(path: &str) -> Result<Self> {
        if path == "-" {
            return Ok(Self::lines(io::stdin(), None));
        }
        let failed = |error| Error::io(path, error);
        let metadata = fs::metadata(path).map_err(failed)?;
        if metadata.is_dir() {
            let archive = Archive::of_folder(Path::new(path)).map_err(failed)?;
            return Self::of_archive(path, archive);
        }
        let mut file = File::open(path).map_err(failed)?;
        if !metadata.is_file() {
            return Ok(Self::lines(file, None));
        }
        let mut start = Vec::new();
        let read = file
            .by_ref()
            .take(mattermost::START)
            .read_to_end(&mut start);
        read.and_then(|_| file.rewind()).map_err(failed)?;
        if start.starts_with(b"PK\x03\x04") {
            let archive = Archive::of_zip(file).map_err(failed)?;
            return Self::of_archive(path, archive);
        }
        if mattermost::is_start(&start) {
            let (archive, name) = Archive::of_file(Path::new(path), metadata.len());
            return Ok(Self {
                format: Format::Mattermost(archive, name),
                length: None,
            });
        }
        Ok(Self::lines(file, Some(metadata.len())))
    }

    fn lines(input: impl Read + Send + 'static, length: Option<u64>) -> Self {
        Self {
            format: Format::Lines(Box::new(input)),
            length,
        }
    }

    fn of_archive(path: &str, mut archive: Archive) -> Result<Self> {
        let format = if let Some(root) = slack::root(&archive) {
            Format::Slack(archive, root)
        } else if let Some(name) = mattermost::file(&mut archive) {
            Format::Mattermost(archive, name)
        } else {
            return Err(Error::Usage(format!(
                "{path} contains neither a Slack export (channels.json) nor one of Mattermost (import.jsonl); name one of \
                 these, or a JSON Lines file"
            )));
        };
        Ok(Self {
            format,
            length: None,
        })
    }

    /// Reads on a separate thread, because a read from a terminal or a pipe can block forever.
    pub(crate) fn read(self) -> mpsc::Receiver<io::Result<Item>> {
        let (sink, receiver) = Sink::new();
        std::thread::spawn(move || {
            let read = match self.format {
                Format::Lines(input) => read_lines(input, &sink),
                Format::Slack(archive, root) => slack::read(archive, &root, &sink),
                Format::Mattermost(archive, name) => mattermost::read(archive, &name, &sink),
            };
            if let Err(error) = read {
                // Fails if the import has ended, which is then the cause of the error.
                let _ = sink.0.blocking_send(Err(error));
            }
        });
        receiver
    }
}

fn read_lines(input: impl Read, sink: &Sink) -> io::Result<()> {
    for line in Lines::new(BufReader::with_capacity(1 << 16, input)) {
        let RawLine {
            number,
            bytes,
            text,
        } = line?;
        let place = Place::line(number);
        if number == 1 && text.as_deref().is_some_and(mattermost::is_start) {
            return Err(io::Error::other(
                "a Mattermost export has to be read several times; write it to a file and name that",
            ));
        }
        match text {
            Some(text) => sink.line(place, bytes, text)?,
            None => sink.refuse(place, bytes, too_long(LONGEST_LINE))?,
        }
    }
    Ok(())
}

pub(super) fn too_long(limit: usize) -> String {
    format!("longer than {limit} bytes, which is the limit; shorten the line")
}
