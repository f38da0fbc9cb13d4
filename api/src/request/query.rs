//! Parses and describes query strings. `RequestQuery::read` names each parameter and its type once:
//! it runs to parse a request, and to generate the parameters in the OpenAPI document.
//!
//! All errors are reported together, and unknown parameters are refused.

use super::fields::{parse_in_range, parse_time};
use super::form;
use crate::description::{Describe, RouteDescription};
use crate::error::{HttpProblem, refuse_invalid, remove_or_use};
use axum::extract::FromRequestParts;
use http::request::Parts;
use model::{Author, InvalidValue, Millis, Name, Number, User};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use wire::FieldError;

/// Parameters whose only purpose is that no cache answers: jQuery adds `_=1700000000`, and Ext JS
/// `_dc=1700000000`.
const CACHE_BUSTERS: [&str; 2] = ["_", "_dc"];
/// HTML forms send a field that was left empty as `limit=`. For these parameters that can only mean
/// their default.
const CAN_BE_EMPTY: [&str; 8] = [
    "author", "limit", "order", "page", "per_page", "since", "sort", "until",
];

pub(crate) fn not_a_cursor() -> InvalidValue {
    let fix = "send 'next' of the previous page unchanged, or leave it out";
    InvalidValue::new("is not a cursor of this list", fix)
}

/// A type that can be read from the query string of a request.
pub(crate) trait RequestQuery: Sized {
    /// If a parameter is invalid, the request is refused and the returned value is not used.
    fn read(query: &mut QueryString) -> Self;
}

impl RequestQuery for () {
    fn read(_: &mut QueryString) {}
}

/// The parsed query string of a request.
pub(crate) struct ParsedQuery<T>(pub(crate) T);

/// For routes without query parameters: any parameter is refused, not ignored.
pub(crate) type NoQuery = ParsedQuery<()>;

impl<S: Sync, T: RequestQuery> FromRequestParts<S> for ParsedQuery<T> {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let mut query = QueryString::parse(parts.uri.query().unwrap_or_default());
        let parsed = T::read(&mut query);
        query.finish(parts.method.is_safe()).map(|()| Self(parsed))
    }
}

impl<T: RequestQuery> Describe for ParsedQuery<T> {
    fn describe(route: &mut RouteDescription) {
        let mut query = QueryString {
            described: Some(Vec::new()),
            ..QueryString::default()
        };
        T::read(&mut query);
        route.query_parameters = query.described;
    }
}

/// The parameters of a query string. They are removed one by one, and errors are collected.
#[derive(Default)]
pub(crate) struct QueryString {
    pairs: Vec<(String, String)>,
    errors: Vec<FieldError>,
    /// The names that were asked for.
    known: Vec<&'static str>,
    /// The parameters in the OpenAPI document, while they are generated.
    described: Option<Vec<Value>>,
}

impl QueryString {
    pub(crate) fn parse(raw: &str) -> Self {
        let mut query = Self::default();
        for pair in form::url_encoded(raw) {
            match pair {
                Ok((name, _)) if CACHE_BUSTERS.contains(&&*name) => {}
                Ok((name, value)) if value.is_empty() && CAN_BE_EMPTY.contains(&&*name) => {}
                Ok(pair) => query.pairs.push(pair),
                Err(error) if CACHE_BUSTERS.contains(&&*error.field) => {}
                Err(error) => query.errors.push(error),
            }
        }
        query
    }

    /// The decoded parameters, in the order in which they were sent.
    pub(crate) fn into_pairs(self) -> Vec<(String, String)> {
        self.pairs
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.pairs.iter().any(|(known, _)| known == name)
    }

    /// Accepts `alias` as another name for the parameter `name`.
    pub(crate) fn alias(&mut self, alias: &str, name: &str) {
        for pair in self.pairs.iter_mut().filter(|pair| pair.0 == alias) {
            name.clone_into(&mut pair.0);
        }
    }

