//! Users: their tokens, and the chats of which they are members.

use super::Route;
use crate::error::HttpProblem;
use crate::request::CountsForQuota;
use crate::request::auth::{ChatRequest, TenantRequest};
use crate::request::body::{NoBody, ParsedBody};
use crate::request::conditions::Unconditional;
use crate::request::fields::{Field, Fields, RequestBody, whole_number};
use crate::request::idempotency::AlreadyIdempotent;
use crate::request::path::{ChatNumber, UserName};
use crate::request::query::{NoQuery, ParsedQuery, UsersQuery};
use crate::responses::{self, ListResponse};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::{InvalidValue, MemberEdit, User, clock};
use ops::Action;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::sync::Arc;
use wire::{List, Member, UserToken};

type MemberList = List<Member, String>;

pub(super) fn routes() -> Vec<Route> {
    routes!("users": issue_token, list_members, set_member, remove_member)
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

impl RequestBody for MemberEdit {
    const NAME: &'static str = "MemberBody";
    const ABOUT: &'static str = "The body is optional. A missing field is not changed.";
    const CAN_BE_EMPTY: bool = true;
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        let about_position = "It never falls, and is at most the last message. Default for a new member: the last message.";
        let about_muted =
            "A muted chat does not count for the badge, and causes no `message.unread`.";
        Self {
            role: fields
                .about("Default for a new member: `member`.")
                .optional("role"),
            read_through: fields.about(about_position).optional("read_through"),
            muted: fields.about(about_muted).optional("muted"),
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
        token: keys.issue(&tenant.token, &user, issuer, clock::now(), expires_at)?,
        user: user.into(),
        expires_at: expires_at.to_rfc3339(),
    };
    Ok(responses::json(StatusCode::OK, &token))
}

/// List the members of a chat by `user`, ascending.
///
/// In a chat with `hide_members`, readers and members get only themselves.
#[utoipa::path(
    get,
    path = "/applications/{token}/chats/{chat_number}/members",
    responses((status = 200, description = "A page.", body = MemberList)),
)]
async fn list_members(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    ParsedQuery(UsersQuery { after, limit }): ParsedQuery<UsersQuery>,
) -> Result<ListResponse, HttpProblem> {
    let actor = tenant.actor();
    let page = api
        .ops
        .members(tenant.id, actor, chat, after.as_ref(), limit)
        .await?;
    let users = page.data.iter().map(|member| member.user.clone());
    let mut profiles = api.ops.profiles_of(tenant.id, users.collect()).await?;
    let members = page.data.into_iter().map(|member| {
        let profile = profiles.remove(&member.user).unwrap_or_default();
        let shows_muted = actor.may(Action::SeeUser(&member.user));
        Member::new(member, profile, shows_muted)
    });
    let next = page.next.map(String::from);
    Ok(ListResponse::of::<Member, _>(
        &tenant.uri,
        limit,
        members.collect(),
        next,
    ))
}

/// Add a user to a chat, or change a member.
///
/// Only the backend adds members and appoints moderators. Users set their own `muted` and `read_through`; moderators switch
/// others between `member` and `reader`. A chat can have 100,000 members, and a user 50,000 chats.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/members/{user}",
    responses((status = 204, description = "The user is a member.")),
)]
async fn set_member(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    UserName(user): UserName,
    _: NoQuery,
    _: (AlreadyIdempotent, CountsForQuota),
    ParsedBody(edit): ParsedBody<MemberEdit>,
) -> Result<Response, HttpProblem> {
    api.ops
        .set_member(tenant.id, tenant.actor(), chat, &user, edit)
        .await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Remove a user from a chat.
///
/// This ends the user's access within five seconds, also that of open streams. Users can leave a chat, and
/// moderators can remove members and readers.
#[utoipa::path(
    delete,
    path = "/applications/{token}/chats/{chat_number}/members/{user}",
    responses((status = 204, description = "The user is not a member.")),
)]
async fn remove_member(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    UserName(user): UserName,
    _: NoQuery,
    _: Unconditional,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops
        .remove_member(tenant.id, tenant.actor(), chat, &user)
        .await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
