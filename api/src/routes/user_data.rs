//! All that a user has sent: listing it, and erasing it.

use super::Route;
use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::request::auth::TenantRequest;
use crate::request::body::NoBody;
use crate::request::conditions::Unconditional;
use crate::request::path::UserName;
use crate::request::query::{
    NoQuery, Parameter, ParsedQuery, QueryString, RequestQuery, not_a_cursor,
};
use crate::responses::{ListResponse, json, set_location};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::{Emoji, InvalidValue, MessageKey, Number};
use std::sync::Arc;
use utoipa::ToSchema;
use wire::{Erasure, List, Message, UserReaction};

type UserReactionList = List<UserReaction, String>;

/// `MessageList` is a page of one chat.
#[derive(ToSchema)]
#[expect(dead_code, reason = "only its schema is used")]
struct UserMessageList {
    data: Vec<Message>,
    /// `after` of the next page; null on the last page.
    next: Option<String>,
}

pub(super) fn routes() -> Vec<Route> {
    routes!("users": list_user_messages, list_user_reactions, erase_user, show_erasure)
}

/// `CHAT:MESSAGE`, and in a list of reactions `CHAT:MESSAGE:EMOJI`.
struct Cursor<Rest>(Number, Number, Rest);

fn numbers(text: &str) -> Option<(Number, Number)> {
    let (chat, message) = text.split_once(':')?;
    Number::new(chat.parse().ok()?).zip(Number::new(message.parse().ok()?))
}

fn cursor(message: MessageKey) -> String {
    format!("{}:{}", message.chat.number, message.number)
}

impl Parameter for Cursor<()> {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let (chat, message) = numbers(text).ok_or_else(not_a_cursor)?;
        Ok(Self(chat, message, ()))
    }
}

impl Parameter for Cursor<Emoji> {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let (message, emoji) = text.rsplit_once(':').ok_or_else(not_a_cursor)?;
        let (chat, message) = numbers(message).ok_or_else(not_a_cursor)?;
        Ok(Self(
            chat,
            message,
            Emoji::parse(emoji).map_err(|_| not_a_cursor())?,
        ))
    }
}

struct PageQuery<Rest> {
    after: Option<Cursor<Rest>>,
    limit: u32,
}

impl<Rest> RequestQuery for PageQuery<Rest>
where
    Cursor<Rest>: Parameter,
{
    fn read(query: &mut QueryString) -> Self {
        Self {
            after: query.optional("after", "`next` of the previous page."),
            limit: query.limit(),
        }
    }
}

/// List the messages of a user, by chat and number.
///
/// These are the messages with this `author`, also in chats that the user has left.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/messages",
    responses((status = 200, description = "A page.", body = UserMessageList)),
)]
async fn list_user_messages(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    UserName(user): UserName,
    ParsedQuery(PageQuery { after, limit }): ParsedQuery<PageQuery<()>>,
) -> Result<ListResponse, HttpProblem> {
    let after = after.map(|Cursor(chat, message, ())| tenant.id.app().chat(chat).message(message));
    let page = api.ops.messages_of(tenant.id, &user, after, limit).await?;
    Ok(ListResponse::of::<Message, _>(
        &tenant.uri,
        limit,
        page.data,
        page.next.map(cursor),
    ))
}

/// List the reactions of a user, by chat, message and emoji.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/reactions",
    responses((status = 200, description = "A page.", body = UserReactionList)),
)]
async fn list_user_reactions(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    UserName(user): UserName,
    ParsedQuery(PageQuery { after, limit }): ParsedQuery<PageQuery<Emoji>>,
) -> Result<ListResponse, HttpProblem> {
    let after = after
        .map(|Cursor(chat, message, emoji)| (tenant.id.app().chat(chat).message(message), emoji));
    let page = api.ops.reactions_of(tenant.id, &user, after, limit).await?;
    let next = page
        .next
        .map(|(message, emoji)| format!("{}:{}", cursor(message), emoji.as_str()));
    Ok(ListResponse::of::<UserReaction, _>(
        &tenant.uri,
        limit,
        page.data,
        next,
    ))
}

/// A 202 with the path of the status.
struct Begun(Response);

impl IntoResponse for Begun {
    fn into_response(self) -> Response {
        self.0
    }
}

impl Describe for Begun {
    fn describe(route: &mut RouteDescription) {
        route.add_response_header("Location", &[202]);
    }
}

/// Erase a user.
///
/// The user's tokens are refused at once. Messages, files, reactions, memberships and the profile are removed in the
/// background, with the usual events. Use the name again only when `../erasure` says `done`.
#[utoipa::path(
    delete,
    path = "/applications/{token}/users/{user}",
    responses((status = 202, description = "The erasure has begun.", body = Erasure)),
)]
async fn erase_user(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    UserName(user): UserName,
    _: NoQuery,
    _: Unconditional,
    _: NoBody,
) -> Result<Begun, HttpProblem> {
    let erasure = api.ops.erase_user(tenant.id, user).await?;
    let mut response = json(StatusCode::ACCEPTED, &Erasure::from(erasure));
    set_location(
        &mut response,
        &format!("{}/erasure", tenant.uri.path()),
        false,
    );
    Ok(Begun(response))
}

/// Show whether the erasure of a user is done.
///
/// It is known for 30 days after that.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/erasure",
    responses((status = 200, description = "The last erasure of this user.", body = Erasure)),
)]
async fn show_erasure(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    UserName(user): UserName,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let erasure = api
        .ops
        .erasure(tenant.id, &user)
        .await?
        .ok_or_else(HttpProblem::not_found)?;
    Ok(json(StatusCode::OK, &Erasure::from(erasure)))
}
