//! Values for tests, and input for parsers that is broken, newer or hostile.

use crate::command::CreateMessage;
use crate::{AppId, Content, FixedFields, MessageKey, Millis, TenantId, Uid};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

/// Values that parsers of JSON and YAML treat specially.
const VALUES: [&str; 20] = [
    "",
    "null",
    "true",
    "0",
    "-1",
    "1.5",
    "7.0",
    "1e999",
    "9007199254740992",
    "9223372036854775807",
    "18446744073709551615",
    "18446744073709551616",
    "\"\"",
    "\"1\"",
    "[]",
    "{}",
    "[null]",
    "\\u0000",
    "\\ud800",
    "é😀\u{feff}",
];

/// A tenant without authentication.
#[expect(
    clippy::disallowed_methods,
    reason = "programs are built without this module"
)]
pub fn tenant(app: AppId) -> TenantId {
    TenantId::authenticated(app)
}

/// One of the examples after up to four changes, or any bytes. A change replaces the text between
/// two delimiters, such as a number or the contents of a string.
pub fn mutated(examples: Vec<Vec<u8>>) -> impl Strategy<Value = Vec<u8>> {
    let value = select(&VALUES[..]).prop_map(|value| value.as_bytes().to_vec());
    let replacement = prop_oneof![4 => value, 1 => vec(any::<u8>(), 0..6)];
    let changes = vec((any::<Index>(), replacement), 0..=4);
    let changed = (select(examples), changes).prop_map(|(mut bytes, changes)| {
        for (place, replacement) in changes {
            replace(&mut bytes, place, replacement);
        }
        bytes
    });
    prop_oneof![9 => changed, 1 => vec(any::<u8>(), 0..100)]
}

fn replace(bytes: &mut Vec<u8>, place: Index, replacement: Vec<u8>) {
    let place = place.index(bytes.len() + 1);
    let is_delimiter = |byte: &u8| b"{}[]:,\"\n ".contains(byte);
    let before = bytes[..place].iter().rposition(is_delimiter);
    let after = bytes[place..].iter().position(is_delimiter);
    let start = before.map_or(0, |before| before + 1);
    let end = after.map_or(bytes.len(), |after| place + after);
    bytes.splice(start..end, replacement);
}

/// The create of a message that has only a text and no idempotency key.
pub fn text_message(key: MessageKey, uid: Uid, text: &str, accepted_at: Millis) -> CreateMessage {
    CreateMessage {
        key,
        uid,
        fingerprint: None,
        content: Content::parse(text).expect("the text is valid"),
        metadata: None,
        fixed: FixedFields::default(),
        created_at: accepted_at,
        accepted_at,
        late: false,
    }
}
