//! Finds numbers that were assigned but never stored, and records them in the gap ledger with a
//! cause. Nothing else adds gaps to that ledger.
//!
//! A missing number may belong to a command that is still in a queue. So a pass first marks the
//! last assigned number of a scope. A later pass explains the numbers up to that mark, once workers
//! have received everything that was accepted up to a grace period after it. A worker may still
//! hold such a create. It is then `late`, and is stored under a new number.
//!
//! A pass looks at the scopes that have new rows. A lost number at the end of a scope adds no row,
//! so each pass also sweeps one page of all scopes.

use crate::budget::repeat_within;
use crate::counts::KEEP_KEYS_MS;
use model::command::Command;
use model::error::Result;
use model::{Gap, GapCause, Millis, Number, Scope};
use ports::retry::retry;
use ports::{Explanation, Numbers, Subscriber, Upkeep, Watermark};
use std::time::{Duration, Instant};
use telemetry::metrics;

/// How long a command may take to be stored. Only after that time does a missing number count as a
/// gap.
pub const GRACE_MS: i64 = 10 * 60 * 1_000;
/// A mark that is older is overdue. Passes may be scheduled as rarely as once a day, and each one
/// explains what the previous one has marked.
const OVERDUE_MS: i64 = 26 * 60 * 60 * 1_000;
const SCOPES_PER_PAGE: u32 = 500;
/// About how many gaps are recorded in one transaction.
const GAPS_PER_TRANSACTION: usize = 1_000;
const NUMBERS_PER_PAGE: u32 = 10_000;
/// How many scopes and how many gaps a pass looks at, although they have not changed.
pub const SWEPT_ROWS: u32 = 5_000;

/// Flags a create as late once half of the grace period has passed. The other half is left for its
/// transaction, and for clocks that differ.
pub fn flag_if_late(command: &mut Command, now: Millis) {
    if let Command::CreateMessage(create) = command {
        create.late |= create.accepted_at.plus(GRACE_MS / 2) < now;
    }
}

/// Runs one pass; returns how many numbers were recorded as gaps. Explaining and marking each stop
/// after `budget`, and the next pass continues them.
pub async fn run_pass(
    ledger: &dyn Upkeep,
    numbers: &dyn Numbers,
    subscriber: &dyn Subscriber,
    now: Millis,
    budget: Duration,
) -> Result<u64> {
    let explained = explain_marked(ledger, subscriber, now, budget).await?;
    repeat_within(budget, || mark_changed_scopes(ledger, numbers, now)).await?;
    let idle = retry(|| ledger.sweep(SWEPT_ROWS)).await?;
    let last = last_assigned(numbers, &idle).await?.into_iter().zip(&idle);
    let unexplained = last.filter(|((_, last), watermark)| *last > watermark.explained);
    let seen: Vec<_> = unexplained.map(|(seen, _)| seen).collect();
    retry(|| ledger.set_marks(&seen, now)).await?;
    retry(|| ledger.trim_gaps(SWEPT_ROWS, now.plus(-KEEP_KEYS_MS))).await?;
    Ok(explained)
}

/// Explains the numbers up to each mark that is old enough, the oldest first. An application with
/// dead letters is left out, because they may be sent again.
async fn explain_marked(
    ledger: &dyn Upkeep,
    subscriber: &dyn Subscriber,
    now: Millis,
    budget: Duration,
) -> Result<u64> {
    // Without such a mark, the broker is not asked.
    if ledger
        .marked(now.plus(-GRACE_MS), None, 1)
        .await?
        .is_empty()
    {
        return Ok(0);
    }
    let backlog = subscriber.backlog().await?;
    let through = backlog
        .oldest_accepted_at
        .unwrap_or(now)
        .min(now)
        .plus(-GRACE_MS);
    let mut explanations = Explanations::for_ledger(ledger);
    let (mut after, mut started) = (None, None);
    while started.is_none_or(|started: Instant| started.elapsed() < budget) {
        let scopes = ledger
            .marked(through, after.as_ref(), SCOPES_PER_PAGE)
            .await?;
        let Some(last) = scopes.last() else { break };
        after = Some(*last);
        for watermark in &scopes {
            if let Some((seen, _)) = watermark.seen
                && !backlog
                    .apps_with_dead_letters
                    .contains(&watermark.scope.app())
            {
                // Those that are left out must not use up the budget of each pass.
                started.get_or_insert_with(Instant::now);
                explain(&mut explanations, watermark, seen, false, now).await?;
            }
        }
        explanations.write().await?;
    }
    Ok(explanations.numbers)
}

