//! Conformance tests of `ElasticIndex`, and tests of what happens when Elasticsearch fails.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod faults;
mod index;
mod proxy;
mod rebuild;
mod trust;

use crate::conformance;
use crate::conformance::search::OpenedIndex;
use index::TestIndex;
use std::sync::Arc;
use std::time::Duration;

/// How often writers check whether a new index is being built. Short, so that tests do not wait
/// long.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread")] async fn $promise() {
            let Some(index) = TestIndex::new().await else { return };
            conformance::search::$promise(Arc::new(index.open().await)).await;
        })*
    };
}

crate::promises_of_search!(promises);

macro_rules! promises_of_two {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread")] async fn $promise() {
            let Some(index) = TestIndex::new().await else { return };
            conformance::search::$promise([opened(&index).await, opened(&index).await]).await;
        })*
    };
}

crate::promises_of_rebuild!(promises_of_two);

async fn opened(index: &TestIndex) -> OpenedIndex {
    let index = Arc::new(index.open().await.with_check_interval(CHECK_INTERVAL));
    OpenedIndex {
        search: index.clone(),
        rebuild: index,
    }
}
