//! Routes outside of an application: lists across all applications, for administrators, and messages that name their
//! application in the body.

use super::messages::{AcceptedOrMessage, created};
use crate::error::HttpProblem;
use crate::paths::BASE_PATH;
use crate::request::auth::{Admin, authenticate_application, credential};
use crate::request::body::ParsedBody;
use crate::request::fields::{Fields, RequestBody};
use crate::request::idempotency::Idempotency;
use crate::request::prefer::WaitPreference;
use crate::request::query::{NoQuery, Query};
use crate::responses::list_response;
use crate::state::ApiState;
use axum::extract::{FromRequestParts, State};
use axum::response::Response;
use http::Uri;
use http::request::Parts;
use model::{AppId, ChatKey, InvalidValue, MessageKey, Number};
use ops::{Credential, NewMessage};
use std::sync::Arc;
use utoipa_axum::router::UtoipaMethodRouter;
use utoipa_axum::routes;
use wire::{AdminChat, AdminMessage, List};

type AdminChatList = List<AdminChat, String>;
type AdminMessageList = List<AdminMessage, String>;
type AddressedMessageBody = ParsedBody<AddressedMessage>;

pub(crate) fn routes() -> Vec<UtoipaMethodRouter<Arc<ApiState>>> {
    vec![routes!(list_chats), routes!(list_messages, create)]
}

/// List the chats of all applications.
///
/// Needs the admin key.
#[utoipa::path(
    get,
    path = "/chats",
    tag = "administration",
    operation_id = "list_all_chats",
    params(
        ("after" = Option<String>, Query, description = "`next` of the previous page."),
        ("limit" = Option<u64>, Query, description = "Default: 50.", minimum = 1, maximum = 200),
    ),
    responses((status = 200, description = "A page.", body = AdminChatList)),
)]
async fn list_chats(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    uri: Uri,
    mut query: Query,
) -> Result<Response, HttpProblem> {
    let (after, limit) = (query.take_parsed("after", parse_chat_cursor), query.limit());
    query.finish()?;
    let page = api.ops.all_chats(after, limit).await?;
    let next = page.next.map(chat_cursor);
    Ok(list_response::<AdminChat, _>(&uri, limit, page.data, next))
}

/// List the messages of all applications.
///
/// Needs the admin key.
#[utoipa::path(
    get,
    path = "/messages",
    tag = "administration",
    operation_id = "list_all_messages",
    params(
        ("after" = Option<String>, Query, description = "`next` of the previous page."),
        ("limit" = Option<u64>, Query, description = "Default: 50.", minimum = 1, maximum = 200),
    ),
    responses((status = 200, description = "A page.", body = AdminMessageList)),
)]
async fn list_messages(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    uri: Uri,
    mut query: Query,
) -> Result<Response, HttpProblem> {
    let (after, limit) = (
        query.take_parsed("after", parse_message_cursor),
        query.limit(),
    );
    query.finish()?;
    let page = api.ops.all_messages(after, limit).await?;
    let next = page.next.map(message_cursor);
    Ok(list_response::<AdminMessage, _>(
        &uri, limit, page.data, next,
    ))
}

struct AddressedMessage {
    token: String,
    chat: Number,
    message: NewMessage,
}

impl RequestBody for AddressedMessage {
    const NAME: &'static str = "AddressedMessageBody";
    const ABOUT: &'static str = "A message together with its application and chat.";
    const WRAPPERS: &'static [&'static str] = NewMessage::WRAPPERS;
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            token: fields.required("application_token").unwrap_or_default(),
            chat: fields.required("chat_number").unwrap_or(Number::MAX),
            message: NewMessage::read(fields),
        }
    }
}

/// Send a message to the chat named in the body.
#[utoipa::path(
    post,
    path = "/messages",
    tag = "messages",
    operation_id = "create_addressed_message",
    params(
        ("Idempotency-Key" = Option<String>, Header, description = "A repeated request with the same key creates nothing."),
        ("Prefer" = Option<String>, Header, description = "`wait=N`: wait up to N (at most 10) seconds until it is stored, and return it."),
    ),
    request_body = AddressedMessageBody,
    responses((status = 201, description = "Accepted.", body = AcceptedOrMessage)),
)]
async fn create(
    State(api): State<Arc<ApiState>>,
    UnauthenticatedRequest(parts): UnauthenticatedRequest,
    _: NoQuery,
    Idempotency(key): Idempotency,
    wait: WaitPreference,
    ParsedBody(body): AddressedMessageBody,
) -> Result<Response, HttpProblem> {
    let AddressedMessage {
        token,
        chat,
        message,
    } = body;
    let tenant = authenticate_application(&api, &parts, &token).await?;
    let message = api
        .ops
        .create_message(tenant.id, chat, message, key, tenant.origin())
        .await?;
    let number = message.number;
    let location = format!("{BASE_PATH}/applications/{token}/chats/{chat}/messages/{number}");
    Ok(created(&api, tenant.id, chat, message, &location, wait).await)
}

