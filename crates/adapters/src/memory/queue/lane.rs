//! A queue for any number of producers and consumers, in which requesters take turns.

use admission::{FairQueue, Requester};
use parking_lot::Mutex;
use tokio::sync::Notify;

pub(super) struct Lane<T> {
    items: Mutex<FairQueue<T>>,
    pushed: Notify,
}

impl<T> Default for Lane<T> {
    fn default() -> Self {
        Self {
            items: Mutex::default(),
            pushed: Notify::new(),
        }
    }
}

impl<T> Lane<T> {
    pub(super) fn push(&self, requester: Requester, item: T) {
        self.items.lock().push(requester, item);
        self.pushed.notify_one();
    }

    pub(super) fn try_pop(&self) -> Option<T> {
        self.items.lock().pop()
    }

    /// Waits for an item. Dropping the future loses none.
    pub(super) async fn pop(&self) -> T {
        loop {
            // A permit left by `notify_one` is kept, so a push between the two lines is not missed.
            if let Some(item) = self.try_pop() {
                return item;
            }
            self.pushed.notified().await;
        }
    }
}
