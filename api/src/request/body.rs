//! Receives request bodies, limited in size and time, and parses them as JSON or as a form.
//! `fields` reads their fields.

use super::fields::{self, Fields, RequestBody, json_type};
use super::form::{self, MAX_FIELDS, Pair};
use super::media_type::{MediaType, has_content_encoding, has_other_charset_than_utf8};
use crate::context::RequestContext;
use crate::description::{BodyDescription, Describe, RouteDescription};
use crate::error::{HttpProblem, WHOLE_BODY};
use crate::state::{ApiState, MAX_BODY_BYTES};
use admission::Permit;
use axum::body::{Body, HttpBody};
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderMap, Method, header};
use http_body_util::BodyExt;
use process::BODY_TIMEOUT;
use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use wire::ProblemType;

/// If a body takes longer than this to arrive, the access of its caller is checked again.
pub(super) const SLOW_BODY: Duration = Duration::from_millis(100);

/// The parsed body of a request.
pub(crate) struct ParsedBody<T>(pub(crate) T);

impl<T: RequestBody> FromRequest<Arc<ApiState>> for ParsedBody<T> {
    type Rejection = HttpProblem;

    async fn from_request(request: Request, api: &Arc<ApiState>) -> Result<Self, HttpProblem> {
        let (parts, body) = request.into_parts();
        let body = receive(&parts, body, api).await?;
        parse(&parts.headers, body).await.map(Self)
    }
}

/// The parsed body of an edit. `None`: a PUT without a body, which changes nothing.
pub(crate) struct EditBody<T>(pub(crate) Option<T>);

impl<T: RequestBody> FromRequest<Arc<ApiState>> for EditBody<T> {
    type Rejection = HttpProblem;

    async fn from_request(request: Request, api: &Arc<ApiState>) -> Result<Self, HttpProblem> {
        let (parts, body) = request.into_parts();
        let body = receive(&parts, body, api).await?;
        if body.is_empty() && parts.method == Method::PUT {
            return Ok(Self(None));
        }
        Ok(Self(Some(parse(&parts.headers, body).await?)))
    }
}

/// For routes that change something and have no body: any field is refused, not ignored.
pub(crate) type NoBody = ParsedBody<()>;

impl<T: RequestBody> Describe for ParsedBody<T> {
    fn describe(route: &mut RouteDescription) {
        let schema = serde_json::from_value(fields::schema::<T>());
        route.body = (T::NAME != <()>::NAME).then(|| BodyDescription {
            name: T::NAME,
            media_type: "application/json",
            schema: schema.expect("`fields` generates a valid schema"),
            is_required: !T::CAN_BE_EMPTY,
        });
        route.add_problems(&[
            ProblemType::MalformedBody,
            ProblemType::BodyTimeout,
            ProblemType::BodyTooLarge,
            ProblemType::UnsupportedMediaType,
        ]);
    }
}

impl<T: RequestBody> Describe for EditBody<T> {
    fn describe(route: &mut RouteDescription) {
        ParsedBody::<T>::describe(route);
    }
}

async fn receive(parts: &Parts, body: Body, api: &ApiState) -> Result<Vec<u8>, HttpProblem> {
    if body.is_end_stream() {
        return Ok(Vec::new());
    }
    let context = RequestContext::of(parts);
    let (mut memory, started) = (api.pools.body_bytes.try_acquire(0)?, Instant::now());
    let received = tokio::time::timeout(BODY_TIMEOUT, read_body(body, &mut memory)).await;
    context.record(|record| record.body_permit = Some(memory));
    let Ok(received) = received else {
        let detail = "the body did not arrive within 10 seconds, nothing was done";
        return Err(HttpProblem::new(ProblemType::BodyTimeout, detail));
    };
    if started.elapsed() > SLOW_BODY {
        context.check_access(api, Duration::ZERO).await?;
    }
    received
}

/// Copies the chunks instead of keeping them: a client can send one for every byte, and each takes
/// many times that memory.
async fn read_body(mut body: Body, memory: &mut Permit) -> Result<Vec<u8>, HttpProblem> {
    let too_large = || {
        let detail = format!("send at most {MAX_BODY_BYTES} bytes");
        HttpProblem::new(ProblemType::BodyTooLarge, detail)
    };
    if body.size_hint().lower() > MAX_BODY_BYTES as u64 {
        return Err(too_large());
    }
    let mut received = Vec::<u8>::new();
    while let Some(chunk) = next_chunk(&mut body).await? {
        memory.grow(chunk.len())?;
        received.extend_from_slice(&chunk);
        if received.len() > MAX_BODY_BYTES {
            return Err(too_large());
        }
    }
    Ok(received)
}

