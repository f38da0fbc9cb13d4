//! Conformance tests for every implementation of `Members`, one function per promise.

use super::fixture::{Store, Tenant, create_message, delete_chat, edit_message, number, retry};
use futures::future::join_all;
use model::command::Command;
use model::error::Error;
use model::{
    Author, Change, ChangeKind, ChangedMember, ChatOrder, EventId, Image, InboxEntry, Member,
    MemberEdit, Name, Number, Page, Profile, ProfileEdit, Role, Subject, Usage, User, clock,
};
use ports::retry::retry as retry_temporary;
use ports::{KEEP_MEMBERS_MS, MemberLimits};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

pub(super) fn user(name: &str) -> User {
    User::parse(name).expect("the name is valid")
}

const NO_LIMITS: MemberLimits = MemberLimits {
    members_of_chat: u64::MAX,
    chats_of_user: u64::MAX,
};

/// Returns whether the user was no member before.
async fn try_set(
    tenant: &Tenant,
    chat: u64,
    name: &str,
    edit: MemberEdit,
    limits: MemberLimits,
) -> Result<bool, Error> {
    let (members, user, is_new) = (&tenant.store.members, user(name), AtomicBool::new(false));
    let check = |role: Option<Role>| {
        is_new.store(role.is_none(), Ordering::Relaxed);
        Ok(())
    };
    retry_temporary(|| members.set_member(tenant.id, number(chat), &user, edit, limits, &check))
        .await?;
    Ok(is_new.into_inner())
}

pub(super) async fn set(tenant: &Tenant, chat: u64, name: &str, edit: MemberEdit) -> bool {
    try_set(tenant, chat, name, edit, NO_LIMITS)
        .await
        .expect("set_member")
}

pub(super) async fn join(tenant: &Tenant, chat: u64, name: &str) -> bool {
    set(tenant, chat, name, MemberEdit::default()).await
}

pub(super) async fn leave(tenant: &Tenant, chat: u64, name: &str) -> bool {
    let (members, user, was_member) = (
        &tenant.store.members,
        user(name),
        is_member(tenant, chat, name).await,
    );
    retry(|| members.remove_member(tenant.id, number(chat), &user, &|_| Ok(()))).await;
    was_member
}

async fn member(tenant: &Tenant, chat: u64, name: &str) -> Option<Member> {
    let (members, user) = (&tenant.store.members, user(name));
    members
        .member(tenant.id, number(chat), &user)
        .await
        .expect("member")
}

pub(super) async fn is_member(tenant: &Tenant, chat: u64, name: &str) -> bool {
    member(tenant, chat, name).await.is_some()
}

/// The chats of a user, ascending, each with the position at which the user joined.
async fn memberships(tenant: &Tenant, name: &str) -> Vec<(u64, u64)> {
    let (members, user) = (&tenant.store.members, user(name));
    let joined = members.memberships(tenant.id, &user).await;
    let joined = joined.expect("memberships").into_iter();
    let mut joined: Vec<(u64, u64)> = joined.map(|(chat, it)| (chat.get(), it.since)).collect();
    joined.sort_unstable();
    joined
}

async fn logged(tenant: &Tenant) -> Vec<(u64, Change)> {
    let log = &tenant.store.change_log;
    let changes = log.changes_after(tenant.app(), EventId::START, 1_000).await;
    let changes = changes.expect("changes_after").expect("the log is whole");
    let changes = changes.into_iter();
    changes
        .map(|logged| (logged.id.position, logged.change))
        .collect()
}

pub(crate) async fn a_user_joins_and_leaves_a_chat_once_and_both_are_logged(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    assert!(!is_member(&tenant, 1, "ada").await);
    assert!(join(&tenant, 1, "ada").await);
    assert!(!join(&tenant, 1, "ada").await);
    // This chat is not stored.
    assert!(join(&tenant, 7, "ada").await);
    assert!(is_member(&tenant, 1, "ada").await);
    assert_eq!(memberships(&tenant, "ada").await, [(1, 2), (7, 3)]);
    assert!(leave(&tenant, 1, "ada").await);
    assert!(!leave(&tenant, 1, "ada").await);
    assert!(!is_member(&tenant, 1, "ada").await);
    tenant.create_messages(1, [1]).await;
    assert!(join(&tenant, 1, "ada").await);
    assert_eq!(memberships(&tenant, "ada").await, [(1, 6), (7, 3)]);

    let change = |kind, chat| Change {
        kind,
        chat: number(chat),
        subject: Subject::Member(ChangedMember {
            user: user("ada"),
            role: Role::Member,
            muted: false,
            is_private: false,
        }),
    };
    let mut logged = logged(&tenant).await;
    logged.retain(|(_, change)| matches!(change.subject, Subject::Member(_)));
    let expected = [
        (2, change(ChangeKind::Created, 1)),
        (3, change(ChangeKind::Created, 7)),
        (4, change(ChangeKind::Deleted, 1)),
        (6, change(ChangeKind::Created, 1)),
    ];
    assert_eq!(logged, expected);
}

