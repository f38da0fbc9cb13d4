//! Traces: the work that a request causes, from its arrival to the batches of the workers, as
//! OpenTelemetry spans.
//!
//! There are three kinds of spans, created by hand where work passes from one program to another: a
//! request, a publish and a batch. Whether to trace is decided once, for the request: the work that
//! an untraced request causes is not traced either. Attributes are numbers or come from small sets.
//! They never contain a token, a key, text that a user wrote, or a path, which contains the token.
//! Log lines do not become part of traces.
//!
//! Without the feature `otlp`, and until `start` is called, nothing is traced and a span costs
//! nothing.

#[cfg(feature = "otlp")]
mod collector;
#[cfg(feature = "otlp")]
mod exporting;
#[cfg(feature = "otlp")]
mod recorded;
#[cfg(feature = "otlp")]
use recorded as spans;
#[cfg(not(feature = "otlp"))]
mod disabled;
#[cfg(not(feature = "otlp"))]
use disabled as spans;

pub use spans::{flush, start};

use model::AppId;
use model::command::{Origin, Queue};
use model::error::Error;
use spans::RecordedSpan;

/// Whether this program can trace.
pub const BUILT_IN: bool = cfg!(feature = "otlp");

/// A piece of work, traced or not. It ends when it is dropped.
#[must_use = "it ends when it is dropped"]
pub struct Span(Option<RecordedSpan>);

/// Starts the span of a request that has just arrived. `caller` is the valid `traceparent` that
/// came with the request, if any: it decides whether the request is traced. Without it, a random
/// sample is traced. `route` is a template.
pub fn request(method: &str, route: &str, caller: Option<&str>) -> Span {
    Span(spans::start_request(method, route, caller))
}

/// Starts the span of a publish and names it in `origin`, because the worker that takes the command
/// out of the queue continues from this span. If the request is not traced, the command contains no
/// `traceparent`.
pub fn publish(queue: Queue, origin: &mut Origin) -> Span {
    let Some(parent) = sampled_traceparent(origin) else {
        origin.traceparent = None;
        return Span(None);
    };
    let span = Span(spans::start_publish(queue, parent));
    if let Some(traceparent) = span.traceparent() {
        origin.traceparent = Some(traceparent);
    }
    span
}

/// Starts the span of a batch that a worker processes. The span is linked to every message of the
/// batch that is traced. If these messages all belong to one trace, so does the span; otherwise it
/// starts a trace of its own.
pub fn batch<'a>(queue: Queue, messages: usize, origins: impl Iterator<Item = &'a Origin>) -> Span {
    let mut parents = origins.filter_map(sampled_traceparent).peekable();
    match parents.peek() {
        None => Span(None),
        Some(_) => Span(spans::start_batch(queue, messages, parents)),
    }
}

/// The `traceparent` of a command if its trace is sampled, as the lowest bit of the flags
/// indicates.
fn sampled_traceparent(origin: &Origin) -> Option<&str> {
    let traceparent = origin.traceparent.as_deref()?;
    let flags = traceparent.split('-').nth(3)?;
    let flags = u8::from_str_radix(flags, 16).ok()?;
    (flags & 1 == 1).then_some(traceparent)
}

impl Span {
    /// The `traceparent` (W3C Trace Context) to send with the requests and commands that this work
    /// causes; `None` when the span is not traced.
    pub fn traceparent(&self) -> Option<String> {
        self.0.as_ref().map(RecordedSpan::traceparent)
    }

    /// The id of the trace, as 32 hexadecimal digits; `None` when the span is not traced.
    pub fn trace_id(&self) -> Option<String> {
        self.0.as_ref().map(RecordedSpan::trace_id)
    }

    /// Adds the status of the response and the application to the span of a request.
    pub fn answered(&mut self, status: u16, app: Option<AppId>) {
        if let Some(span) = &mut self.0 {
            span.answered(status, app);
        }
    }

    /// Ends the span of a publish or a batch, with its error if it failed.
    pub fn ended(mut self, error: Option<&Error>) {
        if let (Some(span), Some(error)) = (&mut self.0, error) {
            span.failed(error.kind());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_flags(flags: &str) -> String {
        format!("00-{}-{}-{flags}", "ab".repeat(16), "cd".repeat(8))
    }

    #[test]
    fn only_a_sampled_traceparent_becomes_a_parent() {
        let is_sampled = |traceparent: Option<&str>| {
            sampled_traceparent(&Origin {
                traceparent: traceparent.map(str::to_owned),
                ..Origin::default()
            })
            .is_some()
        };
        assert!(is_sampled(Some(&with_flags("01"))) && is_sampled(Some(&with_flags("03"))));
        assert!(!is_sampled(Some(&with_flags("00"))) && !is_sampled(Some(&with_flags("02"))));
        assert!(
            !is_sampled(None) && !is_sampled(Some("01")) && !is_sampled(Some(&with_flags("x1")))
        );
    }

    #[test]
    fn a_command_contains_a_traceparent_only_if_its_request_is_traced() {
        for (flags, is_traced) in [("00", false), ("01", true)] {
            let traceparent = Some(with_flags(flags));
            let mut origin = Origin {
                traceparent: traceparent.clone(),
                ..Origin::default()
            };
            publish(Queue::Messages, &mut origin).ended(None);
            assert_eq!(origin.traceparent, traceparent.filter(|_| is_traced));
        }
    }
}
