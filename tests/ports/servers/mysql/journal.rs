//! The database goes back at chosen moments, and checks of the journal bring back what it has lost.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod system;

use super::database::Database;
use crate::conformance::fixture::{
    create_message, delete_chat, delete_message, edit_message, edit_message_if, new_application,
    number,
};
use adapters::memory::numbers::MemoryNumbers;
use adapters::sql::SqlStore;
use async_trait::async_trait;
use model::command::{Command, CreateMessage, DeadLetterReason};
use model::error::Result;
use model::journal::EntryKind;
use model::rows::{CommandOutcome, Keys, Plan};
use model::testing::tenant;
use model::{
    ChatKey, FieldRevs, Fingerprint, IfMatch, Millis, Name, Quota, Rev, Scope, State, clock,
};
use ops::journal;
use ops::persist::CommandResult;
use ports::{
    ApplicationRecords, Applications, BlockRequest, NewApplication, NumberGrant, Numbers, Planner,
    Reader, Sequences, Writer,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;
use system::{System, go_back};
use testkit::eventually::eventually;
use testkit::servers::MYSQL;

fn create(chat: ChatKey, n: u64, text: &str) -> Command {
    Command::CreateMessage(create_message(chat.message(number(n)), text))
}

/// Reserves a block, and waits until that is journaled. Returns its first number.
async fn reserve(system: &System, scope: Scope, size: u32) -> u64 {
    let request = BlockRequest {
        scope,
        size,
        expected_lo: None,
        at_least: 0,
    };
    let block = system.api.reserve(&[request]).await.unwrap()[0];
    let last = async || system.journal.entries.lock().last().cloned().flatten();
    let kind = EntryKind::Reservation(vec![(scope, block.hi)]);
    let is_journaled =
        |last: &Option<model::journal::Entry>| last.as_ref().is_some_and(|last| last.kind == kind);
    eventually(Duration::from_secs(60), last, is_journaled).await;
    block.lo + 1
}

/// Uses every right that the API and the worker need for the journal.
pub(super) async fn everything_comes_back_also_behind_newer_entries(
    database: Arc<Database>,
    api: SqlStore,
    worker: SqlStore,
) {
    let system = System::on(database, api, worker);
    let (chat, deleted) = (system.new_chat().await, system.new_chat().await);
    let message = |n| chat.message(number(n));
    system
        .store([create(chat, 1, "one"), create(chat, 2, "two")])
        .await;
    system.check().await;
    system.back_up().await;

    let new_chat = system.new_chat().await;
    let (name, later) = (Name::parse("renamed").unwrap(), clock::now());
    let quota = Quota {
        chats: Some(3),
        messages: Some(7),
        bytes: None,
    };
    let api = &system.api;
    assert!(
        api.rename_application(tenant(chat.app), &name, later)
            .await
            .unwrap()
    );
    assert!(
        api.set_quota(tenant(new_chat.app), quota, later)
            .await
            .unwrap()
    );
    assert!(
        api.delete_application(tenant(deleted.app), later)
            .await
            .unwrap()
    );
    let created = IfMatch::OneOf(vec![FieldRevs::default()]);
    let commands = [
        create(new_chat, 1, "new"),
        edit_message_if(created.clone(), message(1), 1, "edited"),
        edit_message_if(created, message(1), 2, "refused"),
        delete_message(message(2), 3),
    ];
    system.store(commands).await;
    let taken = reserve(&system, Scope::Messages(new_chat), 5_000_000).await + 4_999_999;
    let applications = async || {
        let mut found = Vec::new();
        for chat in [chat, deleted, new_chat] {
            let application = api.application(tenant(chat.app)).await.unwrap();
            let record = match &application {
                Some(application) => api.find(application.token).await.unwrap(),
                None => None,
            };
            found.push((application, record));
        }
        found
    };
    let before = applications().await;
    system.check().await;

    go_back(&system.database).await;
    system.store([create(chat, 3, "after the loss")]).await;
    assert_eq!(system.read(chat, 1).await, "1 one");
    system.check().await;

    assert_eq!(applications().await, before);
    assert_eq!(system.read(chat, 1).await, "1 edited");
    for (rev, held) in [(1, true), (2, false)] {
        let checked = api.precondition(tenant(chat.app), chat.number, Rev::from_stored(rev));
        assert_eq!(checked.await.unwrap(), Some(held));
    }
    assert_eq!(system.read(chat, 2).await, "Deleted");
    assert_eq!(system.read(new_chat, 1).await, "1 new");
    assert_eq!(system.messages_count(chat).await, 2);
    assert!(reserve(&system, Scope::Messages(new_chat), 1).await > taken);
    assert!(reserve(&system, Scope::Revs(chat), 1).await > 1_000_000);
    let status = system.ports.commits.status().await.unwrap();
    assert!(status.went_back_at >= later && !status.is_replaying);
    assert_eq!(status.too_short_at, Millis::new(0));
    assert_eq!(*system.journal.dead_letters.lock(), []);
}

/// `shard` contains the odd partitions.
pub(super) async fn one_shard_comes_back(shard: Arc<Database>, store: SqlStore) {
    let system = System::on(shard, store.clone(), store);
    let mut chats = [None; 2];
    while chats.contains(&None) {
        let chat = system.new_chat().await;
        chats[usize::from(chat.app.get() % 2 == 1)] = Some(chat);
    }
    let chats = chats.map(Option::unwrap);
    system.check().await;
    system.back_up().await;
    system.store(chats.map(|chat| create(chat, 1, "one"))).await;
    let taken = reserve(&system, Scope::Messages(chats[1]), 10).await + 9;
    system.check().await;
    let status = system.ports.commits.status().await.unwrap();
    assert_eq!(status.went_back_at, Millis::new(0));

    go_back(&system.database).await;
    assert_eq!(system.read(chats[0], 1).await, "1 one");
    assert_eq!(system.read(chats[1], 1).await, "Absent");
    system.check().await;
    for chat in chats {
        assert_eq!(system.read(chat, 1).await, "1 one");
        assert_eq!(system.messages_count(chat).await, 1);
    }
    assert!(reserve(&system, Scope::Messages(chats[1]), 1).await > taken);
}

#[tokio::test]
async fn duplicated_entries_and_batches_that_change_nothing_are_no_loss() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let message = create(system.new_chat().await, 1, "one");
    for _ in 0..2 {
        system.store([message.clone()]).await;
        let duplicate = system.journal.entries.lock().last().cloned().unwrap();
        system.check().await;
        system.journal.entries.lock().push(duplicate);
    }
    system.check().await;
    let status = system.ports.commits.status().await.unwrap();
    assert_eq!(status.went_back_at, Millis::new(0));
    assert!(
        journal::is_database_complete(Some(&system.ports), clock::now())
            .await
            .unwrap()
    );
}

