//! Checks responses against the OpenAPI document that the system itself serves, as strictly as the
//! document allows: a status, a header or a field that it does not describe is a fault, and so is
//! an error that is not problem details (RFC 9457).

use crate::response::Response;
use jsonschema::Validator;
use reqwest::Method;
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

const BASE: &str = "/api/v1";
const PROBLEM: &str = "application/problem+json";
/// Standard headers, which the document does not have to describe, like those of CORS.
const STANDARD_HEADERS: [&str; 8] = [
    "allow",
    "cache-control",
    "connection",
    "content-length",
    "content-type",
    "date",
    "vary",
    "x-content-type-options",
];

/// All responses that the document describes, by path, method and status.
pub struct Contract {
    routes: Vec<Route>,
    problem: Arc<Schema>,
    /// A path below this prefix is checked like the path without it.
    prefix: &'static str,
}

/// A schema that can refer to the components of the document.
pub struct Schema(Validator);

struct Route {
    template: String,
    operations: HashMap<Method, HashMap<u16, ResponseSchema>>,
}

/// A response as the document describes it.
struct ResponseSchema {
    headers: HashSet<String>,
    /// The schema of the body, by media type. Empty: the response has no body.
    bodies: HashMap<String, Arc<Schema>>,
}

impl Contract {
    /// Panics if the document is invalid.
    pub fn new(document: &Value) -> Self {
        let mut schemas = Schemas {
            document,
            compiled: HashMap::new(),
        };
        let problem = schemas.compile(&json!({ "$ref": "#/components/schemas/Problem" }));
        let routes = object(&document["paths"])
            .iter()
            .map(|(template, operations)| {
                let described = object(operations).iter();
                let described = described.map(|(method, operation)| (method_of(method), operation));
                // PUT is an alias of PATCH.
                let put = operations.get("patch").map(|patch| (Method::PUT, patch));
                let operations = described.chain(put);
                Route {
                    template: template.clone(),
                    operations: operations
                        .map(|(method, operation)| (method, schemas.responses(operation)))
                        .collect(),
                }
            })
            .collect();
        Self {
            routes,
            problem,
            prefix: "",
        }
    }

    /// The contract of a system that also serves everything below this path.
    pub fn with_prefix(self, prefix: &'static str) -> Self {
        Self { prefix, ..self }
    }

    /// Every method of every path in the document, and PUT beside each PATCH.
    pub fn operations(&self) -> Vec<(Method, &str)> {
        let mut operations: Vec<(Method, &str)> = self
            .routes
            .iter()
            .flat_map(|route| {
                let methods = route.operations.keys().cloned();
                methods.map(|method| (method, route.template.as_str()))
            })
            .collect();
        operations.sort_by_key(|(method, template)| (template.to_owned(), method.to_string()));
        operations
    }

    /// All deviations of the response from the document. Empty for a correct response.
    pub fn faults(&self, method: &Method, path: &str, response: &Response) -> Vec<String> {
        let mut faults = Vec::new();
        for name in ["x-request-id", "traceparent"] {
            if response.header(name).is_empty() {
                faults.push(format!("the header {name} is missing"));
            }
        }
        if response.header("x-content-type-options") != "nosniff" {
            faults.push("the header x-content-type-options is not nosniff".to_owned());
        }
        if response.status >= 400 {
            self.problem_faults(method, response, &mut faults);
        }
        let path = path.strip_prefix(self.prefix).unwrap_or(path);
        let operations = self.route_of(path).map(|route| &route.operations);
        match operations.map(|operations| operations.get(method)) {
            Some(Some(responses)) => {
                described_faults(responses, &without_alias(path, response), &mut faults);
            }
            Some(None) if method == Method::HEAD && response.text.is_empty() => {}
            Some(None) if method == Method::OPTIONS && matches!(response.status, 200 | 204) => {}
            Some(None) if response.status == 405 && !response.header("allow").is_empty() => {}
            Some(None) => {
                faults.push("the method is not described, but was not refused with 405".to_owned())
            }
            // The limits of the rate and of concurrent requests apply to every path.
            None if matches!(response.status, 404 | 429 | 503) || is_documentation(path) => {}
            None => {
                faults.push("the path is not described, but was not refused with 404".to_owned())
            }
        }
        faults
    }

    fn problem_faults(&self, method: &Method, response: &Response, faults: &mut Vec<String>) {
        if response.header("content-type") != PROBLEM {
            faults.push(format!(
                "the media type of an error is {}",
                response.header("content-type")
            ));
        }
        if method == Method::HEAD {
            return;
        }
        faults.extend(self.problem.faults(&response.body));
        if response.body["status"] != response.status {
            faults.push("the status in the body differs from the status code".to_owned());
        }
        if response.body["instance"] != response.header("x-request-id") {
            faults.push("the instance is not the request id".to_owned());
        }
        if response.body["detail"] == "" {
            faults.push("the detail is empty".to_owned());
        }
        let can_be_retried = matches!(response.status, 409 | 429 | 503);
        if can_be_retried && response.header("retry-after").is_empty() {
            faults.push("the header retry-after is missing".to_owned());
        }
    }

