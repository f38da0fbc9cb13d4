//! Splits the input into lines. Memory use is limited, however long a line is.
//!
//! A line ends with LF or CRLF. A byte order mark before the first line is dropped. Only the length
//! is kept of a line that is longer than the limit.

use std::io::{self, BufRead};

/// Longest line in bytes, without its end.
pub(crate) const LONGEST_LINE: usize = 1 << 20;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RawLine {
    /// Counts from 1.
    pub(crate) number: u64,
    /// Length in the input, including the line end.
    pub(crate) bytes: u64,
    /// The text without line end; `None` if it was too long.
    pub(crate) text: Option<Vec<u8>>,
}

pub(crate) struct Lines<R> {
    input: R,
    number: u64,
    longest: usize,
}

impl<R: BufRead> Lines<R> {
    pub(crate) fn new(input: R) -> Self {
        Self {
            input,
            number: 0,
            longest: LONGEST_LINE,
        }
    }

    /// Accepts lines of up to `longest` bytes.
    pub(crate) fn with_longest(input: R, longest: usize) -> Self {
        Self {
            longest,
            ..Self::new(input)
        }
    }

    fn read(&mut self) -> io::Result<Option<RawLine>> {
        let mut text = Vec::new();
        let mut bytes = 0;
        loop {
            let chunk = match self.input.fill_buf() {
                Ok(chunk) => chunk,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            let end = chunk.iter().position(|&byte| byte == b'\n');
            let length = end.map_or(chunk.len(), |end| end + 1);
            // Keep at most the longest line, a byte order mark, CR and LF. A line with more than
            // that is too long anyway.
            let remaining = (self.longest + 5).saturating_sub(text.len());
            text.extend_from_slice(&chunk[..length.min(remaining)]);
            let at_end = length == 0;
            self.input.consume(length);
            bytes += length as u64;
            if end.is_some() || at_end {
                break;
            }
        }
        if bytes == 0 {
            return Ok(None);
        }
        self.number += 1;
        let text = strip_line_end(&text, self.number == 1);
        let fits = text.len() <= self.longest;
        Ok(Some(RawLine {
            number: self.number,
            bytes,
            text: fits.then(|| text.to_vec()),
        }))
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = io::Result<RawLine>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

fn strip_line_end(text: &[u8], is_first: bool) -> &[u8] {
    let text = text.strip_suffix(b"\n").unwrap_or(text);
    let text = text.strip_suffix(b"\r").unwrap_or(text);
    if is_first {
        text.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(text)
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::io::{BufReader, Read};

    fn lines(input: &[u8], buffer: usize) -> Vec<(u64, u64, Option<String>)> {
        let lines = Lines {
            input: BufReader::with_capacity(buffer, input),
            number: 0,
            longest: 5,
        };
        lines
            .map(|line| line.unwrap())
            .map(|line| {
                (
                    line.number,
                    line.bytes,
                    line.text.map(|text| String::from_utf8(text).unwrap()),
                )
            })
            .collect()
    }

    #[test]
    fn line_ends_and_a_byte_order_mark_are_dropped_for_any_buffer_size() {
        let input = b"\xEF\xBB\xBFabcde\r\n\nx\r\n\xEF\xBB\xBFz";
        let text = |text: &str| Some(text.to_owned());
        for buffer in 1..12 {
            let expected = [
                (1, 10, text("abcde")),
                (2, 1, text("")),
                (3, 3, text("x")),
                (4, 4, text("\u{feff}z")),
            ];
            assert_eq!(lines(input, buffer), expected);
        }
    }

    #[test]
    fn a_line_that_is_too_long_is_skipped() {
        for buffer in 1..12 {
            let expected = [
                (1, 7, None),
                (2, 6, Some("abcde".to_owned())),
                (3, 12, None),
            ];
            assert_eq!(lines(b"abcdef\nabcde\nabcdefghijkl", buffer), expected);
        }
    }

    #[test]
    fn an_enormous_line_uses_no_more_memory_than_the_limit() {
        let input = io::repeat(b'x').take(1 << 27).chain(&b"\nok"[..]);
        let mut lines = Lines::new(BufReader::with_capacity(1 << 16, input));
        let long = lines.next().unwrap().unwrap();
        assert_eq!(
            long,
            RawLine {
                number: 1,
                bytes: (1 << 27) + 1,
                text: None
            }
        );
        assert_eq!(
            lines.next().unwrap().unwrap().text.as_deref(),
            Some(&b"ok"[..])
        );
        assert!(lines.next().is_none());
    }

    #[test]
    fn an_empty_input_has_no_lines() {
        assert_eq!(lines(b"", 4), []);
        assert_eq!(lines(b"a\n", 4), [(1, 2, Some("a".into()))]);
    }
    proptest! {
        #[test]
        fn every_byte_belongs_to_one_line_for_any_buffer_size(
            input in proptest::collection::vec(prop_oneof![Just(b'\n'), Just(b'\r'), any::<u8>()], 0..60),
            buffer in 1_usize..9,
        ) {
            let read = |buffer| -> Vec<RawLine> {
                let lines = Lines { input: BufReader::with_capacity(buffer, &input[..]), number: 0, longest: 5 };
                lines.map(Result::unwrap).collect()
            };
            let lines = read(buffer);
            prop_assert_eq!(lines.iter().map(|line| line.bytes).sum::<u64>(), input.len() as u64);
            prop_assert_eq!(lines, read(100));
        }
    }
}
