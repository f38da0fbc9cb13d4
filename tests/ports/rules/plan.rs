//! The rows that `persist::plan` produces do not depend on the order of the commands, on
//! repetitions, or on how the commands are divided into batches.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use super::memory_rows::MemoryRows;
use crate::test_application::create_application;
use adapters::sql::{SqlStore, open_sqlite};
use model::command::{Command, CreateChat, DeleteChat, DeleteMessage, EditChat, EditMessage};
use model::error::Error;
use model::rows::CommandOutcome::{self, Applied, New, PreconditionFailed, Unchanged};
use model::rows::{ChatRow, Count, CountKey, ExistingRows, Keys, MessageRow, Plan};
use model::testing::text_message;
use model::{
    AppId, Author, ChatKey, Content, FieldRevs, Fingerprint, IfMatch, MessageKey, Metadata, Millis,
    Name, Number, Rev, State, Uid,
};
use ops::persist;
use ports::{Upkeep, Writer};
use proptest::prelude::*;
use proptest::sample::Index;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

const APP: i64 = 7;
const CHATS: u64 = 2;
const MESSAGES: u64 = 3;
/// The highest rev that `commands` assigns.
const MAX_REV: i64 = 23;
/// The distance between the two numbers of a message that was accepted twice.
const SECOND_NUMBER_OFFSET: u64 = 10;

fn chat_key(chat: u64) -> ChatKey {
    ChatKey {
        app: AppId::from_stored(APP),
        number: Number::new(chat).unwrap(),
    }
}

fn message_key(chat: u64, message: u64) -> MessageKey {
    chat_key(chat).message(Number::new(message).unwrap())
}

fn at(moment: i64) -> Millis {
    Millis::new(1_700_000_000_000 + moment)
}

