//! Conformance tests for the ledger of gaps in `Upkeep`, and for the gap pass (`ops::gaps`) on top
//! of it, one function per promise.
//!
//! The pass only needs `Numbers::last_assigned` and `Subscriber::backlog`, which two small
//! fakes provide.

use super::fixture::{
    NOW, Store, TIMEOUT, Tenant, create_message, edit_message, expect_live, number, retry,
};
use async_trait::async_trait;
use model::GapCause::{self, BlockLost, Voided};
use model::command::{Command, CreateMessage, Queue};
use model::error::{Error, Result};
use model::{ChatKey, Gap, Millis, Number, Partitions, Scope, State, Uid};
use ops::gaps::{GRACE_MS, SWEPT_ROWS, explain_all_at_start, flag_if_late, run_pass};
use ports::{
    Backlog, BlockRequest, Deliveries, Explanation, IdempotencyClaim, Lookup, NumberGrant, Numbers,
    Subscriber, Watermark, Window,
};
use std::collections::{BTreeMap, BTreeSet};

/// Knows the last number given in each scope.
pub(crate) struct FakeNumbers(pub(crate) BTreeMap<Scope, u64>);

#[async_trait]
impl Numbers for FakeNumbers {
    async fn take(&self, _: Scope, _: Option<IdempotencyClaim>) -> Result<NumberGrant> {
        Err(Error::internal("the gap pass takes no number"))
    }
    fn settle(&self, _: Scope, _: Uid, _: Number) {}
    async fn release(&self, _: Scope, _: Uid, _: Number) {}
    async fn is_claimed(&self, _: Scope, _: Uid) -> Result<bool> {
        Ok(false)
    }
    async fn mark(&self, _: ChatKey, _: State) {}
    async fn begin_deletion(&self, _: ChatKey) -> Result<()> {
        Ok(())
    }
    async fn last_assigned(&self, scope: Scope) -> Result<u64> {
        Ok(self.0.get(&scope).copied().unwrap_or(0))
    }
    async fn close(&self) -> Result<()> {
        Ok(())
    }
}

pub(crate) struct FakeSubscriber(pub(crate) Backlog);

#[async_trait]
impl Subscriber for FakeSubscriber {
    fn partitions(&self) -> Partitions {
        Partitions::ONE
    }
    fn consume(&self, _: Queue, _: u32) -> Box<dyn Deliveries> {
        panic!("the gap pass consumes nothing")
    }
    async fn backlog(&self) -> Result<Backlog> {
        Ok(self.0.clone())
    }
}

pub(super) async fn reserve(tenant: &Tenant, scope: Scope, size: u32, expected_lo: Option<u64>) {
    let request = BlockRequest {
        scope,
        size,
        expected_lo,
        at_least: 0,
    };
    retry(|| {
        tenant
            .store
            .sequences
            .reserve(std::slice::from_ref(&request))
    })
    .await;
}

async fn set_marks(store: &Store, scope: Scope, seen: u64, now: Millis) {
    let seen = [(scope, seen)];
    retry(|| store.upkeep.set_marks(&seen, now)).await;
}

async fn explain(store: &Store, scope: Scope, gaps: &[Gap], through: u64) {
    let explanations = [Explanation {
        scope,
        gaps: gaps.to_vec(),
        through,
    }];
    retry(|| store.upkeep.explain(&explanations)).await;
}

/// Runs one pass at `now`, without a backlog. The last number given in the scope is `given`.
async fn run_pass_at(store: &Store, scope: Scope, given: u64, now: Millis) {
    run_pass_with(store, &[(scope, given)], Backlog::default(), now).await;
}

async fn run_pass_with(store: &Store, given: &[(Scope, u64)], backlog: Backlog, now: Millis) {
    let numbers = FakeNumbers(given.iter().copied().collect());
    let queues = FakeSubscriber(backlog);
    retry(|| run_pass(&*store.upkeep, &numbers, &queues, now, TIMEOUT)).await;
}

/// Runs two passes, one grace period apart.
pub(super) async fn run_two_passes(store: &Store, scope: Scope, given: u64) {
    run_pass_at(store, scope, given, NOW).await;
    run_pass_at(store, scope, given, NOW.plus(GRACE_MS)).await;
}