pub(crate) async fn a_user_who_is_added_concurrently_joins_once(store: Store) {
    let tenant = Tenant::new(&store).await;
    let joins = join_all((0..4).map(|_| join(&tenant, 1, "ada"))).await;
    assert_eq!(joins.iter().filter(|joined| **joined).count(), 1);
    assert_eq!(logged(&tenant).await.len(), 1);
}

pub(crate) async fn members_and_memberships_are_those_of_one_application(store: Store) {
    let (tenant, other) = (Tenant::new(&store).await, Tenant::new(&store).await);
    join(&tenant, 1, "ada").await;
    assert!(!is_member(&other, 1, "ada").await);
    assert!(!leave(&other, 1, "ada").await);
    assert_eq!(memberships(&other, "ada").await, []);
    // Names are compared exactly.
    for name in ["Ada", "adá", "ad"] {
        assert!(!is_member(&tenant, 1, name).await, "{name}");
    }
}

pub(crate) async fn members_are_listed_by_name_page_by_page(store: Store) {
    let tenant = Tenant::new(&store).await;
    for name in ["eve", "Zoë", "ada", "bob"] {
        join(&tenant, 1, name).await;
    }
    join(&tenant, 2, "kim").await;
    let (mut names, mut after) = (Vec::new(), None);
    loop {
        let members = &store.members;
        let page = members.members(tenant.id, number(1), after.as_ref(), 3);
        let page = page.await.expect("members");
        names.extend(
            page.data
                .into_iter()
                .map(|member| String::from(member.user)),
        );
        match page.next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    assert_eq!(names, ["Zoë", "ada", "bob", "eve"]);
}

pub(crate) async fn nobody_joins_a_full_chat(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let limits = MemberLimits {
        members_of_chat: 3,
        ..NO_LIMITS
    };
    let try_join =
        async |name: String| try_set(&tenant, 1, &name, MemberEdit::default(), limits).await;
    let joined = join_all((0..6).map(|n| try_join(n.to_string()))).await;
    let is_refused = |result: &&Result<_, _>| matches!(result, Err(Error::Invalid { .. }));
    assert_eq!(joined.iter().filter(is_refused).count(), 3, "{joined:?}");
    let member = joined.iter().position(Result::is_ok);
    let member = member.expect("three have joined").to_string();
    assert!(!try_join(member.clone()).await.expect("a member"));
    assert!(leave(&tenant, 1, &member).await);
    assert!(try_join("ada".to_owned()).await.expect("room"));
    let count = store.members.members_count(tenant.id, number(1)).await;
    assert_eq!(count.expect("members_count"), 3);
}

pub(crate) async fn a_user_joins_no_more_chats_than_the_limit(store: Store) {
    let tenant = Tenant::new(&store).await;
    let limits = MemberLimits {
        chats_of_user: 2,
        ..NO_LIMITS
    };
    let try_join = async |chat, name| {
        try_set(&tenant, chat, name, MemberEdit::default(), limits)
            .await
            .is_ok()
    };
    for (chat, name, is_accepted) in [
        (1, "ada", true),
        (2, "ada", true),
        (3, "ada", false),
        (2, "ada", true),
        (3, "bob", true),
    ] {
        assert_eq!(try_join(chat, name).await, is_accepted, "{name} in {chat}");
    }
}

pub(crate) async fn an_edit_of_a_member_changes_only_its_fields_and_no_position_falls(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1, 2, 5]).await;
    let none = MemberEdit::default();
    let read = |through| MemberEdit {
        read_through: Some(through),
        ..none
    };
    for (name, edit, expected) in [
        ("bob", none, (Role::Member, 5, false)),
        ("ada", read(1), (Role::Member, 1, false)),
        (
            "ada",
            MemberEdit {
                muted: Some(true),
                ..none
            },
            (Role::Member, 1, true),
        ),
        (
            "ada",
            MemberEdit {
                role: Some(Role::Reader),
                ..read(4)
            },
            (Role::Reader, 2, true),
        ),
        ("ada", read(0), (Role::Reader, 2, true)),
    ] {
        set(&tenant, 1, name, edit).await;
        let it = member(&tenant, 1, name).await.expect("a member");
        assert_eq!((it.role, it.read_through, it.muted), expected, "{edit:?}");
    }
    let edits = logged(&tenant).await.into_iter().filter_map(|(_, change)| {
        match (change.kind, change.subject) {
            (ChangeKind::Edited, Subject::Member(member)) => Some((member.role, member.is_private)),
            _ => None,
        }
    });
    assert_eq!(
        Vec::from_iter(edits),
        [(Role::Member, true), (Role::Reader, false)]
    );
}