fn metadata(n: u8) -> Metadata {
    Metadata::parse(format!(r#"{{"n":{n}}}"#)).unwrap()
}

fn create_chat(chat: u64) -> Command {
    Command::CreateChat(CreateChat {
        retention_days: None,
        key: chat_key(chat),
        uid: Uid::from_digest([u8::try_from(chat).unwrap(); 16]),
        fingerprint: Some(Fingerprint::of(&[b"chat"])),
        name: Some(Name::parse("as created").unwrap()),
        metadata: None,
        hide_members: chat == 2,
        external_key: None,
        members: BTreeMap::new(),
        accepted_at: at(1),
    })
}

/// Creates the same message under either of its two numbers.
fn create_message(chat: u64, message: u64, number: u64) -> Command {
    let uid = u8::try_from(100 + chat * MESSAGES + message).unwrap();
    let (key, uid) = (message_key(chat, number), Uid::from_digest([uid; 16]));
    let mut create = text_message(key, uid, "as created", at(2));
    create.fingerprint = Some(Fingerprint::of(&[b"message"]));
    create.metadata = Some(metadata(0));
    create.fixed.author = Some(Author::parse("author").unwrap());
    create.fixed.reply_to = Number::new(1);
    create.created_at = at(-5);
    Command::CreateMessage(create)
}

/// A command without its rev; `commands` assigns the revs.
#[derive(Clone, Debug)]
enum Draft {
    CreateChat(u64),
    EditChat(u64, Option<Option<u8>>, Option<Option<u8>>),
    DeleteChat(u64),
    CreateMessage(u64, u64),
    /// Chat, number, new content, new metadata.
    EditMessage(u64, u64, Option<u8>, Option<Option<u8>>),
    DeleteMessage(u64, u64),
}

fn command(draft: &Draft, rev: i64) -> Command {
    let (rev, accepted_at) = (Rev::from_stored(rev), at(rev));
    match *draft {
        Draft::CreateChat(chat) => create_chat(chat),
        Draft::EditChat(chat, name, edited) => Command::EditChat(EditChat {
            retention_days: None,
            key: chat_key(chat),
            rev,
            name: name.map(|name| name.map(|n| Name::parse(format!("name {n}")).unwrap())),
            metadata: edited.map(|edited| edited.map(metadata)),
            accepted_at,
            if_match: None,
        }),
        Draft::DeleteChat(chat) => Command::DeleteChat(DeleteChat {
            key: chat_key(chat),
            rev,
            accepted_at,
            if_match: None,
        }),
        Draft::CreateMessage(chat, number) => {
            create_message(chat, number % SECOND_NUMBER_OFFSET, number)
        }
        Draft::EditMessage(chat, number, text, edited) => Command::EditMessage(EditMessage {
            key: message_key(chat, number),
            rev,
            by_author: rev.get().is_multiple_of(3),
            content: text.map(|n| Content::parse(format!("edit {n}")).unwrap()),
            metadata: edited.map(|edited| edited.map(metadata)),
            accepted_at,
            if_match: None,
        }),
        Draft::DeleteMessage(chat, number) => Command::DeleteMessage(DeleteMessage {
            key: message_key(chat, number),
            rev,
            accepted_at,
            if_match: None,
        }),
    }
}

/// Commands on few chats and messages, each edit and delete with a rev of its own. `two_numbers`:
/// messages also have a second number.
fn commands(two_numbers: bool) -> impl Strategy<Value = Vec<Command>> {
    let chat = 1..=CHATS;
    let number = (1..=MESSAGES, 0..=u64::from(two_numbers))
        .prop_map(|(n, extra)| n + extra * SECOND_NUMBER_OFFSET);
    let value = || prop::option::of(prop::option::of(0..3u8));
    let draft = prop_oneof![
        2 => chat.clone().prop_map(Draft::CreateChat),
        2 => (chat.clone(), value(), value()).prop_map(|(c, n, m)| Draft::EditChat(c, n, m)),
        1 => chat.clone().prop_map(Draft::DeleteChat),
        6 => (chat.clone(), number.clone()).prop_map(|(c, n)| Draft::CreateMessage(c, n)),
        6 => (chat.clone(), number.clone(), prop::option::of(0..3u8), value())
            .prop_map(|(c, n, t, m)| Draft::EditMessage(c, n, t, m)),
        2 => (chat, number).prop_map(|(c, n)| Draft::DeleteMessage(c, n)),
    ];
    prop::collection::vec(draft, 1..24).prop_map(|drafts| {
        let numbered = drafts.iter().zip(1..);
        numbered.map(|(draft, rev)| command(draft, rev)).collect()
    })
}

fn state(text: i64, metadata: i64) -> FieldRevs {
    FieldRevs {
        text: Rev::from_stored(text),
        metadata: Rev::from_stored(metadata),
    }
}

/// The command with this condition, if it is an edit or delete.
fn with_condition(mut command: Command, condition: Option<IfMatch>) -> Command {
    match &mut command {
        Command::EditChat(EditChat { if_match, .. })
        | Command::DeleteChat(DeleteChat { if_match, .. })
        | Command::EditMessage(EditMessage { if_match, .. })
        | Command::DeleteMessage(DeleteMessage { if_match, .. }) => *if_match = condition,
        Command::CreateChat(_)
        | Command::CreateMessage(_)
        | Command::SetReaction(_)
        | Command::IndexRows(_) => {}
    }
    command
}

/// Gives most of the edits and deletes a condition. Many of them are for the state after the
/// create.
fn with_conditions(commands: Vec<Command>) -> impl Strategy<Value = Vec<Command>> {
    let rev = || prop_oneof![Just(0), 1..=MAX_REV];
    let states = prop::collection::vec((rev(), rev()), 1..4);
    let condition = prop_oneof![
        1 => Just(None),
        1 => Just(Some(IfMatch::Any)),
        4 => states.prop_map(|states| {
            let states = states.into_iter().map(|(text, metadata)| state(text, metadata));
            Some(IfMatch::OneOf(states.collect()))
        }),
    ];
    prop::collection::vec(condition, commands.len()).prop_map(move |conditions| {
        let commands = commands.iter().cloned().zip(conditions);
        commands
            .map(|(command, condition)| with_condition(command, condition))
            .collect()
    })
}

/// Every command at least once, in any order, and some of them repeatedly.
fn any_order(commands: Vec<Command>) -> impl Strategy<Value = Vec<Command>> {
    prop::collection::vec(any::<Index>(), 0..20)
        .prop_map(move |repetitions| {
            let repeated = repetitions.iter().map(|index| index.get(&commands).clone());
            commands.iter().cloned().chain(repeated).collect::<Vec<_>>()
        })
        .prop_shuffle()
}

/// Two orders of the same commands.
fn two_orders(two_numbers: bool) -> impl Strategy<Value = (Vec<Command>, Vec<Command>)> {
    commands(two_numbers)
        .prop_flat_map(|commands| (any_order(commands.clone()), any_order(commands)))
}

/// Applies the commands at `now`, in batches whose sizes cycle through `sizes`.
fn apply_in_memory(commands: &[Command], sizes: &[usize], now: Millis) -> MemoryRows {
    let rows = MemoryRows::with_application(AppId::from_stored(APP));
    let mut sizes = sizes.iter().copied().cycle();
    let mut left = commands;
    while !left.is_empty() {
        let size = sizes.next().unwrap().min(left.len());
        let (batch, rest) = left.split_at(size);
        left = rest;
        let keys = persist::keys(batch);
        let planner = |existing: &model::rows::ExistingRows| persist::plan(batch, existing, now);
        let applied = rows.apply(&keys, &planner);
        let plan = futures::executor::block_on(applied).unwrap();
        assert_eq!(plan.outcomes.len(), batch.len());
        assert!(rows.counts_are_exact(), "after {batch:?}");
    }
    rows
}

/// Applies the commands in one transaction.
fn apply_batch(rows: &MemoryRows, batch: &[Command]) -> Vec<CommandOutcome> {
    let planner = |existing: &ExistingRows| persist::plan(batch, existing, at(50));
    let keys = persist::keys(batch);
    let plan = futures::executor::block_on(rows.apply(&keys, &planner));
    plan.unwrap().outcomes
}

/// The first message gets new content, if it has one of these states.
fn edit_if(rev: i64, states: &[FieldRevs]) -> Command {
    let edit = command(&Draft::EditMessage(1, 1, Some(0), None), rev);
    with_condition(edit, Some(IfMatch::OneOf(states.to_vec())))
}

/// Each case: commands, and their outcomes in every division into batches.
#[test]
fn conditions_are_checked_against_the_state_at_their_turn() {
    let create = create_message(1, 1, 1);
    let edit = |rev, text: Option<u8>, metadata: Option<u8>| {
        command(&Draft::EditMessage(1, 1, text, metadata.map(Some)), rev)
    };
    let delete = command(&Draft::DeleteMessage(1, 1), 5);
    let created = state(0, 0);
    let (first, second) = (edit_if(1, &[created]), edit_if(2, &[created]));
    for (what, commands, outcomes) in [
        (
            "of two edits of one state, the one that is delivered first is applied",
            vec![create.clone(), first.clone(), second.clone()],
            vec![New, Applied, PreconditionFailed],
        ),
        (
            "the same in the other order",
            vec![create.clone(), second.clone(), first.clone()],
            vec![New, Applied, PreconditionFailed],
        ),
        (
            "a repeated delivery changes nothing, even after later edits",
            vec![
                create.clone(),
                first.clone(),
                second.clone(),
                edit(3, Some(3), None),
                first.clone(),
                second.clone(),
            ],
            vec![
                New,
                Applied,
                PreconditionFailed,
                Applied,
                Unchanged,
                PreconditionFailed,
            ],
        ),
        (
            "an edit without a condition changes the state",
            vec![create.clone(), edit(3, None, Some(1)), first.clone()],
            vec![New, Applied, PreconditionFailed],
        ),
        (
            "so does an older edit of the other field that arrives late",
            vec![
                create.clone(),
                edit(3, Some(1), None),
                edit(2, None, Some(1)),
                edit_if(4, &[state(3, 0)]),
                edit_if(5, &[state(0, 0), state(3, 2)]),
            ],
            vec![New, Applied, Applied, PreconditionFailed, Applied],
        ),
        (
            "a newer edit does not prevent one that only needs the message to exist",
            vec![
                create.clone(),
                edit(3, None, Some(1)),
                with_condition(edit(2, Some(1), None), Some(IfMatch::Any)),
            ],
            vec![New, Applied, Applied],
        ),
        (
            "a deleted message has no state",
            vec![
                create.clone(),
                delete.clone(),
                edit_if(6, &[created]),
                with_condition(edit(7, Some(1), None), Some(IfMatch::Any)),
            ],
            vec![New, Applied, PreconditionFailed, PreconditionFailed],
        ),
        (
            "neither has one that is not stored yet",
            vec![
                with_condition(edit(1, Some(1), None), Some(IfMatch::Any)),
                create.clone(),
                with_condition(delete.clone(), Some(IfMatch::Any)),
            ],
            vec![PreconditionFailed, New, Applied],
        ),
    ] {
        for size in 1..=commands.len() {
            let rows = MemoryRows::with_application(AppId::from_stored(APP));
            let batches = commands.chunks(size);
            let results: Vec<_> = batches
                .flat_map(|batch| apply_batch(&rows, batch))
                .collect();
            assert_eq!(results, outcomes, "{what}, {size} at a time");
        }
    }
}

/// Each of the two edits leaves something in the message as it was created.
#[test]
fn edits_that_would_together_empty_a_message_leave_what_the_last_one_removes() {
    let create = create_message(1, 1, 1);
    let remove_metadata = command(&Draft::EditMessage(1, 1, None, Some(None)), 2);
    let remove_text = Command::EditMessage(EditMessage {
        key: message_key(1, 1),
        rev: Rev::from_stored(1),
        by_author: false,
        content: Some(Content::none()),
        metadata: None,
        accepted_at: at(1),
        if_match: None,
    });
    let text = "as created";
    for (order, expected) in [
        (
            [&create, &remove_text, &remove_metadata],
            ("", Some(metadata(0))),
        ),
        ([&create, &remove_metadata, &remove_text], (text, None)),
        (
            [&remove_text, &create, &remove_metadata],
            ("", Some(metadata(0))),
        ),
        (
            [&remove_metadata, &remove_text, &create],
            (text, Some(metadata(0))),
        ),
    ] {
        // A repeated delivery changes nothing.
        let commands: Vec<Command> = order.into_iter().chain(order).cloned().collect();
        for size in 1..=commands.len() {
            let rows = apply_in_memory(&commands, &[size], at(50));
            let row = &rows.messages()[&message_key(1, 1)];
            let content = row.content.as_ref().map_or("none", Content::as_str);
            let what = format!("{order:?}, {size} at a time");
            assert_eq!((content, row.metadata.clone()), expected, "{what}");
            assert_eq!(row.field_revs(), state(1, 2), "{what}");
        }
    }
}

/// Each case: commands, and the messages and bytes that are counted in every division into batches.
#[test]
fn the_bytes_of_a_message_are_counted_while_it_is_live() {
    // `as created`, `author` and `{"n":0}`.
    const CREATED: i64 = 10 + 6 + 7;
    let create = create_message(1, 1, 1);
    let edit = |text: Option<u8>, metadata: Option<Option<u8>>| {
        command(&Draft::EditMessage(1, 1, text, metadata), 1)
    };
    let delete = command(&Draft::DeleteMessage(1, 1), 2);
    for (what, commands, n, bytes) in [
        ("a create", vec![create.clone()], 1, CREATED),
        (
            "the same once more",
            vec![create.clone(), create.clone()],
            1,
            CREATED,
        ),
        (
            "under a second number",
            vec![create.clone(), create_message(1, 1, 11)],
            1,
            CREATED,
        ),
        (
            "a shorter text: `edit 0`",
            vec![create.clone(), edit(Some(0), None)],
            1,
            CREATED - 4,
        ),
        (
            "no metadata",
            vec![create.clone(), edit(None, Some(None))],
            1,
            CREATED - 7,
        ),
        ("an edit before its create", vec![edit(Some(0), None)], 0, 0),
        (
            "and its create",
            vec![edit(Some(0), None), create.clone()],
            1,
            CREATED - 4,
        ),
        ("a delete", vec![create.clone(), delete.clone()], 0, 0),
        (
            "a delete before its create",
            vec![delete.clone(), create.clone()],
            0,
            0,
        ),
    ] {
        for size in 1..=commands.len() {
            let rows = apply_in_memory(&commands, &[size], at(50));
            let count = rows.count(CountKey::MessagesOf(chat_key(1)));
            assert_eq!(count, Count { n, bytes }, "{what}, {size} at a time");
        }
    }
}

#[test]
fn a_text_of_the_backend_wins_over_a_later_one_of_the_author_and_gets_a_higher_version() {
    let by_backend = command(&Draft::EditMessage(1, 1, Some(0), None), 2);
    let by_author = command(&Draft::EditMessage(1, 1, Some(1), None), 3);
    let text_after = |edits: &[&Command]| {
        let mut commands = vec![create_message(1, 1, 1)];
        commands.extend(edits.iter().copied().cloned());
        let rows = apply_in_memory(&commands, &[1], at(50)).messages();
        let row = &rows[&message_key(1, 1)];
        (
            String::from(row.content.clone().unwrap()),
            row.content_rev.get(),
        )
    };
    assert_eq!(text_after(&[&by_author]), ("edit 1".into(), 3));
    assert_eq!(text_after(&[&by_author, &by_backend]), ("edit 0".into(), 5));
    assert_eq!(text_after(&[&by_backend, &by_author]), ("edit 0".into(), 5));
}

/// The chat rows. The times of stubs are blanked, because they depend on which command came first.
fn chats(rows: &MemoryRows) -> BTreeMap<ChatKey, ChatRow> {
    let mut chats = rows.chats();
    for row in chats.values_mut().filter(|row| row.uid.is_none()) {
        row.created_at = at(0);
        if row.rev == Rev::CREATED {
            row.updated_at = at(0);
        }
    }
    chats
}

/// The message row without the times of a stub, as in `chats`, and without `stored_at`, which comes
/// from the worker's clock.
fn without_times(mut row: MessageRow) -> MessageRow {
    row.stored_at = at(0);
    if row.uid.is_none() {
        row.created_at = at(0);
        row.accepted_at = at(0);
        if row.rev == Rev::CREATED {
            row.updated_at = at(0);
        }
    }
    row
}

fn messages(rows: &MemoryRows) -> BTreeMap<MessageKey, MessageRow> {
    let messages = rows.messages().into_iter();
    messages
        .map(|(key, row)| (key, without_times(row)))
        .collect()
}

/// Each message with every number that resolves to it. The order of the commands decides which of
/// its numbers holds the row, but must not affect the content.
fn messages_with_their_numbers(rows: &MemoryRows) -> Vec<(MessageRow, BTreeSet<MessageKey>)> {
    let (aliases, rows): (Vec<_>, Vec<_>) = messages(rows)
        .into_values()
        .partition(|row| row.alias_of.is_some());
    let mut all: Vec<_> = rows
        .into_iter()
        .map(|mut row| {
            let resolves_to_row = |alias: &&MessageRow| {
                alias.alias_of == Some(row.key.number) && alias.key.chat == row.key.chat
            };
            let mut numbers: BTreeSet<MessageKey> = aliases
                .iter()
                .filter(resolves_to_row)
                .map(|alias| alias.key)
                .collect();
            numbers.insert(row.key);
            row.key = *numbers.first().unwrap();
            (row, numbers)
        })
        .collect();
    all.sort_by_key(|(row, _)| row.key);
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn any_order_and_repetition_of_the_same_commands_leads_to_the_same_rows(
        (first, second) in two_orders(false),
        sizes in prop::collection::vec(1..8usize, 1..4),
    ) {
        let (first, second) = (apply_in_memory(&first, &sizes, at(50)), apply_in_memory(&second, &[1], at(90)));
        prop_assert_eq!(chats(&first), chats(&second));
        prop_assert_eq!(messages(&first), messages(&second));
    }

    #[test]
    fn a_message_accepted_under_two_numbers_is_stored_once_in_any_order(
        (first, second) in two_orders(true),
        sizes in prop::collection::vec(1..8usize, 1..4),
    ) {
        let (first, second) = (apply_in_memory(&first, &sizes, at(50)), apply_in_memory(&second, &[2, 1], at(90)));
        prop_assert_eq!(chats(&first), chats(&second));
        prop_assert_eq!(messages_with_their_numbers(&first), messages_with_their_numbers(&second));
    }

    #[test]
    fn the_size_of_batches_does_not_change_the_rows(
        commands in commands(true).prop_flat_map(any_order),
        sizes in prop::collection::vec(1..8usize, 1..4),
    ) {
        let (one_batch, batches) = (apply_in_memory(&commands, &[1_000], at(50)), apply_in_memory(&commands, &sizes, at(50)));
        prop_assert_eq!(one_batch.chats(), batches.chats());
        prop_assert_eq!(one_batch.messages(), batches.messages());
    }

    #[test]
    fn a_plan_that_assumes_new_messages_is_right_or_conflicts(
        mut commands in commands(true).prop_flat_map(any_order),
        forged in prop::collection::vec(any::<(Index, Index)>(), 0..4),
        size in 1..8usize,
    ) {
        for (forged, original) in forged {
            let uid = match original.get(&commands) {
                Command::CreateMessage(create) => create.uid,
                _ => continue,
            };
            if let Command::CreateMessage(create) = forged.get_mut(&mut commands) {
                create.uid = uid;
            }
        }
        let rows = MemoryRows::with_application(AppId::from_stored(APP));
        for batch in commands.chunks(size) {
            let planner = |existing: &ExistingRows| persist::plan(batch, existing, at(50));
            let (all_keys, keys) = (persist::keys(batch), persist::keys_if_new(batch));
            let all_rows = futures::executor::block_on(read(&rows, &all_keys));
            match futures::executor::block_on(rows.apply(&keys, &planner)) {
                Err(Error::Conflict) => {
                    futures::executor::block_on(rows.apply(&all_keys, &planner)).unwrap();
                }
                applied => prop_assert_eq!(applied.unwrap(), planner(&all_rows)),
            }
        }
    }

    #[test]
    fn an_edit_or_delete_with_a_condition_has_its_whole_effect_or_none(
        commands in commands(true).prop_flat_map(with_conditions).prop_flat_map(any_order),
        sizes in prop::collection::vec(1..8usize, 1..4),
    ) {
        let rows = apply_in_memory(&commands, &sizes, at(50));
        let checked = rows.preconditions();
        let held = |command: &&Command| {
            command.condition().is_none_or(|(chat, rev, _)| checked[&(chat, rev)])
        };
        let applied = commands.iter().filter(held).cloned();
        let applied: Vec<Command> = applied.map(|command| with_condition(command, None)).collect();
        let expected = apply_in_memory(&applied, &[1], at(90));
        prop_assert_eq!(chats(&rows), chats(&expected));
        prop_assert_eq!(messages_with_their_numbers(&rows), messages_with_their_numbers(&expected));
    }

    #[test]
    fn a_condition_holds_if_the_message_has_its_state_when_it_is_first_delivered(
        commands in commands(false).prop_flat_map(with_conditions).prop_flat_map(any_order),
    ) {
        let rows = MemoryRows::with_application(AppId::from_stored(APP));
        for command in &commands {
            let key = match command {
                Command::EditMessage(edit) => Some(edit.key),
                Command::DeleteMessage(delete) => Some(delete.key),
                _ => None,
            };
            let before = key.and_then(|key| rows.messages().remove(&key));
            let checked = rows.preconditions();
            apply_batch(&rows, std::slice::from_ref(command));
            let (Some(_), Some((chat, rev, if_match))) = (key, command.condition()) else {
                continue;
            };
            let expected = checked.get(&(chat, rev)).copied().unwrap_or_else(|| {
                before.is_some_and(|row| row.is_live() && if_match.matches(rev, row.field_revs(), row.rev))
            });
            prop_assert_eq!(rows.preconditions()[&(chat, rev)], expected, "{:?}", command);
        }
    }

    #[test]
    fn a_deleted_row_has_no_content_author_name_or_metadata(
        commands in commands(true).prop_flat_map(any_order),
    ) {
        let rows = apply_in_memory(&commands, &[3], at(50));
        for row in rows.messages().values().filter(|row| row.state == State::Deleted) {
            prop_assert_eq!((&row.content, &row.fixed.author, &row.metadata), (&None, &None, &None));
            prop_assert!(row.rev > Rev::CREATED);
        }
        for row in rows.chats().values().filter(|row| row.state == State::Deleted) {
            prop_assert_eq!((&row.name, &row.metadata), (&None, &None));
        }
    }
}

/// Reads every row that these tests may have written.
async fn read_all_rows(writer: &dyn Writer) -> ExistingRows {
    let numbers = (1..=MESSAGES).flat_map(|n| [n, n + SECOND_NUMBER_OFFSET]);
    let messages = (1..=CHATS).flat_map(|chat| numbers.clone().map(move |n| message_key(chat, n)));
    let keys = Keys {
        apps: [AppId::from_stored(APP)].into(),
        chats: (1..=CHATS).map(chat_key).collect(),
        messages: messages.collect(),
        preconditions: (1..=CHATS)
            .flat_map(|chat| (1..=MAX_REV).map(move |rev| (chat_key(chat), Rev::from_stored(rev))))
            .collect(),
        ..Keys::default()
    };
    read(writer, &keys).await
}

async fn read(writer: &dyn Writer, keys: &Keys) -> ExistingRows {
    let read = Mutex::new(ExistingRows::default());
    let planner = |existing: &ExistingRows| {
        *read.lock().unwrap() = existing.clone();
        Plan::default()
    };
    writer.apply(keys, &planner).await.unwrap();
    read.into_inner().unwrap()
}

async fn apply_on_sqlite(store: &SqlStore, commands: &[Command], sizes: &[usize], now: Millis) {
    create_application(store, AppId::from_stored(APP)).await;
    let mut sizes = sizes.iter().copied().cycle();
    let mut left = commands;
    while !left.is_empty() {
        let (batch, rest) = left.split_at(sizes.next().unwrap().min(left.len()));
        left = rest;
        let planner = |existing: &ExistingRows| persist::plan(batch, existing, now);
        store.apply(&persist::keys(batch), &planner).await.unwrap();
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn sqlite_contains_exactly_the_planned_rows(
        commands in commands(true).prop_flat_map(with_conditions).prop_flat_map(any_order),
        sizes in prop::collection::vec(1..8usize, 1..4),
    ) {
        let memory = apply_in_memory(&commands, &sizes, at(50));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let dir = tempfile::tempdir().unwrap();
            let store = open_sqlite(&dir.path().join("chat.db"), None).await.unwrap();
            apply_on_sqlite(&store, &commands, &sizes, at(50)).await;
            assert_eq!(read_all_rows(&store).await, read_all_rows(&memory).await);
            // Every count and its bytes equal the rows, before and after a fold.
            for _ in 0..2 {
                assert_eq!(store.audit(None, 1_000).await.unwrap().drifts, []);
                store.fold(1_000).await.unwrap();
            }
            store.close().await;
        });
    }
}
