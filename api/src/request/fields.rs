//! Parses and describes the fields of request bodies. `RequestBody::read` names each field and its
//! type once: it runs to parse a request, and to generate the schema in the OpenAPI document.
//!
//! serde's derive is not used because it stops at the first error. Here all errors are reported
//! together, each with a suggested fix.

use crate::error::{HttpProblem, WHOLE_BODY, refuse_invalid, remove_or_use};
use model::{
    Access, Author, Content, InvalidValue, Metadata, Millis, Name, Number, RetentionDays, Role,
    User,
};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use wire::FieldError;

/// A type that can be read from the body of a request.
pub(crate) trait RequestBody: Sized {
    /// The name and the description in the OpenAPI document.
    const NAME: &'static str;
    const ABOUT: &'static str;
    /// If one of these is the only key of the body, the fields are those of the object under that
    /// key.
    const WRAPPERS: &'static [&'static str] = &[];
    /// Whether an empty body counts as an object without fields.
    const CAN_BE_EMPTY: bool = false;
    /// Whether the body may be a form instead of JSON.
    const CAN_BE_FORM: bool = false;

    /// If a field is invalid, the request is refused and the returned value is not used.
    fn read(fields: &mut Fields<'_>) -> Self;
}

impl RequestBody for () {
    const NAME: &'static str = "NoBody";
    const ABOUT: &'static str = "No fields.";
    const CAN_BE_EMPTY: bool = true;
    const CAN_BE_FORM: bool = true;

    fn read(_: &mut Fields<'_>) {}
}

/// The fields of a JSON object. They are removed one by one, and errors are collected.
pub(crate) struct Fields<'a> {
    /// As text, because a parsed number may have lost digits.
    values: BTreeMap<String, &'a RawValue>,
    errors: Vec<FieldError>,
    /// Whether the object has no fields.
    is_empty: bool,
    /// Whether they are those of a form, in which every value is a string.
    is_form: bool,
    /// The names of changes that were not sent.
    unchanged: Vec<&'static str>,
    /// The description of the next field, if that of its type does not suffice.
    about: Option<&'static str>,
    /// The schema of the body, while it is generated.
    schema: Option<Value>,
}

/// The JSON schema of a body.
pub(crate) fn schema<T: RequestBody>() -> Value {
    let schema = json!({
        "type": "object",
        "description": T::ABOUT,
        "properties": {},
        "required": [],
    });
    let mut fields = Fields::new(BTreeMap::new());
    fields.schema = Some(schema);
    T::read(&mut fields);
    fields.schema.unwrap_or_default()
}

impl<'a> Fields<'a> {
    pub(crate) fn new(values: BTreeMap<String, &'a RawValue>) -> Self {
        Self {
            is_empty: values.is_empty(),
            is_form: false,
            values,
            errors: Vec::new(),
            unchanged: Vec::new(),
            about: None,
            schema: None,
        }
    }

    pub(crate) fn of_form(texts: BTreeMap<String, &'a RawValue>) -> Self {
        Self {
            is_form: true,
            ..Self::new(texts)
        }
    }

    pub(crate) fn is_form(&self) -> bool {
        self.is_form
    }

    /// Accepts `alias` as another name for the field `name`. Sending both is an error.
    pub(crate) fn alias(&mut self, alias: &str, name: &str) {
        let Some(value) = self.values.remove(alias) else {
            return;
        };
        if self.values.contains_key(name) {
            let problem = format!("means the same as '{name}'");
            self.add_error(
                alias,
                InvalidValue::new(problem, format!("send only '{name}'")),
            );
        }
        self.values.entry(name.to_owned()).or_insert(value);
    }

    /// Describes the next field.
    pub(crate) fn about(&mut self, about: &'static str) -> &mut Self {
        self.about = Some(about);
        self
    }

    /// Returns `None` if the field is missing or invalid.
    pub(crate) fn required<T: Field>(&mut self, name: &'static str) -> Option<T> {
        if let Some(body) = self.describe::<T>(name)
            && let Some(required) = body["required"].as_array_mut()
        {
            required.push(name.into());
        }
        match self.values.remove(name) {
            Some(value) => self.parse(name, value),
            None => {
                self.add_error(name, InvalidValue::new("is missing", "add it"));
                None
            }
        }
    }

    /// Returns `None` if the field is missing, null or invalid.
    pub(crate) fn optional<T: Field>(&mut self, name: &'static str) -> Option<T> {
        self.describe::<Option<T>>(name);
        let value = self.values.remove(name)?;
        self.parse::<Option<T>>(name, value).flatten()
    }

