//! The current time, in the type that Kubernetes objects use.

use k8s_openapi::jiff::Timestamp;

pub(crate) fn now() -> Timestamp {
    Timestamp::from_millisecond(model::clock::now().get()).unwrap_or_default()
}
