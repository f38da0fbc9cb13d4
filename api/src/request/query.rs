//! Parses query strings. All errors are reported together, and unknown parameters are refused.

use super::fields::parse_in_range;
use super::form;
use crate::error::{HttpProblem, refuse_invalid, remove_or_use};
use axum::extract::FromRequestParts;
use http::request::Parts;
use model::{InvalidValue, Number};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::convert::Infallible;
use std::ops::RangeInclusive;
use wire::FieldError;

/// Parameters whose only purpose is that no cache answers: jQuery adds `_=1700000000`, and Ext JS `_dc=1700000000`.
const CACHE_BUSTERS: [&str; 2] = ["_", "_dc"];
/// HTML forms send a field that was left empty as `limit=`. For these parameters that can only mean their default.
pub(crate) const CAN_BE_EMPTY: [&str; 8] = [
    "author", "limit", "order", "page", "per_page", "since", "sort", "until",
];

pub(crate) struct Query {
    pairs: Vec<(String, String)>,
    errors: Vec<FieldError>,
    /// The names that were asked for.
    known: Vec<&'static str>,
}

impl<S: Sync> FromRequestParts<S> for Query {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::parse(parts.uri.query().unwrap_or_default()))
    }
}

/// For routes without query parameters: any parameter is refused, not ignored.
pub(crate) struct NoQuery;

impl<S: Sync> FromRequestParts<S> for NoQuery {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        match parts.uri.query() {
            None | Some("") => Ok(Self),
            Some(query) if parts.method.is_safe() => Query::parse(query).finish().map(|()| Self),
            Some(query) => {
                let fix = |_: &[&str]| "remove it; fields belong in the body".to_owned();
                Query::parse(query).finish_with(fix).map(|()| Self)
            }
        }
    }
}

impl Query {
    pub(crate) fn parse(raw: &str) -> Self {
        let mut query = Self {
            pairs: Vec::new(),
            errors: Vec::new(),
            known: Vec::new(),
        };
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

    pub(crate) fn take(&mut self, name: &'static str) -> Option<String> {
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

    /// Returns an empty text if the parameter is missing or invalid; `finish` then fails.
    pub(crate) fn required(&mut self, name: &'static str, fix: &str) -> String {
        let value = self.take(name);
        if value.is_none() && !self.errors.iter().any(|error| error.field == name) {
            self.add_error(name, InvalidValue::new("is missing", fix));
        }
        value.unwrap_or_default()
    }

    pub(crate) fn take_parsed<T>(
        &mut self,
        name: &'static str,
        parse: impl FnOnce(&str) -> Result<T, InvalidValue>,
    ) -> Option<T> {
        let value = self.take(name)?;
        parse(&value)
            .map_err(|invalid| self.add_error(name, invalid))
            .ok()
    }

    /// A whole number in `range`. Returns `None` if the parameter is missing or invalid.
    pub(crate) fn number(&mut self, name: &'static str, range: RangeInclusive<u64>) -> Option<u64> {
        self.take_parsed(name, |text| parse_in_range(text, range))
    }

    /// The `limit` of a list.
    pub(crate) fn limit(&mut self) -> u32 {
        let limit = self.number("limit", 1..=200).unwrap_or(50);
        u32::try_from(limit).expect("it is at most 200")
    }

    /// The `after` of a list inside one application or chat: a number, or 0 for the start.
    pub(crate) fn after(&mut self) -> Option<u64> {
        self.number("after", 0..=Number::MAX.get())
    }

    /// The `page` and `per_page` of a list that ends after `max_depth` items.
    pub(crate) fn page(&mut self, max_depth: u64) -> (u64, u64) {
        let page = self.number("page", 1..=max_depth).unwrap_or(1);
        let per_page = self.number("per_page", 1..=100).unwrap_or(20);
        if page * per_page > max_depth {
            let fix = format!("keep page times per_page within {max_depth}");
            self.add_error("page", InvalidValue::new("is too deep", fix));
        }
        (page, per_page)
    }

    pub(crate) fn add_error(&mut self, name: &str, invalid: InvalidValue) {
        self.errors.push(FieldError::new(name, invalid));
    }

    /// Fails if any parameter was invalid, or if unknown parameters are left.
    pub(crate) fn finish(self) -> Result<(), HttpProblem> {
        self.finish_with(remove_or_use)
    }

    /// `fix` gets the known names, and says what to do with an unknown parameter.
    fn finish_with(self, fix: impl FnOnce(&[&str]) -> String) -> Result<(), HttpProblem> {
        let unknown = self.pairs.iter().map(|(name, _)| name);
        refuse_invalid(self.errors, unknown, "parameter of this route", || {
            fix(&self.known)
        })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_strings_are_decoded_as_browsers_encode_them() {
        let mut query = Query::parse("query=a+b%20%F0%9F%98%80%2B&limit=7&empty=&bare");
        assert_eq!(query.take("query").as_deref(), Some("a b \u{1F600}+"));
        assert_eq!(query.limit(), 7);
        assert_eq!(query.take("empty").as_deref(), Some(""));
        assert_eq!(query.take("bare").as_deref(), Some(""));
        assert!(query.finish().is_ok());
    }

    #[test]
    fn parameters_against_caches_and_empty_form_fields_are_ignored() {
        let mut query = Query::parse("_=1700000000&_dc=7&_&limit=&sort=&author=&page=2.0");
        assert_eq!((query.limit(), query.page(100)), (50, (2, 20)));
        assert!(query.finish().is_ok());
        for ambiguous in ["t=1700000000", "query=", "after=", "page=1,5", "page=1.5"] {
            let mut query = Query::parse(ambiguous);
            query.page(100);
            query.after();
            assert!(query.finish().is_err(), "{ambiguous}");
        }
    }

    fn decode(text: &str) -> Option<String> {
        Query::parse(&format!("q={text}")).take("q")
    }

    #[test]
    fn a_percent_sign_without_two_digits_is_kept() {
        assert_eq!(decode("100%").as_deref(), Some("100%"));
        assert_eq!(decode("%zz%4").as_deref(), Some("%zz%4"));
    }

    #[test]
    fn invalid_repeated_and_unknown_parameters_are_reported_together() {
        let mut query = Query::parse("limit=0&after=1&after=2&colour=red&q=%FF");
        query.limit();
        query.after();
        let shown = format!("{:?}", query.finish().unwrap_err());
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
