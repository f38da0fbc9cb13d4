//! A correct history has no anomalies, and each violation is reported with its guarantee.

use super::*;

const EXPECTATIONS: Expectations = Expectations {
    stored_on_accept: true,
    database_is_behind: 0..0,
    two_redis_primaries: 0..0,
};

fn scope() -> Scope {
    Scope {
        app: "A".into(),
        chat: Some(1),
    }
}

fn op(at: u64, invocation: Invocation, result: OperationResult) -> Operation {
    Operation {
        client: 1,
        scope: scope(),
        invocation,
        invoked_at: at,
        completed_at: at + 5,
        result,
        reason: None,
    }
}

fn create(content: &str) -> Invocation {
    Invocation::Create {
        key: None,
        content: content.into(),
    }
}

fn keyed(content: &str) -> Invocation {
    Invocation::Create {
        key: Some("key".into()),
        content: content.into(),
    }
}

fn ok(number: u64, id: &str, rev: u64) -> OperationResult {
    OperationResult::Ok {
        number,
        id: id.into(),
        rev,
    }
}

fn read(number: u64, id: &str, rev: u64) -> OperationResult {
    OperationResult::Row {
        number,
        id: id.into(),
        rev,
    }
}

fn edit(number: u64, content: &str) -> Invocation {
    Invocation::Edit {
        number,
        content: content.into(),
    }
}

/// A correct history that contains all operations and all results.
fn history() -> Vec<Operation> {
    vec![
        op(10, create("one"), ok(1, "a", 0)),
        op(20, keyed("two"), OperationResult::Unknown),
        op(30, keyed("two"), ok(2, "b", 0)),
        op(40, create("three"), OperationResult::Fail { status: 503 }),
        op(50, create("four"), ok(4, "d", 0)),
        op(60, Invocation::Read { number: 4 }, read(4, "d", 0)),
        op(70, edit(4, "four, better"), ok(4, "d", 1)),
        op(80, Invocation::Read { number: 4 }, read(4, "d", 1)),
        op(90, create("five"), ok(5, "e", 0)),
        op(100, Invocation::Delete { number: 5 }, ok(5, "e", 2)),
        op(110, Invocation::Count, OperationResult::Counted(3)),
        op(120, create("six"), OperationResult::Unknown),
        op(130, keyed("two"), ok(7, "b", 0)),
        op(140, create("eight"), ok(8, "h", 0)),
        op(
            150,
            Invocation::Read { number: 8 },
            OperationResult::Processing,
        ),
        op(160, Invocation::Count, OperationResult::Counted(5)),
        op(165, edit(8, "eight, better"), OperationResult::Processing),
    ]
}

fn row(id: &str, content: &str, rev: u64) -> Row {
    Row {
        id: id.into(),
        content: content.into(),
        rev,
    }
}

fn resolves_to(number: u64, id: &str) -> Resolution {
    Resolution::Row {
        number,
        id: id.into(),
    }
}

/// The final state that matches `history`. Number 3 was refused and 5 deleted; 6 was stored
/// although its client got no response; 7 is an alias of 2.
fn final_state() -> ScopeState {
    ScopeState {
        rows: BTreeMap::from([
            (1, row("a", "one", 0)),
            (2, row("b", "two", 0)),
            (4, row("d", "four, better", 1)),
            (6, row("f", "six", 0)),
            (8, row("h", "eight", 0)),
        ]),
        count: 5,
        gaps: vec![Gap {
            from: 3,
            to: 3,
            cause: "voided".into(),
        }],
        resolutions: BTreeMap::from([
            (1, resolves_to(1, "a")),
            (2, resolves_to(2, "b")),
            (3, Resolution::NeverStored),
            (4, resolves_to(4, "d")),
            (5, Resolution::Gone),
            (7, resolves_to(2, "b")),
            (8, resolves_to(8, "h")),
        ]),
        search_hits: Some(BTreeSet::from([1, 2, 4, 6, 8])),
        deleted: false,
    }
}

impl ScopeState {
    /// Adds a row to the list, the resolutions, the search hits and the count.
    fn add_row(&mut self, number: u64, id: &str, content: &str) {
        self.rows.insert(number, row(id, content, 0));
        self.resolutions.insert(number, resolves_to(number, id));
        self.gaps.retain(|gap| gap.from != number);
        self.search_hits.get_or_insert_default().insert(number);
        self.count += 1;
    }

    /// Removes a row everywhere. From then on, its number has this resolution.
    fn remove_row(&mut self, number: u64, resolution: Resolution) {
        self.rows.remove(&number);
        self.resolutions.insert(number, resolution);
        self.search_hits.get_or_insert_default().remove(&number);
        self.count -= 1;
    }
}

/// The guarantees that the changed history or final state violates.
fn violated(change: impl FnOnce(&mut Vec<Operation>, &mut ScopeState)) -> BTreeSet<Guarantee> {
    violated_with(&EXPECTATIONS, change)
}

