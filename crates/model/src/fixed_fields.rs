//! The fields of a message that its sender sets and no edit changes.
//!
//! Requests, commands, rows and stored messages contain this struct whole, and so does the
//! fingerprint of a request. Code that treats the fields one by one destructures it without `..`,
//! so it does not compile until it handles a new field.

use crate::ids::Number;
use crate::text::Author;
use crate::{Files, User};
use serde::{Deserialize, Serialize};

/// An absent field is not serialized, so adding one keeps the fingerprints of earlier requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(any(test, feature = "testing"), derive(Default))]
pub struct FixedFields {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<Author>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<Files>,
}

impl FixedFields {
    /// The length of `texts`.
    pub const TEXTS: usize = 2;

    /// The fields of a stub, whose create has not arrived yet.
    pub(crate) const UNKNOWN: Self = Self {
        author: None,
        reply_to: None,
        files: None,
    };

    /// The fields whose bytes count against the quota.
    #[deny(unused_variables)]
    pub fn texts(&self) -> [Option<&str>; Self::TEXTS] {
        let Self {
            author,
            reply_to: _,
            files,
        } = self;
        [
            author.as_ref().map(Author::as_str),
            files.as_ref().map(Files::as_str),
        ]
    }

    /// The author as a user.
    pub fn user(&self) -> Option<User> {
        Some(User::from_stored(self.author.clone()?.into()))
    }

    /// What a deleted message keeps: all fields except its `texts`.
    #[must_use]
    pub fn without_texts(&self) -> Self {
        Self {
            author: None,
            reply_to: self.reply_to,
            files: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_fields_are_not_serialized() {
        let absent = FixedFields::default();
        assert_eq!(serde_json::to_string(&absent).unwrap(), "{}");
        assert_eq!(serde_json::from_str::<FixedFields>("{}").unwrap(), absent);
    }
}