async fn watermark(store: &Store, scope: Scope) -> Option<Watermark> {
    let mut after = None;
    loop {
        let page = store
            .upkeep
            .unexplained(after, 2)
            .await
            .expect("unexplained");
        after = Some(page.last()?.scope);
        if let Some(found) = page.into_iter().find(|found| found.scope == scope) {
            return Some(found);
        }
    }
}

async fn trim_gaps(store: &Store, stubs_before: Millis) -> u64 {
    retry(|| store.upkeep.trim_gaps(SWEPT_ROWS, stubs_before)).await
}

async fn gaps_of(tenant: &Tenant, chat: u64) -> Vec<(u64, u64, GapCause)> {
    let gaps = tenant
        .store
        .reader
        .gaps(tenant.id, number(chat), 0, 1_000)
        .await;
    let gaps = expect_live(gaps.expect("gaps")).data;
    gaps.iter()
        .map(|gap| (gap.from.get(), gap.to.get(), gap.cause))
        .collect()
}

// -------------------------------------------------------------------------------------- the ledger

pub(crate) async fn a_scope_is_unexplained_until_it_is_explained_to_its_end(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    assert_eq!(watermark(&store, scope).await, None);
    reserve(&tenant, scope, 10, None).await;
    let fresh = Watermark {
        scope,
        high: 10,
        explained: 0,
        seen: None,
    };
    assert_eq!(watermark(&store, scope).await, Some(fresh));
    set_marks(&store, scope, 4, NOW).await;
    set_marks(&store, scope, 9, NOW.plus(5)).await;
    let marked = Watermark {
        seen: Some((4, NOW)),
        ..fresh
    };
    assert_eq!(
        watermark(&store, scope).await,
        Some(marked),
        "the first mark stays"
    );
    explain(&store, scope, &[], 4).await;
    let explained = Watermark {
        explained: 4,
        ..fresh
    };
    assert_eq!(watermark(&store, scope).await, Some(explained));
    explain(&store, scope, &[], 2).await;
    assert_eq!(
        watermark(&store, scope).await,
        Some(explained),
        "the watermark never goes back"
    );
    set_marks(&store, scope, 9, NOW.plus(7)).await;
    explain(&store, scope, &[], 4).await;
    let marked = Watermark {
        seen: Some((9, NOW.plus(7))),
        ..explained
    };
    assert_eq!(
        watermark(&store, scope).await,
        Some(marked),
        "a mark above the explained numbers stays"
    );
    explain(&store, scope, &[], 10).await;
    assert_eq!(watermark(&store, scope).await, None);
    reserve(&tenant, scope, 5, Some(10)).await;
    let more = Watermark {
        high: 15,
        explained: 10,
        ..fresh
    };
    assert_eq!(watermark(&store, scope).await, Some(more));
}

pub(crate) async fn many_scopes_are_marked_and_explained_in_one_call(store: Store) {
    let tenant = Tenant::with_chats(&store, 5).await;
    let scopes: Vec<Scope> = (1..=5).map(|n| Scope::Messages(tenant.chat(n))).collect();
    for scope in &scopes {
        reserve(&tenant, *scope, 10, None).await;
    }
    let seen: Vec<(Scope, u64)> = scopes.iter().copied().zip(1..).collect();
    retry(|| store.upkeep.set_marks(&seen, NOW)).await;
    for (scope, seen) in &seen {
        let found = watermark(&store, *scope).await;
        assert_eq!(found.and_then(|found| found.seen), Some((*seen, NOW)));
    }
    tenant.create_messages(2, [1]).await;
    let explanation = |(scope, seen): &(Scope, u64)| Explanation {
        scope: *scope,
        gaps: vec![Gap {
            from: number(1),
            to: number(*seen),
            cause: Voided,
            noted_at: NOW,
        }],
        through: *seen,
    };
    let explanations: Vec<Explanation> = seen.iter().map(explanation).collect();
    retry(|| store.upkeep.explain(&explanations)).await;
    for n in [1, 3, 4, 5] {
        assert_eq!(gaps_of(&tenant, n).await, [(1, n, Voided)]);
    }
    assert_eq!(gaps_of(&tenant, 2).await, [(2, 2, Voided)]);
}

