//! The steps of a worker.

use super::protocol::{Counts, Protocol};
use super::state::{Action, Create, Delivery, Stage, State};

impl Protocol {
    pub(super) fn advance_worker(
        self,
        state: &State,
        delivery: Delivery,
        steps: &mut Vec<(Action, State)>,
    ) {
        let mut after = state.clone();
        after.delivery = match delivery.stage {
            Stage::Delivered => Some(Delivery {
                stage: self.commit(&mut after, delivery.create),
                ..delivery
            }),
            Stage::Committed { new } => {
                let is_counted = match self.counts {
                    Counts::Ledger => false,
                    Counts::EveryDelivery => true,
                    Counts::NewRows => new,
                };
                after.counted += u8::from(is_counted);
                Some(Delivery {
                    stage: Stage::CountKey { new },
                    ..delivery
                })
            }
            Stage::CountKey { new } => {
                if let Some(row) = after
                    .row_of(delivery.create.uid)
                    .filter(|_| new || self.indexes_redeliveries)
                {
                    after.to_index |= 1 << row;
                }
                Some(Delivery {
                    stage: Stage::Done,
                    ..delivery
                })
            }
            Stage::Done => {
                let is_kept = after.row_of(delivery.create.uid).is_some()
                    || after.dead_letters.contains(&delivery.create);
                after.silent_ack |= !is_kept;
                None
            }
        };
        steps.push((Action::WorkerStep, after));
        if matches!(delivery.stage, Stage::CountKey { .. })
            && !self.awaits_index_confirm
            && let Some(mut after) = state.with_faults(1)
        {
            after.delivery = Some(Delivery {
                stage: Stage::Done,
                ..delivery
            });
            steps.push((Action::IndexCommandLost, after));
        }
        if let Some(mut after) = state.with_faults(1) {
            after.delivery = None;
            after.enqueue(delivery.create);
            steps.push((Action::WorkerCrashes, after));
        }
    }

    /// The transaction: new, same, alias or collision.
    pub(super) fn commit(self, state: &mut State, create: Create) -> Stage {
        let owner = &mut state.rows[usize::from(create.number)];
        if *owner != 0 && self.acks_taken_numbers {
            return Stage::Done;
        }
        if *owner != 0 && *owner != create.uid {
            if !state.dead_letters.contains(&create) {
                state.dead_letters.push(create);
                state.dead_letters.sort_unstable();
            }
            return Stage::Done;
        }
        let new = state.row_of(create.uid).is_none();
        match state.row_of(create.uid) {
            None => {
                state.rows[usize::from(create.number)] = create.uid;
                state.counted += u8::from(self.counts == Counts::Ledger);
            }
            Some(row) if row != create.number && self.aliases => {
                state.aliases[usize::from(create.number)] = row
            }
            Some(_) => {}
        }
        Stage::Committed { new }
    }
}
