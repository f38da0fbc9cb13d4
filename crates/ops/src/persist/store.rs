//! Writes a batch through `Writer::apply`, retries after conflicts, and splits the batch when the
//! store fails on a command in it.
//!
//! n such commands among N cost about n * log2(N) transactions and never delay the rest.

use super::plan::{keys, keys_if_new, plan};
use backon::Retryable;
use futures::future::join_all;
use model::command::{Command, DeadLetterReason, Queue};
use model::error::Error;
use model::rows::{CommandOutcome, ExistingRows, Plan, RowToIndex};
use model::{AppId, clock};
use ports::retry::{PAUSES, is_temporary};
use ports::{Planner, Writer};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::{Duration, Instant};
use telemetry::metrics::{self, BatchOutcome};

/// A batch is retried once, and again only within this time. Waiting for a locked row takes longer.
const RETRY_TIME: Duration = Duration::from_secs(4);
/// After this many consecutive parts of a batch that were `Busy`, the store counts as overloaded.
/// One locked row delays at most every other part.
const MAX_BUSY_IN_A_ROW: u32 = 7;
/// After this many consecutive parts that failed, unknown errors count as failures of the store.
/// That is enough to find some dozen commands that fail alone.
const MAX_FAILED_IN_A_ROW: u32 = 64;

/// The result of one command of a batch.
#[derive(Debug)]
pub enum CommandResult {
    /// Committed.
    Done(CommandOutcome),
    /// The store refuses a value in the command. A retry would be refused too.
    Refused(String),
    /// The store fails on this command, while it stores others.
    Failed(String),
    /// The command was not committed, as far as is known. It may be retried.
    NotDone(Error),
}

impl CommandResult {
    /// Why the command must become a dead letter, if it must.
    pub fn dead_letter(&self) -> Option<(DeadLetterReason, String)> {
        let (reason, detail) = match self {
            Self::Done(CommandOutcome::Collision) => (
                DeadLetterReason::Collision,
                "another object is stored under this number",
            ),
            Self::Done(CommandOutcome::UnknownApplication) => (
                DeadLetterReason::UnknownApplication,
                "the database does not contain its application",
            ),
            Self::Refused(detail) => (DeadLetterReason::Refused, detail.as_str()),
            Self::Failed(detail) => (DeadLetterReason::Failed, detail.as_str()),
            Self::Done(_) | Self::NotDone(_) => return None,
        };
        Some((reason, detail.to_owned()))
    }
}

/// Stores a batch, each partition of it in transactions of its own. Returns one result for each
/// command, in order, and the rows to index.
pub async fn store(
    writer: &dyn Writer,
    queue: Queue,
    commands: &[Command],
) -> (Vec<CommandResult>, Vec<RowToIndex>) {
    let app = |place: &usize| commands[*place].app().unwrap_or(AppId::from_stored(0));
    let partitions = writer.partitions().split(0..commands.len(), app);
    if partitions.len() <= 1 {
        return store_partition(writer, queue, commands).await;
    }
    let store_places = |places: Vec<usize>| async move {
        let part: Vec<_> = places
            .iter()
            .map(|place| commands[*place].clone())
            .collect();
        (places, store_partition(writer, queue, &part).await)
    };
    let storing: Vec<_> = partitions.into_values().map(store_places).collect();
    let (mut placed, mut index) = (BTreeMap::new(), Vec::new());
    for (places, (results, rows)) in join_all(storing).await {
        placed.extend(places.into_iter().zip(results));
        index.extend(rows);
    }
    (placed.into_values().collect(), index)
}

