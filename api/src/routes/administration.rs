//! Lists across all applications, for administrators.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::Admin;
use crate::request::query::{Parameter, ParsedQuery, QueryString, RequestQuery, not_a_cursor};
use crate::responses::ListResponse;
use crate::state::ApiState;
use axum::extract::State;
use http::Uri;
use model::{AppId, ChatKey, InvalidValue, MessageKey, Number};
use std::sync::Arc;
use wire::{AdminChat, AdminMessage, List, ProblemType};

type AdminChatList = List<AdminChat, String>;
type AdminMessageList = List<AdminMessage, String>;

pub(super) fn routes() -> Vec<Route> {
    let mut routes = routes!("administration": list_all_messages, list_all_chats);
    // The document has these for every list of messages.
    let problem_types = [ProblemType::NeverStored, ProblemType::NotYetStored];
    routes[0].description.add_problems(&problem_types);
    routes
}

/// The page of a list whose cursor is a `C`.
struct CursorQuery<C> {
    after: Option<C>,
    limit: u32,
}

impl<C: Parameter> RequestQuery for CursorQuery<C> {
    fn read(query: &mut QueryString) -> Self {
        Self {
            after: query.optional("after", "`next` of the previous page."),
            limit: query.limit(),
        }
    }
}

/// List the chats of all applications.
///
/// Needs the admin key.
#[utoipa::path(
    get,
    path = "/chats",
    responses((status = 200, description = "A page.", body = AdminChatList)),
)]
async fn list_all_chats(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    uri: Uri,
    ParsedQuery(CursorQuery { after, limit }): ParsedQuery<CursorQuery<ChatKey>>,
) -> Result<ListResponse, HttpProblem> {
    let page = api.ops.all_chats(after, limit).await?;
    let next = page.next.map(chat_cursor);
    Ok(ListResponse::of::<AdminChat, _>(
        &uri, limit, page.data, next,
    ))
}

/// List the messages of all applications.
///
/// Needs the admin key.
#[utoipa::path(
    get,
    path = "/messages",
    responses((status = 200, description = "A page.", body = AdminMessageList)),
)]
async fn list_all_messages(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    uri: Uri,
    ParsedQuery(CursorQuery { after, limit }): ParsedQuery<CursorQuery<MessageKey>>,
) -> Result<ListResponse, HttpProblem> {
    let page = api.ops.all_messages(after, limit).await?;
    let next = page.next.map(message_cursor);
    Ok(ListResponse::of::<AdminMessage, _>(
        &uri, limit, page.data, next,
    ))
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

impl Parameter for ChatKey {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        chat(text).ok_or_else(not_a_cursor)
    }
}

impl Parameter for MessageKey {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let parts = text.split_at_checked(APP_DIGITS + NUMBER_DIGITS);
        let key = parts.and_then(|(first, last)| Some(chat(first)?.message(number(last)?)));
        key.ok_or_else(not_a_cursor)
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use model::testing::mutated;
    use proptest::prelude::*;

    #[test]
    fn a_cursor_parses_to_its_position() {
        let chat = AppId::from_random(u64::MAX).chat(Number::MAX);
        assert_eq!(ChatKey::from_text(&chat_cursor(chat)), Ok(chat));
        let message = chat.message(Number::new(7).unwrap());
        assert_eq!(MessageKey::from_text(&message_cursor(message)), Ok(message));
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
            assert!(ChatKey::from_text(text).is_err(), "{text}");
        }
        assert!(MessageKey::from_text(&chat).is_err());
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
            if let Ok(chat) = ChatKey::from_text(&text) {
                prop_assert_eq!(chat_cursor(chat), text.to_lowercase());
            }
            if let Ok(message) = MessageKey::from_text(&text) {
                prop_assert_eq!(message_cursor(message), text.to_lowercase());
            }
        }
    }
}
