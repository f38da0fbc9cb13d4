//! Decides what follows a request to a webhook. Pure: the time and the random delay are arguments.

use crate::live::PageSize;
use model::{EventId, Millis, WebhookState};
use ports::WebhookFailure;

/// The pauses after consecutive failures. The last one repeats.
const PAUSES_S: [u32; 6] = [5, 30, 2 * 60, 10 * 60, 30 * 60, 60 * 60];
/// A webhook that has failed for 5 days is disabled. Changes stay in the log for 7 days, so none is
/// lost if it is enabled within two more.
const MAX_FAILING_MS: i64 = 5 * 24 * 60 * 60 * 1_000;

/// The size of the first attempt. Express accepts bodies of 100 kB by default
/// (<https://expressjs.com/en/resources/middleware/body-parser.html#limit>).
const FULL_PAGE: PageSize = PageSize {
    events: 100,
    bytes: 96_000,
};

/// Each failure halves the next request, down to one event: it may have been too large for the
/// receiver, or have taken it too long.
pub(super) fn page_size(state: &WebhookState) -> PageSize {
    let halved = |full: usize| full.checked_shr(state.failures).unwrap_or(0).max(1);
    PageSize {
        events: halved(FULL_PAGE.events),
        bytes: halved(FULL_PAGE.bytes),
    }
}

/// The state after the receiver has accepted everything up to the change `last`, or a test.
pub(super) fn after_success(state: &WebhookState, last: EventId, now: Millis) -> WebhookState {
    WebhookState {
        last,
        sent_through: state.sent_through,
        enabled: state.enabled,
        test_requested: false,
        failures: 0,
        failing_since: None,
        next_attempt_at: now,
        last_success_at: Some(now),
        last_error: None,
    }
}

/// The state after a failure. `delay_percent` (0 to 10) lengthens the pause, so that not all
/// webhooks of a receiver are retried at the same time.
pub(super) fn after_failure(
    state: &WebhookState,
    failure: &WebhookFailure,
    now: Millis,
    delay_percent: i64,
) -> WebhookState {
    let [.., longest] = PAUSES_S;
    let pause = PAUSES_S.get(state.failures as usize).copied();
    let requested = failure.retry_after_s.unwrap_or(0).min(longest);
    let pause_s = i64::from(pause.unwrap_or(longest).max(requested));
    let failing_since = state.failing_since.map_or(now, |since| since.min(now));
    let has_failed_too_long = now.get() - failing_since.get() >= MAX_FAILING_MS;
    let enabled = state.enabled && !failure.is_gone && !has_failed_too_long;
    let disabled = if enabled {
        ""
    } else {
        "; the webhook was disabled"
    };
    WebhookState {
        last: state.last,
        sent_through: state.sent_through,
        enabled,
        // Events would wait until a test succeeds.
        test_requested: false,
        failures: state.failures.saturating_add(1),
        failing_since: Some(failing_since),
        next_attempt_at: now.plus(pause_s * (1_000 + 10 * delay_percent)),
        last_success_at: state.last_success_at,
        last_error: Some(format!("{}{disabled}", failure.error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = Millis::new(1_700_000_000_000);
    const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

    fn state(failures: u32, failing_for_ms: i64) -> WebhookState {
        WebhookState {
            last: EventId {
                position: 7,
                mark: 1,
            },
            sent_through: 0,
            enabled: true,
            test_requested: true,
            failures,
            failing_since: (failures > 0).then(|| NOW.plus(-failing_for_ms)),
            next_attempt_at: NOW,
            last_success_at: Some(NOW.plus(-9 * DAY_MS)),
            last_error: None,
        }
    }

    fn failure(retry_after_s: Option<u32>, is_gone: bool) -> WebhookFailure {
        WebhookFailure {
            error: "it failed".to_owned(),
            retry_after_s,
            is_gone,
            is_too_large: false,
        }
    }

    #[test]
    fn the_pause_grows_with_each_failure_and_is_at_least_what_the_receiver_asks_for() {
        for (failures, retry_after_s, delay_percent, pause_ms) in [
            (0, None, 0, 5_000),
            (1, None, 0, 30_000),
            (2, None, 0, 120_000),
            (3, None, 0, 600_000),
            (4, None, 0, 1_800_000),
            (5, None, 0, 3_600_000),
            (99, None, 0, 3_600_000),
            (0, None, 10, 5_500),
            (5, None, 10, 3_960_000),
            (0, Some(1), 0, 5_000),
            (0, Some(60), 0, 60_000),
            (5, Some(60), 0, 3_600_000),
            (0, Some(1_000_000), 0, 3_600_000),
        ] {
            let failure = failure(retry_after_s, false);
            let next = after_failure(&state(failures, 1), &failure, NOW, delay_percent);
            let case = (failures, retry_after_s, delay_percent);
            assert_eq!(next.next_attempt_at, NOW.plus(pause_ms), "{case:?}");
            assert_eq!(next.failures, failures + 1);
        }
    }

    #[test]
    fn a_webhook_is_disabled_when_it_is_gone_or_has_failed_for_five_days() {
        for (failures, failing_for_ms, is_gone, enabled) in [
            (0, 0, false, true),
            (200, 5 * DAY_MS - 1, false, true),
            (200, 5 * DAY_MS, false, false),
            (0, 0, true, false),
        ] {
            let before = state(failures, failing_for_ms);
            let next = after_failure(&before, &failure(None, is_gone), NOW, 0);
            assert_eq!(next.enabled, enabled, "{failing_for_ms} {is_gone}");
            assert_eq!(next.failing_since, Some(NOW.plus(-failing_for_ms)));
            assert_eq!((next.last, next.test_requested), (before.last, false));
        }
    }

    #[test]
    fn each_failure_halves_the_next_request() {
        let sizes = [0, 1, 7, 200].map(|failures| page_size(&state(failures, 0)));
        let expected = [(100, 96_000), (50, 48_000), (1, 750), (1, 1)];
        assert_eq!(sizes.map(|size| (size.events, size.bytes)), expected);
    }

    #[test]
    fn a_success_ends_the_failures() {
        let last = EventId {
            position: 9,
            mark: 2,
        };
        let expected = WebhookState {
            last,
            test_requested: false,
            last_success_at: Some(NOW),
            ..state(0, 0)
        };
        assert_eq!(after_success(&state(3, DAY_MS), last, NOW), expected);
    }
}
