//! What a program measures about itself: metrics for Prometheus, and traces for OpenTelemetry.

pub mod declare;
pub mod metrics;
pub mod traces;
