//! Opens the input of an import, recognizes its format, and reads it as lines of the format of
//! `chatctl export`.

use super::archive::Archive;
use super::item::{Item, Place, Sink, too_long};
use super::lines::{LONGEST_LINE, Lines, RawLine};
use super::{mattermost, slack};
use crate::error::{Error, Result};
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;
use tokio::sync::mpsc;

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
                sink.fail(error);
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
