//! Purging the contents of deleted chats and applications, and removing the rows of deleted
//! applications.

use super::{drifts, purge, purge_all};
use crate::conformance::fixture::{
    NOW, Store, Tenant, create_chat, create_message, delete_chat, delete_message, edit_message_if,
    expect_live, new_key, number, retry,
};
use crate::conformance::members::{is_member, join};
use futures::future::join_all;
use model::command::Command;
use model::rows::{CommandOutcome, ExistingRows, Keys, Plan, Precondition};
use model::{IfMatch, KeyRecord, MessageKey, Millis, Rev};
use ports::Lookup;
use std::collections::BTreeSet;

pub(crate) async fn a_purge_blanks_the_messages_of_a_deleted_chat(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    tenant.create_messages(1, 1..=25).await;
    tenant.create_messages(2, 1..=3).await;
    tenant.delete_messages(1, 1, [4]).await;
    store.fold().await;
    tenant.execute([delete_chat(tenant.chat(1), 2)]).await;
    let mut purged = purge_all(&store, 10).await;
    purged.retain(|key| key.chat.app == tenant.app());
    purged.sort_unstable();
    let expected: Vec<MessageKey> = (1..=25)
        .filter(|n| *n != 4)
        .map(|n| tenant.message(1, n))
        .collect();
    assert_eq!(purged, expected, "each live message once, and no other");
    assert_eq!(drifts(&tenant).await.0, []);
    assert_eq!(tenant.messages_count(2).await, 3);
    expect_live(tenant.read(2, 1).await);
    // The index is told to remove the messages, with a version above the one it has.
    let writes = store
        .global_reader
        .index_writes(&expected)
        .await
        .expect("index_writes");
    assert!(
        writes.iter().all(|write| write.order() == (2, true)),
        "{writes:?}"
    );
}

pub(crate) async fn a_purge_does_not_change_the_index_writes_of_its_messages(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, 1..=3).await;
    tenant.execute([delete_chat(tenant.chat(1), 2)]).await;
    let keys: Vec<MessageKey> = (1..=3).map(|n| tenant.message(1, n)).collect();
    let index_writes = async || {
        let writes = store
            .global_reader
            .index_writes(&keys)
            .await
            .expect("writes");
        let mut entries: Vec<_> = writes
            .iter()
            .map(|write| (*write.entry(), write.order()))
            .collect();
        entries.sort_unstable_by_key(|(entry, _)| entry.key);
        entries
    };
    let before = index_writes().await;
    assert!(before.iter().all(|(_, order)| *order == (2, true)));
    purge_all(&store, 10).await;
    assert_eq!(index_writes().await, before);
}

pub(crate) async fn a_purge_with_a_low_limit_reaches_every_deleted_chat(store: Store) {
    let tenant = Tenant::with_chats(&store, 9).await;
    for chat in 1..=9 {
        tenant.create_messages(chat, [1, 2]).await;
    }
    tenant
        .execute((1..=8).map(|chat| delete_chat(tenant.chat(chat), 1)))
        .await;
    let purged = purge_all(&store, 3).await;
    let own = purged.iter().filter(|key| key.chat.app == tenant.app());
    assert_eq!(own.count(), 16, "two in each of eight chats");
    assert_eq!(tenant.messages_count(9).await, 2);
}

pub(crate) async fn a_message_stored_after_a_purge_is_purged_by_the_next_one(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1]).await;
    tenant.execute([delete_chat(tenant.chat(1), 1)]).await;
    purge_all(&store, 10).await;
    tenant.create_messages(1, [2]).await;
    assert_eq!(tenant.read(1, 2).await, Lookup::Deleted);
    store.fold().await;
    assert!(purge_all(&store, 10).await.contains(&tenant.message(1, 2)));
    store.fold().await;
    assert!(!purge_all(&store, 10).await.contains(&tenant.message(1, 2)));
    assert_eq!(drifts(&tenant).await.0, []);
}

pub(crate) async fn a_purge_reads_each_row_once_and_nothing_of_purged_chats(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, 1..=35).await;
    tenant.delete_messages(1, 1, 1..=25).await;
    store.fold().await;
    tenant.execute([delete_chat(tenant.chat(1), 99)]).await;
    let mut steps = Vec::new();
    for _ in 0..6 {
        let next = retry(|| store.upkeep.to_purge(10)).await;
        steps.extend(
            next.steps
                .iter()
                .map(|step| (step.through, next.messages.len())),
        );
        retry(|| store.upkeep.purge(&next, 10, NOW)).await;
        store.fold().await;
    }
    let pages = [(10, 0), (20, 0), (30, 5), (35, 5)].map(|(through, live)| (Some(through), live));
    assert_eq!(steps, [&pages[..], &[(None, 0)]].concat());
}

