//! Tests of the contents of spans and of the traces they belong to, without a collector.

use super::*;
use crate::traces::exporting::sampler;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SdkTracerProvider, SpanData, SpanExporter};
use std::sync::{Arc, Mutex};

const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
const OTHER_TRACE: &str = "1af7651916cd43dd8448eb211c80319c";

/// An exporter that keeps ended spans in memory.
#[derive(Clone, Debug, Default)]
struct MemoryExporter(Arc<Mutex<Vec<SpanData>>>);

impl SpanExporter for MemoryExporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        self.0.lock().unwrap().extend(batch);
        Ok(())
    }
}

struct Traced {
    tracer: SdkTracer,
    exporter: MemoryExporter,
}

fn sampling(sample: f64) -> Traced {
    let exporter = MemoryExporter::default();
    let provider = SdkTracerProvider::builder()
        .with_sampler(sampler(sample))
        .with_simple_exporter(exporter.clone())
        .build();
    Traced {
        tracer: provider.tracer("test"),
        exporter,
    }
}

impl Traced {
    fn request(&self, caller: Option<&str>) -> Option<RecordedSpan> {
        let (method, route) = (Some("POST"), "/chats/{chat}");
        let work = Work::Request { method, route };
        start_span(&self.tracer, work, caller.and_then(remote_span), Vec::new())
    }

    fn batch(&self, links: &[SpanContext]) -> SpanData {
        let (queue, messages) = (Queue::Messages, 7);
        let work = Work::Batch { queue, messages };
        drop(start_batch_span(&self.tracer, work, links.to_vec()));
        self.last()
    }

    fn last(&self) -> SpanData {
        let mut spans = self.exporter.0.lock().unwrap();
        spans.pop().expect("a span has ended")
    }
}

fn traceparent(trace: &str, span: u64, flags: &str) -> String {
    format!("00-{trace}-{span:016x}-{flags}")
}

fn value(span: &SpanData, name: &str) -> String {
    let found = span.attributes.iter().find(|one| one.key.as_str() == name);
    found.map_or(String::new(), |one| one.value.to_string())
}

#[test]
fn a_request_is_traced_if_its_caller_decided_so_or_else_at_random() {
    let (yes, no) = (traceparent(TRACE, 7, "01"), traceparent(TRACE, 7, "00"));
    for (sample, caller, traced) in [
        (0.0, Some(&yes), true),
        (1.0, Some(&no), false),
        (0.0, None, false),
        (1.0, None, true),
    ] {
        let request = sampling(sample).request(caller.map(String::as_str));
        assert_eq!(request.is_some(), traced, "{sample} {caller:?}");
    }
}

#[test]
fn a_request_continues_the_trace_of_its_caller_with_a_span_of_its_own() {
    let traced = sampling(0.0);
    let request = traced.request(Some(&traceparent(TRACE, 7, "01"))).unwrap();
    let sent = request.traceparent();
    assert_eq!(request.trace_id(), TRACE);
    drop(request);
    let span = traced.last();
    assert_eq!(
        sent,
        format!("00-{TRACE}-{}-01", span.span_context.span_id())
    );
    assert_eq!(span.parent_span_id.to_string(), format!("{:016x}", 7));
    assert_eq!(
        (span.name, span.span_kind),
        ("POST /chats/{chat}".into(), SpanKind::Server)
    );
}

#[test]
fn only_a_server_error_marks_a_span_as_failed() {
    for (status, error) in [(201, ""), (404, ""), (503, "503")] {
        let traced = sampling(1.0);
        let mut request = traced.request(None).unwrap();
        request.answered(status, Some(AppId::from_stored(9)));
        drop(request);
        let span = traced.last();
        assert_eq!(
            value(&span, "http.response.status_code"),
            status.to_string()
        );
        assert_eq!(value(&span, "app.id"), "9");
        assert_eq!(value(&span, "error.type"), error);
        assert_eq!(span.status == Status::Unset, error.is_empty());
    }
}

#[test]
fn a_batch_joins_the_trace_of_its_messages_only_if_they_share_one() {
    let traced = sampling(1.0);
    let of = |trace, span| remote_span(&traceparent(trace, span, "01")).unwrap();
    let (first, second, other) = (of(TRACE, 1), of(TRACE, 2), of(OTHER_TRACE, 3));
    let links = |span: &SpanData| -> Vec<SpanContext> {
        span.links
            .iter()
            .map(|link| link.span_context.clone())
            .collect()
    };

    let of_one = [first.clone(), second];
    let span = traced.batch(&of_one);
    assert_eq!(links(&span), of_one);
    assert_eq!(span.span_context.trace_id(), first.trace_id());
    assert_eq!(span.parent_span_id, first.span_id());
    assert_eq!(value(&span, "messaging.batch.message_count"), "7");

    let of_two = [first.clone(), other.clone()];
    let span = traced.batch(&of_two);
    assert_eq!(links(&span), of_two);
    assert!(
        ![&first, &other]
            .map(SpanContext::trace_id)
            .contains(&span.span_context.trace_id())
    );
}

#[test]
fn an_invalid_traceparent_is_ignored() {
    for text in ["", "00-x-y-01", &traceparent(&"0".repeat(32), 1, "01")] {
        assert_eq!(remote_span(text), None, "{text:?}");
    }
}
