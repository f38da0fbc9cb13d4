//! Reactions to a message.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::{ChatRequest, TenantRequest};
use crate::request::body::NoBody;
use crate::request::headers::ReactionHeaders;
use crate::request::path::{MessageNumbers, PathEmoji};
use crate::request::prefer::WaitPreference;
use crate::request::query::{Parameter, ParsedQuery, QueryString, RequestQuery, not_a_cursor};
use crate::responses::{ListResponse, done_or_accepted};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use model::{Emoji, InvalidValue, Reaction, User};
use ops::ChangeOptions;
use ports::ReactionFilter;
use std::sync::Arc;
use wire::{Accepted, ReactionList};

pub(super) fn routes() -> Vec<Route> {
    routes!("messages": list_reactions, add_reaction, remove_reaction)
}

struct NamedUser(Option<User>);

impl RequestQuery for NamedUser {
    fn read(query: &mut QueryString) -> Self {
        Self(query.optional(
            "user",
            "Who reacts. Required unless the request has a user token.",
        ))
    }
}

struct ReactionsQuery {
    filter: ReactionFilter,
    limit: u32,
}

impl RequestQuery for ReactionsQuery {
    fn read(query: &mut QueryString) -> Self {
        Self {
            filter: ReactionFilter {
                emoji: query.optional("emoji", "Only reactions with this emoji."),
                user: None,
                after: query.optional("after", "`next` of the previous page."),
            },
            limit: query.limit(),
        }
    }
}

impl Parameter for Emoji {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        Self::parse(text)
    }
}

fn cursor(Reaction { emoji, user }: Reaction) -> String {
    format!("{}:{}", emoji.as_str(), user.as_str())
}

impl Parameter for Reaction {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let reaction = |(emoji, user)| {
            Some(Self {
                emoji: Emoji::parse(emoji).ok()?,
                user: User::parse(user).ok()?,
            })
        };
        text.split_once(':')
            .and_then(reaction)
            .ok_or_else(not_a_cursor)
    }
}

/// List who has reacted to a message, by emoji and user.
///
/// In a chat with `hide_members`, readers and members get only their own reactions.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}/reactions",
    responses((status = 200, description = "A page.", body = ReactionList)),
)]
async fn list_reactions(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    MessageNumbers(chat, message): MessageNumbers,
    ParsedQuery(ReactionsQuery { filter, limit }): ParsedQuery<ReactionsQuery>,
) -> Result<ListResponse, HttpProblem> {
    let page = api
        .ops
        .reactions(tenant.id, tenant.actor(), chat, message, filter, limit)
        .await?;
    let users = page.data.iter().map(|reaction| reaction.user.clone());
    let profiles = api.ops.profiles_of(tenant.id, users.collect()).await?;
    let list = ReactionList {
        data: page.data.into_iter().map(Into::into).collect(),
        next: page.next.map(cursor),
        users: profiles.into_iter().collect(),
    };
    let mut response = ListResponse::new(&list);
    if let Some(next) = &list.next {
        response.link_after(&tenant.uri, next, limit);
    }
    Ok(response)
}

/// React to a message.
///
/// Repeating it changes nothing. A user can have 20 reactions on a message.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}/reactions/{emoji}",
    responses(
        (status = 202, description = "Accepted.", body = Accepted),
        (status = 204, description = "Stored."),
    ),
)]
async fn add_reaction(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    numbers: MessageNumbers,
    PathEmoji(emoji): PathEmoji,
    ParsedQuery(NamedUser(user)): ParsedQuery<NamedUser>,
    ReactionHeaders(wait): ReactionHeaders,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let user = tenant.actor().reacting_user(user)?;
    set(
        &api,
        &tenant,
        numbers,
        Reaction { emoji, user },
        model::State::Live,
        wait,
    )
    .await
}

/// Remove a reaction.
#[utoipa::path(
    delete,
    path = "/applications/{token}/chats/{chat_number}/messages/{message_number}/reactions/{emoji}",
    responses(
        (status = 202, description = "Accepted.", body = Accepted),
        (status = 204, description = "Stored."),
    ),
)]
async fn remove_reaction(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    numbers: MessageNumbers,
    PathEmoji(emoji): PathEmoji,
    ParsedQuery(NamedUser(user)): ParsedQuery<NamedUser>,
    ReactionHeaders(wait): ReactionHeaders,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let user = tenant.actor().reacting_user(user)?;
    set(
        &api,
        &tenant,
        numbers,
        Reaction { emoji, user },
        model::State::Deleted,
        wait,
    )
    .await
}

async fn set(
    api: &ApiState,
    tenant: &TenantRequest,
    MessageNumbers(chat, message): MessageNumbers,
    reaction: Reaction,
    state: model::State,
    wait: WaitPreference,
) -> Result<Response, HttpProblem> {
    let options = ChangeOptions {
        if_match: None,
        wait: wait.time_left(),
        origin: tenant.origin(),
    };
    let change = api
        .ops
        .set_reaction(tenant.id, chat, message, reaction, state, options)
        .await?;
    let (message, _) = tenant
        .uri
        .path()
        .rsplit_once("/reactions/")
        .unwrap_or_default();
    Ok(wait.add_to(done_or_accepted(message, change)))
}