    /// Returns an empty text if the parameter is missing or invalid.
    pub(crate) fn required(&mut self, name: &'static str, about: &str, fix: &str) -> String {
        self.describe(name, about, true, || json!({ "type": "string" }));
        let value = self.take(name);
        if value.is_none() && !self.errors.iter().any(|error| error.field == name) {
            self.add_error(name, InvalidValue::new("is missing", fix));
        }
        value.unwrap_or_default()
    }

    /// Returns `None` if the parameter is missing or invalid.
    pub(crate) fn optional<T: Parameter>(&mut self, name: &'static str, about: &str) -> Option<T> {
        self.describe(name, about, false, T::schema);
        let parsed = T::from_text(&self.take(name)?);
        parsed.map_err(|invalid| self.add_error(name, invalid)).ok()
    }

    /// A whole number in `range`. Returns `None` if the parameter is missing or invalid.
    pub(crate) fn number(
        &mut self,
        name: &'static str,
        about: &str,
        range: RangeInclusive<u64>,
    ) -> Option<u64> {
        let (min, max) = (range.start(), range.end());
        let schema =
            || json!({ "type": "integer", "format": "int64", "maximum": max, "minimum": min });
        self.describe(name, about, false, schema);
        let parsed = parse_in_range(&self.take(name)?, range);
        parsed.map_err(|invalid| self.add_error(name, invalid)).ok()
    }

    /// The `limit` of a list.
    pub(crate) fn limit(&mut self) -> u32 {
        let limit = self.number("limit", "Default: 50.", 1..=200).unwrap_or(50);
        u32::try_from(limit).expect("it is at most 200")
    }

    /// The `after` of a list inside one application or chat: a number, or 0 for the start.
    pub(crate) fn after(&mut self, about: &str) -> Option<u64> {
        self.number("after", about, 0..=Number::MAX.get())
    }

    /// The `page` and `per_page` of a list that ends after `max_depth` items.
    pub(crate) fn page(&mut self, about: &str, max_depth: u64) -> (u64, u64) {
        let page = self.number("page", about, 1..=max_depth).unwrap_or(1);
        let per_page = self
            .number("per_page", "Default: 20.", 1..=100)
            .unwrap_or(20);
        if page * per_page > max_depth {
            let fix = format!("keep page times per_page within {max_depth}");
            self.add_error("page", InvalidValue::new("is too deep", fix));
        }
        (page, per_page)
    }

    /// Reports a parameter that was sent although `after` excludes it.
    pub(crate) fn refuse_with_after(&mut self, name: &str) {
        let invalid = InvalidValue::new("is given together with after", "send one of the two");
        self.add_error(name, invalid);
    }

    /// Does nothing if the parameter has an error already.
    pub(crate) fn refuse(&mut self, name: &str, invalid: InvalidValue) {
        if self.errors.iter().all(|error| error.field != name) {
            self.add_error(name, invalid);
        }
    }

    pub(crate) fn add_error(&mut self, name: &str, invalid: InvalidValue) {
        self.errors.push(FieldError::new(name, invalid));
    }

    fn take(&mut self, name: &'static str) -> Option<String> {
        self.known.push(name);
        let at = self.pairs.iter().position(|(known, _)| known == name)?;
        let (_, value) = self.pairs.remove(at);
        if self.has(name) {
            self.pairs.retain(|(known, _)| known != name);
            self.add_error(
                name,
                InvalidValue::new("is given more than once", "send it once"),
            );
        }
        Some(value)
    }

    /// While the parameters of the OpenAPI document are generated, adds this one.
    fn describe(&mut self, name: &str, about: &str, required: bool, schema: impl Fn() -> Value) {
        let Some(described) = &mut self.described else {
            return;
        };
        let mut parameter = json!({
            "name": name, "in": "query", "description": about, "required": required,
            "schema": schema(),
        });
        if CAN_BE_EMPTY.contains(&name) {
            parameter["allowEmptyValue"] = true.into();
        }
        described.push(parameter);
    }

