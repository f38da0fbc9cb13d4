//! Text that people write: names, content, idempotency keys, and their limits.
//!
//! Text is stored exactly as it was sent, without trimming or normalization. An error says what is
//! wrong and how to fix it, in words that the API can return to its clients.
//!
//! The limits apply to requests only. Values in a queue or in the store are not checked again,
//! because the limits may have been lowered since they were accepted.

use serde::{Deserialize, Serialize};

/// Why a value was refused, and what to send instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidValue {
    pub problem: String,
    pub fix: String,
}

impl InvalidValue {
    pub fn new(problem: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            problem: problem.into(),
            fix: fix.into(),
        }
    }

    /// For JSON with only one half of a surrogate pair, such as `\ud83d`. Clients send it if they
    /// cut a text in the middle of an emoji.
    pub fn half_character(json: &str) -> Self {
        let place = lone_surrogate(json.strip_prefix('"').unwrap_or(json));
        Self::new(
            format!("contains half of an emoji or similar character{place}"),
            "send both halves, as in \\ud83d\\ude00, or neither; cut text only between characters",
        )
    }
}

/// Describes where the first half of a surrogate pair is, and the text before it.
fn lone_surrogate(json: &str) -> String {
    let mut position = 1;
    let mut rest = json;
    while let Some(first) = rest.chars().next() {
        let next = rest.get(6..).unwrap_or_default();
        let length = match (escaped_unit(rest), escaped_unit(next)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => 12,
            (Some(0xd800..=0xdfff), _) => {
                let before = &json[..json.len() - rest.len()];
                let last_20 = before.char_indices().rev().nth(19).map_or(0, |(at, _)| at);
                let after = match &before[last_20..] {
                    "" => String::new(),
                    context => format!(", after '{context}'"),
                };
                return format!(" at position {position}: {}{after}", &rest[..6]);
            }
            (Some(_), _) => 6,
            (None, _) if first == '\\' => 2,
            (None, _) => first.len_utf8(),
        };
        rest = rest.get(length..).unwrap_or_default();
        position += 1;
    }
    String::new()
}

/// The UTF-16 code unit of an escape like `\ud83d` at the start of `json`.
fn escaped_unit(json: &str) -> Option<u16> {
    u16::from_str_radix(json.strip_prefix("\\u")?.get(..4)?, 16).ok()
}

fn refuse_nul(text: &str) -> Result<(), InvalidValue> {
    match text.find('\0') {
        Some(at) => Err(InvalidValue::new(
            format!("contains a NUL character at byte {at}"),
            "remove U+0000",
        )),
        None => Ok(()),
    }
}

/// Whether nothing of the text can be seen: it has only white space, control characters, and
/// characters that Unicode leaves out of the display (`Default_Ignorable_Code_Point` in
/// <https://www.unicode.org/Public/UCD/latest/ucd/DerivedCoreProperties.txt>) or shows without ink
/// (U+2800).
fn is_blank(text: &str) -> bool {
    text.chars().all(|character| {
        character.is_whitespace()
            || character.is_control()
            || matches!(
                character,
                '\u{ad}'
                    | '\u{34f}'
                    | '\u{61c}'
                    | '\u{115f}'..='\u{1160}'
                    | '\u{17b4}'..='\u{17b5}'
                    | '\u{180b}'..='\u{180f}'
                    | '\u{200b}'..='\u{200f}'
                    | '\u{202a}'..='\u{202e}'
                    | '\u{2060}'..='\u{206f}'
                    | '\u{2800}'
                    | '\u{3164}'
                    | '\u{fe00}'..='\u{fe0f}'
                    | '\u{feff}'
                    | '\u{ffa0}'
                    | '\u{fff0}'..='\u{fff8}'
                    | '\u{1bca0}'..='\u{1bca3}'
                    | '\u{1d173}'..='\u{1d17a}'
                    | '\u{e0000}'..='\u{e0fff}'
            )
    })
}

fn parse_short_text(text: String) -> Result<String, InvalidValue> {
    refuse_nul(&text)?;
    let characters = text.chars().count();
    if is_blank(&text) {
        return Err(InvalidValue::new(
            "is blank",
            "send 1 to 200 characters, not only white space or invisible ones",
        ));
    }
    if characters > Name::MAX_CHARACTERS {
        return Err(InvalidValue::new(
            format!("has {characters} characters"),
            "send at most 200 characters",
        ));
    }
    Ok(text)
}

