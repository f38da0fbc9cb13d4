//! The steps of the API and its clients.

use super::protocol::{Counts, Numbers, Protocol};
use super::state::{Claim, Create, OTHER, RequestOutcome, State};

impl Protocol {
    /// The client with the idempotency key sends its request, for the first time or again.
    pub(super) fn request(
        self,
        mut state: State,
        outcome: RequestOutcome,
        sql_unavailable: bool,
    ) -> State {
        state.attempts += 1;
        let uid = if self.uid_from_key { 1 } else { state.attempts };
        let earlier_claim = state.claim.filter(|_| self.uid_from_key);
        if let Some(claim) = earlier_claim.filter(|claim| claim.settled) {
            state.answer(claim.number, outcome);
            return state;
        }
        if earlier_claim.is_none()
            && !sql_unavailable
            && let Some(row) = state.row_of(uid)
        {
            state.answer(row, outcome);
            return state;
        }
        let number = earlier_claim.map_or_else(|| state.take_number(uid), |claim| claim.number);
        let confirmed = self.publish(&mut state, Create { number, uid }, outcome);
        let settled = confirmed && outcome != RequestOutcome::NotSettled;
        state.claim = Some(Claim { number, settled });
        if confirmed && !settled {
            state.settling |= 1 << number;
        }
        if confirmed {
            state.answer(number, outcome);
        }
        state
    }

    pub(super) fn settle(self, mut state: State, number: u8) -> State {
        state.settling &= !(1 << number);
        if let Some(claim) = &mut state.claim
            && (claim.number == number || !self.settles_by_number)
        {
            claim.settled = true;
        }
        state
    }

    pub(super) fn other_request(self, mut state: State, outcome: RequestOutcome) -> State {
        state.other_tried = true;
        let number = state.take_number(OTHER);
        let confirmed = self.publish(&mut state, Create { number, uid: OTHER }, outcome);
        if confirmed && outcome != RequestOutcome::AnswerLost {
            state.other_answered = Some(number);
        }
        state
    }

    /// Publishes a create. Returns whether the API considers it to be in the queue.
    pub(super) fn publish(
        self,
        state: &mut State,
        create: Create,
        outcome: RequestOutcome,
    ) -> bool {
        if outcome != RequestOutcome::PublishLost {
            state.enqueue(create);
        }
        matches!(
            outcome,
            RequestOutcome::Answered | RequestOutcome::NotSettled | RequestOutcome::AnswerLost
        ) || !self.awaits_confirm
    }

    pub(super) fn redis_loses_everything(self, mut state: State) -> State {
        state.claim = None;
        state.next_number = match self.numbers {
            Numbers::Fenced => state.next_number,
            Numbers::Incr => 1,
            Numbers::SeededFromRows => state.row_count() + 1,
        };
        if self.counts != Counts::Ledger {
            state.counted = 0;
        }
        state
    }
}
