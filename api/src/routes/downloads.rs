//! Downloading a file by its signed URL. No file may run as a page in the origin of the API.

use super::Route;
use crate::context::RequestContext;
use crate::description::{Credentials, Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::request::path::FileId;
use crate::request::query::{ParsedQuery, QueryString, RequestQuery, encode};
use crate::state::ApiState;
use admission::Requester;
use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::response::{IntoResponse, Response};
use futures::TryStreamExt;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use model::error::Error;
use model::{File, FileKey, UserId, clock};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics;
use utoipa::ToSchema;
use wire::ProblemType;

/// Browsers show these images, and audio and video. They save everything else.
const INLINE_IMAGES: [&str; 5] = [
    "image/avif",
    "image/gif",
    "image/jpeg",
    "image/png",
    "image/webp",
];
/// In case a browser shows a file as a page all the same: it has no origin, and runs no script.
const POLICY: &str =
    "sandbox; default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'";
const TURN_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn routes() -> Vec<Route> {
    routes!("files": download_file)
}

struct Signature {
    expires: String,
    signature: String,
}

impl RequestQuery for Signature {
    fn read(query: &mut QueryString) -> Self {
        let mut part = |name| {
            query.required(
                name,
                "As in the `url` of the file.",
                "use the whole url of the file",
            )
        };
        Self {
            expires: part("expires"),
            signature: part("signature"),
        }
    }
}

/// A request with a valid URL. From then on it counts for the file's application, in which each
/// address is like a user.
struct SignedRequest {
    key: FileKey,
    file: File,
    expires: i64,
    headers: HeaderMap,
}

impl FromRequestParts<Arc<ApiState>> for SignedRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let ParsedQuery(Signature { expires, signature }) =
            ParsedQuery::from_request_parts(parts, api).await?;
        let (FileId(id), context) = (
            FileId::from_request_parts(parts, api).await?,
            RequestContext::of(parts),
        );
        let (expires, permit) = (
            expires.parse().unwrap_or(0),
            api.pools.authentications.try_acquire(1)?,
        );
        let (key, file) = api.ops.signed_file(id, expires, &signature).await.map_err(|error| match error {
            Error::NotFound => HttpProblem::new(
                ProblemType::NotFound,
                "the URL is changed or has expired, or its file was removed; GET ../chats/{chat_number}/files/{file_id} gives a new one",
            ),
            error => error.into(),
        })?;
        drop(permit);
        let address = UserId::of("", &model::bucket_address(context.client).to_string());
        context.record(|record| record.tenant = Some(key.app));
        context.admit(api, Requester::of(key.app, Some(address)))?;
        Ok(Self {
            key,
            file,
            expires,
            headers: parts.headers.clone(),
        })
    }
}

impl Describe for SignedRequest {
    fn describe(route: &mut RouteDescription) {
        route.accept(Credentials::SignedUrl);
        FileId::describe(route);
        ParsedQuery::<Signature>::describe(route);
        route.add_header("Range", "One range of bytes. Several are ignored.", None);
        route.add_problems(&[ProblemType::RangeNotSatisfiable]);
        for name in [
            "Accept-Ranges",
            "Content-Disposition",
            "Content-Security-Policy",
            "ETag",
        ] {
            route.add_response_header(name, &[200, 206]);
        }
        route.add_response_header("Content-Range", &[206]);
    }
}

/// The bytes of a file.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
#[expect(dead_code, reason = "only its schema is used")]
struct FileBytes(Vec<u8>);

/// Download a file.
///
/// Use the `url` of a file as it is. Only common images, audio and video are sent with their type; everything else is an attachment.
#[utoipa::path(
    get,
    path = "/files/{file_id}",
    responses(
        (status = 200, description = "The file.", content(
            (FileBytes = "application/octet-stream"), (FileBytes = "image/*"), (FileBytes = "audio/*"), (FileBytes = "video/*"),
        )),
        (status = 206, description = "The requested range.", content(
            (FileBytes = "application/octet-stream"), (FileBytes = "image/*"), (FileBytes = "audio/*"), (FileBytes = "video/*"),
        )),
    ),
)]
async fn download_file(
    State(api): State<Arc<ApiState>>,
    SignedRequest {
        key,
        file,
        expires,
        headers,
    }: SignedRequest,
) -> Result<Response, HttpProblem> {
    let requested = requested_range(&headers, file.size)?;
    let range = requested.clone().unwrap_or(0..file.size);
    let permit = api.pools.downloads.acquire(TURN_TIMEOUT).await?;
    let chunks = api
        .ops
        .download(key, range.clone())
        .await?
        .inspect_ok(move |chunk| {
            let _held_until_the_end = &permit;
            metrics::downloaded(chunk.len() as u64);
        });
    let chunks = chunks.inspect_err(|error| {
        metrics::file_store_error();
        tracing::warn!(%error, "a download ends early");
    });
    let (disposition, media_type) = match file.media_type.as_str() {
        shown
            if INLINE_IMAGES.contains(&shown)
                || shown.starts_with("audio/")
                || shown.starts_with("video/") =>
        {
            ("inline", shown)
        }
        _ => ("attachment", "application/octet-stream"),
    };
    let headers = [
        (header::CONTENT_TYPE, media_type.to_owned()),
        (
            header::CONTENT_LENGTH,
            (range.end - range.start).to_string(),
        ),
        (
            header::CONTENT_DISPOSITION,
            format!(
                "{disposition}; filename*=UTF-8''{}",
                encode(file.name.as_str())
            ),
        ),
        (header::CONTENT_SECURITY_POLICY, POLICY.to_owned()),
        (
            header::CACHE_CONTROL,
            format!(
                "private, immutable, max-age={}",
                (expires - clock::now().get() / 1_000).max(0)
            ),
        ),
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        // Browsers continue an interrupted download only with this.
        (header::ETAG, format!("\"{}\"", file.id)),
    ];
    let mut response = (headers, Body::from_stream(chunks)).into_response();
    if requested.is_some() {
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        let value = HeaderValue::try_from(format!(
            "bytes {}-{}/{}",
            range.start,
            range.end - 1,
            file.size
        ));
        response
            .headers_mut()
            .insert(header::CONTENT_RANGE, value.expect("it is visible ASCII"));
    }
    Ok(response)
}

/// `None` for the whole file. A header that is not one range of bytes is ignored (RFC 9110, 14.2).
fn requested_range(headers: &HeaderMap, size: u64) -> Result<Option<Range<u64>>, HttpProblem> {
    let sent = headers
        .get(header::RANGE)
        .and_then(|value| value.to_str().ok());
    let Some(ranges) = sent
        .filter(|text| !text.contains(','))
        .and_then(|text| http_range_header::parse_range_header(text).ok())
    else {
        return Ok(None);
    };
    let range = ranges
        .validate(size)
        .ok()
        .and_then(|mut ranges| ranges.pop());
    let range = range
        .filter(|range| *range.start() < size)
        .ok_or_else(|| HttpProblem::range_not_satisfiable(size))?;
    Ok(Some(*range.start()..size.min(*range.end() + 1)))
}
