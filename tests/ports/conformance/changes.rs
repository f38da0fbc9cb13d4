//! Conformance tests for every implementation of `ChangeLog`, and for `Writer`, which writes the
//! log. One function per promise.

use super::fixture::{
    NOW, Store, Tenant, create_chat, create_message, delete_chat, delete_message, edit_message,
    expect_live, new_application, number, retry,
};
use model::ChangeKind::{Created, Deleted, Edited};
use model::command::{Command, CreateMessage};
use model::{
    Change, ChangeKind, ChangedObject, DeletedObject, EventId, LoggedChange, Rev, Subject, clock,
};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;
use tokio::task::JoinHandle;

/// `None` if `id` is not in the log.
async fn changes_after(tenant: &Tenant, id: EventId, limit: usize) -> Option<Vec<LoggedChange>> {
    let log = &tenant.store.change_log;
    let changes = log.changes_after(tenant.app(), id, limit).await;
    changes.expect("changes_after")
}

pub(super) async fn last_change(tenant: &Tenant) -> EventId {
    let last = tenant.store.change_log.last_change(tenant.app()).await;
    last.expect("last_change")
}

/// Everything that was logged after `id`.
pub(super) async fn logged_after(tenant: &Tenant, id: EventId) -> Vec<Change> {
    let changes = changes_after(tenant, id, 1_000).await;
    let changes = changes.expect("the id is in the log");
    changes.into_iter().map(|logged| logged.change).collect()
}

fn change(kind: ChangeKind, chat: u64, message: Option<u64>) -> Change {
    Change {
        kind,
        chat: number(chat),
        subject: message.map(number).map_or(Subject::Chat, Subject::Message),
    }
}

pub(crate) async fn each_change_has_the_next_position(store: Store) {
    let tenant = Tenant::new(&store).await;
    assert_eq!(last_change(&tenant).await, EventId::START);
    assert_eq!(logged_after(&tenant, EventId::START).await, []);
    let chat = Command::CreateChat(create_chat(tenant.chat(1)));
    tenant.execute([chat]).await;
    Tenant::with_chats(&store, 2).await;
    tenant.create_messages(1, [1, 2]).await;
    let edit = edit_message(tenant.message(1, 1), 1, "edited");
    let delete = delete_message(tenant.message(1, 2), 2);
    tenant.execute([edit, delete]).await;
    tenant.execute([delete_chat(tenant.chat(1), 3)]).await;

    let logged = changes_after(&tenant, EventId::START, 1_000).await;
    let logged = logged.expect("the start is in the log");
    let changes: Vec<Change> = logged.iter().map(|logged| logged.change.clone()).collect();
    let expected = [
        change(Created, 1, None),
        change(Created, 1, Some(1)),
        change(Created, 1, Some(2)),
        change(Edited, 1, Some(1)),
        change(Deleted, 1, Some(2)),
        change(Deleted, 1, None),
    ];
    assert_eq!(changes, expected);
    let positions: Vec<u64> = logged.iter().map(|logged| logged.id.position).collect();
    assert_eq!(positions, [1, 2, 3, 4, 5, 6]);
    assert_eq!(last_change(&tenant).await, logged[5].id);
    for (read, id) in logged.iter().map(|logged| logged.id).enumerate() {
        assert_eq!(logged_after(&tenant, id).await, expected[read + 1..]);
    }

    // The deletion of a chat stands for its messages.
    let next = retry(|| store.upkeep.to_purge(1_000)).await;
    retry(|| store.upkeep.purge(&next, 1_000, NOW.plus(9))).await;
    assert_eq!(last_change(&tenant).await, logged[5].id);
}

