//! Pages of a chat's messages, how far they are complete, and the gaps that explain missing
//! numbers.

use super::{explain, numbers, page};
use crate::conformance::fixture::{Store, Tenant, edit_message, expect_live, number};
use model::command::{Command, CreateMessage};
use model::{Gap, GapCause, Number};
use ports::{Lookup, MessagePage, Window};

/// Fills chat 1 so that few of its messages are live: of the numbers 1 to 60, every seventh is
/// missing, and most of the others are deleted. Returns the numbers of the live messages.
async fn create_mostly_deleted_messages(tenant: &Tenant) -> Vec<u64> {
    let stored: Vec<u64> = (1..=60).filter(|n| n % 7 != 0).collect();
    tenant.create_messages(1, stored.iter().copied()).await;
    let (live, deleted): (Vec<u64>, Vec<u64>) = stored.iter().partition(|n| **n % 8 == 1);
    tenant.delete_messages(1, 1, deleted).await;
    // Stubs for some of the missing numbers, and many after number 60.
    for n in [7, 14, 21, 28].into_iter().chain(61..=90) {
        tenant
            .execute([edit_message(tenant.message(1, n), 1_000, "stub")])
            .await;
    }
    tenant.create_messages(1, [91]).await;
    [live, vec![91]].concat()
}

pub(crate) async fn paging_forward_shows_each_live_message_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let live = create_mostly_deleted_messages(&tenant).await;
    for limit in [1, 2, 3, 100] {
        let (mut listed, mut after) = (Vec::new(), 0);
        loop {
            let page = page(&tenant, 1, Window::After(after), limit).await;
            assert!(page.data.len() <= limit as usize);
            listed.extend(numbers(&page.data));
            let Some(next) = page.next else { break };
            assert!(next.get() > after, "the cursor advances");
            after = next.get();
        }
        assert_eq!(listed, live, "in pages of {limit}");
    }
}

pub(crate) async fn paging_backward_shows_each_live_message_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let live = create_mostly_deleted_messages(&tenant).await;
    for limit in [1, 2, 3, 100] {
        let (mut listed, mut before) = (Vec::new(), Number::MAX);
        loop {
            let page = page(&tenant, 1, Window::Before(before), limit).await;
            assert!(page.data.len() <= limit as usize);
            assert!(numbers(&page.data).is_sorted(), "a window is ascending");
            listed = [numbers(&page.data), listed].concat();
            let Some(next) = page.next else { break };
            assert!(next < before, "the cursor advances");
            before = next;
        }
        assert_eq!(listed, live, "in pages of {limit}");
    }
}

pub(crate) async fn a_window_before_a_number_ends_just_before_it(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, 1..=9).await;
    let page = page(&tenant, 1, Window::Before(number(7)), 3).await;
    assert_eq!(numbers(&page.data), [4, 5, 6]);
    assert_eq!(page.next, Some(number(4)));
}

pub(crate) async fn an_empty_chat_has_an_empty_window(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    for window in [Window::After(0), Window::Before(number(5))] {
        let expected = MessagePage {
            data: Vec::new(),
            next: None,
            complete_through: 0,
        };
        assert_eq!(page(&tenant, 1, window, 10).await, expected);
    }
    assert_eq!(
        page(&tenant, 1, Window::After(17), 10)
            .await
            .complete_through,
        17
    );
}

