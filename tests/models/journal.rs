//! The database goes back, and the journal brings back what it has lost.
//!
//! The model has one application, two commands and one sequence. The database may go back to a copy
//! of any earlier moment, even between two transactions of a check, and also to a copy of an
//! abandoned timeline. Checks may run at once and stop for ever at any step. Commands only add
//! rows: `command_order` shows that their order does not matter. Entries and commit ids never
//! expire, and all clocks agree.

mod check;
mod faults;
mod numbers;
mod protocol;
mod state;
mod writes;

use protocol::{CORRECT, Protocol, Scenario};
use state::Violation::{DeadLetter, Lost, MistakeReplayed, NoReset};
use state::Write::{Application, Message, Mistake, Reservation};
use state::{Action, CheckStep};

const ONE_LOSS: Scenario = Scenario {
    first_steps: &[],
    writes: &[Application, Message],
    losses: 1,
    checks: 1,
    checks_at_once: 1,
    page_entries: 2,
    faults: 1,
    entries_duplicated: true,
    reservation_appends_fail: false,
    redis_loses_data: false,
};

const TWO_LOSSES: Scenario = Scenario {
    losses: 2,
    ..ONE_LOSS
};

const TWO_CHECKS_AT_ONCE: Scenario = Scenario {
    writes: &[Message],
    checks: 2,
    checks_at_once: 2,
    faults: 0,
    ..TWO_LOSSES
};

/// The application and its message are in different pages, and both are newer than the first
/// transactions of both checks.
const TWO_CHECKS_OF_SEVERAL_PAGES: Scenario = Scenario {
    first_steps: &[
        Action::CheckBegins,
        Action::CheckBegins,
        Action::DatabaseCopied,
        Action::Commit(Application),
        Action::Append(Application),
        Action::DatabaseCopied,
        Action::Commit(Message),
        Action::Append(Message),
    ],
    writes: &[Application, Message],
    page_entries: 1,
    ..TWO_CHECKS_AT_ONCE
};

const MISTAKE: Scenario = Scenario {
    writes: &[Message, Mistake],
    page_entries: 1,
    faults: 0,
    ..TWO_LOSSES
};

#[test]
fn an_acknowledged_command_survives_two_losses_of_the_database() {
    let outcome = CORRECT.explore(TWO_LOSSES, &[Lost, DeadLetter, NoReset]);
    let states = outcome.assert_no_violation();
    assert!(
        states > 10_000,
        "only {states} states: the bounds are too tight"
    );
}

#[test]
fn checks_that_run_at_once_lose_nothing() {
    for scenario in [TWO_CHECKS_AT_ONCE, TWO_CHECKS_OF_SEVERAL_PAGES] {
        let outcome = CORRECT.explore(scenario, &[Lost, DeadLetter]);
        outcome.assert_no_violation();
    }
}

#[test]
fn a_restore_up_to_a_time_omits_the_mistake_for_ever_and_nothing_else() {
    let outcome = CORRECT.explore(MISTAKE, &[Lost, MistakeReplayed, NoReset]);
    outcome.assert_no_violation();
}

#[test]
fn without_the_journal_a_failover_loses_an_acknowledged_command() {
    let broken = Protocol {
        journals_commands: false,
        ..CORRECT
    };
    assert_eq!(
        broken.explore(ONE_LOSS, &[Lost]).assert_violation().steps,
        [
            Action::DatabaseCopied,
            Action::Commit(Application),
            Action::DatabaseGoesBack { copy: 0 }
        ]
    );
}

#[test]
fn acknowledging_before_the_entry_is_confirmed_loses_a_command() {
    let broken = Protocol {
        awaits_append: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[Lost]).assert_violation();
}

#[test]
fn not_journaling_what_is_stored_already_loses_a_command() {
    let broken = Protocol {
        journals_duplicates: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[Lost]).assert_violation();
}

#[test]
fn looking_only_at_the_end_of_the_journal_misses_a_loss_behind_a_new_entry() {
    let broken = Protocol {
        compares_every_entry: false,
        ..CORRECT
    };
    let scenario = Scenario {
        writes: &[Message, Reservation],
        ..ONE_LOSS
    };
    broken.explore(scenario, &[Lost]).assert_violation();
}

#[test]
fn a_cursor_outside_the_database_misses_the_loss_of_checked_entries() {
    let broken = Protocol {
        cursor_in_database: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[Lost]).assert_violation();
}

#[test]
fn moving_the_cursor_without_the_commits_of_the_replay_loses_a_command_in_a_second_failover() {
    let broken = Protocol {
        requires_replay: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[Lost]).assert_no_violation();
    broken.explore(TWO_LOSSES, &[Lost]).assert_violation();
}

#[test]
fn not_looking_for_the_other_entries_of_a_page_again_loses_a_command() {
    let broken = Protocol {
        requires_present_entries: false,
        ..CORRECT
    };
    broken.explore(TWO_LOSSES, &[Lost]).assert_violation();
}

#[test]
fn the_cursor_alone_does_not_prove_that_earlier_pages_were_there_during_a_replay() {
    let without_last_commit = Protocol {
        requires_last_commit: false,
        ..CORRECT
    };
    let without_ids_of_moves = Protocol {
        moves_have_ids: false,
        ..CORRECT
    };
    for broken in [without_last_commit, without_ids_of_moves] {
        let outcome = broken.explore(TWO_CHECKS_OF_SEVERAL_PAGES, &[DeadLetter]);
        outcome.assert_violation();
    }
}

#[test]
fn a_replay_that_publishes_dead_letters_at_once_rejects_a_message_in_a_second_failover() {
    let broken = Protocol {
        defers_dead_letters: false,
        ..CORRECT
    };
    broken.explore(TWO_LOSSES, &[DeadLetter]).assert_violation();
}

#[test]
fn a_command_that_does_not_wait_for_its_lost_application_becomes_a_dead_letter() {
    let broken = Protocol {
        waits_for_application: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[DeadLetter]).assert_violation();
}

#[test]
fn without_looking_ahead_for_omissions_the_mistake_is_replayed() {
    let broken = Protocol {
        looks_ahead: false,
        ..CORRECT
    };
    let outcome = broken.explore(MISTAKE, &[MistakeReplayed]);
    outcome.assert_violation();
}

#[test]
fn without_a_record_of_the_loss_webhooks_get_no_reset() {
    let broken = Protocol {
        records_loss: false,
        ..CORRECT
    };
    broken.explore(ONE_LOSS, &[NoReset]).assert_violation();
}

#[test]
fn a_second_failover_while_two_checks_replay_can_leave_webhooks_without_a_second_reset() {
    let outcome = CORRECT.explore(TWO_CHECKS_AT_ONCE, &[NoReset]);
    let mut steps = outcome.assert_violation().steps;
    steps.retain(
        |action| matches!(action, Action::Check { step, .. } if *step == CheckStep::RecordLoss),
    );
    assert_eq!(steps.len(), 2);
}
