//! Permits for responses that take long: streams of events, and polls that wait for one.
//!
//! They do not count as requests in progress, nor as connections, but have a pool of their own.

use crate::error::HttpProblem;
use crate::state::{ApiState, STREAMS_PER_USER};
use admission::Permit;
use model::clock;
use model::error::Error;
use process::{Connection, StreamInProgress};
use std::sync::Arc;
use std::time::Duration;
use telemetry::metrics;
use wire::ProblemType;

/// When a server stops, about this many clients return in each second.
const RETURNING_PER_S: usize = 100;
const LONGEST_PAUSE_S: usize = 10;
const HEAD_BYTES_PER_STREAM: usize = 8 * 1024;
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Released when it is dropped.
pub(crate) struct StreamPermit {
    _permit: Permit,
    _connection: Option<StreamInProgress>,
}

impl StreamPermit {
    /// Fails if the user, the application or the process has too many open streams. A connection
    /// keeps the memory of its request's head, so a large one counts several times.
    pub(crate) fn acquire(
        api: &ApiState,
        connection: Option<&Arc<Connection>>,
        head_bytes: usize,
    ) -> Result<Self, HttpProblem> {
        let weight = head_bytes / HEAD_BYTES_PER_STREAM + 1;
        let permit = api.pools.streams.try_acquire(weight).map_err(refusal)?;
        metrics::stream_opened();
        Ok(Self {
            _permit: permit,
            _connection: connection.map(Connection::begin_stream),
        })
    }
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        metrics::stream_closed();
    }
}

/// Waits for the caller's turn to send events. One event can wake thousands of streams, and all
/// other requests would wait until they have written it.
pub(crate) async fn wait_for_turn(api: &ApiState) {
    // After the timeout it sends without a turn.
    let _permit = api.pools.deliveries.acquire(DELIVERY_TIMEOUT).await;
    // Otherwise no two would ever have a permit at the same time.
    tokio::task::yield_now().await;
}

fn refusal(error: Error) -> HttpProblem {
    let (problem_type, why) = match error {
        Error::ShareExceeded(_) => (
            ProblemType::RateLimited,
            format!(
                "too many open streams: a user can have {STREAMS_PER_USER}, fewer with large headers, and an application has a share of the server's; close some"
            ),
        ),
        Error::Busy(_) => (
            ProblemType::Busy,
            "too many streams are open; try again".to_owned(),
        ),
        other => return other.into(),
    };
    let problem = HttpProblem::new(
        problem_type,
        format!("{why}, or poll without 'Prefer: wait'"),
    );
    // Not all of them return at the same time.
    problem.retry_after_s(random_pause_s(LONGEST_PAUSE_S))
}

/// After how many seconds a client returns whose stream ends because the server stops.
pub(crate) fn reconnect_pause_s(api: &ApiState) -> u64 {
    random_pause_s(api.pools.streams.in_use() / RETURNING_PER_S)
}

/// From 1 second to the longest pause, which is limited to 10.
fn random_pause_s(longest: usize) -> u64 {
    clock::random_u64() % longest.clamp(1, LONGEST_PAUSE_S) as u64 + 1
}
