//! Metadata: a JSON object that clients attach to chats and messages. ChatSystem does not interpret
//! it.

use crate::InvalidValue;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A JSON object, kept as compact text. Its numbers keep the digits that were sent, which a float
/// would lose.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Metadata(Box<RawValue>);

impl Metadata {
    pub const MAX_BYTES: usize = 8 * 1024;
    pub const MAX_DEPTH: usize = 5;

    /// Parses a value from a request: an object of at most 8 KiB as compact JSON, at most five
    /// levels deep.
    pub fn parse(text: impl AsRef<str>) -> Result<Self, InvalidValue> {
        let json = parse_object(text.as_ref()).ok_or_else(|| {
            InvalidValue::new(
                "is not a JSON object",
                "send an object, like {\"topic\":\"billing\"}",
            )
        })?;
        let compact = compact(json.get())?;
        if compact.len() > Self::MAX_BYTES {
            return Err(InvalidValue::new(
                format!("has {} bytes", compact.len()),
                "send at most 8192 bytes of compact JSON",
            ));
        }
        Ok(Self(
            RawValue::from_string(compact).expect("compact JSON is JSON"),
        ))
    }

    /// Reads a value that was accepted earlier, without checking the limits. `None` if it is not a
    /// JSON object.
    pub fn from_stored(text: &str) -> Option<Self> {
        parse_object(text).map(|json| Self(json.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        self.0.get()
    }

    pub fn is_empty(&self) -> bool {
        self.as_str() == "{}"
    }
}

fn parse_object(text: &str) -> Option<&RawValue> {
    let json: &RawValue = serde_json::from_str(text).ok()?;
    json.get().starts_with('{').then_some(json)
}

/// Removes white space between tokens and unnecessary escapes in strings.
fn compact(json: &str) -> Result<String, InvalidValue> {
    let mut compact = String::with_capacity(json.len());
    let mut depth = 0;
    let mut rest = json;
    while let Some(first) = rest.chars().next() {
        if first == '"' {
            let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
            let text = match strings.next() {
                Some(Ok(text)) => text,
                // The syntax was checked before.
                _ => return Err(InvalidValue::half_character(json)),
            };
            if text.contains('\0') {
                return Err(InvalidValue::new(
                    "contains a NUL character",
                    "remove U+0000",
                ));
            }
            compact.push_str(&serde_json::to_string(&text).expect("text has a JSON form"));
            rest = &rest[strings.byte_offset()..];
            continue;
        }
        if first == '-' || first.is_ascii_digit() {
            let number = leading_number(rest)?;
            compact.push_str(number);
            rest = &rest[number.len()..];
            continue;
        }
        match first {
            '{' | '[' => depth += 1,
            '}' | ']' => depth -= 1,
            _ => {}
        }
        if depth > Metadata::MAX_DEPTH {
            return Err(InvalidValue::new(
                format!("is more than {} levels deep", Metadata::MAX_DEPTH),
                "nest at most 5 levels",
            ));
        }
        if !first.is_ascii_whitespace() {
            compact.push(first);
        }
        rest = &rest[first.len_utf8()..];
    }
    Ok(compact)
}

/// The number at the start of `json`. Refuses numbers that are too large for a 64-bit float,
/// because many JSON parsers reject a whole document that contains one.
fn leading_number(json: &str) -> Result<&str, InvalidValue> {
    let is_part = |c: char| c.is_ascii_digit() || matches!(c, '-' | '+' | '.' | 'e' | 'E');
    let number = &json[..json.find(|c| !is_part(c)).unwrap_or(json.len())];
    if number.parse().is_ok_and(f64::is_infinite) {
        return Err(InvalidValue::new(
            format!("contains a number that is too large: {number:.20}"),
            "send numbers up to 1.7976931348623157e308, or text",
        ));
    }
    Ok(number)
}

impl PartialEq for Metadata {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for Metadata {}

impl TryFrom<String> for Metadata {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, &'static str> {
        Self::from_stored(&text).ok_or("metadata is not a JSON object")
    }
}

impl From<Metadata> for String {
    fn from(metadata: Metadata) -> String {
        metadata.as_str().to_owned()
    }
}

impl From<Metadata> for Box<RawValue> {
    fn from(metadata: Metadata) -> Self {
        metadata.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compacted(text: &str) -> String {
        Metadata::parse(text).unwrap().into()
    }

    #[test]
    fn metadata_is_an_object_of_bounded_size_and_depth() {
        assert!(Metadata::parse(r#"{"a":{"b":{"c":{"d":{}}}}}"#).is_ok());
        for refused in [
            r#"{"a":{"b":{"c":{"d":{"e":{}}}}}}"#,
            "[]",
            "",
            r#"{"a":1"#,
            r#"{"a":"\u0000"}"#,
            r#"{"\u0000":1}"#,
            r#"{"a":"\ud83d"}"#,
            r#"{"a":1e999}"#,
            r#"{"a":[-1e309]}"#,
            &format!(r#"{{"a":"{}"}}"#, "x".repeat(8192)),
            &"[".repeat(100_000),
        ] {
            assert!(Metadata::parse(refused).is_err(), "{refused:.40}");
        }
    }

    #[test]
    fn numbers_keep_their_digits_and_all_else_is_compact() {
        let numbers = r#"{"a":[123456789012345678901234567890,1.10,30e22,-0.0,1E+2,1e308]}"#;
        assert_eq!(compacted(numbers), numbers);
        assert_eq!(
            compacted("{ \"z\" : \"\\u00e9 \\\"\\/\" ,\n\t\"a\":2 }"),
            r#"{"z":"é \"/","a":2}"#
        );
    }

    #[test]
    fn the_limit_counts_numbers_as_they_were_sent() {
        let numbers = vec!["30e22"; 1_300].join(",");
        let text = format!(r#"{{"a":[{numbers}]}}"#);
        assert_eq!(compacted(&text), text);
    }

    #[test]
    fn stored_metadata_is_read_even_above_the_limits() {
        let large = format!(r#"{{"a":[[[[[["{}"]]]]]]}}"#, "x".repeat(100_000));
        assert!(Metadata::parse(&large).is_err());
        assert_eq!(Metadata::from_stored(&large).unwrap().as_str(), large);
        assert!(Metadata::from_stored(r#"{"a":"#).is_none());
    }
}
