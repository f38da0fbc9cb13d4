//! Parses one line of an import file. Structure and types are checked here, so that an error can
//! name the field. Limits, such as lengths, are checked by the server.

use model::Number;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wire::{Json, MemberEdit, NewChat, NewMessage, ProfileEdit, Reaction};

/// A parsed line.
#[derive(Debug, PartialEq)]
pub(crate) struct Line {
    pub(crate) chat: ChatOfLine,
    /// At most one of these two is set.
    pub(crate) message: Option<MessageOfLine>,
    pub(crate) addition: Option<Addition>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct ChatOfLine {
    pub(crate) id: ChatId,
    pub(crate) new: NewChat,
}

/// Identifies a chat within the file: by its number, or by its name if it has no number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ChatId {
    Number(u64),
    Name(String),
    /// For the lines of profiles, which belong to no chat.
    None,
}

/// What a line can contain instead of a message. Its numbers of messages are those of the file.
#[derive(Debug, PartialEq)]
pub(crate) enum Addition {
    Reaction(u64, Reaction),
    Member(String, MemberEdit),
    Profile(String, ProfileEdit),
}

/// A message whose `reply_to` is still a number of the file.
#[derive(Debug, PartialEq)]
pub(crate) struct MessageOfLine {
    pub(crate) number: Option<u64>,
    pub(crate) new: NewMessage,
    pub(crate) files: Vec<FileOfLine>,
}

#[derive(Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FileOfLine {
    /// Its name in the folder of files.
    pub(crate) id: String,
    pub(crate) name: String,
}

/// `None` if the id would lead out of the folder.
pub(crate) fn path_of(folder: &Path, id: &str) -> Option<PathBuf> {
    (Path::new(id).file_name() == Some(id.as_ref())).then(|| folder.join(id))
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
    let addition = addition(&mut fields)?;
    let chat = match addition {
        Some(Addition::Profile(..)) => ChatOfLine {
            id: ChatId::None,
            new: NewChat::default(),
        },
        _ => chat(&mut fields)?,
    };
    if addition.is_some() {
        fields.finish_as("cannot be in the same line as a profile, a member or a reaction; write a line for each")?;
        return Ok(Line {
            chat,
            message: None,
            addition,
        });
    }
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
        files: Vec::new(),
    };
    let files: Vec<FileOfLine> = fields
        .typed("files", r#"a list such as [{"id":"17","name":"a.png"}]"#)?
        .unwrap_or_default();
    fields.finish()?;
    let is_message = has_text_or_number || !files.is_empty() || new != NewMessage::text("");
    let message = is_message.then_some(MessageOfLine { number, new, files });
    Ok(Line {
        chat,
        message,
        addition,
    })
}

fn chat(fields: &mut Fields) -> Result<ChatOfLine, String> {
    let mut fields = fields
        .nested("chat", "chat.")?
        .ok_or("chat: is missing; write {\"name\":\"..\"} or {\"number\":1}")?;
    let number = fields.number("number")?;
    let new = NewChat {
        name: fields.string("name")?,
        metadata: fields.object("metadata")?,
        key: fields.string("key")?,
        hide_members: fields
            .typed("hide_members", "true or false")?
            .unwrap_or(false),
        retention_days: fields.typed("retention_days", "a whole number")?,
        members: Vec::new(),
    };
    fields.finish()?;
    let id = match (number, &new.name) {
        (Some(number), _) => ChatId::Number(number),
        (None, Some(name)) => ChatId::Name(name.clone()),
        (None, None) => return Err("chat: has neither number nor name; add one of them".into()),
    };
    Ok(ChatOfLine { id, new })
}

fn addition(line: &mut Fields) -> Result<Option<Addition>, String> {
    let (addition, fields) = if let Some(mut fields) = line.nested("reaction", "reaction.")? {
        let message = fields
            .number("message")?
            .ok_or("reaction.message: is missing; add it")?;
        let reaction = Reaction {
            emoji: fields.required("emoji")?,
            user: fields.required("user")?,
        };
        (Addition::Reaction(message, reaction), fields)
    } else if let Some(mut fields) = line.nested("member", "member.")? {
        let edit = MemberEdit {
            role: fields.string("role")?,
            read_through: fields.typed("read_through", "a whole number")?,
            muted: fields.typed("muted", "true or false")?,
        };
        (Addition::Member(fields.required("user")?, edit), fields)
    } else if let Some(mut fields) = line.nested("profile", "profile.")? {
        let edit = ProfileEdit {
            name: fields.string("name")?.map(Some),
            image: fields.string("image")?.map(Some),
            metadata: fields.object("metadata")?,
        };
        (Addition::Profile(fields.required("user")?, edit), fields)
    } else {
        return Ok(None);
    };
    fields.finish().map(|()| Some(addition))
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

    fn typed<T: DeserializeOwned>(
        &mut self,
        field: &str,
        expected: &str,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.take(field) else {
            return Ok(None);
        };
        let typed = serde_json::from_str(value.as_str());
        typed
            .map(Some)
            .map_err(|_| self.wrong_type(field, &value, expected))
    }

    fn string(&mut self, field: &str) -> Result<Option<String>, String> {
        self.typed(field, "a string")
    }

    fn required(&mut self, field: &str) -> Result<String, String> {
        self.string(field)?
            .ok_or_else(|| format!("{}{field}: is missing; add it", self.path))
    }

    fn nested(&mut self, field: &str, path: &'static str) -> Result<Option<Self>, String> {
        let fields = |object| {
            Self::of(&object, path).ok_or_else(|| format!("{field}: cannot be read as an object"))
        };
        self.object(field)?.map(fields).transpose()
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
        self.finish_as("is not a field of this format; leave it out")
    }

    fn finish_as(self, problem: &str) -> Result<(), String> {
        match self.object.keys().next() {
            Some(field) => Err(format!(
                "{}{}: {problem}",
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
            files: Default::default(),
            content: "hi".into(),
            author: Some("Ada".into()),
            metadata: Some(metadata),
            reply_to: Some(11),
            created_at: Some("2026-01-02T03:04:05Z".into()),
        };
        let chat = ChatOfLine {
            id: ChatId::Number(7),
            new: NewChat {
                name: Some("billing".into()),
                ..NewChat::default()
            },
        };
        assert_eq!(
            line,
            Ok(Line {
                chat,
                addition: None,
                message: Some(MessageOfLine {
                    files: Default::default(),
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