#[tokio::test]
async fn a_message_keeps_its_number_even_if_only_its_retry_was_journaled() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let chat = system.new_chat().await;
    system.back_up().await;
    let first = create_message(chat.message(number(1)), "one");
    let retry = CreateMessage {
        key: chat.message(number(2)),
        ..first.clone()
    };
    system.store([Command::CreateMessage(first)]).await;
    // Its worker dies between the commit and the append.
    system.journal.entries.lock().pop();
    system.store([Command::CreateMessage(retry)]).await;
    go_back(&system.database).await;
    system.check().await;
    assert_eq!(system.read(chat, 2).await, "1 one");
}

/// Lets the database go back before the transaction with this number.
struct FailingOver(Arc<dyn Writer>, Arc<Database>, AtomicI32);

#[async_trait]
impl Writer for FailingOver {
    async fn apply(&self, keys: &Keys, plan: &Planner<'_>) -> Result<Plan> {
        if self.2.fetch_sub(1, Ordering::Relaxed) == 0 {
            go_back(&self.1).await;
        }
        self.0.apply(keys, plan).await
    }
}

#[tokio::test]
async fn a_second_loss_during_a_replay_loses_nothing_and_makes_no_dead_letter() {
    let Some(mut system) = System::start(MYSQL).await else {
        return;
    };
    system.check().await;
    system.back_up().await;
    let chat = system.new_chat().await;
    // Three transactions of a replay.
    let creates: Vec<_> = (1..=1_100).map(|n| create(chat, n, "text")).collect();
    system.store(creates).await;
    let writer = system.worker.writer.clone();
    for transaction in 0..3 {
        go_back(&system.database).await;
        let failing = FailingOver(writer.clone(), system.database.clone(), transaction.into());
        system.worker.writer = Arc::new(failing);
        system.check().await;
        assert_eq!(system.read(chat, 1).await, "Absent");
        system.check().await;
        assert_eq!(system.messages_count(chat).await, 1_100);
        assert_eq!(*system.journal.dead_letters.lock(), []);
    }
}

