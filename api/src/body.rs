//! Receives request bodies, limited in size and time, and parses them. `fields` reads their fields.

use crate::error::HttpProblem;
use crate::fields::{self, Fields, RequestBody, WHOLE_BODY, json_type};
use crate::middleware::RequestContext;
use crate::problem_type::ProblemType;
use crate::router::ApiState;
use crate::serve::BODY_TIMEOUT;
use axum::body::{Body, HttpBody};
use axum::extract::{FromRequest, Request};
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, header};
use http_body_util::BodyExt;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tokio::sync::Semaphore;
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

pub(crate) const MAX_BODY_BYTES: usize = 256 * 1024;

/// The parsed body of a request.
pub(crate) struct JsonBody<T>(pub(crate) T);

impl<T: RequestBody> FromRequest<Arc<ApiState>> for JsonBody<T> {
    type Rejection = HttpProblem;

    async fn from_request(request: Request, api: &Arc<ApiState>) -> Result<Self, HttpProblem> {
        parse(&receive(request, api).await?).map(Self)
    }
}

impl<T: RequestBody> PartialSchema for JsonBody<T> {
    fn schema() -> RefOr<Schema> {
        serde_json::from_value(fields::schema::<T>()).expect("`fields` generates a valid schema")
    }
}

impl<T: RequestBody> ToSchema for JsonBody<T> {
    fn name() -> Cow<'static, str> {
        T::NAME.into()
    }
}

/// Returns the bytes of a body that is empty or was sent with a JSON media type. Releases the permit while the body
/// arrives, so that slow clients do not use up the concurrent requests.
async fn receive(request: Request, api: &ApiState) -> Result<Vec<u8>, HttpProblem> {
    let (parts, body) = request.into_parts();
    if body.is_end_stream() {
        return Ok(Vec::new());
    }
    let context = RequestContext::of(&parts);
    context.record(|record| record.permit = None);
    let received = tokio::time::timeout(BODY_TIMEOUT, read_body(body, &api.body_memory)).await;
    let permit = api.acquire_permit()?;
    context.record(|record| record.permit = Some(permit));
    let Ok(received) = received else {
        let detail = "the body did not arrive within 10 seconds, nothing was done";
        return Err(HttpProblem::new(ProblemType::BodyTimeout, detail));
    };
    if !matches!(&received, Ok(body) if body.is_empty()) {
        require_json(&parts.headers)?;
    }
    received
}

/// Accepts only JSON in UTF-8. This also prevents foreign web pages from writing to a server on loopback: a
/// browser sends some other media types to any site without a CORS preflight.
fn require_json(headers: &HeaderMap) -> Result<(), HttpProblem> {
    let refuse = |detail: &str| Err(HttpProblem::new(ProblemType::UnsupportedMediaType, detail));
    let Some(sent) = headers.get(header::CONTENT_TYPE) else {
        return refuse(
            "the request has no Content-Type; send JSON with 'Content-Type: application/json'",
        );
    };
    let sent = lowercase(sent);
    let mut parts = sent.split(';').map(str::trim);
    let media = parts.next().unwrap_or_default();
    let subtype = media
        .strip_prefix("application/")
        .or(media.strip_prefix("text/"));
    if !subtype.is_some_and(|subtype| subtype == "json" || subtype.ends_with("+json")) {
        return refuse("send JSON with 'Content-Type: application/json'");
    }
    let is_utf8 = parts.all(|parameter| match parameter.split_once('=') {
        Some((name, value)) if name.trim() == "charset" => {
            is_name_of_utf8(value.trim().trim_matches(['"', '\'']))
        }
        _ => true,
    });
    if !is_utf8 {
        return refuse("send JSON in UTF-8");
    }
    // Some clients name the character set here.
    match headers.get(header::CONTENT_ENCODING).map(lowercase) {
        Some(coding) if !is_name_of_utf8(&coding) && !matches!(&*coding, "" | "identity") => {
            refuse("send JSON without a Content-Encoding")
        }
        _ => Ok(()),
    }
}

