//! Polls for a state that the system reaches by itself, up to a deadline, instead of sleeping for a
//! fixed time.

use std::fmt::Debug;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The shortest and the longest pause between two polls. Within these bounds, the pause is
/// `PAUSE_FACTOR` times as long as the last poll took, so that polling uses little CPU time: a
/// kubectl takes 100 ms.
const PAUSE: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));
const PAUSE_FACTOR: u32 = 9;

/// Calls `poll` until `condition` accepts the value, and returns it. Panics with the last value
/// after `timeout`.
#[track_caller]
pub fn eventually<T: Debug, F: Future<Output = T>>(
    timeout: Duration,
    poll: impl FnMut() -> F,
    condition: impl Fn(&T) -> bool,
) -> impl Future<Output = T> {
    let caller = std::panic::Location::caller();
    async move {
        match poll_until(timeout, poll, condition).await {
            Ok(value) => value,
            Err(value) => panic!("{caller}: not within {timeout:?}, the last value was {value:?}"),
        }
    }
}

/// Like `eventually`, but after `timeout` it returns the last value as an error.
pub async fn poll_until<T, F: Future<Output = T>>(
    timeout: Duration,
    mut poll: impl FnMut() -> F,
    condition: impl Fn(&T) -> bool,
) -> Result<T, T> {
    let deadline = Instant::now() + timeout;
    loop {
        let start = Instant::now();
        let value = poll().await;
        if condition(&value) {
            return Ok(value);
        }
        if Instant::now() >= deadline {
            return Err(value);
        }
        sleep((start.elapsed() * PAUSE_FACTOR).clamp(PAUSE.0, PAUSE.1)).await;
    }
}
