//! Protects a server without keys from web pages of others. Only this machine can reach such a
//! server, but so can every page that is open in a browser on it. Forms of other pages are also
//! refused with keys.

use crate::error::HttpProblem;
use crate::request::media_type::MediaType;
use crate::settings::ApiSettings;
use http::{HeaderMap, HeaderValue, Method, Uri, header};
use process::settings::Auth;
use std::net::Ipv4Addr;
use wire::ProblemType;

pub(crate) fn refuse_foreign_pages(
    settings: &ApiSettings,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<(), HttpProblem> {
    if matches!(settings.auth, Auth::Keys { .. }) {
        return Ok(());
    }
    let forbidden = |detail: &str| Err(HttpProblem::new(ProblemType::Forbidden, detail));
    if !has_local_host(uri, headers) {
        return forbidden(
            "a server without keys accepts only local host names: use http://127.0.0.1 or http://localhost",
        );
    }
    if !has_accepted_origin(headers, &settings.cors_origins) {
        return forbidden(
            "a server without keys refuses requests from pages of other origins: list them in CHAT_CORS_ORIGINS",
        );
    }
    Ok(())
}

/// Browsers let every page send a form, or a POST without a body, without a CORS preflight. So
/// these requests must come from the server's own origin or from a listed one. Another port of this
/// machine is another origin.
pub(crate) fn refuse_foreign_forms(
    cors_origins: &[String],
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<(), HttpProblem> {
    let Some(origin) = headers.get(header::ORIGIN).filter(|_| !method.is_safe()) else {
        return Ok(());
    };
    let media = MediaType::of(headers);
    let has_preflight = media == MediaType::Json
        || method != Method::POST
        || headers.contains_key(header::AUTHORIZATION);
    let origin = origin.to_str().unwrap_or_default();
    let is_accepted =
        is_own_origin(origin, uri, headers) || cors_origins.iter().any(|one| one == origin);
    if is_accepted || (has_preflight && !media.is_form()) {
        return Ok(());
    }
    Err(HttpProblem::new(
        ProblemType::Forbidden,
        "a page of another origin may not send this request: list its origin in CHAT_CORS_ORIGINS",
    ))
}

fn is_own_origin(origin: &str, uri: &Uri, headers: &HeaderMap) -> bool {
    // Pages cannot set this header. Unlike `Host`, proxies do not replace it, and it also compares
    // the scheme.
    if let Some(site) = headers.get("sec-fetch-site") {
        return site == "same-origin";
    }
    let (name, default_port) = match origin.split_once("://") {
        Some(("http", name)) => (name, 80),
        Some(("https", name)) => (name, 443),
        _ => return false,
    };
    let host = headers
        .get(header::HOST)
        .and_then(|host| host.to_str().ok());
    let host = uri.authority().map(|name| name.as_str()).or(host);
    host.is_some_and(|host| {
        host.eq_ignore_ascii_case(name)
            || host.eq_ignore_ascii_case(&format!("{name}:{default_port}"))
    })
}

/// Prevents DNS rebinding: a page could reach the server through a domain name that resolves to
/// loopback, and then also read the responses. The browser sends that name as `Host`.
fn has_local_host(uri: &Uri, headers: &HeaderMap) -> bool {
    // HTTP/2 sends the host name in the URI. A request without a host name does not come from a
    // browser.
    let from_uri = uri.authority().map(|name| name.as_str().as_bytes());
    let from_headers = headers.get_all(header::HOST).iter();
    let mut names = from_uri
        .into_iter()
        .chain(from_headers.map(HeaderValue::as_bytes));
    names.all(is_loopback_name)
}

/// A page of another website cannot read responses, but browsers send some requests of such pages
/// without asking the server first.
fn has_accepted_origin(headers: &HeaderMap, cors_origins: &[String]) -> bool {
    let mut origins = headers.get_all(header::ORIGIN).iter();
    origins.all(|origin| {
        let origin = origin.to_str().unwrap_or_default();
        let host = origin.split_once("://").map_or("", |(_, host)| host);
        is_loopback_name(host.as_bytes()) || cors_origins.iter().any(|one| one == origin)
    })
}

fn is_loopback_name(host: &[u8]) -> bool {
    let Ok(host) = std::str::from_utf8(host) else {
        return false;
    };
    let (name, port) = match host.strip_prefix('[') {
        Some(rest) => rest.split_once(']').unwrap_or((host, "")),
        None => host.split_at(host.find(':').unwrap_or(host.len())),
    };
    let is_valid_port = port.is_empty()
        || port
            .strip_prefix(':')
            .is_some_and(|port| port.parse::<u16>().is_ok());
    let name = name.to_ascii_lowercase();
    let is_loopback = name == "localhost"
        || name.ends_with(".localhost")
        || name == "::1"
        || name
            .parse::<Ipv4Addr>()
            .is_ok_and(|address| address.is_loopback());
    is_loopback && is_valid_port
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_names_are_accepted_without_keys() {
        for good in [
            "localhost",
            "LOCALHOST:8080",
            "a.localhost",
            "127.0.0.1:8080",
            "127.9.9.9",
            "[::1]:8080",
            "[::1]",
        ] {
            assert!(is_loopback_name(good.as_bytes()), "{good}");
        }
        for bad in [
            "",
            "example.com",
            "localhost.example.com",
            "127.0.0.1.example.com",
            "evil.com:localhost",
            "[::1]evil.com",
            "localhost:8080:1",
            "10.0.0.1",
        ] {
            assert!(!is_loopback_name(bad.as_bytes()), "{bad}");
        }
    }
}
