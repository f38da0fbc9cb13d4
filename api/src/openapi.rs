//! Builds the OpenAPI document from the routes: their operations, and the schemas that these name.
//!
//! Schemas are closed (`additionalProperties: false`), so that checks can be strict. The test suite
//! validates its responses against this document.

mod events;
mod operation;

use crate::paths::BASE_PATH;
use crate::routes;
use serde_json::{Map, Value, json};
use utoipa::OpenApi;
use wire::{
    ChangedMember, ChangedReaction, ChatMember, DeletedChat, DeletedMessage, MessageWithUsers,
    Problem, ProblemType, ReadPosition, TruncatedChat, UnreadMessage,
};

/// In the order of the OpenAPI specification.
const METHODS: [&str; 5] = ["get", "put", "post", "delete", "patch"];

#[derive(OpenApi)]
#[openapi(
    info(
        title = "ChatSystem",
        description = "Applications have chats, chats have messages; each is numbered from 1 within its parent. \
            Creates, edits and deletes are accepted durably and stored a moment later.\n\n\
            Every error is `application/problem+json` (RFC 9457). \
            If the server runs without keys (on loopback only), no credentials are needed.",
    ),
    servers((url = "/")),
    components(schemas(Problem, ChangedMember, ChangedReaction, ChatMember, DeletedChat, DeletedMessage, MessageWithUsers, ReadPosition, TruncatedChat, UnreadMessage)),
    tags(
        (name = "applications", description = "Applications. None can access the data of another."),
        (name = "keys", description = "Credentials for one application."),
        (name = "chats", description = "Chats of an application."),
        (name = "messages", description = "Messages of a chat."),
        (name = "files", description = "Files that are sent with messages."),
        (name = "search", description = "Full-text search in messages."),
        (name = "users", description = "Users of an application, who access their chats with tokens."),
        (name = "events", description = "Changes of chats, messages, members and reactions, as they happen."),
        (name = "webhooks", description = "Servers of yours to which these changes are sent."),
        (name = "administration", description = "Across applications, with the admin key."),
    ),
)]
struct BaseDocument;

/// The OpenAPI document, generated from the same list of routes as `router`.
pub fn document() -> Value {
    let routes = routes::all();
    let mut base = BaseDocument::openapi();
    for route in &routes {
        let body = route.description.body.as_ref();
        let schemas = &mut base.components.get_or_insert_default().schemas;
        schemas.extend(body.map(|body| (body.name.to_owned(), body.schema.clone())));
        schemas.extend(route.schemas.clone());
    }
    let mut document = serde_json::to_value(base).expect("an OpenAPI document is JSON");
    let mut operations: Vec<_> = routes
        .iter()
        .map(|route| (&route.path, operation::of(route)))
        .collect();
    operations
        .sort_by_key(|(path, (method, _))| (*path, METHODS.iter().position(|one| one == method)));
    for (path, (method, operation)) in operations {
        document["paths"][format!("{BASE_PATH}{path}")][method] = operation;
    }
    complete_components(&mut document["components"]);
    document["webhooks"] = events::webhooks();
    document
}

fn object(value: &mut Value) -> &mut Map<String, Value> {
    value.as_object_mut().expect("utoipa writes an object here")
}

fn complete_components(components: &mut Value) {
    let schemas = object(&mut components["schemas"]);
    events::add_schemas(schemas);
    flatten(schemas);
    close(schemas);
    add_examples(schemas);
    schemas["Problem"]["properties"]["type"]["enum"] = ProblemType::urns().into();
    components["securitySchemes"] = json!({
        "application_key": {
            "type": "http", "scheme": "bearer",
            "description": "`cs_<key_id>_<secret>` of one application.",
        },
        "user_token": {
            "type": "http", "scheme": "bearer", "bearerFormat": "JWT",
            "description": "For the chats of which the user is a member; other objects look as if they did not exist.",
        },
        "admin_key": { "type": "http", "scheme": "bearer", "description": "The key of the administrator." },
    });
    components["headers"] = operation::response_headers();
}

/// Merges each `allOf` into one object schema. utoipa describes a flattened field as `allOf`, which
/// does not work with closed schemas: each part would refuse the fields of the other parts.
fn flatten(schemas: &mut Map<String, Value>) {
    let before = schemas.clone();
    for schema in schemas.values_mut() {
        if schema.get("allOf").is_none() {
            continue;
        }
        *schema = json!({
            "type": "object",
            "description": schema["description"],
            "properties": properties_of(schema, &before),
        });
    }
}

/// Those of a schema and of all its parts.
fn properties_of(schema: &Value, schemas: &Map<String, Value>) -> Map<String, Value> {
    let name = schema["$ref"]
        .as_str()
        .and_then(|path| path.rsplit('/').next());
    let schema = name.map_or(schema, |name| &schemas[name]);
    let parts = schema["allOf"].as_array().into_iter().flatten();
    let own = schema["properties"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    parts
        .flat_map(|part| properties_of(part, schemas))
        .chain(own)
        .collect()
}

/// Refuses unknown fields. Only requests and problems can leave out fields.
fn close(schemas: &mut Map<String, Value>) {
    for (name, schema) in schemas {
        let Some(properties) = schema["properties"].as_object() else {
            continue;
        };
        if !name.ends_with("Body") && name != "Problem" {
            schema["required"] = properties.keys().cloned().collect();
        }
        schema["additionalProperties"] = false.into();
    }
}

/// The examples of lists and events follow from those of their parts.
fn add_examples(schemas: &mut Map<String, Value>) {
    let examples =
        serde_json::from_str::<Map<String, Value>>(include_str!("openapi/examples.json"));
    for (name, example) in examples.expect("the examples are a JSON object") {
        schemas[&name]["examples"] = json!([example]);
    }
}

fn reference(kind: &str, name: &str) -> Value {
    json!({ "$ref": format!("#/components/{kind}/{name}") })
}
