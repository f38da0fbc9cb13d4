//! The last look-up of each credential. The thousands of streams of an application share it when
//! they check their access.

use crate::error::HttpProblem;
use crate::recent::Recent;
use ops::{Caller, Credential};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Each look-up has the time at which it began.
#[derive(Default)]
pub(crate) struct RecentLookUps(Recent<(Instant, LookUp)>);

type LookUp = Arc<OnceCell<Result<Caller, HttpProblem>>>;

impl RecentLookUps {
    /// A look-up that has begun within `max_age`, or else an empty one.
    pub(crate) fn get(&self, token: &str, credential: Credential<'_>, max_age: Duration) -> LookUp {
        self.0.update((token, credential), |last| {
            last.take_if(|(began, _)| began.elapsed() >= max_age);
            let (_, look_up) = last.get_or_insert_with(|| (Instant::now(), LookUp::default()));
            look_up.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_checks_of_the_same_credential_at_nearly_the_same_time_share_a_look_up() {
        let (recent, second) = (RecentLookUps::default(), Duration::from_secs(1));
        let first = recent.get("a", Credential::Key("k"), second);
        let is_shared =
            |token, key| Arc::ptr_eq(&first, &recent.get(token, Credential::Key(key), second));
        assert!(is_shared("a", "k") && !is_shared("b", "k") && !is_shared("a", "other"));
        tokio::time::advance(second).await;
        assert!(!is_shared("a", "k"));
    }
}