pub(crate) async fn revisions_are_not_explained(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    reserve(&tenant, Scope::Revs(tenant.chat(1)), 10, None).await;
    assert_eq!(watermark(&store, Scope::Revs(tenant.chat(1))).await, None);
}

pub(crate) async fn scopes_are_listed_in_the_order_of_their_keys(store: Store) {
    let tenant = Tenant::with_chats(&store, 12).await;
    let mut scopes = vec![Scope::Chats(tenant.app())];
    scopes.extend((1..=12).map(|chat| Scope::Messages(tenant.chat(chat))));
    for scope in &scopes {
        reserve(&tenant, *scope, 3, None).await;
    }
    let (mut listed, mut after) = (Vec::new(), None);
    loop {
        let page = store
            .upkeep
            .unexplained(after, 3)
            .await
            .expect("unexplained");
        let Some(last) = page.last() else { break };
        after = Some(last.scope);
        listed.extend(page.into_iter().map(|found| found.scope));
    }
    listed.retain(|scope| scopes.contains(scope));
    assert_eq!(listed, scopes);
}

pub(crate) async fn rows_and_aliases_are_present_and_stubs_are_not(store: Store) {
    let tenant = Tenant::with_chats(&store, 3).await;
    let creates = tenant.create_messages(1, [1, 2, 5]).await;
    tenant.delete_messages(1, 1, [2]).await;
    let alias = CreateMessage {
        key: tenant.message(1, 4),
        ..creates[0].clone()
    };
    tenant.execute([Command::CreateMessage(alias)]).await;
    tenant
        .execute([edit_message(tenant.message(1, 3), 2, "stub")])
        .await;
    tenant.create_messages(7, [1]).await; // Chat 7 is a stub.
    let present = |scope, lo, hi, limit| {
        let gaps = store.upkeep.clone();
        async move { gaps.present(scope, lo, hi, limit).await.expect("present") }
    };
    let messages = Scope::Messages(tenant.chat(1));
    assert_eq!(present(messages, 0, 10, 10).await, [1, 2, 4, 5]);
    assert_eq!(present(messages, 1, 4, 10).await, [2, 4]);
    assert_eq!(present(messages, 0, 10, 3).await, [1, 2, 4]);
    assert_eq!(
        present(Scope::Chats(tenant.app()), 0, 10, 10).await,
        [1, 2, 3]
    );
}

pub(crate) async fn a_number_stored_meanwhile_is_left_out_of_its_gap(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    tenant.create_messages(1, [3, 6]).await;
    let gaps = [Gap {
        from: number(1),
        to: number(6),
        cause: Voided,
        noted_at: NOW,
    }];
    explain(&store, scope, &gaps, 6).await;
    let expected = [(1, 2, Voided), (4, 5, Voided)];
    assert_eq!(gaps_of(&tenant, 1).await, expected);
    // A pass that is interrupted after this commit repeats the explanation.
    explain(&store, scope, &gaps, 6).await;
    assert_eq!(gaps_of(&tenant, 1).await, expected);
}

pub(crate) async fn a_row_that_is_stored_late_is_removed_from_its_gap(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    run_two_passes(&store, scope, 6).await;
    assert_eq!(gaps_of(&tenant, 1).await, [(1, 6, Voided)]);
    let late = tenant.create_messages(1, [1, 4]).await;
    // The row takes precedence over the gap immediately.
    expect_live(tenant.read(1, 4).await);
    let alias = CreateMessage {
        key: tenant.message(1, 6),
        ..late[0].clone()
    };
    tenant.execute([Command::CreateMessage(alias)]).await;
    expect_live(tenant.read(1, 6).await);
    assert_eq!(trim_gaps(&store, NOW).await, 3);
    assert_eq!(gaps_of(&tenant, 1).await, [(2, 3, Voided), (5, 5, Voided)]);
    assert_eq!(trim_gaps(&store, NOW).await, 0);
}