    /// A field of an edit, which needs at least one. Returns `None` if this one is missing or
    /// invalid.
    pub(crate) fn change<T: Field>(&mut self, name: &'static str) -> Option<T> {
        if let Some(body) = self.describe::<T>(name) {
            body["minProperties"] = 1.into();
        }
        let Some(value) = self.values.remove(name) else {
            self.unchanged.push(name);
            return None;
        };
        self.parse(name, value)
    }

    /// Fails if any field was invalid, if unknown fields are left, or if an edit has no field.
    pub(crate) fn read<T: RequestBody>(mut self) -> Result<T, HttpProblem> {
        let body = T::read(&mut self);
        if self.is_empty && !self.unchanged.is_empty() {
            let fix = format!("send {}", self.unchanged.join(" or "));
            self.add_error(WHOLE_BODY, InvalidValue::new("changes nothing", fix));
        }
        let fix = || {
            let schema = schema::<T>();
            let known = schema["properties"].as_object().into_iter().flatten();
            remove_or_use(&known.map(|(name, _)| name.as_str()).collect::<Vec<_>>())
        };
        refuse_invalid(
            self.errors,
            self.values.keys(),
            "field of this request",
            fix,
        )?;
        Ok(body)
    }

    /// While the schema of the body is generated, adds the field and returns the schema.
    fn describe<T: Field>(&mut self, name: &'static str) -> Option<&mut Value> {
        let about = self.about.take();
        let body = self.schema.as_mut()?;
        let mut field = T::schema();
        if let Some(about) = about {
            field["description"] = about.into();
        }
        body["properties"][name] = field;
        Some(body)
    }

    fn parse<T: Field>(&mut self, name: &str, value: &RawValue) -> Option<T> {
        let typed = self.is_form.then(|| form_value::<T>(value)).flatten();
        let parsed = T::from_json(typed.as_deref().unwrap_or(value));
        parsed.map_err(|invalid| self.add_error(name, invalid)).ok()
    }

    /// Reports a rule that several fields break together. Does nothing if the field `name` has an
    /// error already.
    pub(crate) fn refuse(&mut self, name: &str, invalid: InvalidValue) {
        if self.errors.iter().all(|error| error.field != name) {
            self.add_error(name, invalid);
        }
    }

    fn add_error(&mut self, name: &str, invalid: InvalidValue) {
        self.errors.push(FieldError::new(name, invalid));
    }
}

/// What a string in a form stands for: null if it is empty and the field can be null, and JSON if
/// the field is no string. `None`: the string itself.
fn form_value<T: Field>(value: &RawValue) -> Option<Box<RawValue>> {
    let types = T::schema()["type"].take();
    let can_be = |name: &str| {
        types == name
            || types
                .as_array()
                .is_some_and(|types| types.contains(&name.into()))
    };
    let text = String::from_json(value).ok()?;
    match text.as_str() {
        "" if can_be("null") => Some(RawValue::NULL.to_owned()),
        _ if can_be("string") => None,
        _ => RawValue::from_string(text).ok(),
    }
}

/// A type that a field can have.
pub(crate) trait Field: Sized {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue>;

    /// Describes the values that `from_json` accepts.
    fn schema() -> Value;
}

impl<T: Field> Field for Option<T> {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        match value.get() {
            "null" => Ok(None),
            _ => T::from_json(value).map(Some),
        }
    }

    fn schema() -> Value {
        let mut schema = T::schema();
        schema["type"] = json!([schema["type"], "null"]);
        if let Some(values) = schema.get_mut("enum").and_then(Value::as_array_mut) {
            values.push(Value::Null);
        }
        schema
    }
}

impl Field for String {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let json = value.get();
        serde_json::from_str(json).map_err(|_| {
            if json.starts_with('"') {
                InvalidValue::half_character(json)
            } else {
                InvalidValue::new(format!("is {}", json_type(value)), "send a string")
            }
        })
    }

    fn schema() -> Value {
        json!({ "type": "string" })
    }
}

impl Field for Name {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        let max = Self::MAX_CHARACTERS;
        json!({ "type": "string", "minLength": 1, "maxLength": max, "description": "Not blank." })
    }
}

impl Field for Author {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        Name::schema()
    }
}

impl Field for User {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        let about = "Not blank, and without white space around it.";
        json!({ "type": "string", "minLength": 1, "maxLength": Name::MAX_CHARACTERS, "description": about })
    }
}

impl Field for Content {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(String::from_json(value)?)
    }

    fn schema() -> Value {
        let about = "At most 40,000 bytes of UTF-8, without NUL.";
        json!({ "type": "string", "maxLength": Self::MAX_CHARACTERS, "description": about })
    }
}