    /// The route of a path, with or without `/api/v1`, and with `/apps` or `/applications`. A
    /// literal segment is a better match than a parameter.
    fn route_of(&self, path: &str) -> Option<&Route> {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let is_search = query
            .split('&')
            .any(|pair| pair.starts_with("query=") || pair.starts_with("q="));
        if is_search && path.contains("/chats/") && path.ends_with("/messages") {
            return self.route_of(&format!("{path}/search"));
        }
        let path = path.strip_suffix('/').unwrap_or(path);
        let rest = path.strip_prefix(BASE).unwrap_or(path);
        let renamed = rest
            .strip_prefix("/apps")
            .filter(|after| after.is_empty() || after.starts_with('/'))
            .map(|after| format!("/applications{after}"));
        let path = format!("{BASE}{}", renamed.as_deref().unwrap_or(rest));
        let segments: Vec<&str> = path.split('/').collect();
        self.routes
            .iter()
            .filter(|route| matches_template(&route.template, &segments))
            .min_by_key(|route| route.template.matches('{').count())
    }
}

/// Whether the path is one of the web page, of Swagger UI, or that of the document.
fn is_documentation(path: &str) -> bool {
    matches!(path, "/" | "/openapi.json") || path.starts_with("/web/") || path.starts_with("/docs")
}

/// Under `/apps`, the response to a create has its number under a second name.
fn without_alias<'a>(path: &str, response: &'a Response) -> Cow<'a, Response> {
    let mut response = Cow::Borrowed(response);
    let alias = if path.contains("/messages") {
        "message_number"
    } else {
        "chat_number"
    };
    if response.status == 201
        && path.contains("/apps/")
        && let Some(fields) = response.to_mut().body.as_object_mut()
    {
        fields.remove(alias);
    }
    response
}

fn matches_template(template: &str, segments: &[&str]) -> bool {
    let expected: Vec<&str> = template.split('/').collect();
    let matches = |(expected, segment): (&&str, &&str)| {
        expected == segment || (expected.starts_with('{') && !segment.is_empty())
    };
    expected.len() == segments.len() && expected.iter().zip(segments).all(matches)
}

fn described_faults(
    responses: &HashMap<u16, ResponseSchema>,
    response: &Response,
    faults: &mut Vec<String>,
) {
    let Some(described) = responses.get(&response.status) else {
        faults.push(format!("the status {} is not described", response.status));
        return;
    };
    for name in response.headers.keys() {
        let name = name.as_str();
        let is_standard = STANDARD_HEADERS.contains(&name) || name.starts_with("access-control-");
        if !is_standard && !described.headers.contains(name) {
            faults.push(format!("the header {name} is not described"));
        }
    }
    if response.status == 201 && response.header("location").is_empty() {
        faults.push("the header location is missing".to_owned());
    }
    if described.bodies.is_empty() {
        if !response.text.is_empty() {
            faults.push("no body is described, but the response has one".to_owned());
        }
        return;
    }
    let media_type = response.header("content-type");
    let range = format!("{}/*", media_type.split('/').next().unwrap_or_default());
    match described
        .bodies
        .get(media_type)
        .or(described.bodies.get(&range))
    {
        Some(_) if !response.bytes.is_empty() => {}
        Some(schema) => faults.extend(schema.faults(&response.body)),

        None => faults.push(format!("{media_type:?} is not a described media type")),
    }
}

/// All deviations of the body of a request to a webhook from the document.
pub fn webhook_faults(document: &Value, body: &Value) -> Vec<String> {
    let described =
        &document["webhooks"]["events"]["post"]["requestBody"]["content"]["application/json"];
    Schema::new(document, &described["schema"]).faults(body)
}

impl Schema {
    /// Panics if the schema is invalid.
    pub fn new(document: &Value, schema: &Value) -> Self {
        let mut schema = schema.clone();
        schema["components"] = document["components"].clone();
        let options = jsonschema::options().should_validate_formats(true);
        let compiled = options.build(&schema);
        Self(compiled.expect("the document's schemas are JSON Schema 2020-12"))
    }

    /// All deviations of the value from this schema.
    pub fn faults(&self, value: &Value) -> Vec<String> {
        if self.0.is_valid(value) {
            return Vec::new();
        }
        let errors = self.0.iter_errors(value);
        errors
            .map(|error| format!("{error} at {}", error.instance_path()))
            .collect()
    }
}

/// Compiles each schema once, because most responses share their schema with others.
struct Schemas<'a> {
    document: &'a Value,
    compiled: HashMap<String, Arc<Schema>>,
}

impl Schemas<'_> {
    fn responses(&mut self, operation: &Value) -> HashMap<u16, ResponseSchema> {
        object(&operation["responses"])
            .iter()
            .map(|(status, response)| {
                let status = status.parse().expect("a described status is a number");
                (status, self.described(response))
            })
            .collect()
    }

    fn described(&mut self, response: &Value) -> ResponseSchema {
        let empty = Map::new();
        let headers = response["headers"].as_object().unwrap_or(&empty);
        let bodies = response["content"].as_object().unwrap_or(&empty);
        ResponseSchema {
            headers: headers.keys().map(|name| name.to_lowercase()).collect(),
            bodies: bodies
                .iter()
                .map(|(media, content)| (media.clone(), self.compile(&content["schema"])))
                .collect(),
        }
    }

    fn compile(&mut self, schema: &Value) -> Arc<Schema> {
        let compiled = self.compiled.entry(schema.to_string());
        let compile = || Arc::new(Schema::new(self.document, schema));
        compiled.or_insert_with(compile).clone()
    }
}

fn object(value: &Value) -> &Map<String, Value> {
    value
        .as_object()
        .expect("this value of an OpenAPI document is an object")
}

fn method_of(name: &str) -> Method {
    Method::from_bytes(name.to_uppercase().as_bytes()).expect("the key is an HTTP method")
}
