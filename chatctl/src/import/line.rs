//! Parses one line of an import file. Structure and types are checked here, so that an error can
//! name the field. Limits, such as lengths, are checked by the server.

use model::Number;
use serde_json::Value;
use std::collections::BTreeMap;
use wire::{Json, NewMessage};

/// A parsed line.
#[derive(Debug, PartialEq)]
pub(crate) struct Line {
    pub(crate) chat: ChatOfLine,
    /// `None`: the line contains only a chat.
    pub(crate) message: Option<MessageOfLine>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct ChatOfLine {
    pub(crate) id: ChatId,
    pub(crate) name: Option<String>,
    pub(crate) metadata: Option<Json>,
}

/// Identifies a chat within the file: by its number, or by its name if it has no number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ChatId {
    Number(u64),
    Name(String),
}

/// A message whose `reply_to` is still a number of the file.
#[derive(Debug, PartialEq)]
pub(crate) struct MessageOfLine {
    pub(crate) number: Option<u64>,
    pub(crate) new: NewMessage,
}

/// An error names the wrong field and what to write instead.
pub(crate) fn parse(text: &[u8]) -> Result<Line, String> {
    let text = std::str::from_utf8(text).map_err(|error| {
        format!(
            "not UTF-8 at byte {}; convert the file to UTF-8",
            error.valid_up_to() + 1
        )
    })?;
    let line: Json = serde_json::from_str(text)
        .map_err(|error| format!("not JSON: {}", without_line_number(&error)))?;
    let mut fields = Fields::of(&line, "")
        .ok_or_else(|| format!("is {}; write one JSON object per line", kind(&line)))?;
    let chat = chat(&mut fields)?;
    let number = fields.number("number")?;
    let author = fields.string("author")?;
    let content = fields.string("content")?;
    let has_text_or_number = content.is_some() || number.is_some();
    let new = NewMessage {
        content: content.unwrap_or_default(),
        author,
        metadata: fields.object("metadata")?,
        reply_to: fields.number("reply_to")?,
        created_at: fields.string("created_at")?,
    };
    fields.finish()?;
    let is_message = has_text_or_number || new != NewMessage::text("");
    let message = is_message.then_some(MessageOfLine { number, new });
    Ok(Line { chat, message })
}

fn chat(fields: &mut Fields) -> Result<ChatOfLine, String> {
    let object = fields
        .object("chat")?
        .ok_or("chat: is missing; write {\"name\":\"..\"} or {\"number\":1}")?;
    let mut fields = Fields::of(&object, "chat.").ok_or("chat: cannot be read as an object")?;
    let number = fields.number("number")?;
    let name = fields.string("name")?;
    let metadata = fields.object("metadata")?;
    fields.finish()?;
    let id = match (number, &name) {
        (Some(number), _) => ChatId::Number(number),
        (None, Some(name)) => ChatId::Name(name.clone()),
        (None, None) => return Err("chat: has neither number nor name; add one of them".into()),
    };
    Ok(ChatOfLine { id, name, metadata })
}

/// The fields of a JSON object. They are taken out one by one, and `finish` fails if any are left.
/// Null counts as absent.
struct Fields {
    object: BTreeMap<String, Json>,
    path: &'static str,
}

impl Fields {
    /// `None` if `json` is not an object.
    fn of(json: &Json, path: &'static str) -> Option<Self> {
        let object = serde_json::from_str(json.as_str()).ok()?;
        Some(Self { object, path })
    }

    fn take(&mut self, field: &str) -> Option<Json> {
        let value = self.object.remove(field);
        value.filter(|value| value.as_str() != "null")
    }

    fn string(&mut self, field: &str) -> Result<Option<String>, String> {
        let Some(value) = self.take(field) else {
            return Ok(None);
        };
        let text = serde_json::from_str(value.as_str());
        text.map(Some)
            .map_err(|_| self.wrong_type(field, &value, "a string"))
    }

    fn object(&mut self, field: &str) -> Result<Option<Json>, String> {
        match self.take(field) {
            Some(value) if !value.as_str().starts_with('{') => {
                Err(self.wrong_type(field, &value, "an object"))
            }
            value => Ok(value),
        }
    }

    fn number(&mut self, field: &str) -> Result<Option<u64>, String> {
        let Some(value) = self.take(field) else {
            return Ok(None);
        };
        match serde_json::from_str(value.as_str()) {
            Ok(number) if Number::new(number).is_some() => Ok(Some(number)),
            _ => Err(self.wrong_type(field, &value, "a whole number from 1 to 9007199254740991")),
        }
    }

    fn wrong_type(&self, field: &str, found: &Json, expected: &str) -> String {
        format!("{}{field}: is {}; write {expected}", self.path, kind(found))
    }

    fn finish(self) -> Result<(), String> {
        match self.object.keys().next() {
            Some(field) => Err(format!(
                "{}{}: is not a field of this format; leave it out",
                self.path,
                // Control characters could change the terminal that shows this.
                field.chars().take(40).collect::<String>().escape_debug()
            )),
            None => Ok(()),
        }
    }
}