/// Marks one page of the scopes that have changed. `None` if that was the last one.
async fn mark_changed_scopes(
    ledger: &dyn Upkeep,
    numbers: &dyn Numbers,
    now: Millis,
) -> Result<Option<u32>> {
    let scopes = ledger.changed(SCOPES_PER_PAGE).await?;
    let seen = last_assigned(numbers, &scopes).await?;
    retry(|| ledger.set_marks(&seen, now)).await?;
    Ok((scopes.len() == SCOPES_PER_PAGE as usize).then_some(SCOPES_PER_PAGE))
}

async fn last_assigned(
    numbers: &dyn Numbers,
    watermarks: &[Watermark],
) -> Result<Vec<(Scope, u64)>> {
    let scopes: Vec<Scope> = watermarks.iter().map(|watermark| watermark.scope).collect();
    let last = numbers.last_assigned_in(&scopes).await?;
    let at_most_high =
        |(it, last): (&Watermark, Option<u64>)| (it.scope, last.unwrap_or(it.high).min(it.high));
    Ok(watermarks.iter().zip(last).map(at_most_high).collect())
}

/// Explains all gaps at the start of a process that has exclusive use of the store and has not
/// assigned any number yet. No command can be in a queue then, so everything up to the end of each
/// block is explained at once.
pub async fn explain_all_at_start(ledger: &dyn Upkeep, now: Millis) -> Result<u64> {
    let mut explanations = Explanations::for_ledger(ledger);
    let mut after = None;
    loop {
        let scopes = ledger.unexplained(after, SCOPES_PER_PAGE).await?;
        let Some(last) = scopes.last() else {
            return Ok(explanations.numbers);
        };
        after = Some(last.scope);
        for watermark in &scopes {
            explain(&mut explanations, watermark, watermark.high, true, now).await?;
        }
        explanations.write().await?;
    }
}

/// The number of scopes whose gaps should have been explained long ago. The cause is a dead letter,
/// a queue without workers, or passes that fail or are suspended.
pub async fn overdue(ledger: &dyn Upkeep, now: Millis) -> Result<u64> {
    let (mut overdue, mut after) = (0, None);
    loop {
        let scopes = ledger
            .marked(now.plus(-OVERDUE_MS), after.as_ref(), SCOPES_PER_PAGE)
            .await?;
        let Some(last) = scopes.last() else {
            return Ok(overdue);
        };
        after = Some(*last);
        overdue += scopes.len() as u64;
    }
}

/// Writes the explanations of many scopes in one transaction, because every chat in use needs one.
struct Explanations<'a> {
    ledger: &'a dyn Upkeep,
    pending: Vec<Explanation>,
    pending_gaps: usize,
    /// How many numbers were recorded as gaps so far.
    numbers: u64,
}

impl<'a> Explanations<'a> {
    fn for_ledger(ledger: &'a dyn Upkeep) -> Self {
        Self {
            ledger,
            pending: Vec::new(),
            pending_gaps: 0,
            numbers: 0,
        }
    }

    async fn add(&mut self, explanation: Explanation) -> Result<()> {
        self.pending_gaps += explanation.gaps.len();
        self.pending.push(explanation);
        if self.pending_gaps >= GAPS_PER_TRANSACTION {
            self.write().await
        } else {
            Ok(())
        }
    }

    async fn write(&mut self) -> Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        retry(|| self.ledger.explain(&self.pending)).await?;
        self.pending_gaps = 0;
        for Explanation { scope, gaps, .. } in self.pending.drain(..) {
            for gap in gaps {
                let count = gap.to.get() - gap.from.get() + 1;
                self.numbers += count;
                metrics::number_gap(gap.cause, count);
                tracing::info!(scope = scope.kind(), from = %gap.from, to = %gap.to, cause = gap.cause.as_str(),
                    "numbers were assigned but never stored");
            }
        }
        Ok(())
    }
}