fn violated_with(
    expectations: &Expectations,
    change: impl FnOnce(&mut Vec<Operation>, &mut ScopeState),
) -> BTreeSet<Guarantee> {
    let (mut history, mut state) = (history(), final_state());
    change(&mut history, &mut state);
    let final_state = FinalState {
        scopes: BTreeMap::from([(scope(), state)]),
    };
    let anomalies = check(&history, &final_state, expectations);
    anomalies.iter().map(|anomaly| anomaly.guarantee).collect()
}

#[track_caller]
fn assert_anomaly(guarantee: Guarantee, change: impl FnOnce(&mut Vec<Operation>, &mut ScopeState)) {
    assert_eq!(violated(change), BTreeSet::from([guarantee]));
}

#[test]
fn a_correct_history_has_no_anomalies() {
    assert_eq!(violated(|_, _| {}), BTreeSet::new());
}

#[test]
fn the_messages_of_a_deleted_chat_need_not_exist() {
    let empty = |_: &mut Vec<Operation>, state: &mut ScopeState| {
        *state = ScopeState {
            deleted: true,
            ..ScopeState::default()
        };
    };
    assert_eq!(violated(empty), BTreeSet::new());
}

#[test]
fn a_missing_accepted_message_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |_, state| {
        state.remove_row(8, Resolution::NotFound)
    });
}

#[test]
fn an_accepted_message_that_stays_in_processing_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |_, state| {
        state.remove_row(8, Resolution::Processing)
    });
}

#[test]
fn an_accepted_number_in_the_gap_ledger_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |_, state| {
        state.resolutions.insert(7, Resolution::NeverStored);
        state.gaps.push(Gap {
            from: 7,
            to: 7,
            cause: "block_lost".into(),
        });
    });
}

#[test]
fn a_message_that_is_gone_without_a_delete_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |history, _| {
        history
            .retain(|op| !matches!(op.invocation, Invocation::Delete { .. } | Invocation::Count));
    });
}

#[test]
fn a_lost_accepted_edit_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |_, state| {
        state.rows.insert(4, row("d", "four", 0));
    });
}

#[test]
fn a_lost_accepted_delete_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |_, state| state.add_row(5, "e", "five"));
}

#[test]
fn two_rows_for_one_key_are_an_anomaly() {
    assert_anomaly(Guarantee::Once, |history, state| {
        history.retain(|op| op.result != ok(7, "b", 0));
        state.add_row(7, "g", "two");
    });
}

#[test]
fn two_ids_for_one_key_are_an_anomaly() {
    assert_anomaly(Guarantee::Once, |history, state| {
        history[12].result = ok(7, "g", 0);
        history.push(op(
            170,
            Invocation::Delete { number: 2 },
            OperationResult::Unknown,
        ));
        state.remove_row(2, Resolution::Gone);
        state.add_row(7, "g", "two");
    });
}

#[test]
fn two_rows_for_a_create_with_an_unknown_result_are_an_anomaly() {
    assert_anomaly(Guarantee::Once, |_, state| state.add_row(9, "i", "six"));
}

#[test]
fn one_number_for_two_messages_is_an_anomaly() {
    assert!(violated(|history, _| history[4].result = ok(8, "d", 0)).contains(&Guarantee::Unique));
}

#[test]
fn a_number_that_resolves_to_another_message_is_an_anomaly() {
    assert_anomaly(Guarantee::Unique, |_, state| {
        state.resolutions.insert(8, resolves_to(6, "f"));
    });
}

#[test]
fn a_number_below_one_that_was_accepted_earlier_is_an_anomaly() {
    assert_anomaly(Guarantee::Increasing, |history, _| {
        let (one, four) = (history[0].clone(), history[4].clone());
        history[0] = Operation {
            invoked_at: four.invoked_at,
            completed_at: four.completed_at,
            ..one.clone()
        };
        history[4] = Operation {
            invoked_at: one.invoked_at,
            completed_at: one.completed_at,
            ..four
        };
    });
}

#[test]
fn a_missing_number_without_a_gap_is_an_anomaly() {
    assert_anomaly(Guarantee::Explained, |_, state| state.gaps.clear());
}

#[test]
fn a_gap_that_contains_a_row_is_an_anomaly() {
    assert_anomaly(Guarantee::Explained, |_, state| state.gaps[0].to = 4);
}

#[test]
fn a_gap_with_an_unknown_cause_is_an_anomaly() {
    assert_anomaly(Guarantee::Explained, |_, state| {
        state.gaps[0].cause = "oops".into()
    });
}

#[test]
fn a_wrong_final_count_is_an_anomaly() {
    assert_anomaly(Guarantee::ExactCount, |_, state| state.count = 6);
}

#[test]
fn a_count_that_misses_an_accepted_message_is_an_anomaly() {
    assert_anomaly(Guarantee::ExactCount, |history, _| {
        history[15].result = OperationResult::Counted(2);
    });
}

#[test]
fn a_count_above_the_number_of_creates_is_an_anomaly() {
    assert_anomaly(Guarantee::ExactCount, |history, _| {
        history[10].result = OperationResult::Counted(4);
    });
}

