//! Extractors for the parameters in the path of a request.

use super::fields::parse_whole_number;
use crate::error::HttpProblem;
use axum::extract::{FromRequestParts, RawPathParams};
use http::request::Parts;
use model::{InvalidValue, Number, User};
use wire::FieldError;

pub(crate) const TOKEN: &str = "token";
pub(crate) const CHAT: &str = "chat_number";
pub(crate) const MESSAGE: &str = "message_number";
pub(crate) const KEY: &str = "key_id";
pub(crate) const USER: &str = "user";

pub(super) async fn path_parameters(parts: &mut Parts) -> Result<RawPathParams, HttpProblem> {
    let parameters = RawPathParams::from_request_parts(parts, &()).await;
    parameters.map_err(|_| {
        HttpProblem::invalid_field(
            "(path)",
            "is not UTF-8 after percent-decoding",
            "encode text as UTF-8",
        )
    })
}

pub(crate) fn path_parameter<'a>(parameters: &'a RawPathParams, name: &str) -> &'a str {
    let mut parameters = parameters.iter();
    let parameter = parameters.find(|(known, _)| *known == name);
    parameter.expect("the route's template has this name").1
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

/// The numbers of the chat and the message in the path.
pub(crate) struct MessageNumbers(pub(crate) Number, pub(crate) Number);

impl<S: Sync> FromRequestParts<S> for MessageNumbers {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let [chat, message] = path_numbers(parts, [CHAT, MESSAGE]).await?;
        Ok(Self(chat, message))
    }
}

/// The user in the path.
pub(crate) struct UserName(pub(crate) User);

impl<S: Sync> FromRequestParts<S> for UserName {
    type Rejection = HttpProblem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpProblem> {
        let parameters = path_parameters(parts).await?;
        User::parse(path_parameter(&parameters, USER))
            .map(Self)
            .map_err(|invalid| HttpProblem::invalid_value(USER, invalid))
    }
}

/// Text that is not a number is invalid; 0 and numbers above `Number::MAX` are not found.
pub(super) async fn path_numbers<const N: usize>(
    parts: &mut Parts,
    names: [&str; N],
) -> Result<[Number; N], HttpProblem> {
    let parameters = path_parameters(parts).await?;
    let sent = names.map(|name| parse_path_number(path_parameter(&parameters, name)));
    let invalid = names.iter().zip(sent).filter(|(_, sent)| sent.is_none());
    let errors: Vec<FieldError> = invalid
        .map(|(name, _)| {
            let fix = "send a whole number from 1 to 9007199254740991";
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

/// Refuses exponents: in a path, `2e1` is more likely a part of a hexadecimal id than the number 20.
fn parse_path_number(text: &str) -> Option<u64> {
    parse_whole_number(text).filter(|_| !text.contains(['e', 'E']))
}
