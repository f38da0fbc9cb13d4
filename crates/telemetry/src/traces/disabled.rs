//! Replaces `recorded` in programs that were built without the feature `otlp`: nothing is traced.

use model::AppId;
use model::command::Queue;
use model::endpoint::Endpoint;
use model::error::{Error, Result};

/// Has no values, because no span is recorded.
pub(super) enum RecordedSpan {}

impl RecordedSpan {
    pub(super) fn traceparent(&self) -> String {
        match *self {}
    }

    pub(super) fn trace_id(&self) -> String {
        match *self {}
    }

    pub(super) fn answered(&mut self, _status: u16, _app: Option<AppId>) {
        match *self {}
    }

    pub(super) fn failed(&mut self, _error: &'static str) {
        match *self {}
    }
}

/// Always fails; see `BUILT_IN`.
pub fn start(_service: &'static str, _collector: &Endpoint, _sample: f64) -> Result<()> {
    Err(Error::internal("this program was built without traces"))
}

/// There is nothing to export.
pub async fn flush() {}

pub(super) fn start_request(
    _method: &str,
    _route: &str,
    _caller: Option<&str>,
) -> Option<RecordedSpan> {
    None
}

pub(super) fn start_publish(_queue: Queue, _parent: &str) -> Option<RecordedSpan> {
    None
}

pub(super) fn start_batch<'a>(
    _queue: Queue,
    _messages: usize,
    _parents: impl Iterator<Item = &'a str>,
) -> Option<RecordedSpan> {
    None
}
