//! Applications, their quotas and keys.

use crate::error::HttpProblem;
use crate::request::auth::{Admin, TenantRequest};
use crate::request::body::{EditBody, NoBody, ParsedBody};
use crate::request::conditions::Unconditional;
use crate::request::fields::{Fields, RequestBody};
use crate::request::idempotency::{AlreadyIdempotent, Idempotency, NotReplayable};
use crate::request::path::{KEY, path_parameter};
use crate::request::query::{NoQuery, Query};
use crate::responses::{json, set_location, set_next_link};
use crate::state::ApiState;
use axum::extract::{RawPathParams, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, Uri};
use model::{Access, InvalidValue, Millis, Name, Quota, Token};
use ports::ApplicationsStart;
use secrecy::ExposeSecret;
use std::sync::Arc;
use utoipa_axum::router::UtoipaMethodRouter;
use utoipa_axum::routes;
use wire::{
    Application, ApplicationList, ApplicationWithKey, DeletedApplication, Key, List, PageMeta,
    ProcessingStatus,
};

type KeyList = List<Key>;
type ApplicationBody = ParsedBody<NewApplication>;
type KeyBody = ParsedBody<NewKey>;
type QuotaBody = ParsedBody<Quota>;

const MAX_DEPTH: u64 = 100_000;

pub(crate) fn routes() -> Vec<UtoipaMethodRouter<Arc<ApiState>>> {
    vec![
        routes!(list, create),
        routes!(show, rename, delete),
        routes!(set_quota),
        routes!(list_keys, rotate_key),
        routes!(revoke_key),
    ]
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
    const ABOUT: &'static str = "Both fields must be sent; null means no limit.";

    fn read(fields: &mut Fields<'_>) -> Self {
        Self {
            messages: fields.required::<Option<u64>>("messages").flatten(),
            bytes: fields
                .about("The size of all texts, names and metadata in UTF-8.")
                .required::<Option<u64>>("bytes")
                .flatten(),
        }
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

/// Create an application.
///
/// Its key is shown only in this response. Needs the admin key.
#[utoipa::path(
    post,
    path = "/applications",
    tag = "applications",
    operation_id = "create_application",
    params(("Idempotency-Key" = Option<String>, Header, description = "Unique across applications.")),
    request_body = ApplicationBody,
    responses((status = 201, description = "Created.", body = ApplicationWithKey)),
)]
async fn create(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    _: NoQuery,
    uri: Uri,
    Idempotency(key): Idempotency,
    ParsedBody(new): ApplicationBody,
) -> Result<Response, HttpProblem> {
    let created = api.ops.create_application(new.name, key).await?;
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
    tag = "applications",
    operation_id = "list_applications",
    params(
        ("after" = Option<String>, Query, description = "`next` of the previous page; cannot be combined with page."),
        (
            "page" = Option<u64>, Query,
            description = "Starts at 1; page times per_page is at most 100000. \
                After a deletion, the next page can skip an application; with after, none is skipped.",
            minimum = 1, maximum = 100_000
        ),
        ("per_page" = Option<u64>, Query, description = "Default: 20.", minimum = 1, maximum = 100),
    ),
    responses((status = 200, description = "A page.", body = ApplicationList)),
)]
async fn list(
    State(api): State<Arc<ApiState>>,
    _: Admin,
    uri: Uri,
    mut query: Query,
) -> Result<Response, HttpProblem> {
    let after = query.take_parsed("after", |text| {
        let fix = "send 'next' of the previous page, or leave it out";
        Token::parse(text)
            .ok_or_else(|| InvalidValue::new("is not the token of an application", fix))
    });
    if after.is_some() && query.has("page") {
        query.add_error(
            "page",
            InvalidValue::new("is given together with after", "send one of the two"),
        );
    }
    let (page, per_page) = query.page(MAX_DEPTH);
    query.finish()?;
    let limit = u32::try_from(per_page).expect("per_page is at most 100");
    let start = after.map_or(
        ApplicationsStart::Offset((page - 1) * per_page),
        ApplicationsStart::After,
    );
    let (applications, total) = api.ops.applications(start, limit).await?;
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
    let mut response = json(StatusCode::OK, &list);
    if let Some(next) = &list.next {
        set_next_link(
            &mut response,
            uri.path(),
            &[("after", next), ("per_page", &per_page.to_string())],
        );
    }
    Ok(response)
}

/// Show an application.
#[utoipa::path(
    get,
    path = "/applications/{token}",
    tag = "applications",
    operation_id = "show_application",
    responses((status = 200, description = "The application.", body = Application)),
)]
async fn show(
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
    tag = "applications",
    operation_id = "rename_application",
    request_body = ApplicationBody,
    responses((status = 200, description = "Renamed.", body = Application)),
)]
async fn rename(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: AlreadyIdempotent,
    _: Unconditional,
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
    tag = "applications",
    operation_id = "set_quota",
    request_body = QuotaBody,
    responses((status = 200, description = "The application with its new quota.", body = Application)),
)]
async fn set_quota(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: Admin,
    _: NoQuery,
    _: AlreadyIdempotent,
    _: Unconditional,
    ParsedBody(quota): QuotaBody,
) -> Result<Response, HttpProblem> {
    let application = api.ops.set_quota(tenant.id, quota).await?;
    Ok(json(StatusCode::OK, &Application::from(application)))
}

/// Delete an application and everything in it.
///
/// It is hidden immediately; its data is removed in the background.
#[utoipa::path(
    delete,
    path = "/applications/{token}",
    tag = "applications",
    operation_id = "delete_application",
    responses((status = 202, description = "Deleted; cleanup follows.", body = DeletedApplication)),
)]
async fn delete(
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
    tag = "keys",
    operation_id = "rotate_key",
    request_body = Option<KeyBody>,
    responses((status = 201, description = "The application with its new key.", body = ApplicationWithKey)),
)]
async fn rotate_key(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
    _: NotReplayable,
    ParsedBody(new): KeyBody,
) -> Result<Response, HttpProblem> {
    let access = new.access.unwrap_or(Access::Write);
    let (application, key, secret) = api
        .ops
        .rotate_key(tenant.id, access, new.expires_at)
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
    tag = "keys",
    operation_id = "list_keys",
    responses((status = 200, description = "Active keys, and those that expired or were revoked in the last 30 days.", body = KeyList)),
)]
async fn list_keys(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    _: NoQuery,
) -> Result<Response, HttpProblem> {
    let keys = api.ops.keys(tenant.id).await?.into_iter().map(Key::from);
    let list = KeyList {
        data: keys.collect(),
        next: None,
    };
    Ok(json(StatusCode::OK, &list))
}

/// Revoke a key.
///
/// It is refused immediately.
#[utoipa::path(
    delete,
    path = "/applications/{token}/keys/{key_id}",
    tag = "keys",
    operation_id = "revoke_key",
    responses((status = 204, description = "Revoked.")),
)]
async fn revoke_key(
    State(api): State<Arc<ApiState>>,
    tenant: TenantRequest,
    parameters: RawPathParams,
    _: NoQuery,
    _: NoBody,
) -> Result<Response, HttpProblem> {
    let id = path_parameter(&parameters, KEY);
    api.ops.revoke_key(tenant.id, id).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
