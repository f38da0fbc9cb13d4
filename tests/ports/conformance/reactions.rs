//! Conformance tests for reactions and replies, one function per promise.

use super::fixture::{
    NOW, Store, Tenant, create_message, delete_chat, delete_message, expect_live, number, retry,
};
use super::members::user;
use futures::future::join_all;
use model::command::{Command, SetReaction};
use model::{Emoji, MessageKey, Number, Reaction, Rev, State, Usage, clock};
use ports::{ReactionFilter, Window};
use rand::seq::SliceRandom;

fn reaction(emoji: &str, name: &str) -> Reaction {
    Reaction {
        emoji: Emoji::from_stored(emoji.to_owned()),
        user: user(name),
    }
}

/// A negative revision removes the reaction.
pub(super) fn react(message: MessageKey, emoji: &str, name: &str, rev: i64) -> Command {
    Command::SetReaction(SetReaction {
        key: message,
        reaction: reaction(emoji, name),
        state: if rev > 0 { State::Live } else { State::Deleted },
        rev: Rev::from_stored(rev.abs()),
        accepted_at: NOW,
    })
}

pub(super) fn reply(tenant: &Tenant, message: u64, to: u64) -> Command {
    let mut create = create_message(tenant.message(1, message), "text");
    create.fixed.reply_to = Some(number(to));
    Command::CreateMessage(create)
}

async fn summary(tenant: &Tenant, message: u64) -> Vec<String> {
    let counts = expect_live(tenant.read(1, message).await).counts;
    let shown = |(emoji, count): &(Emoji, u64)| format!("{}{count}", emoji.as_str());
    counts.reactions.iter().map(shown).collect()
}

/// The reactions on all pages of two each.
async fn listed(tenant: &Tenant, message: u64, mut filter: ReactionFilter) -> Vec<Reaction> {
    let mut all = Vec::new();
    loop {
        let page =
            tenant
                .store
                .reactions
                .reactions(tenant.id, number(1), number(message), &filter, 2);
        let page = page.await.expect("reactions");
        all.extend(page.data);
        filter.after = page.next;
        if filter.after.is_none() {
            return all;
        }
    }
}

pub(crate) async fn the_highest_revision_of_a_reaction_wins_in_any_order_and_repetition(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    for (message, batch) in [(1, 1), (2, 1), (3, 3), (4, 5), (5, 100)] {
        let key = tenant.message(1, message);
        let once = [
            Command::CreateMessage(create_message(key, "text")),
            react(key, "👍", "ada", 1),
            react(key, "👍", "ada", -2),
            react(key, "👎", "ada", 3),
            react(key, "👎", "Ada", -4),
            react(key, "👎", "Ada", 5),
            react(key, "🎉", "bob", 6),
        ];
        let mut commands = [once.clone(), once].concat();
        commands.shuffle(&mut rand::rng());
        for batch in commands.chunks(batch) {
            store.execute(batch).await;
        }
        assert_eq!(
            summary(&tenant, message).await,
            ["👎2", "🎉1"],
            "{commands:?}"
        );
        assert_eq!(expect_live(tenant.read(1, message).await).rev, Rev::CREATED);
    }
    let all = [
        reaction("🎉", "bob"),
        reaction("👎", "Ada"),
        reaction("👎", "ada"),
    ];
    assert_eq!(listed(&tenant, 1, ReactionFilter::default()).await, all);
    let of_emoji = ReactionFilter {
        emoji: Some(all[1].emoji.clone()),
        ..ReactionFilter::default()
    };
    assert_eq!(listed(&tenant, 1, of_emoji).await, all[1..]);
    let own = store
        .reactions
        .reactions_of_user(tenant.id, number(1), &[number(2)], &all[2].user)
        .await;
    assert_eq!(
        own.expect("reactions_of_user"),
        [(number(2), vec![all[2].emoji.clone()])].into()
    );
    tenant.expect_right_counts().await;
}