pub(crate) async fn a_retried_create_whose_number_became_a_gap_gets_a_new_one(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    run_two_passes(&store, scope, 6).await;
    let retried = |number| {
        Command::CreateMessage(CreateMessage {
            late: true,
            ..create_message(tenant.message(1, number), "late")
        })
    };
    // Delivered twice.
    tenant.execute([retried(4)]).await;
    tenant.execute([retried(4)]).await;
    tenant.execute([retried(8)]).await;
    assert_eq!(expect_live(tenant.read(1, 4).await).number, number(11));
    assert_eq!(
        expect_live(tenant.read(1, 8).await).number,
        number(8),
        "number 8 is in no gap"
    );
    let after = Window::After(6);
    let page = store.reader.messages(tenant.id, number(1), after, 10).await;
    let Ok(Lookup::Live(page)) = page else {
        panic!("the chat is live: {page:?}")
    };
    let numbers: Vec<u64> = page.data.iter().map(|one| one.number.get()).collect();
    assert_eq!(
        numbers,
        [8, 11],
        "a client that has read up to 6 finds both"
    );
}

pub(crate) async fn a_late_create_keeps_the_edits_and_deletes_that_came_before_it(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    tenant
        .execute([edit_message(tenant.message(1, 1), 1, "edited")])
        .await;
    tenant.delete_messages(1, 2, [2]).await;
    run_two_passes(&store, scope, 2).await;
    let late = [1, 2].map(|number| {
        let mut create = Command::CreateMessage(create_message(tenant.message(1, number), "late"));
        flag_if_late(&mut create, NOW.plus(GRACE_MS));
        create
    });
    tenant.execute(late).await;
    let edited = expect_live(tenant.read(1, 1).await);
    assert_eq!(
        (edited.number, edited.content.as_str()),
        (number(11), "edited")
    );
    assert_eq!(tenant.read(1, 2).await, Lookup::Deleted);
    assert_eq!(tenant.messages_count(1).await, 1);
}

pub(crate) async fn a_scope_has_changed_from_a_fold_until_it_is_marked(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    let changed = async || {
        let all = retry(|| store.upkeep.changed(SWEPT_ROWS)).await.into_iter();
        let own = all.map(|it| it.scope).filter(|it| it.app() == tenant.app());
        own.collect::<BTreeSet<_>>()
    };
    tenant.create_messages(2, [1]).await;
    store.fold_in_one_transaction().await;
    let (chats, messages) = (Scope::Chats(tenant.app()), Scope::Messages(tenant.chat(2)));
    assert_eq!(changed().await, [chats, messages].into());
    set_marks(&store, chats, 0, NOW).await;
    set_marks(&store, messages, 1, NOW).await;
    assert_eq!(changed().await, [].into());
    explain(&store, messages, &[], 1).await;
    assert_eq!(changed().await, [messages].into());
}

pub(crate) async fn a_sweep_continues_where_the_last_one_ended_and_then_starts_again(store: Store) {
    let tenant = Tenant::with_chats(&store, 5).await;
    let scopes: Vec<Scope> = (1..=5).map(|n| Scope::Messages(tenant.chat(n))).collect();
    for scope in &scopes {
        reserve(&tenant, *scope, 10, None).await;
    }
    let mut swept = Vec::new();
    while swept.len() < 10 {
        let page = retry(|| store.upkeep.sweep(2)).await;
        assert!(page.len() <= 2);
        swept.extend(
            page.iter()
                .map(|it| it.scope)
                .filter(|it| scopes.contains(it)),
        );
    }
    assert_eq!(swept[..10], scopes.repeat(2));
}

pub(crate) async fn the_stub_of_a_message_in_an_old_gap_is_removed_and_that_of_a_chat_stays(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let messages = Scope::Messages(tenant.chat(1));
    reserve(&tenant, messages, 10, None).await;
    tenant
        .execute([edit_message(tenant.message(1, 2), 1, "stub")])
        .await;
    run_two_passes(&store, messages, 3).await;
    assert_eq!(tenant.read(1, 2).await, Lookup::NeverStored(Voided));
    trim_gaps(&store, NOW.plus(2 * GRACE_MS)).await;
    let keys = store
        .global_reader
        .message_keys(tenant.chat(1), 0, 10)
        .await;
    assert_eq!(keys.expect("message_keys"), []);
    // The create of chat 2 never arrives, but a message in it does.
    let chats = Scope::Chats(tenant.app());
    reserve(&tenant, chats, 10, None).await;
    tenant.create_messages(2, [1]).await;
    run_two_passes(&store, chats, 2).await;
    let keys = store
        .global_reader
        .message_keys(tenant.chat(2), 0, 10)
        .await;
    assert_eq!(keys.expect("message_keys"), [tenant.message(2, 1)]);
    let chat = store.reader.chat(tenant.id, number(2)).await.expect("chat");
    assert_eq!(chat, Lookup::NeverStored(Voided));
}