fn lowercase(value: &HeaderValue) -> String {
    value.to_str().unwrap_or("?").to_ascii_lowercase()
}

fn is_name_of_utf8(name: &str) -> bool {
    matches!(name, "utf-8" | "utf8")
}

/// Copies the chunks instead of keeping them: a client can send one for every byte, and each takes many times that memory.
async fn read_body(mut body: Body, memory: &Semaphore) -> Result<Vec<u8>, HttpProblem> {
    let too_large = || {
        let detail = format!("send at most {MAX_BODY_BYTES} bytes");
        HttpProblem::new(ProblemType::BodyTooLarge, detail)
    };
    if body.size_hint().lower() > MAX_BODY_BYTES as u64 {
        return Err(too_large());
    }
    let reserve = |bytes: usize| {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        memory.try_acquire_many(bytes).map_err(|_| {
            let detail = "too many concurrent request bodies, nothing was done";
            HttpProblem::new(ProblemType::Busy, detail).retry_after_s(1)
        })
    };
    let mut received = Vec::<u8>::new();
    let mut reserved = reserve(0)?;
    while let Some(chunk) = next_chunk(&mut body).await? {
        reserved.merge(reserve(chunk.len())?);
        received.extend_from_slice(&chunk);
        if received.len() > MAX_BODY_BYTES {
            return Err(too_large());
        }
    }
    Ok(received)
}

async fn next_chunk(body: &mut Body) -> Result<Option<Bytes>, HttpProblem> {
    while let Some(frame) = body.frame().await {
        let frame = frame
            .map_err(|_| HttpProblem::new(ProblemType::MalformedBody, "the body is incomplete"))?;
        if let Ok(data) = frame.into_data() {
            return Ok(Some(data));
        }
    }
    Ok(None)
}

fn parse<T: RequestBody>(body: &[u8]) -> Result<T, HttpProblem> {
    let json = match std::str::from_utf8(body) {
        // Windows programs start files with a byte order mark.
        Ok(text) => text.strip_prefix('\u{feff}').unwrap_or(text),
        Err(error) => {
            let at = error.valid_up_to();
            return Err(malformed(format!("the body is not UTF-8 at byte {at}")));
        }
    };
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
    let mut fields = Fields::new(values);
    let body = T::read(&mut fields);
    fields.finish().map(|()| body)
}

fn parse_object(json: &str) -> Result<BTreeMap<String, &RawValue>, HttpProblem> {
    let Pairs(pairs) =
        serde_json::from_str(json).map_err(|error| match serde_json::from_str(json) {
            Ok(value) if json_type(value) != "an object" => HttpProblem::invalid_field(
                WHOLE_BODY,
                format!("is {}", json_type(value)),
                "send a JSON object, like {\"name\":\"value\"}",
            ),
            other => malformed(other.err().unwrap_or(error).to_string()),
        })?;
    let mut values = BTreeMap::new();
    for (name, value) in pairs {
        if values.contains_key(&name) {
            let problem = "is given more than once";
            return Err(HttpProblem::invalid_field(&name, problem, "send it once"));
        }
        values.insert(name, value);
    }
    Ok(values)
}

/// The fields of a JSON object, with repeated names. serde's maps would keep only the last value of each.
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
        while let Some(pair) = map.next_entry()? {
            pairs.push(pair);
        }
        Ok(Pairs(pairs))
    }
}

fn malformed(detail: impl Into<String>) -> HttpProblem {
    HttpProblem::new(ProblemType::MalformedBody, detail)
}

