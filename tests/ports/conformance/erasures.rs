//! Conformance tests for `Erasures`, one function per promise.

use super::fixture::{
    NOW, Store, Tenant, create_chat, create_message, delete_chat, delete_message, expect_live,
    retry,
};
use super::members::{is_member, join, user};
use super::reactions::react;
use model::command::{Command, CreateChat, CreateMessage};
use model::{Erasure, ErasureStatus, MessageKey, Millis, Name, ProfileEdit, Role};
use ports::Lookup;

fn message_by(author: &str, key: MessageKey, accepted_at: Millis) -> Command {
    let mut create = CreateMessage {
        accepted_at,
        ..create_message(key, "text")
    };
    create.fixed.author = Some((&user(author)).into());
    Command::CreateMessage(create)
}

pub(crate) async fn the_messages_and_reactions_of_a_user_are_listed_page_by_page(store: Store) {
    let (tenant, ada) = (Tenant::with_chats(&store, 3).await, user("ada"));
    let keys = [(1, 2), (1, 3), (2, 1), (2, 2), (3, 1)]
        .map(|(chat, message)| tenant.message(chat, message));
    tenant
        .execute(keys.map(|key| message_by("ada", key, NOW)))
        .await;
    tenant
        .execute([
            message_by("Ada", tenant.message(1, 1), NOW),
            delete_message(keys[3], 1),
            delete_chat(tenant.chat(3), 1),
        ])
        .await;
    let reactions = [(keys[0], "🎉"), (keys[0], "👍"), (keys[2], "🎉")];
    tenant
        .execute(reactions.map(|(key, emoji)| react(key, emoji, "ada", 2)))
        .await;
    tenant
        .execute([
            react(keys[1], "👍", "ada", -2),
            react(keys[1], "👍", "bob", 2),
        ])
        .await;

    let mut after = None;
    for (key, has_next) in keys.iter().zip([true, true, false]) {
        let page = retry(|| store.all.messages_of(tenant.id, &ada, after, 1)).await;
        assert_eq!(
            (
                tenant
                    .chat(page.data[0].chat.get())
                    .message(page.data[0].number),
                page.next.is_some()
            ),
            (*key, has_next)
        );
        after = page.next;
    }
    let mut after = None;
    for (key, emoji) in reactions {
        let page = retry(|| store.all.reactions_of(tenant.id, &ada, after.clone(), 1)).await;
        assert_eq!((page.data[0].0, page.data[0].1.as_str()), (key, emoji));
        after = page.next;
    }
    assert_eq!(after, None);
}

pub(crate) async fn an_erasure_removes_what_was_accepted_before_it_whenever_that_arrives(
    store: Store,
) {
    let (tenant, other, ada) = (
        Tenant::with_chats(&store, 1).await,
        Tenant::with_chats(&store, 1).await,
        user("ada"),
    );
    let (key, later) = (|message| tenant.message(1, message), NOW.plus(1));
    let name = ProfileEdit {
        name: Some(Name::parse("Ada").ok()),
        ..ProfileEdit::default()
    };
    retry(|| store.profiles.edit_profile(tenant.id, &ada, &name)).await;
    for of in [&tenant, &other] {
        join(of, 1, "ada").await;
        of.execute([
            message_by("ada", of.message(1, 1), NOW),
            message_by("bob", of.message(1, 2), NOW),
            react(of.message(1, 2), "👍", "ada", 1),
        ])
        .await;
    }
    let unused = tenant.upload(1, "ada").await;

    let erasure = Erasure {
        app: tenant.app(),
        token: tenant.token,
        user: ada.clone(),
        erased_at: NOW,
    };
    retry(|| store.all.begin_erasure(&erasure)).await;
    let eraser = &store.reconcile;
    assert!(
        !retry(|| eraser.due_erasures(NOW.plus(-1)))
            .await
            .contains(&erasure)
    );
    assert!(retry(|| eraser.due_erasures(NOW)).await.contains(&erasure));
    // By a later user with this name.
    tenant.execute([message_by("ada", key(3), later)]).await;
    loop {
        let commands = retry(|| eraser.erasing_commands(&erasure, 1, later)).await;
        if retry(|| eraser.erase_rows(&erasure, 1, later)).await == 0 && commands.is_empty() {
            break;
        }
        tenant.execute(commands).await;
    }
    retry(|| eraser.end_erasure(&erasure, later)).await;
    let done = ErasureStatus {
        erased_at: NOW,
        done_at: Some(later),
    };
    assert_eq!(
        retry(|| store.all.erasure(tenant.id, &ada)).await,
        Some(done)
    );

    let with_ada = CreateChat {
        members: [(ada.clone(), Role::Member)].into(),
        ..create_chat(tenant.chat(2))
    };
    tenant
        .execute([
            message_by("ada", key(4), NOW),
            react(key(2), "🎉", "ada", 9),
            Command::CreateChat(with_ada),
        ])
        .await;
    assert_eq!(
        [tenant.read(1, 1).await, tenant.read(1, 4).await],
        [Lookup::Deleted, Lookup::Deleted]
    );
    assert_eq!(expect_live(tenant.read(1, 2).await).counts.reactions, []);
    assert!(!is_member(&tenant, 1, "ada").await && !is_member(&tenant, 2, "ada").await);
    assert_eq!(tenant.is_attached(&unused).await, None);
    store.fold().await;
    assert_eq!(
        tenant.used().await.bytes,
        ["chat 1", "chat 2", "text", "bob", "text", "ada"]
            .concat()
            .len() as u64
    );
    tenant.expect_right_counts().await;
    assert_eq!(
        (
            other.messages_count(1).await,
            is_member(&other, 1, "ada").await
        ),
        (2, true)
    );

    while retry(|| store.upkeep.remove_old(9, later.plus(1))).await > 0 {}
    assert_eq!(retry(|| store.all.erasure(tenant.id, &ada)).await, None);
}
