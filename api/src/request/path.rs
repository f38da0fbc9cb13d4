//! Extractors for the parameters in the path of a request.

use super::fields::{Field, parse_whole_number};
use crate::description::{Describe, RouteDescription};
use crate::error::HttpProblem;
use axum::extract::{FromRequestParts, RawPathParams};
use http::request::Parts;
use model::{Emoji, InvalidValue, Name, Number, Uid, User};
use serde_json::json;
use wire::{FieldError, ProblemType};

pub(super) const TOKEN: &str = "token";
pub(super) const CHAT: &str = "chat_number";
const MESSAGE: &str = "message_number";
const EMOJI: &str = "emoji";
const KEY: &str = "key_id";
const FILE: &str = "file_id";
const USER: &str = "user";
const WEBHOOK: &str = "webhook_id";

/// The decoded text at `{name}` in the template of the route.
pub(super) async fn path_parameter(parts: &mut Parts, name: &str) -> Result<String, HttpProblem> {
    let Ok(parameters) = RawPathParams::from_request_parts(parts, &()).await else {
        let (problem, fix) = (
            "is not UTF-8 after percent-decoding",
            "encode text as UTF-8",
        );
        return Err(HttpProblem::invalid_field("(path)", problem, fix));
    };
    let parameter = parameters.iter().find(|(known, _)| *known == name);
    Ok(parameter.expect("the template has this name").1.to_owned())
}

/// The number of the chat in the path.
pub(crate) struct ChatNumber(pub(crate) Number);

impl<S: Sync> FromRequestParts<S> for ChatNumber {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let [chat] = path_numbers(parts, [CHAT]).await?;
        Ok(Self(chat))
    }
}

impl Describe for ChatNumber {
    fn describe(route: &mut RouteDescription) {
        describe_number(route, CHAT, "chat");
        route.add_problems(&[ProblemType::NotYetStored]);
        if route.is_safe {
            route.add_problems(&[ProblemType::NeverStored]);
        }
    }
}

/// The numbers of the chat and the message in the path.
pub(crate) struct MessageNumbers(pub(crate) Number, pub(crate) Number);

impl<S: Sync> FromRequestParts<S> for MessageNumbers {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let [chat, message] = path_numbers(parts, [CHAT, MESSAGE]).await?;
        Ok(Self(chat, message))
    }
}

impl Describe for MessageNumbers {
    fn describe(route: &mut RouteDescription) {
        ChatNumber::describe(route);
        describe_number(route, MESSAGE, "message");
    }
}

fn describe_number(route: &mut RouteDescription, name: &str, object: &'static str) {
    route.object = object;
    route.add_path_parameter(name, &format!("The {object}."), Number::schema());
}

/// The user in the path.
pub(crate) struct UserName(pub(crate) User);

impl<S: Sync> FromRequestParts<S> for UserName {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        User::parse(path_parameter(parts, USER).await?)
            .map(Self)
            .map_err(|invalid| HttpProblem::invalid_value(USER, invalid))
    }
}

impl Describe for UserName {
    fn describe(route: &mut RouteDescription) {
        let schema = json!({ "type": "string", "minLength": 1, "maxLength": Name::MAX_CHARACTERS });
        route.add_path_parameter(USER, "The user.", schema);
    }
}

/// The emoji in the path.
pub(crate) struct PathEmoji(pub(crate) Emoji);

impl<S: Sync> FromRequestParts<S> for PathEmoji {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        Emoji::parse(&path_parameter(parts, EMOJI).await?)
            .map(Self)
            .map_err(|invalid| HttpProblem::invalid_value(EMOJI, invalid))
    }
}

impl Describe for PathEmoji {
    fn describe(route: &mut RouteDescription) {
        let schema = json!({ "type": "string", "examples": ["👍"] });
        route.add_path_parameter(
            EMOJI,
            "One emoji of Unicode, with or without U+FE0F.",
            schema,
        );
    }
}

/// The id of the file in the path.
pub(crate) struct FileId(pub(crate) Uid);

impl<S: Sync> FromRequestParts<S> for FileId {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        Uid::parse(&path_parameter(parts, FILE).await?)
            .map(Self)
            .ok_or_else(HttpProblem::not_found)
    }
}

impl Describe for FileId {
    fn describe(route: &mut RouteDescription) {
        route.add_path_parameter(FILE, "The file.", String::schema());
        route.add_problems(&[ProblemType::NotFound]);
    }
}

/// The id of the key in the path, as it was sent.
pub(crate) struct SentKeyId(pub(crate) String);

impl<S: Sync> FromRequestParts<S> for SentKeyId {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        path_parameter(parts, KEY).await.map(Self)
    }
}

impl Describe for SentKeyId {
    fn describe(route: &mut RouteDescription) {
        let about = "The part of a key between `cs_` and the next `_`.";
        route.add_path_parameter(KEY, about, String::schema());
    }
}

/// The id of the webhook in the path, as it was sent.
pub(crate) struct SentWebhookId(pub(crate) String);

impl<S: Sync> FromRequestParts<S> for SentWebhookId {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        path_parameter(parts, WEBHOOK).await.map(Self)
    }
}

impl Describe for SentWebhookId {
    fn describe(route: &mut RouteDescription) {
        route.add_path_parameter(WEBHOOK, "The webhook.", String::schema());
    }
}

/// Text that is not a number is invalid; 0 and numbers above `Number::MAX` are not found.
pub(super) async fn path_numbers<const N: usize>(
    parts: &mut Parts,
    names: [&str; N],
) -> Result<[Number; N], HttpProblem> {
    let mut sent = [None; N];
    for (sent, name) in sent.iter_mut().zip(names) {
        *sent = parse_path_number(&path_parameter(parts, name).await?);
    }
    let invalid = names.iter().zip(sent).filter(|(_, sent)| sent.is_none());
    let errors: Vec<FieldError> = invalid
        .map(|(name, _)| {
            let fix = format!("send a whole number from 1 to {}", Number::MAX);
            FieldError::new(name, InvalidValue::new("is not a number", fix))
        })
        .collect();
    if !errors.is_empty() {
        return Err(HttpProblem::invalid(errors));
    }
    let mut numbers = [Number::MAX; N];
    for (number, sent) in numbers.iter_mut().zip(sent) {
        let found = sent.and_then(Number::new);
        *number = found.ok_or_else(HttpProblem::not_found)?;
    }
    Ok(numbers)
}

/// Refuses exponents: in a path, `2e1` is more likely a part of a hexadecimal id than the number
/// 20.
fn parse_path_number(text: &str) -> Option<u64> {
    parse_whole_number(text).filter(|_| !text.contains(['e', 'E']))
}
