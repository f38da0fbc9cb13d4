//! The steps of the model, and a switch for each rule of the protocol.

use super::state::{Action, BLOCK_SIZE, Block, JUMP, Record, RedisProcess, State, Violation};
use crate::explore::{Outcome, explore};

/// The bounds of the model, and a switch for each rule of the protocol.
#[derive(Clone, Copy)]
pub(super) struct Protocol {
    pub(super) redis_faults: u8,
    pub(super) restores: u8,
    pub(super) reservations: u8,
    pub(super) numbers: u32,
    pub(super) stops: u8,
    /// No number is allocated from a record with another fencing token.
    pub(super) fence: bool,
    /// A promotion changes the fencing token, like a restart does: the token includes
    /// `master_replid`.
    pub(super) promotion_changes_token: bool,
    /// A block is installed only under the fencing token for which it was reserved.
    pub(super) token_check: bool,
    /// When a caller needs the lease before it reserves a block.
    pub(super) lease: Lease,
    /// A client library may send an install twice.
    pub(super) install_retried: bool,
    /// The record may be deleted while Redis keeps running.
    pub(super) flush: bool,
    /// After a restore, the sequence is raised before it is used.
    pub(super) raise_after_restore: bool,
    /// The later the restore, the further the sequence is raised.
    pub(super) jump_grows: bool,
    /// A process that stops gives the rest of its block back only if no later block was reserved.
    pub(super) give_back_checked: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Lease {
    Always,
    /// Callers that reserve early do not need the lease.
    OnlyWhenUsedUp,
    /// As if every lease expired immediately. This includes every effect of expired leases.
    Never,
}

pub(super) const CORRECT: Protocol = Protocol {
    redis_faults: 2,
    restores: 0,
    reservations: 4,
    numbers: 5,
    stops: 0,
    fence: true,
    promotion_changes_token: true,
    token_check: true,
    lease: Lease::Never,
    install_retried: false,
    flush: false,
    raise_after_restore: true,
    jump_grows: true,
    give_back_checked: true,
};

impl Protocol {
    pub(super) fn explore(self, violations: &[Violation]) -> Outcome<State, Action, Violation> {
        let check = |state: &State| {
            violations
                .iter()
                .copied()
                .find(|violation| state.has(*violation))
        };
        explore(State::initial(), |state| self.next(state), check)
    }

    /// The state after these actions.
    pub(super) fn follow(self, actions: &[Action]) -> State {
        actions.iter().fold(State::initial(), |state, action| {
            let step = self
                .next(&state)
                .into_iter()
                .find(|(step, _)| step == action);
            step.expect("the action can be taken here").1
        })
    }

    pub(super) fn next(self, state: &State) -> Vec<(Action, State)> {
        let mut steps = Vec::new();
        for process in 0..state.processes.len() {
            self.use_redis(state, process, &mut steps);
            self.fail_redis(state, process, &mut steps);
            self.stop(state, process, &mut steps);
        }
        for &block in &state.uninstalled {
            self.install(state, block, &mut steps);
        }
        if state.restores < self.restores {
            for to in (0..state.hi).step_by(BLOCK_SIZE.into()) {
                let mut after = state.clone();
                let jumps = if self.jump_grows {
                    state.restores + 1
                } else {
                    1
                };
                after.hi = if self.raise_after_restore {
                    to + JUMP * jumps
                } else {
                    to
                };
                after.restores += 1;
                steps.push((Action::SequencesRestored { to }, after));
            }
        }
        steps
    }