pub(crate) async fn a_chat_in_a_gap_has_no_lists(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let chats = Scope::Chats(tenant.app());
    reserve(&tenant, chats, 10, None).await;
    run_two_passes(&store, chats, 2).await;
    let (reader, chat) = (&store.reader, number(2));
    let messages = reader.messages(tenant.id, chat, Window::After(0), 10).await;
    assert_eq!(messages.expect("messages"), Lookup::NeverStored(Voided));
    let gaps = reader.gaps(tenant.id, chat, 0, 10).await;
    assert_eq!(gaps.expect("gaps"), Lookup::NeverStored(Voided));
}

// ---------------------------------------------------------------------------------------- the pass

pub(crate) async fn numbers_are_explained_once_the_queues_are_a_grace_period_past_their_mark(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    tenant.create_messages(1, [2]).await;
    let since = |oldest| Backlog {
        oldest_accepted_at: Some(NOW.plus(oldest)),
        ..Backlog::default()
    };
    run_pass_at(&store, scope, 3, NOW).await;
    run_pass_at(&store, scope, 9, NOW.plus(GRACE_MS - 1)).await;
    assert_eq!(gaps_of(&tenant, 1).await, [], "too early");
    let later = NOW.plus(2 * GRACE_MS);
    run_pass_with(&store, &[(scope, 9)], since(GRACE_MS - 1), later).await;
    assert_eq!(gaps_of(&tenant, 1).await, [], "a create may still wait");
    run_pass_with(&store, &[(scope, 9)], since(GRACE_MS), later).await;
    let expected = [(1, 1, Voided), (3, 3, Voided)];
    assert_eq!(
        gaps_of(&tenant, 1).await,
        expected,
        "only numbers given before the mark"
    );
    assert_eq!(tenant.read(1, 4).await, Lookup::Absent);
}

pub(crate) async fn a_dead_letter_holds_up_only_the_gaps_of_its_application(store: Store) {
    let (held, other) = (
        Tenant::with_chats(&store, 1).await,
        Tenant::with_chats(&store, 1).await,
    );
    let given = [&held, &other].map(|tenant| (Scope::Messages(tenant.chat(1)), 2));
    for (scope, _) in given {
        reserve(&held, scope, 10, None).await;
    }
    let backlog = Backlog {
        oldest_accepted_at: None,
        apps_with_dead_letters: [held.app()].into(),
    };
    for now in [NOW, NOW.plus(GRACE_MS)] {
        run_pass_with(&store, &given, backlog.clone(), now).await;
    }
    assert_eq!(gaps_of(&held, 1).await, []);
    assert_eq!(gaps_of(&other, 1).await, [(1, 2, Voided)]);
}

pub(crate) async fn a_pass_continues_where_the_last_one_ended(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    tenant.create_messages(1, [1]).await;
    let mut now = NOW;
    for given in [2, 4, 4, 7] {
        run_pass_at(&store, scope, given, now).await;
        now = now.plus(GRACE_MS);
        run_pass_at(&store, scope, given, now).await;
    }
    let expected = [(2, 2, Voided), (3, 4, Voided), (5, 7, Voided)];
    assert_eq!(gaps_of(&tenant, 1).await, expected);
}

pub(crate) async fn a_pass_that_explained_numbers_marks_the_next_ones(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    run_pass_at(&store, scope, 2, NOW).await;
    let later = NOW.plus(GRACE_MS);
    run_pass_at(&store, scope, 7, later).await;
    let expected = Watermark {
        scope,
        high: 10,
        explained: 2,
        seen: Some((7, later)),
    };
    assert_eq!(watermark(&store, scope).await, Some(expected));
}

