//! Conformance tests for every implementation of `Upkeep`, one function per promise.

mod purge;

pub(crate) use purge::*;

use super::fixture::{NOW, Store, TIMEOUT, Tenant, delete_chat, edit_message, retry};
use futures::future::join_all;
use model::rows::{Count, CountKey, ExistingRows, Keys, LedgerEntry, Plan};
use model::{AppId, MessageKey, Millis, Usage};
use ops::counts;
use ports::{Audit, Drift, Purged};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::time::timeout;

async fn audit(store: &Store, after: Option<CountKey>, limit: u32) -> Audit {
    store.upkeep.audit(after, limit).await.expect("audit")
}

/// Runs a complete audit. Returns the wrong counts of this tenant, and how many counts of all
/// applications were checked.
async fn drifts(tenant: &Tenant) -> (Vec<Drift>, u64) {
    let (mut drifts, mut checked, mut after) = (Vec::new(), 0, None);
    loop {
        let page = audit(&tenant.store, after, 50).await;
        checked += u64::from(page.checked);
        drifts.extend(page.drifts);
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    drifts.retain(|drift| app_of(drift.counted) == tenant.app());
    (drifts, checked)
}

impl Tenant {
    pub(super) async fn expect_right_counts(&self) {
        assert_eq!(drifts(self).await.0, []);
    }
}

impl Store {
    /// Does all upkeep that is due at `now`.
    pub(super) async fn purge_and_clean_up(&self, now: Millis) {
        purge_all(self, 100).await;
        while retry(|| self.upkeep.clean_up(2, now)).await > 0 {}
        self.fold().await;
    }
}

fn app_of(counted: CountKey) -> AppId {
    match counted {
        CountKey::ChatsOf(app) | CountKey::TotalOf(app) => app,
        CountKey::MessagesOf(chat) => chat.app,
    }
}

/// Writes a ledger row without changing any other row, so that the count becomes wrong.
async fn falsify_count(tenant: &Tenant, counted: CountKey, n: i64, bytes: i64) {
    let change = Count { n, bytes };
    write_ledger(tenant, &[LedgerEntry { counted, change }]).await;
}

async fn write_ledger(tenant: &Tenant, entries: &[LedgerEntry]) {
    let plan = |_: &ExistingRows| Plan {
        ledger: entries.to_vec(),
        ..Plan::default()
    };
    let no_keys = Keys::default();
    retry(|| tenant.store.writer.apply(&no_keys, &plan)).await;
}

/// `None` if no work was left.
async fn purge(store: &Store, limit: u32) -> Option<Purged> {
    let next = retry(|| store.upkeep.to_purge(limit)).await;
    let purged = retry(|| store.upkeep.purge(&next, limit, NOW.plus(7))).await;
    (purged != Purged::default() || !next.steps.is_empty()).then_some(purged)
}

/// Purges until nothing is left, and returns the keys of the purged messages.
async fn purge_all(store: &Store, limit: u32) -> Vec<MessageKey> {
    let mut keys = Vec::new();
    while let Some(purged) = purge(store, limit).await {
        assert!(purged.rows <= limit, "at most {limit}: {purged:?}");
        keys.extend(purged.messages);
    }
    keys
}

pub(crate) async fn counts_are_right_before_and_after_a_fold(store: Store) {
    let tenant = Tenant::with_chats(&store, 3).await;
    tenant.create_messages(1, 1..=20).await;
    tenant.delete_messages(1, 1, [2, 3]).await;
    for _ in 0..2 {
        assert_eq!(tenant.chats_count().await, 3);
        assert_eq!(tenant.messages_count(1).await, 18);
        assert_eq!(tenant.messages_count(2).await, 0);
        store.fold().await;
    }
    assert_eq!(tenant.used().await.messages, 18);
    tenant.create_messages(1, [21]).await;
    tenant.execute([delete_chat(tenant.chat(3), 1)]).await;
    assert_eq!(tenant.messages_count(1).await, 19);
    assert_eq!(tenant.chats_count().await, 2);
}

pub(crate) async fn an_application_uses_the_bytes_of_its_chats_and_messages(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    let used = async || {
        store.fold().await;
        let Usage {
            messages, bytes, ..
        } = tenant.used().await;
        (messages, bytes)
    };
    let chat = "chat 1".len() as u64;
    tenant.create_messages(1, [1, 2]).await;
    let message = "message 1".len() as u64;
    assert_eq!(used().await, (2, 2 * chat + 2 * message));
    let edit = edit_message(tenant.message(1, 1), 1, "é");
    tenant.execute([edit]).await;
    assert_eq!(used().await, (2, 2 * chat + message + 2));
    tenant.delete_messages(1, 2, [2]).await;
    assert_eq!(used().await, (1, 2 * chat + 2));
    tenant.execute([delete_chat(tenant.chat(1), 3)]).await;
    purge_all(&store, 10).await;
    assert_eq!(used().await, (0, chat));
}

pub(crate) async fn a_fold_returns_the_number_of_ledger_rows_it_folded(store: Store) {
    store.fold().await;
    let tenant = Tenant::with_chats(&store, 1).await;
    for n in 1..=5 {
        tenant.create_messages(1, [n]).await;
    }
    // One ledger row for the chat, and one for each batch of messages.
    assert_eq!(retry(|| store.upkeep.fold(4)).await, 4);
    assert_eq!(retry(|| store.upkeep.fold(4)).await, 2);
    assert_eq!(retry(|| store.upkeep.fold(4)).await, 0);
    assert_eq!(tenant.messages_count(1).await, 5);
}

pub(crate) async fn folding_the_whole_ledger_ends_while_others_write_to_it(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let counted = CountKey::MessagesOf(tenant.chat(1));
    let done = AtomicBool::new(false);
    let write = async {
        while !done.load(Ordering::Relaxed) {
            falsify_count(&tenant, counted, 1, 0).await;
        }
    };
    let fold = async {
        let folded = timeout(TIMEOUT, counts::fold(&*store.upkeep, TIMEOUT)).await;
        done.store(true, Ordering::Relaxed);
        folded
    };
    let (folded, ()) = tokio::join!(fold, write);
    folded.expect("it ends").expect("fold");
}

pub(crate) async fn a_count_can_fall_to_zero_and_rise_again(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, 1..=3).await;
    store.fold().await;
    tenant.delete_messages(1, 1, 1..=3).await;
    store.fold().await;
    assert_eq!(tenant.messages_count(1).await, 0);
    tenant.create_messages(1, [4]).await;
    store.fold().await;
    assert_eq!(tenant.messages_count(1).await, 1);
}

