//! The JSON types of the HTTP API.
//!
//! Every field of an object is kept, so that `--json` prints what was received. Times remain text, because
//! `chatctl` never compares them.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

/// The greatest number of a chat or message. Greater ones are not exact in every JSON parser.
pub(crate) const GREATEST_NUMBER: u64 = (1 << 53) - 1;

/// JSON as it was received or given, so that its numbers keep their digits.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(transparent)]
pub(crate) struct Json(pub(crate) Box<RawValue>);

impl Json {
    pub(crate) fn of(value: &impl Serialize) -> Self {
        Self(serde_json::value::to_raw_value(value).expect("the value has a JSON form"))
    }

    pub(crate) fn as_str(&self) -> &str {
        self.0.get()
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Application {
    pub(crate) token: String,
    pub(crate) name: String,
    pub(crate) chats_count: u64,
    pub(crate) quota: Quota,
    pub(crate) used: Usage,
    pub(crate) created_at: String,
    pub(crate) updated_at: String,
    /// Only in the first response to a create or a rotation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) api_key: Option<String>,
}

/// The most that an application may store. `None`: no limit.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Quota {
    pub(crate) messages: Option<u64>,
    pub(crate) bytes: Option<u64>,
}

/// What an application stores.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Usage {
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Applications {
    pub(crate) data: Vec<Application>,
    pub(crate) meta: Meta,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Meta {
    pub(crate) page: u64,
    pub(crate) total: u64,
    pub(crate) total_pages: u64,
}

/// A key without its secret.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Key {
    pub(crate) id: String,
    /// `read` or `write`.
    pub(crate) access: String,
    pub(crate) created_at: String,
    pub(crate) expires_at: Option<String>,
    pub(crate) revoked_at: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Keys {
    pub(crate) data: Vec<Key>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Chat {
    pub(crate) number: u64,
    pub(crate) id: String,
    pub(crate) name: Option<String>,
    pub(crate) metadata: Option<Json>,
    pub(crate) messages_count: u64,
    pub(crate) rev: u64,
    pub(crate) created_at: String,
    pub(crate) updated_at: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Chats {
    pub(crate) data: Vec<Chat>,
    pub(crate) next: Option<u64>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Message {
    pub(crate) number: u64,
    pub(crate) id: String,
    pub(crate) chat_number: u64,
    pub(crate) content: String,
    pub(crate) author: Option<String>,
    pub(crate) metadata: Option<Json>,
    pub(crate) reply_to: Option<u64>,
    pub(crate) rev: u64,
    pub(crate) created_at: String,
    pub(crate) updated_at: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Messages {
    pub(crate) data: Vec<Message>,
    pub(crate) next: Option<u64>,
    /// Every number up to this one is a message, an alias or an explained gap.
    #[serde(default)]
    pub(crate) complete_through: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Events {
    pub(crate) data: Vec<Event>,
    /// The position after these events.
    pub(crate) next: String,
    /// Whether events are missing before `next`.
    pub(crate) reset: bool,
}

/// A change of a chat or message.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Event {
    pub(crate) id: String,
    /// Like `message.created`.
    pub(crate) event: String,
    /// The chat or message. If it was deleted, only its numbers, its id and its rev.
    pub(crate) data: Json,
}

/// What the object of an event is.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct EventSubject {
    /// `None` if the object is a member.
    pub(crate) number: Option<u64>,
    /// `None` if the object is a chat.
    pub(crate) chat_number: Option<u64>,
    /// Only of a chat.
    pub(crate) name: Option<String>,
    pub(crate) user: Option<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct NewToken {
    pub(crate) user: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) expires_in: Option<u64>,
}

/// The token of a user.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct UserToken {
    pub(crate) token: String,
    pub(crate) user: String,
    pub(crate) expires_at: String,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Member {
    pub(crate) user: String,
    pub(crate) read_through: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Members {
    pub(crate) data: Vec<Member>,
    pub(crate) next: Option<String>,
}

/// The response to a create, an edit and a delete.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Accepted {
    pub(crate) number: u64,
    pub(crate) id: String,
    pub(crate) rev: u64,
    pub(crate) status: String,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SearchPage {
    #[serde(default)]
    pub(crate) query_truncated: bool,
    pub(crate) total: u64,
    pub(crate) total_capped: bool,
    pub(crate) total_pages: u64,
    pub(crate) page: u64,
    pub(crate) per_page: u64,
    pub(crate) messages: Vec<FoundMessage>,
    pub(crate) next: Option<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct FoundMessage {
    #[serde(flatten)]
    pub(crate) message: Message,
    #[serde(flatten)]
    pub(crate) hit: Hit,
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Hit {
    pub(crate) message_number: u64,
    /// `None` for users.
    pub(crate) score: Option<f64>,
    /// An excerpt of the HTML-escaped content with `<em>` around what matched.
    pub(crate) highlight: String,
}

/// serde cannot flatten a type that contains a `RawValue`, so the object is parsed twice.
impl<'de> Deserialize<'de> for FoundMessage {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let json = Box::<RawValue>::deserialize(from)?;
        let message = serde_json::from_str(json.get()).map_err(D::Error::custom)?;
        let hit = serde_json::from_str(json.get()).map_err(D::Error::custom)?;
        Ok(Self { message, hit })
    }
}

/// The fields of a message to change.
#[derive(Debug, Serialize)]
pub(crate) struct MessageChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) content: Option<String>,
    /// `null` removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Json>,
}

#[derive(Debug, Serialize)]
pub(crate) struct NewKey {
    pub(crate) access: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) expires_at: Option<String>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct NewChat {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Json>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(crate) struct NewMessage {
    pub(crate) content: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) author: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reply_to: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) created_at: Option<String>,
}

/// One field of a refused request.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct FieldError {
    pub(crate) field: String,
    pub(crate) problem: String,
    pub(crate) fix: String,
}

/// Defined by RFC 9457.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ProblemDetails {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) title: String,
    pub(crate) status: u16,
    #[serde(default)]
    pub(crate) detail: Option<String>,
    /// The id of the request, which the server's log contains.
    #[serde(default)]
    pub(crate) instance: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) errors: Vec<FieldError>,
}
