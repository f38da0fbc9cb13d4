//! The OpenAPI document itself.

use crate::operations::{DOCUMENT, operations};
use crate::system::start_system;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use testkit::contract::Schema;

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

fn visit_objects(value: &Value, visit: &mut impl FnMut(&serde_json::Map<String, Value>)) {
    match value {
        Value::Object(fields) => {
            visit(fields);
            fields
                .values()
                .for_each(|field| visit_objects(field, visit));
        }
        Value::Array(items) => items.iter().for_each(|item| visit_objects(item, visit)),
        _ => {}
    }
}

#[tokio::test]
async fn the_document_is_served_and_is_openapi_3_1() {
    let served = start_system().await.get("/openapi.json").await.expect(200);
    assert_eq!(served.header("content-type"), "application/json");
    assert_eq!(served.body, *DOCUMENT);
    assert_eq!(served.body["openapi"], "3.1.0");
}

#[test]
fn the_document_describes_all_routes() {
    let described: BTreeSet<String> = operations().map(|operation| operation.route()).collect();
    let expected: BTreeSet<String> = [
        "POST /api/v1/applications",
        "GET /api/v1/applications",
        "GET /api/v1/applications/{token}",
        "PATCH /api/v1/applications/{token}",
        "DELETE /api/v1/applications/{token}",
        "PUT /api/v1/applications/{token}/quota",
        "PUT /api/v1/applications/{token}/rate_limit",
        "POST /api/v1/applications/{token}/keys",
        "GET /api/v1/applications/{token}/keys",
        "DELETE /api/v1/applications/{token}/keys/{key_id}",
        "POST /api/v1/applications/{token}/chats",
        "GET /api/v1/applications/{token}/chats",
        "GET /api/v1/applications/{token}/chats/{chat_number}",
        "PATCH /api/v1/applications/{token}/chats/{chat_number}",
        "DELETE /api/v1/applications/{token}/chats/{chat_number}",
        "GET /api/v1/applications/{token}/chats/{chat_number}/gaps",
        "POST /api/v1/applications/{token}/chats/{chat_number}/messages",
        "GET /api/v1/applications/{token}/chats/{chat_number}/messages",
        "GET /api/v1/applications/{token}/chats/{chat_number}/messages/search",
        "GET /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}",
        "PATCH /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}",
        "DELETE /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}",
        "GET /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}/status",
        "GET /api/v1/applications/{token}/messages/search",
        "GET /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}/reactions",
"PUT /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}/reactions/{emoji}",
"DELETE /api/v1/applications/{token}/chats/{chat_number}/messages/{message_number}/reactions/{emoji}",
"GET /api/v1/applications/{token}/events",
        "POST /api/v1/applications/{token}/tokens",
        "GET /api/v1/applications/{token}/users",
        "GET /api/v1/applications/{token}/users/{user}",
        "PUT /api/v1/applications/{token}/users/{user}",
        "GET /api/v1/applications/{token}/users/{user}/chats",
        "GET /api/v1/applications/{token}/users/{user}/chats/{chat_number}",
        "GET /api/v1/applications/{token}/users/{user}/unread",
        "PUT /api/v1/applications/{token}/chats/{chat_number}/read",
        "PUT /api/v1/applications/{token}/chats/{chat_number}/typing",
        "GET /api/v1/applications/{token}/chats/{chat_number}/members",
        "PUT /api/v1/applications/{token}/chats/{chat_number}/members/{user}",
        "DELETE /api/v1/applications/{token}/chats/{chat_number}/members/{user}",
        "POST /api/v1/applications/{token}/webhooks",
        "GET /api/v1/applications/{token}/webhooks",
        "GET /api/v1/applications/{token}/webhooks/{webhook_id}",
        "PATCH /api/v1/applications/{token}/webhooks/{webhook_id}",
        "DELETE /api/v1/applications/{token}/webhooks/{webhook_id}",
        "POST /api/v1/applications/{token}/webhooks/{webhook_id}/secret",
        "POST /api/v1/applications/{token}/webhooks/{webhook_id}/test",
        "PUT /api/v1/applications/{token}/retention",
"POST /api/v1/applications/{token}/chats/{chat_number}/files",
"GET /api/v1/applications/{token}/chats/{chat_number}/files/{file_id}",
"GET /api/v1/files/{file_id}",
"DELETE /api/v1/applications/{token}/users/{user}",
"GET /api/v1/applications/{token}/users/{user}/messages",
"GET /api/v1/applications/{token}/users/{user}/reactions",
"GET /api/v1/applications/{token}/users/{user}/erasure",
"POST /api/v1/messages",
        "GET /api/v1/messages",
        "GET /api/v1/chats",
    ]
    .map(String::from)
    .into();
    assert_eq!(described, expected);
}

