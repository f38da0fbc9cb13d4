//! `chatctl export`: writes chats as JSON Lines that `chatctl import` can read.
//!
//! Messages are written in the order of their numbers, and only up to `complete_through`: the
//! export waits for messages that are accepted but not stored yet. A line that contains only `chat`
//! is written for a chat without messages, and before the messages of a chat that has more than a
//! name. Reactions follow their message, and members the messages of their chat. A profile is
//! never the first line, because that line identifies an import.

use super::read_list;
use super::tail::complete_through;
use crate::args::{ExportArguments, ExportTarget};
use crate::client::{ApplicationClient, MaybeStored};
use crate::error::{Error, Result};
use crate::import::line::{FileOfLine, path_of};
use crate::render::count;
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use wire::{
    Chat, InboxEntry, Json, List, Member, MemberEdit, Message, NewMessage, ProblemType, Profile,
    Reaction, UserReaction,
};

const PAGE: u64 = 200;

pub(crate) async fn export(
    application: &ApplicationClient<'_>,
    arguments: &ExportArguments,
) -> Result<()> {
    write_to(
        application,
        &arguments.target,
        async |export| match arguments.chat {
            Some(number) => export.export_chat_number(number).await,
            None => export.export_all().await,
        },
    )
    .await
}

/// `chatctl user export`. Each line is an object with one field, which says what it is.
pub(crate) async fn export_user(
    application: &ApplicationClient<'_>,
    user: &str,
    target: &ExportTarget,
) -> Result<()> {
    write_to(application, target, async |export| {
        export.export_user(user).await
    })
    .await
}

async fn write_to(
    application: &ApplicationClient<'_>,
    target: &ExportTarget,
    write: impl AsyncFnOnce(&mut Export<'_>) -> Result<()>,
) -> Result<()> {
    let ExportTarget { file, files } = target;
    let partial = partial_file(file);
    let to_terminal = file == "-" && io::IsTerminal::is_terminal(&io::stdout());
    let out: Box<dyn Write> = match file.as_str() {
        "-" => Box::new(io::stdout()),
        path => {
            let path = partial.as_deref().unwrap_or(Path::new(path));
            let created = File::create(path);
            Box::new(created.map_err(|error| Error::io(path.display().to_string(), error))?)
        }
    };
    let mut export = Export {
        application,
        out: BufWriter::with_capacity(1 << 16, out),
        file,
        folder: files
            .clone()
            .or_else(|| partial.as_ref().map(|_| format!("{file}.files").into())),
        files_left_out: 0,
        files_missing: 0,
        bar: progress_bar(to_terminal),
        messages: 0,
    };
    let exported = write(&mut export).await;
    let exported = exported.and_then(|()| export.flush());
    export.bar.finish_and_clear();
    if export.files_left_out > 0 {
        eprintln!(
            "the bytes of {} are left out; --files FOLDER saves them",
            count(export.files_left_out, "file")
        );
    }
    let has_all_files = match export.files_missing {
        0 => Ok(()),
        missing => Err(Error::Incomplete(format!(
            "the export lacks {}; tell the administrator of the server",
            count(missing, "file")
        ))),
    };
    let Some(partial) = partial else {
        return exported.and(has_all_files);
    };
    if exported.is_err() {
        // The error of the export matters more than a file that is left over.
        let _ = fs::remove_file(&partial);
        return exported;
    }
    // Replaces the file that a symbolic link points to, not the link.
    let target = fs::canonicalize(file).unwrap_or_else(|_| file.into());
    fs::rename(&partial, target)
        .map_err(|error| Error::io(file, error))
        .and(has_all_files)
}

/// The file to write to until the export is complete, so that a failed one does not replace an
/// older one. `None` for standard output, and for a device or pipe.
fn partial_file(file: &str) -> Option<PathBuf> {
    let replaces_file = fs::metadata(file).map_or(true, |existing| existing.is_file());
    (file != "-" && replaces_file).then(|| format!("{file}.part").into())
}

fn progress_bar(hidden: bool) -> ProgressBar {
    let style = ProgressStyle::with_template("{spinner} {elapsed}  {msg}");
    let bar = if hidden {
        ProgressBar::hidden()
    } else {
        ProgressBar::no_length()
    };
    bar.with_style(style.expect("the template is valid"))
}

/// A line that import can read. Absent fields are left out.
#[derive(Serialize)]
struct Line<'a> {
    chat: ChatOfLine<'a>,
    #[serde(flatten)]
    message: Option<MessageOfLine>,
    #[serde(flatten)]
    addition: Option<Addition>,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Addition {
    Reaction {
        message: u64,
        #[serde(flatten)]
        reaction: Reaction,
    },
    Member {
        user: String,
        #[serde(flatten)]
        edit: MemberEdit,
    },
    Profile(Profile),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum OfUser<'a> {
    Profile(Profile),
    Member {
        chat_number: u64,
        chat_name: Option<String>,
        role: &'a str,
        read_through: u64,
        muted: bool,
    },
    Message(Message),
    Reaction(UserReaction),
}

#[derive(Serialize)]
struct ChatOfLine<'a> {
    number: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    hide_members: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    retention_days: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<&'a Json>,
}

