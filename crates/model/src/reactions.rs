//! Reactions to messages.

use crate::{InvalidValue, MessageKey, Number, User};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

/// One emoji of <https://unicode.org/Public/emoji/latest/emoji-test.txt>, fully qualified. So it is
/// the same with and without U+FE0F, and there are only some thousands.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Emoji(String);

impl Emoji {
    pub fn parse(text: &str) -> Result<Self, InvalidValue> {
        /// `emojis::get` confuses some skin tones in forms without U+FE0F.
        static BY_PLAIN_FORM: LazyLock<HashMap<String, &str>> =
            LazyLock::new(|| all_emoji().map(|it| (plain_form(it), it)).collect());
        let known = BY_PLAIN_FORM.get(&plain_form(text));
        let invalid = || {
            InvalidValue::new(
                "is not one emoji",
                "send the character itself, in a URL percent-encoded: %F0%9F%91%8D for 👍",
            )
        };
        known
            .map(|emoji| Self((*emoji).to_owned()))
            .ok_or_else(invalid)
    }

    pub fn from_stored(text: String) -> Self {
        Self(text)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

fn all_emoji() -> impl Iterator<Item = &'static str> {
    let with_tones = |it: &'static emojis::Emoji| it.skin_tones().into_iter().flatten().chain([it]);
    emojis::iter()
        .flat_map(with_tones)
        .map(emojis::Emoji::as_str)
}

fn plain_form(emoji: &str) -> String {
    emoji.replace('\u{fe0f}', "")
}

/// Who has reacted to a message, and how. Lists are in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reaction {
    pub emoji: Emoji,
    pub user: User,
}

impl Reaction {
    /// The size of a reaction, as quotas count it.
    pub fn text_bytes(&self) -> usize {
        self.emoji.as_str().len() + self.user.as_str().len()
    }
}

/// Identifies a reaction across all applications.
pub type ReactionKey = (MessageKey, Reaction);

/// The emoji with which one user has reacted to each of some messages.
pub type ReactionsOfUser = BTreeMap<Number, Vec<Emoji>>;

/// What others have added to a message. It changes without a revision of the message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MessageCounts {
    pub replies: u64,
    /// The most frequent first, at most `MAX_EMOJI`.
    pub reactions: Vec<(Emoji, u64)>,
}

impl MessageCounts {
    pub const MAX_EMOJI: usize = 50;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_emoji_is_the_same_with_and_without_the_variation_selector() {
        for emoji in all_emoji() {
            // The size of its column.
            assert!(emoji.chars().count() <= 32);
            for form in [
                emoji.to_owned(),
                plain_form(emoji),
                format!("{emoji}\u{fe0f}"),
            ] {
                assert_eq!(Emoji::parse(&form), Ok(Emoji(emoji.to_owned())));
            }
        }
    }

    #[test]
    fn anything_but_one_emoji_is_refused() {
        for text in ["", "a", "1", "\u{fe0f}", "👍👍", "👍 ", ":tada:"] {
            assert!(Emoji::parse(text).is_err(), "{text}");
        }
    }
}
