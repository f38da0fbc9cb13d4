//! What a file is, by its first bytes. What its sender says does not count. Pure.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileContent {
    pub media_type: &'static str,
    /// The width and height of an image, as they are stored, before any rotation.
    pub dimensions: Option<(u32, u32)>,
}

impl FileContent {
    pub fn of(start: &[u8]) -> Self {
        let media_type = media_type(start);
        let size = imagesize::blob_size(start)
            .ok()
            .filter(|_| media_type.starts_with("image/"));
        // A header can claim anything.
        let side = |pixels: usize| {
            u32::try_from(pixels)
                .ok()
                .filter(|it| (1..=1_000_000).contains(it))
        };
        let dimensions = size.and_then(|size| side(size.width).zip(side(size.height)));
        Self {
            media_type,
            dimensions,
        }
    }
}

fn media_type(start: &[u8]) -> &'static str {
    let found = infer::get(start);
    // It may end within a character.
    let is_utf8 =
        std::str::from_utf8(start).map_or_else(|error| error.error_len().is_none(), |_| true);
    let is_text = is_utf8
        && !start
            .iter()
            .any(|byte| byte.is_ascii_control() && !b"\t\n\x0c\r\x1b".contains(byte));
    match found {
        // Some formats are known by two letters, with which a text can begin, too.
        Some(found) if !is_text || found.matcher_type() == infer::MatcherType::Text => {
            found.mime_type()
        }
        Some(found) if matches!(found.mime_type(), "application/pdf" | "application/rtf") => {
            found.mime_type()
        }
        _ if is_text => "text/plain",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_comes_from_the_bytes() {
        let gif = b"GIF89a\x03\x00\x02\x00\x00\x00\x00;";
        assert_eq!(
            FileContent::of(gif),
            FileContent {
                media_type: "image/gif",
                dimensions: Some((3, 2))
            }
        );
        assert_eq!(FileContent::of(b"GIF89a\0\0\0\0\0\0\0;").dimensions, None);
        let files: [&[u8]; 5] = [
            b"BMW and MZ",
            b"%PDF-1.7\n",
            b"<html><p>",
            b"caf\xc3",
            b"\x00\x01\x02",
        ];
        assert_eq!(
            files.map(media_type),
            [
                "text/plain",
                "application/pdf",
                "text/html",
                "text/plain",
                "application/octet-stream"
            ]
        );
    }
}