pub(crate) async fn missing_numbers_up_to_a_jump_are_a_lost_block(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    tenant.create_messages(1, [1, 3]).await;
    // The process that held the numbers 4 to 10 has died, and the next process starts above them.
    reserve(&tenant, scope, 10, None).await;
    tenant.create_messages(1, [11, 13]).await;
    run_two_passes(&store, scope, 13).await;
    let expected = [(2, 2, Voided), (4, 10, BlockLost), (12, 12, Voided)];
    assert_eq!(gaps_of(&tenant, 1).await, expected);
}

pub(crate) async fn a_pass_explains_no_more_than_was_reserved(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 10, None).await;
    // A `Numbers` that does not know its last given number returns an upper bound.
    run_two_passes(&store, scope, u64::MAX >> 8).await;
    assert_eq!(gaps_of(&tenant, 1).await, [(1, 10, Voided)]);
}

pub(crate) async fn after_a_pass_every_number_is_stored_or_explained(store: Store) {
    const GIVEN: u64 = 200;
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    let mut held = None;
    for block in 0..10 {
        reserve(&tenant, scope, 25, held).await;
        held = (block % 3 != 0).then_some((block + 1) * 25);
    }
    let stored: BTreeSet<u64> = (1..=GIVEN).filter(|_| rand::random_ratio(2, 3)).collect();
    let creates = stored
        .iter()
        .map(|n| create_message(tenant.message(1, *n), "text"));
    tenant.execute(creates.map(Command::CreateMessage)).await;
    run_two_passes(&store, scope, GIVEN).await;
    let gaps = gaps_of(&tenant, 1).await;
    assert!(
        gaps.is_sorted_by_key(|(from, ..)| *from) && gaps.iter().all(|(from, to, _)| from <= to)
    );
    let explained: Vec<u64> = gaps.iter().flat_map(|(from, to, _)| *from..=*to).collect();
    let missing: Vec<u64> = (1..=GIVEN).filter(|n| !stored.contains(n)).collect();
    assert_eq!(explained, missing);
}

pub(crate) async fn the_pass_at_start_explains_every_reserved_number(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    let (first, second) = (
        Scope::Messages(tenant.chat(1)),
        Scope::Messages(tenant.chat(2)),
    );
    reserve(&tenant, first, 10, None).await;
    reserve(&tenant, second, 4, None).await;
    tenant.create_messages(1, [1, 2, 5]).await;
    tenant.create_messages(2, 1..=4).await;
    let explained = retry(|| explain_all_at_start(&*store.upkeep, NOW)).await;
    assert!(
        explained >= 7,
        "two missing numbers and five that were never given"
    );
    assert_eq!(
        gaps_of(&tenant, 1).await,
        [(3, 4, Voided), (6, 10, BlockLost)]
    );
    assert_eq!(gaps_of(&tenant, 2).await, []);
    assert_eq!(watermark(&store, first).await, None);
    assert_eq!(retry(|| explain_all_at_start(&*store.upkeep, NOW)).await, 0);
}

pub(crate) async fn the_pass_at_start_explains_a_gap_of_a_million_numbers(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 1_000_000, None).await;
    let ends = [1, 1_000_000];
    tenant.create_messages(1, ends).await;
    retry(|| explain_all_at_start(&*store.upkeep, NOW)).await;
    assert_eq!(gaps_of(&tenant, 1).await, [(2, 999_999, Voided)]);
}

pub(crate) async fn the_pass_at_start_finds_each_gap_among_many_stored_numbers(store: Store) {
    const LAST: u64 = 10_100;
    let missing = [1, 2, 5_000, 10_000, 10_001, 10_050, LAST];
    let tenant = Tenant::with_chats(&store, 1).await;
    let scope = Scope::Messages(tenant.chat(1));
    reserve(&tenant, scope, 20_000, None).await;
    let stored: Vec<u64> = (1..=LAST).filter(|n| !missing.contains(n)).collect();
    for batch in stored.chunks(1_000) {
        tenant.create_messages(1, batch.iter().copied()).await;
    }
    retry(|| explain_all_at_start(&*store.upkeep, NOW)).await;
    let expected = [
        (1, 2, Voided),
        (5_000, 5_000, Voided),
        (10_000, 10_001, Voided),
        (10_050, 10_050, Voided),
        (LAST, 20_000, BlockLost),
    ];
    assert_eq!(gaps_of(&tenant, 1).await, expected);
}