pub(super) async fn next_chunk(body: &mut Body) -> Result<Option<Bytes>, HttpProblem> {
    while let Some(frame) = body.frame().await {
        let frame = frame
            .map_err(|_| HttpProblem::new(ProblemType::MalformedBody, "the body is incomplete"))?;
        if let Ok(data) = frame.into_data() {
            return Ok(Some(data));
        }
    }
    Ok(None)
}

async fn parse<T: RequestBody>(headers: &HeaderMap, body: Vec<u8>) -> Result<T, HttpProblem> {
    if body.is_empty() {
        return parse_json(&body);
    }
    if has_content_encoding(headers) {
        return Err(unsupported("send the body without a Content-Encoding"));
    }
    match MediaType::of(headers) {
        MediaType::UrlEncoded if T::CAN_BE_FORM && !looks_like_json(&body) => {
            let pairs = form::url_encoded(text_of(&body)?).take(MAX_FIELDS + 1);
            let pairs: Result<_, _> = pairs.collect();
            parse_form(pairs.map_err(|error| HttpProblem::invalid(vec![error]))?)
        }
        MediaType::Multipart if T::CAN_BE_FORM => parse_form(form::multipart(headers, body).await?),
        _ => require_json(headers).and_then(|()| parse_json(&body)),
    }
}

/// `curl --data` calls every body a form, unless it is told the media type.
fn looks_like_json(body: &[u8]) -> bool {
    text_of(body).is_ok_and(|text| text.trim_ascii_start().starts_with(['{', '[']))
}

fn require_json(headers: &HeaderMap) -> Result<(), HttpProblem> {
    let detail = match MediaType::of(headers) {
        MediaType::Json if has_other_charset_than_utf8(headers) => "send JSON in UTF-8",
        MediaType::Json => return Ok(()),
        _ if headers.contains_key(header::CONTENT_TYPE) => {
            "send JSON with 'Content-Type: application/json'"
        }
        _ => "the request has no Content-Type; send JSON with 'Content-Type: application/json'",
    };
    Err(unsupported(detail))
}

fn text_of(body: &[u8]) -> Result<&str, HttpProblem> {
    match std::str::from_utf8(body) {
        // Windows programs start files with a byte order mark.
        Ok(text) => Ok(text.strip_prefix('\u{feff}').unwrap_or(text)),
        Err(error) => Err(malformed(format!(
            "the body is not UTF-8 at byte {}",
            error.valid_up_to()
        ))),
    }
}

/// A wrapped field has a name like `chat[name]`.
fn parse_form<T: RequestBody>(pairs: Vec<Pair>) -> Result<T, HttpProblem> {
    let unwrapped = |name: &str| {
        let wrapped = name.strip_suffix(']').and_then(|name| name.split_once('['));
        let wrapped = wrapped.filter(|(wrapper, _)| T::WRAPPERS.contains(wrapper));
        wrapped.map_or(name, |(_, name)| name).to_owned()
    };
    let as_json = |(_, text): &Pair| to_raw_value(text).expect("a text is JSON");
    let texts: Vec<Box<RawValue>> = pairs.iter().map(as_json).collect();
    let names = pairs.iter().map(|(name, _)| unwrapped(name));
    Fields::of_form(by_name(names.zip(texts.iter().map(Box::as_ref)))?).read()
}

fn parse_json<T: RequestBody>(body: &[u8]) -> Result<T, HttpProblem> {
    let json = text_of(body)?;
    let json = match json.trim_ascii() {
        "" if T::CAN_BE_EMPTY => "{}",
        "" => return Err(malformed("the body is empty; send a JSON object")),
        _ => json,
    };
    let mut values = parse_object(json)?;
    if let Some((name, inner)) = values.first_key_value()
        && values.len() == 1
        && T::WRAPPERS.contains(&name.as_str())
        && json_type(inner) == "an object"
    {
        values = parse_object(inner.get())?;
    }
    Fields::new(values).read()
}