fn kind(json: &Json) -> String {
    match serde_json::from_str(json.as_str()) {
        Ok(Value::Null) => "null".into(),
        Ok(Value::Bool(_)) => "a boolean".into(),
        Ok(Value::Number(_)) => format!("the number {:.40}", json.as_str()),
        Ok(Value::String(_)) => "a string".into(),
        Ok(Value::Array(_)) => "an array".into(),
        Ok(Value::Object(_)) => "an object".into(),
        Err(error) => format!("not readable ({error})"),
    }
}

/// The error without "at line 1", which would be mistaken for the number of the line in the file.
pub(super) fn without_line_number(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let reason = text.split(" at line ").next().unwrap_or(&text);
    format!("{reason} at column {}", error.column())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::testing::mutated;
    use proptest::prelude::*;

    fn refusal(text: &str) -> String {
        parse(text.as_bytes()).unwrap_err()
    }

    const FULL: &str = r#"{"chat":{"number":7,"name":"billing"},"number":12,"author":"Ada","content":"hi",
        "metadata":{"lang":"en"},"reply_to":11,"created_at":"2026-01-02T03:04:05Z"}"#;

    #[test]
    fn a_line_with_every_field_is_parsed() {
        let line = parse(FULL.as_bytes());
        let metadata = serde_json::from_str(r#"{"lang":"en"}"#).unwrap();
        let new = NewMessage {
            content: "hi".into(),
            author: Some("Ada".into()),
            metadata: Some(metadata),
            reply_to: Some(11),
            created_at: Some("2026-01-02T03:04:05Z".into()),
        };
        let chat = ChatOfLine {
            id: ChatId::Number(7),
            name: Some("billing".into()),
            metadata: None,
        };
        assert_eq!(
            line,
            Ok(Line {
                chat,
                message: Some(MessageOfLine {
                    number: Some(12),
                    new
                })
            })
        );
    }

    #[test]
    fn null_counts_as_absent_and_a_line_may_contain_only_a_chat() {
        let line =
            parse(br#"{"chat":{"number":null,"name":"a"},"content":null,"author":null}"#).unwrap();
        assert_eq!(line.chat.id, ChatId::Name("a".into()));
        assert_eq!(line.message, None);
        let without_text = parse(br#"{"chat":{"name":"a"},"author":"b"}"#).unwrap();
        assert_eq!(without_text.message.unwrap().new.content, "");
    }

    #[test]
    fn a_message_with_metadata_needs_no_content() {
        let line = parse(br#"{"chat":{"name":"a"},"metadata":{"image":7}}"#).unwrap();
        assert_eq!(line.message.unwrap().new.content, "");
    }

    #[test]
    fn a_refusal_names_the_field_and_the_fix() {
        for (text, reason) in [
            ("", "not JSON: EOF while parsing a value at column 0"),
            (
                r#"{"chat":"#,
                "not JSON: EOF while parsing a value at column 8",
            ),
            ("[1]", "is an array; write one JSON object per line"),
            (
                r#"{"content":"x"}"#,
                "chat: is missing; write {\"name\":\"..\"} or {\"number\":1}",
            ),
            (
                r#"{"chat":{},"content":"x"}"#,
                "chat: has neither number nor name; add one of them",
            ),
            (
                r#"{"chat":5,"content":"x"}"#,
                "chat: is the number 5; write an object",
            ),
            (
                r#"{"chat":{"number":0},"content":"x"}"#,
                "chat.number: is the number 0; write a whole number from 1 to 9007199254740991",
            ),
            (
                r#"{"chat":{"name":"a"},"content":5}"#,
                "content: is the number 5; write a string",
            ),
            (
                r#"{"chat":{"name":"a"},"content":"x","auther":"b"}"#,
                "auther: is not a field of this format; leave it out",
            ),
            (
                r#"{"chat":{"name":"a"},"\u001b[2J":1}"#,
                "\\u{1b}[2J: is not a field of this format; leave it out",
            ),
            (
                r#"{"chat":{"name":"a"},"content":"x","reply_to":1.5}"#,
                "reply_to: is the number 1.5; write a whole number from 1 to 9007199254740991",
            ),
        ] {
            assert_eq!(refusal(text), reason);
        }
        assert_eq!(
            parse(b"{\"a\":\"\xff\"}"),
            Err("not UTF-8 at byte 7; convert the file to UTF-8".into())
        );
    }
    proptest! {
        #[test]
        fn any_line_is_parsed_or_refused_with_a_short_reason(text in mutated(vec![FULL.into()])) {
            if let Err(reason) = parse(&text) {
                prop_assert!(reason.chars().count() < 300, "{reason}");
                prop_assert!(!reason.contains(char::is_control), "{reason:?}");
            }
        }
    }
}
