//! The header `Prefer`, with which a client waits for a result.

use crate::description::{ANY_SUCCESS, RouteDescription};
use axum::response::Response;
use http::{HeaderMap, HeaderValue};
use model::error::Result as ChatResult;
use ops::MaybeStored;
use std::time::Duration;
use tokio::time::Instant;

/// `Prefer: wait=N` (RFC 7240, 4.3): how long the response may be delayed, at most 10 seconds.
#[derive(Clone, Copy)]
pub(crate) struct WaitPreference {
    /// `None` if the client did not send the preference.
    seconds: Option<u64>,
    received_at: Instant,
}

const PREFER: &str = "Prefer";
pub(super) const MAX_WAIT_S: u64 = 10;
/// How the OpenAPI document says it.
pub(crate) const WAIT: &str = "wait up to N (at most 10) seconds";

impl WaitPreference {
    /// An invalid preference is ignored, as RFC 7240 requires.
    pub(crate) fn of(headers: &HeaderMap) -> Self {
        let values = headers
            .get_all(PREFER)
            .iter()
            .filter_map(|value| value.to_str().ok());
        let mut preferences = values
            .flat_map(|value| value.split([',', ';']))
            .map(str::trim);
        let seconds = preferences.find_map(|preference| {
            let (name, value) = preference.split_once('=')?;
            let value = value.trim().trim_matches('"');
            name.trim()
                .eq_ignore_ascii_case("wait")
                .then(|| value.parse::<u64>().ok())
                .flatten()
        });
        Self {
            seconds: seconds.map(|seconds| seconds.min(MAX_WAIT_S)),
            received_at: Instant::now(),
        }
    }

    /// `effect` says what the preference does.
    pub(crate) fn describe(route: &mut RouteDescription, effect: &str) {
        route.add_header(PREFER, &format!("`wait=N`: {effect}."), None);
        route.add_response_header("Preference-Applied", ANY_SUCCESS);
    }

    /// For a request that waits unless the client has sent a preference.
    pub(crate) fn or_longest(self) -> Self {
        Self {
            seconds: self.seconds.or(Some(MAX_WAIT_S)),
            ..self
        }
    }

    /// How much longer the response may be delayed. `None` if the client did not send the
    /// preference.
    pub(crate) fn time_left(self) -> Option<Duration> {
        let wait = Duration::from_secs(self.seconds?);
        Some(wait.saturating_sub(self.received_at.elapsed()))
    }

    /// After a create was accepted: the object as soon as it is stored. `None` if the client does
    /// not wait for it, or not long enough. `read` waits as long as it is told.
    pub(crate) async fn for_created<T, F>(self, read: impl FnOnce(Duration) -> F) -> Option<T>
    where
        F: Future<Output = ChatResult<MaybeStored<T>>>,
    {
        match read(self.time_left()?).await {
            Ok(MaybeStored::Stored(object)) => Some(object),
            // The create remains accepted, so this is no error.
            Ok(MaybeStored::Processing) | Err(_) => None,
        }
    }

    /// Adds `Preference-Applied`, if the client sent the preference.
    pub(crate) fn add_to(self, mut response: Response) -> Response {
        if let Some(seconds) = self.seconds {
            let applied = HeaderValue::try_from(format!("wait={seconds}"));
            let applied = applied.expect("a number is visible ASCII");
            response.headers_mut().insert("preference-applied", applied);
        }
        response
    }
}
