//! Checks a response against the OpenAPI document, as strictly as the document allows.

use crate::system::Response;
use http::Method;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex};

pub(crate) static DOCUMENT: LazyLock<Value> = LazyLock::new(api::document);
static VALIDATORS: LazyLock<Mutex<HashMap<String, Arc<jsonschema::Validator>>>> =
    LazyLock::new(Mutex::default);

/// Headers of HTTP itself, which no operation needs to describe.
const PLAIN_HEADERS: [&str; 6] = [
    "allow",
    "cache-control",
    "content-length",
    "content-type",
    "vary",
    "x-content-type-options",
];

pub(crate) fn check(method: &Method, path: &str, response: &Response) {
    for name in ["x-request-id", "traceparent"] {
        assert!(
            response.headers.contains_key(name),
            "{method} {path}: no {name}"
        );
    }
    assert_eq!(
        response.header("x-content-type-options"),
        "nosniff",
        "{method} {path}"
    );
    if response.status >= 400 {
        check_problem(method, path, response);
    }
    let Some(operations) = operations_at(path) else {
        return check_unknown_path(path, response);
    };
    let method_name = method.as_str().to_ascii_lowercase();
    let patch = operations.get("patch").filter(|_| method == Method::PUT);
    match operations.get(&method_name).or(patch) {
        Some(operation) => check_operation(&format!("{method} {path}"), operation, response),
        None if method == Method::HEAD => assert_eq!(response.text, "", "HEAD has no body"),
        None if method == Method::OPTIONS => {
            assert!(matches!(response.status, 200 | 204), "{response:?}")
        }
        None => {
            assert_eq!(
                response.status, 405,
                "{method} {path} is not described: {response:?}"
            );
            assert_ne!(
                response.header("allow"),
                "",
                "{method} {path}: 405 without Allow"
            );
        }
    }
}

/// The operations that the document describes for this path, or for the one of which it is an alias.
fn operations_at(path: &str) -> Option<&'static Value> {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let is_search = query
        .split('&')
        .any(|pair| pair.starts_with("query=") || pair.starts_with("q="));
    if is_search && path.contains("/chats/") && path.ends_with("/messages") {
        return operations_at(&format!("{path}/search"));
    }
    let path = path.strip_suffix('/').unwrap_or(path);
    let rest = path.strip_prefix("/api/v1").unwrap_or(path);
    let rest = match rest.strip_prefix("/apps") {
        Some(after) if after.is_empty() || after.starts_with('/') => {
            format!("/applications{after}")
        }
        _ => rest.to_owned(),
    };
    let parts: Vec<&str> = rest.split('/').collect();
    let templates = DOCUMENT["paths"].as_object().unwrap().iter();
    // A literal part is a better match than a parameter.
    let matching = templates.filter_map(|(template, operations)| {
        let pieces: Vec<&str> = template
            .strip_prefix("/api/v1")
            .unwrap()
            .split('/')
            .collect();
        let matches = pieces.len() == parts.len()
            && pieces
                .iter()
                .zip(&parts)
                .all(|(piece, part)| piece == part || (piece.starts_with('{') && !part.is_empty()));
        matches.then(|| {
            (
                pieces.iter().filter(|piece| piece.starts_with('{')).count(),
                operations,
            )
        })
    });
    matching
        .min_by_key(|(parameters, _)| *parameters)
        .map(|(_, operations)| operations)
}

fn check_unknown_path(path: &str, response: &Response) {
    let is_for_people = path == "/" || path.starts_with("/web/") || path.starts_with("/docs");
    if !is_for_people && path != "/openapi.json" {
        assert!(
            response.status >= 400,
            "{path} is served and not described: {response:?}"
        );
    }
}

fn check_problem(method: &Method, path: &str, response: &Response) {
    assert_eq!(
        response.header("content-type"),
        "application/problem+json",
        "{method} {path}: {response:?}"
    );
    if method == Method::HEAD {
        return;
    }
    validate(
        &json!({ "$ref": "#/components/schemas/Problem" }),
        &response.body,
    );
    assert_eq!(response.body["status"], response.status, "{method} {path}");
    assert_eq!(
        response.body["instance"],
        response.header("x-request-id"),
        "{method} {path}"
    );
    assert_ne!(response.body["detail"], "", "{method} {path}");
}

fn check_operation(request: &str, operation: &Value, response: &Response) {
    let expected = &operation["responses"][response.status.to_string()];
    assert!(
        expected.is_object(),
        "{request}: status is not described: {response:?}"
    );
    for name in response.headers.keys().map(http::HeaderName::as_str) {
        let described = expected["headers"].as_object().is_some_and(|headers| {
            headers
                .keys()
                .any(|header| header.eq_ignore_ascii_case(name))
        });
        let is_cors = name.starts_with("access-control-");
        assert!(
            described || is_cors || PLAIN_HEADERS.contains(&name),
            "{request}: {name} is not described: {response:?}"
        );
    }
    let Some(content) = expected["content"].as_object() else {
        assert_eq!(response.text, "", "{request}: a body that is not described");
        return;
    };
    let media = response.header("content-type");
    let schema = content
        .get(media)
        .unwrap_or_else(|| panic!("{request}: {media} is not described: {response:?}"));
    let mut body = response.body.clone();
    if response.status == 201 && request.contains("/apps/") {
        let alias = if request.contains("/messages") {
            "message_number"
        } else {
            "chat_number"
        };
        body.as_object_mut().unwrap().remove(alias);
    }
    validate(&schema["schema"], &body);
    if response.status == 201 {
        assert!(
            response.headers.contains_key("location"),
            "{request}: {response:?}"
        );
    }
    if matches!(response.status, 409 | 429 | 503) {
        assert!(
            response.headers.contains_key("retry-after"),
            "{request}: {response:?}"
        );
    }
}

pub(crate) fn validate(schema: &Value, body: &Value) {
    let validator = {
        let mut validators = VALIDATORS.lock().unwrap();
        let compile = || {
            let mut document = schema.clone();
            document["components"] = DOCUMENT["components"].clone();
            Arc::new(
                jsonschema::options()
                    .should_validate_formats(true)
                    .build(&document)
                    .unwrap(),
            )
        };
        Arc::clone(validators.entry(schema.to_string()).or_insert_with(compile))
    };
    let errors: Vec<String> = validator
        .iter_errors(body)
        .map(|error| error.to_string())
        .collect();
    assert!(errors.is_empty(), "{schema}: {errors:?} in {body}");
}
