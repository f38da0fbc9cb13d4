//! Conformance tests for chats with a key and first members, one function per promise.

use super::fixture::{Store, Tenant, create_chat, delete_chat, expect_live, number, retry};
use super::members::{is_member, join, leave, user};
use futures::future::join_all;
use model::command::{Command, CreateChat};
use model::{ExternalKey, Number, Role};

fn key(text: &str) -> ExternalKey {
    ExternalKey::parse(text).expect("the key is valid")
}

fn create(tenant: &Tenant, chat: u64) -> Command {
    Command::CreateChat(CreateChat {
        external_key: Some(key("k")),
        members: [(user("ada"), Role::Moderator), (user("bob"), Role::Member)].into(),
        ..create_chat(tenant.chat(chat))
    })
}

async fn bind(tenant: &Tenant, text: &str, chat: u64) -> u64 {
    let key = key(text);
    retry(|| {
        tenant
            .store
            .sequences
            .bind_external_key(tenant.id, &key, number(chat))
    })
    .await
    .get()
}

async fn holder(tenant: &Tenant) -> Option<u64> {
    let (reader, key) = (&tenant.store.reader, key("k"));
    let found = reader.chat_by_external_key(tenant.id, &key).await;
    found.expect("chat_by_external_key").map(Number::get)
}

pub(crate) async fn a_key_is_bound_to_one_number_until_its_chat_is_deleted(store: Store) {
    let (tenant, other) = (Tenant::new(&store).await, Tenant::new(&store).await);
    let bound = join_all((1..=4).map(|chat| bind(&tenant, "k", chat))).await;
    assert_eq!(bound, [bound[0]; 4]);
    assert_eq!(bind(&other, "k", 5).await, 5);
    assert_eq!(
        (bind(&tenant, "K", 6).await, bind(&tenant, "k ", 7).await),
        (6, 7)
    );

    tenant.execute([create(&tenant, bound[0])]).await;
    assert_eq!(
        (holder(&tenant).await, tenant.chats_count().await),
        (Some(bound[0]), 1)
    );
    tenant.expect_right_counts().await;

    tenant
        .execute([delete_chat(tenant.chat(bound[0]), 1)])
        .await;
    assert_eq!(bind(&tenant, "k", 8).await, 8);
}

pub(crate) async fn a_replayed_chat_gets_its_key_unless_that_is_taken(store: Store) {
    let tenant = Tenant::new(&store).await;
    tenant.execute([create(&tenant, 3)]).await;
    tenant.execute([create(&tenant, 2)]).await;
    assert_eq!(
        (holder(&tenant).await, tenant.chats_count().await),
        (Some(3), 2)
    );

    // This message gives the chat a stub, so its row is changed and not inserted.
    tenant.create_messages(1, [1]).await;
    tenant
        .execute([
            delete_chat(tenant.chat(3), 1),
            create(&tenant, 1),
            create(&tenant, 4),
        ])
        .await;
    assert_eq!(
        (holder(&tenant).await, tenant.chats_count().await),
        (Some(1), 3)
    );
}

pub(crate) async fn first_members_are_added_only_together_with_their_chat(store: Store) {
    let tenant = Tenant::new(&store).await;
    let create = create(&tenant, 1);
    join(&tenant, 1, "bob").await;
    let members_count = async || {
        expect_live(store.reader.chat(tenant.id, number(1)).await.expect("chat")).members_count
    };

    tenant.execute([create.clone()]).await;
    assert_eq!(members_count().await, 2);
    leave(&tenant, 1, "ada").await;
    tenant.execute([create]).await;

    assert!(!is_member(&tenant, 1, "ada").await);
    assert_eq!(members_count().await, 1);
    tenant.expect_right_counts().await;
}
