//! Describes events: in a page, in a stream, and in the request to a webhook.
//!
//! Each name has a schema of its own, which fixes the type of `data`. The objects alone cannot be
//! told apart: a deleted message has all fields of a deleted chat.

use super::{object, reference};
use serde_json::{Map, Value, json};

/// The name of an event, the schema of its data, and what it means.
type Kind = (&'static str, &'static str, &'static str);

/// The events of the log.
const CHANGES: [Kind; 12] = [
    ("chat.created", "Chat", "A new chat, as it is now."),
    ("chat.edited", "Chat", "An edited chat, as it is now."),
    (
        "chat.deleted",
        "DeletedChat",
        "A chat and its messages were deleted.",
    ),
    (
        "chat.truncated",
        "TruncatedChat",
        "Retention has removed the oldest messages of a chat.",
    ),
    (
        "message.created",
        "MessageWithUsers",
        "A new message, as it is now.",
    ),
    (
        "message.edited",
        "MessageWithUsers",
        "An edited message, as it is now.",
    ),
    (
        "message.deleted",
        "DeletedMessage",
        "A message was deleted.",
    ),
    (
        "member.joined",
        "ChangedMember",
        "A user has joined a chat.",
    ),
    (
        "member.changed",
        "ChangedMember",
        "A member has another role, or has muted or unmuted a chat. Other users learn only of roles.",
    ),
    ("member.left", "ChatMember", "A user has left a chat."),
    (
        "reaction.added",
        "ChangedReaction",
        "A user has reacted to a message.",
    ),
    (
        "reaction.removed",
        "ChangedReaction",
        "A reaction was removed.",
    ),
];
/// Only for webhooks.
const UNREAD: [Kind; 1] = [(
    "message.unread",
    "UnreadMessage",
    "Members have not read a message after `unread_after_seconds`.",
)];
/// Only in streams.
const POSITIONS: [Kind; 2] = [
    (
        "position",
        "NoData",
        "Nothing has changed; the client knows everything up to this id.",
    ),
    (
        "reset",
        "NoData",
        "Some events are lost for this client: read the lists again.",
    ),
];
/// Only in streams, and without an id.
const SIGNALS: [Kind; 2] = [
    (
        "read",
        "ReadPosition",
        "A member has read a chat up to a message.",
    ),
    ("typing", "ChatMember", "A member is typing."),
];

pub(super) fn add_schemas(schemas: &mut Map<String, Value>) {
    let all = [&CHANGES[..], &POSITIONS, &SIGNALS].concat();
    for kind @ (name, data, about) in all.iter().chain(&UNREAD) {
        let mut properties = json!({
            "id": { "type": "string", "description": "Identifies the event in `after` and `Last-Event-ID`." },
            "event": { "type": "string", "enum": [name] },
            "data": reference("schemas", data),
        });
        if SIGNALS.contains(kind) {
            object(&mut properties).shift_remove("id");
        }
        let schema = json!({ "type": "object", "description": about, "properties": properties });
        schemas.insert(schema_name(name), schema);
    }
    let in_stream = "The fields of one server-sent event. Its `data` is sent as JSON.";
    schemas.extend([
        ("Event".into(), one_of(&CHANGES, "A change.")),
        (
            "WebhookEvent".into(),
            one_of(
                &[&CHANGES[..], &UNREAD].concat(),
                "A change, or `message.unread`.",
            ),
        ),
        ("StreamEvent".into(), one_of(&all, in_stream)),
        (
            "NoData".into(),
            json!({ "type": "object", "description": "Always `{}`.", "properties": {} }),
        ),
        ("WebhookRequest".into(), webhook_request()),
    ]);
}

fn one_of(kinds: &[Kind], about: &str) -> Value {
    let schema = |(name, ..): &Kind| reference("schemas", &schema_name(name));
    let mapping: Value = kinds
        .iter()
        .map(|kind| (kind.0, schema(kind)["$ref"].take()))
        .collect();
    json!({
        "description": about,
        "oneOf": kinds.iter().map(schema).collect::<Value>(),
        "discriminator": { "propertyName": "event", "mapping": mapping },
    })
}

/// `ChatCreatedEvent` for `chat.created`.
fn schema_name(event: &str) -> String {
    let words = event.split('.').chain(["event"]);
    words
        .map(|word| word[..1].to_uppercase() + &word[1..])
        .collect()
}

fn webhook_request() -> Value {
    json!({
        "type": "object",
        "description": "Up to 100 events, in order.",
        "properties": {
            "type": {
                "type": "string",
                "enum": ["events", "reset", "test"],
                "description": "`reset`: some events are lost for this receiver. `data` is empty unless the type is `events`.",
            },
            "timestamp": { "type": "string", "format": "date-time" },
            "data": { "type": "array", "items": reference("schemas", "WebhookEvent") },
            "next": { "type": "string", "description": "The id up to which the receiver then knows everything." },
        },
    })
}

/// The requests that the system sends.
pub(super) fn webhooks() -> Value {
    let header = |name: &str, about: &str| json!({ "name": name, "in": "header", "required": true, "description": about, "schema": { "type": "string" } });
    json!({ "events": { "post": {
        "operationId": "receive_events",
        "summary": "Receive the changes of an application.",
        "description": "Sent to the URL of each webhook, and signed as Standard Webhooks (https://www.standardwebhooks.com) prescribes.",
        "security": [],
        "parameters": [
            header("webhook-id", "The same if the same events are sent again."),
            header("webhook-timestamp", "In seconds since 1970."),
            header("webhook-signature", "A signature for each valid secret, separated by spaces."),
        ],
        "requestBody": {
            "required": true,
            "content": { "application/json": { "schema": reference("schemas", "WebhookRequest") } },
        },
        "responses": {
            "2XX": { "description": "Received. Respond within 15 seconds." },
            "410": { "description": "Disables the webhook." },
            "default": { "description": "The events are sent again later." },
        },
    }}})
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_name_of_an_event_is_described() {
        let kinds = super::CHANGES.iter().chain(&super::UNREAD);
        assert_eq!(
            Vec::from_iter(kinds.map(|kind| kind.0)),
            model::EventName::ALL
        );
    }
}
