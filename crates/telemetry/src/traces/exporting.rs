//! Starts and ends tracing, and sets the sampling and the limits of the export.

use super::collector::Collector;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, Sampler, SdkTracer, SdkTracerProvider,
};
use std::sync::OnceLock;
use std::time::Duration;

/// How long ended spans wait, so that many are exported together.
const EXPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of ended spans that wait; more are dropped. About 2 MB.
const MAX_WAITING_SPANS: usize = 4_096;
const MAX_EXPORTED_SPANS: usize = 512;
/// The timeout of one export, including its retries. Spans that were not exported by then are
/// dropped.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for exporting the remaining spans when the program ends.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of links of a span, which is more than a batch has messages.
const MAX_LINKS: u32 = 1_000;

/// Set once, by `start`.
static TRACING: OnceLock<Tracing> = OnceLock::new();

struct Tracing {
    tracer: SdkTracer,
    provider: SdkTracerProvider,
}

/// Starts tracing in this process, as `service`, and exporting to `collector` in the background.
/// `sample` is the fraction (0 to 1) of requests to trace when their callers do not decide it. All
/// work that a traced request causes is traced too. Must be called inside a tokio runtime, which
/// sends the traces. Fails when the address or the certificates of the authority are not valid, or
/// when tracing was started before. An unavailable collector is not an error.
pub fn start(service: &'static str, collector: &Endpoint, sample: f64) -> Result<()> {
    let collector = Collector::new(collector)?;
    let exporter = SpanExporter::builder()
        .with_http()
        .with_protocol(Protocol::HttpBinary)
        .with_endpoint(collector.target())
        .with_timeout(EXPORT_TIMEOUT)
        .with_http_client(collector)
        .build()
        .map_err(Error::internal)?;
    let batches = BatchConfigBuilder::default()
        .with_max_queue_size(MAX_WAITING_SPANS)
        .with_max_export_batch_size(MAX_EXPORTED_SPANS)
        .with_scheduled_delay(EXPORT_INTERVAL)
        .build();
    let resource = Resource::builder()
        .with_service_name(service)
        .with_attributes([
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new(
                "service.instance.id",
                uuid::Uuid::from_bytes(model::clock::random_bytes()).to_string(),
            ),
        ])
        .build();
    let provider = SdkTracerProvider::builder()
        .with_sampler(sampler(sample))
        .with_max_links_per_span(MAX_LINKS)
        .with_resource(resource)
        .with_span_processor(
            BatchSpanProcessor::builder(exporter)
                .with_batch_config(batches)
                .build(),
        )
        .build();
    let tracer = provider.tracer("chat");
    TRACING
        .set(Tracing { tracer, provider })
        .map_err(|_| Error::internal("tracing was started before"))
}

/// Follows the decision of the caller. Without one, traces a random `sample` of all requests.
pub(super) fn sampler(sample: f64) -> Sampler {
    Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(sample)))
}

/// Exports the remaining spans and ends tracing. Returns after two seconds at the latest.
pub async fn flush() {
    let Some(Tracing { provider, .. }) = TRACING.get() else {
        return;
    };
    let ended = tokio::task::spawn_blocking(|| provider.shutdown_with_timeout(FLUSH_TIMEOUT));
    if let Ok(Err(error)) = ended.await {
        tracing::warn!(%error, "the last traces were not exported");
    }
}

/// `None` until `start`.
pub(super) fn tracer() -> Option<&'static SdkTracer> {
    TRACING.get().map(|tracing| &tracing.tracer)
}
