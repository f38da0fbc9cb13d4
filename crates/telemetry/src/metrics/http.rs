//! Metrics of HTTP requests.

use super::time::DURATION_BUCKETS;
use crate::declare::{Label, UNKNOWN_VALUES, counters, histograms};
use crate::declare_metrics;
use prometheus::{HistogramVec, IntCounterVec};

const METHOD: Label = ("method", UNKNOWN_VALUES);
const ROUTE: Label = ("route", UNKNOWN_VALUES);

declare_metrics!(
    static REQUESTS: IntCounterVec = counters(
        "chat_http_requests_total",
        "Requests. Status 499: the connection ended before the response.",
        &[METHOD, ROUTE, ("status", UNKNOWN_VALUES)],
    );
    static DURATION: HistogramVec = histograms(
        "chat_http_request_duration_seconds",
        "Time until the response headers are sent, or until the connection ends before.",
        &[METHOD, ROUTE],
        DURATION_BUCKETS,
    );
);

/// One request that has ended. `route` is the template that matched, not the path that was sent.
pub fn http_request(method: &str, route: &str, status: u16, seconds: f64) {
    let method = known_method(method).unwrap_or("other");
    let mut digits = [0; 3];
    let status = status_text(status, &mut digits);
    REQUESTS.with_label_values(&[method, route, status]).inc();
    DURATION
        .with_label_values(&[method, route])
        .observe(seconds);
}

/// Clients can send any word as a method, so only the standard methods become labels.
pub(crate) fn known_method(method: &str) -> Option<&'static str> {
    const KNOWN: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
    KNOWN.into_iter().find(|known| *known == method)
}

/// Formats the status without an allocation, because this runs for every request.
fn status_text(status: u16, digits: &mut [u8; 3]) -> &str {
    const ASCII: [u8; 10] = *b"0123456789";
    let place = |divisor: u16| ASCII[usize::from(status / divisor % 10)];
    *digits = [place(100), place(10), place(1)];
    std::str::from_utf8(digits).expect("digits are ASCII")
}
