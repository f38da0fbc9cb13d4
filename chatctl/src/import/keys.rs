//! The idempotency keys of an import: the same line of the same import has the same key in every
//! run.
//!
//! The key of a message is derived from the id of the import, the chat, the message's number in the
//! file (or its line, if it has no number) and its content. So a second run adds nothing, two
//! messages with the same text are both imported, and a line that was refused and then corrected is
//! a new message.

use super::line::{ChatId, MessageOfLine};
use sha2::{Digest, Sha256};

/// Derives the keys of one import, which is identified by its id.
#[derive(Clone, Debug)]
pub(crate) struct ImportKeys {
    import_id: String,
}

impl ImportKeys {
    pub(crate) fn new(import_id: impl Into<String>) -> Self {
        Self {
            import_id: import_id.into(),
        }
    }

    /// For an import that was not given an id. Its content identifies it, usually by the first
    /// line, because two files can have the same name, and a file can be moved or piped.
    pub(crate) fn of_content(text: &[u8]) -> Self {
        Self::new(hex(&Sha256::digest(text)[..8]))
    }

    pub(crate) fn import_id(&self) -> &str {
        &self.import_id
    }

    pub(crate) fn chat(&self, chat: &ChatId) -> String {
        key("chat", &[self.import_id.as_bytes(), &chat_bytes(chat)])
    }

    /// For the deleted message that takes the place of message `number`.
    pub(crate) fn deleted_message(&self, chat: &ChatId, number: u64) -> String {
        key(
            "deleted",
            &[
                self.import_id.as_bytes(),
                &chat_bytes(chat),
                &number.to_be_bytes(),
            ],
        )
    }

    /// `line` counts from 1.
    pub(crate) fn message(&self, chat: &ChatId, line: u64, message: &MessageOfLine) -> String {
        let position = match message.number {
            Some(number) => format!("number {number}"),
            None => format!("line {line}"),
        };
        let content = serde_json::to_vec(&message.new).expect("the value has a JSON form");
        key(
            "message",
            &[
                self.import_id.as_bytes(),
                &chat_bytes(chat),
                position.as_bytes(),
                &content,
            ],
        )
    }
}

fn chat_bytes(chat: &ChatId) -> Vec<u8> {
    match chat {
        ChatId::Number(number) => format!("number {number}").into_bytes(),
        ChatId::Name(name) => format!("name {name}").into_bytes(),
        ChatId::None => Vec::new(),
    }
}

/// Each part is hashed with its length, so that moving text from one part to the next changes the
/// key.
fn key(kind: &str, parts: &[&[u8]]) -> String {
    let mut hash = Sha256::new();
    for part in std::iter::once(&kind.as_bytes()).chain(parts) {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    format!("import-{kind}-{}", hex(&hash.finalize()[..20]))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;
    use wire::NewMessage;

    fn message(number: Option<u64>, content: &str) -> MessageOfLine {
        MessageOfLine {
            files: Default::default(),
            number,
            new: NewMessage::text(content),
        }
    }

    #[test]
    fn keys_are_the_same_in_every_run_and_release() {
        let keys = ImportKeys::new("history.jsonl");
        let chat = ChatId::Number(7);
        assert_eq!(
            keys.chat(&chat),
            "import-chat-272108aa4dcc1434282ae2b495291525efb31908"
        );
        assert_eq!(
            keys.message(&chat, 3, &message(None, "hi")),
            "import-message-9d2cfdc6557ccae2254563705e1e00afad96705c"
        );
    }

    #[test]
    fn every_part_changes_the_key() {
        let (a, b) = (ImportKeys::new("a"), ImportKeys::new("b"));
        let (one, named) = (ChatId::Number(1), ChatId::Name("1".into()));
        let all = [
            a.chat(&one),
            a.chat(&named),
            b.chat(&one),
            a.message(&one, 1, &message(None, "x")),
            a.message(&one, 2, &message(None, "x")),
            a.message(&one, 1, &message(None, "y")),
            a.message(&named, 1, &message(None, "x")),
            b.message(&one, 1, &message(None, "x")),
            a.message(&one, 1, &message(Some(1), "x")),
            a.message(&one, 1, &message(Some(2), "x")),
            a.deleted_message(&one, 1),
            a.deleted_message(&one, 2),
            a.deleted_message(&named, 1),
            b.deleted_message(&one, 1),
        ];
        assert_eq!(HashSet::<&String>::from_iter(&all).len(), all.len());
    }

    #[test]
    fn a_numbered_line_keeps_its_key_when_earlier_lines_are_added_or_removed() {
        let keys = ImportKeys::new("a");
        let at = |line| keys.message(&ChatId::Number(1), line, &message(Some(5), "x"));
        assert_eq!(at(10), at(20));
    }
}
