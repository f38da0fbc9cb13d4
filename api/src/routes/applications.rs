//! Applications, their quotas and keys.

use super::Route;
use crate::error::HttpProblem;
use crate::request::auth::{Admin, TenantRequest};
use crate::request::body::{EditBody, NoBody, ParsedBody};
use crate::request::conditions::{OnlyIfExists, Unconditional};
use crate::request::fields::{Field, Fields, RequestBody, whole_number};
use crate::request::idempotency::{AlreadyIdempotent, GlobalIdempotency, NotReplayable};
use crate::request::path::SentKeyId;
use crate::request::query::{NoQuery, Parameter, ParsedQuery, QueryString, RequestQuery};
use crate::responses::{ListResponse, json, set_location};
use crate::state::ApiState;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, Uri};
use model::rates::{Rate, Rates};
use model::{Access, InvalidValue, Millis, Name, Quota, RetentionDays, Token};
use ports::ApplicationsStart;
use secrecy::ExposeSecret;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::sync::Arc;
use wire::{
    Application, ApplicationList, ApplicationWithKey, DeletedApplication, Key, List, PageMeta,
    ProblemType, ProcessingStatus,
};

type KeyList = List<Key>;

const MAX_DEPTH: u64 = 100_000;

pub(super) fn routes() -> Vec<Route> {
    let mut routes = routes!("applications":
        list_applications, create_application, show_application, rename_application,
        delete_application, set_quota, set_rate_limit, set_retention
    );
    routes.extend(routes!("keys": list_keys, rotate_key, revoke_key));
    routes
}

struct NewApplication {
    name: Name,
}

impl RequestBody for NewApplication {
    const NAME: &'static str = "ApplicationBody";
    const ABOUT: &'static str = "Names need not be unique.";
    const WRAPPERS: &'static [&'static str] = &["application", "app"];
    const CAN_BE_FORM: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            name: fields
                .required("name")
                .unwrap_or_else(|| Name::from_stored(String::new())),
        }
    }
}

impl RequestBody for Quota {
    const NAME: &'static str = "QuotaBody";
    const ABOUT: &'static str = "Null means no limit, and so does leaving out chats.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            chats: fields.optional("chats"),
            messages: fields.required::<Option<u64>>("messages").flatten(),
            bytes: fields
                .about("The size of all texts, names and metadata in UTF-8, and of all files.")
                .required::<Option<u64>>("bytes")
                .flatten(),
        }
    }
}

impl RequestBody for Rates {
    const NAME: &'static str = "RateLimitBody";
    const ABOUT: &'static str = "Requests per second. Null or missing: the rate of the server.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            general: fields
                .about("All requests of one user.")
                .optional("general"),
            create: fields
                .about("The POST requests of one user.")
                .optional("create"),
            key: fields.about("All requests with one key.").optional("key"),
            users: fields
                .about("The requests of all users together.")
                .optional("users"),
        }
    }
}

impl Field for Rate {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let requests = whole_number(value, 1..=Self::MAX_PER_SECOND.into())?;
        let rate = u32::try_from(requests).ok().and_then(Self::per_second);
        Ok(rate.expect("it is in range"))
    }

    fn schema() -> Value {
        json!({ "type": "integer", "minimum": 1, "maximum": Self::MAX_PER_SECOND })
    }
}

struct Retention(Option<RetentionDays>);

impl RequestBody for Retention {
    const NAME: &'static str = "RetentionBody";
    const ABOUT: &'static str = "Null keeps messages until they are deleted.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self(
            fields
                .required::<Option<RetentionDays>>("retention_days")
                .flatten(),
        )
    }
}

struct NewKey {
    access: Option<Access>,
    expires_at: Option<Millis>,
}

impl RequestBody for NewKey {
    const NAME: &'static str = "KeyBody";
    const ABOUT: &'static str = "Without a body, the key has write access and does not expire.";
    const CAN_BE_EMPTY: bool = true;

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            access: fields.about("Default: `write`.").optional("access"),
            expires_at: fields
                .about("Must be in the future; the key is refused from then on. Null: the key does not expire.")
                .optional("expires_at"),
        }
    }
}

struct ApplicationsQuery {
    start: ApplicationsStart,
    page: u64,
    per_page: u64,
}

