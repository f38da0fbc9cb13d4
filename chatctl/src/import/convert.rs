//! What the readers of other systems' exports share: they turn chats and messages into lines, with
//! times, names and metadata within the limits of ChatSystem.

use super::item::{Place, Sink};
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};
use std::io;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

const LONGEST_NAME: usize = 200;
const LONGEST_METADATA: usize = 8 * 1024;
const DEEPEST_METADATA: usize = 5;

/// A message of another system.
pub(super) struct ForeignMessage {
    pub(super) chat: u64,
    /// Must not depend on other messages, because they could be refused in one run and corrected
    /// for the next.
    pub(super) number: u64,
    pub(super) author: Option<String>,
    pub(super) content: String,
    pub(super) reply_to: Option<u64>,
    /// In microseconds since 1970.
    pub(super) time: u64,
    /// What ChatSystem has no field for. It becomes metadata.
    pub(super) other: Map<String, Value>,
}

impl ForeignMessage {
    /// `bytes`: how long it was in the input.
    pub(super) fn send(self, place: Place, bytes: u64, sink: &Sink) -> io::Result<()> {
        let line = json!({
            "chat": { "number": self.chat },
            "number": self.number,
            "author": self.author,
            "content": self.content,
            "metadata": metadata(self.other, &place, sink)?,
            "reply_to": self.reply_to,
            "created_at": time_from_micros(self.time),
        });
        sink.line(place, bytes, line.to_string().into_bytes())
    }
}

/// A number for a chat that does not depend on other chats, for the same reason as the numbers of
/// messages.
pub(super) fn chat_number(id: &str) -> u64 {
    let mut number = [0; 8];
    number[2..].copy_from_slice(&Sha256::digest(id)[..6]);
    u64::from_be_bytes(number) + 1
}

/// Sends a chat without messages. `fields` become its metadata.
pub(super) fn send_chat(
    number: u64,
    name: Option<String>,
    fields: Map<String, Value>,
    sink: &Sink,
) -> io::Result<()> {
    let place = Place::file(name.as_deref().unwrap_or("a chat without name"));
    let metadata = metadata(fields, &place, sink)?;
    let line = json!({ "chat": { "number": number, "name": name, "metadata": metadata } });
    sink.line(place, 0, line.to_string().into_bytes())
}

/// `None` for a time that has no RFC 3339 form.
fn time_from_micros(micros: u64) -> Option<String> {
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(micros) * 1000).ok()?;
    time.format(&Rfc3339).ok()
}

/// The fields of an object; none for another value.
pub(super) fn into_fields(object: Value) -> Map<String, Value> {
    match object {
        Value::Object(fields) => fields,
        _ => Map::new(),
    }
}

/// The first text that is not blank, shortened to the length of a name.
pub(super) fn first_name<'a>(names: impl IntoIterator<Item = Option<&'a str>>) -> Option<String> {
    let mut names = names.into_iter().flatten().map(str::trim);
    let name = names.find(|name| !name.is_empty())?;
    Some(name.chars().take(LONGEST_NAME).collect())
}

/// The text of attachments, which some bots write instead of a message.
pub(super) fn attachments_text(attachments: &Value) -> String {
    let attachments = attachments.as_array().into_iter().flatten();
    let texts = attachments.filter_map(|attachment| {
        let texts = ["text", "fallback", "title"].map(|field| attachment[field].as_str());
        texts
            .into_iter()
            .flatten()
            .find(|text| !text.trim().is_empty())
    });
    texts.collect::<Vec<_>>().join("\n")
}

/// The fields as metadata, without empty ones. Reports those that exceed the limits.
fn metadata(
    mut fields: Map<String, Value>,
    place: &Place,
    sink: &Sink,
) -> io::Result<Option<Value>> {
    fields.retain(|_, value| !is_empty(value));
    while let Some(name) = excess(&fields) {
        fields.remove(&name);
        sink.leave_out(place.clone(), format!("{name} is too large for metadata"))?;
    }
    Ok((!fields.is_empty()).then_some(Value::Object(fields)))
}

/// A field to remove: one that is too deep, or the longest if all together are too long.
fn excess(fields: &Map<String, Value>) -> Option<String> {
    let length = |value: &Value| value.to_string().len();
    let too_deep = fields
        .iter()
        .find(|(_, value)| depth(value) >= DEEPEST_METADATA);
    let too_long = || {
        let total: usize = fields
            .iter()
            .map(|(name, value)| name.len() + 4 + length(value))
            .sum();
        let longest = fields.iter().max_by_key(|(_, value)| length(value));
        longest.filter(|_| total >= LONGEST_METADATA)
    };
    too_deep.or_else(too_long).map(|(name, _)| name.clone())
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Array(values) => 1 + values.iter().map(depth).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(value) => !value,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(values) => values.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Metadata, Name};

    #[test]
    fn metadata_and_names_fit_the_limits_of_the_server() {
        let fields = json!({
            "small": 1,
            "empty": {},
            "none": null,
            "long": "x".repeat(8000),
            "longest": "\"".repeat(8000),
            "deep": [[[[[1]]]]],
        });
        let Value::Object(fields) = fields else {
            unreachable!("it is an object")
        };
        let (sink, mut items) = Sink::new();
        let metadata = metadata(fields, &Place::line(7), &sink).unwrap().unwrap();
        for name in ["deep", "longest"] {
            let item = format!("{:?}", items.try_recv().unwrap());
            assert!(item.contains(&format!("{name} is too large")), "{item}");
        }
        assert!(items.try_recv().is_err());
        assert_eq!(metadata.as_object().unwrap().len(), 2);
        assert!(Metadata::parse(metadata.to_string()).is_ok());
        let name = first_name([None, Some(" "), Some("é".repeat(300).as_str())]).unwrap();
        assert!(Name::parse(name).is_ok());
    }

    #[test]
    fn times_keep_their_fraction() {
        let time = time_from_micros(1_355_517_523_000_005);
        assert_eq!(time.as_deref(), Some("2012-12-14T20:38:43.000005Z"));
        assert_eq!(time_from_micros(u64::MAX), None);
    }
}
