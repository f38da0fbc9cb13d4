//! Metrics of the process itself: its version and its readiness.

use crate::declare::{UNKNOWN_VALUES, gauges};
use crate::declare_metrics;
use prometheus::IntGaugeVec;

const VERSION: &str = env!("CARGO_PKG_VERSION");

declare_metrics!(
    static BUILD_INFO: IntGaugeVec = {
        let info = gauges(
            "chat_build_info",
            "1, labelled with the version.",
            &[("version", &[VERSION])],
        );
        info.with_label_values(&[VERSION]).set(1);
        info
    };
    static READY: IntGaugeVec = gauges(
        "chat_ready",
        "1 while this part of the process is ready.",
        &[("part", UNKNOWN_VALUES)],
    );
);

/// Whether a part of the process is ready, as in the response of `/readyz`.
pub fn component_ready(component: &'static str, ready: bool) {
    READY.with_label_values(&[component]).set(i64::from(ready));
}