/// Also run with positions from an AUTO_INCREMENT, where it must fail.
pub(crate) async fn a_reader_that_follows_the_log_misses_no_change(store: Store) {
    const WRITERS: u64 = 8;
    const BATCHES: u64 = 12;
    const BATCH: u64 = 5;
    let tenant = Tenant::with_chats(&store, 1).await;
    let start = last_change(&tenant).await;
    let (mut last, first_position) = (start, start.position + 1);
    let write = |writer: u64| {
        let tenant = tenant.clone();
        async move {
            for batch in 0..BATCHES {
                let first = (writer * BATCHES + batch) * BATCH + 1;
                tenant.create_messages(1, first..first + BATCH).await;
            }
        }
    };
    let writers: Vec<JoinHandle<()>> = (0..WRITERS)
        .map(|writer| tokio::spawn(write(writer)))
        .collect();
    let mut seen = Vec::new();
    loop {
        let is_complete = writers.iter().all(JoinHandle::is_finished);
        let changes = changes_after(&tenant, last, 7).await;
        let changes = changes.expect("the last change that was read is in the log");
        match changes.last() {
            Some(newest) => last = newest.id,
            None if is_complete => break,
            None => tokio::task::yield_now().await,
        }
        seen.extend(changes);
    }
    for writer in writers {
        writer.await.expect("no writer panics");
    }
    let messages: BTreeSet<u64> = seen
        .iter()
        .filter_map(|logged| match logged.change.subject {
            Subject::Message(message) => Some(message.get()),
            _ => None,
        })
        .collect();
    let written: BTreeSet<u64> = (1..=WRITERS * BATCHES * BATCH).collect();
    assert_eq!(
        messages.len(),
        written.len(),
        "the reader missed changes: {:?}",
        written.difference(&messages)
    );
    let positions: Vec<u64> = seen.iter().map(|logged| logged.id.position).collect();
    let consecutive: Vec<u64> = (first_position..).take(written.len()).collect();
    assert_eq!(positions, consecutive);
    // These are the changes of 80 transactions.
    let page = changes_after(&tenant, start, 400).await;
    assert_eq!(page.expect("the start is in the log").len(), 400);
}

pub(crate) async fn a_change_is_logged_once_however_often_its_command_is_executed(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let before = last_change(&tenant).await;
    let create = Command::CreateMessage(create_message(tenant.message(1, 1), "once"));
    let delete = delete_message(tenant.message(1, 1), 2);
    for _ in 0..2 {
        tenant.execute([create.clone(), create.clone()]).await;
    }
    for _ in 0..2 {
        tenant.execute([delete.clone()]).await;
    }
    // An older edit that arrives after the delete changes nothing that readers see.
    let edit = edit_message(tenant.message(1, 1), 1, "late");
    tenant.execute([edit]).await;
    let expected = [change(Created, 1, Some(1)), change(Deleted, 1, Some(1))];
    assert_eq!(logged_after(&tenant, before).await, expected);
}

pub(crate) async fn a_change_that_came_before_the_create_is_logged_with_it(store: Store) {
    let tenant = Tenant::new(&store).await;
    tenant
        .execute([edit_message(tenant.message(1, 1), 1, "edited")])
        .await;
    assert_eq!(last_change(&tenant).await, EventId::START);
    let create = create_message(tenant.message(1, 1), "as created");
    tenant.execute([Command::CreateMessage(create)]).await;
    let chat = Command::CreateChat(create_chat(tenant.chat(1)));
    tenant.execute([chat]).await;
    assert_eq!(
        logged_after(&tenant, EventId::START).await,
        [change(Created, 1, Some(1)), change(Created, 1, None)]
    );
}

pub(crate) async fn a_new_alias_logs_its_message_again(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let stored = tenant.create_messages(1, [1]).await.remove(0);
    let before = last_change(&tenant).await;
    let second = CreateMessage {
        key: tenant.message(1, 5),
        ..stored
    };
    tenant.execute([Command::CreateMessage(second)]).await;
    let logged = logged_after(&tenant, before).await;
    assert_eq!(logged, [change(Edited, 1, Some(1))]);
}

pub(crate) async fn a_reader_continues_only_after_a_change_that_is_in_the_log(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1, 2, 3]).await;
    let EventId { position, mark } = last_change(&tenant).await;
    assert_eq!(position, 4);
    for (position, mark, is_known) in [
        (position, mark, true),
        (position - 1, mark, true),
        (position, mark.wrapping_add(1), false),
        (position + 1, mark, false),
        (u64::MAX, mark, false),
        // The first change belongs to another transaction.
        (1, mark, false),
        (0, 0, true),
        (0, 1, false),
    ] {
        let id = EventId { position, mark };
        let changes = changes_after(&tenant, id, 1).await;
        assert_eq!(changes.is_some(), is_known, "{id}");
    }
}

