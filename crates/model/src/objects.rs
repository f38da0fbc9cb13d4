//! The objects that clients see: applications and their keys, chats, messages and gaps.

use crate::ids::{FieldRevs, KeyId, Millis, Number, Rev, Token, Uid};
use crate::metadata::Metadata;
use crate::rates::Rates;
use crate::text::{Content, Name, User};
use crate::{ContentRevs, ExternalKey, FixedFields, MessageCounts, RetentionDays};
use serde::{Deserialize, Serialize};
use strum::{EnumString, IntoStaticStr, VariantNames};

/// Whether a row is visible. `Deleted` is final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Live,
    Deleted,
}

/// A tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Application {
    pub token: Token,
    pub name: Name,
    pub chats_count: u64,
    pub quota: Quota,
    pub used: Usage,
    pub rate_limit: Rates,
    pub retention_days: Option<RetentionDays>,
    pub created_at: Millis,
    pub updated_at: Millis,
}

/// The most that an application may store. `None`: no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quota {
    pub chats: Option<u64>,
    pub messages: Option<u64>,
    pub bytes: Option<u64>,
}

/// How many chats and messages an application stores, and how many bytes they have (`text_bytes`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub chats: u64,
    pub messages: u64,
    pub bytes: u64,
}

/// The size of a chat or message, as quotas count it: names, authors, contents and metadata in
/// UTF-8.
pub fn text_bytes<'a>(texts: impl IntoIterator<Item = Option<&'a str>>) -> usize {
    texts.into_iter().flatten().map(str::len).sum()
}

/// What a key of an application allows.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, EnumString, IntoStaticStr, Serialize, Deserialize,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Access {
    /// Only reading and searching.
    Read,
    /// Everything in the application.
    Write,
}

impl Access {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A key of an application, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRecord {
    pub id: KeyId,
    /// SHA-256 of the whole key.
    pub hash: [u8; 32],
    pub access: Access,
    pub created_at: Millis,
    /// From this time on the key is refused.
    pub expires_at: Option<Millis>,
    pub revoked_at: Option<Millis>,
}

impl KeyRecord {
    pub fn is_live(&self, now: Millis) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|expires_at| now < expires_at)
    }

    /// Whether the key was revoked or expired before `time`.
    pub fn ended_before(&self, time: Millis) -> bool {
        let mut ends = [self.revoked_at, self.expires_at].into_iter().flatten();
        ends.any(|end| end < time)
    }
}

/// A live chat as a reader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chat {
    pub number: Number,
    pub uid: Uid,
    pub name: Option<Name>,
    pub metadata: Option<Metadata>,
    pub hide_members: bool,
    pub external_key: Option<ExternalKey>,
    /// `None`: that of the application.
    pub retention_days: Option<RetentionDays>,
    pub retention_rev: Rev,
    /// The messages up to this number were removed by retention.
    pub truncated_through: u64,
    pub messages_count: u64,
    pub members_count: u64,
    /// The highest `created_at` of its messages; without any, its own.
    pub active_at: Millis,
    pub rev: Rev,
    pub field_revs: FieldRevs,
    pub created_at: Millis,
    pub updated_at: Millis,
}

/// A live message as a reader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    pub number: Number,
    pub uid: Uid,
    pub chat: Number,
    pub content: Content,
    pub metadata: Option<Metadata>,
    pub fixed: FixedFields,
    pub counts: MessageCounts,
    pub rev: Rev,
    pub field_revs: FieldRevs,
    pub content_revs: ContentRevs,
    pub created_at: Millis,
    pub stored_at: Millis,
    pub accepted_at: Millis,
    pub updated_at: Millis,
}

impl Message {
    /// The author as a user, to look up a profile.
    pub fn author(&self) -> Option<User> {
        self.fixed.user()
    }

    /// The size of a message with these fields, as quotas count it.
    pub fn text_bytes(
        content: Option<&Content>,
        metadata: Option<&Metadata>,
        fixed: &FixedFields,
    ) -> usize {
        let editable = [content.map(Content::as_str), metadata.map(Metadata::as_str)];
        text_bytes(editable) + text_bytes(fixed.texts())
    }

    /// Whether a message with this content and metadata, and without files, would be empty. Such a
    /// message is refused.
    pub fn would_be_empty(content: &Content, metadata: Option<&Metadata>) -> bool {
        content.is_blank() && metadata.is_none_or(Metadata::is_empty)
    }
}

/// A range of numbers that were assigned but will never be stored, and the cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The first number of the range.
    pub from: Number,
    /// The last number of the range.
    pub to: Number,
    pub cause: GapCause,
    pub noted_at: Millis,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EnumString, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum GapCause {
    /// The number was assigned to a request that was never stored.
    Voided,
    /// The rest of a reserved block was lost with the process that held it.
    BlockLost,
}

impl GapCause {
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The result of every accepted create, edit and delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted {
    pub number: Number,
    pub uid: Uid,
    pub rev: Rev,
    /// True when an earlier request with the same `Idempotency-Key` already received this result.
    pub replayed: bool,
}

/// A page of a list and the cursor that continues it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page<T, C = Number> {
    pub data: Vec<T>,
    /// Where the next page starts; `None` on the last page.
    pub next: Option<C>,
}