#[tokio::test]
async fn a_command_of_an_unknown_application_waits_until_the_journal_was_checked() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    system.back_up().await;
    let chat = system.new_chat().await;
    go_back(&system.database).await;
    let never_created = new_application().app.chat(number(1));
    let commands = [create(chat, 1, "lost"), create(never_created, 1, "unknown")];
    let results = system.store(commands.clone()).await;
    assert!(matches!(
        results[..],
        [CommandResult::NotDone(_), CommandResult::NotDone(_)]
    ));
    system.check().await;
    let results = system.store(commands).await;
    assert!(matches!(
        results[..],
        [
            CommandResult::Done(CommandOutcome::New),
            CommandResult::Done(CommandOutcome::UnknownApplication)
        ]
    ));
}

#[tokio::test]
async fn a_number_that_was_given_again_makes_a_dead_letter() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let chat = system.new_chat().await;
    system.back_up().await;
    system.store([create(chat, 1, "first")]).await;
    go_back(&system.database).await;
    system.store([create(chat, 1, "second")]).await;
    system.check().await;
    assert_eq!(
        *system.journal.dead_letters.lock(),
        [DeadLetterReason::Collision]
    );
}

#[tokio::test]
async fn the_repeated_create_of_an_application_is_journaled_and_survives_a_namesake() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let with_key = || NewApplication {
        idem_key: Some(("key".to_owned(), Fingerprint::of(&[]))),
        ..new_application()
    };
    system.back_up().await;
    let (first, second) = (with_key(), with_key());
    system.api.create_application(first.clone()).await.unwrap();
    // Its process dies between the commit and the append.
    system.journal.entries.lock().pop();
    system.api.create_application(with_key()).await.unwrap();
    go_back(&system.database).await;
    system.api.create_application(second.clone()).await.unwrap();
    system.check().await;
    for application in [first, second] {
        let found = system.api.find(application.token).await.unwrap();
        assert_eq!(found.unwrap().keys, [application.key]);
    }
}

#[tokio::test]
async fn the_last_rename_comes_back_even_if_its_clock_was_behind() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let tenant = tenant(system.new_chat().await.app);
    system.back_up().await;
    for (name, skew) in [("first", 1_000), ("last", 0)] {
        let (name, now) = (Name::parse(name).unwrap(), clock::now().plus(skew));
        let renamed = system.api.rename_application(tenant, &name, now).await;
        assert!(renamed.unwrap());
    }
    go_back(&system.database).await;
    system.check().await;
    let application = system.api.application(tenant).await.unwrap();
    assert_eq!(application.unwrap().name.as_str(), "last");
}