pub(crate) async fn many_counts_are_folded_in_one_transaction(store: Store) {
    const CHATS: u64 = 150;
    let tenant = Tenant::with_chats(&store, CHATS).await;
    let entry = |chat, n| LedgerEntry {
        counted: CountKey::MessagesOf(tenant.chat(chat)),
        change: Count { n, bytes: 0 },
    };
    let change = |chat: u64| i64::try_from(chat).expect("it is small");
    let expect = async |count: fn(u64) -> u64| {
        for chat in 1..=CHATS {
            assert_eq!(tenant.messages_count(chat).await, count(chat), "of {chat}");
        }
    };
    let up: Vec<_> = (1..=CHATS).map(|chat| entry(chat, change(chat))).collect();
    write_ledger(&tenant, &up).await;
    store.fold_in_one_transaction().await;
    expect(|chat| chat).await;

    // Two ledger rows for each count: a third of the counts rise, a third fall to 0, and a third
    // fall by 1.
    let both: Vec<_> = (1..=CHATS)
        .flat_map(|chat| match chat % 3 {
            0 => vec![entry(chat, 1), entry(chat, 1)],
            1 => vec![entry(chat, 5), entry(chat, -change(chat) - 5)],
            _ => vec![entry(chat, 5), entry(chat, -6)],
        })
        .collect();
    write_ledger(&tenant, &both).await;
    store.fold_in_one_transaction().await;
    expect(|chat| match chat % 3 {
        0 => chat + 2,
        1 => 0,
        _ => chat - 1,
    })
    .await;
}

pub(crate) async fn counts_are_exact_in_every_snapshot(store: Store) {
    const WRITERS: u64 = 4;
    let tenant = Tenant::with_chats(&store, WRITERS).await;
    let done = Arc::new(AtomicBool::new(false));
    // Each writer has a chat of its own, so it knows the count after each of its batches.
    let writers = (1..=WRITERS).map(|chat| {
        let tenant = tenant.clone();
        tokio::spawn(async move {
            for round in 0..12 {
                let numbers = round * 10 + 1..=round * 10 + 10;
                tenant.create_messages(chat, numbers.clone()).await;
                assert_eq!(tenant.messages_count(chat).await, round * 7 + 10);
                let rev = i64::try_from(round * 3 + 1).expect("it is small");
                tenant.delete_messages(chat, rev, numbers.take(3)).await;
                assert_eq!(tenant.messages_count(chat).await, round * 7 + 7);
            }
        })
    });
    let folds = (0..2).map(|_| {
        let (store, done) = (store.clone(), done.clone());
        tokio::spawn(async move {
            while !done.load(Ordering::Relaxed) {
                retry(|| store.upkeep.fold(3)).await;
                tokio::task::yield_now().await;
            }
        })
    });
    let auditor = tokio::spawn({
        let (tenant, done) = (tenant.clone(), done.clone());
        async move {
            let mut audits = 0_u32;
            while !done.load(Ordering::Relaxed) {
                let (drifts, _) = drifts(&tenant).await;
                assert_eq!(drifts, [], "a count differs from its rows");
                audits += 1;
            }
            audits
        }
    });
    let folds: Vec<_> = folds.collect();
    for writer in join_all(writers).await {
        writer.expect("every count is exact");
    }
    done.store(true, Ordering::Relaxed);
    for fold in join_all(folds).await {
        fold.expect("folding works");
    }
    assert!(auditor.await.expect("every audit finds exact counts") > 0);
    for chat in 1..=WRITERS {
        assert_eq!(tenant.messages_count(chat).await, 84);
    }
}

