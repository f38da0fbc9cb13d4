//! The request id and the trace context (W3C) of a request: those that the client sent, or new
//! ones.

use http::{HeaderMap, HeaderName};
use std::fmt::{self, Write};

pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
pub(crate) const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// Returns the request id that the client sent. If it sent none or an invalid one, returns `new`.
pub(crate) fn request_id(headers: &HeaderMap, new: u128) -> String {
    let sent = headers
        .get(REQUEST_ID)
        .and_then(|value| value.to_str().ok());
    let is_valid = |text: &&str| {
        let visible = text.bytes().all(|byte| byte.is_ascii_graphic());
        visible && (1..=128).contains(&text.len())
    };
    sent.filter(is_valid).map_or_else(
        || format_with_capacity(32, format_args!("{new:032x}")),
        str::to_owned,
    )
}

/// The caller's `traceparent` header, if it is valid
/// (<https://www.w3.org/TR/trace-context/#traceparent-header>).
pub(crate) fn caller_traceparent(headers: &HeaderMap) -> Option<&str> {
    let text = headers.get(TRACEPARENT)?.to_str().ok()?;
    trace_and_flags(text).is_some().then_some(text)
}

/// Continues the caller's trace with the span `span`, or starts the trace `trace`.
pub(crate) fn new_traceparent(caller: Option<&str>, trace: u128, span: u64) -> String {
    match caller.and_then(trace_and_flags) {
        Some((trace, flags)) => {
            format_with_capacity(55, format_args!("00-{trace}-{span:016x}-{flags}"))
        }
        None => format_with_capacity(55, format_args!("00-{trace:032x}-{span:016x}-00")),
    }
}

/// Like `format!`, which would allocate several times for each request.
fn format_with_capacity(bytes: usize, text: fmt::Arguments<'_>) -> String {
    let mut formatted = String::with_capacity(bytes);
    formatted.write_fmt(text).expect("a String takes any text");
    formatted
}

fn trace_and_flags(text: &str) -> Option<(&str, &str)> {
    let mut parts = text.split('-');
    let (version, trace, span, flags) =
        (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let well_formed = [(version, 2), (trace, 32), (span, 16), (flags, 2)]
        .iter()
        .all(|(part, length)| {
            part.len() == *length
                && part
                    .bytes()
                    .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        });
    let nonzero = |part: &str| part.bytes().any(|byte| byte != b'0');
    // Version 00 has four parts; a later one may have more, and ff is forbidden.
    let has_valid_length = version != "00" || parts.next().is_none();
    (well_formed && has_valid_length && version != "ff" && nonzero(trace) && nonzero(span))
        .then_some((trace, flags))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(name: HeaderName, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(name, value.parse().unwrap())])
    }

    #[test]
    fn a_valid_request_id_is_kept_and_an_invalid_one_is_replaced() {
        let id = |sent: &str| request_id(&headers(REQUEST_ID, sent), 7);
        assert_eq!(id("abc-1"), "abc-1");
        for bad in ["", "a b", &"x".repeat(129)] {
            assert_eq!(id(bad), format!("{:032x}", 7));
        }
    }

    /// What follows from this `traceparent` header for the trace 1 and the span 2.
    fn continued(sent: &str) -> String {
        new_traceparent(caller_traceparent(&headers(TRACEPARENT, sent)), 1, 2)
    }

    #[test]
    fn a_trace_is_continued_with_a_new_span_id() {
        let sent = format!("00-{}-{}-01", "ab".repeat(16), "cd".repeat(8));
        let expected = format!("00-{}-{:016x}-01", "ab".repeat(16), 2);
        assert_eq!(continued(&sent), expected);
    }

    #[test]
    fn an_invalid_traceparent_starts_a_new_trace() {
        let (trace, span) = ("ab".repeat(16), "cd".repeat(8));
        let new = format!("00-{:032x}-{:016x}-00", 1, 2);
        for bad in [
            String::from("00"),
            format!("00-{}-{span}-01", "0".repeat(32)),
            format!("00-{trace}-{}-01", "0".repeat(16)),
            format!("ff-{trace}-{span}-01"),
            format!("00-{trace}-{span}-01-more"),
            format!("00-{}-{span}-01", "AB".repeat(16)),
        ] {
            assert_eq!(continued(&bad), new, "{bad}");
        }
    }
}
