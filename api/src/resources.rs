//! The JSON of applications, chats, messages and so on. These types are separate from the model, so that internal fields
//! cannot leak into a response and the OpenAPI document can be strict.
//!
//! `openapi` merges a flattened field into one flat schema. Every field is present; a missing value is null. Times
//! are RFC 3339 in UTC with milliseconds.

use crate::responses::ProcessingStatus;
use model::{KeyRecord, Millis, Number};
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub(crate) struct Application {
    /// Identifies the application in paths: 26 characters of Crockford's base32.
    #[schema(pattern = "^[0-7][0-9A-HJKMNP-TV-Z]{25}$")]
    pub(crate) token: String,
    pub(crate) name: String,
    #[schema(minimum = 0)]
    pub(crate) chats_count: u64,
    quota: Quota,
    used: Usage,
    #[schema(format = DateTime)]
    pub(crate) created_at: String,
    #[schema(format = DateTime)]
    pub(crate) updated_at: String,
}

/// The most that the application may store. Null: no limit.
#[derive(Serialize, ToSchema)]
struct Quota {
    #[schema(minimum = 0)]
    messages: Option<u64>,
    #[schema(minimum = 0)]
    bytes: Option<u64>,
}

/// What the application stores, counted once a minute.
#[derive(Serialize, ToSchema)]
struct Usage {
    #[schema(minimum = 0)]
    messages: u64,
    /// The size of all texts, names and metadata in UTF-8.
    #[schema(minimum = 0)]
    bytes: u64,
}

