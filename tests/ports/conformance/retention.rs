//! Conformance tests for `Retention`, one function per promise.

use super::changes::{last_change, logged_after};
use super::fixture::{
    NOW, Store, Tenant, create_chat, create_message, delete_message, edit_message, expect_live,
    number, retry,
};
use super::gaps::{reserve, run_two_passes};
use super::reactions::{react, reply};
use model::command::{Command, CreateChat, CreateMessage};
use model::rows::CommandOutcome;
use model::{Millis, RetentionDays, Scope, Subject, clock};
use ports::{Lookup, Truncation, Window};

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

fn day(days: i64) -> Millis {
    NOW.plus(days * DAY_MS)
}

impl Tenant {
    async fn set_retention(&self, days: u64) {
        assert!(
            retry(|| self
                .store
                .applications
                .set_retention(self.id, RetentionDays::new(days), NOW))
            .await
        );
        while retry(|| self.store.upkeep.clean_up(2, NOW)).await > 0 {}
    }

    /// The numbers up to `through` are stored or gaps afterwards.
    async fn explain(&self, chat: u64, through: u32) {
        let scope = Scope::Messages(self.chat(chat));
        reserve(self, scope, through, None).await;
        run_two_passes(&self.store, scope, through.into()).await;
    }

    async fn due(&self, now: Millis) -> Vec<Truncation> {
        retry(|| self.store.reconcile.due_truncations(3, now)).await
    }

    /// Does all that is due, and returns the number of removed rows.
    async fn truncate(&self, now: Millis) -> u32 {
        let mut rows = 0;
        loop {
            let due = self.due(now).await;
            if due.is_empty() {
                return rows;
            }
            rows += retry(|| self.store.reconcile.truncate(&due)).await;
        }
    }

    async fn truncated_through(&self, chat: u64) -> u64 {
        expect_live(retry(|| self.store.reader.chat(self.id, number(chat))).await).truncated_through
    }
}

pub(crate) async fn expired_messages_are_removed_with_their_dependent_rows(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let (file, key) = (tenant.upload(1, "ada").await, |message| {
        tenant.message(1, message)
    });
    let young = CreateMessage {
        accepted_at: day(1),
        ..create_message(key(7), "young")
    };
    // Number 5 is a gap.
    let old = tenant.create_messages(1, [1, 2, 6]).await;
    tenant
        .execute([
            Command::CreateMessage(tenant.message_with(1, 3, &file)),
            reply(&tenant, 4, 7),
            Command::CreateMessage(young),
            react(key(1), "👍", "ada", 1),
            delete_message(key(2), 2),
        ])
        .await;
    tenant.explain(1, 7).await;
    tenant.set_retention(2).await;
    let start = last_change(&tenant).await;

    assert_eq!(tenant.truncate(day(2).plus(-1)).await, 0);
    assert_eq!(tenant.truncate(day(3).plus(-1)).await, 5);
    let logged = logged_after(&tenant, start)
        .await
        .into_iter()
        .map(|change| change.subject);
    assert_eq!(
        Vec::from_iter(logged),
        [3, 6].map(|through| Subject::Truncation(number(through)))
    );
    let late = [
        Command::CreateMessage(old[0].clone()),
        edit_message(key(6), 3, "late"),
        react(key(6), "👍", "ada", 4),
    ];
    assert_eq!(tenant.execute(late).await, [CommandOutcome::Unchanged; 3]);

    for message in 1..=6 {
        assert_eq!(tenant.read(1, message).await, Lookup::Deleted);
    }
    assert_eq!(expect_live(tenant.read(1, 7).await).counts.replies, 0);
    assert_eq!(
        retry(|| store.global_reader.message_keys(tenant.chat(1), 0, 9)).await,
        [key(7)]
    );
    let page = expect_live(
        retry(|| {
            store
                .reader
                .messages(tenant.id, number(1), Window::After(0), 9)
        })
        .await,
    );
    assert_eq!((page.data.len(), page.complete_through), (1, 7));
    assert_eq!(
        expect_live(retry(|| store.reader.gaps(tenant.id, number(1), 0, 9)).await).data,
        []
    );
    assert_eq!(tenant.is_attached(&file).await, None);
    store.purge_and_clean_up(clock::now().plus(60_000)).await;
    assert_eq!(
        (tenant.messages_count(1).await, tenant.used().await.bytes),
        (1, "chat 1young".len() as u64)
    );

    // Nothing is special about the last message.
    assert_eq!(
        (
            tenant.truncate(day(4)).await,
            tenant.truncated_through(1).await
        ),
        (1, 7)
    );
    tenant.expect_right_counts().await;
}

pub(crate) async fn retention_stops_before_a_number_that_may_still_be_stored(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1, 2, 4]).await;
    tenant.explain(1, 2).await;
    tenant.set_retention(1).await;
    tenant.truncate(day(9)).await;
    assert_eq!(tenant.truncated_through(1).await, 2);
    tenant.create_messages(1, [3]).await;
    expect_live(tenant.read(1, 3).await);
}

pub(crate) async fn a_chat_is_due_only_when_its_own_retention_or_else_that_of_its_application_ends(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 3).await;
    let longer = CreateChat {
        retention_days: RetentionDays::new(30),
        ..create_chat(tenant.chat(4))
    };
    tenant.execute([Command::CreateChat(longer)]).await;
    for chat in 1..=4 {
        tenant.create_messages(chat, [1]).await;
        tenant.explain(chat, 1).await;
    }
    let own = async |now| {
        let due = tenant.due(now).await.into_iter();
        Vec::from_iter(
            due.filter(|it| it.chat.app == tenant.app())
                .map(|it| it.chat.number.get()),
        )
    };
    assert_eq!(tenant.truncate(day(1)).await, 0);
    assert_eq!((own(day(29)).await, own(day(999)).await), (vec![], vec![4]));

    // A retention that is raised between the two steps keeps the messages.
    tenant.set_retention(2).await;
    let due = tenant.due(day(3)).await;
    tenant.set_retention(5).await;
    assert_eq!(retry(|| store.reconcile.truncate(&due)).await, 0);
    for (now, rows) in [(4, 0), (5, 3), (29, 0), (30, 1)] {
        assert_eq!(tenant.truncate(day(now)).await, rows, "day {now}");
    }
}