impl RequestQuery for ApplicationsQuery {
    fn read(query: &mut QueryString) -> Self {
        let about = "`next` of the previous page; cannot be combined with page.";
        let after = query.optional("after", about);
        if after.is_some() && query.has("page") {
            query.refuse_with_after("page");
        }
        let about = "Starts at 1; page times per_page is at most 100000. After a deletion, the \
            next page can skip an application; with after, none is skipped.";
        let (page, per_page) = query.page(about, MAX_DEPTH);
        let offset = ApplicationsStart::Offset((page - 1) * per_page);
        Self {
            start: after.map_or(offset, ApplicationsStart::After),
            page,
            per_page,
        }
    }
}

impl Parameter for Token {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let fix = "send 'next' of the previous page, or leave it out";
        Self::parse(text)
            .ok_or_else(|| InvalidValue::new("is not the token of an application", fix))
    }
}

/// Create an application.
///
/// Its key is shown only in this response. Needs the admin key.
#[utoipa::path(
    post,
    path = "/applications",
    responses((status = 201, description = "Created.", body = ApplicationWithKey)),
)]
async fn create_application(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    _: NoQuery,
    uri: Uri,
    GlobalIdempotency(key): GlobalIdempotency,
    OnlyIfExists(only_if_exists): OnlyIfExists,
    ParsedBody(new): ParsedBody<NewApplication>,
) -> Result<Response, HttpProblem> {
    let created = match key {
        _ if !only_if_exists => Some(api.ops.create_application(new.name, key).await?),
        Some(key) => api.ops.application_created_with(&new.name, &key).await?,
        None => None,
    };
    let created = created.ok_or_else(|| {
        let detail =
            "no application is known under this Idempotency-Key; leave out If-Match to create one";
        HttpProblem::new(ProblemType::PreconditionFailed, detail)
    })?;
    let location = format!("{}/{}", uri.path(), created.application.token.as_str());
    let body = ApplicationWithKey {
        application: created.application.into(),
        api_key: created.api_key.map(|key| key.expose_secret().to_owned()),
    };
    let mut response = json(StatusCode::CREATED, &body);
    set_location(&mut response, &location, created.replayed);
    Ok(response)
}

/// List applications, newest last.
///
/// Needs the admin key.
#[utoipa::path(
    get,
    path = "/applications",
    responses((status = 200, description = "A page.", body = ApplicationList)),
)]
async fn list_applications(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    uri: Uri,
    ParsedQuery(query): ParsedQuery<ApplicationsQuery>,
) -> Result<ListResponse, HttpProblem> {
    let (page, per_page) = (query.page, query.per_page);
    let limit = u32::try_from(per_page).expect("per_page is at most 100");
    let (applications, total) = api.ops.applications(query.start, limit).await?;
    let meta = PageMeta {
        page,
        per_page,
        total,
        total_pages: total.div_ceil(per_page),
    };
    let next = applications.next.map(|token| token.as_str().to_owned());
    let data = applications.data.into_iter().map(Application::from);
    let list = ApplicationList {
        data: data.collect(),
        meta,
        next,
    };
    let mut response = ListResponse::new(&list);
    if let Some(next) = &list.next {
        response.link_next(
            &uri,
            &[("after", next), ("per_page", &per_page.to_string())],
        );
    }
    Ok(response)
}

/// Show an application.
#[utoipa::path(
    get,
    path = "/applications/{token}",
    responses((status = 200, description = "The application.", body = Application)),
)]
async fn show_application(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let application = api.ops.application(tenant.id).await?;
    Ok(json(StatusCode::OK, &Application::from(application)))
}

/// Rename an application.
///
/// The request is idempotent, so it does not accept an `Idempotency-Key`.
#[utoipa::path(
    method(patch, put),
    path = "/applications/{token}",
    responses((status = 200, description = "Renamed.", body = Application)),
)]
async fn rename_application(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: AlreadyIdempotent,
    EditBody(new): EditBody<NewApplication>,
) -> Result<Response, HttpProblem> {
    let application = match new {
        Some(new) => api.ops.rename_application(tenant.id, new.name).await?,
        None => api.ops.application(tenant.id).await?,
    };
    Ok(json(StatusCode::OK, &Application::from(application)))
}

