//! The rules of the protocol, each with a switch, and the steps and violations of the model.

use super::state::Violation::{
    AcceptedLost, CountDrift, NeverIndexed, NumberShared, SilentAck, TwoRows,
};
use super::state::{
    Action, MAX_ATTEMPTS, NUMBERS, OTHER, REQUEST_OUTCOMES, RequestOutcome, State, Violation,
};
use crate::explore::{Outcome, explore};

/// One field for each rule that the API or a worker follows or breaks.
#[derive(Clone, Copy)]
pub(super) struct Protocol {
    /// The API answers only after the broker's confirm.
    pub(super) awaits_confirm: bool,
    /// The uid is derived from the idempotency key.
    pub(super) uid_from_key: bool,
    pub(super) numbers: Numbers,
    /// A claim is settled only if it still has the number that was confirmed.
    pub(super) settles_by_number: bool,
    /// A create whose number is taken is acknowledged as "exists", even if another message has the
    /// number.
    pub(super) acks_taken_numbers: bool,
    pub(super) counts: Counts,
    /// A redelivered message is indexed again.
    pub(super) indexes_redeliveries: bool,
    /// A message is acked only after its index command was confirmed.
    pub(super) awaits_index_confirm: bool,
    /// A second number of the same message becomes an alias of its row.
    pub(super) aliases: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Numbers {
    /// Never given again, as in the model `fenced_numbers`.
    Fenced,
    /// INCR, which starts again at 1 when Redis has lost the counter.
    Incr,
    /// INCR, which starts again at the number of rows when Redis has lost the counter.
    SeededFromRows,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Counts {
    /// A ledger row in the transaction that inserts.
    Ledger,
    /// A Redis counter, raised after the commit for every delivery.
    EveryDelivery,
    /// A Redis counter, raised after the commit if this delivery inserted a row.
    NewRows,
}

pub(super) const CORRECT: Protocol = Protocol {
    awaits_confirm: true,
    uid_from_key: true,
    numbers: Numbers::Fenced,
    settles_by_number: true,
    acks_taken_numbers: false,
    counts: Counts::Ledger,
    indexes_redeliveries: true,
    awaits_index_confirm: true,
    aliases: true,
};

/// An earlier design: no confirms, numbers from INCR, creates skipped when their number exists, and
/// counts in Redis.
pub(super) const EARLIER_DESIGN: Protocol = Protocol {
    awaits_confirm: false,
    uid_from_key: false,
    numbers: Numbers::Incr,
    settles_by_number: false,
    acks_taken_numbers: true,
    counts: Counts::NewRows,
    indexes_redeliveries: false,
    awaits_index_confirm: false,
    aliases: false,
};

impl Protocol {
    pub(super) fn explore(self, violations: &[Violation]) -> Outcome<State, Action, Violation> {
        let check = |state: &State| {
            violations
                .iter()
                .copied()
                .find(|violation| self.violated(state, *violation))
        };
        explore(State::initial(), |state| self.next(state), check)
    }

    pub(super) fn next(self, state: &State) -> Vec<(Action, State)> {
        let mut steps = Vec::new();
        for outcome in REQUEST_OUTCOMES {
            let fault = u8::from(outcome != RequestOutcome::Answered);
            if state.attempts < MAX_ATTEMPTS {
                for sql_unavailable in [false, true] {
                    let after = state.with_faults(fault + u8::from(sql_unavailable));
                    let after = after.map(|state| self.request(state, outcome, sql_unavailable));
                    steps.extend(after.map(|after| {
                        (
                            Action::Request {
                                outcome,
                                sql_unavailable,
                            },
                            after,
                        )
                    }));
                }
            }
            if !state.other_tried {
                let after = state
                    .with_faults(fault)
                    .map(|state| self.other_request(state, outcome));
                steps.extend(after.map(|after| (Action::OtherRequest { outcome }, after)));
            }
        }
        let settling = (1u8..)
            .take(NUMBERS - 1)
            .filter(|number| state.settling & (1 << number) != 0);
        steps.extend(settling.map(|number| {
            let after = self.settle(state.clone(), number);
            (Action::Settle { number }, after)
        }));
        let after = state
            .with_faults(1)
            .map(|state| self.redis_loses_everything(state));
        steps.extend(after.map(|after| (Action::RedisLosesEverything, after)));
        match state.delivery {
            None => steps.extend(state.deliveries()),
            Some(delivery) => self.advance_worker(state, delivery, &mut steps),
        }
        if state.to_index != 0 {
            let after = State {
                indexed: state.indexed | state.to_index,
                to_index: 0,
                ..state.clone()
            };
            steps.push((Action::IndexRows, after));
        }
        steps
    }

    pub(super) fn violated(self, state: &State, violation: Violation) -> bool {
        match violation {
            NumberShared => state.number_shared,
            SilentAck => state.silent_ack,
            // With the ledger the count is exact in every snapshot, with a Redis counter only once
            // all work is done.
            CountDrift => {
                let exact_now = state.at_rest() || self.counts == Counts::Ledger;
                exact_now && state.counted != state.row_count()
            }
            AcceptedLost => state.at_rest() && state.lacks_an_answered_message(),
            TwoRows => {
                state
                    .rows
                    .iter()
                    .filter(|uid| (1..OTHER).contains(*uid))
                    .count()
                    > 1
            }
            NeverIndexed => {
                state.at_rest()
                    && (1..NUMBERS).any(|n| state.rows[n] != 0 && state.indexed & (1 << n) == 0)
            }
        }
    }
}