/// Explains every missing number above `watermark.explained`, up to `through`.
/// `last_block_is_lost`: no process holds the last block any more, so a gap that reaches its end is
/// the lost rest of that block.
async fn explain(
    explanations: &mut Explanations<'_>,
    watermark: &Watermark,
    through: u64,
    last_block_is_lost: bool,
    now: Millis,
) -> Result<()> {
    let Watermark {
        scope,
        high,
        explained,
        ..
    } = *watermark;
    let ledger = explanations.ledger;
    let mut jumps = ledger.jumps(scope, explained, through).await?;
    if last_block_is_lost {
        jumps.push(high);
    }
    let mut from = explained;
    while from < through {
        let present = ledger
            .present(scope, from, through, NUMBERS_PER_PAGE)
            .await?;
        // A full page may be followed by more numbers, so only the range up to its last number is
        // known.
        let to = if present.len() == NUMBERS_PER_PAGE as usize {
            present.last().copied().unwrap_or(through)
        } else {
            through
        };
        let gaps = missing_ranges(from, to, &present)
            .into_iter()
            .flat_map(|missing| gaps(missing, &jumps, now))
            .collect();
        explanations
            .add(Explanation {
                scope,
                gaps,
                through: to,
            })
            .await?;
        from = to;
    }
    Ok(())
}

/// The ranges of numbers in `(lo, hi]` that are not in `present`.
fn missing_ranges(lo: u64, hi: u64, present: &[u64]) -> Vec<(u64, u64)> {
    let mut missing = Vec::new();
    let mut next = lo + 1;
    for number in present.iter().copied().chain([hi + 1]) {
        if number > next {
            missing.push((next, number - 1));
        }
        next = number + 1;
    }
    missing
}

/// Splits a range of missing numbers into gaps by cause: up to the last jump in it, a block was
/// lost.
fn gaps((from, to): (u64, u64), jumps: &[u64], noted_at: Millis) -> impl Iterator<Item = Gap> {
    let jumps = jumps.iter().copied();
    let lost = jumps.filter(|jump| (from..=to).contains(jump)).max();
    let lost = lost.map(|jump| (from, jump, GapCause::BlockLost));
    let voided = lost.map_or(from, |(_, jump, _)| jump + 1);
    let voided = (voided <= to).then_some((voided, to, GapCause::Voided));
    lost.into_iter()
        .chain(voided)
        .filter_map(move |(from, to, cause)| {
            Some(Gap {
                from: Number::new(from)?,
                to: Number::new(to)?,
                cause,
                noted_at,
            })
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_ranges_lie_between_the_present_numbers() {
        assert_eq!(missing_ranges(0, 5, &[]), [(1, 5)]);
        assert_eq!(missing_ranges(0, 5, &[1, 2, 4, 5]), [(3, 3)]);
        assert_eq!(missing_ranges(3, 9, &[5, 6]), [(4, 4), (7, 9)]);
        assert_eq!(missing_ranges(0, 2, &[1, 2]), []);
        assert_eq!(missing_ranges(7, 7, &[]), []);
    }

    #[test]
    fn missing_numbers_up_to_the_last_jump_belong_to_a_lost_block() {
        let causes = |missing, jumps: &[u64]| {
            let gaps = gaps(missing, jumps, Millis::new(0));
            let gaps = gaps.map(|gap| (gap.from.get(), gap.to.get(), gap.cause));
            gaps.collect::<Vec<_>>()
        };
        let (lost, voided) = (GapCause::BlockLost, GapCause::Voided);
        assert_eq!(causes((3, 256), &[256]), [(3, 256, lost)]);
        assert_eq!(causes((3, 4), &[256]), [(3, 4, voided)]);
        assert_eq!(
            causes((3, 513), &[256, 512]),
            [(3, 512, lost), (513, 513, voided)]
        );
    }
}
