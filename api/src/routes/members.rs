//! Users: their tokens, and the chats of which they are members.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::TenantRequest;
use crate::request::body::{NoBody, ParsedBody};
use crate::request::fields::{Field, Fields, RequestBody, whole_number};
use crate::request::idempotency::AlreadyIdempotent;
use crate::request::path::{ChatNumber, UserName};
use crate::request::query::{NoQuery, ParsedQuery, QueryString, RequestQuery};
use crate::responses::{self, ListResponse};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::{InvalidValue, User, clock};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::sync::Arc;
use wire::{List, Member, UserToken};

type MemberList = List<Member, String>;

pub(super) fn routes() -> Vec<Route> {
    routes!("users": issue_token, list_members, add_member, remove_member)
}

struct NewToken {
    user: User,
    lifetime: Lifetime,
}

/// In seconds.
struct Lifetime(i64);

impl Lifetime {
    const DEFAULT: Self = Self(3_600);
    const MAX_S: u64 = 86_400;
}

impl Field for Lifetime {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        whole_number(value, 1..=Self::MAX_S).map(|seconds| Self(seconds.cast_signed()))
    }

    fn schema() -> Value {
        json!({ "type": "integer", "minimum": 1, "maximum": Self::MAX_S })
    }
}

impl RequestBody for NewToken {
    const NAME: &'static str = "TokenBody";
    const ABOUT: &'static str = "Any name can be a user; there is no registration.";

    fn read(fields: &mut Fields<'_>) -> Self {
        let user = fields.required("user");
        Self {
            user: user.unwrap_or_else(|| User::from_stored(String::new())),
            lifetime: fields
                .about("In seconds. Default: 3600.")
                .optional("expires_in")
                .unwrap_or(Lifetime::DEFAULT),
        }
    }
}

struct MembersQuery {
    after: Option<User>,
    limit: u32,
}

impl RequestQuery for MembersQuery {
    fn read(query: &mut QueryString) -> Self {
        Self {
            after: query.optional("after", "Only names after this one."),
            limit: query.limit(),
        }
    }
}

/// Create a token for a user.
///
/// The user sends it like a key. It gives access to the chats of which the user is a member, and stays valid until it
/// expires or the key that was sent with this request is revoked or replaced.
#[utoipa::path(
    post,
    path = "/applications/{token}/tokens",
    responses((status = 200, description = "The token. It is not stored.", body = UserToken)),
)]
async fn issue_token(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(new): ParsedBody<NewToken>,
) -> Result<Response, HttpProblem> {
    let NewToken { user, lifetime } = new;
    let expires_at = clock::now().plus(lifetime.0 * 1_000);
    let (keys, issuer) = (
        &api.settings.signing_keys,
        tenant.issuer(&api.settings.auth),
    );
    let token = UserToken {
        token: keys.issue(&tenant.token, &user, issuer, expires_at)?,
        user: user.into(),
        expires_at: expires_at.to_rfc3339(),
    };
    Ok(responses::json(StatusCode::OK, &token))
}

/// List the members of a chat by name, ascending.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/members",
    responses((status = 200, description = "A page.", body = MemberList)),
)]
async fn list_members(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ChatNumber(chat): ChatNumber,
    ParsedQuery(MembersQuery { after, limit }): ParsedQuery<MembersQuery>,
) -> Result<ListResponse, HttpProblem> {
    let page = api
        .ops
        .members(tenant.id, chat, after.as_ref(), limit)
        .await?;
    let next = page.next.map(String::from);
    Ok(ListResponse::of::<Member, _>(
        &tenant.uri,
        limit,
        page.data,
        next,
    ))
}

/// Add a user to a chat.
///
/// The user can then read the whole chat, send messages to it, and change or delete own messages.
/// A chat can have 100,000 members.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/members/{user}",
    responses((status = 204, description = "The user is a member.")),
)]
async fn add_member(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ChatNumber(chat): ChatNumber,
    UserName(user): UserName,
    _: NoQuery,
    _: AlreadyIdempotent,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops.add_member(tenant.id, chat, &user).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Remove a user from a chat.
///
/// This ends the user's access within five seconds, also that of open streams.
#[utoipa::path(
    delete,
    path = "/applications/{token}/chats/{chat_number}/members/{user}",
    responses((status = 204, description = "The user is not a member.")),
)]
async fn remove_member(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ChatNumber(chat): ChatNumber,
    UserName(user): UserName,
    _: NoQuery,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops.remove_member(tenant.id, chat, &user).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