pub(crate) async fn complete_through_ends_before_the_first_number_that_may_still_be_stored(
    store: Store,
) {
    let tenant = Tenant::with_chats(&store, 1).await;
    let complete = |after: u64, limit| {
        let tenant = tenant.clone();
        async move {
            page(&tenant, 1, Window::After(after), limit)
                .await
                .complete_through
        }
    };
    let creates = tenant.create_messages(1, [1, 2, 4]).await;
    assert_eq!(complete(0, 10).await, 2);
    assert_eq!(complete(2, 10).await, 2);
    // Deleted messages and aliases count as present, stubs do not.
    tenant.delete_messages(1, 1, [2]).await;
    tenant
        .execute([edit_message(tenant.message(1, 3), 2, "stub")])
        .await;
    assert_eq!(complete(0, 10).await, 2);
    tenant.create_messages(1, [3]).await;
    assert_eq!(complete(0, 10).await, 4);
    let alias = CreateMessage {
        key: tenant.message(1, 5),
        ..creates[0].clone()
    };
    tenant.execute([Command::CreateMessage(alias)]).await;
    assert_eq!(complete(0, 10).await, 5);
    // Explained gaps count as complete, also after the last row, and if the window starts inside a
    // gap.
    explain(&tenant, 1, &[(6, 8)], 8).await;
    assert_eq!(complete(0, 10).await, 8);
    assert_eq!(complete(7, 10).await, 8);
    tenant.create_messages(1, [9, 10, 12]).await;
    assert_eq!(complete(0, 10).await, 10);
    assert_eq!(complete(10, 10).await, 10);
    assert_eq!(complete(11, 10).await, 12);
    // If there are more pages, `complete_through` never exceeds the cursor of this page.
    let first = page(&tenant, 1, Window::After(0), 2).await;
    let next = first.next.map(Number::get);
    assert!(
        first.complete_through <= next.expect("there is more"),
        "{first:?}"
    );
}

pub(crate) async fn paging_by_complete_through_shows_each_live_message_once(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, 1..=40).await;
    tenant.delete_messages(1, 1, 10..=35).await;
    // Like `chatctl tail`: each page starts after the `complete_through` of the previous one.
    for limit in [1, 2, 7] {
        let (mut seen, mut after) = (Vec::new(), 0);
        loop {
            let page = page(&tenant, 1, Window::After(after), limit).await;
            seen.extend(
                numbers(&page.data)
                    .into_iter()
                    .filter(|n| *n <= page.complete_through),
            );
            if page.complete_through == after {
                break;
            }
            after = page.complete_through;
        }
        let live: Vec<u64> = (1..=9).chain(36..=40).collect();
        assert_eq!((after, seen), (40, live), "in pages of {limit}");
    }
}

pub(crate) async fn a_number_in_the_gap_ledger_reads_as_never_stored(store: Store) {
    let tenant = Tenant::with_chats(&store, 1).await;
    tenant.create_messages(1, [1, 5]).await;
    explain(&tenant, 1, &[(2, 4)], 5).await;
    for n in 2..=4 {
        assert_eq!(
            tenant.read(1, n).await,
            Lookup::NeverStored(GapCause::Voided)
        );
    }
    expect_live(tenant.read(1, 1).await);
    expect_live(tenant.read(1, 5).await);
    assert_eq!(tenant.read(1, 6).await, Lookup::Absent);
}

pub(crate) async fn gaps_are_listed_ascending_page_by_page(store: Store) {
    let tenant = Tenant::with_chats(&store, 2).await;
    let gaps = [(2, 4), (6, 6), (9, 20)];
    explain(&tenant, 1, &gaps, 20).await;
    explain(&tenant, 2, &[(1, 3)], 3).await;
    let list = |after, limit| {
        let reader = store.reader.clone();
        async move {
            expect_live(
                reader
                    .gaps(tenant.id, number(1), after, limit)
                    .await
                    .expect("gaps"),
            )
        }
    };
    let ends = |gaps: &[Gap]| -> Vec<(u64, u64)> {
        gaps.iter()
            .map(|gap| (gap.from.get(), gap.to.get()))
            .collect()
    };
    let (mut listed, mut after) = (Vec::new(), 0);
    loop {
        let page = list(after, 1).await;
        listed.extend(ends(&page.data));
        let Some(next) = page.next else { break };
        after = next.get();
    }
    assert_eq!(listed, gaps);
    assert_eq!(ends(&list(3, 10).await.data), gaps);
    assert_eq!(ends(&list(4, 10).await.data), gaps[1..]);
    assert_eq!(ends(&list(20, 10).await.data), []);
}
