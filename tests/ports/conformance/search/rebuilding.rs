//! Conformance tests for every implementation of `Rebuild`. Each test gets an index of its own that
//! two programs have opened.

use super::{ChatAndNumber, Tenant, eventually, removed};
use model::Millis;
use model::error::Error;
use ports::{IndexWrite, NewIndex, Rebuild, Search};
use std::sync::Arc;

/// An index as opened by one program.
#[derive(Clone)]
pub(crate) struct OpenedIndex {
    pub(crate) search: Arc<dyn Search>,
    pub(crate) rebuild: Arc<dyn Rebuild>,
}

const DAY_MS: i64 = 24 * 3_600_000;

async fn begin(index: &OpenedIndex) -> NewIndex {
    index.rebuild.begin().await.expect("begin")
}

/// Waits until every program has noticed the new index and writes to it too.
async fn wait_for_writes_to_both(index: &OpenedIndex) {
    tokio::time::sleep(index.rebuild.dual_write_delay()).await;
}

pub(crate) async fn a_rebuild_that_has_begun_continues_with_the_same_index(
    [one, other]: [OpenedIndex; 2],
) {
    let name = begin(&one).await.name;
    assert_eq!(begin(&other).await.name, name);
    assert_eq!(begin(&one).await.name, name);
}

pub(crate) async fn writes_during_a_rebuild_reach_both_indices([one, other]: [OpenedIndex; 2]) {
    let [before, after] = [&one, &other].map(|opened| Tenant::new(&opened.search));
    let [old, gone] = [(1, 1), (1, 2)].map(|position| before.message(position, "word"));
    before.put([old.clone(), gone.clone()]).await;
    before.expect("word", &[(1, 1), (1, 2)]).await;
    let next = begin(&one).await;
    wait_for_writes_to_both(&one).await;
    let before_in_next = Tenant {
        search: next.search.clone(),
        id: before.id,
    };
    // The worst order: the removal reaches the new index before the removed message is copied
    // there.
    other
        .search
        .write(&[removed(&gone, 2)])
        .await
        .expect("write");
    after.put([after.message((1, 1), "word")]).await;
    before_in_next.put([old, gone]).await;
    before_in_next.expect("word", &[(1, 1)]).await;
    before.expect("word", &[(1, 1)]).await;
    let after_in_next = Tenant {
        search: next.search,
        id: after.id,
    };
    after_in_next.expect("word", &[(1, 1)]).await;
    after.expect("word", &[(1, 1)]).await;
}

pub(crate) async fn every_program_uses_the_finished_index([one, other]: [OpenedIndex; 2]) {
    let tenant = Tenant::new(&other.search);
    tenant.put([tenant.message((1, 1), "old")]).await;
    tenant.expect("old", &[(1, 1)]).await;
    let NewIndex { name, search } = begin(&one).await;
    wait_for_writes_to_both(&one).await;
    let next = Tenant {
        search,
        id: tenant.id,
    };
    next.put([tenant.message((1, 2), "new")]).await;
    next.expect("new", &[(1, 2)]).await;
    tenant.expect("new", &[]).await;
    one.rebuild.finish(&name).await.expect("finish");
    tenant.expect("new", &[(1, 2)]).await;
    tenant.expect("old", &[]).await;
    // This program may not have noticed the switch and still try to write to two indices, which
    // must work.
    tenant.put([tenant.message((1, 3), "newer")]).await;
    tenant.expect("new", &[(1, 2), (1, 3)]).await;
    assert_eq!(other.rebuild.size().await.expect("size"), 2);
    assert_eq!(other.rebuild.unfilled().await.expect("unfilled"), None);
    assert_ne!(begin(&other).await.name, name);
}

pub(crate) async fn only_the_index_that_is_being_built_can_be_finished(
    [one, other]: [OpenedIndex; 2],
) {
    let tenant = Tenant::new(&one.search);
    tenant.put([tenant.message((1, 1), "word")]).await;
    let abandoned = begin(&one).await.name;
    other.rebuild.give_up().await.expect("give_up");
    let refused = one.rebuild.finish(&abandoned).await;
    assert!(matches!(refused, Err(Error::Conflict)), "{refused:?}");
    let next = begin(&other).await.name;
    other.rebuild.finish(&next).await.expect("finish");
    let refused = one.rebuild.finish(&next).await;
    assert!(matches!(refused, Err(Error::Conflict)), "{refused:?}");
    eventually("the new index is in use", 0, || async {
        one.rebuild.size().await.expect("size")
    })
    .await;
}

pub(crate) async fn an_abandoned_index_is_deleted_and_writes_continue(
    [one, other]: [OpenedIndex; 2],
) {
    let tenant = Tenant::new(&other.search);
    one.rebuild
        .give_up()
        .await
        .expect("give_up without a rebuild");
    let next = begin(&one).await;
    wait_for_writes_to_both(&one).await;
    tenant.put([tenant.message((1, 1), "word")]).await;
    one.rebuild.give_up().await.expect("give_up");
    tenant.put([tenant.message((1, 2), "word")]).await;
    tenant.expect("word", &[(1, 1), (1, 2)]).await;
    let write = IndexWrite::Put(tenant.message((1, 3), "word"));
    let refused = next.search.write(&[write]).await;
    assert!(
        matches!(refused, Err(Error::Unavailable { .. })),
        "{refused:?}"
    );
}

pub(crate) async fn a_replaced_index_is_kept_for_a_day([one, other]: [OpenedIndex; 2]) {
    let tenant = Tenant::new(&one.search);
    tenant.put([tenant.message((1, 1), "word")]).await;
    let name = begin(&one).await.name;
    one.rebuild.finish(&name).await.expect("finish");
    let building = begin(&one).await.name;
    let sweep = async |index: &OpenedIndex, at: i64| {
        index.rebuild.sweep(Millis::new(at)).await.expect("sweep")
    };
    assert_eq!(sweep(&one, 5_000).await, 0);
    assert_eq!(sweep(&other, 5_000 + DAY_MS - 1).await, 0);
    assert_eq!(sweep(&other, 5_000 + DAY_MS).await, 1);
    assert_eq!(sweep(&one, 9_000 + 2 * DAY_MS).await, 0);
    assert_eq!(begin(&other).await.name, building);
}

pub(crate) async fn a_new_index_is_unfilled_until_it_is_marked_as_filled(
    [one, other]: [OpenedIndex; 2],
) {
    let name = one.rebuild.unfilled().await.expect("unfilled");
    let name = name.expect("a new index is unfilled");
    other
        .rebuild
        .mark_filled("unknown-messages-v1")
        .await
        .expect("filled with an unknown name");
    assert_eq!(
        other.rebuild.unfilled().await.expect("unfilled"),
        Some(name.clone())
    );
    other.rebuild.mark_filled(&name).await.expect("filled");
    assert_eq!(one.rebuild.unfilled().await.expect("unfilled"), None);
}

pub(crate) async fn the_size_is_the_number_of_messages_that_were_not_removed(
    [one, other]: [OpenedIndex; 2],
) {
    let tenant = Tenant::new(&one.search);
    let messages: Vec<_> = (1..=7)
        .map(|number| tenant.message((1, number), "word"))
        .collect();
    let gone = removed(&messages[0], 2);
    tenant.put(messages).await;
    tenant.write(&[gone]).await;
    let expected: Vec<ChatAndNumber> = (2..=7).map(|number| (1, number)).collect();
    tenant.expect("word", &expected).await;
    assert_eq!(other.rebuild.size().await.expect("size"), 6);
}
