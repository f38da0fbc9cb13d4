//! Conditional requests (RFC 9110, 13): `ETag`, `If-Match` and `If-None-Match`.
//!
//! A tag begins with the revisions of the fields, such as `"7-3"`. A third part covers what changes
//! without an edit, such as reactions or the number of messages: GET shows it, so it counts for
//! `If-None-Match`. An edit does not depend on it, so `If-Match` ignores it.

use super::prefer::{MAX_WAIT_S, WAIT, WaitPreference};
use super::refuse_header;
use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use axum::extract::FromRequestParts;
use axum::response::{IntoResponse, Response};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use model::command::Origin;
use model::error::Error;
use model::{FieldRevs, File, Fingerprint, IfMatch, MessageCounts, Rev, clock};
use ops::{ChangeOptions, MaybeStored};
use serde::Serialize;
use std::time::Duration;
use wire::ProblemType;

/// The opaque part of an entity tag, without its quotes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EntityTag(String);

impl From<&model::Message> for EntityTag {
    fn from(message: &model::Message) -> Self {
        let FieldRevs { text, metadata } = message.field_revs;
        let revs = format!("{}-{}", text.get(), metadata.get());
        // The URLs of its files change, too.
        let urls = message
            .fixed
            .files
            .as_ref()
            .map(|_| File::url_expiry(clock::now()));
        if message.counts == MessageCounts::default() && urls.is_none() {
            return Self(revs);
        }
        Self(format!("{revs}-{}", digest(&(&message.counts, urls))))
    }
}

impl From<&model::Chat> for EntityTag {
    fn from(chat: &model::Chat) -> Self {
        let FieldRevs { text, metadata } = chat.field_revs;
        let shown = digest(&(
            chat.messages_count,
            chat.members_count,
            chat.active_at,
            chat.retention_days,
            chat.truncated_through,
        ));
        Self(format!("{}-{}-{shown}", text.get(), metadata.get()))
    }
}

/// The same in every process.
fn digest(shown: &impl Serialize) -> u64 {
    let json = serde_json::to_vec(shown).expect("it has a JSON form");
    let fingerprint = Fingerprint::of(&[&json]);
    u64::from_be_bytes(std::array::from_fn(|at| fingerprint.as_bytes()[at]))
}

impl EntityTag {
    /// Adds this tag to the response that shows the object.
    pub(crate) fn add_to(&self, mut response: Response) -> Response {
        let value = HeaderValue::try_from(format!("\"{}\"", self.0));
        let value = value.expect("digits and hyphens are visible ASCII");
        response.headers_mut().insert(header::ETAG, value);
        response
    }

    /// The revisions in a tag. `None` if the server cannot have made it.
    fn field_revs(&self) -> Option<FieldRevs> {
        let mut revs = self.0.split('-').map(|part| part.parse().ok());
        Some(FieldRevs {
            text: Rev::from_stored(revs.next()??),
            metadata: Rev::from_stored(revs.next()??),
        })
    }
}

/// The headers `If-Match` and `Prefer` of an edit or delete.
pub(crate) struct ChangeHeaders {
    if_match: Option<IfMatch>,
    pub(crate) wait: WaitPreference,
}

const IF_MATCH: &str = "If-Match";
const IF_NONE_MATCH: &str = "If-None-Match";
/// A client needs one tag. More than this could make a command too large.
const MAX_TAGS: usize = 100;

impl ChangeHeaders {
    /// An invalid header is refused: if it were ignored, the edit could overwrite another one.
    pub(super) fn parse(headers: &HeaderMap) -> Result<Self, HttpProblem> {
        refuse_header(
            headers,
            IF_NONE_MATCH,
            "is supported only for GET",
            "leave it out, or send the ETag of an earlier response as If-Match",
        )?;
        let if_match = match Tags::of(headers, header::IF_MATCH) {
            None => None,
            Some(Tags::Any) => Some(IfMatch::Any),
            Some(Tags::Listed(tags)) if (1..=MAX_TAGS).contains(&tags.len()) => {
                // RFC 9110, 13.1.1 excludes weak tags. They match here: this server never sends
                // one, but a proxy that compresses the response makes its tag weak, and the
                // revisions in it still identify the state.
                let states = tags.iter().filter_map(EntityTag::field_revs);
                Some(IfMatch::OneOf(states.collect()))
            }
            Some(Tags::Listed(_) | Tags::Invalid) => {
                return Err(HttpProblem::invalid_field(
                    IF_MATCH,
                    "is not a list of entity tags",
                    "send the ETag of an earlier response with its quotes, or *",
                ));
            }
        };
        Ok(Self {
            if_match,
            wait: WaitPreference::of(headers),
        })
    }

