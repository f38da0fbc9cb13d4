//! The columns of chats and messages: their names, and how rows are written to and read from them.
//!
//! A field of a row that is missing in one of these lists does not compile.

#![deny(unused_variables)]

use super::bind::Bind;
use super::decode::ColumnReader;
use super::driver::Parameters;
use model::error::Result;
use model::rows::{ChatRow, ChatTotals, MessageRow};
use model::{Author, Chat, Content, ExternalKey, FixedFields, Name};

pub(super) const CHAT_COLUMNS: [&str; 17] = [
    "app_id",
    "number",
    "uid",
    "fingerprint",
    "name",
    "name_rev",
    "metadata",
    "metadata_rev",
    "hide_members",
    "external_key",
    "retention_days",
    "retention_rev",
    "truncated_through",
    "state",
    "rev",
    "created_at",
    "updated_at",
];

pub(super) const MESSAGE_COLUMNS: [&str; 20] = [
    "app_id",
    "chat_number",
    "number",
    "alias_of",
    "uid",
    "fingerprint",
    "content",
    "content_rev",
    "backend_rev",
    "metadata",
    "metadata_rev",
    "author",
    "reply_to",
    "files",
    "state",
    "rev",
    "created_at",
    "accepted_at",
    "stored_at",
    "updated_at",
];

/// The columns whose bytes count against the quota. A deleted row has NULL in them.
pub(super) const CHAT_TEXTS: TextColumns = TextColumns(&[&["name", "metadata", "external_key"]]);
pub(super) const MESSAGE_TEXTS: TextColumns =
    TextColumns(&[&["content", "metadata"], &FIXED_TEXTS]);
const FIXED_TEXTS: [&str; FixedFields::TEXTS] = ["author", "files"];
pub(super) const MEMBER_TEXTS: TextColumns = TextColumns(&[&["user"]]);
pub(super) const REACTION_TEXTS: TextColumns = TextColumns(&[&["user", "emoji"]]);
pub(super) const PROFILE_TEXTS: TextColumns =
    TextColumns(&[&["user", "name", "image", "metadata"]]);

pub(super) struct TextColumns(&'static [&'static [&'static str]]);

impl TextColumns {
    /// An SQL expression for the `text_bytes` of a row. `prefix` precedes each column.
    pub(super) fn bytes(&self, prefix: &str) -> String {
        let length = |column: &&str| format!("COALESCE(OCTET_LENGTH({prefix}{column}), 0)");
        let lengths: Vec<String> = self.0.concat().iter().map(length).collect();
        lengths.join(" + ")
    }

    /// The assignments of an UPDATE that clears these columns, and the fingerprint of their texts.
    pub(super) fn cleared(&self) -> String {
        self.0.concat().join(" = NULL, ") + " = NULL, fingerprint = NULL"
    }
}

impl Bind for ChatRow {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        let Self {
            key,
            uid,
            fingerprint,
            name,
            name_rev,
            metadata,
            metadata_rev,
            hide_members,
            external_key,
            retention_days,
            retention_rev,
            truncated_through,
            state,
            rev,
            created_at,
            updated_at,
        } = self;
        let values: [&dyn Bind; CHAT_COLUMNS.len()] = [
            &key.app,
            &key.number,
            uid,
            fingerprint,
            name,
            name_rev,
            metadata,
            metadata_rev,
            hide_members,
            external_key,
            retention_days,
            retention_rev,
            truncated_through,
            state,
            rev,
            created_at,
            updated_at,
        ];
        values.bind_to(parameters)
    }
}

impl Bind for MessageRow {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        let Self {
            key,
            alias_of,
            uid,
            fingerprint,
            content,
            content_rev,
            backend_rev,
            metadata,
            metadata_rev,
            fixed:
                FixedFields {
                    author,
                    reply_to,
                    files,
                },
            state,
            rev,
            created_at,
            accepted_at,
            stored_at,
            updated_at,
        } = self;
        let values: [&dyn Bind; MESSAGE_COLUMNS.len()] = [
            &key.chat.app,
            &key.chat.number,
            &key.number,
            alias_of,
            uid,
            fingerprint,
            content,
            content_rev,
            backend_rev,
            metadata,
            metadata_rev,
            author,
            reply_to,
            files,
            state,
            rev,
            created_at,
            accepted_at,
            stored_at,
            updated_at,
        ];
        values.bind_to(parameters)
    }
}

impl ColumnReader<'_> {
    /// Reads `CHAT_COLUMNS`.
    pub(super) fn chat_row(&mut self) -> Result<ChatRow> {
        Ok(ChatRow {
            key: self.chat_key()?,
            uid: self.uid()?,
            fingerprint: self.fingerprint()?,
            name: self.text(Name::from_stored)?,
            name_rev: self.rev()?,
            metadata: self.metadata()?,
            metadata_rev: self.rev()?,
            hide_members: self.flag()?,
            external_key: self.text(ExternalKey::from_stored)?,
            retention_days: self.retention_days()?,
            retention_rev: self.rev()?,
            truncated_through: self.count()?,
            state: self.state()?,
            rev: self.rev()?,
            created_at: self.millis()?,
            updated_at: self.millis()?,
        })
    }

    /// Reads what follows `CHAT_COLUMNS` in `chat_columns`.
    pub(super) fn chat_totals(&mut self) -> Result<ChatTotals> {
        Ok(ChatTotals {
            messages_count: self.count()?,
            members_count: self.count()?,
            active_at: self.millis()?,
        })
    }

    /// Reads `chat_columns`. `None` for a stub or a deleted chat.
    pub(super) fn live_chat(&mut self) -> Result<Option<Chat>> {
        Ok(self.chat_row()?.into_live(self.chat_totals()?))
    }

    /// Reads `MESSAGE_COLUMNS`.
    pub(super) fn message_row(&mut self) -> Result<MessageRow> {
        Ok(MessageRow {
            key: self.message_key()?,
            alias_of: self.optional_number()?,
            uid: self.uid()?,
            fingerprint: self.fingerprint()?,
            content: self.text(Content::from_stored)?,
            content_rev: self.rev()?,
            backend_rev: self.rev()?,
            metadata: self.metadata()?,
            metadata_rev: self.rev()?,
            fixed: FixedFields {
                author: self.text(Author::from_stored)?,
                reply_to: self.optional_number()?,
                files: self.files()?,
            },
            state: self.state()?,
            rev: self.rev()?,
            created_at: self.millis()?,
            accepted_at: self.millis()?,
            stored_at: self.millis()?,
            updated_at: self.millis()?,
        })
    }
}
