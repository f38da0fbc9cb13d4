//! Conformance tests of `MemoryApplications`.

use crate::conformance::{self, Store};
use adapters::memory::applications::MemoryApplications;
use adapters::sql::open_sqlite;
use ports::ApplicationRecords;
use std::sync::{Arc, OnceLock};

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $promise() {
            let dir = tempfile::tempdir().expect("a directory");
            let store = open_sqlite(&dir.path().join("chat.db"), None).await.expect("a new store");
            // There is only one process, so every call returns the same cache.
            let cache = OnceLock::new();
            let wrap = Box::new(move |inner| -> Arc<dyn ApplicationRecords> {
                cache.get_or_init(|| Arc::new(MemoryApplications::new(inner))).clone()
            });
            conformance::application_cache::$promise(Store::of(store.clone()), wrap).await;
            store.close().await;
        })*
    };
}

promises!(
    a_tenant_that_was_found_is_cached,
    every_process_sees_a_change_immediately,
    a_new_quota_applies_to_the_next_request_in_every_process,
    a_read_that_began_before_a_change_is_not_cached_after_it,
    a_change_whose_caller_disconnected_is_seen,
);
