//! The parameters `order` and `after` of lists of chats.

use super::fields::{Field, parse_in_range};
use crate::request::query::{Parameter, QueryString, not_a_cursor};
use model::{ChatOrder, ChatPosition, InvalidValue, Millis, Number};
use serde_json::{Value, json};
use wire::Cursor;

pub(crate) fn read_order(query: &mut QueryString) -> ChatOrder {
    let about = "`number` (default): ascending. `activity`: by `active_at`, newest first.";
    let order = query
        .optional("order", about)
        .unwrap_or(ChatOrder::Number { after: 0 });
    let after = query.optional(
        "after",
        "`next` of the previous page. With `order=number`, any chat number works, too.",
    );
    match (order, after) {
        (order, None) => order,
        (ChatOrder::Number { .. }, Some(After::Number(after))) => ChatOrder::Number { after },
        (ChatOrder::Activity { .. }, Some(After::Position(after))) => {
            ChatOrder::Activity { after: Some(after) }
        }
        (order, Some(_)) => {
            let fix = "send the same 'order' as for the previous page, and its 'next'";
            query.add_error("after", InvalidValue::new("belongs to another order", fix));
            order
        }
    }
}

/// `next` of a page that ends with this chat.
pub(crate) fn cursor(order: ChatOrder, last: ChatPosition) -> Cursor {
    match order {
        ChatOrder::Number { .. } => Cursor::Number(last.number.get()),
        ChatOrder::Activity { .. } => {
            Cursor::Text(format!("{}_{}", last.active_at.get(), last.number))
        }
    }
}

impl Parameter for ChatOrder {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        match text {
            "number" => Ok(Self::Number { after: 0 }),
            "activity" => Ok(Self::Activity { after: None }),
            _ => Err(InvalidValue::new(
                "is not an order",
                "send 'number' or 'activity'",
            )),
        }
    }

    fn schema() -> Value {
        json!({ "type": "string", "enum": ["number", "activity"] })
    }
}

enum After {
    Number(u64),
    Position(ChatPosition),
}

impl Parameter for After {
    fn from_text(text: &str) -> Result<Self, InvalidValue> {
        let Some((active_at, number)) = text.split_once('_') else {
            return parse_in_range(text, 0..=Number::MAX.get()).map(Self::Number);
        };
        let position = || {
            Some(ChatPosition {
                active_at: Millis::new(active_at.parse().ok()?),
                number: Number::new(number.parse().ok()?)?,
            })
        };
        position().map(Self::Position).ok_or_else(not_a_cursor)
    }

    fn schema() -> Value {
        json!({ "anyOf": [u64::schema(), { "type": "string", "pattern": "^[0-9]+_[0-9]+$" }] })
    }
}
