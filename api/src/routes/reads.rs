//! What users have read, and who is typing.

use crate::error::HttpProblem;
use crate::request::auth::{CallerRequest, ChatRequest, TenantRequest};
use crate::request::body::{NoBody, ParsedBody};
use crate::request::fields::{Fields, RequestBody};
use crate::request::idempotency::AlreadyIdempotent;
use crate::request::path::{ChatNumber, UserName};
use crate::request::query::{NoQuery, Query};
use crate::responses::list_response;
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::rates::Rate;
use model::{Number, SignalKind, User, clock};
use std::sync::Arc;
use utoipa_axum::router::UtoipaMethodRouter;
use utoipa_axum::routes;
use wire::{List, MemberChat, ProblemType};

type MemberChatList = List<MemberChat>;
type ReadBody = ParsedBody<ReadPosition>;

pub(crate) fn routes() -> Vec<UtoipaMethodRouter<Arc<ApiState>>> {
    vec![routes!(list), routes!(mark_read), routes!(report_typing)]
}

struct ReadPosition {
    through: Number,
}

impl RequestBody for ReadPosition {
    const NAME: &'static str = "ReadBody";
    const ABOUT: &'static str = "A lower position than the current one changes nothing.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            through: fields
                .about("The number of the last message that the user has read.")
                .required("through")
                .unwrap_or(Number::MAX),
        }
    }
}

/// List the chats of a user, with the last message and the number of unread ones.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}/chats",
    tag = "users",
    operation_id = "list_chats_of_user",
    security(("user_token" = [])),
    params(
        ("after" = Option<u64>, Query, description = "Only chats with numbers above this one.", minimum = 0, maximum = 9_007_199_254_740_991_u64),
        ("limit" = Option<u64>, Query, description = "Default: 50.", minimum = 1, maximum = 200),
    ),
    responses((status = 200, description = "A page, by number, ascending.", body = MemberChatList)),
)]
async fn list(
    State(api): State<Arc<ApiState>>,
    CallerRequest(tenant): CallerRequest,
    UserName(user): UserName,
    mut query: Query,
) -> Result<Response, HttpProblem> {
    if tenant.user.as_ref().is_some_and(|caller| *caller != user) {
        return Err(HttpProblem::not_found());
    }
    let (after, limit) = (query.after().unwrap_or(0), query.limit());
    query.finish()?;
    let page = api.ops.chats_of_member(tenant.id, &user, after, limit);
    let page = page.await?;
    Ok(list_response::<MemberChat, _>(
        &tenant.uri,
        limit,
        page.data,
        page.next,
    ))
}

/// Record how far the user has read a chat.
///
/// Needs the token of a user. Streams of the chat get the event `read`.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/read",
    tag = "users",
    operation_id = "mark_read",
    security(("user_token" = [])),
    request_body = ReadBody,
    responses((status = 204, description = "Recorded.")),
)]
async fn mark_read(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(ReadPosition { through }): ReadBody,
) -> Result<Response, HttpProblem> {
    let user = require_user(&tenant)?;
    api.ops.mark_read(tenant.id, chat, user, through).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Tell the other members of a chat that the user is typing.
///
/// Needs the token of a user. Streams of the chat get the event `typing`. Repeat it every few seconds; more than one in a second
/// may be ignored.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/typing",
    tag = "users",
    operation_id = "report_typing",
    security(("user_token" = [])),
    responses((status = 204, description = "Sent to those who follow the chat at the moment.")),
)]
async fn report_typing(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    _: AlreadyIdempotent,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let user = require_user(&tenant)?;
    let key = format!("typing:{}:{}", tenant.id.app().get(), user.as_str());
    let rate = Rate::per_second(1).expect("the rate is valid");
    if api.limiter.take(&key, rate, clock::now()).await.allowed {
        api.ops.signal(tenant.id, chat, user, SignalKind::Typing);
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn require_user(tenant: &TenantRequest) -> Result<&User, HttpProblem> {
    tenant.user.as_ref().ok_or_else(|| {
        let detail = "this needs the token of a user, not a key";
        HttpProblem::new(ProblemType::Forbidden, detail)
    })
}