#[test]
fn a_row_that_search_does_not_find_is_an_anomaly() {
    assert_anomaly(Guarantee::Searchable, |_, state| {
        state.search_hits = Some(BTreeSet::from([1, 2, 4, 6]));
    });
}

#[test]
fn a_deleted_message_that_search_finds_is_an_anomaly() {
    assert_anomaly(Guarantee::Searchable, |_, state| {
        state.search_hits = Some(BTreeSet::from([1, 2, 4, 5, 6, 8]));
    });
}

#[test]
fn text_of_another_tenant_is_an_anomaly() {
    assert_anomaly(Guarantee::Applications, |history, state| {
        let foreign = Scope {
            app: "B".into(),
            chat: Some(1),
        };
        history.push(Operation {
            scope: foreign,
            ..op(170, create("secret"), OperationResult::Unknown)
        });
        state.rows.insert(6, row("f", "secret", 0));
    });
}

#[test]
fn a_refused_create_that_left_a_row_is_an_anomaly() {
    assert_anomaly(Guarantee::DefiniteErrors, |_, state| {
        state.add_row(3, "c", "three")
    });
}

#[test]
fn an_edit_that_was_refused_as_not_yet_stored_but_executed_is_an_anomaly() {
    assert_anomaly(Guarantee::Durable, |_, state| {
        state.rows.insert(8, row("h", "eight, better", 0));
    });
}

#[test]
fn a_row_that_no_client_created_is_an_anomaly() {
    assert_anomaly(Guarantee::DefiniteErrors, |_, state| {
        state.rows.insert(6, row("f", "unknown text", 0));
    });
}

#[test]
fn a_404_for_an_accepted_number_is_an_anomaly() {
    assert_anomaly(Guarantee::ReadYourWrites, |history, _| {
        history[14].result = OperationResult::Fail { status: 404 };
    });
}

#[test]
fn an_older_revision_after_a_newer_one_is_an_anomaly() {
    assert_anomaly(Guarantee::ReadYourWrites, |history, _| {
        history.push(op(170, Invocation::Read { number: 4 }, read(4, "d", 0)));
    });
}

#[test]
fn an_anomaly_names_the_guarantee_the_scope_and_the_problem() {
    let final_state = FinalState {
        scopes: BTreeMap::from([(
            scope(),
            ScopeState {
                count: 6,
                ..final_state()
            },
        )]),
    };
    let anomalies = check(&history(), &final_state, &EXPECTATIONS);
    let text: Vec<String> = anomalies.iter().map(ToString::to_string).collect();
    assert_eq!(
        text,
        ["I6 exact count, chat 1 of A: the count is 6 and there are 5 rows"]
    );
}

#[test]
fn a_read_may_be_stale_only_while_the_database_is_behind() {
    let expectations = Expectations {
        database_is_behind: 200..300,
        ..EXPECTATIONS
    };
    for result in [read(4, "d", 0), OperationResult::Fail { status: 404 }] {
        for (at, is_allowed) in [(190, false), (198, true), (299, true), (300, false)] {
            let stale = op(at, Invocation::Read { number: 4 }, result.clone());
            let violated = violated_with(&expectations, |history, _| history.push(stale));
            assert_eq!(violated.is_empty(), is_allowed, "{result:?} at {at}");
        }
    }
}

#[test]
fn a_message_must_come_back_after_the_database_was_behind() {
    let expectations = Expectations {
        database_is_behind: 0..300,
        ..EXPECTATIONS
    };
    let violated = violated_with(&expectations, |_, state| {
        state.remove_row(8, Resolution::NotFound);
    });
    assert_eq!(violated, BTreeSet::from([Guarantee::Durable]));
}

#[test]
fn numbers_may_fall_only_around_two_redis_primaries() {
    for (two_redis_primaries, is_allowed) in [(200..206, true), (210..216, true), (220..230, false)]
    {
        let expectations = Expectations {
            two_redis_primaries,
            ..EXPECTATIONS
        };
        let violated = violated_with(&expectations, |history, state| {
            for (at, number, name) in [(200, 10, "ten"), (210, 9, "nine")] {
                history.push(op(at, create(name), ok(number, name, 0)));
                state.add_row(number, name, name);
            }
        });
        assert_eq!(violated.is_empty(), is_allowed, "{expectations:?}");
    }
}

#[test]
fn a_message_under_a_number_that_its_client_never_got_is_an_anomaly() {
    assert_anomaly(Guarantee::Unique, |_, state| {
        state.remove_row(8, resolves_to(9, "h"));
        state.add_row(9, "h", "eight");
    });
}

#[test]
fn a_jump_of_the_numbers_needs_a_gap_of_its_whole_length() {
    const NEXT: u64 = 1_000_000_000_000;
    for (to, is_explained) in [(NEXT - 1, true), (NEXT - 2, false)] {
        let violated = violated(|history, state| {
            history.push(op(200, create("next"), ok(NEXT, "n", 0)));
            state.add_row(NEXT, "n", "next");
            let cause = "block_lost".into();
            state.gaps.push(Gap { from: 9, to, cause });
        });
        assert_eq!(violated.is_empty(), is_explained, "{violated:?}");
    }
}