fn parse_object(json: &str) -> Result<BTreeMap<String, &RawValue>, HttpProblem> {
    let Pairs(pairs) =
        serde_json::from_str(json).map_err(|error| match serde_json::from_str(json) {
            Ok(value) if json_type(value) != "an object" => HttpProblem::invalid_field(
                WHOLE_BODY,
                format!("is {}", json_type(value)),
                "send a JSON object, like {\"name\":\"value\"}",
            ),
            other => malformed(format!(
                "the body is not valid JSON: {}",
                other.err().unwrap_or(error)
            )),
        })?;
    by_name(pairs)
}

fn by_name<V>(
    pairs: impl IntoIterator<Item = (String, V)>,
) -> Result<BTreeMap<String, V>, HttpProblem> {
    let mut values = BTreeMap::new();
    for (name, value) in pairs {
        if values.len() == MAX_FIELDS {
            let problem = format!("has more than {MAX_FIELDS} fields");
            let fix = "send only the fields of this route";
            return Err(HttpProblem::invalid_field(WHOLE_BODY, problem, fix));
        }
        if values.contains_key(&name) {
            let problem = "is given more than once";
            return Err(HttpProblem::invalid_field(&name, problem, "send it once"));
        }
        values.insert(name, value);
    }
    Ok(values)
}

/// The fields of a JSON object, with repeated names. serde's maps would keep only the last value of
/// each.
struct Pairs<'a>(Vec<(String, &'a RawValue)>);

impl<'de> Deserialize<'de> for Pairs<'de> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(PairsVisitor)
    }
}

struct PairsVisitor;

impl<'de> Visitor<'de> for PairsVisitor {
    type Value = Pairs<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Self::Value, M::Error> {
        let mut pairs = Vec::new();
        while pairs.len() <= MAX_FIELDS
            && let Some(pair) = map.next_entry()?
        {
            pairs.push(pair);
        }
        while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
        Ok(Pairs(pairs))
    }
}

fn malformed(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ProblemType::MalformedBody, detail)
}

fn unsupported(detail: &str) -> HttpProblem {
    HttpProblem::new(ProblemType::UnsupportedMediaType, detail)
}

#[cfg(test)]
mod tests {
    use super::*;
    use admission::Pool;
    use futures::stream;
    use model::{Content, Name, PoolKind};
    use ops::{ChatEdit, NewChat, NewMessage};
    use std::convert::Infallible;

    /// The content of a chunk. The counter knows how many of them exist.
    struct CountedByte {
        _counter: Arc<()>,
    }

    impl AsRef<[u8]> for CountedByte {
        fn as_ref(&self) -> &[u8] {
            b" "
        }
    }

    #[tokio::test]
    async fn a_body_of_many_chunks_takes_no_more_memory_than_its_bytes() {
        let counter = Arc::new(());
        let chunks = (0..1_000).map(move |_| {
            assert_eq!(Arc::strong_count(&counter), 1, "an earlier chunk is kept");
            let byte = CountedByte {
                _counter: Arc::clone(&counter),
            };
            Ok::<_, Infallible>(Bytes::from_owner(byte))
        });
        let pool = Pool::new(PoolKind::BodyBytes, 1_000);
        let mut memory = pool.try_acquire(0).unwrap();
        let received = read_body(Body::from_stream(stream::iter(chunks)), &mut memory).await;
        assert_eq!(received.unwrap(), [b' '; 1_000]);
        assert_eq!(pool.in_use(), 1_000);
    }

    #[test]
    fn a_wrapped_body_has_the_same_fields_as_a_flat_one() {
        for text in [r#"{"name":"a"}"#, r#"{"chat":{"name":"a"}}"#] {
            let chat: NewChat = parse_json(text.as_bytes()).unwrap();
            assert_eq!(chat.name, Name::parse("a").ok());
        }
    }

    #[test]
    fn a_byte_order_mark_and_white_space_are_ignored() {
        let chat: NewChat = parse_json("\u{feff}\r\n{\"name\":\"a\"}\n".as_bytes()).unwrap();
        assert_eq!(chat.name, Name::parse("a").ok());
        for nothing in ["\u{feff}", " \r\n"] {
            let chat: NewChat = parse_json(nothing.as_bytes()).unwrap();
            assert_eq!(chat.name, None);
            assert!(parse_json::<NewMessage>(nothing.as_bytes()).is_err());
        }
    }