impl From<model::Application> for Application {
    fn from(application: model::Application) -> Self {
        let model::Application {
            token,
            name,
            chats_count,
            quota: model::Quota { messages, bytes },
            used,
            created_at,
            updated_at,
        } = application;
        Self {
            token: token.as_str().to_owned(),
            name: name.into(),
            chats_count,
            quota: Quota { messages, bytes },
            used: Usage {
                messages: used.messages,
                bytes: used.bytes,
            },
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

/// An application and its new key, which is shown only once.
#[derive(Serialize, ToSchema)]
pub(crate) struct ApplicationWithKey {
    #[serde(flatten)]
    pub(crate) application: Application,
    /// `cs_<key_id>_<secret>`; null in a repeated response, because the secret is not stored.
    pub(crate) api_key: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct ApplicationList {
    pub(crate) data: Vec<Application>,
    pub(crate) meta: PageMeta,
    /// `after` of the next page; null on the last page.
    pub(crate) next: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct PageMeta {
    /// 1 if `after` was sent.
    pub(crate) page: u64,
    pub(crate) per_page: u64,
    pub(crate) total: u64,
    pub(crate) total_pages: u64,
}

/// `read` allows only reading and searching, `write` allows everything in the application.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Access {
    Read,
    Write,
}

impl From<model::Access> for Access {
    fn from(access: model::Access) -> Self {
        match access {
            model::Access::Read => Self::Read,
            model::Access::Write => Self::Write,
        }
    }
}

/// A key without its secret.
#[derive(Serialize, ToSchema)]
pub(crate) struct Key {
    pub(crate) id: String,
    pub(crate) access: Access,
    #[schema(format = DateTime)]
    pub(crate) created_at: String,
    /// The key is refused from this time on; null if it does not expire.
    #[schema(format = DateTime)]
    pub(crate) expires_at: Option<String>,
    /// The key is refused from this time on; null if it was not revoked.
    #[schema(format = DateTime)]
    pub(crate) revoked_at: Option<String>,
}

impl From<KeyRecord> for Key {
    fn from(key: KeyRecord) -> Self {
        let KeyRecord {
            id,
            hash: _,
            access,
            created_at,
            expires_at,
            revoked_at,
        } = key;
        Self {
            id: id.to_string(),
            access: access.into(),
            created_at: created_at.to_rfc3339(),
            expires_at: rfc3339(expires_at),
            revoked_at: rfc3339(revoked_at),
        }
    }
}

/// A token with which a user sends requests.
#[derive(Serialize, ToSchema)]
pub(crate) struct UserToken {
    /// A JSON Web Token. Its claims are `aud`, the token of the application, `sub`, the user, and `exp`.
    pub(crate) token: String,
    pub(crate) user: String,
    #[schema(format = DateTime)]
    pub(crate) expires_at: String,
}

/// A user who can read and write a chat.
#[derive(Serialize, ToSchema)]
pub(crate) struct Member {
    user: String,
    /// The number of the last message that the user has read; 0 if none.
    #[schema(minimum = 0)]
    read_through: u64,
}

impl From<model::Member> for Member {
    fn from(member: model::Member) -> Self {
        let model::Member { user, read_through } = member;
        Self {
            user: user.into(),
            read_through,
        }
    }
}

/// A chat as one of its members sees it.
#[derive(Serialize, ToSchema)]
pub(crate) struct MemberChat {
    #[serde(flatten)]
    chat: Chat,
    last_message: Option<Message>,
    /// The number of the last message that the user has read; 0 if none.
    #[schema(minimum = 0)]
    read_through: u64,
    /// The messages of others after that one; 100 means 100 or more.
    #[schema(minimum = 0, maximum = 100)]
    unread: u64,
}

impl From<model::MemberChat> for MemberChat {
    fn from(member_chat: model::MemberChat) -> Self {
        let model::MemberChat {
            chat,
            last_message,
            read_through,
            unread,
        } = member_chat;
        Self {
            chat: chat.into(),
            last_message: last_message.map(Message::from),
            read_through,
            unread,
        }
    }
}

/// An application whose data is being deleted.
#[derive(Serialize, ToSchema)]
#[schema(as = Deleting)]
pub(crate) struct DeletedApplication {
    pub(crate) token: String,
    pub(crate) status: ProcessingStatus,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Chat {
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) number: u64,
    #[schema(format = "uuid")]
    pub(crate) id: String,
    pub(crate) name: Option<String>,
    #[schema(value_type = Option<Map<String, Value>>)]
    pub(crate) metadata: Option<Box<RawValue>>,
    #[schema(minimum = 0)]
    pub(crate) messages_count: u64,
    #[schema(minimum = 0)]
    pub(crate) rev: u64,
    #[schema(format = DateTime)]
    pub(crate) created_at: String,
    #[schema(format = DateTime)]
    pub(crate) updated_at: String,
}

impl From<model::Chat> for Chat {
    fn from(chat: model::Chat) -> Self {
        let model::Chat {
            number,
            uid,
            name,
            metadata,
            messages_count,
            rev,
            created_at,
            updated_at,
            field_revs: _,
        } = chat;
        Self {
            number: number.get(),
            id: uid.to_string(),
            name: name.map(String::from),
            metadata: metadata.map(Box::from),
            messages_count,
            rev: rev.get(),
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Message {
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) number: u64,
    #[schema(format = "uuid")]
    pub(crate) id: String,
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) chat_number: u64,
    pub(crate) content: String,
    pub(crate) author: Option<String>,
    #[schema(value_type = Option<Map<String, Value>>)]
    pub(crate) metadata: Option<Box<RawValue>>,
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) reply_to: Option<u64>,
    #[schema(minimum = 0)]
    pub(crate) rev: u64,
    #[schema(format = DateTime)]
    pub(crate) created_at: String,
    #[schema(format = DateTime)]
    pub(crate) updated_at: String,
}

impl From<model::Message> for Message {
    fn from(message: model::Message) -> Self {
        let model::Message {
            number,
            uid,
            chat,
            content,
            author,
            metadata,
            reply_to,
            rev,
            created_at,
            stored_at: _,
            accepted_at: _,
            updated_at,
            field_revs: _,
        } = message;
        Self {
            number: number.get(),
            id: uid.to_string(),
            chat_number: chat.get(),
            content: content.into(),
            author: author.map(String::from),
            metadata: metadata.map(Box::from),
            reply_to: reply_to.map(Number::get),
            rev: rev.get(),
            created_at: created_at.to_rfc3339(),
            updated_at: updated_at.to_rfc3339(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct MessageList {
    pub(crate) data: Vec<Message>,
    /// `after` (or `before`) of the next page; null on the last page.
    pub(crate) next: Option<u64>,
    /// The highest number up to which no further messages can appear; at least `after`.
    #[schema(minimum = 0)]
    pub(crate) complete_through: u64,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct MessageStatus {
    pub(crate) status: Status,
    #[schema(format = DateTime)]
    pub(crate) accepted_at: Option<String>,
    #[schema(format = DateTime)]
    pub(crate) stored_at: Option<String>,
    /// Whether a search can find this `rev` now.
    pub(crate) searchable: bool,
    #[schema(minimum = 0)]
    pub(crate) rev: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Status {
    Processing,
    Stored,
    Deleted,
    Voided,
}

/// A range of numbers that were taken but will never be stored.
#[derive(Serialize, ToSchema)]
pub(crate) struct Gap {
    #[schema(minimum = 1)]
    from: u64,
    #[schema(minimum = 1)]
    to: u64,
    #[schema(value_type = GapCause)]
    cause: &'static str,
    #[schema(format = DateTime)]
    noted_at: String,
}

/// Why nothing is stored under a number.
#[derive(ToSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    dead_code,
    reason = "only its schema is used; model::GapCause is serialized"
)]
pub(crate) enum GapCause {
    Voided,
    BlockLost,
}

impl From<model::Gap> for Gap {
    fn from(gap: model::Gap) -> Self {
        let model::Gap {
            from,
            to,
            cause,
            noted_at,
        } = gap;
        Self {
            from: from.get(),
            to: to.get(),
            cause: cause.as_str(),
            noted_at: noted_at.to_rfc3339(),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub(crate) struct ChatMember {
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) chat_number: u64,
    pub(crate) user: String,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct DeletedChat {
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) number: u64,
    #[schema(format = "uuid")]
    pub(crate) id: String,
    #[schema(minimum = 0)]
    pub(crate) rev: u64,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct DeletedMessage {
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) number: u64,
    #[schema(format = "uuid")]
    pub(crate) id: String,
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) chat_number: u64,
    #[schema(minimum = 0)]
    pub(crate) rev: u64,
}

/// How far a member has read a chat.
#[derive(Serialize, ToSchema)]
pub(crate) struct ReadPosition {
    #[serde(flatten)]
    pub(crate) member: ChatMember,
    #[schema(minimum = 1, maximum = 9_007_199_254_740_991_u64)]
    pub(crate) read_through: u64,
}

/// A chat and the token of its application.
#[derive(Serialize, ToSchema)]
pub(crate) struct AdminChat {
    application_token: String,
    #[serde(flatten)]
    chat: Chat,
}

impl From<(model::Token, model::Chat)> for AdminChat {
    fn from((token, chat): (model::Token, model::Chat)) -> Self {
        Self {
            application_token: token.as_str().to_owned(),
            chat: chat.into(),
        }
    }
}

/// A message and the token of its application.
#[derive(Serialize, ToSchema)]
pub(crate) struct AdminMessage {
    application_token: String,
    #[serde(flatten)]
    message: Message,
}

impl From<(model::Token, model::Message)> for AdminMessage {
    fn from((token, message): (model::Token, model::Message)) -> Self {
        Self {
            application_token: token.as_str().to_owned(),
            message: message.into(),
        }
    }
}

pub(crate) fn rfc3339(time: Option<Millis>) -> Option<String> {
    time.map(Millis::to_rfc3339)
}
