//! Tests of what keeps numbers unique when the database goes back, and of where that ends.

use super::protocol::{CORRECT, Protocol, Scenario};
use super::state::Action::{
    AppendFails, Commit, DatabaseCopied, DatabaseGoesBack, RedisLosesEverything,
};
use super::state::Violation::{Duplicate, JumpTooShort, SequenceBehind};
use super::state::Write::Reservation;

const ONE_LOSS: Scenario = Scenario {
    writes: &[Reservation, Reservation],
    faults: 0,
    ..super::ONE_LOSS
};

const TWO_LOSSES: Scenario = Scenario {
    losses: 2,
    ..ONE_LOSS
};

const FAILED_APPEND: Scenario = Scenario {
    faults: 1,
    entries_duplicated: false,
    reservation_appends_fail: true,
    ..ONE_LOSS
};

#[test]
fn no_number_is_given_twice_if_redis_keeps_its_data_until_the_next_check() {
    let outcome = CORRECT.explore(TWO_LOSSES, &[Duplicate, SequenceBehind]);
    outcome.assert_no_violation();
}

#[test]
fn a_block_that_ignores_what_redis_knows_gives_a_number_twice() {
    let broken = Protocol {
        starts_above_redis: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[Duplicate]).assert_violation();
}

#[test]
fn without_journaled_reservations_the_sequence_stays_behind() {
    let broken = Protocol {
        journals_reservations: false,
        ..CORRECT
    };
    let outcome = broken.explore(ONE_LOSS, &[SequenceBehind]);
    outcome.assert_violation();
}

#[test]
fn jumping_without_the_ends_of_lost_blocks_is_too_short_after_a_second_failover() {
    let broken = Protocol {
        restores_sequence: false,
        ..CORRECT
    };
    let after = |scenario| broken.explore(scenario, &[SequenceBehind]);
    after(ONE_LOSS).assert_no_violation();
    after(TWO_LOSSES).assert_violation();
}

#[test]
fn the_jump_covers_a_reservation_that_was_not_journaled_but_only_in_the_first_loss() {
    let twice = Scenario {
        losses: 2,
        ..FAILED_APPEND
    };
    let after = |scenario| CORRECT.explore(scenario, &[Duplicate, JumpTooShort]);
    after(FAILED_APPEND).assert_no_violation();
    assert_eq!(after(twice).assert_violation().kind, JumpTooShort);
}

#[test]
fn a_number_is_given_twice_if_redis_loses_its_data_between_a_failover_and_the_next_check() {
    let scenario = Scenario {
        faults: 1,
        redis_loses_data: true,
        ..ONE_LOSS
    };
    let trace = CORRECT.explore(scenario, &[Duplicate]).assert_violation();
    assert_eq!(
        trace.steps,
        [
            DatabaseCopied,
            Commit(Reservation),
            DatabaseGoesBack { copy: 0 },
            RedisLosesEverything,
            Commit(Reservation)
        ]
    );
}

/// Then Redis may lose its data at any time until the next reservation.
#[test]
fn no_check_notices_a_failover_that_loses_only_a_reservation_that_was_not_journaled() {
    let outcome = CORRECT.explore(FAILED_APPEND, &[SequenceBehind]);
    assert_eq!(
        outcome.assert_violation().steps,
        [
            DatabaseCopied,
            Commit(Reservation),
            AppendFails(Reservation),
            DatabaseGoesBack { copy: 0 }
        ]
    );
}