pub(crate) async fn the_members_of_a_deleted_chat_leave_after_the_log_and_with_their_bytes(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    store.fold().await;
    let before = tenant.used().await.bytes;
    for name in ["ada", "bob", "Zoë"] {
        join(&tenant, 1, name).await;
    }
    store.fold().await;
    assert_eq!(tenant.used().await.bytes, before + 10);
    tenant.expect_right_counts().await;

    tenant.execute([delete_chat(tenant.chat(1), 1)]).await;
    store.purge_and_clean_up(clock::now()).await;
    let ada = user("ada");
    let membership = store.members.membership(tenant.id, number(1), &ada).await;
    assert!(
        membership
            .expect("membership")
            .expect("it is kept")
            .is_chat_deleted
    );

    store
        .purge_and_clean_up(clock::now().plus(KEEP_MEMBERS_MS + 1_000))
        .await;
    assert_eq!(memberships(&tenant, "ada").await, []);
    assert_eq!(tenant.used().await, Usage::default());
}

pub(crate) async fn a_profile_is_edited_field_by_field_and_counts_until_it_is_empty(store: Store) {
    let (tenant, other) = (Tenant::new(&store).await, Tenant::new(&store).await);
    let (profiles, ada) = (&store.profiles, user("ada"));
    let name = Name::parse("Ada 😀").ok();
    let image = Image::parse("a.png").ok();
    let edit = async |name, image| {
        let edit = ProfileEdit {
            name,
            image,
            metadata: None,
        };
        retry(|| profiles.edit_profile(tenant.id, &ada, &edit)).await;
        store.fold().await;
        tenant.used().await.bytes
    };
    assert_eq!(edit(Some(name.clone()), None).await, 3 + 8);
    assert_eq!(edit(None, Some(image.clone())).await, 3 + 8 + 5);
    tenant.expect_right_counts().await;
    let both = BTreeSet::from([ada.clone(), user("Ada")]);
    let of = async |tenant: &Tenant| {
        profiles
            .profiles_of(tenant.id, &both)
            .await
            .expect("profiles_of")
    };
    let expected = (
        ada.clone(),
        Profile {
            name,
            image,
            metadata: None,
        },
    );
    assert_eq!(of(&tenant).await, [expected.clone()].into());
    assert_eq!(of(&other).await, [].into());
    let page = profiles
        .profiles(tenant.id, None, 1)
        .await
        .expect("profiles");
    assert_eq!((page.data, page.next), (vec![expected], None));

    assert_eq!(edit(Some(None), Some(None)).await, 0);
    assert_eq!(of(&tenant).await, [].into());
}

pub(crate) async fn nobody_joins_a_deleted_application(store: Store) {
    let tenant = Tenant::new(&store).await;
    tenant.delete().await;
    let joined = try_set(&tenant, 1, "ada", MemberEdit::default(), NO_LIMITS).await;
    assert!(matches!(joined, Err(Error::NotFound)), "{joined:?}");
}

/// The chats of a user from one page.
async fn chats(tenant: &Tenant, name: &str, after: u64, limit: u32) -> Page<InboxEntry> {
    let (inboxes, user) = (&tenant.store.inboxes, user(name));
    let page = inboxes.inbox(tenant.id, &user, ChatOrder::Number { after }, false, limit);
    let Page { data, next } = page.await.expect("inbox");
    Page {
        data,
        next: next.map(|last| last.number),
    }
}

pub(super) async fn mark_read(tenant: &Tenant, chat: u64, name: &str, through: u64) -> Option<u64> {
    let (members, user) = (&tenant.store.members, user(name));
    let (chat, through) = (number(chat), number(through));
    let raise = || members.raise_read_through(tenant.id, chat, &user, through);
    retry(raise).await.map(Number::get)
}

/// Stores a message by this author.
async fn write(tenant: &Tenant, message: u64, author: Option<&str>) {
    let mut create = create_message(tenant.message(1, message), "text");
    create.fixed.author = author.map(|name| Author::parse(name).expect("the name is valid"));
    tenant.execute([Command::CreateMessage(create)]).await;
}