pub(crate) async fn concurrent_writers_count_each_reaction_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1]).await;
    let of_writer = |writer: i64| {
        let users = (10 * writer..10 * writer + 20)
            .map(|n| react(tenant.message(1, 1), "👍", &n.to_string(), n + 1));
        tenant.execute(Vec::from_iter(users))
    };
    join_all((0..4).map(of_writer)).await;
    assert_eq!(summary(&tenant, 1).await, ["👍50"]);
}

pub(crate) async fn a_message_shows_its_50_most_frequent_emoji_however_many_it_has(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant
        .execute([reply(&tenant, 1, 9), reply(&tenant, 2, 1)])
        .await;
    for (message, emoji) in [(2, 60), (1, 2_001)] {
        let key = tenant.message(1, message);
        let rare = (0..emoji).map(|n| react(key, &format!("{n:04}-"), "ada", 1));
        tenant
            .execute(Vec::from_iter(rare.chain([react(key, "0055-", "bob", 1)])))
            .await;
        let shown = summary(&tenant, message).await;
        assert_eq!(
            (shown.len(), &*shown[0], &*shown[49]),
            (50, "0055-2", "0048-1")
        );
    }
    assert_eq!(expect_live(tenant.read(1, 1).await).counts.replies, 1);
}

pub(crate) async fn reactions_leave_with_their_message_and_their_chat(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant
        .execute([reply(&tenant, 1, 2), reply(&tenant, 2, 1)])
        .await;
    for message in [1, 2] {
        let key = tenant.message(1, message);
        tenant
            .execute(["ada", "bob", "eve"].map(|name| react(key, "👍", name, 1)))
            .await;
    }
    let rows = async |message| {
        listed(&tenant, message, ReactionFilter::default())
            .await
            .len()
    };

    let first = tenant.message(1, 1);
    tenant
        .execute([delete_message(first, 2), react(first, "🎉", "ada", 3)])
        .await;
    store.purge_and_clean_up(clock::now().plus(60_000)).await;
    assert_eq!((rows(1).await, rows(2).await), (0, 3));
    tenant.expect_right_counts().await;

    tenant.execute([delete_chat(tenant.chat(1), 4)]).await;
    store.purge_and_clean_up(clock::now().plus(60_000)).await;
    assert_eq!((rows(2).await, tenant.used().await), (0, Usage::default()));
}

pub(crate) async fn a_removed_reaction_is_forgotten_when_it_is_old(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let key = tenant.message(1, 1);
    tenant
        .execute([react(key, "👍", "ada", 1), react(key, "👍", "1", -2)])
        .await;
    while retry(|| store.upkeep.remove_old(100, NOW.plus(1))).await > 0 {}
    for (name, expected) in [("ada", Some(Rev::from_stored(1))), ("1", None)] {
        let reaction = reaction("👍", name);
        let rows = store
            .reactions
            .reaction_rows(tenant.id, number(1), number(1), &reaction.user)
            .await;
        let rev = rows
            .expect("reaction_rows")
            .get(&reaction.emoji)
            .map(|row| row.rev);
        assert_eq!(rev, expected);
    }
}

pub(crate) async fn the_live_replies_to_a_message_are_listed_and_counted(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let replies =
        [(2, 1), (3, 2), (4, 1), (5, 1), (6, 1)].map(|(message, to)| reply(&tenant, message, to));
    tenant
        .execute([delete_message(tenant.message(1, 6), 1)])
        .await;
    tenant.execute(replies.clone()).await;
    tenant.execute(replies).await;
    tenant.create_messages(1, [1]).await;
    tenant.delete_messages(1, 2, [4]).await;

    assert_eq!(expect_live(tenant.read(1, 1).await).counts.replies, 2);
    for (window, expected, next) in [
        (Window::After(0), (2, 1), Some(2)),
        (Window::After(2), (5, 0), None),
        (Window::Before(Number::MAX), (5, 0), Some(5)),
    ] {
        let page = store
            .reader
            .replies(tenant.id, number(1), number(1), window, 1)
            .await;
        let page = expect_live(page.expect("replies"));
        let found = Vec::from_iter(
            page.data
                .iter()
                .map(|it| (it.number.get(), it.counts.replies)),
        );
        assert_eq!((found, page.next.map(Number::get)), (vec![expected], next));
    }
}
