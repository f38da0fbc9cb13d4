//! Spans as OpenTelemetry records them. Names and attributes follow its semantic conventions for
//! HTTP servers and for messaging (batches:
//! <https://opentelemetry.io/docs/specs/semconv/messaging/messaging-spans/>). `url.path` is left
//! out, because it contains the token.

pub use super::exporting::{flush, start};

use super::exporting::tracer;
use crate::metrics::known_method;
use model::AppId;
use model::command::Queue;
use opentelemetry::propagation::TextMapPropagator;
use opentelemetry::trace::{
    Link, Span as _, SpanBuilder, SpanContext, SpanKind, Status, TraceContextExt, Tracer as _,
};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{SdkTracer, Span};
use std::collections::HashMap;

/// The work that a span describes.
#[derive(Clone, Copy, Debug)]
enum Work<'a> {
    Request {
        /// `None` for a method that is not a standard one.
        method: Option<&'static str>,
        route: &'a str,
    },
    Publish {
        queue: Queue,
    },
    Batch {
        queue: Queue,
        messages: usize,
    },
}

/// A span that will be exported.
pub(super) struct RecordedSpan(Span);

impl RecordedSpan {
    pub(super) fn traceparent(&self) -> String {
        let context = self.0.span_context();
        let (trace, span) = (context.trace_id(), context.span_id());
        format!("00-{trace}-{span}-{:02x}", context.trace_flags())
    }

    pub(super) fn trace_id(&self) -> String {
        self.0.span_context().trace_id().to_string()
    }

    pub(super) fn answered(&mut self, status: u16, app: Option<AppId>) {
        let code = KeyValue::new("http.response.status_code", i64::from(status));
        self.0.set_attribute(code);
        if let Some(app) = app {
            self.0.set_attribute(KeyValue::new("app.id", app.get()));
        }
        if status >= 500 {
            self.fail(status.to_string());
        }
    }

    pub(super) fn failed(&mut self, error: &'static str) {
        self.fail(error);
    }

    fn fail(&mut self, error: impl Into<opentelemetry::Value>) {
        self.0.set_attribute(KeyValue::new("error.type", error));
        // No description: it could contain text from other systems, and `error.type` says enough.
        self.0.set_status(Status::error(""));
    }
}

pub(super) fn start_request(
    method: &str,
    route: &str,
    caller: Option<&str>,
) -> Option<RecordedSpan> {
    let tracer = tracer()?;
    let method = known_method(method);
    let work = Work::Request { method, route };
    start_span(tracer, work, caller.and_then(remote_span), Vec::new())
}

pub(super) fn start_publish(queue: Queue, parent: &str) -> Option<RecordedSpan> {
    let tracer = tracer()?;
    start_span(
        tracer,
        Work::Publish { queue },
        Some(remote_span(parent)?),
        Vec::new(),
    )
}

pub(super) fn start_batch<'a>(
    queue: Queue,
    messages: usize,
    parents: impl Iterator<Item = &'a str>,
) -> Option<RecordedSpan> {
    let tracer = tracer()?;
    let work = Work::Batch { queue, messages };
    start_batch_span(tracer, work, parents.filter_map(remote_span).collect())
}

fn start_batch_span(
    tracer: &SdkTracer,
    work: Work<'_>,
    links: Vec<SpanContext>,
) -> Option<RecordedSpan> {
    start_span(tracer, work, common_parent(&links).cloned(), links)
}

/// The parent span of a batch; `None` when its messages belong to several traces.
fn common_parent(links: &[SpanContext]) -> Option<&SpanContext> {
    let (first, others) = links.split_first()?;
    let same = |other: &SpanContext| other.trace_id() == first.trace_id();
    others.iter().all(same).then_some(first)
}

/// The span of another program that `traceparent` names; `None` when it is not valid.
fn remote_span(traceparent: &str) -> Option<SpanContext> {
    let carrier = HashMap::from([("traceparent".to_owned(), traceparent.to_owned())]);
    let context = TraceContextPropagator::new().extract_with_context(&Context::new(), &carrier);
    let span = context.span();
    let span = span.span_context();
    span.is_valid().then(|| span.clone())
}

/// Starts a span; `None` when it is not traced. Name and attributes are set last, and only for
/// traced spans, because most requests are not traced.
fn start_span(
    tracer: &SdkTracer,
    work: Work<'_>,
    parent: Option<SpanContext>,
    links: Vec<SpanContext>,
) -> Option<RecordedSpan> {
    let context = match parent {
        Some(parent) => Context::new().with_remote_span_context(parent),
        None => Context::new(),
    };
    let builder = SpanBuilder::from_name("")
        .with_kind(kind(work))
        .with_links(links.into_iter().map(Link::with_context).collect());
    let mut span = tracer.build_with_context(builder, &context);
    span.is_recording().then(|| {
        span.update_name(name(work));
        span.set_attributes(attributes(work));
        RecordedSpan(span)
    })
}

fn kind(work: Work<'_>) -> SpanKind {
    match work {
        Work::Request { .. } => SpanKind::Server,
        Work::Publish { .. } => SpanKind::Producer,
        Work::Batch { .. } => SpanKind::Consumer,
    }
}

fn name(work: Work<'_>) -> String {
    match work {
        Work::Request { method, route } => format!("{} {route}", method.unwrap_or("HTTP")),
        Work::Publish { queue } => format!("publish {}", queue.name()),
        Work::Batch { queue, .. } => format!("process {}", queue.name()),
    }
}

fn attributes(work: Work<'_>) -> Vec<KeyValue> {
    let messaging = |operation, kind, queue: Queue| {
        vec![
            KeyValue::new("messaging.system", "rabbitmq"),
            KeyValue::new("messaging.operation.name", operation),
            KeyValue::new("messaging.operation.type", kind),
            KeyValue::new("messaging.destination.name", queue.name()),
        ]
    };
    match work {
        Work::Request { method, route } => vec![
            KeyValue::new("http.request.method", method.unwrap_or("_OTHER")),
            KeyValue::new("http.route", route.to_owned()),
        ],
        Work::Publish { queue } => messaging("publish", "send", queue),
        Work::Batch { queue, messages } => {
            let mut all = messaging("process", "process", queue);
            let messages = i64::try_from(messages).unwrap_or(i64::MAX);
            all.push(KeyValue::new("messaging.batch.message_count", messages));
            all
        }
    }
}

#[cfg(test)]
mod tests;
