//! The OpenAPI document itself.

use crate::contract::{self, DOCUMENT};
use crate::system::{Response, start_system};
use http::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const METHODS: [&str; 5] = ["get", "post", "put", "patch", "delete"];

fn operations() -> impl Iterator<Item = (&'static str, &'static str, &'static Value)> {
    DOCUMENT["paths"]
        .as_object()
        .unwrap()
        .iter()
        .flat_map(|(path, methods)| {
            let methods = methods.as_object().unwrap().iter();
            methods.map(move |(method, operation)| (path.as_str(), method.as_str(), operation))
        })
}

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
    let described: BTreeSet<String> = operations()
        .map(|(path, method, _)| format!("{} {path}", method.to_uppercase()))
        .collect();
    let expected: BTreeSet<String> = [
        "POST /api/v1/applications",
        "GET /api/v1/applications",
        "GET /api/v1/applications/{token}",
        "PATCH /api/v1/applications/{token}",
        "DELETE /api/v1/applications/{token}",
        "PUT /api/v1/applications/{token}/quota",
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
        "GET /api/v1/applications/{token}/events",
        "POST /api/v1/applications/{token}/tokens",
        "GET /api/v1/applications/{token}/users/{user}/chats",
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
    for (path, method, operation) in operations() {
        assert!(METHODS.contains(&method), "{method}");
        assert!(
            ids.insert(operation["operationId"].as_str().unwrap()),
            "{operation}"
        );
        let parameters = operation["parameters"].as_array().unwrap();
        let in_path = parameters
            .iter()
            .filter(|parameter| parameter["in"] == "path")
            .count();
        assert_eq!(in_path, path.matches('{').count(), "{method} {path}");
        assert!(operation["summary"].is_string(), "{method} {path}");
    }
}

#[test]
fn every_operation_describes_its_error_responses() {
    for (path, method, operation) in operations() {
        let responses = operation["responses"].as_object().unwrap();
        for status in ["400", "401", "403", "429", "500", "503", "504"] {
            let media = &responses[status]["content"]["application/problem+json"];
            assert_eq!(
                media["schema"]["$ref"], "#/components/schemas/Problem",
                "{method} {path} {status}"
            );
        }
    }
}

#[test]
fn only_responses_with_a_chat_or_message_have_an_etag() {
    let with_etag: BTreeSet<&str> = operations()
        .filter(|(_, _, operation)| {
            let mut responses = operation["responses"].as_object().unwrap().values();
            responses.any(|response| response["headers"].get("ETag").is_some())
        })
        .map(|(_, _, operation)| operation["operationId"].as_str().unwrap())
        .collect();
    let expected = [
        "create_addressed_message",
        "create_chat",
        "create_message",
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
            Some(example) => contract::validate(schema, example),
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

/// All other tests rely on this check.
#[tokio::test]
async fn the_check_detects_responses_that_deviate_from_the_document() {
    let system = start_system().await;
    let path = system.create_application().await;
    let check = async |corrupt: &dyn Fn(&mut Response)| {
        let mut response = system.get(&path).await;
        corrupt(&mut response);
        let check = || contract::check(&Method::GET, &path, &response);
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(check)).is_ok()
    };
    let value = |text: &'static str| http::HeaderValue::from_static(text);
    assert!(check(&|_| {}).await);
    assert!(!check(&|response| response.status = 206).await);
    assert!(!check(&|response| response.status = 404).await);
    assert!(!check(&|response| response.body["extra"] = json!(1)).await);
    assert!(!check(&|response| response.body["name"] = json!(null)).await);
    assert!(!check(&|response| response.body["created_at"] = json!("today")).await);
    assert!(
        !check(&|response| drop(response.body.as_object_mut().unwrap().remove("chats_count")))
            .await
    );
    assert!(!check(&|response| drop(response.headers.insert("x-more", value("1")))).await);
    assert!(
        !check(&|response| drop(response.headers.insert("content-type", value("text/plain"))))
            .await
    );
    assert!(!check(&|response| drop(response.headers.remove("x-request-id"))).await);
}
