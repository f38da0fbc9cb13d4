//! Conformance tests for every implementation of `Reader` and `GlobalReader`, one function per
//! promise.

mod global_reader;
mod windows;

pub(crate) use global_reader::*;
pub(crate) use windows::*;

use super::fixture::{
    NOW, Store, Tenant, create_chat, delete_chat, expect_live, new_uid, number, retry,
};
use futures::future::join_all;
use model::command::Command;
use model::{ChatOrder, Fingerprint, Gap, GapCause, Message, MessageKey, Scope};
use ports::{Explanation, Lookup, MessagePage, StoredRequest, Window};

async fn page(tenant: &Tenant, chat: u64, window: Window, limit: u32) -> MessagePage {
    let reader = &tenant.store.reader;
    let page = reader.messages(tenant.id, number(chat), window, limit);
    expect_live(page.await.expect("messages"))
}

fn numbers(messages: &[Message]) -> Vec<u64> {
    messages
        .iter()
        .map(|message| message.number.get())
        .collect()
}

async fn explain(tenant: &Tenant, chat: u64, gaps: &[(u64, u64)], through: u64) {
    let gaps: Vec<Gap> = gaps
        .iter()
        .map(|&(from, to)| Gap {
            from: number(from),
            to: number(to),
            cause: GapCause::Voided,
            noted_at: NOW,
        })
        .collect();
    let scope = Scope::Messages(tenant.chat(chat));
    let explanations = [Explanation {
        scope,
        gaps,
        through,
    }];
    retry(|| tenant.store.upkeep.explain(&explanations)).await;
}

pub(crate) async fn unknown_chats_and_messages_are_absent(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    assert_eq!(tenant.read(1, 1).await, Lookup::Absent);
    assert_eq!(tenant.read(2, 1).await, Lookup::Absent);
    let reader = &store.reader;
    let chat = reader.chat(tenant.id, number(2)).await.expect("chat");
    assert_eq!(chat, Lookup::Absent);
    let messages = reader
        .messages(tenant.id, number(2), Window::After(0), 10)
        .await;
    assert_eq!(messages.expect("messages"), Lookup::Absent);
    let gaps = reader
        .gaps(tenant.id, number(2), 0, 10)
        .await
        .expect("gaps");
    assert_eq!(gaps, Lookup::Absent);
    let by_uid = reader.message_by_uid(tenant.id, new_uid()).await;
    assert_eq!(by_uid.expect("message_by_uid"), None);
    let by_uid = reader.chat_by_uid(tenant.id, new_uid()).await;
    assert_eq!(by_uid.expect("chat_by_uid"), None);
}

pub(crate) async fn a_message_is_hidden_once_it_its_chat_or_its_application_is_deleted(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 3).await;
    for chat in 1..=3 {
        tenant.create_messages(chat, [1, 2]).await;
    }
    tenant.delete_messages(1, 1, [1]).await;
    assert_eq!(tenant.read(1, 1).await, Lookup::Deleted);
    expect_live(tenant.read(1, 2).await);
    tenant.execute([delete_chat(tenant.chat(2), 1)]).await;
    expect_deleted(&tenant, 2).await;
    let keys: Vec<MessageKey> = (1..=3).map(|chat| tenant.message(chat, 2)).collect();
    let seen = store.reader.messages_by_key(tenant.id, &keys).await;
    let mut seen: Vec<u64> = seen
        .expect("messages_by_key")
        .iter()
        .map(|message| message.chat.get())
        .collect();
    seen.sort_unstable();
    assert_eq!(seen, [1, 3]);
    tenant.delete().await;
    expect_deleted(&tenant, 1).await;
    expect_deleted(&tenant, 3).await;
    let seen = store.reader.messages_by_key(tenant.id, &keys).await;
    assert_eq!(seen.expect("messages_by_key"), []);
    let chats = store
        .reader
        .chats(tenant.id, ChatOrder::Number { after: 0 }, 10)
        .await
        .expect("chats");
    assert_eq!(chats.data, []);
}

async fn expect_deleted(tenant: &Tenant, chat: u64) {
    let (reader, chat) = (&tenant.store.reader, number(chat));
    let message = reader.message(tenant.id, chat, number(2)).await;
    assert_eq!(message.expect("message"), Lookup::Deleted);
    let unknown = reader.message(tenant.id, chat, number(99)).await;
    assert_eq!(unknown.expect("message"), Lookup::Deleted);
    let found = reader.chat(tenant.id, chat).await.expect("chat");
    assert_eq!(found, Lookup::Deleted);
    let messages = reader.messages(tenant.id, chat, Window::After(0), 10).await;
    assert_eq!(messages.expect("messages"), Lookup::Deleted);
    let gaps = reader.gaps(tenant.id, chat, 0, 10).await.expect("gaps");
    assert_eq!(gaps, Lookup::Deleted);
}

