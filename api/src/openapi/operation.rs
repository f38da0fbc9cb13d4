//! Renders the operation of a route: what the attribute of its handler says, what its signature
//! says, and what all routes have in common.

use super::{object, reference};
use crate::description::{Credentials, RouteDescription};
use crate::routes::Route;
use serde_json::{Value, json};
use wire::ProblemType;

/// The problem types in the order in which they are listed, and whether every route has them.
const PROBLEM_TYPES: [(ProblemType, bool); 24] = [
    (ProblemType::InvalidRequest, true),
    (ProblemType::Unauthenticated, true),
    (ProblemType::Forbidden, true),
    (ProblemType::HeadTooLarge, true),
    (ProblemType::RateLimited, true),
    (ProblemType::MalformedBody, false),
    (ProblemType::BodyTimeout, false),
    (ProblemType::BodyTooLarge, false),
    (ProblemType::UnsupportedMediaType, false),
    (ProblemType::NotFound, false),
    (ProblemType::Gone, false),
    (ProblemType::NeverStored, false),
    (ProblemType::InFlight, false),
    (ProblemType::IdempotencyMismatch, false),
    (ProblemType::QuotaExceeded, false),
    (ProblemType::PreconditionFailed, false),
    (ProblemType::RangeNotSatisfiable, false),
    (ProblemType::NotYetStored, false),
    (ProblemType::Unroutable, false),
    (ProblemType::OutcomeUnknown, false),
    (ProblemType::Busy, true),
    (ProblemType::Unavailable, true),
    (ProblemType::Timeout, true),
    (ProblemType::Internal, true),
];
/// Those of every route that changes something.
const WRITE_PROBLEMS: [ProblemType; 2] = [ProblemType::Unroutable, ProblemType::OutcomeUnknown];
/// The middleware adds these to every response.
const COMMON_HEADERS: [&str; 4] = [
    "X-Request-Id",
    "traceparent",
    "RateLimit",
    "RateLimit-Policy",
];

/// The method of a route and its operation. PUT is left out where it is an alias of PATCH.
pub(super) fn of(route: &Route) -> (String, Value) {
    let mut by_method = serde_json::to_value(&route.operations).expect("an operation is JSON");
    let last = std::mem::take(object(&mut by_method))
        .into_iter()
        .next_back();
    let (method, mut operation) = last.expect("a route has a method");
    object(&mut operation).shift_insert(0, "tags".into(), json!([route.tag]));
    complete(&mut operation, &route.description);
    (method, operation)
}

fn complete(operation: &mut Value, route: &RouteDescription) {
    let credentials = route.credentials.expect("every route checks credentials");
    let in_query = route.query_parameters.iter().flatten();
    let parameters = route
        .path_parameters
        .iter()
        .chain(in_query)
        .chain(&route.headers);
    let parameters: Vec<Value> = parameters.cloned().collect();
    // The order has no meaning. It is kept so that the documents of two versions can be compared.
    let order = if parameters.len() > route.path_parameters.len() {
        ["parameters", "requestBody", "responses", "security"]
    } else if credentials == Credentials::UserToken {
        ["requestBody", "responses", "security", "parameters"]
    } else {
        ["requestBody", "responses", "parameters", "security"]
    };
    operation["parameters"] = parameters.into();
    operation["security"] = security(credentials);
    if let Some(body) = &route.body {
        let content = json!({ body.media_type: { "schema": reference("schemas", body.name) } });
        operation["requestBody"]["content"] = content;
        if body.is_required {
            operation["requestBody"]["required"] = true.into();
        }
    }
    complete_successes(&mut operation["responses"], route);
    add_problems(&mut operation["responses"], route);
    for name in order {
        if let Some(value) = object(operation).shift_remove(name) {
            operation[name] = value;
        }
    }
}

/// The empty requirement is that of a server without keys.
fn security(credentials: Credentials) -> Value {
    let schemes = [
        (Credentials::UserToken, "user_token"),
        (Credentials::ApplicationKey, "application_key"),
        (Credentials::AdminKey, "admin_key"),
    ];
    let accepted = schemes
        .into_iter()
        .filter(|(kind, _)| *kind <= credentials && credentials != Credentials::SignedUrl);
    let requirements = accepted.map(|(_, scheme)| json!({ scheme: [] }));
    requirements.chain([json!({})]).collect()
}

fn complete_successes(responses: &mut Value, route: &RouteDescription) {
    if let Some(name) = route.stream_schema {
        responses["200"]["content"]["text/event-stream"]["schema"] = reference("schemas", name);
    }
    let of_creates: [(_, &[u16]); 2] = [("Location", &[201]), ("Idempotent-Replayed", &[201])];
    for (status, response) in object(responses) {
        let status = status.parse().expect("a status is a number");
        let headers = of_creates.iter().chain(&route.response_headers);
        let headers = headers.filter(|(_, statuses)| statuses.contains(&status));
        response["headers"] = with_common_headers(headers.map(|(name, _)| *name));
    }
}

/// Adds a response for each status of a problem. Its description lists the problem types.
fn add_problems(responses: &mut Value, route: &RouteDescription) {
    let is_possible = |(problem_type, is_common): &(ProblemType, bool)| {
        *is_common
            || route.problem_types.contains(problem_type)
            || (!route.is_safe && WRITE_PROBLEMS.contains(problem_type))
    };
    for (problem_type, _) in PROBLEM_TYPES.into_iter().filter(is_possible) {
        let (status, slug) = (problem_type.status(), problem_type.slug());
        let response = &mut responses[status.as_str()];
        match response["description"].as_str() {
            Some(others) => response["description"] = format!("{others}, `{slug}`").into(),
            None => *response = problem_response(status.as_u16(), &format!("`{slug}`")),
        }
    }
}

fn problem_response(status: u16, description: &str) -> Value {
    let header = match status {
        401 => Some("WWW-Authenticate"),
        416 => Some("Content-Range"),
        409 | 429 | 503 => Some("Retry-After"),
        _ => None,
    };
    json!({
        "description": description,
        "headers": with_common_headers(header),
        "content": { "application/problem+json": { "schema": reference("schemas", "Problem") } },
    })
}

fn with_common_headers(names: impl IntoIterator<Item = &'static str>) -> Value {
    let names = COMMON_HEADERS.into_iter().chain(names);
    names
        .map(|name| (name, reference("headers", name)))
        .collect()
}

/// The headers that responses refer to.
pub(super) fn response_headers() -> Value {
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
        ("Accept-Ranges", "`bytes`."),
        (
            "Content-Range",
            "Which bytes these are, and the size of the file.",
        ),
        (
            "Content-Disposition",
            "Whether a browser shows or saves the file, and its name.",
        ),
        (
            "Content-Security-Policy",
            "Keeps a browser from running the file.",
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
