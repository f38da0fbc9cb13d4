//! Lets a flood wait behind itself: what an application sends beyond a fair rate goes to the queue
//! for bulk work, which workers take in turn with the other one.

use model::AppId;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(1);
/// Encoded commands of one application in one window: about 250 short messages.
const APPLICATION_BYTES: usize = 96 << 10;

/// Counts what this process has published in the current window.
#[derive(Default)]
pub(super) struct PublishRate(Mutex<Window>);

#[derive(Default)]
struct Window {
    end: Option<Instant>,
    bytes: HashMap<AppId, usize>,
}

impl PublishRate {
    /// Counts a command, and returns whether it is beyond the rate.
    pub(super) fn is_bulk(&self, app: AppId, bytes: usize, now: Instant) -> bool {
        let mut window = self.0.lock();
        if window.end.is_none_or(|end| now >= end) {
            window.end = Some(now + WINDOW);
            window.bytes.clear();
        }
        let sent = window.bytes.entry(app).or_default();
        let is_bulk = *sent >= APPLICATION_BYTES;
        *sent += bytes;
        is_bulk
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_application_has_its_own_rate_in_each_window() {
        let (rate, now) = (PublishRate::default(), Instant::now());
        let is_bulk = |app, now| rate.is_bulk(AppId::from_stored(app), APPLICATION_BYTES, now);
        let in_order = [(1, now), (1, now), (2, now), (1, now + WINDOW)];
        assert_eq!(
            in_order.map(|(app, now)| is_bulk(app, now)),
            [false, true, false, false]
        );
    }
}