    fn use_redis(self, state: &State, process: usize, steps: &mut Vec<(Action, State)>) {
        let RedisProcess {
            fencing_token,
            record,
            leased,
            ..
        } = state.processes[process];
        let usable = record.filter(|record| {
            (record.fencing_token == fencing_token || !self.fence) && record.last < record.hi
        });
        if let Some(record) = usable
            && state.given.count_ones() < self.numbers
        {
            let mut after = state.clone();
            after.give(record.last + 1);
            after.processes[process].set_record(Record {
                last: record.last + 1,
                ..record
            });
            steps.push((Action::Allocate { process }, after));
        }
        let early = usable.is_some_and(|record| record.hi - record.last <= BLOCK_SIZE / 2);
        let needs_lease = match self.lease {
            Lease::Always => true,
            Lease::OnlyWhenUsedUp => usable.is_none(),
            Lease::Never => false,
        };
        let needs_block = usable.is_none() || early;
        if needs_block && !(needs_lease && leased) && state.reservations < self.reservations {
            let mut after = state.clone();
            after.uninstalled.push(Block {
                lo: state.hi,
                hi: state.hi + BLOCK_SIZE,
                fencing_token,
            });
            after.uninstalled.sort_unstable();
            after.hi += BLOCK_SIZE;
            after.reservations += 1;
            after.processes[process].leased = needs_lease || leased;
            steps.push((Action::Reserve { process }, after));
        }
    }

    /// Installs the block in any running Redis process, or loses it because the API process that
    /// holds it dies.
    pub(super) fn install(self, state: &State, block: Block, steps: &mut Vec<(Action, State)>) {
        for process in 0..state.processes.len() {
            let mut after = state.clone();
            if !self.install_retried {
                after.uninstalled.retain(|other| *other != block);
            }
            after.processes[process].install(block, self.token_check);
            steps.push((Action::Install { process, block }, after));
        }
        if self.lease != Lease::Never {
            let mut after = state.clone();
            after.uninstalled.retain(|other| *other != block);
            after.api_failed = true;
            steps.push((Action::ApiKilledBeforeInstall { block }, after));
        }
    }

    /// Stops a process cleanly and starts it again: no reservation is in flight, and it gives back
    /// the rest of its block.
    fn stop(self, state: &State, process: usize, steps: &mut Vec<(Action, State)>) {
        let RedisProcess {
            fencing_token,
            record,
            ref past_records,
            ..
        } = state.processes[process];
        let reserving = state
            .uninstalled
            .iter()
            .any(|block| block.fencing_token == fencing_token);
        if state.stops == self.stops || reserving {
            return;
        }
        let mut after = state.clone();
        if let Some(record) = record
            && record.fencing_token == fencing_token
            && (record.hi == state.hi || !self.give_back_checked)
        {
            after.hi = record.last;
        }
        after.stops += 1;
        after.last_fencing_token += 1;
        after.processes[process] = RedisProcess {
            fencing_token: after.last_fencing_token,
            record: None,
            leased: false,
            past_records: past_records.clone(),
        };
        steps.push((Action::CleanRestart { process }, after));
    }

    fn fail_redis(self, state: &State, process: usize, steps: &mut Vec<(Action, State)>) {
        let RedisProcess {
            record,
            leased,
            ref past_records,
            ..
        } = state.processes[process];
        if leased {
            let mut after = state.clone();
            after.processes[process].leased = false;
            after.api_failed = true;
            steps.push((Action::LeaseExpires { process }, after));
        }
        if self.flush && record.is_some() {
            let mut after = state.clone();
            after.processes[process].record = None;
            after.processes[process].leased = false;
            steps.push((Action::RecordFlushed { process }, after));
        }
        if state.redis_faults == self.redis_faults {
            return;
        }
        for with in past_records.iter().copied().map(Some).chain([None]) {
            let mut after = state.clone();
            after.redis_faults += 1;
            after.last_fencing_token += 1;
            let successor = RedisProcess {
                fencing_token: after.last_fencing_token,
                record: with,
                leased: false,
                past_records: past_records.clone(),
            };
            if state.processes.len() == 1 {
                let mut after = after.clone();
                after.processes.push(successor.clone());
                steps.push((Action::RedisFailsOver { process, with }, after));
            }
            if !self.promotion_changes_token {
                let mut after = after.clone();
                after.processes[process] = RedisProcess {
                    fencing_token: state.processes[process].fencing_token,
                    ..successor.clone()
                };
                steps.push((Action::RedisFailsBack { process, with }, after));
            }
            after.processes[process] = successor;
            steps.push((Action::RedisRestarts { process, with }, after));
        }
    }
}
