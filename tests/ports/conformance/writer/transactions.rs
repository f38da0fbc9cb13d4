//! The transaction of `Writer::apply`: which rows it reads, its isolation from others, and its
//! atomicity.

use crate::conformance::fixture::{
    NOW, Store, Tenant, content, create_message, delete_message, edit_message, edit_message_if,
    expect_live, new_uid, number, retry,
};
use futures::future::join_all;
use model::command::{Command, CreateMessage};
use model::error::Error;
use model::rows::{
    CommandOutcome, Count, CountKey, ExistingRows, Keys, LedgerEntry, MessageRow, Plan,
};
use model::{AppId, EventId, FieldRevs, IfMatch, Name, Rev, State};
use ops::persist;
use ports::{Lookup, Planner};
use std::collections::BTreeSet;
use std::sync::Mutex;

pub(crate) async fn concurrent_writers_of_the_same_commands_store_each_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    let commands: Vec<Command> = (1..=60)
        .flat_map(|n| {
            let key = tenant.message(n % 2 + 1, n);
            let mut commands = vec![Command::CreateMessage(create_message(key, "first"))];
            if n % 3 == 0 {
                let rev = i64::try_from(n).expect("it is small");
                commands.push(edit_message(key, rev, "second"));
            }
            if n % 5 == 0 {
                let rev = 100 + i64::try_from(n).expect("it is small");
                commands.push(delete_message(key, rev));
            }
            commands
        })
        .collect();
    let writers = (0..8).map(|writer| {
        let (store, mut commands) = (store.clone(), commands.clone());
        commands.rotate_left(writer * 11);
        if writer % 2 == 1 {
            commands.reverse();
        }
        tokio::spawn(async move {
            let mut outcomes = Vec::new();
            for batch in commands.chunks(13) {
                outcomes.extend(store.execute(batch).await);
            }
            outcomes
        })
    });
    let outcomes: Vec<CommandOutcome> = join_all(writers)
        .await
        .into_iter()
        .flat_map(|outcomes| outcomes.expect("no writer panics"))
        .collect();
    let stored = outcomes
        .iter()
        .filter(|outcome| matches!(outcome, CommandOutcome::New | CommandOutcome::Filled));
    assert_eq!(stored.count(), 60, "each message became a row once");
    for n in 1..=60 {
        let found = tenant.read(n % 2 + 1, n).await;
        match (n % 5 == 0, n % 3 == 0) {
            (true, _) => assert_eq!(found, Lookup::Deleted),
            (false, edited) => {
                let text = if edited { "second" } else { "first" };
                assert_eq!(expect_live(found).content, content(text));
            }
        }
    }
    let counts = (
        tenant.messages_count(1).await,
        tenant.messages_count(2).await,
    );
    assert_eq!(counts, (24, 24));
}

pub(crate) async fn of_concurrent_edits_of_one_state_exactly_one_is_applied(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1]).await;
    let key = tenant.message(1, 1);
    let created = IfMatch::OneOf(vec![FieldRevs::default()]);
    let edits =
        [1_i64, 2, 3, 4].map(|rev| edit_message_if(created.clone(), key, rev, &rev.to_string()));
    // Every edit is delivered to each worker.
    let writers = (0..4).map(|writer| {
        let (store, mut edits) = (store.clone(), edits.clone());
        edits.rotate_left(writer);
        tokio::spawn(async move {
            for edit in edits {
                store.execute(&[edit]).await;
            }
        })
    });
    for writer in join_all(writers).await {
        writer.expect("no writer panics");
    }
    let mut applied = Vec::new();
    for rev in 1..=4 {
        let held = tenant.precondition(1, rev).await;
        if held.expect("every condition was checked") {
            applied.push(rev.to_string());
        }
    }
    let shown = expect_live(tenant.read(1, 1).await).content;
    assert_eq!(applied, [shown.as_str()]);
}

pub(crate) async fn a_plan_sees_exactly_the_rows_of_its_keys(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    let creates = tenant.create_messages(1, [1, 2, 3]).await;
    let alias = CreateMessage {
        key: tenant.message(1, 7),
        ..creates[0].clone()
    };
    tenant.execute([Command::CreateMessage(alias)]).await;
    tenant
        .execute([edit_message(tenant.message(1, 9), 1, "stub")])
        .await;
    tenant
        .execute([edit_message_if(
            IfMatch::Any,
            tenant.message(1, 3),
            2,
            "edited",
        )])
        .await;
    let foreign = Tenant::with_chats(&store, 1).await;
    foreign.create_messages(1, [1]).await;
    let keys = Keys {
        external_keys: [].into(),
        members: [].into(),
        reactions: [].into(),
        users: [].into(),
        apps: [tenant.app(), AppId::from_random(rand::random())].into(),
        chats: [tenant.chat(2), tenant.chat(3)].into(),
        parents: [tenant.chat(1), tenant.chat(4)].into(),
        messages: [7, 9, 11].map(|n| tenant.message(1, n)).into(),
        uids: [creates[1].uid, new_uid()]
            .map(|uid| (tenant.app(), uid))
            .into(),
        late: [].into(),
        preconditions: [1, 2, 3]
            .map(|rev| (tenant.chat(1), Rev::from_stored(rev)))
            .into(),
    };
    let seen = Mutex::new(ExistingRows::default());
    let record = |existing: &ExistingRows| {
        *seen.lock().expect("no panic under this lock") = existing.clone();
        Plan::default()
    };
    let seen = {
        let planner: &Planner = &record;
        retry(|| store.writer.apply(&keys, planner)).await;
        seen.lock().expect("no panic under this lock").clone()
    };
    assert_eq!(seen.apps, [(tenant.app(), State::Live)].into());
    assert_eq!(seen.chats.keys().collect::<Vec<_>>(), [&tenant.chat(2)]);
    assert_eq!(seen.parents, [(tenant.chat(1), 0)].into());
    let checked = (tenant.chat(1), Rev::from_stored(2));
    assert_eq!(seen.preconditions, [(checked, true)].into());
    let messages: BTreeSet<_> = seen.messages.keys().copied().collect();
    // The target of the alias, the row of the uid, the alias, and the stub.
    assert_eq!(messages, [1, 2, 7, 9].map(|n| tenant.message(1, n)).into());
    let alias = &seen.messages[&tenant.message(1, 7)];
    assert_eq!((alias.uid, alias.alias_of), (None, Some(number(1))));
    let stub = &seen.messages[&tenant.message(1, 9)];
    assert_eq!((stub.uid, &stub.content), (None, &Some(content("stub"))));
}