pub(crate) async fn a_message_that_is_stored_behind_the_cursor_is_purged(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [5, 6]).await;
    store.fold().await;
    tenant.execute([delete_chat(tenant.chat(1), 1)]).await;
    purge(&store, 10).await;
    tenant.create_messages(1, [1]).await;
    let purged = purge(&store, 10).await.expect("a message is live");
    assert_eq!(purged.messages, [tenant.message(1, 1)]);
    // This one is stored and folded between the two halves of the last step.
    let last = retry(|| store.upkeep.to_purge(10)).await;
    assert_eq!(last.steps[0].through, None);
    tenant.create_messages(1, [2]).await;
    store.fold().await;
    retry(|| store.upkeep.purge(&last, 10, NOW)).await;
    assert_eq!(purge_all(&store, 10).await, [tenant.message(1, 2)]);
}

pub(crate) async fn applications_share_each_step_of_a_purge(store: Store) {
    for _ in 0..2 {
        let tenant = Tenant::with_chats(&store, 8).await;
        let deletes = (1..=8).map(|chat| delete_chat(tenant.chat(chat), 1));
        tenant.execute(deletes).await;
    }
    let steps = retry(|| store.upkeep.to_purge(4)).await.steps;
    let of_applications = steps.chunk_by(|a, b| a.chat.app == b.chat.app);
    assert_eq!(of_applications.map(<[_]>::len).collect::<Vec<_>>(), [2, 2]);
}

pub(crate) async fn a_purge_includes_every_chat_of_a_deleted_application(store: Store) {
    let tenant = Tenant::with_chats(&store, 4).await;
    let neighbour = Tenant::with_chats(&store, 1).await;
    for chat in 1..=4 {
        tenant.create_messages(chat, 1..=3).await;
    }
    neighbour.create_messages(1, [1]).await;
    tenant.delete().await;
    let purged = purge_all(&store, 5).await;
    let own = purged.iter().filter(|key| key.chat.app == tenant.app());
    assert_eq!(own.count(), 12);
    assert!(purged.iter().all(|key| key.chat.app != neighbour.app()));
    assert_eq!(drifts(&tenant).await.0, []);
    assert_eq!(neighbour.messages_count(1).await, 1);
}

pub(crate) async fn concurrent_purges_purge_each_message_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 3).await;
    for chat in 1..=3 {
        tenant.create_messages(chat, 1..=20).await;
    }
    tenant
        .execute((1..=3).map(|chat| delete_chat(tenant.chat(chat), 1)))
        .await;
    let purges = (0..4).map(|_| {
        let store = store.clone();
        tokio::spawn(async move { purge_all(&store, 4).await })
    });
    let mut keys: Vec<MessageKey> = Vec::new();
    for purge in join_all(purges).await {
        keys.extend(purge.expect("purging works"));
    }
    keys.extend(purge_all(&store, 4).await);
    let unique: BTreeSet<MessageKey> = keys.iter().copied().collect();
    assert_eq!((keys.len(), unique.len()), (60, 60));
    assert_eq!(drifts(&tenant).await.0, []);
}

/// Removes all rows of applications deleted before `before`, and returns their number.
async fn remove_all(store: &Store, before: Millis) -> u32 {
    const LIMIT: u32 = 2;
    let mut all = 0;
    loop {
        let removed = retry(|| store.upkeep.remove(LIMIT, before)).await;
        assert!(removed <= LIMIT, "{removed} rows in one transaction");
        if removed == 0 {
            return all;
        }
        all += removed;
    }
}

pub(crate) async fn a_removed_application_leaves_only_its_tombstone(store: Store) {
    let (tenant, neighbour) = (
        Tenant::with_chats(&store, 3).await,
        Tenant::with_chats(&store, 1).await,
    );
    for chat in 1..=3 {
        tenant.create_messages(chat, 1..=4).await;
    }
    neighbour.create_messages(1, [1]).await;
    let edit = edit_message_if(IfMatch::Any, tenant.message(1, 1), 1, "edited");
    tenant.execute([edit]).await;

    join(&tenant, 1, "ada").await;
    tenant.delete().await;
    store.fold().await;
    purge_all(&store, 100).await;
    store.fold().await;
    assert!(remove_all(&store, NOW.plus(1)).await > 12);
    assert_eq!(tenant.precondition(1, 1).await, None);
    assert!(!is_member(&tenant, 1, "ada").await);
    let keys = store
        .global_reader
        .message_keys(tenant.chat(1), 0, 10)
        .await;
    assert_eq!(keys.expect("message_keys"), []);
    let chat = store.reader.chat(tenant.id, number(1)).await.expect("chat");
    assert_eq!(chat, Lookup::Absent);
    assert_eq!(drifts(&tenant).await.0, []);
    // Commands that arrive late find the tombstone of the application.
    let late = [
        Command::CreateChat(create_chat(tenant.chat(9))),
        Command::CreateMessage(create_message(tenant.message(1, 9), "late")),
    ];
    assert_eq!(
        tenant.execute(late).await,
        [CommandOutcome::ApplicationDeleted; 2]
    );
    assert_eq!(neighbour.messages_count(1).await, 1);
    assert_eq!(neighbour.chats_count().await, 1);
}

