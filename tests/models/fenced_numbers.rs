//! Numbers in Redis that are protected by a fencing token.
//!
//! The model has one sequence and its row in SQL, one or two running Redis processes, and API
//! processes that reserve blocks and install them late or never. Redis may restart with any record
//! it ever had, fail over while the old master keeps running, or lose everything. The fencing token
//! stands for Redis's `run_id` and `master_replid`. The embedded numbers follow the same protocol
//! with one process, which can also stop cleanly and give unused numbers back.

mod protocol;
mod state;

use crate::explore::explore;
use protocol::{CORRECT, Lease, Protocol};
use state::{Action, BLOCK_SIZE, Block, State, Violation};

const UNSAFE: [Violation; 2] = [Violation::Duplicate, Violation::NotRising];

#[test]
fn numbers_are_unique_and_rise_through_crashes_failovers_and_late_installs() {
    let states = CORRECT.explore(&UNSAFE).assert_no_violation();
    assert!(
        states > 100_000,
        "only {states} states: the bounds are too tight"
    );
}

#[test]
fn with_the_lease_numbers_have_no_gaps_unless_something_fails() {
    let all = [Violation::Duplicate, Violation::NotRising, Violation::Gap];
    Protocol {
        lease: Lease::Always,
        redis_faults: 1,
        ..CORRECT
    }
    .explore(&all)
    .assert_no_violation();
}

#[test]
fn reserving_early_without_the_lease_leaves_gaps_even_without_failures() {
    let broken = Protocol {
        lease: Lease::OnlyWhenUsedUp,
        redis_faults: 0,
        ..CORRECT
    };
    broken.explore(&UNSAFE).assert_no_violation();
    broken.explore(&[Violation::Gap]).assert_violation();
}

#[test]
fn an_api_killed_between_reserve_and_install_does_not_block_others() {
    let protocol = Protocol {
        lease: Lease::Always,
        redis_faults: 0,
        ..CORRECT
    };
    let block = Block {
        lo: 0,
        hi: BLOCK_SIZE,
        fencing_token: 0,
    };
    let killed = protocol.follow(&[
        Action::Reserve { process: 0 },
        Action::ApiKilledBeforeInstall { block },
    ]);
    let next = |state: &State| protocol.next(state);
    explore(killed.clone(), next, |state| {
        UNSAFE.into_iter().find(|violation| state.has(*violation))
    })
    .assert_no_violation();
    let all_given =
        |state: &State| (state.given.count_ones() == protocol.numbers).then_some("all given");
    explore(killed, next, all_given).assert_violation();
}

#[test]
fn without_the_fence_a_number_is_given_twice() {
    let trace = Protocol {
        fence: false,
        ..CORRECT
    }
    .explore(&[Violation::Duplicate])
    .assert_violation();
    assert_eq!(trace.steps.len(), 5);
}

#[test]
fn a_fence_that_ignores_promotions_gives_a_number_twice() {
    let broken = Protocol {
        promotion_changes_token: false,
        redis_faults: 1,
        ..CORRECT
    };
    broken.explore(&[Violation::Duplicate]).assert_violation();
}

#[test]
fn without_the_token_check_at_install_numbers_are_unique_but_may_fall() {
    let broken = Protocol {
        token_check: false,
        redis_faults: 1,
        ..CORRECT
    };
    broken.explore(&[Violation::NotRising]).assert_violation();
    broken
        .explore(&[Violation::Duplicate])
        .assert_no_violation();
}

#[test]
fn a_retried_install_and_a_flush_give_a_number_twice() {
    let broken = Protocol {
        install_retried: true,
        flush: true,
        ..CORRECT
    };
    let trace = broken.explore(&[Violation::Duplicate]).assert_violation();
    assert_eq!(trace.steps.len(), 6);
}

#[test]
fn after_a_flush_numbers_are_unique_but_may_fall() {
    let broken = Protocol {
        flush: true,
        redis_faults: 0,
        ..CORRECT
    };
    broken.explore(&[Violation::NotRising]).assert_violation();
    broken
        .explore(&[Violation::Duplicate])
        .assert_no_violation();
}

#[test]
fn a_restored_sequence_that_is_raised_gives_no_number_twice() {
    Protocol {
        restores: 1,
        redis_faults: 1,
        ..CORRECT
    }
    .explore(&UNSAFE)
    .assert_no_violation();
}

#[test]
fn a_backup_restored_twice_gives_no_number_twice_because_the_jump_grows() {
    let twice = Protocol {
        restores: 2,
        redis_faults: 1,
        reservations: 3,
        numbers: 3,
        ..CORRECT
    };
    twice.explore(&[Violation::Duplicate]).assert_no_violation();
    let constant_jump = Protocol {
        jump_grows: false,
        ..twice
    };
    constant_jump
        .explore(&[Violation::Duplicate])
        .assert_violation();
}

#[test]
fn a_restored_sequence_that_is_not_raised_is_safe_while_redis_keeps_its_record() {
    Protocol {
        restores: 1,
        redis_faults: 0,
        raise_after_restore: false,
        ..CORRECT
    }
    .explore(&UNSAFE)
    .assert_no_violation();
}

#[test]
fn a_restored_sequence_that_is_not_raised_gives_a_number_twice_after_redis_fails() {
    let broken = Protocol {
        restores: 1,
        raise_after_restore: false,
        ..CORRECT
    };
    broken.explore(&[Violation::Duplicate]).assert_violation();
}

#[test]
fn numbers_given_back_at_a_clean_stop_leave_no_gap() {
    let protocol = Protocol {
        lease: Lease::Always,
        redis_faults: 0,
        stops: 2,
        ..CORRECT
    };
    protocol
        .explore(&[Violation::Duplicate, Violation::NotRising, Violation::Gap])
        .assert_no_violation();
    Protocol {
        stops: 1,
        redis_faults: 1,
        ..CORRECT
    }
    .explore(&UNSAFE)
    .assert_no_violation();
}

#[test]
fn giving_back_a_block_that_is_not_the_last_gives_a_number_twice() {
    let broken = Protocol {
        stops: 1,
        redis_faults: 1,
        give_back_checked: false,
        ..CORRECT
    };
    broken.explore(&[Violation::Duplicate]).assert_violation();
}