/// A request that names its application in the body, so it is authenticated after the body is parsed. If keys are
/// required, a request without any credential is refused before its body is read.
struct UnauthenticatedRequest(Parts);

impl FromRequestParts<Arc<ApiState>> for UnauthenticatedRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        match credential(&api.settings.auth, &parts.headers) {
            Credential::Missing => Err(HttpProblem::unauthenticated()),
            Credential::Open | Credential::Admin | Credential::Key(_) | Credential::IssuedBy(_) => {
                Ok(Self(parts.clone()))
            }
        }
    }
}

/// An `AppId` is written with 16 hexadecimal digits, a `Number` (53 bits) with 14.
const APP_DIGITS: usize = 16;
const NUMBER_DIGITS: usize = 14;

fn chat_cursor(key: ChatKey) -> String {
    format!("{:016x}{:014x}", key.app.get(), key.number.get())
}

fn message_cursor(key: MessageKey) -> String {
    format!("{}{:014x}", chat_cursor(key.chat), key.number.get())
}

fn parse_chat_cursor(text: &str) -> Result<ChatKey, InvalidValue> {
    chat(text).ok_or_else(invalid_cursor)
}

fn parse_message_cursor(text: &str) -> Result<MessageKey, InvalidValue> {
    let parts = text.split_at_checked(APP_DIGITS + NUMBER_DIGITS);
    let key = parts.and_then(|(first, last)| Some(chat(first)?.message(number(last)?)));
    key.ok_or_else(invalid_cursor)
}

fn chat(text: &str) -> Option<ChatKey> {
    let (app, last) = text.split_at_checked(APP_DIGITS)?;
    let app = i64::try_from(hex(app, APP_DIGITS)?).ok()?;
    Some(AppId::from_stored(app).chat(number(last)?))
}

fn number(text: &str) -> Option<Number> {
    Number::new(hex(text, NUMBER_DIGITS)?)
}

fn hex(text: &str, digits: usize) -> Option<u64> {
    let well_formed = text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if well_formed {
        u64::from_str_radix(text, 16).ok()
    } else {
        None
    }
}

fn invalid_cursor() -> InvalidValue {
    InvalidValue::new(
        "is not a cursor of this list",
        "send 'next' of the previous page unchanged, or leave it out",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::testing::mutated;
    use proptest::prelude::*;

    #[test]
    fn a_cursor_parses_to_its_position() {
        let chat = AppId::from_random(u64::MAX).chat(Number::MAX);
        assert_eq!(parse_chat_cursor(&chat_cursor(chat)), Ok(chat));
        let message = chat.message(Number::new(7).unwrap());
        assert_eq!(parse_message_cursor(&message_cursor(message)), Ok(message));
    }

    #[test]
    fn malformed_text_is_not_a_cursor() {
        let chat = chat_cursor(AppId::from_random(2).chat(Number::MAX));
        for text in [
            "",
            "1",
            "é",
            &chat[1..],
            &format!("{chat}0"),
            &chat.replace('f', "+"),
            &"f".repeat(30),
        ] {
            assert!(parse_chat_cursor(text).is_err(), "{text}");
        }
        assert!(parse_message_cursor(&chat).is_err());
    }

    /// A cursor of each list.
    fn cursors() -> Vec<Vec<u8>> {
        let chat = AppId::from_random(u64::MAX).chat(Number::MAX);
        let message = chat.message(Number::new(7).unwrap());
        vec![chat_cursor(chat).into(), message_cursor(message).into()]
    }

    proptest! {
        #[test]
        fn any_text_that_parses_is_the_cursor_of_its_position(text in mutated(cursors())) {
            let text = String::from_utf8_lossy(&text);
            if let Ok(chat) = parse_chat_cursor(&text) {
                prop_assert_eq!(chat_cursor(chat), text.to_lowercase());
            }
            if let Ok(message) = parse_message_cursor(&text) {
                prop_assert_eq!(message_cursor(message), text.to_lowercase());
            }
        }
    }
}
