//! Limits the time of a job of upkeep, so that it delays no other one. The next pass continues it.

use model::error::Result;
use std::time::{Duration, Instant};

/// Repeats `step` until it returns `None` or `budget` is used up. Returns the sum of its rows.
pub(crate) async fn repeat_within<F>(budget: Duration, step: impl Fn() -> F) -> Result<u64>
where
    F: Future<Output = Result<Option<u32>>>,
{
    let (started, mut total) = (Instant::now(), 0);
    while let Some(rows) = step().await? {
        total += u64::from(rows);
        if started.elapsed() >= budget {
            break;
        }
    }
    Ok(total)
}

/// For a step that returns 0 when no work is left.
pub(crate) async fn none_if_zero(rows: impl Future<Output = Result<u32>>) -> Result<Option<u32>> {
    Ok(Some(rows.await?).filter(|rows| *rows > 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_job_stops_after_the_step_that_uses_up_its_budget() {
        let rows = repeat_within(Duration::ZERO, || async { Ok(Some(7)) }).await;
        assert_eq!(rows.unwrap(), 7);
    }
}
