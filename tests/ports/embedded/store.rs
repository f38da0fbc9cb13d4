//! Conformance tests of the store on SQLite, each with a database of its own.

use crate::conformance::{self, Store};
use adapters::sql::open_sqlite;

macro_rules! promises {
    ($port:ident: $($promise:ident),* $(,)?) => {
        mod $port {
            use super::*;
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $promise() {
                let dir = tempfile::tempdir().unwrap();
                let store = open_sqlite(&dir.path().join("chat.db"), None).await.unwrap();
                conformance::$port::$promise(Store::of(store.clone())).await;
                store.close().await;
            })*
        }
    };
}

crate::promises_of_the_store!(promises);