pub(crate) async fn concurrent_plans_lose_no_update(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1]).await;
    let key = tenant.message(1, 1);
    let keys = Keys {
        messages: [key].into(),
        ..Keys::default()
    };
    // Real edits do not work like this, but here a lost update would show in the final rev.
    let increment_rev = move |existing: &ExistingRows| {
        let mut row = existing.messages[&key].clone();
        row.rev = row.rev.next();
        Plan {
            changed_messages: vec![row],
            ..Plan::default()
        }
    };
    let writers = (0..8).map(|_| {
        let (store, keys) = (store.clone(), keys.clone());
        tokio::spawn(async move {
            for _ in 0..10 {
                retry(|| store.writer.apply(&keys, &increment_rev)).await;
            }
        })
    });
    for writer in join_all(writers).await {
        writer.expect("no writer panics");
    }
    assert_eq!(
        expect_live(tenant.read(1, 1).await).rev,
        Rev::from_stored(80)
    );
}

pub(crate) async fn a_plan_that_conflicts_writes_nothing(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let create = create_message(tenant.message(1, 1), "text");
    let keys = persist::keys(&[Command::CreateMessage(create.clone())]);
    let counted = CountKey::MessagesOf(tenant.chat(1));
    let conflicting = |existing: &ExistingRows| {
        let mut plan = persist::plan(&[Command::CreateMessage(create.clone())], existing, NOW);
        let first = plan.new_messages[0].clone();
        plan.new_messages.push(MessageRow {
            key: tenant.message(1, 3),
            alias_of: Some(number(1)),
            uid: None,
            ..first.clone()
        });
        let same_uid = MessageRow {
            key: tenant.message(1, 2),
            ..first
        };
        plan.new_messages.push(same_uid);
        let change = Count { n: 5, bytes: 0 };
        plan.ledger.push(LedgerEntry { counted, change });
        plan
    };
    let refused = store.writer.apply(&keys, &conflicting).await;
    assert!(matches!(refused, Err(Error::Conflict)), "{refused:?}");
    for n in 1..=3 {
        assert_eq!(tenant.read(1, n).await, Lookup::Absent);
    }
    assert_eq!(tenant.messages_count(1).await, 0);
    tenant.create_messages(1, [1, 2, 3]).await;
    assert_eq!(tenant.messages_count(1).await, 3);
}

pub(crate) async fn an_aborted_write_stores_all_rows_or_none(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    const BATCH: u64 = 20;
    for round in 0..24 {
        let first = round * BATCH + 1;
        let creates: Vec<Command> = (first..first + BATCH)
            .map(|n| Command::CreateMessage(create_message(tenant.message(1, n), "text")))
            .collect();
        let writing = tokio::spawn({
            let store = store.clone();
            async move { store.execute(&creates).await }
        });
        // Abort a few steps later in each round, starting before the first statement.
        for _ in 0..round * 3 {
            tokio::task::yield_now().await;
        }
        writing.abort();
        let _ = writing.await;
    }
    // Every write locks the application, so this waits until the aborted ones have ended. They must
    // not leave a lock behind.
    let name = Name::parse("renamed").expect("the name is valid");
    assert!(retry(|| store.applications.rename_application(tenant.id, &name, NOW)).await);
    tenant.create_messages(1, [10_000]).await;
    let mut stored = 1;
    for round in 0..24 {
        let first = round * BATCH + 1;
        let mut present = 0;
        for n in first..first + BATCH {
            present += u64::from(tenant.read(1, n).await != Lookup::Absent);
        }
        assert!(
            present == 0 || present == BATCH,
            "{present} of {BATCH} rows"
        );
        stored += present;
    }
    assert_eq!(tenant.messages_count(1).await, stored);
    // The log contains the chat and these messages, without a hole.
    let log = &store.change_log;
    let logged = log.changes_after(tenant.app(), EventId::START, 1_000).await;
    let logged = logged.expect("changes_after").expect("the log is whole");
    let positions: Vec<u64> = logged.iter().map(|logged| logged.id.position).collect();
    assert_eq!(positions, (1..=stored + 1).collect::<Vec<_>>());
}