pub(crate) async fn changed_objects_are_returned_as_they_are_now(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    tenant.create_messages(1, [1, 2]).await;
    let creates = tenant.create_messages(2, [1]).await;
    tenant
        .execute([edit_message(tenant.message(1, 1), 1, "edited")])
        .await;
    tenant.delete_messages(1, 2, [2]).await;
    tenant.execute([delete_chat(tenant.chat(2), 7)]).await;
    // Twice, and without a row for 1.9.
    let named = [
        (1, None),
        (2, None),
        (1, Some(1)),
        (1, Some(2)),
        (2, Some(1)),
        (1, Some(9)),
    ];
    let changes: Vec<Change> = named
        .into_iter()
        .chain(named)
        .map(|(chat, message)| change(Created, chat, message))
        .collect();
    let objects = store.change_log.changed_objects(tenant.app(), &changes);
    let mut objects = objects.await.expect("changed_objects").objects;
    objects.sort_by_key(ChangedObject::numbers);

    let chat = store.reader.chat(tenant.id, number(1)).await.expect("chat");
    let deleted = |object: &ChangedObject| match object {
        ChangedObject::Deleted(DeletedObject { uid, rev, .. }) => (*uid, *rev),
        live => panic!("expected a deleted object, got {live:?}"),
    };
    assert_eq!(objects.len(), 5);
    assert_eq!(objects[0], ChangedObject::Chat(expect_live(chat)));
    let message = expect_live(tenant.read(1, 1).await);
    assert_eq!(objects[1], ChangedObject::Message(message));
    assert_eq!(deleted(&objects[2]).1, Rev::from_stored(2));
    assert_eq!(deleted(&objects[3]).1, Rev::from_stored(7));
    // The message itself is not purged yet.
    assert_eq!(deleted(&objects[4]), (creates[0].uid, Rev::CREATED));
}

pub(crate) async fn the_last_change_is_known_of_all_but_deleted_applications(store: Store) {
    let (unchanged, changed, deleted) = (
        Tenant::new(&store).await,
        Tenant::with_chats(&store, 3).await,
        Tenant::with_chats(&store, 1).await,
    );
    deleted.delete().await;
    let (second, third) = (Tenant::new(&store).await, Tenant::new(&store).await);
    // One transaction changes three applications.
    let chats = [changed.chat(4), second.chat(1), third.chat(1)];
    let creates = chats.map(|chat| Command::CreateChat(create_chat(chat)));
    store.execute(&creates).await;
    let apps = [&unchanged, &changed, &deleted, &second, &third].map(Tenant::app);
    let unknown = new_application().app;
    let apps = [&apps[..], &[unknown]].concat();
    let last_changes = store.change_log.last_changes(&apps).await;
    let mut expected = HashMap::from([(unknown, EventId::START)]);
    for (tenant, position) in [(&unchanged, 0), (&changed, 4), (&second, 1), (&third, 1)] {
        let last = last_change(tenant).await;
        assert_eq!(last.position, position);
        expected.insert(tenant.app(), last);
    }
    assert_eq!(last_changes.expect("last_changes"), expected);
}

pub(crate) async fn old_changes_are_removed_and_the_newest_of_an_application_stays(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    for n in 1..=4 {
        tenant.create_messages(1, [n]).await;
    }
    let (last, now) = (last_change(&tenant).await, clock::now());
    let remove = async |before| while retry(|| store.upkeep.remove_changes(2, before)).await > 0 {};
    remove(now.plus(-60_000)).await;
    assert_eq!(logged_after(&tenant, EventId::START).await.len(), 5);
    remove(now.plus(1)).await;
    assert_eq!(changes_after(&tenant, EventId::START, 1).await, None);
    assert_eq!(last_change(&tenant).await, last);
    // Nor is it removed as soon as another one follows: its readers may be away at that moment.
    tokio::time::sleep(Duration::from_millis(2)).await;
    tenant.create_messages(1, [5]).await;
    remove(now.plus(1)).await;
    let logged = logged_after(&tenant, last).await;
    assert_eq!(logged, [change(Created, 1, Some(5))]);
}
