//! Builds the OpenAPI document. The attributes of the handlers describe what is specific to each route. This module
//! adds what many routes have in common: path parameters, credentials, headers and problem details.
//!
//! Schemas are closed (`additionalProperties: false`), so that checks can be strict. The test suite
//! validates its responses against this document.

mod events;

use crate::request::conditions::IF_MATCH;
use crate::request::idempotency::IDEMPOTENCY_KEY;
use crate::request::path::{CHAT, KEY, MESSAGE, TOKEN, USER};
use crate::request::query::CAN_BE_EMPTY;
use crate::routes::webhooks::WEBHOOK;
use serde_json::{Map, Value, json};
use utoipa::openapi::OpenApi;
use wire::{ChatMember, DeletedChat, DeletedMessage, Problem, ProblemType, ReadPosition};

#[derive(utoipa::OpenApi)]
#[openapi(
    info(
        title = "ChatSystem",
        description = "Applications have chats, chats have messages; each is numbered from 1 within its parent. \
            Creates, edits and deletes are accepted durably and stored a moment later.\n\n\
            Every error is `application/problem+json` (RFC 9457). \
            If the server runs without keys (on loopback only), no credentials are needed.",
    ),
    servers((url = "/", description = "The server of this document.")),
    components(schemas(Problem, ChatMember, DeletedChat, DeletedMessage, ReadPosition)),
    tags(
        (name = "applications", description = "Applications. None can access the data of another."),
        (name = "keys", description = "Credentials for one application."),
        (name = "chats", description = "Chats of an application."),
        (name = "messages", description = "Messages of a chat."),
        (name = "search", description = "Full-text search in messages."),
        (name = "users", description = "Users of an application, who access their chats with tokens."),
        (name = "events", description = "Changes of chats and messages, as they happen."),
        (name = "webhooks", description = "Servers of yours to which these changes are sent."),
        (name = "administration", description = "Across applications, with the admin key."),
    ),
)]
pub(crate) struct BaseDocument;

/// Completes the description that utoipa generated from the handlers' attributes.
pub(crate) fn complete(generated: &OpenApi) -> Value {
    let mut document = serde_json::to_value(generated).expect("an OpenAPI document is JSON");
    complete_components(&mut document["components"]);
    for (path, methods) in object(&mut document["paths"]) {
        if methods.get("patch").is_some() {
            // PUT is an alias there.
            object(methods).shift_remove("put");
        }
        for (method, operation) in object(methods) {
            complete_operation(path, method, operation);
        }
    }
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
    components["headers"] = headers();
}