macro_rules! text_type {
    ($(#[$doc:meta])* $name:ident, $parse:expr) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(String);

        impl $name {
            /// Parses a value from a request.
            pub fn parse(text: impl Into<String>) -> Result<Self, InvalidValue> {
                let parse: fn(String) -> Result<String, InvalidValue> = $parse;
                parse(text.into()).map(Self)
            }

            /// Reads a value that was accepted earlier, without checking the limits.
            pub fn from_stored(text: String) -> Self {
                Self(text)
            }

            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl From<$name> for String {
            fn from(text: $name) -> String {
                text.0
            }
        }
    };
}

text_type!(
    /// The name of an application or a chat: 1 to 200 characters, not blank.
    Name,
    parse_short_text
);
text_type!(
    /// The `key` by which the backend knows a chat: 1 to 200 characters, not blank.
    ExternalKey,
    parse_short_text
);
text_type!(
    /// Who wrote a message: 1 to 200 characters, not blank.
    Author,
    parse_short_text
);
text_type!(
    /// The name of a user of an application, and the author of the messages they send: 1 to 200
    /// characters, not blank.
    User,
    |text| {
        let text = parse_short_text(text)?;
        if text.trim() != text {
            return Err(InvalidValue::new("begins or ends with white space", "remove it"));
        }
        // Clients shorten the path `/members/..` before they send it.
        if matches!(text.as_str(), "." | "..") {
            return Err(InvalidValue::new("is a path", "send a name or an id"));
        }
        Ok(text)
    }
);
text_type!(
    /// Where the picture of a user is, usually a URL: 1 to 2,000 characters. The server never
    /// fetches it.
    Image,
    |text| {
        refuse_nul(&text)?;
        let characters = text.chars().count();
        if !(1..=Image::MAX_CHARACTERS).contains(&characters) {
            return Err(InvalidValue::new(format!("has {characters} characters"), "send a URL of 1 to 2000 characters, or null"));
        }
        Ok(text)
    }
);
text_type!(
    /// The text of a message: at most 10,000 characters and 40,000 bytes of UTF-8. Only a message
    /// with metadata or files can do without text.
    Content,
    |text| {
        refuse_nul(&text)?;
        let characters = text.chars().count();
        if characters > Content::MAX_CHARACTERS {
            return Err(InvalidValue::new(format!("has {characters} characters"), "send at most 10000 characters"));
        }
        if text.len() > Content::MAX_BYTES {
            return Err(InvalidValue::new(format!("has {} bytes", text.len()), "send at most 40000 bytes of UTF-8"));
        }
        Ok(text)
    }
);
text_type!(
    /// Identifies one request of a client, so that a retry has no second effect: 1 to 255 printable
    /// ASCII characters.
    IdempotencyKey,
    |text| {
        let printable = text.bytes().all(|byte| (0x20..=0x7e).contains(&byte));
        if (1..=255).contains(&text.len()) && printable {
            Ok(text)
        } else {
            Err(InvalidValue::new("is not 1 to 255 printable ASCII characters", "send for example a UUID"))
        }
    }
);

text_type!(
    /// The name of a file: 1 to 200 characters, not blank, without control characters.
    FileName,
    |text| {
        if text.contains(char::is_control) {
            return Err(InvalidValue::new("contains a control character", "remove it"));
        }
        parse_short_text(text)
    }
);

impl From<&User> for Author {
    fn from(user: &User) -> Self {
        Self(user.0.clone())
    }
}

impl IdempotencyKey {
    /// The key as that of one user. If others send the same key, it is another one.
    #[must_use]
    pub fn of_user(&self, user: &User) -> Self {
        Self(format!("{}\0{}", user.0, self.0))
    }
}

impl Name {
    pub const MAX_CHARACTERS: usize = 200;
}

impl Image {
    pub const MAX_CHARACTERS: usize = 2_000;
}

impl Content {
    pub const MAX_CHARACTERS: usize = 10_000;
    pub const MAX_BYTES: usize = 40_000;

    /// The content of a message without text.
    pub fn none() -> Self {
        Self(String::new())
    }

    /// Whether a reader would see no text.
    pub fn is_blank(&self) -> bool {
        is_blank(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_is_limited_in_characters_and_in_bytes() {
        assert!(Content::parse("x".repeat(10_000)).is_ok());
        assert!(Content::parse("x".repeat(10_001)).is_err());
        assert!(Content::parse("\u{1F600}".repeat(10_000)).is_ok());
        assert!(Content::parse("a\0b").is_err());
        assert_eq!(Content::parse(" \t ").unwrap().as_str(), " \t ");
    }

    #[test]
    fn a_name_is_not_blank_and_at_most_200_characters() {
        assert!(Name::parse("é".repeat(200)).is_ok());
        assert!(Name::parse("é".repeat(201)).is_err());
        for blank in [
            "",
            " \u{2003}\n",
            "\u{1}",
            "\u{200b}\u{feff}",
            "\u{2800}",
            "\u{fe0f}",
            "\u{e0020}",
        ] {
            assert!(Name::parse(blank).is_err(), "{blank:?}");
            assert!(Content::parse(blank).unwrap().is_blank(), "{blank:?}");
        }
        for visible in ["\u{200b}a", ".", "\u{2764}\u{fe0f}", "\u{301}", "\u{e000}"] {
            assert!(Name::parse(visible).is_ok(), "{visible:?}");
        }
    }

    #[test]
    fn a_user_can_be_part_of_a_path_and_differs_from_others_in_every_database() {
        for user in ["ada", "Ada Lovelace", "a/b", "...", "\u{1F600}"] {
            assert!(User::parse(user).is_ok(), "{user}");
        }
        for user in ["", " ", "ada ", "\tada", ".", ".."] {
            assert!(User::parse(user).is_err(), "{user:?}");
        }
    }

    #[test]
    fn half_of_an_emoji_is_reported_with_its_position() {
        let problem = |json| InvalidValue::half_character(json).problem;
        let start = "contains half of an emoji or similar character at position";
        for (json, place) in [
            (r#""\ud83d""#, r"1: \ud83d"),
            (
                r#""é\n\ud83d\ude00 \ud83dx""#,
                r"5: \ud83d, after 'é\n\ud83d\ude00 '",
            ),
            (r#""\\ud83d \ude00\ud83d""#, r"8: \ude00, after '\\ud83d '"),
            (r#"{"a":"\uD83D\uD83D"}"#, r#"7: \uD83D, after '{"a":"'"#),
        ] {
            assert_eq!(problem(json), format!("{start} {place}"));
        }
    }

    #[test]
    fn an_idempotency_key_is_printable_ascii() {
        assert!(IdempotencyKey::parse("a".repeat(255)).is_ok());
        for bad in [String::new(), "a".repeat(256), "é".into(), "a\nb".into()] {
            assert!(IdempotencyKey::parse(bad).is_err());
        }
    }
}
