//! Conformance tests for the order by activity and for `Inboxes`, one function per promise.

use super::fixture::{NOW, Store, Tenant, create_chat, create_message, delete_chat, number};
use super::members::{join, mark_read, set, user};
use model::command::{Command, CreateChat};
use model::{Author, ChatOrder, MemberEdit, MessageHead, Role, Unread, UnreadInChat};

fn message(tenant: &Tenant, (chat, number): (u64, u64), author: &str, after_ms: i64) -> Command {
    let mut create = create_message(tenant.message(chat, number), "text");
    create.fixed.author = Author::parse(author).ok();
    create.created_at = NOW.plus(after_ms);
    Command::CreateMessage(create)
}

/// The numbers on all pages of two chats each, of ada's inbox or without `only_unread` of all.
async fn by_activity(tenant: &Tenant, only_unread: Option<bool>) -> Vec<u64> {
    let (store, ada, mut numbers, mut after) = (&tenant.store, user("ada"), Vec::new(), None);
    loop {
        let order = ChatOrder::Activity { after };
        after = if let Some(only_unread) = only_unread {
            let page = store
                .inboxes
                .inbox(tenant.id, &ada, order, only_unread, 2)
                .await
                .expect("inbox");
            numbers.extend(page.data.iter().map(|entry| entry.chat.number.get()));
            page.next
        } else {
            let page = store
                .reader
                .chats(tenant.id, order, 2)
                .await
                .expect("chats");
            numbers.extend(page.data.iter().map(|chat| chat.number.get()));
            page.next
        };
        if after.is_none() {
            return numbers;
        }
    }
}

pub(crate) async fn chats_are_ordered_by_their_newest_message_or_else_their_creation(store: Store) {
    let tenant = Tenant::with_chats(&store, 6).await;
    for chat in 1..=7 {
        join(&tenant, chat, "ada").await;
    }
    // The messages of the chats 3 and 7 are imported, and the second is stored before its chat.
    for (key, after_ms) in [
        ((1, 2), 9),
        ((1, 1), 1),
        ((1, 3), 2),
        ((2, 1), 5),
        ((3, 1), -9),
        ((7, 1), -5),
    ] {
        tenant
            .execute([message(&tenant, key, "bob", after_ms)])
            .await;
    }
    tenant
        .execute([
            Command::CreateChat(create_chat(tenant.chat(7))),
            delete_chat(tenant.chat(5), 1),
        ])
        .await;

    assert_eq!(by_activity(&tenant, None).await, [1, 2, 6, 4, 7, 3]);
    assert_eq!(by_activity(&tenant, Some(false)).await, [1, 2, 6, 4, 7, 3]);
    assert_eq!(by_activity(&tenant, Some(true)).await, [1, 2, 7, 3]);
}

pub(crate) async fn the_badge_leaves_out_muted_chats_and_own_messages_and_stops_at_100(
    store: Store,
) {
    let (tenant, ada) = (Tenant::with_chats(&store, 4).await, user("ada"));
    for chat in 1..=4 {
        let muted = MemberEdit {
            muted: Some(chat == 2),
            ..MemberEdit::default()
        };
        set(&tenant, chat, "ada", muted).await;
    }
    let authors = [
        ((1, 1), "bob"),
        ((1, 2), "bob"),
        ((2, 1), "bob"),
        ((3, 1), "ada"),
        ((4, 1), "bob"),
    ];
    tenant
        .execute(authors.map(|(key, author)| message(&tenant, key, author, 1)))
        .await;
    mark_read(&tenant, 4, "ada", 1).await;
    let unread = async || store.inboxes.unread(tenant.id, &ada).await.expect("unread");
    assert_eq!(
        unread().await,
        Unread {
            chats: 1,
            messages: 2
        }
    );
    assert_eq!(by_activity(&tenant, Some(true)).await, [2, 1]);

    let more = (5..120).flat_map(|chat| {
        let members = [(ada.clone(), Default::default())].into();
        let create = CreateChat {
            members,
            ..create_chat(tenant.chat(chat))
        };
        [
            Command::CreateChat(create),
            message(&tenant, (chat, 1), "bob", 1),
        ]
    });
    tenant.execute(Vec::from_iter(more)).await;
    assert_eq!(
        unread().await,
        Unread {
            chats: 100,
            messages: 100
        }
    );
}

pub(crate) async fn a_user_of_thousands_of_chats_gets_all_also_behind_thousands_of_others(
    store: Store,
) {
    let (tenant, ada) = (Tenant::new(&store).await, user("ada"));
    let is_member = |chat: &u64| !(1_900..4_000).contains(chat);
    let create = |chat: u64| {
        let mut create = create_chat(tenant.chat(chat));
        create
            .members
            .extend(is_member(&chat).then(|| (ada.clone(), Role::Member)));
        create.accepted_at = NOW.plus((chat / 7).cast_signed());
        Command::CreateChat(create)
    };
    tenant.execute((1..=4_300).map(create)).await;
    let (mut listed, mut after) = (Vec::new(), None);
    for _ in 0..3 {
        let order = ChatOrder::Activity { after };
        let page = store
            .inboxes
            .inbox(tenant.id, &ada, order, false, 200)
            .await
            .expect("inbox");
        listed.extend(page.data.iter().map(|entry| entry.chat.number.get()));
        after = page.next;
    }
    assert_eq!(
        listed,
        Vec::from_iter((1..=4_300).rev().filter(is_member).take(600))
    );
}

pub(crate) async fn an_entry_of_an_inbox_has_the_first_other_members(store: Store) {
    let (tenant, bob) = (Tenant::with_chats(&store, 2).await, user("bob"));
    for name in ["eve", "dan", "cid", "bob", "ada"] {
        join(&tenant, 1, name).await;
    }
    let entry = async |chat| {
        store
            .inboxes
            .inbox_entry(tenant.id, &bob, number(chat))
            .await
            .expect("inbox_entry")
    };
    assert_eq!(
        entry(1).await.expect("a member").others,
        ["ada", "cid", "dan"].map(user)
    );
    assert_eq!(entry(2).await, None);
}

pub(crate) async fn what_is_unread_in_a_chat_leaves_out_deleted_messages_and_large_chats(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    join(&tenant, 1, "ada").await;
    set(
        &tenant,
        1,
        "bob",
        MemberEdit {
            muted: Some(true),
            ..MemberEdit::default()
        },
    )
    .await;
    tenant
        .execute(
            [(1, 0), (2, -1), (3, 0), (4, 0), (5, 0)]
                .map(|(n, after_ms)| message(&tenant, (1, n), "bob", after_ms)),
        )
        .await;
    tenant.delete_messages(1, 1, [3]).await;
    mark_read(&tenant, 1, "ada", 1).await;
    let unread = async |max_members| {
        store
            .inboxes
            .unread_in_chat(tenant.chat(1), number(4), max_members)
            .await
            .expect("unread_in_chat")
    };

    let head = |(n, is_imported)| MessageHead {
        number: number(n),
        author: Some(user("bob")),
        is_imported,
    };
    let expected = UnreadInChat {
        members: vec![(user("ada"), 1)],
        messages: [(4, false), (2, true)].map(head).into(),
    };
    assert_eq!(unread(2).await, expected);
    assert_eq!(unread(1).await, UnreadInChat::default());
}
