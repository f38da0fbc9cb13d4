//! What the signature of a handler says about its route.
//!
//! Each argument and the return type implement `Describe`, so a handler cannot read a parameter, a
//! header or a credential that the OpenAPI document lacks. `openapi` renders the result.

use axum::extract::State;
use axum::response::Response;
use http::Uri;
use serde_json::{Value, json};
use utoipa::openapi::{RefOr, Schema};
use wire::ProblemType;

/// The statuses of all responses that are not errors.
pub(crate) const ANY_SUCCESS: &[u16] = &[200, 201, 202, 204, 304];

#[derive(Default)]
pub(crate) struct RouteDescription {
    /// Whether the method is GET.
    pub(crate) is_safe: bool,
    pub(crate) credentials: Option<Credentials>,
    /// What the last number in the path identifies: "chat" or "message".
    pub(crate) object: &'static str,
    pub(crate) path_parameters: Vec<Value>,
    /// `None` if no extractor checks the query string.
    pub(crate) query_parameters: Option<Vec<Value>>,
    pub(crate) headers: Vec<Value>,
    pub(crate) body: Option<BodyDescription>,
    /// The name of the schema of each event, if the response can be a stream of events.
    pub(crate) stream_schema: Option<&'static str>,
    /// Each header with the statuses of the responses that can have it.
    pub(crate) response_headers: Vec<(&'static str, &'static [u16])>,
    /// In addition to those that every route can respond with.
    pub(crate) problem_types: Vec<ProblemType>,
}

/// Who may call a route. Each variant includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Credentials {
    AdminKey,
    ApplicationKey,
    UserToken,
    /// Everyone who has the URL.
    SignedUrl,
}

pub(crate) struct BodyDescription {
    pub(crate) name: &'static str,
    pub(crate) media_type: &'static str,
    pub(crate) schema: RefOr<Schema>,
    pub(crate) is_required: bool,
}

impl RouteDescription {
    /// If several extractors check the credentials, the strictest one counts.
    pub(crate) fn accept(&mut self, credentials: Credentials) {
        self.credentials = self.credentials.into_iter().chain([credentials]).min();
    }

    pub(crate) fn add_path_parameter(&mut self, name: &str, about: &str, schema: Value) {
        self.path_parameters.push(json!({
            "name": name, "in": "path", "required": true, "description": about, "schema": schema,
        }));
    }

    /// Adds an optional header of the request. Without a pattern, it can be any text.
    pub(crate) fn add_header(&mut self, name: &str, about: &str, pattern: Option<&str>) {
        let schema = match pattern {
            Some(pattern) => json!({ "type": "string", "pattern": pattern }),
            None => json!({ "type": ["string", "null"] }),
        };
        self.headers.push(json!({
            "name": name, "in": "header", "description": about, "required": false, "schema": schema,
        }));
    }

    pub(crate) fn add_response_header(&mut self, name: &'static str, statuses: &'static [u16]) {
        self.response_headers.push((name, statuses));
    }

    pub(crate) fn add_problems(&mut self, problem_types: &[ProblemType]) {
        self.problem_types.extend(problem_types);
    }
}

/// An argument or the return type of a handler.
pub(crate) trait Describe {
    /// Adds what this type reads from the request, or writes to the response.
    fn describe(_: &mut RouteDescription) {}
}

impl<S> Describe for State<S> {}
impl Describe for Uri {}
impl Describe for Response {}

impl<T: Describe, E> Describe for Result<T, E> {
    fn describe(route: &mut RouteDescription) {
        T::describe(route);
    }
}

impl<A: Describe, B: Describe> Describe for (A, B) {
    fn describe(route: &mut RouteDescription) {
        A::describe(route);
        B::describe(route);
    }
}

/// A handler whose arguments and return type all implement `Describe`.
pub(crate) trait DescribedHandler<Arguments> {
    fn describe(&self, route: &mut RouteDescription);
}

/// Implements `DescribedHandler` for functions with up to this many arguments.
macro_rules! impl_described_handler {
    () => {};
    ($first:ident $(, $rest:ident)*) => {
        impl<Handler, Call, $first, $($rest),*> DescribedHandler<($first, $($rest),*)> for Handler
        where
            Handler: FnOnce($first, $($rest),*) -> Call,
            Call: Future<Output: Describe>,
            $first: Describe,
            $($rest: Describe),*
        {
            fn describe(&self, route: &mut RouteDescription) {
                $first::describe(route);
                $($rest::describe(route);)*
                <Call::Output as Describe>::describe(route);
            }
        }
        impl_described_handler!($($rest),*);
    };
}

impl_described_handler!(A, B, C, D, E, F, G, H);