    /// Fails if any parameter was invalid, or if unknown parameters are left.
    fn finish(self, is_safe_method: bool) -> Result<(), HttpProblem> {
        let unknown = self.pairs.iter().map(|(name, _)| name);
        refuse_invalid(self.errors, unknown, "parameter of this route", || {
            if is_safe_method {
                remove_or_use(&self.known)
            } else {
                "remove it; fields belong in the body".to_owned()
            }
        })
    }
}

/// A type that a parameter can have.
pub(crate) trait Parameter: Sized {
    fn from_text(text: &str) -> Result<Self, InvalidValue>;

    /// Describes the texts that `from_text` accepts.
    fn schema() -> Value {
        json!({ "type": "string" })
    }
}

impl Parameter for User {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        Self::parse(text)
    }

    fn schema() -> Value {
        json!({ "type": "string", "maxLength": Name::MAX_CHARACTERS, "minLength": 1 })
    }
}

impl Parameter for Author {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        Self::parse(text)
    }

    fn schema() -> Value {
        User::schema()
    }
}

impl Parameter for bool {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        match text.to_ascii_lowercase().as_str() {
            "true" | "1" => Ok(true),
            "false" | "0" => Ok(false),
            _ => Err(InvalidValue::new(
                "is neither true nor false",
                "send one of the two",
            )),
        }
    }

    fn schema() -> Value {
        json!({ "type": "boolean" })
    }
}

impl Parameter for Millis {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        parse_time(text)
    }

    fn schema() -> Value {
        json!({ "type": "string", "format": "date-time" })
    }
}

/// Percent-encodes a value for the query string of a `Link` header.
pub(crate) fn encode(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

/// The page of a list of users.
pub(crate) struct UsersQuery {
    pub(crate) after: Option<User>,
    pub(crate) limit: u32,
}

impl RequestQuery for UsersQuery {
    fn read(query: &mut QueryString) -> Self {
        Self {
            after: query.optional("after", "Only users after this one."),
            limit: query.limit(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_strings_are_decoded_as_browsers_encode_them() {
        let mut query = QueryString::parse("query=a+b%20%F0%9F%98%80%2B&limit=7&empty=&bare");
        assert_eq!(query.take("query").as_deref(), Some("a b \u{1F600}+"));
        assert_eq!(query.limit(), 7);
        assert_eq!(query.take("empty").as_deref(), Some(""));
        assert_eq!(query.take("bare").as_deref(), Some(""));
        assert!(query.finish(true).is_ok());
    }

    #[test]
    fn parameters_against_caches_and_empty_form_fields_are_ignored() {
        let mut query = QueryString::parse("_=1700000000&_dc=7&_&limit=&sort=&author=&page=2.0");
        assert_eq!((query.limit(), query.page("", 100)), (50, (2, 20)));
        assert!(query.finish(true).is_ok());
        for ambiguous in ["t=1700000000", "query=", "after=", "page=1,5", "page=1.5"] {
            let mut query = QueryString::parse(ambiguous);
            query.page("", 100);
            query.after("");
            assert!(query.finish(true).is_err(), "{ambiguous}");
        }
    }

    fn decode(text: &str) -> Option<String> {
        QueryString::parse(&format!("q={text}")).take("q")
    }

    #[test]
    fn a_percent_sign_without_two_digits_is_kept() {
        assert_eq!(decode("100%").as_deref(), Some("100%"));
        assert_eq!(decode("%zz%4").as_deref(), Some("%zz%4"));
    }

    #[test]
    fn invalid_repeated_and_unknown_parameters_are_reported_together() {
        let mut query = QueryString::parse("limit=0&after=1&after=2&colour=red&q=%FF");
        query.limit();
        query.after("");
        let shown = format!("{:?}", query.finish(true).unwrap_err());
        for field in ["limit", "after", "colour", "q"] {
            assert!(shown.contains(&format!("field: \"{field}\"")), "{shown}");
        }
    }

    #[test]
    fn decoding_reverses_encoding() {
        let text = "a b/\u{e9}+%\"";
        assert_eq!(decode(&encode(text)).as_deref(), Some(text));
    }
}