#[cfg(test)]
mod tests {
    use super::*;
    use chat::model::{Content, Name};
    use chat::ops::{ChatEdit, NewChat, NewMessage};
    use futures::stream;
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
        let memory = Semaphore::new(1_000);
        let received = read_body(Body::from_stream(stream::iter(chunks)), &memory);
        assert_eq!(received.await.unwrap(), [b' '; 1_000]);
        assert_eq!(memory.available_permits(), 1_000);
    }

    #[test]
    fn a_wrapped_body_has_the_same_fields_as_a_flat_one() {
        for text in [r#"{"name":"a"}"#, r#"{"chat":{"name":"a"}}"#] {
            let chat: NewChat = parse(text.as_bytes()).unwrap();
            assert_eq!(chat.name, Name::parse("a").ok());
        }
    }

    #[test]
    fn a_byte_order_mark_and_white_space_are_ignored() {
        let chat: NewChat = parse("\u{feff}\r\n{\"name\":\"a\"}\n".as_bytes()).unwrap();
        assert_eq!(chat.name, Name::parse("a").ok());
        for nothing in ["\u{feff}", " \r\n"] {
            let chat: NewChat = parse(nothing.as_bytes()).unwrap();
            assert_eq!(chat.name, None);
            assert!(parse::<NewMessage>(nothing.as_bytes()).is_err());
        }
    }

    #[test]
    fn a_message_needs_text_or_metadata() {
        for good in [
            r#"{"metadata":{"image":7}}"#,
            r#"{"content":null,"metadata":{"image":7}}"#,
            r#"{"content":" ","metadata":{"image":7}}"#,
        ] {
            assert!(parse::<NewMessage>(good.as_bytes()).is_ok(), "{good}");
        }
        for bad in [
            "{}",
            r#"{"content":" \u200b","metadata":{}}"#,
            r#"{"author":"a"}"#,
        ] {
            assert!(parse::<NewMessage>(bad.as_bytes()).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_malformed_body_is_refused_with_the_position_of_the_error() {
        for (bytes, position) in [
            (&b"{\n  \"a\": }"[..], "line 2 column 8"),
            (b"\xff", "byte 0"),
            (b"", "empty"),
        ] {
            let problem = parse::<NewMessage>(bytes).unwrap_err();
            assert_eq!(problem.problem_type, ProblemType::MalformedBody);
            assert!(format!("{problem:?}").contains(position), "{problem:?}");
        }
    }

    #[test]
    fn all_invalid_fields_are_reported_together() {
        let json = br#"{"author":"","metadata":7,"colour":"red"}"#;
        let shown = format!("{:?}", parse::<NewMessage>(json).unwrap_err());
        for field in ["author", "metadata", "content", "colour"] {
            assert!(shown.contains(&format!("field: \"{field}\"")), "{shown}");
        }
    }

    #[test]
    fn null_is_a_change_and_an_absent_field_is_not() {
        let expected = ChatEdit {
            name: Some(None),
            metadata: None,
        };
        assert_eq!(parse::<ChatEdit>(br#"{"name":null}"#).unwrap(), expected);
        assert!(parse::<ChatEdit>(b"{}").is_err());
    }

    #[test]
    fn an_alias_replaces_its_field_and_is_invalid_together_with_it() {
        let message: NewMessage = parse(br#"{"body":"a"}"#).unwrap();
        assert_eq!(message.content, Content::parse("a").unwrap());
        assert!(parse::<NewMessage>(br#"{"body":"a","content":"b"}"#).is_err());
        assert!(parse::<NewMessage>(br#"{"content":"a","content":"b"}"#).is_err());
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
            "application/x-www-form-urlencoded",
            "application/json; charset=latin1",
            "",
        ] {
            assert!(check(bad).is_err(), "{bad}");
        }
        assert!(require_json(&HeaderMap::new()).is_err());
        for (coding, is_accepted) in [("Identity", true), ("UTF-8", true), ("gzip", false)] {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_TYPE, "application/json".parse().unwrap());
            headers.insert(header::CONTENT_ENCODING, coding.parse().unwrap());
            assert_eq!(require_json(&headers).is_ok(), is_accepted, "{coding}");
        }
    }
}