pub(crate) async fn a_tenant_cannot_read_the_rows_of_another(store: Store) {
    let own = Tenant::with_chats(&store, 2).await;
    let creates = own.create_messages(1, [1, 2]).await;
    explain(&own, 1, &[(3, 4)], 4).await;
    let chat_uid = new_uid();
    let fingerprint = Fingerprint::of(&[b"chat"]);
    retry(|| {
        store
            .sequences
            .bind_chat(own.id, chat_uid, number(1), fingerprint)
    })
    .await;
    let other = Tenant::with_chats(&store, 1).await;
    let reader = &store.reader;
    for n in 1..=4 {
        assert_eq!(other.read(1, n).await, Lookup::Absent);
    }
    let chat = reader.chat(other.id, number(2)).await.expect("chat");
    assert_eq!(chat, Lookup::Absent);
    let chats = reader
        .chats(other.id, ChatOrder::Number { after: 0 }, 10)
        .await
        .expect("chats")
        .data;
    assert_eq!(chats.len(), 1);
    assert_eq!(chats[0].messages_count, 0);
    assert_eq!(page(&other, 1, Window::After(0), 10).await.data, []);
    assert_eq!(
        page(&other, 1, Window::Before(number(10)), 10).await.data,
        []
    );
    let keys: Vec<MessageKey> = creates.iter().map(|create| create.key).collect();
    let by_key = reader.messages_by_key(other.id, &keys).await;
    assert_eq!(by_key.expect("messages_by_key"), []);
    let by_uid = reader.message_by_uid(other.id, creates[0].uid).await;
    assert_eq!(by_uid.expect("message_by_uid"), None);
    let by_uid = reader.chat_by_uid(other.id, chat_uid).await;
    assert_eq!(by_uid.expect("chat_by_uid"), None);
    let gaps = expect_live(reader.gaps(other.id, number(1), 0, 10).await.expect("gaps"));
    assert_eq!(gaps.data, []);
}

pub(crate) async fn a_uid_still_resolves_to_its_row_after_a_delete(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let create = tenant.create_messages(1, [4]).await.remove(0);
    let stored = StoredRequest {
        chat: number(1),
        number: number(4),
        fingerprint: create.fingerprint,
    };
    let read = || async {
        let read = store.reader.message_by_uid(tenant.id, create.uid).await;
        read.expect("message_by_uid")
    };
    assert_eq!(read().await, Some(stored));
    tenant.delete_messages(1, 1, [4]).await;
    assert_eq!(
        read().await,
        Some(StoredRequest {
            fingerprint: None,
            ..stored
        })
    );
}

pub(crate) async fn the_uid_of_a_chat_resolves_to_its_number_even_without_a_binding(store: Store) {
    let tenant = Tenant::new(&store).await;
    let create = create_chat(tenant.chat(4));
    tenant.execute([Command::CreateChat(create.clone())]).await;
    let stored = StoredRequest {
        chat: number(4),
        number: number(4),
        fingerprint: create.fingerprint,
    };
    let by_uid = store.reader.chat_by_uid(tenant.id, create.uid).await;
    assert_eq!(by_uid.expect("chat_by_uid"), Some(stored));
    let other = Tenant::new(&store).await;
    let by_uid = store.reader.chat_by_uid(other.id, create.uid).await;
    assert_eq!(by_uid.expect("chat_by_uid"), None);
}

pub(crate) async fn chats_are_listed_ascending_page_by_page(store: Store) {
    let tenant = Tenant::with_chats(&store, 7).await;
    tenant.create_messages(9, [1]).await; // Chat 9 is only a stub.
    tenant.create_messages(3, [1, 2]).await;
    tenant.execute([delete_chat(tenant.chat(4), 1)]).await;
    let mut listed = Vec::new();
    let mut after = 0;
    loop {
        let page = store
            .reader
            .chats(tenant.id, ChatOrder::Number { after }, 2)
            .await
            .expect("chats");
        assert!(page.data.len() <= 2);
        listed.extend(
            page.data
                .iter()
                .map(|chat| (chat.number.get(), chat.messages_count)),
        );
        match page.next {
            Some(next) => after = next.number.get(),
            None => break,
        }
    }
    assert_eq!(listed, [(1, 0), (2, 0), (3, 2), (5, 0), (6, 0), (7, 0)]);
}

pub(crate) async fn a_read_after_an_aborted_read_sees_the_latest_commit(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    for n in 1..=40 {
        let reading = tokio::spawn({
            let tenant = tenant.clone();
            async move { page(&tenant, 1, Window::After(0), 100).await }
        });
        for _ in 0..n % 9 {
            tokio::task::yield_now().await;
        }
        reading.abort();
        let _ = reading.await;
        tenant.create_messages(1, [n]).await;
        // More reads at once than SQLite has read connections, so that the connection of the
        // aborted read is used too.
        let pages = (0..6).map(|_| page(&tenant, 1, Window::After(0), 100));
        for page in join_all(pages).await {
            assert_eq!(page.complete_through, n, "the read sees an old snapshot");
        }
    }
}
