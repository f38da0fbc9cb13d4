//! The state of the model, and the violations it may have.

pub(super) const MAX_ATTEMPTS: u8 = 3;

pub(super) const MAX_FAULTS: u8 = 3;

/// Numbers 1 to 4, one for each attempt and one for the other client.
pub(super) const NUMBERS: usize = 5;

/// Identifies a message: requests with the same uid mean the same message. The client with the key
/// has uid 1, or 1 to 3 if every attempt gets a new uid.
pub(super) type Uid = u8;

pub(super) const OTHER: Uid = 9;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) attempts: u8,
    /// Bit n: the client with the key has received the number n in a response.
    pub(super) answered: u8,
    pub(super) other_tried: bool,
    pub(super) other_answered: Option<u8>,
    /// The claim of the idempotency key in Redis.
    pub(super) claim: Option<Claim>,
    /// Bit n: a process may still settle the claim, because its command with the number n was
    /// confirmed.
    pub(super) settling: u8,
    pub(super) next_number: u8,
    /// By number: the uid it was given to, or 0.
    pub(super) given: [Uid; NUMBERS],
    /// Sorted, because the order does not matter.
    pub(super) queue: Vec<Create>,
    pub(super) delivery: Option<Delivery>,
    /// By number: the uid of the row.
    pub(super) rows: [Uid; NUMBERS],
    /// By number: the number of the row that the alias resolves to, or 0.
    pub(super) aliases: [u8; NUMBERS],
    pub(super) counted: u8,
    pub(super) to_index: u8,
    pub(super) indexed: u8,
    pub(super) dead_letters: Vec<Create>,
    pub(super) faults: u8,
    pub(super) number_shared: bool,
    pub(super) silent_ack: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Claim {
    pub(super) number: u8,
    pub(super) settled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Create {
    pub(super) number: u8,
    pub(super) uid: Uid,
}

/// A delivery that a worker is processing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Delivery {
    pub(super) create: Create,
    pub(super) stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Stage {
    Delivered,
    Committed {
        new: bool,
    },
    CountKey {
        new: bool,
    },
    /// Everything is done but the ack.
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Request {
        outcome: RequestOutcome,
        sql_unavailable: bool,
    },
    OtherRequest {
        outcome: RequestOutcome,
    },
    Settle {
        number: u8,
    },
    RedisLosesEverything,
    Deliver(Create),
    WorkerStep,
    IndexCommandLost,
    WorkerCrashes,
    IndexRows,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestOutcome {
    Answered,
    /// Answered before the claim is settled. That happens later, or never because the process dies.
    NotSettled,
    /// In the queue and confirmed, but the client does not get the answer.
    AnswerLost,
    /// In the queue, but the API gets no confirm.
    ConfirmLost,
    /// Not in the queue.
    PublishLost,
}

pub(super) const REQUEST_OUTCOMES: [RequestOutcome; 5] = [
    RequestOutcome::Answered,
    RequestOutcome::NotSettled,
    RequestOutcome::AnswerLost,
    RequestOutcome::ConfirmLost,
    RequestOutcome::PublishLost,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// An accepted number does not resolve to a row of its message.
    AcceptedLost,
    /// One key, two rows.
    TwoRows,
    /// One number, two messages.
    NumberShared,
    /// The count is not the number of rows.
    CountDrift,
    /// A row that is never found.
    NeverIndexed,
    /// A create was acknowledged, but is neither a row nor a dead letter.
    SilentAck,
}

use Violation::{AcceptedLost, CountDrift, NeverIndexed, NumberShared, SilentAck, TwoRows};

pub(super) const ALL: [Violation; 6] = [
    AcceptedLost,
    TwoRows,
    NumberShared,
    CountDrift,
    NeverIndexed,
    SilentAck,
];

impl State {
    pub(super) fn initial() -> Self {
        Self {
            attempts: 0,
            answered: 0,
            other_tried: false,
            other_answered: None,
            claim: None,
            settling: 0,
            next_number: 1,
            given: [0; NUMBERS],
            queue: Vec::new(),
            delivery: None,
            rows: [0; NUMBERS],
            aliases: [0; NUMBERS],
            counted: 0,
            to_index: 0,
            indexed: 0,
            dead_letters: Vec::new(),
            faults: 0,
            number_shared: false,
            silent_ack: false,
        }
    }

    /// A copy with this many more faults; `None` if that is more than `MAX_FAULTS`.
    pub(super) fn with_faults(&self, faults: u8) -> Option<Self> {
        let faults = self.faults + faults;
        (faults <= MAX_FAULTS).then(|| Self {
            faults,
            ..self.clone()
        })
    }

    pub(super) fn take_number(&mut self, uid: Uid) -> u8 {
        let number = self.next_number;
        self.next_number += 1;
        let owner = &mut self.given[usize::from(number)];
        self.number_shared |= *owner != 0 && *owner != uid;
        *owner = uid;
        number
    }

    pub(super) fn answer(&mut self, number: u8, outcome: RequestOutcome) {
        if outcome != RequestOutcome::AnswerLost && outcome != RequestOutcome::ConfirmLost {
            self.answered |= 1 << number;
        }
    }

    pub(super) fn enqueue(&mut self, create: Create) {
        self.queue.push(create);
        self.queue.sort_unstable();
    }

    pub(super) fn deliveries(&self) -> impl Iterator<Item = (Action, Self)> {
        (0..self.queue.len()).map(|place| {
            let mut after = self.clone();
            let create = after.queue.remove(place);
            after.delivery = Some(Delivery {
                create,
                stage: Stage::Delivered,
            });
            (Action::Deliver(create), after)
        })
    }

    pub(super) fn row_of(&self, uid: Uid) -> Option<u8> {
        (1..)
            .zip(&self.rows[1..])
            .find(|(_, owner)| **owner == uid)
            .map(|(number, _)| number)
    }

    pub(super) fn row_count(&self) -> u8 {
        (1..)
            .zip(self.rows.iter().filter(|uid| **uid != 0))
            .last()
            .map_or(0, |(count, _)| count)
    }

    /// The uid that a reader of this number sees.
    fn resolve(&self, number: u8) -> Uid {
        let number = usize::from(number);
        match self.rows[number] {
            0 => self.rows[usize::from(self.aliases[number])],
            uid => uid,
        }
    }

    pub(super) fn lacks_an_answered_message(&self) -> bool {
        let answered = (1u8..)
            .take(NUMBERS - 1)
            .filter(|number| self.answered & (1 << number) != 0);
        let mut answered = answered.map(|number| self.resolve(number));
        let other = self.other_answered.map(|number| self.resolve(number));
        answered.any(|uid| !(1..OTHER).contains(&uid)) || other.is_some_and(|uid| uid != OTHER)
    }

    /// Nothing is left to do.
    pub(super) fn at_rest(&self) -> bool {
        self.queue.is_empty() && self.delivery.is_none() && self.to_index == 0
    }
}