    /// `until` says what a client can wait for.
    pub(super) fn describe(route: &mut RouteDescription, until: &str) {
        let about = format!(
            "The ETag of an earlier response: the change is made only if the {} is still the same.",
            route.object
        );
        // The API also accepts a list of tags. One is enough for every client.
        route.add_header(IF_MATCH, &about, Some(r#"^(\*|"[!#-~]*")$"#));
        route.add_problems(&[ProblemType::PreconditionFailed]);
        WaitPreference::describe(route, &format!("{WAIT} until {until}"));
    }

    /// For an edit that changes nothing: the object as soon as it is stored. `read` waits as long
    /// as it is told.
    pub(crate) async fn unchanged<T, F>(
        &self,
        read: impl FnOnce(Duration) -> F,
        state: impl FnOnce(&T) -> FieldRevs,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<MaybeStored<T>, Error>>,
    {
        let wait = self
            .wait
            .time_left()
            .unwrap_or(Duration::from_secs(MAX_WAIT_S));
        let MaybeStored::Stored(object) = read(wait).await? else {
            return Err(Error::NotYetStored);
        };
        match &self.if_match {
            Some(IfMatch::OneOf(states)) if !states.contains(&state(&object)) => {
                Err(Error::PreconditionFailed)
            }
            _ => Ok(object),
        }
    }

    pub(crate) fn into_options(self, origin: Origin) -> ChangeOptions {
        ChangeOptions {
            if_match: self.if_match,
            wait: self.wait.time_left(),
            origin,
        }
    }
}

/// Refuses `If-Match` and `If-None-Match` for a change of something that has no `ETag`. If
/// they were ignored, the change could be made although the condition does not hold.
pub(crate) struct Unconditional;

impl Describe for Unconditional {}

impl<S: Sync> FromRequestParts<S> for Unconditional {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        for name in [IF_MATCH, IF_NONE_MATCH] {
            let problem = "is not supported here, because this object has no ETag";
            refuse_header(&parts.headers, name, problem, "leave it out")?;
        }
        Ok(Self)
    }
}

/// Whether a create has `If-Match: *`: it may only return what an earlier request with its
/// `Idempotency-Key` has created.
pub(crate) struct OnlyIfExists(pub(crate) bool);

impl Describe for OnlyIfExists {
    fn describe(route: &mut RouteDescription) {
        let about = "`*`: create nothing, only return what was created with this Idempotency-Key.";
        route.add_header(IF_MATCH, about, Some(r"^\*$"));
        route.add_problems(&[ProblemType::PreconditionFailed]);
    }
}

impl<S: Sync> FromRequestParts<S> for OnlyIfExists {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        match Tags::of(&parts.headers, header::IF_MATCH) {
            None => Ok(Self(false)),
            Some(Tags::Any) => Ok(Self(true)),
            Some(Tags::Listed(_) | Tags::Invalid) => Err(HttpProblem::invalid_field(
                IF_MATCH,
                "cannot be a tag here, because an application has no ETag",
                "send *, or leave it out",
            )),
        }
    }
}

/// The `If-None-Match` header of a GET.
pub(crate) struct IfNoneMatch(Option<Tags>);

impl IfNoneMatch {
    pub(super) fn of(headers: &HeaderMap) -> Self {
        Self(Tags::of(headers, header::IF_NONE_MATCH))
    }

    pub(super) fn describe(route: &mut RouteDescription) {
        route.add_header(IF_NONE_MATCH, "The ETag of an earlier response.", None);
    }

    /// The response to a GET of the object with this tag: 304 without a body if the client already
    /// has it, otherwise `response`. An invalid header matches nothing.
    pub(crate) fn respond(&self, tag: &EntityTag, response: impl FnOnce() -> Response) -> Response {
        let is_known = match &self.0 {
            Some(Tags::Any) => true,
            Some(Tags::Listed(tags)) => tags.contains(tag),
            Some(Tags::Invalid) | None => false,
        };
        tag.add_to(if is_known {
            StatusCode::NOT_MODIFIED.into_response()
        } else {
            response()
        })
    }
}

/// The value of `If-Match` or `If-None-Match`.
#[derive(Debug, PartialEq, Eq)]
enum Tags {
    /// `*`
    Any,
    /// Strong and weak tags.
    Listed(Vec<EntityTag>),
    Invalid,
}

impl Tags {
    /// `None` if the header is missing.
    fn of(headers: &HeaderMap, name: HeaderName) -> Option<Self> {
        let values = headers.get_all(name).iter();
        // A tag may contain other bytes than ASCII, but none of this server does.
        let values: Vec<_> = values
            .map(|value| String::from_utf8_lossy(value.as_bytes()))
            .collect();
        (!values.is_empty()).then(|| Self::parse(&values.join(",")))
    }

    fn parse(list: &str) -> Self {
        const BETWEEN: [char; 3] = [',', ' ', '\t'];
        if list.trim() == "*" {
            return Self::Any;
        }
        let mut tags = Vec::new();
        let mut rest = list.trim_start_matches(BETWEEN);
        while !rest.is_empty() {
            let tag = rest.strip_prefix("W/").unwrap_or(rest).strip_prefix('"');
            let Some((tag, after)) = tag.and_then(|tag| tag.split_once('"')) else {
                return Self::Invalid;
            };
            tags.push(EntityTag(tag.to_owned()));
            rest = after.trim_start_matches(BETWEEN);
            if rest.len() == after.len() && !rest.is_empty() {
                return Self::Invalid;
            }
        }
        Self::Listed(tags)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entity_tags_are_parsed_as_rfc_9110_writes_them() {
        let tag = |tag: &str| EntityTag(tag.to_owned());
        for (list, expected) in [
            ("*", Tags::Any),
            ("\"7-3\"", Tags::Listed(vec![tag("7-3")])),
            (
                "\"a,b\" ,, W/\"\",\t\"c\"",
                Tags::Listed(vec![tag("a,b"), tag(""), tag("c")]),
            ),
            ("", Tags::Listed(Vec::new())),
            ("7-3", Tags::Invalid),
            ("\"7-3", Tags::Invalid),
            ("w/\"7-3\"", Tags::Invalid),
            ("\"a\"\"b\"", Tags::Invalid),
            ("*, \"a\"", Tags::Invalid),
        ] {
            assert_eq!(Tags::parse(list), expected, "{list}");
        }
    }

    #[test]
    fn a_tag_contains_the_revisions_of_the_fields() {
        let revs = |tag: &str| EntityTag(tag.to_owned()).field_revs();
        let expected = FieldRevs {
            text: Rev::from_stored(7),
            metadata: Rev::from_stored(3),
        };
        assert_eq!([revs("7-3"), revs("7-3-250")], [Some(expected); 2]);
        assert_eq!([revs("7"), revs(""), revs("a-b")], [None; 3]);
    }
}
