//! Translates between the paths of the router and those that clients see: they may have extra
//! slashes, and a proxy may publish the API under a prefix, which it passes on or removes from
//! requests.

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderName, HeaderValue, Uri, header};
use std::sync::Arc;

/// Every path also works without it.
pub(crate) const BASE_PATH: &str = "/api/v1";
const FORWARDED_PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");

/// The prefix that `remove_own_prefix` has removed from the path of a request.
#[derive(Clone)]
struct OwnPrefix(Arc<str>);

/// Removes `CHAT_PATH_PREFIX` from the path. Paths without it are served as well: health checks and
/// clients that do not use the proxy send them.
pub(crate) async fn remove_own_prefix(
    State(prefix): State<Arc<str>>,
    mut request: Request,
    next: Next,
) -> Response {
    match path_below(&prefix, request.uri().path()) {
        None => {}
        // The files of the web page are relative to the prefix with a slash.
        Some("") => {
            let last_segment = prefix.rsplit('/').next().unwrap_or_default();
            return Redirect::temporary(&format!("{last_segment}/")).into_response();
        }
        Some(path) => {
            let path = path.to_owned();
            set_path(&mut request, path);
            request.extensions_mut().insert(OwnPrefix(prefix));
        }
    }
    next.run(request).await
}

/// The rest of the path after the prefix. `None` if it does not start with the segments of the
/// prefix.
fn path_below<'a>(prefix: &str, path: &'a str) -> Option<&'a str> {
    let rest = path.strip_prefix(prefix)?;
    // With the prefix `/api`, the path `/api/v1/applications` has no prefix.
    let splits_base_path = path.starts_with(BASE_PATH) && prefix.len() < BASE_PATH.len();
    ((rest.is_empty() || rest.starts_with('/')) && !splits_base_path).then_some(rest)
}

/// Removes a slash at the end of the path, and all but one at its start. They appear when a client
/// joins a base URL and a path. Other empty segments stay, because they can be a missing token or
/// number.
pub(crate) fn remove_extra_slashes(mut request: Request) -> Request {
    let path = request.uri().path();
    // The files of Swagger UI are relative to `/docs/`.
    let has_extra_slash = path.ends_with('/') || path.starts_with("//");
    if !has_extra_slash || path.starts_with("/docs") {
        return request;
    }
    let path = path.strip_suffix('/').unwrap_or(path);
    let path = format!("/{}", path.trim_start_matches('/'));
    set_path(&mut request, path);
    request
}

/// Replaces the path and keeps the query.
fn set_path(request: &mut Request, path: String) {
    let mut path_and_query = path;
    if let Some(query) = request.uri().query() {
        path_and_query = format!("{path_and_query}?{query}");
    }
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = PathAndQuery::try_from(path_and_query).ok();
    if let Ok(uri) = Uri::from_parts(parts) {
        *request.uri_mut() = uri;
    }
}

/// All that was removed from the start of the path that the client sent: by proxies, and then by
/// `remove_own_prefix`.
pub(crate) fn removed_prefix(request: &Request, trusted_proxies: u8) -> String {
    let own = request.extensions().get::<OwnPrefix>();
    forwarded_prefix(request.headers(), trusted_proxies) + own.map_or("", |own| &own.0)
}

/// The prefix that proxies have removed from the path, such as `/chat`. Empty if there is none, or
/// no trusted proxy. If several proxies have removed one, the first prefix is that of the
/// outermost.
fn forwarded_prefix(headers: &HeaderMap, trusted_proxies: u8) -> String {
    if trusted_proxies == 0 {
        return String::new();
    }
    let values = headers.get_all(FORWARDED_PREFIX).iter();
    let segments = values
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(['/', ',', ' ']))
        .filter(|segment| !segment.is_empty());
    let prefix: String = segments.map(|segment| format!("/{segment}")).collect();
    // These characters would end the path in a header or URL.
    if prefix.contains(['<', '>', '"', '\\', '?', '#']) {
        return String::new();
    }
    prefix
}

/// Adds the prefix to the paths in `Location` and `Link`, so that they are right for the client.
pub(crate) fn add_prefix(headers: &mut HeaderMap, prefix: &str) {
    if prefix.is_empty() {
        return;
    }
    for (name, start) in [(header::LOCATION, ""), (header::LINK, "<")] {
        let value = headers.get(&name).and_then(|value| value.to_str().ok());
        let path = value
            .and_then(|value| value.strip_prefix(start))
            .filter(|path| path.starts_with('/'));
        let prefixed =
            path.and_then(|path| HeaderValue::try_from(format!("{start}{prefix}{path}")).ok());
        if let Some(prefixed) = prefixed {
            headers.insert(name, prefixed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;

    #[test]
    fn extra_slashes_are_removed_only_at_the_ends_of_a_path() {
        for (sent, routed) in [
            ("/chats/?limit=1", "/chats?limit=1"),
            ("//api/v1/chats", "/api/v1/chats"),
            ("http://localhost//chats/", "http://localhost/chats"),
            ("/applications//chats", "/applications//chats"),
            ("/applications//", "/applications/"),
            ("/docs/", "/docs/"),
            ("/", "/"),
            ("//", "/"),
            ("*", "*"),
        ] {
            let mut request = Request::new(Body::empty());
            *request.uri_mut() = sent.parse().unwrap();
            assert_eq!(remove_extra_slashes(request).uri(), routed);
        }
    }

    #[test]
    fn only_whole_segments_are_removed_as_a_prefix() {
        for (prefix, path, rest) in [
            (
                "/chat",
                "/chat/api/v1/applications",
                Some("/api/v1/applications"),
            ),
            ("/chat", "/chat", Some("")),
            ("/chat", "/chats", None),
            ("/chat", "/api/v1/applications", None),
            (
                "/api",
                "/api/api/v1/applications",
                Some("/api/v1/applications"),
            ),
            ("/api", "/api/v1/applications", None),
            ("/api/v1/chat", "/api/v1/chat/docs/", Some("/docs/")),
        ] {
            assert_eq!(path_below(prefix, path), rest, "{prefix} {path}");
        }
    }

    #[test]
    fn a_prefix_is_used_only_behind_trusted_proxies() {
        let prefix = |sent: &[&str], trusted_proxies| {
            let headers = sent
                .iter()
                .map(|value| (FORWARDED_PREFIX, value.parse().unwrap()));
            forwarded_prefix(&headers.collect(), trusted_proxies)
        };
        assert_eq!(prefix(&["/chat"], 0), "");
        for (sent, expected) in [
            (&[][..], ""),
            (&["/"], ""),
            (&["/chat"], "/chat"),
            (&["chat/v2/"], "/chat/v2"),
            (&["/outer", "/inner"], "/outer/inner"),
            (&["/outer, /inner"], "/outer/inner"),
            (&["//evil.example"], "/evil.example"),
            (&["/a>; rel=\"next\""], ""),
        ] {
            assert_eq!(prefix(sent, 1), expected, "{sent:?}");
        }
    }
}