impl Field for Metadata {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        Self::parse(value.get())
    }

    fn schema() -> Value {
        let about = "At most 8 KiB as compact JSON, at most five levels deep.";
        // Without `additionalProperties`, generators make a type that has no fields.
        json!({ "type": "object", "additionalProperties": true, "description": about })
    }
}

impl Field for Access {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let invalid = |_| InvalidValue::new("is neither 'read' nor 'write'", "send one of the two");
        String::from_json(value)?.parse().map_err(invalid)
    }

    fn schema() -> Value {
        json!({ "type": "string", "enum": [Self::Read.as_str(), Self::Write.as_str()] })
    }
}

impl Field for bool {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let invalid =
            |_| InvalidValue::new(format!("is {}", json_type(value)), "send true or false");
        value.get().parse().map_err(invalid)
    }

    fn schema() -> Value {
        json!({ "type": "boolean" })
    }
}

impl Field for Role {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let invalid =
            |_| InvalidValue::new("is not a role", "send 'reader', 'member' or 'moderator'");
        String::from_json(value)?.parse().map_err(invalid)
    }

    fn schema() -> Value {
        let roles = [Self::Reader, Self::Member, Self::Moderator].map(Self::as_str);
        json!({ "type": "string", "enum": roles })
    }
}

impl Field for u64 {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        whole_number(value, 0..=Number::MAX.get())
    }

    fn schema() -> Value {
        json!({ "type": "integer", "format": "int64", "minimum": 0, "maximum": Number::MAX.get() })
    }
}

impl Field for Number {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let number = whole_number(value, 1..=Self::MAX.get())?;
        Ok(Self::new(number).expect("it is in the range"))
    }

    fn schema() -> Value {
        json!({ "type": "integer", "format": "int64", "minimum": 1, "maximum": Self::MAX.get() })
    }
}

impl Field for RetentionDays {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        let days = whole_number(value, Self::MIN.get().into()..=Self::MAX.get().into())?;
        Ok(Self::new(days).expect("it is in the range"))
    }

    fn schema() -> Value {
        let about = "Messages are removed for good this many days after they were accepted.";
        json!({ "type": "integer", "minimum": Self::MIN, "maximum": Self::MAX, "description": about })
    }
}

impl Field for Millis {
    fn from_json(value: &RawValue) -> Result<Self, InvalidValue> {
        parse_time(&String::from_json(value)?)
    }

    fn schema() -> Value {
        json!({ "type": "string", "format": "date-time" })
    }
}

/// The items of an array. `fix` says what to send instead of anything else.
pub(crate) fn array<'a>(value: &'a RawValue, fix: &str) -> Result<Vec<&'a RawValue>, InvalidValue> {
    let invalid = |_| InvalidValue::new(format!("is {}", json_type(value)), fix);
    serde_json::from_str(value.get()).map_err(invalid)
}

pub(crate) fn whole_number(
    value: &RawValue,
    range: RangeInclusive<u64>,
) -> Result<u64, InvalidValue> {
    parse_in_range(value.get(), range).map_err(|invalid| match json_type(value) {
        "a number" => invalid,
        other => InvalidValue::new(format!("is {other}"), invalid.fix),
    })
}

pub(crate) fn parse_in_range(text: &str, range: RangeInclusive<u64>) -> Result<u64, InvalidValue> {
    let problem = match parse_whole_number(text) {
        Some(number) if range.contains(&number) => return Ok(number),
        Some(_) => "is out of range",
        None if text
            .strip_prefix('-')
            .and_then(parse_whole_number)
            .is_some() =>
        {
            "is negative"
        }
        None => "is not a whole number",
    };
    let (min, max) = range.into_inner();
    Err(InvalidValue::new(
        problem,
        format!("send a whole number from {min} to {max}"),
    ))
}

/// Parses a whole number, also one with a fraction or an exponent: some clients write 7 as `7.0`,
/// which is the same number in JSON Schema. A number that is too large becomes `u64::MAX`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a positive float without a fraction is converted exactly, or to the nearest limit"
)]
pub(crate) fn parse_whole_number(text: &str) -> Option<u64> {
    let is_digit = |c: char| c.is_ascii_digit();
    if !text.starts_with(is_digit) || !text.ends_with(is_digit) {
        return None;
    }
    text.parse().ok().or_else(|| {
        let float: f64 = serde_json::from_str(text).ok()?;
        (float.fract() == 0.0).then_some(float as u64)
    })
}

pub(crate) fn parse_time(text: &str) -> Result<Millis, InvalidValue> {
    let invalid = || {
        InvalidValue::new(
            "is not an RFC 3339 time from 1970 on",
            "send for example 2026-01-02T03:04:05.678Z or 2026-01-02T03:04:05+02:00",
        )
    };
    Millis::parse_rfc3339(text)
        .or_else(|| Millis::parse_rfc3339(&to_rfc3339(text)?))
        .ok_or_else(invalid)
}