    #[test]
    fn a_message_needs_text_or_metadata() {
        for good in [
            r#"{"metadata":{"image":7}}"#,
            r#"{"content":null,"metadata":{"image":7}}"#,
            r#"{"content":" ","metadata":{"image":7}}"#,
        ] {
            assert!(parse_json::<NewMessage>(good.as_bytes()).is_ok(), "{good}");
        }
        for bad in [
            "{}",
            r#"{"content":" \u200b","metadata":{}}"#,
            r#"{"author":"a"}"#,
        ] {
            assert!(parse_json::<NewMessage>(bad.as_bytes()).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_malformed_body_is_refused_with_the_position_of_the_error() {
        for (bytes, position) in [
            (&b"{\n  \"a\": }"[..], "line 2 column 8"),
            (b"\xff", "byte 0"),
            (b"", "empty"),
        ] {
            let problem = parse_json::<NewMessage>(bytes).unwrap_err();
            assert_eq!(problem.problem_type, ProblemType::MalformedBody);
            assert!(format!("{problem:?}").contains(position), "{problem:?}");
        }
    }

    #[test]
    fn all_invalid_fields_are_reported_together() {
        let json = br#"{"author":"","metadata":7,"colour":"red"}"#;
        let shown = format!("{:?}", parse_json::<NewMessage>(json).unwrap_err());
        for field in ["author", "metadata", "content", "colour"] {
            assert!(shown.contains(&format!("field: \"{field}\"")), "{shown}");
        }
    }

    #[tokio::test]
    async fn a_body_with_very_many_fields_is_refused_as_a_whole() {
        let fields = |field: fn(u32) -> String| (0..5_000).map(field).collect::<String>();
        let part = |n| format!("--b\r\ncontent-disposition: form-data; name=f{n}\r\n\r\n\r\n");
        for (media, body) in [
            (
                "application/json",
                format!("{{{}\"a\":1}}", fields(|n| format!("\"f{n}\":1,"))),
            ),
            (
                "application/x-www-form-urlencoded",
                fields(|n| format!("f{n}=&")),
            ),
            ("multipart/form-data; boundary=b", fields(part) + "--b--"),
        ] {
            let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, media.parse().unwrap())]);
            let problem = parse::<NewMessage>(&headers, body.into())
                .await
                .unwrap_err();
            assert!(format!("{problem:?}").contains("more than 100"), "{media}");
        }
    }

    #[test]
    fn null_is_a_change_and_an_absent_field_is_not() {
        let expected = ChatEdit {
            retention_days: None,
            name: Some(None),
            metadata: None,
        };
        assert_eq!(
            parse_json::<ChatEdit>(br#"{"name":null}"#).unwrap(),
            expected
        );
        assert!(parse_json::<ChatEdit>(b"{}").is_err());
    }

    #[test]
    fn an_alias_replaces_its_field_and_is_invalid_together_with_it() {
        let message: NewMessage = parse_json(br#"{"body":"a"}"#).unwrap();
        assert_eq!(message.content, Content::parse("a").unwrap());
        assert!(parse_json::<NewMessage>(br#"{"body":"a","content":"b"}"#).is_err());
        assert!(parse_json::<NewMessage>(br#"{"content":"a","content":"b"}"#).is_err());
    }

    #[test]
    fn only_json_in_utf_8_is_accepted() {
        let check = |value: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_TYPE, value.parse().unwrap());
            require_json(&headers)
        };
        for good in [
            "application/json",
            "application/json;",
            "Application/JSON; charset=UTF-8",
            "application/json; Charset = \"utf8\"",
            "application/merge-patch+json",
            "text/json",
        ] {
            assert!(check(good).is_ok(), "{good}");
        }
        for bad in [
            "text/plain",
            "text/plain,+json",
            "application/x-www-form-urlencoded",
            "application/json; charset=latin1",
            "",
        ] {
            assert!(check(bad).is_err(), "{bad}");
        }
        assert!(require_json(&HeaderMap::new()).is_err());
        for (coding, is_accepted) in [("Identity", true), ("UTF-8", true), ("gzip", false)] {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_ENCODING, coding.parse().unwrap());
            assert_eq!(has_content_encoding(&headers), !is_accepted, "{coding}");
        }
    }
}