/// Only a store that is unavailable or overloaded stops the whole batch. After any other error,
/// including unknown ones, the batch is bisected until the command that causes it is alone.
async fn store_partition(
    writer: &dyn Writer,
    queue: Queue,
    commands: &[Command],
) -> (Vec<CommandResult>, Vec<RowToIndex>) {
    let mut results: Vec<Option<CommandResult>> = commands.iter().map(|_| None).collect();
    let mut index = Vec::new();
    let mut pending = VecDeque::from([Range {
        start: 0,
        end: commands.len(),
    }]);
    let (mut may_retry, mut busy_in_a_row, mut failed_in_a_row) = (true, 0, 0);
    while let Some(range) = pending.pop_front() {
        let started = Instant::now();
        let applied = apply(writer, &commands[range.clone()], may_retry).await;
        let can_split = range.len() > 1;
        let outcome = match &applied {
            Ok(_) => BatchOutcome::Committed,
            Err(Error::Refused(_)) => BatchOutcome::Split,
            Err(_) => BatchOutcome::Failed,
        };
        metrics::batch(queue, range.len(), started.elapsed().as_secs_f64(), outcome);
        if let Err(Error::Busy(_)) = &applied {
            // The parts of the batch are not retried: their commands are redelivered anyway.
            may_retry = false;
            busy_in_a_row += 1;
        } else {
            busy_in_a_row = 0;
        }
        match &applied {
            Ok(_) => failed_in_a_row = 0,
            Err(_) => failed_in_a_row += 1,
        }
        match applied {
            Ok(plan) => {
                metrics::outcomes(&plan.outcomes);
                index.extend(plan.index);
                for (place, outcome) in range.zip(plan.outcomes) {
                    results[place] = Some(CommandResult::Done(outcome));
                }
            }
            Err(error)
                if stops_batch(&error)
                    || busy_in_a_row >= MAX_BUSY_IN_A_ROW
                    || matches!(error, Error::Internal(_))
                        && failed_in_a_row >= MAX_FAILED_IN_A_ROW =>
            {
                pending.push_front(range);
                for place in pending.drain(..).flatten() {
                    results[place] = Some(CommandResult::NotDone(error.copy_for_another_caller()));
                }
            }
            Err(_) if can_split => pending.extend(halves(range)),
            Err(Error::Refused(why)) => results[range.start] = Some(CommandResult::Refused(why)),
            Err(error) => results[range.start] = Some(CommandResult::NotDone(error)),
        }
    }
    let mut results: Vec<CommandResult> = results
        .into_iter()
        .map(|result| result.expect("every command is in exactly one range"))
        .collect();
    index.extend(retry_unknown_errors(writer, commands, &mut results).await);
    (results, index)
}

fn stops_batch(error: &Error) -> bool {
    matches!(
        error,
        Error::Unavailable { .. } | Error::OutcomeUnknown { .. }
    )
}

/// Retries the commands that failed with an unknown error. Such a command becomes `Failed` only if
/// it fails again while another command of the batch can still be applied. Otherwise the database
/// itself may be broken, and the commands are retried later. Returns the rows to index.
async fn retry_unknown_errors(
    writer: &dyn Writer,
    commands: &[Command],
    results: &mut [CommandResult],
) -> Vec<RowToIndex> {
    let mut index = Vec::new();
    let Some(stored) = results
        .iter()
        .position(|result| matches!(result, CommandResult::Done(_)))
    else {
        return index;
    };
    for place in 0..commands.len() {
        if !matches!(results[place], CommandResult::NotDone(Error::Internal(_))) {
            continue;
        }
        match apply(writer, &commands[place..=place], false).await {
            Ok(plan) => {
                metrics::outcomes(&plan.outcomes);
                index.extend(plan.index);
                results[place] = CommandResult::Done(plan.outcomes[0]);
            }
            Err(Error::Internal(error)) => {
                let applied_again = apply(writer, &commands[stored..=stored], false).await;
                if applied_again.is_err() {
                    return index;
                }
                results[place] = CommandResult::Failed(error.to_string());
            }
            Err(_) => return index,
        }
    }
    index
}

fn halves(range: Range<usize>) -> [Range<usize>; 2] {
    let middle = range.start + range.len() / 2;
    [range.start..middle, middle..range.end]
}

async fn apply(writer: &dyn Writer, commands: &[Command], may_retry: bool) -> Result<Plan, Error> {
    let planner = |existing: &ExistingRows| plan(commands, existing, clock::now());
    let planner: &Planner = &planner;
    let started = Instant::now();
    let mut outcome_unknown = false;
    // The first attempt does not look for new messages. A conflict means that one exists, so later
    // attempts do.
    let mut assume_new = may_retry;
    let attempt = || {
        let keys = if std::mem::take(&mut assume_new) {
            keys_if_new(commands)
        } else {
            keys(commands)
        };
        async move { writer.apply(&keys, planner).await }
    };
    let mut is_first = true;
    let applied = attempt
        .retry(PAUSES)
        .when(|error| {
            // This is retried too: if the commit did happen, `plan` finds the rows and changes
            // nothing.
            let is_unknown = matches!(error, Error::OutcomeUnknown { .. });
            outcome_unknown |= is_unknown;
            let is_in_time = std::mem::take(&mut is_first) || started.elapsed() < RETRY_TIME;
            may_retry && is_in_time && (is_unknown || is_temporary(error))
        })
        .await;
    match applied {
        Err(_) if outcome_unknown => Err(Error::OutcomeUnknown {
            number: None,
            uid: None,
        }),
        Err(Error::Conflict) => Err(Error::Busy(
            "other writers keep changing the same rows".into(),
        )),
        result => result,
    }
}