/// Limit how much an application may store.
///
/// It can exceed its quota by what it sends within two minutes. Needs the admin key.
#[utoipa::path(
    put,
    path = "/applications/{token}/quota",
    responses((status = 200, description = "The application with its new quota.", body = Application)),
)]
async fn set_quota(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: Admin,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(quota): ParsedBody<Quota>,
) -> Result<Response, HttpProblem> {
    let application = api.ops.set_quota(tenant.id, quota).await?;
    Ok(json(StatusCode::OK, &Application::from(application)))
}

/// Give an application other rate limits than those of the server.
///
/// Needs the admin key.
#[utoipa::path(
    put,
    path = "/applications/{token}/rate_limit",
    responses((status = 200, description = "The application with its new rates.", body = Application)),
)]
async fn set_rate_limit(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: Admin,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(rates): ParsedBody<Rates>,
) -> Result<Response, HttpProblem> {
    let application = api.ops.set_rate_limit(tenant.id, rates).await?;
    Ok(json(StatusCode::OK, &Application::from(application)))
}

/// Set how long an application keeps its messages.
///
/// Messages that are older already are removed for good, beginning within a minute. A chat's own `retention_days` takes precedence.
#[utoipa::path(
    put,
    path = "/applications/{token}/retention",
    responses((status = 200, description = "The application with its new retention.", body = Application)),
)]
async fn set_retention(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: AlreadyIdempotent,
    ParsedBody(Retention(days)): ParsedBody<Retention>,
) -> Result<Response, HttpProblem> {
    let application = api.ops.set_retention(tenant.id, days).await?;
    Ok(json(StatusCode::OK, &Application::from(application)))
}

/// Delete an application and everything in it.
///
/// It is hidden immediately; its data is removed in the background.
#[utoipa::path(
    delete,
    path = "/applications/{token}",
    responses((status = 202, description = "Deleted; cleanup follows.", body = DeletedApplication)),
)]
async fn delete_application(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: Unconditional,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops.delete_application(tenant.id).await?;
    let deleted = DeletedApplication {
        token: tenant.token,
        status: ProcessingStatus::Processing,
    };
    Ok(json(StatusCode::ACCEPTED, &deleted))
}

/// Create a new key to replace the old one.
///
/// At most two keys can be active; to add another, revoke one. The key is shown only in this response. A key
/// with `read` access can be used for every GET.
#[utoipa::path(
    post,
    path = "/applications/{token}/keys",
    responses((status = 201, description = "The application with its new key.", body = ApplicationWithKey)),
)]
async fn rotate_key(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: NotReplayable,
    ParsedBody(new): ParsedBody<NewKey>,
) -> Result<Response, HttpProblem> {
    let access = new.access.unwrap_or(Access::Write);
    let (application, key, secret) = api
        .ops
        .rotate_key(tenant.id, tenant.key, access, new.expires_at)
        .await?;
    let body = ApplicationWithKey {
        application: application.into(),
        api_key: Some(secret.expose_secret().to_owned()),
    };
    let mut response = json(StatusCode::CREATED, &body);
    let location = format!("{}/{}", tenant.uri.path(), key.id);
    set_location(&mut response, &location, false);
    Ok(response)
}

/// List the keys of an application, without their secrets.
#[utoipa::path(
    get,
    path = "/applications/{token}/keys",
    responses((status = 200, description = "Active keys, and about the last 20 that expired or were revoked in the last 30 days.", body = KeyList)),
)]
async fn list_keys(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
) -> Result<ListResponse, HttpProblem> {
    let keys = api.ops.keys(tenant.id).await?.into_iter().map(Key::from);
    let list = KeyList {
        data: keys.collect(),
        next: None,
    };
    Ok(ListResponse::new(&list))
}

/// Revoke a key.
///
/// It is refused immediately.
#[utoipa::path(
    delete,
    path = "/applications/{token}/keys/{key_id}",
    responses((status = 204, description = "Revoked.")),
)]
async fn revoke_key(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    SentKeyId(id): SentKeyId,
    _: NoQuery,
    _: Unconditional,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    api.ops.revoke_key(tenant.id, &id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