pub(crate) async fn concurrent_folds_fold_each_change_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 3).await;
    for n in 1..=40 {
        tenant.create_messages(n % 3 + 1, [n]).await;
    }
    let folds = (0..6).map(|_| {
        let store = store.clone();
        tokio::spawn(async move { store.fold().await })
    });
    for fold in join_all(folds).await {
        fold.expect("folding works");
    }
    store.fold().await;
    assert_eq!(drifts(&tenant).await.0, []);
    let mut counts = Vec::new();
    for chat in 1..=3 {
        counts.push(tenant.messages_count(chat).await);
    }
    assert_eq!(counts, [13, 14, 13]);
}

pub(crate) async fn an_aborted_fold_folds_all_rows_or_none(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    for n in 1..=20 {
        tenant.create_messages(1, [n]).await;
        let folding = tokio::spawn({
            let store = store.clone();
            async move { store.upkeep.fold(100).await }
        });
        for _ in 0..n {
            tokio::task::yield_now().await;
        }
        folding.abort();
        let _ = folding.await;
        assert_eq!(tenant.messages_count(1).await, n);
    }
    store.fold().await;
    assert_eq!(tenant.messages_count(1).await, 20);
    assert_eq!(drifts(&tenant).await.0, []);
}

pub(crate) async fn an_audit_finds_a_wrong_count_and_a_repair_corrects_it(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    tenant.create_messages(1, 1..=5).await;
    store.fold().await;
    let messages = CountKey::MessagesOf(tenant.chat(1));
    let chats = CountKey::ChatsOf(tenant.app());
    falsify_count(&tenant, messages, 3, -10).await;
    falsify_count(&tenant, chats, -1, 0).await;
    let (mut found, checked) = drifts(&tenant).await;
    found.sort_by_key(|drift| drift.counted);
    let expected = [
        Drift {
            counted: chats,
            recorded: Count { n: 1, bytes: 12 },
            rows: Count { n: 2, bytes: 12 },
        },
        Drift {
            counted: messages,
            recorded: Count { n: 8, bytes: 35 },
            rows: Count { n: 5, bytes: 45 },
        },
    ];
    assert_eq!(found, expected);
    assert!(checked >= 4, "two chats, and their application twice");
    // Two audits that found the same drift repair it only once.
    for drift in found.iter().chain(&found) {
        retry(|| store.upkeep.repair(drift)).await;
    }
    assert_eq!(drifts(&tenant).await.0, []);
    assert_eq!(tenant.messages_count(1).await, 5);
    store.fold().await;
    assert_eq!(drifts(&tenant).await.0, []);
    let used = Usage {
        chats: 2,
        messages: 5,
        bytes: 57,
    };
    assert_eq!(tenant.used().await, used);
}

pub(crate) async fn concurrent_repairs_correct_a_count_once(store: Store) {
    const CHATS: u64 = 10;
    let tenant = Tenant::with_chats(&store, CHATS).await;
    for chat in 1..=CHATS {
        tenant.create_messages(chat, 1..=5).await;
        falsify_count(&tenant, CountKey::MessagesOf(tenant.chat(chat)), 3, 7).await;
    }
    falsify_count(&tenant, CountKey::ChatsOf(tenant.app()), 3, 7).await;
    let (found, _) = drifts(&tenant).await;
    assert_eq!(found.len(), 11);
    for drift in found {
        let repairs = (0..6).map(|_| {
            let store = store.clone();
            tokio::spawn(async move { retry(|| store.upkeep.repair(&drift)).await })
        });
        for repair in join_all(repairs).await {
            repair.expect("repairing works");
        }
    }
    assert_eq!(drifts(&tenant).await.0, []);
}

pub(crate) async fn an_audit_in_pages_checks_everything_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 3).await;
    tenant.create_messages(1, [1]).await;
    tenant.create_messages(9, [1]).await; // Chat 9 is only a stub.
    let (mut seen, mut after) = (Vec::new(), None);
    loop {
        let page = audit(&store, after, 1).await;
        assert!(page.checked <= 1);
        let Some(next) = page.next else { break };
        assert!(after < Some(next), "the position advances");
        after = Some(next);
        seen.push(next);
    }
    let own: BTreeSet<CountKey> = seen
        .into_iter()
        .filter(|counted| app_of(*counted) == tenant.app())
        .collect();
    let mut expected: BTreeSet<CountKey> = [1, 2, 3, 9]
        .map(|n| CountKey::MessagesOf(tenant.chat(n)))
        .into();
    expected.insert(CountKey::ChatsOf(tenant.app()));
    expected.insert(CountKey::TotalOf(tenant.app()));
    assert_eq!(own, expected);
}