#[tokio::test]
async fn a_chat_gets_no_numbers_once_its_delete_is_replayed() {
    let Some(mut system) = System::start(MYSQL).await else {
        return;
    };
    let numbers = Arc::new(MemoryNumbers::new(Arc::new(system.api.clone()), 8));
    system.worker.numbers = numbers.clone();
    let chat = system.new_chat().await;
    system.back_up().await;
    system.store([delete_chat(chat, 1)]).await;
    go_back(&system.database).await;
    numbers.mark(chat, State::Live).await;
    system.check().await;
    let taken = numbers.take(Scope::Messages(chat), None).await;
    assert_eq!(taken.unwrap(), NumberGrant::Gone);
}

#[tokio::test]
async fn what_is_omitted_stays_so_after_another_restore() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let chat = system.new_chat().await;
    let message = chat.message(number(1));
    system.back_up().await;
    let (kept, mistake) = (edit_message(message, 1, "kept"), delete_message(message, 2));
    let until = kept.accepted_at();
    system.store([create(chat, 1, "one"), kept, mistake]).await;
    system.check().await;
    let too_late = journal::omit_after(&system.ports, until, clock::now()).await;
    assert!(
        too_late
            .unwrap_err()
            .to_string()
            .contains("restore an earlier backup")
    );

    let late = until.get() + 1;
    // A replay that has passed that time but has not ended, and a cursor from a slow clock.
    for (checked_through, written_at) in [(0, late), (late, 1)] {
        let sql = format!(
            "UPDATE journal_cursor SET checked_through = {checked_through}, written_at = {written_at}"
        );
        system.database.execute(sql).await;
        let too_late = journal::omit_after(&system.ports, until, clock::now()).await;
        assert!(too_late.is_err());
    }

    go_back(&system.database).await;
    journal::omit_after(&system.ports, until, clock::now())
        .await
        .unwrap();
    system.check().await;
    assert_eq!(system.read(chat, 1).await, "1 kept");
    system.store([edit_message(message, 3, "later")]).await;
    go_back(&system.database).await;
    system.check().await;
    assert_eq!(system.read(chat, 1).await, "1 later");
}

#[tokio::test]
async fn a_journal_that_has_expired_or_was_replaced_is_reported_and_its_rest_is_replayed() {
    let expire: fn(&mut Vec<_>) = |entries| entries.fill(None);
    for lose_entries in [expire, Vec::clear] {
        let Some(system) = System::start(MYSQL).await else {
            return;
        };
        let chat = system.new_chat().await;
        // A new journal will end before the cursor.
        for _ in 0..5 {
            system.check().await;
        }
        system.back_up().await;
        system.store([create(chat, 1, "gone")]).await;
        lose_entries(&mut system.journal.entries.lock());
        system.store([create(chat, 2, "kept")]).await;
        go_back(&system.database).await;
        system.check().await;
        assert_eq!(system.read(chat, 1).await, "Absent");
        assert_eq!(system.read(chat, 2).await, "2 kept");
        let reported = system.ports.commits.status().await.unwrap().too_short_at;
        assert!(reported > Millis::new(0));
        system.check().await;
        assert_eq!(
            system.ports.commits.status().await.unwrap().too_short_at,
            reported
        );
    }
}

#[tokio::test]
async fn the_ids_of_transactions_are_removed_an_hour_after_they_were_checked() {
    let Some(system) = System::start(MYSQL).await else {
        return;
    };
    let commits = &system.ports.commits;
    let at = |minutes_ago: i64| model::Uid::from_time(clock::now().plus(-minutes_ago * 60_000), 1);
    let (old, recent) = (at(61), at(50));
    for commit in [old, recent] {
        commits.restore_sequences(commit, &[].into()).await.unwrap();
    }
    system.check().await;
    system.check().await;
    let status = commits.status().await.unwrap();
    let step = ports::CursorStep {
        from: status.cursor,
        to: status.cursor,
        commits: &[old, recent].into(),
        lease: status.lease.unwrap(),
        commit: None,
        checked_through: None,
        too_short_at: None,
    };
    let moved = commits.move_cursor(&step).await.unwrap();
    assert_eq!(moved, ports::CursorMove::Missing([old].into()));
}
