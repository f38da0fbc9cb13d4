//! Conformance tests for every implementation of `Writer`, one function per promise.
//!
//! `persist::plan` decides how commands change rows, and has its own tests. These tests check that
//! a store reads, locks, writes and commits as that function needs it.

mod transactions;

pub(crate) use transactions::*;

use super::fixture::{
    NOW, Store, Tenant, content, create_chat, create_message, delete_chat, delete_message,
    edit_message, edit_message_if, expect_live, new_application, number,
};
use model::command::{Command, CreateChat, CreateMessage, EditChat};
use model::rows::CommandOutcome::{
    self, Aliased, Applied, Filled, New, PreconditionFailed, Same, Unchanged,
};
use model::{
    Author, Chat, Content, ContentRevs, FieldRevs, FixedFields, IfMatch, Message, Metadata, Name,
    Rev,
};
use ports::Lookup;

pub(crate) async fn a_message_reads_back_as_it_was_written(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let texts = [
        "x",
        "'; DROP TABLE messages; --",
        "日本語 👩‍👩‍👧 \n\t end",
        "%_\\\"",
    ];
    let long = "é".repeat(10_000);
    for (n, text) in texts.into_iter().chain([long.as_str()]).enumerate() {
        let n = n as u64 + 1;
        let create = CreateMessage {
            metadata: Some(Metadata::parse(r#"{"b":[1,{"a":"'"}],"a":null}"#).expect("JSON")),
            fixed: FixedFields {
                files: Default::default(),
                author: n
                    .is_multiple_of(2)
                    .then(|| Author::parse("Ödön 🚀").expect("the author is valid")),
                reply_to: (n > 1).then(|| number(n - 1)),
            },
            created_at: NOW.plus(-1_000),
            accepted_at: NOW.plus(3),
            ..create_message(tenant.message(1, n), text)
        };
        let outcomes = tenant
            .execute([Command::CreateMessage(create.clone())])
            .await;
        assert_eq!(outcomes, [CommandOutcome::New]);
        let stored = expect_live(tenant.read(1, n).await);
        let expected = Message {
            number: create.key.number,
            uid: create.uid,
            chat: number(1),
            content: create.content,
            metadata: create.metadata,
            fixed: create.fixed,
            counts: stored.counts.clone(),
            rev: Rev::CREATED,
            field_revs: FieldRevs::default(),
            content_revs: ContentRevs::default(),
            created_at: create.created_at,
            stored_at: stored.stored_at,
            accepted_at: create.accepted_at,
            updated_at: create.accepted_at,
        };
        assert_eq!(stored, expected);
    }
}

pub(crate) async fn any_text_reads_back_unchanged(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let mut creates = Vec::new();
    for n in 1..=200 {
        let length = rand::random_range(0..40);
        let text: String = (0..length).map(|_| rand::random::<char>()).collect();
        let object = serde_json::json!({ "text": text }).to_string();
        let author: String = text.chars().filter(|c| c.is_alphanumeric()).collect();
        creates.push(CreateMessage {
            // Invalid texts are rejected before they reach a store, so `-` replaces them here.
            content: Content::parse(text).unwrap_or_else(|_| content("-")),
            fixed: FixedFields {
                author: Author::parse(author).ok(),
                ..FixedFields::default()
            },
            metadata: Metadata::parse(object).ok(),
            ..create_message(tenant.message(1, n), "-")
        });
    }
    let commands = creates.iter().cloned().map(Command::CreateMessage);
    tenant.execute(commands).await;
    for create in creates {
        let stored = expect_live(tenant.read(1, create.key.number.get()).await);
        let read = (stored.content, stored.metadata, stored.fixed);
        assert_eq!(read, (create.content, create.metadata, create.fixed));
    }
}

pub(crate) async fn a_chat_reads_back_as_it_was_written(store: Store) {
    let tenant = Tenant::new(&store).await;
    let mut create = create_chat(tenant.chat(3));
    create.metadata = Some(Metadata::parse(r#"{"topic":"ünïcode"}"#).expect("JSON"));
    let edit = EditChat {
        retention_days: None,
        key: create.key,
        rev: Rev::from_stored(4),
        name: Some(Some(Name::parse("new name").expect("the name is valid"))),
        metadata: Some(None),
        accepted_at: NOW.plus(9),
        if_match: None,
    };
    tenant.execute([Command::CreateChat(create.clone())]).await;
    let read =
        || async { expect_live(store.reader.chat(tenant.id, number(3)).await.expect("chat")) };
    let mut expected = Chat {
        retention_days: None,
        retention_rev: model::Rev::CREATED,
        truncated_through: 0,
        number: number(3),
        uid: create.uid,
        name: create.name.clone(),
        metadata: create.metadata.clone(),
        hide_members: false,
        external_key: None,
        messages_count: 0,
        members_count: 0,
        active_at: NOW,
        rev: Rev::CREATED,
        field_revs: FieldRevs::default(),
        created_at: NOW,
        updated_at: NOW,
    };
    assert_eq!(read().await, expected);
    tenant.execute([Command::EditChat(edit.clone())]).await;
    expected.name = edit.name.flatten();
    expected.metadata = None;
    expected.rev = edit.rev;
    expected.field_revs = FieldRevs {
        text: edit.rev,
        metadata: edit.rev,
    };
    expected.updated_at = edit.accepted_at;
    assert_eq!(read().await, expected);
}

pub(crate) async fn a_large_batch_is_stored_whole(store: Store) {
    let words = |n: u64| "word ".repeat(usize::try_from(n).expect("it is small"));
    let tenant = Tenant::new(&store).await;
    let chats = (1..=70).map(|n| Command::CreateChat(create_chat(tenant.chat(n))));
    let messages: Vec<Command> = (1..=300)
        .map(|n| create_message(tenant.message(n % 70 + 1, n), &words(n)))
        .map(Command::CreateMessage)
        .collect();
    let outcomes = tenant.execute(chats.chain(messages)).await;
    assert_eq!(outcomes, [CommandOutcome::New; 370]);
    for n in 1..=300 {
        let stored = expect_live(tenant.read(n % 70 + 1, n).await);
        assert_eq!(stored.content, content(&words(n)));
    }
    assert_eq!(tenant.chats_count().await, 70);
}

pub(crate) async fn a_command_executed_twice_is_one_row_counted_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let create = Command::CreateMessage(create_message(tenant.message(1, 1), "once"));
    let first = tenant.execute([create.clone(), create.clone()]).await;
    assert_eq!(first, [CommandOutcome::New, CommandOutcome::Same]);
    assert_eq!(tenant.execute([create]).await, [CommandOutcome::Same]);
    assert_eq!(tenant.messages_count(1).await, 1);
    let delete = delete_message(tenant.message(1, 1), 1);
    let gone = tenant.execute([delete.clone(), delete.clone()]).await;
    assert_eq!(gone, [CommandOutcome::Applied, CommandOutcome::Unchanged]);
    assert_eq!(tenant.execute([delete]).await, [CommandOutcome::Unchanged]);
    assert_eq!(tenant.messages_count(1).await, 0);
}

pub(crate) async fn the_condition_of_an_edit_is_checked_once_and_its_result_can_be_read(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1]).await;
    let key = tenant.message(1, 1);
    let created = IfMatch::OneOf(vec![FieldRevs::default()]);
    let (first, second) = (
        edit_message_if(created.clone(), key, 1, "first"),
        edit_message_if(created, key, 2, "second"),
    );
    let outcomes = tenant.execute([second.clone(), first.clone()]).await;
    assert_eq!(outcomes, [Applied, PreconditionFailed]);
    let outcomes = tenant.execute([first, second]).await;
    assert_eq!(outcomes, [PreconditionFailed, Unchanged]);
    let mut results = Vec::new();
    for rev in 1..=3 {
        results.push(tenant.precondition(1, rev).await);
    }
    assert_eq!(results, [Some(false), Some(true), None]);
    let edited = expect_live(tenant.read(1, 1).await);
    assert_eq!(edited.content, content("second"));
    assert_eq!(edited.field_revs.text, Rev::from_stored(2));
    assert_eq!(edited.field_revs.metadata, Rev::CREATED);
}

pub(crate) async fn messages_that_are_not_new_are_recognized_in_a_batch_of_new_ones(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let stored = tenant.create_messages(1, [3]).await.remove(0);
    tenant
        .execute([edit_message(tenant.message(1, 5), 1, "edited")])
        .await;
    let mut creates: Vec<CreateMessage> = (1..=6)
        .map(|n| create_message(tenant.message(1, n), "new"))
        .collect();
    creates[2] = stored.clone();
    creates[5].uid = stored.uid;
    let outcomes = tenant
        .execute(creates.into_iter().map(Command::CreateMessage))
        .await;
    assert_eq!(outcomes, [New, New, Same, New, Filled, Aliased]);
    assert_eq!(tenant.messages_count(1).await, 5);
}

pub(crate) async fn a_message_before_its_chat_is_kept_and_not_counted_as_a_chat(store: Store) {
    let tenant = Tenant::new(&store).await;
    tenant.create_messages(1, [1]).await;
    assert_eq!(tenant.chats_count().await, 0);
    let chat = store.reader.chat(tenant.id, number(1)).await.expect("chat");
    assert_eq!(chat, Lookup::Absent);
    let create = Command::CreateChat(create_chat(tenant.chat(1)));
    assert_eq!(tenant.execute([create]).await, [CommandOutcome::Filled]);
    assert_eq!(tenant.chats_count().await, 1);
    assert_eq!(tenant.messages_count(1).await, 1);
}

pub(crate) async fn an_edit_or_delete_before_its_create_applies_once_the_create_arrives(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let (edited, deleted) = (tenant.message(1, 1), tenant.message(1, 2));
    tenant
        .execute([
            edit_message(edited, 1, "edited"),
            delete_message(deleted, 2),
        ])
        .await;
    assert_eq!(tenant.read(1, 1).await, Lookup::Absent);
    assert_eq!(tenant.read(1, 2).await, Lookup::Absent);
    assert_eq!(tenant.messages_count(1).await, 0);
    let creates = [edited, deleted].map(|key| Command::CreateMessage(create_message(key, "old")));
    let outcomes = tenant.execute(creates).await;
    assert_eq!(outcomes, [CommandOutcome::Filled, CommandOutcome::Filled]);
    assert_eq!(
        expect_live(tenant.read(1, 1).await).content,
        content("edited")
    );
    assert_eq!(tenant.read(1, 2).await, Lookup::Deleted);
    assert_eq!(tenant.messages_count(1).await, 1);
}

pub(crate) async fn a_second_number_for_a_uid_becomes_an_alias_and_its_stub_is_applied(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let create = create_message(tenant.message(1, 1), "text");
    let second = CreateMessage {
        key: tenant.message(1, 5),
        ..create.clone()
    };
    tenant
        .execute([Command::CreateMessage(create.clone())])
        .await;
    tenant
        .execute([edit_message(second.key, 3, "edited")])
        .await;
    let outcomes = tenant
        .execute([Command::CreateMessage(second.clone())])
        .await;
    assert_eq!(outcomes, [CommandOutcome::Aliased]);
    let (by_first, by_second) = (tenant.read(1, 1).await, tenant.read(1, 5).await);
    assert_eq!(by_first, by_second);
    let message = expect_live(by_first);
    assert_eq!((message.number, message.uid), (number(1), create.uid));
    assert_eq!(message.content, content("edited"));
    assert_eq!(tenant.messages_count(1).await, 1);
    // From now on the second number can be used like the first.
    tenant.execute([edit_message(second.key, 4, "later")]).await;
    assert_eq!(
        expect_live(tenant.read(1, 1).await).content,
        content("later")
    );
    let outcomes = tenant.execute([Command::CreateMessage(second)]).await;
    assert_eq!(outcomes, [CommandOutcome::Same]);
}

/// After a restore, a chat whose first create is still queued can be created again with another
/// number. Clients may know both numbers.
pub(crate) async fn a_chat_created_with_two_numbers_is_stored_under_both(store: Store) {
    let tenant = Tenant::new(&store).await;
    let first = create_chat(tenant.chat(1));
    let again = CreateChat {
        key: tenant.chat(2),
        ..first.clone()
    };
    for create in [first, again] {
        let outcomes = tenant.execute([Command::CreateChat(create)]).await;
        assert_eq!(outcomes, [CommandOutcome::New]);
    }
    assert_eq!(tenant.chats_count().await, 2);
}

pub(crate) async fn a_create_with_a_number_in_use_is_a_collision_and_changes_nothing(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let first = tenant.create_messages(1, [1]).await;
    let other = create_message(tenant.message(1, 1), "other");
    let outcomes = tenant.execute([Command::CreateMessage(other)]).await;
    assert_eq!(outcomes, [CommandOutcome::Collision]);
    let chat = create_chat(tenant.chat(1));
    let outcomes = tenant.execute([Command::CreateChat(chat)]).await;
    assert_eq!(outcomes, [CommandOutcome::Collision]);
    let stored = expect_live(tenant.read(1, 1).await);
    assert_eq!(
        (stored.uid, stored.content),
        (first[0].uid, first[0].content.clone())
    );
    assert_eq!(tenant.messages_count(1).await, 1);
}

pub(crate) async fn a_create_with_the_uid_of_another_tenant_is_a_message_of_its_own(store: Store) {
    let (own, other) = (
        Tenant::with_chats(&store, 1).await,
        Tenant::with_chats(&store, 1).await,
    );
    let theirs = own.create_messages(1, [1]).await.remove(0);
    let forged = CreateMessage {
        key: other.message(1, 1),
        ..theirs
    };
    let outcomes = other.execute([Command::CreateMessage(forged)]).await;
    assert_eq!(outcomes, [CommandOutcome::New]);
    assert_eq!(other.messages_count(1).await, 1);
    assert_eq!(own.messages_count(1).await, 1);
}

pub(crate) async fn nothing_is_stored_for_a_deleted_application(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.delete().await;
    let create = create_message(tenant.message(1, 1), "too late");
    let commands = [
        Command::CreateMessage(create.clone()),
        Command::CreateChat(create_chat(tenant.chat(2))),
        delete_chat(tenant.chat(1), 1),
    ];
    let outcomes = tenant.execute(commands).await;
    assert_eq!(outcomes, [CommandOutcome::ApplicationDeleted; 3]);
    let stored = store.reader.message_by_uid(tenant.id, create.uid).await;
    assert_eq!(stored.expect("message_by_uid"), None);
}

pub(crate) async fn an_unknown_application_does_not_count_as_deleted(store: Store) {
    let (known, new) = (Tenant::new(&store).await, new_application());
    let chat = new.app.chat(number(1));
    let commands = [
        Command::CreateChat(create_chat(chat)),
        Command::CreateMessage(create_message(chat.message(number(1)), "early")),
        Command::CreateChat(create_chat(known.chat(1))),
    ];
    let unknown = CommandOutcome::UnknownApplication;
    assert_eq!(store.execute(&commands).await, [unknown, unknown, New]);
    store.create(&new).await;
    assert_eq!(store.execute(&commands).await, [New, New, Same]);
}
