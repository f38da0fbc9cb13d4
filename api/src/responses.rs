//! The responses that several routes have in common: lists, and what is accepted but not stored
//! yet.

use crate::description::{Describe, RouteDescription};
use crate::request::query::{QueryString, encode};
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{HeaderValue, StatusCode, Uri, header};
use model::Number;
use ops::Change;
use serde::Serialize;
use wire::{Accepted, List, NotYetStored};

pub(crate) fn json<T: Serialize>(status: StatusCode, body: &T) -> Response {
    (status, Json(body)).into_response()
}

/// The response to an accepted create, edit or delete of the object at `location`.
fn accepted(status: StatusCode, location: &str, accepted: model::Accepted) -> Response {
    let (replayed, body) = (accepted.replayed, Accepted::from(accepted));
    let mut response = json(status, &body);
    set_location(&mut response, location, replayed);
    response
}

/// The response to a create or edit of the object at `location`: `result`, which shows the object,
/// if the client waited until the command was applied; otherwise `status` and what was accepted.
pub(crate) fn result_or_accepted(
    result: Option<Response>,
    status: StatusCode,
    location: &str,
    accepted: model::Accepted,
) -> Response {
    match result {
        Some(mut response) => {
            set_location(&mut response, location, accepted.replayed);
            response
        }
        None => self::accepted(status, location, accepted),
    }
}

/// The response to a change without a result, such as the delete of the object at `location`.
pub(crate) fn done_or_accepted(location: &str, change: Change<()>) -> Response {
    match change.result {
        Some(()) => StatusCode::NO_CONTENT.into_response(),
        None => accepted(StatusCode::ACCEPTED, location, change.accepted),
    }
}

/// The response to a read of an object that is accepted but not stored yet.
pub(crate) fn not_yet_stored(number: Number) -> Response {
    let mut response = json(StatusCode::ACCEPTED, &NotYetStored::from(number));
    let headers = response.headers_mut();
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

/// Adds the path of the object, and whether this repeats the response to an earlier request.
pub(crate) fn set_location(response: &mut Response, location: &str, replayed: bool) {
    let headers = response.headers_mut();
    if let Ok(location) = HeaderValue::from_str(location) {
        headers.insert(header::LOCATION, location);
    }
    if replayed {
        headers.insert("idempotent-replayed", HeaderValue::from_static("true"));
    }
}

/// The response with a page of a list.
pub(crate) struct ListResponse(Response);

impl ListResponse {
    /// Without a `Link` to the next page.
    pub(crate) fn new(page: &impl Serialize) -> Self {
        Self(json(StatusCode::OK, page))
    }

    /// A `List`, with a `Link` to the next page if there is one. `uri` is that of the request.
    pub(crate) fn of<T: Serialize, C: Serialize + ToString>(
        uri: &Uri,
        limit: u32,
        data: Vec<impl Into<T>>,
        next: Option<C>,
    ) -> Self {
        let data = data.into_iter().map(Into::into).collect();
        let list = List::<T, C> { data, next };
        let mut response = Self::new(&list);
        if let Some(next) = list.next {
            response.link_after(uri, &next, limit);
        }
        response
    }

    /// Adds a `Link` to the page after this cursor.
    pub(crate) fn link_after(&mut self, uri: &Uri, next: &impl ToString, limit: u32) {
        self.link_next(
            uri,
            &[("after", &next.to_string()), ("limit", &limit.to_string())],
        );
    }

    /// Adds a `Link` to the next page (RFC 8288): the same request with these parameters, and
    /// without others that select a page.
    pub(crate) fn link_next(&mut self, uri: &Uri, parameters: &[(&str, &str)]) {
        let sent = QueryString::parse(uri.query().unwrap_or_default()).into_pairs();
        let is_replaced = |name: &str| {
            matches!(name, "after" | "before" | "page")
                || parameters.iter().any(|new| new.0 == name)
        };
        let sent = sent
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let pairs: Vec<String> = sent
            .filter(|(name, _)| !is_replaced(name))
            .chain(parameters.iter().copied())
            .map(|(name, value)| format!("{name}={}", encode(value)))
            .collect();
        let link = format!("<{}?{}>; rel=\"next\"", uri.path(), pairs.join("&"));
        if let Ok(link) = HeaderValue::try_from(link) {
            self.0.headers_mut().insert(header::LINK, link);
        }
    }
}

impl IntoResponse for ListResponse {
    fn into_response(self) -> Response {
        self.0
    }
}

impl Describe for ListResponse {
    fn describe(route: &mut RouteDescription) {
        route.add_response_header("Link", &[200]);
    }
}
