//! The profiles of users.

use super::Route;
use crate::error::HttpProblem;
use crate::request::CountsForQuota;
use crate::request::auth::{TenantRequest, UserRequest};
use crate::request::body::ParsedBody;
use crate::request::fields::{Field, Fields, RequestBody};
use crate::request::idempotency::AlreadyIdempotent;
use crate::request::path::UserName;
use crate::request::query::{NoQuery, ParsedQuery, UsersQuery};
use crate::responses::{ListResponse, json};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use model::{Image, InvalidValue, ProfileEdit};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::sync::Arc;
use wire::{List, Profile};

type ProfileList = List<Profile, String>;

pub(super) fn routes() -> Vec<Route> {
    routes!("users": list_profiles, show_profile, edit_profile)
}

impl RequestBody for ProfileEdit {
    const NAME: &'static str = "ProfileBody";
    const ABOUT: &'static str =
        "At least one field is required. Null clears a field; a missing field is not changed.";
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            name: fields.change("name"),
            image: fields.change("image"),
            metadata: fields.change("metadata"),
        }
    }
}

impl Field for Image {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        let about = "Where the picture is, usually a URL. The server never fetches it.";
        json!({ "type": "string", "minLength": 1, "maxLength": Self::MAX_CHARACTERS, "description": about })
    }
}

/// List the users who have a profile, by `user`, ascending.
#[utoipa::path(
    get,
    path = "/applications/{token}/users",
    responses((status = 200, description = "A page.", body = ProfileList)),
)]
async fn list_profiles(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    ParsedQuery(UsersQuery { after, limit }): ParsedQuery<UsersQuery>,
) -> Result<ListResponse, HttpProblem> {
    let page = api.ops.profiles(tenant.id, after.as_ref(), limit).await?;
    let next = page.next.map(String::from);
    Ok(ListResponse::of::<Profile, _>(
        &tenant.uri,
        limit,
        page.data,
        next,
    ))
}

/// Show the profile of a user.
///
/// Users get only their own. They see others in lists of members, and in `users` of a page.
#[utoipa::path(
    get,
    path = "/applications/{token}/users/{user}",
    responses((status = 200, description = "The profile.", body = Profile)),
)]
async fn show_profile(
    State(api): State<Arc<ApiState>>,
    UserRequest(tenant, user): UserRequest,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let profile = api.ops.profile(tenant.id, &user).await?;
    Ok(json(StatusCode::OK, &Profile::from((user, profile))))
}

/// Set the profile of a user.
///
/// The members of the user's chats can see all of it. A profile without any field is removed.
#[utoipa::path(
    put,
    path = "/applications/{token}/users/{user}",
    responses((status = 200, description = "The changed profile.", body = Profile)),
)]
async fn edit_profile(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    UserName(user): UserName,
    _: NoQuery,
    _: (AlreadyIdempotent, CountsForQuota),
    ParsedBody(edit): ParsedBody<ProfileEdit>,
) -> Result<Response, HttpProblem> {
    let profile = api.ops.edit_profile(tenant.id, &user, &edit).await?;
    Ok(json(StatusCode::OK, &Profile::from((user, profile))))
}
