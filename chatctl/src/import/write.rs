//! Writes one line of an import. That is one request, except for what the server does not accept:
//!
//! - A chat whose key is taken is created without it.
//! - A file that is missing or refused is left out.
//! - A text that is too long continues in the messages after it.
//! - A deleted message takes the place of one without text, and of one that was not imported but
//!   has replies.

use super::keys::ImportKeys;
use super::line::{Addition, path_of};
use super::scheduler::OutgoingMessage;
use crate::client::{ApplicationClient, MaybeStored, Response};
use crate::error::{Error, Refusal, Result};
use model::Content;
use reqwest::{Method, StatusCode};
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use wire::Reaction;
use wire::{Accepted, NewChat, NewMessage, ProblemType};

/// How many characters the server accepts in a message.
const LONGEST_TEXT: usize = Content::MAX_CHARACTERS;

pub(crate) struct WrittenMessage {
    /// The number given by the server; that of the first part if the text was too long.
    pub(crate) number: u64,
    /// Whether an earlier run had written the message.
    pub(crate) already_there: bool,
    /// What is different from the input.
    pub(crate) changes: Vec<String>,
}

/// A repeated call writes nothing new, also if an earlier one ended halfway.
pub(crate) async fn write_message(
    application: &ApplicationClient<'_>,
    keys: &ImportKeys,
    folder: &Path,
    outgoing: &OutgoingMessage,
) -> Result<WrittenMessage> {
    let writer = Writer {
        application,
        keys,
        folder,
        outgoing,
    };
    writer.write().await
}

pub(crate) struct WrittenChat {
    pub(crate) number: u64,
    /// Whether an earlier run had created the chat.
    pub(crate) already_there: bool,
    /// The key that it did not get.
    pub(crate) taken_key: Option<String>,
}

pub(crate) async fn write_chat(
    application: &ApplicationClient<'_>,
    mut new: NewChat,
    key: &str,
) -> Result<WrittenChat> {
    let ((mut number, mut response), mut taken_key) =
        (application.create_chat(&new, key).await?, None);
    // The other chat must not get these messages and members.
    if response.status == StatusCode::OK {
        taken_key = new.key.take();
        (number, response) = application
            .create_chat(&new, &format!("{key}-without-key"))
            .await?;
    }
    Ok(WrittenChat {
        number,
        already_there: response.replayed,
        taken_key,
    })
}

pub(crate) async fn write_addition(
    application: &ApplicationClient<'_>,
    chat: u64,
    addition: &Addition,
) -> Result<()> {
    match addition {
        Addition::Reaction(message, Reaction { emoji, user }) => application
            .set_reaction(Method::PUT, (chat, *message), emoji, Some(user))
            .await
            .map(drop),
        Addition::Member(user, edit) => {
            // The server lowers a position to the last message that is stored.
            if let Some(through) = edit.read_through.filter(|through| *through > 0) {
                wait_until_stored(application, chat, through).await?;
            }
            application.set_member(chat, user, edit).await.map(drop)
        }
        Addition::Profile(user, edit) => application.edit_profile(user, edit).await.map(drop),
    }
}

async fn wait_until_stored(
    application: &ApplicationClient<'_>,
    chat: u64,
    number: u64,
) -> Result<()> {
    let started = Instant::now();
    while started.elapsed() < application.retry_for().max(Duration::from_secs(1)) {
        match application.message(chat, number).await {
            Ok(MaybeStored::Processing) => sleep(Duration::from_millis(200)).await,
            Err(Error::Refused(refusal)) if refusal.is(ProblemType::Gone) => return Ok(()),
            read => return read.map(drop),
        }
    }
    Err(Error::Incomplete(format!(
        "message {number} of chat {chat} is accepted, but not stored yet"
    )))
}

struct Writer<'a> {
    application: &'a ApplicationClient<'a>,
    keys: &'a ImportKeys,
    folder: &'a Path,
    outgoing: &'a OutgoingMessage,
}