#[test]
fn operation_ids_are_unique_and_every_path_parameter_is_described() {
    let mut ids = BTreeSet::new();
    for operation in operations() {
        let (route, description) = (operation.route(), operation.description);
        assert!(METHODS.contains(&operation.method.as_str()), "{route}");
        let id = description["operationId"].as_str().unwrap();
        assert!(ids.insert(id), "{route}");
        let parameters = description["parameters"].as_array().unwrap().iter();
        let in_path = parameters.filter(|parameter| parameter["in"] == "path");
        assert_eq!(in_path.count(), route.matches('{').count(), "{route}");
        assert!(description["summary"].is_string(), "{route}");
    }
}

#[test]
fn every_operation_describes_its_error_responses() {
    for operation in operations() {
        for status in ["400", "401", "403", "429", "500", "503", "504"] {
            let content = &operation.description["responses"][status]["content"];
            let schema = &content["application/problem+json"]["schema"]["$ref"];
            let route = operation.route();
            assert_eq!(schema, "#/components/schemas/Problem", "{route} {status}");
        }
    }
}

#[test]
fn only_responses_with_a_chat_a_message_or_a_file_have_an_etag() {
    let with_etag: BTreeSet<&str> = operations()
        .map(|operation| operation.description)
        .filter(|operation| {
            let mut responses = operation["responses"].as_object().unwrap().values();
            responses.any(|response| response["headers"].get("ETag").is_some())
        })
        .map(|operation| operation["operationId"].as_str().unwrap())
        .collect();
    let expected = [
        "create_addressed_message",
        "create_chat",
        "create_message",
        "download_file",
        "edit_chat",
        "edit_message",
        "show_chat",
        "show_message",
    ];
    assert_eq!(with_etag, BTreeSet::from(expected));
}

#[test]
fn every_reference_resolves() {
    visit_objects(&DOCUMENT, &mut |object| {
        if let Some(reference) = object.get("$ref").and_then(Value::as_str) {
            assert!(
                DOCUMENT
                    .pointer(reference.strip_prefix('#').unwrap())
                    .is_some(),
                "{reference}"
            );
        }
    });
}

#[test]
fn every_schema_is_closed_and_every_response_field_is_required() {
    for (name, schema) in DOCUMENT["components"]["schemas"].as_object().unwrap() {
        let Some(properties) = schema["properties"].as_object() else {
            continue;
        };
        assert_eq!(schema["additionalProperties"], false, "{name}");
        if !name.ends_with("Body") && name != "Problem" {
            let required = schema["required"].as_array().map_or(0, Vec::len);
            assert_eq!(required, properties.len(), "{name}: {schema}");
        }
    }
}

#[test]
fn the_schema_of_a_body_lists_its_required_fields() {
    let schemas = &DOCUMENT["components"]["schemas"];
    assert_eq!(schemas["ApplicationBody"]["required"], json!(["name"]));
    let addressed = json!(["application_token", "chat_number"]);
    assert_eq!(schemas["AddressedMessageBody"]["required"], addressed);
}

/// Generated clients take the first alternative whose required fields are present.
#[test]
fn the_alternatives_of_every_union_can_be_told_apart() {
    visit_objects(&DOCUMENT, &mut |union| {
        let Some(alternatives) = union
            .get("oneOf")
            .filter(|_| !union.contains_key("discriminator"))
        else {
            return;
        };
        let required = |alternative: &Value| {
            let schema = DOCUMENT.pointer(&alternative["$ref"].as_str()?[1..])?;
            schema["required"].as_array()
        };
        let objects: Vec<_> = alternatives
            .as_array()
            .unwrap()
            .iter()
            .filter_map(required)
            .collect();
        for (index, first) in objects.iter().enumerate() {
            let hides = |later: &&Vec<Value>| first.iter().all(|field| later.contains(field));
            assert!(!objects[index + 1..].iter().any(hides), "{alternatives}");
        }
    });
}

#[test]
fn every_body_has_an_example_and_every_example_matches_its_schema() {
    for (name, schema) in DOCUMENT["components"]["schemas"].as_object().unwrap() {
        match schema["examples"].get(0) {
            Some(example) => assert_eq!(Schema::new(&DOCUMENT, schema).faults(example), [""; 0]),
            None => assert!(!name.ends_with("Body"), "{name} has no example"),
        }
    }
}

#[tokio::test]
async fn swagger_ui_loads_nothing_from_other_servers() {
    let system = start_system().await;
    assert_eq!(
        system.get("/docs").await.expect(303).header("location"),
        "docs/"
    );
    let page = system.get("/docs/").await.expect(200);
    assert!(page.text.contains("swagger-ui"), "{page:?}");
    for external in ["http://", "https://", "//cdn"] {
        assert!(!page.text.contains(external), "{external} in {}", page.text);
    }
    let settings = system.get("/docs/swagger-initializer.js").await.expect(200);
    assert!(
        settings.text.contains("\"../openapi.json\""),
        "{settings:?}"
    );
    system
        .get("/docs/nothing.js")
        .await
        .expect_problem(404, "not-found");
}
