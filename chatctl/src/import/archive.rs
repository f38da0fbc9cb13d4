//! The files of an export, in a folder or in a zip file.
//!
//! Nothing is unpacked to disk. Names from a zip file are never used as paths.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};
use zip::ZipArchive;

/// Longest file that is read at once, in bytes.
const LONGEST_FILE: u64 = 128 << 20;
/// A file in a zip file may be this many times longer than it is compressed. Text reaches about 30.
const MAX_COMPRESSION: u64 = 200;
/// Up to this length, `MAX_COMPRESSION` does not matter.
const SMALL_FILE: u64 = 1 << 16;

#[derive(Debug)]
pub(crate) struct Archive {
    /// By name, such as `general/2026-01-02.json`.
    files: BTreeMap<String, Entry>,
    container: Container,
}

#[derive(Debug)]
struct Entry {
    bytes: u64,
    /// The position in a zip file.
    index: usize,
}

#[derive(Debug)]
enum Container {
    Folder(PathBuf),
    Zip(ZipArchive<BufReader<File>>),
}

impl Archive {
    /// The files of a folder and of the two levels of folders in it. Links are not followed. Hidden
    /// files are skipped: file managers add some, such as `.DS_Store`, and with another `identity`
    /// the export would be imported again.
    pub(crate) fn of_folder(path: &Path) -> io::Result<Self> {
        let mut files = BTreeMap::new();
        let mut folders = vec![String::new()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(path.join(&folder))? {
                let entry = entry?;
                let kind = entry.file_type()?;
                let Ok(name) = entry.file_name().into_string() else {
                    continue;
                };
                if name.starts_with('.') {
                    continue;
                }
                let name = format!("{folder}{name}");
                if kind.is_file() {
                    let bytes = entry.metadata()?.len();
                    files.insert(name, Entry { bytes, index: 0 });
                } else if kind.is_dir() && folder.matches('/').count() < 2 {
                    folders.push(name + "/");
                }
            }
        }
        Ok(Self {
            files,
            container: Container::Folder(path.to_owned()),
        })
    }

    pub(crate) fn of_zip(file: File) -> io::Result<Self> {
        let mut zip = ZipArchive::new(BufReader::new(file))?;
        // Files that share their compressed data could make a small archive enormous.
        if zip.has_overlapping_files()? {
            return Err(invalid("its files overlap; create the archive again"));
        }
        let mut files = BTreeMap::new();
        for index in 0..zip.len() {
            let file = zip.by_index_data(index)?;
            if file.is_file() {
                let name = String::from_utf8_lossy(file.name_raw()).into_owned();
                let bytes = file.size();
                files.insert(name, Entry { bytes, index });
            }
        }
        Ok(Self {
            files,
            container: Container::Zip(zip),
        })
    }

    /// A single file, and its name in the archive.
    pub(crate) fn of_file(path: &Path, bytes: u64) -> (Self, String) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let archive = Self {
            files: BTreeMap::from([(name.clone().into_owned(), Entry { bytes, index: 0 })]),
            container: Container::Folder(path.parent().unwrap_or(Path::new("")).to_owned()),
        };
        (archive, name.into_owned())
    }

    /// Sorted.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str)
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.files.contains_key(name)
    }

    /// Names and lengths of all files. Another export differs in at least one of them.
    pub(crate) fn identity(&self) -> Vec<u8> {
        let lines = self
            .files
            .iter()
            .map(|(name, file)| format!("{name} {}\n", file.bytes));
        lines.collect::<String>().into_bytes()
    }

    /// Fails while reading if the file is a zip bomb.
    pub(crate) fn open(&mut self, name: &str) -> io::Result<Box<dyn Read + '_>> {
        let entry = self.files.get(name).ok_or(ErrorKind::NotFound)?;
        match &mut self.container {
            Container::Folder(path) => Ok(Box::new(File::open(path.join(name))?)),
            Container::Zip(zip) => {
                let input = zip.by_index(entry.index)?;
                let remaining = input
                    .compressed_size()
                    .saturating_mul(MAX_COMPRESSION)
                    .max(SMALL_FILE);
                Ok(Box::new(Limited { input, remaining }))
            }
        }
    }

    /// Reads a whole file.
    pub(crate) fn read(&mut self, name: &str) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        let mut input = self.open(name)?.take(LONGEST_FILE + 1);
        input.read_to_end(&mut text)?;
        if text.len() as u64 > LONGEST_FILE {
            return Err(invalid("longer than 128 MiB; split the file"));
        }
        Ok(text)
    }
}

/// Fails instead of returning more than `remaining` bytes.
struct Limited<R> {
    input: R,
    remaining: u64,
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.input.read(buffer)?;
        let remaining = self.remaining.checked_sub(length as u64);
        self.remaining = remaining.ok_or_else(|| {
            invalid("compressed more than 200 times, as no conversation is; check the archive")
        })?;
        Ok(length)
    }
}

fn invalid(reason: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use zip::ZipWriter;
    use zip::write::SimpleFileOptions;

    fn archive(files: &[(&str, &[u8])]) -> Archive {
        let mut zip = ZipWriter::new(tempfile::tempfile().unwrap());
        for (name, content) in files {
            zip.start_file(*name, SimpleFileOptions::default()).unwrap();
            zip.write_all(content).unwrap();
        }
        Archive::of_zip(zip.finish().unwrap()).unwrap()
    }

    #[test]
    fn a_hidden_file_does_not_change_the_identity_of_a_folder() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("general")).unwrap();
        let write = |name: &str| fs::write(folder.path().join(name), "[]").unwrap();
        let identity = || Archive::of_folder(folder.path()).unwrap().identity();
        write("channels.json");
        write("general/2026-01-02.json");
        let before = identity();
        assert_eq!(before, b"channels.json 2\ngeneral/2026-01-02.json 2\n");
        write(".DS_Store");
        write("general/.DS_Store");
        assert_eq!(identity(), before);
    }

    #[test]
    fn a_zip_bomb_fails_before_it_takes_memory() {
        let spaces = vec![b' '; 4 << 20];
        let mut archive = archive(&[("bomb.json", &spaces[..]), ("ok.json", &b"[]"[..])]);
        let error = archive.read("bomb.json").unwrap_err().to_string();
        assert!(
            error.starts_with("compressed more than 200 times"),
            "{error}"
        );
        assert_eq!(archive.read("ok.json").unwrap(), b"[]");
    }

    #[test]
    fn a_name_that_leaves_the_archive_is_only_a_name() {
        let names = ["../../etc/passwd", "/etc/passwd"];
        let mut archive = archive(&names.map(|name| (name, &b"inside"[..])));
        for name in names {
            assert_eq!(archive.read(name).unwrap(), b"inside");
        }
    }
}