#[derive(Serialize)]
struct MessageOfLine {
    number: u64,
    /// Taken out of `new`, because a line shows it before the text.
    #[serde(skip_serializing_if = "Option::is_none")]
    author: Option<String>,
    #[serde(flatten)]
    new: NewMessage,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<FileOfLine>,
}

impl<'a> Line<'a> {
    fn without_message(chat: &'a Chat) -> Self {
        Self {
            chat: ChatOfLine {
                number: chat.number,
                name: chat.name.as_deref(),
                key: chat.key.as_deref(),
                hide_members: chat.hide_members,
                retention_days: chat.retention_days,
                metadata: chat.metadata.as_ref(),
            },
            message: None,
            addition: None,
        }
    }

    /// Has only what identifies the chat.
    fn in_chat(chat: &'a Chat, message: Option<MessageOfLine>, addition: Option<Addition>) -> Self {
        let chat = ChatOfLine {
            key: None,
            hide_members: false,
            retention_days: None,
            metadata: None,
            ..Self::without_message(chat).chat
        };
        Self {
            chat,
            message,
            addition,
        }
    }

    fn with_message(chat: &'a Chat, message: Message) -> Self {
        let number = message.number;
        let files = Vec::from_iter(message.files.iter().map(|file| FileOfLine {
            id: file.id.clone(),
            name: file.name.clone(),
        }));
        let mut new = NewMessage::from(message);
        let author = new.author.take();
        Self::in_chat(
            chat,
            Some(MessageOfLine {
                number,
                author,
                new,
                files,
            }),
            None,
        )
    }
}

struct Export<'a> {
    application: &'a ApplicationClient<'a>,
    out: BufWriter<Box<dyn Write>>,
    file: &'a str,
    /// For the files of messages.
    folder: Option<PathBuf>,
    files_left_out: u64,
    /// Those whose bytes the server has lost.
    files_missing: u64,
    bar: ProgressBar,
    messages: u64,
}

