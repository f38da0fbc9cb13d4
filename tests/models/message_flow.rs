//! Accepting, publishing, storing, counting and indexing messages.
//!
//! One client sends a message with an idempotency key in up to three attempts; another client sends
//! a message without a key. The queue delivers in any order, a worker may crash after every step,
//! and Redis may lose everything. Index commands carry no state and may be repeated freely, so the
//! indexer is a single step. `EARLIER_DESIGN` is the same model with most rules switched off.

mod accept;
mod protocol;
mod state;
mod worker;

use crate::explore::explore;
use protocol::{CORRECT, Counts, EARLIER_DESIGN, Numbers, Protocol};
use state::Violation::{AcceptedLost, CountDrift, NeverIndexed, NumberShared, SilentAck, TwoRows};
use state::{ALL, Action, NUMBERS, State, Violation};

/// Asserts that this protocol can lead to this violation.
fn assert_violated(protocol: Protocol, violation: Violation) {
    protocol.explore(&[violation]).assert_violation();
}

#[test]
fn an_accepted_message_is_stored_once_counted_once_and_found() {
    let states = CORRECT.explore(&ALL).assert_no_violation();
    assert!(
        states > 10_000,
        "only {states} states: the bounds are too tight"
    );
}

#[test]
fn the_model_contains_messages_with_two_numbers() {
    let aliased = |state: &State| {
        (state.aliases != [0; NUMBERS] && state.answered.count_ones() == 2).then_some(())
    };
    explore(State::initial(), |state| CORRECT.next(state), aliased).assert_violation();
}

#[test]
fn the_earlier_design_has_every_violation() {
    for violation in [
        AcceptedLost,
        TwoRows,
        NumberShared,
        CountDrift,
        NeverIndexed,
        SilentAck,
    ] {
        assert_violated(EARLIER_DESIGN, violation);
    }
}

#[test]
fn answering_without_a_confirm_loses_accepted_messages() {
    assert_violated(
        Protocol {
            awaits_confirm: false,
            ..CORRECT
        },
        AcceptedLost,
    );
}

#[test]
fn a_counter_that_starts_again_gives_one_number_to_two_clients() {
    assert_violated(
        Protocol {
            numbers: Numbers::Incr,
            ..CORRECT
        },
        NumberShared,
    );
    assert_violated(
        Protocol {
            numbers: Numbers::SeededFromRows,
            ..CORRECT
        },
        NumberShared,
    );
}

#[test]
fn a_number_given_to_two_clients_loses_the_second_message() {
    assert_violated(
        Protocol {
            numbers: Numbers::SeededFromRows,
            ..CORRECT
        },
        AcceptedLost,
    );
}

#[test]
fn a_late_confirm_that_settles_a_claim_with_another_number_loses_an_accepted_message() {
    assert_violated(
        Protocol {
            settles_by_number: false,
            ..CORRECT
        },
        AcceptedLost,
    );
}

#[test]
fn acking_a_create_because_its_number_is_taken_loses_or_hides_a_message() {
    assert_violated(
        Protocol {
            acks_taken_numbers: true,
            ..CORRECT
        },
        NeverIndexed,
    );
    assert_violated(
        Protocol {
            acks_taken_numbers: true,
            numbers: Numbers::Incr,
            ..CORRECT
        },
        SilentAck,
    );
}

#[test]
fn counting_after_the_commit_is_wrong_after_a_worker_crash() {
    for counts in [Counts::EveryDelivery, Counts::NewRows] {
        let protocol = Protocol { counts, ..CORRECT };
        let only_crashes = |state: &State| {
            let keeps_redis = |action: &Action| *action != Action::RedisLosesEverything;
            protocol
                .next(state)
                .into_iter()
                .filter(|(action, _)| keeps_redis(action))
                .collect()
        };
        let drift = |state: &State| {
            protocol
                .violated(state, CountDrift)
                .then_some(state.counted > state.row_count())
        };
        let trace = explore(State::initial(), only_crashes, drift).assert_violation();
        let too_high = trace.kind;
        assert_eq!(too_high, counts == Counts::EveryDelivery);
    }
}

#[test]
fn not_indexing_a_redelivered_message_hides_it_forever() {
    assert_violated(
        Protocol {
            indexes_redeliveries: false,
            ..CORRECT
        },
        NeverIndexed,
    );
}

#[test]
fn acking_before_the_index_command_is_confirmed_hides_messages() {
    assert_violated(
        Protocol {
            awaits_index_confirm: false,
            ..CORRECT
        },
        NeverIndexed,
    );
}

#[test]
fn without_uids_derived_from_keys_a_retry_creates_a_second_message() {
    assert_violated(
        Protocol {
            uid_from_key: false,
            ..CORRECT
        },
        TwoRows,
    );
}

#[test]
fn without_aliases_an_accepted_number_can_have_no_message() {
    assert_violated(
        Protocol {
            aliases: false,
            ..CORRECT
        },
        AcceptedLost,
    );
}
