//! Conformance tests of `MemoryLimiter`.

use crate::conformance;
use adapters::memory::limiter::MemoryLimiter;
use std::sync::Arc;

macro_rules! promises {
    ($($promise:ident),* $(,)?) => {
        $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        async fn $promise() {
            conformance::limiter::$promise(Arc::new(MemoryLimiter::default())).await;
        })*
    };
}

crate::promises_of_limiter!(promises);