impl Export<'_> {
    async fn export_all(&mut self) -> Result<()> {
        let mut after = 0;
        loop {
            let page = self.application.chats(after, PAGE).await?;
            for chat in &page.data {
                match self.export_chat(chat, false).await {
                    Err(Error::Refused(refusal))
                        if refusal.is(ProblemType::Gone) || refusal.is(ProblemType::NotFound) =>
                    {
                        self.bar.suspend(|| {
                            eprintln!("chat {} was deleted during the export", chat.number)
                        });
                    }
                    result => result?,
                }
            }
            match page.next {
                Some(next) => after = next,
                None => break,
            }
        }
        let application = self.application;
        let write = |profile| self.write(&Addition::Profile(profile));
        read_list(application, &["users"], &[], None, write)
            .await
            .map(drop)
    }

    async fn export_user(&mut self, user: &str) -> Result<()> {
        let application = self.application;
        self.write(&OfUser::Profile(application.profile(user).await?))?;
        let write = |entry: InboxEntry| {
            // Without the last message and the other members, which are about others.
            let InboxEntry {
                chat,
                role,
                read_through,
                muted,
                ..
            } = entry;
            self.write(&OfUser::Member {
                chat_number: chat.number,
                chat_name: chat.name,
                role: role.as_str(),
                read_through,
                muted,
            })
        };
        read_list(application, &["users", user, "chats"], &[], None, write).await?;
        let mut after = None;
        loop {
            let List { data, next } = application
                .page(
                    &["users", user, "messages"],
                    &[("limit", PAGE.to_string())],
                    after,
                )
                .await?;
            for message in data {
                self.save_files(&message).await?;
                self.write(&OfUser::Message(message))?;
            }
            let Some(next) = next else { break };
            after = Some(next.to_string());
        }
        let write = |reaction| self.write(&OfUser::Reaction(reaction));
        read_list(application, &["users", user, "reactions"], &[], None, write)
            .await
            .map(drop)
    }

    async fn export_chat_number(&mut self, number: u64) -> Result<()> {
        match self.application.chat(number).await? {
            MaybeStored::Stored(chat) => self.export_chat(&chat, true).await,
            MaybeStored::Processing => Err(Error::Incomplete(format!(
                "chat {number} is accepted, but not stored yet; try again later"
            ))),
        }
    }

    /// `with_profiles`: also writes those of its members.
    async fn export_chat(&mut self, chat: &Chat, with_profiles: bool) -> Result<()> {
        let mut has_written_chat = false;
        if chat.metadata.is_some()
            || chat.key.is_some()
            || chat.hide_members
            || chat.retention_days.is_some()
        {
            self.write(&Line::without_message(chat))?;
            has_written_chat = true;
        }
        let mut after = 0;
        let mut waiting_since = None;
        loop {
            let page = self.application.messages(chat.number, after, PAGE).await?;
            let complete_through = complete_through(&page, after);
            let last = page.data.last();
            let all_written = last.is_none_or(|message| message.number <= complete_through);
            for message in page
                .data
                .into_iter()
                .take_while(|message| message.number <= complete_through)
            {
                let with_reactions = Some(message.number).filter(|_| !message.reactions.is_empty());
                self.save_files(&message).await?;
                self.write(&Line::with_message(chat, message))?;
                if let Some(message) = with_reactions {
                    self.export_reactions(chat, message).await?;
                }
                has_written_chat = true;
                self.messages += 1;
            }
            self.bar
                .set_message(format!("{} messages, chat {}", self.messages, chat.number));
            self.bar.tick();
            if all_written && page.next.is_none() {
                break;
            }
            if complete_through > after {
                (after, waiting_since) = (complete_through, None);
                continue;
            }
            let since = *waiting_since.get_or_insert_with(Instant::now);
            if since.elapsed() > self.application.retry_for() {
                return Err(Error::Incomplete(format!(
                    "a message after number {after} of chat {} is accepted, but not stored yet; try again later",
                    chat.number
                )));
            }
            sleep(Duration::from_millis(200)).await;
        }
        if !has_written_chat {
            self.write(&Line::without_message(chat))?;
        }
        self.export_members(chat, with_profiles).await
    }

    /// Each under its id.
    async fn save_files(&mut self, message: &Message) -> Result<()> {
        let Some(folder) = &self.folder else {
            self.files_left_out += message.files.len() as u64;
            return Ok(());
        };
        for file in &message.files {
            let (chat, application) = (message.chat_number, self.application);
            let (Some(path), Some(bytes)) = (
                path_of(folder, &file.id),
                application.download(chat, &file.id).await?,
            ) else {
                let is_lost = application.file(chat, &file.id).await?.is_some();
                self.files_missing += u64::from(is_lost);
                let why = if is_lost {
                    "has no bytes on the server"
                } else {
                    "was removed during the export"
                };
                self.bar
                    .suspend(|| eprintln!("the file {} {why}", file.id.escape_debug()));
                continue;
            };
            let saved = fs::create_dir_all(folder).and_then(|()| fs::write(&path, bytes));
            saved.map_err(|error| Error::io(path.display().to_string(), error))?;
        }
        Ok(())
    }

    async fn export_reactions(&mut self, chat: &Chat, message: u64) -> Result<()> {
        let application = self.application;
        let path = [
            "chats",
            &chat.number.to_string(),
            "messages",
            &message.to_string(),
            "reactions",
        ];
        let write = |reaction| {
            self.write(&Line::in_chat(
                chat,
                None,
                Some(Addition::Reaction { message, reaction }),
            ))
        };
        match read_list(application, &path, &[], None, write).await {
            // The message was deleted meanwhile.
            Err(Error::Refused(refusal)) if refusal.is(ProblemType::Gone) => Ok(()),
            read => read.map(drop),
        }
    }

    async fn export_members(&mut self, chat: &Chat, with_profiles: bool) -> Result<()> {
        if chat.members_count == 0 {
            return Ok(());
        }
        let application = self.application;
        let write = |member: Member| {
            let Member {
                user,
                role,
                read_through,
                muted,
                name,
                image,
                metadata,
            } = member;
            if with_profiles && (name.is_some() || image.is_some() || metadata.is_some()) {
                self.write(&Addition::Profile(Profile {
                    user: user.clone(),
                    name,
                    image,
                    metadata,
                }))?;
            }
            let edit = MemberEdit {
                role: Some(role.as_str().to_owned()),
                read_through: Some(read_through),
                muted,
            };
            self.write(&Line::in_chat(
                chat,
                None,
                Some(Addition::Member { user, edit }),
            ))
        };
        read_list(
            application,
            &["chats", &chat.number.to_string(), "members"],
            &[],
            None,
            write,
        )
        .await
        .map(drop)
    }

    fn write(&mut self, line: &impl Serialize) -> Result<()> {
        let mut text = serde_json::to_vec(line).expect("the value has a JSON form");
        text.push(b'\n');
        self.out
            .write_all(&text)
            .map_err(|error| Error::io(self.file, error))
    }

    fn flush(&mut self) -> Result<()> {
        self.out
            .flush()
            .map_err(|error| Error::io(self.file, error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::line::{ChatId, parse};
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    fn chat() -> Chat {
        let json = r#"{"number":3,"id":"u","name":"billing","metadata":{"a":1},"messages_count":1,"rev":0,
            "created_at":"2026-01-02T03:04:05.000Z","updated_at":"2026-01-02T03:04:05.000Z"}"#;
        serde_json::from_str(json).unwrap()
    }

    fn message() -> Message {
        let json = r#"{"number":12,"id":"u","chat_number":3,"content":"a\nb\u0001","author":"Ada",
            "metadata":{"z":1,"a":2},"reply_to":11,"rev":5,"created_at":"2026-01-02T03:04:05.678Z",
            "updated_at":"2026-01-02T03:04:06.000Z"}"#;
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn import_reads_what_export_writes() {
        let chat = chat();
        let text = serde_json::to_string(&Line::with_message(&chat, message())).unwrap();
        assert_eq!(
            text,
            r#"{"chat":{"number":3,"name":"billing"},"number":12,"author":"Ada","content":"a\nb\u0001","metadata":{"z":1,"a":2},"reply_to":11,"created_at":"2026-01-02T03:04:05.678Z"}"#
        );
        let line = parse(text.as_bytes()).unwrap();
        assert_eq!(line.chat.id, ChatId::Number(3));
        assert_eq!(line.message.unwrap().new.content, "a\nb\u{1}");
        let without_message = serde_json::to_string(&Line::without_message(&chat)).unwrap();
        let line = parse(without_message.as_bytes()).unwrap();
        assert_eq!(
            (line.chat.new.metadata, line.message),
            (chat.metadata.clone(), None)
        );
    }
    proptest! {
        #[test]
        fn every_exported_message_is_imported_unchanged(
            content: String,
            author: Option<String>,
            key: String,
            value: String,
            reply_to in proptest::option::of(1_u64..1 << 53),
        ) {
            let metadata = Some(Json::of(&BTreeMap::from([(key, value)])));
            let message = Message { content, author, metadata, reply_to, ..message() };
            let text = serde_json::to_vec(&Line::with_message(&chat(), message.clone())).unwrap();
            let imported = parse(&text).unwrap().message.unwrap().new;
            prop_assert_eq!(imported, NewMessage::from(message));
        }
    }
}