/// Merges each `allOf` into one object schema. utoipa describes a flattened field as `allOf`, which does not
/// work with closed schemas: each part would refuse the fields of the other parts.
fn flatten(schemas: &mut Map<String, Value>) {
    let before = schemas.clone();
    for schema in schemas.values_mut() {
        let Some(Value::Array(parts)) = schema.get("allOf").cloned() else {
            continue;
        };
        let mut properties = Map::new();
        for part in parts {
            let name = part["$ref"]
                .as_str()
                .and_then(|reference| reference.rsplit('/').next());
            let part = name.map_or(&part, |name| &before[name]);
            properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
        }
        *schema = json!({
            "type": "object",
            "description": schema["description"],
            "properties": properties,
        });
    }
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

fn complete_operation(path: &str, method: &str, operation: &mut Value) {
    let id = operation["operationId"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let body = operation.pointer_mut("/requestBody/content/application~1json/schema");
    if let Some(body) = body.filter(|body| body["oneOf"].is_array()) {
        // utoipa describes an optional body as one that can also be a JSON null, which the API refuses.
        *body = body["oneOf"][0].take();
    }
    if id == "follow_events" {
        let stream = json!({ "schema": reference("schemas", "StreamEvent") });
        operation["responses"]["200"]["content"]["text/event-stream"] = stream;
    }
    let parameters = operation["parameters"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let parameters = parameters.into_iter().map(with_details);
    operation["parameters"] = path_parameters(path).chain(parameters).collect();
    let accepts_application_key = (path.contains('{') && !path.ends_with("/quota"))
        || (method == "post" && path.ends_with("/messages"));
    // Only the attributes of routes that are open to users have a `security`.
    operation["security"] = if operation["security"].is_array() {
        json!([{ "user_token": [] }, { "application_key": [] }, { "admin_key": [] }, {}])
    } else if accepts_application_key {
        json!([{ "application_key": [] }, { "admin_key": [] }, {}])
    } else {
        json!([{ "admin_key": [] }, {}])
    };

    let problem_types = problem_types(path, method, operation);
    let responses = object(&mut operation["responses"]);
    for (status, response) in responses.iter_mut() {
        response["headers"] = success_headers(&id, status);
    }
    for problem_type in problem_types {
        let status = problem_type.status().as_str().to_owned();
        let response = responses
            .entry(status)
            .or_insert_with(|| problem_response(problem_type));
        let description = response["description"].as_str().unwrap_or_default();
        let comma = if description.is_empty() { "" } else { ", " };
        response["description"] = format!("{description}{comma}`{}`", problem_type.slug()).into();
    }
}

fn path_parameters(path: &str) -> impl Iterator<Item = Value> {
    let names = path
        .split('/')
        .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    names.map(|name| {
        let (description, schema) = match name {
            TOKEN => ("The application.", json!({ "type": "string" })),
            CHAT | MESSAGE => {
                let description = if name == CHAT { "The chat." } else { "The message." };
                (description, json!({ "type": "integer", "format": "int64", "minimum": 1, "maximum": 9_007_199_254_740_991_u64 }))
            }
            USER => ("The user.", json!({ "type": "string", "minLength": 1, "maxLength": 200 })),
            KEY => ("The part of a key between `cs_` and the next `_`.", json!({ "type": "string" })),
            WEBHOOK => ("The webhook.", json!({ "type": "string" })),
            other => unreachable!("no template has {other}"),
        };
        json!({ "name": name, "in": "path", "required": true, "description": description, "schema": schema })
    })
}

/// Adds details to a parameter that the handlers' attributes cannot express.
fn with_details(mut parameter: Value) -> Value {
    let name = parameter["name"].as_str().unwrap_or_default().to_owned();
    if CAN_BE_EMPTY.contains(&&*name) {
        parameter["allowEmptyValue"] = true.into();
    }
    let schema = match &*name {
        IDEMPOTENCY_KEY => json!({ "type": "string", "pattern": "^[ -~]{1,255}$" }),
        // The API also accepts a list of tags. One is enough for every client, so the document describes only that.
        IF_MATCH => json!({ "type": "string", "pattern": r#"^(\*|"[!#-~]*")$"# }),
        "sort" => json!({ "type": "string", "enum": ["relevance", "newest", "number"] }),
        "order" => json!({ "type": "string", "enum": ["newest"] }),
        "since" | "until" => json!({ "type": "string", "format": "date-time" }),
        _ => return parameter,
    };
    parameter["schema"] = schema;
    parameter
}

/// The problem types that an operation can respond with.
fn problem_types(path: &str, method: &str, operation: &Value) -> Vec<ProblemType> {
    let mut problem_types = vec![
        ProblemType::InvalidRequest,
        ProblemType::Unauthenticated,
        ProblemType::Forbidden,
        ProblemType::HeadTooLarge,
        ProblemType::RateLimited,
    ];
    let mut add_if = |condition: bool, more: &[ProblemType]| {
        if condition {
            problem_types.extend_from_slice(more);
        }
    };
    let accepts = |header: &str| {
        let parameters = operation["parameters"].as_array();
        parameters.is_some_and(|all| all.iter().any(|parameter| parameter["name"] == header))
    };
    let within_chat = path.contains(CHAT) || path.ends_with("/messages");
    let writes = method != "get";
    add_if(
        writes,
        &[
            ProblemType::MalformedBody,
            ProblemType::BodyTimeout,
            ProblemType::BodyTooLarge,
            ProblemType::UnsupportedMediaType,
        ],
    );
    add_if(
        path.contains('{') || method == "post",
        &[ProblemType::NotFound, ProblemType::Gone],
    );
    add_if(within_chat && !writes, &[ProblemType::NeverStored]);
    add_if(
        accepts(IDEMPOTENCY_KEY),
        &[ProblemType::InFlight, ProblemType::IdempotencyMismatch],
    );
    add_if(
        accepts(IDEMPOTENCY_KEY) && !path.ends_with("/applications"),
        &[ProblemType::QuotaExceeded],
    );
    add_if(accepts(IF_MATCH), &[ProblemType::PreconditionFailed]);
    add_if(within_chat, &[ProblemType::NotYetStored]);
    add_if(
        writes,
        &[ProblemType::Unroutable, ProblemType::OutcomeUnknown],
    );
    problem_types.extend([
        ProblemType::Busy,
        ProblemType::Unavailable,
        ProblemType::Timeout,
        ProblemType::Internal,
    ]);
    problem_types
}

fn problem_response(problem_type: ProblemType) -> Value {
    let mut headers = common_headers();
    let mut add_header =
        |name: &str| object(&mut headers).insert(name.into(), reference("headers", name));
    match problem_type.status().as_u16() {
        401 => add_header("WWW-Authenticate"),
        409 | 429 | 503 => add_header("Retry-After"),
        _ => None,
    };
    json!({
        "description": "",
        "headers": headers,
        "content": { "application/problem+json": { "schema": reference("schemas", "Problem") } },
    })
}

fn success_headers(operation: &str, status: &str) -> Value {
    let mut names = match (operation.split('_').next().unwrap_or_default(), status) {
        ("create" | "rotate" | "edit", _) => vec!["Location", "Idempotent-Replayed"],
        ("delete", _) if operation != "delete_application" => vec!["Location"],
        ("list" | "search", _) => vec!["Link"],
        ("show", "202") => vec!["Retry-After"],
        ("follow", _) => vec!["Preference-Applied"],
        _ => Vec::new(),
    };
    let is_search = operation.starts_with("search_");
    if !is_search && (operation.ends_with("_chat") || operation.ends_with("_message")) {
        names.push("Preference-Applied");
        if matches!(status, "200" | "201" | "304") {
            names.push("ETag");
        }
    }
    let mut headers = common_headers();
    for name in names {
        object(&mut headers).insert(name.into(), reference("headers", name));
    }
    headers
}

fn common_headers() -> Value {
    let names = [
        "X-Request-Id",
        "traceparent",
        "RateLimit",
        "RateLimit-Policy",
    ];
    names
        .into_iter()
        .map(|name| (name.to_owned(), reference("headers", name)))
        .collect()
}

fn reference(kind: &str, name: &str) -> Value {
    json!({ "$ref": format!("#/components/{kind}/{name}") })
}

fn headers() -> Value {
    let described = [
        (
            "X-Request-Id",
            "The one of the request if it has 1 to 128 visible ASCII characters, otherwise a generated one.",
        ),
        (
            "traceparent",
            "W3C Trace Context: the request's trace, or a new one, with a span of the server.",
        ),
        (
            "RateLimit",
            "How many requests each rate limit still allows, if rate limits are enabled.",
        ),
        ("RateLimit-Policy", "The rate limits, if they are enabled."),
        ("Location", "The path of the object."),
        (
            "Idempotent-Replayed",
            "`true` if this repeats the first response to the same Idempotency-Key.",
        ),
        ("Link", "The next page, `rel=\"next\"`, if there is one."),
        ("Retry-After", "Seconds to wait."),
        ("Preference-Applied", "The preference that was applied."),
        (
            "ETag",
            "Identifies the state of the object, for If-Match and If-None-Match.",
        ),
        ("WWW-Authenticate", "The required kind of credential."),
    ];
    let header =
        |description: &str| json!({ "description": description, "schema": { "type": "string" } });
    described
        .into_iter()
        .map(|(name, description)| (name.to_owned(), header(description)))
        .collect()
}
