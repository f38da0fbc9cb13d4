//! What users have read, and who is typing.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::ChatRequest;
use crate::request::body::{NoBody, ParsedBody};
use crate::request::fields::{Fields, RequestBody};
use crate::request::idempotency::AlreadyIdempotent;
use crate::request::path::ChatNumber;
use crate::request::query::NoQuery;
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use model::rates::Rate;
use model::{Number, UserId, clock};
use ops::Action;
use std::sync::Arc;

pub(super) fn routes() -> Vec<Route> {
    routes!("users": mark_read, report_typing)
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

/// Record how far the user has read a chat.
///
/// Needs the token of a user. Streams of the chat get the event `read`; with more than 50 members, only those of the user.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/read",
    responses((status = 204, description = "Recorded.")),
)]
async fn mark_read(
    State(api): State<Arc<ApiState>>,
    ChatRequest(tenant): ChatRequest,
    ChatNumber(chat): ChatNumber,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(ReadPosition { through }): ParsedBody<ReadPosition>,
) -> Result<Response, HttpProblem> {
    let user = tenant.actor().acting_user()?;
    api.ops.mark_read(tenant.id, chat, user, through).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Tell the other members of a chat that the user is typing.
///
/// Needs the token of a user. Streams of the chat get the event `typing`. Repeat it every few seconds; more than one in a second
/// for the same chat may be ignored.
#[utoipa::path(
    put,
    path = "/applications/{token}/chats/{chat_number}/typing",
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
    let user = tenant.actor().acting_user()?;
    tenant.actor().check(Action::Send)?;
    let key = format!("typing:{}:{chat}", UserId::of(&tenant.token, user.as_str()));
    let rate = Rate::per_second(1).expect("the rate is valid");
    if api.limiter.take(&key, rate, clock::now()).await.allowed {
        api.ops.report_typing(tenant.id, chat, user);
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}