pub(crate) async fn an_application_is_removed_only_after_its_purge_and_its_retention_time(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1]).await;
    tenant.delete().await;
    let keys = || async {
        let keys = store
            .global_reader
            .message_keys(tenant.chat(1), 0, 10)
            .await;
        keys.expect("message_keys").len()
    };
    remove_all(&store, NOW.plus(1)).await;
    assert_eq!(keys().await, 1, "the messages are not purged yet");
    // Now no chat is live, and the count of the message is only in the ledger.
    purge(&store, 100).await;
    remove_all(&store, NOW.plus(1)).await;
    assert_eq!(keys().await, 1, "only the chat is purged");
    store.fold().await;
    purge_all(&store, 100).await;
    store.fold().await;
    remove_all(&store, NOW).await;
    assert_eq!(keys().await, 1, "the retention time has not passed");
    remove_all(&store, NOW.plus(1)).await;
    assert_eq!(keys().await, 0);
}

pub(crate) async fn only_keys_that_expired_or_were_revoked_long_ago_are_removed(store: Store) {
    let tenant = Tenant::new(&store).await;
    let ending = |expires_at, revoked_at| KeyRecord {
        expires_at,
        revoked_at,
        ..new_key()
    };
    let (early, late) = (Some(NOW.plus(-1)), Some(NOW));
    let old = [
        ending(early, None),
        ending(None, early),
        ending(late, early),
        ending(early, late),
    ];
    let recent = [ending(late, None), ending(None, late), ending(None, None)];
    for key in old.iter().chain(&recent) {
        assert!(retry(|| store.applications.add_key(tenant.id, None, key.clone(), 9)).await);
    }
    loop {
        let removed = retry(|| store.upkeep.remove_old(3, NOW)).await;
        assert!(removed <= 3, "{removed} keys in one transaction");
        if removed == 0 {
            break;
        }
    }
    let found = store.records.find(tenant.token).await.expect("find");
    let remaining = found.expect("it is live").keys;
    assert!(
        recent.iter().all(|key| remaining.contains(key)),
        "{remaining:?}"
    );
    assert_eq!(
        remaining.len(),
        recent.len() + 1,
        "the recent keys and the first key"
    );
}

pub(crate) async fn only_results_of_conditions_that_were_checked_long_ago_are_removed(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let checked = [(1, NOW.plus(-1)), (2, NOW)].map(|(rev, checked_at)| Precondition {
        chat: tenant.chat(1),
        rev: Rev::from_stored(rev),
        held: true,
        checked_at,
    });
    let plan = move |_: &ExistingRows| Plan {
        preconditions: checked.to_vec(),
        ..Plan::default()
    };
    let no_keys = Keys::default();
    retry(|| store.writer.apply(&no_keys, &plan)).await;
    while retry(|| store.upkeep.remove_old(3, NOW)).await > 0 {}
    let left = (
        tenant.precondition(1, 1).await,
        tenant.precondition(1, 2).await,
    );
    assert_eq!(left, (None, Some(true)));
}

pub(crate) async fn counts_are_exact_after_concurrent_deletes_purges_and_folds(store: Store) {
    let tenant = Tenant::with_chats(&store, 4).await;
    let writers = (1..=4).map(|chat| {
        let tenant = tenant.clone();
        tokio::spawn(async move {
            for round in 0..8 {
                tenant
                    .create_messages(chat, round * 5 + 1..=round * 5 + 5)
                    .await;
                let rev = i64::try_from(round + 1).expect("it is small");
                tenant
                    .execute([delete_message(tenant.message(chat, round * 5 + 2), rev)])
                    .await;
                if chat <= 2 && round == 4 {
                    tenant.execute([delete_chat(tenant.chat(chat), 100)]).await;
                }
            }
        })
    });
    let maintenance = (0..2).map(|_| {
        let store = store.clone();
        tokio::spawn(async move {
            for _ in 0..20 {
                retry(|| store.upkeep.fold(5)).await;
                purge(&store, 3).await;
            }
        })
    });
    let (writers, maintenance): (Vec<_>, Vec<_>) = (writers.collect(), maintenance.collect());
    for task in join_all(writers.into_iter().chain(maintenance)).await {
        task.expect("no task panics");
    }
    store.fold().await;
    purge_all(&store, 100).await;
    assert_eq!(drifts(&tenant).await.0, []);
    assert_eq!(tenant.chats_count().await, 2);
    assert_eq!(tenant.messages_count(3).await, 32);
    for n in 1..=40 {
        assert_eq!(tenant.read(1, n).await, Lookup::Deleted);
    }
}
