//! The chats of a user, and what is unread in them.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::UserRequest;
use crate::request::chat_order::{cursor, read_order};
use crate::request::path::ChatNumber;
use crate::request::query::{NoQuery, ParsedQuery, QueryString, RequestQuery};
use crate::responses::{ListResponse, json};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use model::ChatOrder;
use std::sync::Arc;
use wire::{Inbox, InboxEntry, InboxEntryWithUsers, Unread};

pub(super) fn routes() -> Vec<Route> {
    routes!("users": list_chats_of_user, show_chat_of_user, show_unread)
}

struct InboxQuery {
    order: ChatOrder,
    only_unread: bool,
    limit: u32,
}

impl RequestQuery for InboxQuery {
    fn read(query: &mut QueryString) -> Self {
        let about = "Only chats with unread messages, among the user's 1,000 most active chats.";
        Self {
            order: read_order(query),
            only_unread: query.optional("unread", about).unwrap_or(false),
            limit: query.limit(),
        }
    }
}

/// List the chats of a user, with the last message and the number of unread ones.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/chats",
    responses((status = 200, description = "A page.", body = Inbox)),
)]
async fn list_chats_of_user(
    State(api): State<Arc<ApiState>>,
    UserRequest(tenant, user): UserRequest,
    ParsedQuery(InboxQuery {
        order,
        only_unread,
        limit,
    }): ParsedQuery<InboxQuery>,
) -> Result<ListResponse, HttpProblem> {
    let page = api
        .ops
        .inbox(tenant.id, &user, order, only_unread, limit)
        .await?;
    let users = page
        .data
        .iter()
        .flat_map(model::InboxEntry::shown_users)
        .collect();
    let profiles = api.ops.profiles_of(tenant.id, users).await?;
    let inbox = Inbox {
        data: page.data.into_iter().map(InboxEntry::from).collect(),
        next: page.next.map(|last| cursor(order, last)),
        users: profiles.into_iter().collect(),
    };
    let mut response = ListResponse::new(&inbox);
    if let Some(next) = &inbox.next {
        response.link_after(&tenant.uri, next, limit);
    }
    Ok(response)
}

/// Show one chat of a user, as the list has it.
///
/// For an event of a chat that the client has not loaded.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/chats/{chat_number}",
    responses((status = 200, description = "The chat.", body = InboxEntryWithUsers)),
)]
async fn show_chat_of_user(
    State(api): State<Arc<ApiState>>,
    UserRequest(tenant, user): UserRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let entry = api.ops.inbox_entry(tenant.id, &user, chat).await?;
    let profiles = api
        .ops
        .profiles_of(tenant.id, entry.shown_users().collect())
        .await?;
    let shown = InboxEntryWithUsers {
        entry: entry.into(),
        users: profiles.into_iter().collect(),
    };
    Ok(json(StatusCode::OK, &shown))
}

/// Count what a user has not read, for a badge.
///
/// It looks at the user's 1,000 most active chats, and leaves out the muted ones.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/unread",
    responses((status = 200, description = "The counts.", body = Unread)),
)]
async fn show_unread(
    State(api): State<Arc<ApiState>>,
    UserRequest(tenant, user): UserRequest,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let unread = api.ops.unread(tenant.id, &user).await?;
    Ok(json(StatusCode::OK, &Unread::from(unread)))
}