pub(crate) async fn unread_messages_are_the_live_ones_of_others_above_the_position(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    join(&tenant, 1, "ada").await;
    let unread = async || {
        let page = chats(&tenant, "ada", 0, 10).await;
        let [chat] = page.data.as_slice() else {
            panic!("ada has one chat: {page:?}")
        };
        let last = chat.last_message.as_ref();
        (chat.unread, last.map(|message| message.number.get()))
    };
    assert_eq!(unread().await, (0, None));
    let authors = [Some("bob"), Some("ada"), None, Some("Ada"), Some("ada")];
    for (message, author) in (1..).zip(authors) {
        write(&tenant, message, author).await;
    }
    // An edit that came before its create is no message.
    let edit = edit_message(tenant.message(1, 9), 1, "early");
    tenant.execute([edit]).await;
    assert_eq!(unread().await, (3, Some(5)));
    tenant.delete_messages(1, 2, [3, 5]).await;
    assert_eq!(unread().await, (2, Some(4)));
    mark_read(&tenant, 1, "ada", 1).await;
    assert_eq!(unread().await, (1, Some(4)));
    mark_read(&tenant, 1, "ada", 4).await;
    assert_eq!(unread().await, (0, Some(4)));
    // A message that ada has read is deleted, and does not count against the next one.
    tenant.delete_messages(1, 4, [1]).await;
    write(&tenant, 6, Some("bob")).await;
    assert_eq!(unread().await, (1, Some(6)));
    // More than are counted.
    tenant.create_messages(1, 10..=130).await;
    assert_eq!(unread().await, (InboxEntry::MAX_UNREAD, Some(130)));
    // Only the newest 1,000 are looked at, whether they are deleted or not.
    tenant.create_messages(1, 131..=1_130).await;
    tenant.delete_messages(1, 4, 132..=1_130).await;
    assert_eq!(unread().await, (1, Some(131)));
    tenant.delete_messages(1, 1_003, [131]).await;
    assert_eq!(unread().await, (0, None));
}

pub(crate) async fn a_read_position_never_falls_and_ends_at_a_stored_message(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    assert_eq!(mark_read(&tenant, 1, "ada", 1).await, None, "no member");
    join(&tenant, 1, "ada").await;
    assert_eq!(mark_read(&tenant, 1, "ada", 7).await, None, "no message");
    tenant.create_messages(1, [1, 2, 5]).await;
    for (through, expected) in [(2, Some(2)), (2, None), (1, None), (4, None), (9, Some(5))] {
        let risen = mark_read(&tenant, 1, "ada", through).await;
        assert_eq!(risen, expected, "{through}");
    }
    let page = chats(&tenant, "ada", 0, 1).await;
    assert_eq!(page.data[0].read_through, 5);
}

pub(crate) async fn the_chats_of_a_user_are_listed_page_by_page(store: Store) {
    let tenant = Tenant::with_chats(&store, 5).await;
    // Chat 4 is deleted, 9 is not stored, and ada is no member of 2.
    for chat in [1, 3, 4, 5, 9] {
        join(&tenant, chat, "ada").await;
    }
    tenant.execute([delete_chat(tenant.chat(4), 1)]).await;
    let (mut numbers, mut after) = (Vec::new(), 0);
    loop {
        let page = chats(&tenant, "ada", after, 2).await;
        numbers.extend(page.data.iter().map(|chat| chat.chat.number.get()));
        match page.next {
            Some(next) => after = next.get(),
            None => break,
        }
    }
    assert_eq!(numbers, [1, 3, 5]);
    assert_eq!(chats(&tenant, "bob", 0, 2).await.data, []);
}

/// MySQL's usual collations pad the shorter text with spaces, ignore case, or equate characters.
pub(crate) async fn names_are_compared_as_bytes(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let mut names = [
        "\u{1}mallory",
        "ada",
        "ada\u{1}",
        "Ada",
        "\u{e1}da",
        "a\u{301}da",
        "\u{ff5e}",
        "\u{1f600}",
        "\u{1f601}",
    ];
    for name in names {
        join(&tenant, 1, name).await;
    }
    let (mut listed, mut after) = (Vec::new(), None);
    for _ in names {
        let page = store
            .members
            .members(tenant.id, number(1), after.as_ref(), 1);
        let page = page.await.expect("members");
        listed.extend(page.data.into_iter().map(|it| String::from(it.user)));
        after = page.next;
    }
    names.sort_unstable();
    assert_eq!(listed, names);
    write(&tenant, 1, Some("ada ")).await;
    assert_eq!(chats(&tenant, "ada", 0, 1).await.data[0].unread, 1);
}

pub(crate) async fn concurrent_read_positions_each_get_their_own_result(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    for name in ["eve", "bob", "ada"] {
        join(&tenant, 1, name).await;
    }
    tenant.create_messages(1, 1..=3).await;
    let positions = [("eve", 3), ("stranger", 1), ("bob", 1), ("ada", 2)];
    let raising = positions.map(|(name, through)| mark_read(&tenant, 1, name, through));
    assert_eq!(
        futures::future::join_all(raising).await,
        [Some(3), None, Some(1), Some(2)]
    );
}