impl Writer<'_> {
    async fn write(&self) -> Result<WrittenMessage> {
        let message = &self.outgoing.message;
        let key = self
            .keys
            .message(&self.outgoing.chat, self.outgoing.place.line, message);
        let mut changes = Vec::new();
        let mut new = NewMessage {
            reply_to: self.outgoing.reply_to,
            ..message.new.clone()
        };
        if let (None, Some(target)) = (new.reply_to, message.new.reply_to) {
            new.reply_to = Some(self.leave_deleted_target(target).await?);
            changes.push(
                "the message it replies to was not imported before it; a deleted one takes its place"
                    .to_owned(),
            );
        }
        let parts = split(&message.new.content, LONGEST_TEXT);
        new.content = parts.first().copied().unwrap_or_default().to_owned();
        new.files = self.upload_files(&mut changes).await?;
        let first = match self.create_first(&mut new, &key).await? {
            Some(created) => created,
            None => {
                changes.push("has no text; a deleted message takes its place".to_owned());
                let key = match message.number {
                    Some(number) => self.keys.deleted_message(&self.outgoing.chat, number),
                    None => format!("{key}-deleted"),
                };
                self.leave_deleted_message(&key).await?
            }
        };
        if parts.len() > 1 {
            changes.push(format!(
                "has more than {LONGEST_TEXT} characters; the text continues in the messages after it"
            ));
        }
        (new.metadata, new.files) = (None, Vec::new());
        for (index, &part) in parts.iter().enumerate().skip(1) {
            new.content = part.to_owned();
            self.create(&new, &format!("{key}-{index}")).await?;
        }
        Ok(WrittenMessage {
            number: first.body.number,
            already_there: first.replayed,
            changes,
        })
    }

    /// Returns their ids. If a file is missing or refused, its message is imported without it.
    async fn upload_files(&self, changes: &mut Vec<String>) -> Result<Vec<String>> {
        let mut ids = Vec::new();
        for file in &self.outgoing.message.files {
            if !self.folder.is_dir() {
                return Err(Error::Usage(format!(
                    "a message has files, but {} is not a folder; name theirs with --files, or an empty one to leave them out",
                    self.folder.display()
                )));
            }
            // A link could lead to any file of this machine.
            let path = path_of(self.folder, &file.id).filter(|path| !path.is_symlink());
            let Some(bytes) = path.and_then(|path| std::fs::read(path).ok()) else {
                changes.push(format!(
                    "a file is left out, because it cannot be read in {}",
                    self.folder.display()
                ));
                continue;
            };
            match self
                .application
                .upload(self.outgoing.chat_number, &file.name, bytes)
                .await
            {
                Ok(uploaded) => ids.push(uploaded.id),
                Err(Error::Refused(refusal)) if refusal.is_caused_by_content() => {
                    changes.push(format!("a file is left out: {refusal}"));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(ids)
    }

    /// `None` if the server refuses the message because it is blank.
    async fn create_first(
        &self,
        new: &mut NewMessage,
        key: &str,
    ) -> Result<Option<Response<Accepted>>> {
        let target = self
            .outgoing
            .reply_to
            .and(self.outgoing.message.new.reply_to);
        match (self.create(new, key).await, target) {
            // An earlier run had not imported the target, so a deleted message took its place.
            (Err(Error::Refused(refusal)), Some(target))
                if refusal.is(ProblemType::IdempotencyMismatch) =>
            {
                new.reply_to = Some(self.leave_deleted_target(target).await?);
                self.create(new, key).await.map(Some)
            }
            (Err(Error::Refused(refusal)), _) if is_blank(new, &refusal) => Ok(None),
            (result, _) => result.map(Some),
        }
    }

    async fn create(&self, new: &NewMessage, key: &str) -> Result<Response<Accepted>> {
        self.application
            .create_message(self.outgoing.chat_number, new, key)
            .await
    }

    /// `target`: the number in the file of a message that was not imported. Returns its new number.
    async fn leave_deleted_target(&self, target: u64) -> Result<u64> {
        let key = self.keys.deleted_message(&self.outgoing.chat, target);
        Ok(self.leave_deleted_message(&key).await?.body.number)
    }

    /// Creates a message and deletes it, so that replies can refer to its number.
    async fn leave_deleted_message(&self, key: &str) -> Result<Response<Accepted>> {
        // With the time of the import, it would move its chat to the top of every inbox.
        let created_at = Some("2000-01-01T00:00:00Z".to_owned());
        let new = NewMessage {
            created_at,
            ..NewMessage::text("deleted")
        };
        let created = self.create(&new, key).await?;
        let (chat, number) = (self.outgoing.chat_number, created.body.number);
        match self.application.delete_message(chat, number).await {
            // An earlier run has deleted it.
            Err(Error::Refused(refusal)) if refusal.is(ProblemType::Gone) => Ok(created),
            result => result.map(|_| created),
        }
    }
}

/// Whether the message was refused because there is nothing to see in it. Apart from that, a text
/// of valid length is refused only for a NUL character.
fn is_blank(new: &NewMessage, refusal: &Refusal) -> bool {
    let has_metadata = new
        .metadata
        .as_ref()
        .is_some_and(|json| json.as_str() != "{}");
    !has_metadata && refusal.is_only_about("content") && !new.content.contains('\0')
}

/// Splits a text into parts of at most `longest` characters, after white space if there is some in
/// the second half of a part. If there are several, those of only white space are left out, because
/// the server refuses them.
fn split(text: &str, longest: usize) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut rest = text;
    while let Some((end, _)) = rest.char_indices().nth(longest) {
        let words = rest[..end].trim_end_matches(|c: char| !c.is_whitespace());
        let end = if words.len() > end / 2 {
            words.len()
        } else {
            end
        };
        parts.push(&rest[..end]);
        rest = &rest[end..];
    }
    parts.push(rest);
    if parts.len() > 1 {
        parts.retain(|part| !part.trim().is_empty());
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_split_after_white_space() {
        for (text, parts) in [
            ("", &[""][..]),
            (" \n", &[" \n"]),
            ("       ", &[]),
            ("12345", &["12345"]),
            ("123456", &["12345", "6"]),
            ("123 456", &["123 ", "456"]),
            ("1 3456789", &["1 345", "6789"]),
            ("éééééé é", &["ééééé", "é é"]),
            ("a          b", &["a    ", " b"]),
        ] {
            assert_eq!(split(text, 5), parts, "{text:?}");
        }
    }
}
