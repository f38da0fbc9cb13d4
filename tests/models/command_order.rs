//! Creates, edits, deletes and a purge, processed in any order by two workers.
//!
//! A create with an idempotency key was accepted under two numbers, because Redis lost its record
//! in between. Edits, deletes and the delete of the chat are in the queue too. Workers take
//! commands in any order, and read and write in separate steps. They may assume that a message is
//! new and not look for its row. The real planner (`ops::persist::plan`) decides what they
//! write. Inserting a row that already exists is a conflict, and the command is requeued. The model
//! keeps rows and sets of commands in a few bytes and converts them for the planner.

mod check;
mod commands;
mod protocol;
mod rows;
mod state;

use check::ALL;
use check::Violation::{
    AcceptedLost, Collision, CountDrift, EditLost, LiveInDeletedChat, NotIndexed, WrongResult,
};
use commands::{
    Field, create_chat, create_message, delete_chat, delete_message, edit_chat,
    edit_created_message, edit_message,
};
use model::command::Command;
use protocol::{CORRECT, Protocol};

/// One message, accepted under the numbers 1 and 2, with edits of both fields through both numbers.
fn edits() -> Vec<Command> {
    vec![
        create_message(1),
        create_message(2),
        edit_message(1, 1, Field::Text),
        edit_message(2, 2, Field::Metadata),
        edit_message(2, 3, Field::Text),
    ]
}

/// A chat that is edited and deleted while one of its messages is still queued.
fn deleted_chat() -> Vec<Command> {
    vec![
        create_chat(),
        create_message(1),
        edit_message(1, 1, Field::Metadata),
        edit_chat(2, Field::Text),
        delete_chat(3),
    ]
}

/// Two edits of the same state of a message, each through one of its numbers.
fn edits_with_a_condition() -> Vec<Command> {
    vec![
        create_message(1),
        create_message(2),
        edit_created_message(1, 1),
        edit_created_message(2, 2),
    ]
}

/// Almost every kind of command.
fn all_kinds() -> Vec<Command> {
    vec![
        create_chat(),
        create_message(1),
        create_message(2),
        edit_message(1, 1, Field::Text),
        edit_message(2, 2, Field::Metadata),
        delete_message(1, 3),
        delete_chat(4),
    ]
}

#[test]
fn any_order_at_two_workers_gives_the_same_rows_counts_and_index() {
    let states = CORRECT.explore(&all_kinds(), &ALL).assert_no_violation();
    assert!(
        states > 100_000,
        "only {states} states: the bounds are too tight"
    );
}

#[test]
fn batches_lead_to_the_same_rows_as_single_commands() {
    Protocol {
        batch: 2,
        ..CORRECT
    }
    .explore(&edits(), &ALL)
    .assert_no_violation();
    Protocol {
        batch: 2,
        ..CORRECT
    }
    .explore(&deleted_chat(), &ALL)
    .assert_no_violation();
}

#[test]
fn of_two_edits_of_the_same_state_at_most_one_is_applied_and_both_learn_which() {
    for batch in [1, 2] {
        let violations = [Collision, CountDrift, AcceptedLost, NotIndexed, WrongResult];
        Protocol { batch, ..CORRECT }
            .explore(&edits_with_a_condition(), &violations)
            .assert_no_violation();
    }
}

#[test]
fn a_condition_that_is_checked_at_each_delivery_reports_an_applied_edit_as_refused() {
    Protocol {
        results_stay: false,
        ..CORRECT
    }
    .explore(&edits_with_a_condition(), &[WrongResult])
    .assert_violation();
}

#[test]
fn without_row_locks_an_edit_is_lost() {
    Protocol {
        locks_rows: false,
        ..CORRECT
    }
    .explore(&edits(), &[EditLost])
    .assert_violation();
}

#[test]
fn without_unique_keys_a_message_that_is_assumed_to_be_new_overwrites_its_edits() {
    Protocol {
        unique_keys: false,
        ..CORRECT
    }
    .explore(&edits(), &[EditLost])
    .assert_violation();
}

#[test]
fn with_one_rev_per_row_an_edit_of_the_other_field_is_lost() {
    Protocol {
        field_revs: false,
        ..CORRECT
    }
    .explore(&edits(), &[EditLost])
    .assert_violation();
}

#[test]
fn an_alias_that_does_not_merge_its_stub_loses_edits() {
    Protocol {
        aliases_merge: false,
        ..CORRECT
    }
    .explore(&edits(), &[EditLost])
    .assert_violation();
}

#[test]
fn a_purge_that_runs_only_once_leaves_a_live_message_in_a_deleted_chat() {
    Protocol {
        purge_repeats: false,
        ..CORRECT
    }
    .explore(&deleted_chat(), &[LiveInDeletedChat])
    .assert_violation();
}