/// Completes a time that other formats write shorter: without seconds, or with `+0200`, `+02` or
/// `UTC` as its offset. A `+` may have become a space, because it means that in a query string.
/// `None` without an offset, which could be any.
fn to_rfc3339(text: &str) -> Option<String> {
    let (date, time_and_offset) = text.split_at_checked("2026-01-02T".len())?;
    let is_time = |c: char| c.is_ascii_digit() || matches!(c, ':' | '.');
    let (time, offset) = time_and_offset.split_at(time_and_offset.find(|c| !is_time(c))?);
    let seconds = if time.len() == "03:04".len() {
        ":00"
    } else {
        ""
    };
    if matches!(offset, "Z" | "z" | " Z" | " UTC") {
        return Some(format!("{date}{time}{seconds}Z"));
    }
    let (sign, offset) = match offset.split_at_checked(1)? {
        (" ", signed) if signed.starts_with(['+', '-']) => signed.split_at(1),
        (" ", offset) => ("+", offset),
        signed => signed,
    };
    let (hours, minutes) = match offset.len() {
        2 => (offset, "00"),
        4 => offset.split_at_checked(2)?,
        _ => offset.split_once(':')?,
    };
    Some(format!("{date}{time}{seconds}{sign}{hours}:{minutes}"))
}

/// The type of a JSON value, with an article.
pub(crate) fn json_type(value: &RawValue) -> &'static str {
    match value.get().as_bytes() {
        [b'n', ..] => "null",
        [b't' | b'f', ..] => "a boolean",
        [b'"', ..] => "a string",
        [b'[', ..] => "an array",
        [b'{', ..] => "an object",
        _ => "a number",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ops::MessageEdit;

    #[test]
    fn the_schema_describes_the_fields_that_are_parsed() {
        let mut edit = schema::<MessageEdit>();
        edit["description"].take();
        let expected = json!({
            "type": "object",
            "description": null,
            "properties": {
                "content": {
                    "type": ["string", "null"],
                    "maxLength": 10_000,
                    "description": "At most 40,000 bytes of UTF-8, without NUL.",
                },
                "metadata": {
                    "type": ["object", "null"],
                    "additionalProperties": true,
                    "description": "At most 8 KiB as compact JSON, at most five levels deep.",
                },
            },
            "required": [],
            "minProperties": 1,
        });
        assert_eq!(edit, expected);
    }

    #[test]
    fn a_whole_number_may_be_written_with_a_fraction_or_an_exponent() {
        let number = |json| Number::from_json(serde_json::from_str(json).unwrap()).ok();
        assert_eq!(number("7.0"), Number::new(7));
        assert_eq!(number("1.2E3"), Number::new(1_200));
        for invalid in ["1.5", "-1.0", "1e300", "0.0", "\"1\"", "true"] {
            assert_eq!(number(invalid), None, "{invalid}");
        }
        for (text, expected) in [
            ("1e0", Some(1)),
            ("007", Some(7)),
            ("99999999999999999999", Some(u64::MAX)),
            ("-1", None),
            ("+1", None),
            (" 1", None),
            ("1,000", None),
            ("0x10", None),
            ("inf", None),
            ("", None),
        ] {
            assert_eq!(parse_whole_number(text), expected, "{text}");
        }
    }

    #[test]
    fn a_time_may_be_written_shorter_but_not_without_an_offset() {
        let expected = Millis::parse_rfc3339("2026-01-02T08:00:00Z");
        for same in [
            "2026-01-02T10:00:00+02:00",
            "2026-01-02T10:00:00 02:00",
            "2026-01-02T10:00:00+0200",
            "2026-01-02T10:00:00.000 0200",
            "2026-01-02 10:00:00+02",
            "2026-01-02 10:00:00 +0200",
            "2026-01-02 06:00:00 -0200",
            "2026-01-02T10:00+02:00",
            "2026-01-02T08:00Z",
            "2026-01-02 08:00:00 UTC",
        ] {
            assert_eq!(parse_time(same).ok(), expected, "{same}");
        }
        for ambiguous in [
            "2026-01-02T10:00:00",
            "2026-01-02T10:00",
            "2026-01-02",
            "2026-01-02T10:00:00:00",
            "2026-01-02T10:00:00 CST",
            "2026-01-02T10:00:00+2",
            "2026-01-02T10:00:00+02:00:00",
            "02/01/2026 10:00:00 +0200",
            "1767348000",
            "",
            "é026-01-02T1é:00:00é",
        ] {
            assert!(parse_time(ambiguous).is_err(), "{ambiguous}");
        }
    }
}
