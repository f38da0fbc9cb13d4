//! A system that sixteen clients use all the time, and the history of their requests.

use std::time::Instant;
use testkit::checker::Operation;
use testkit::client::Client;
use testkit::kubernetes::{SOON, System};
use testkit::load::Load;
use testkit::metrics::wait_for_empty_queues;
use testkit::seed::Seed;
use testkit::writers::{PAUSE, Writers, judge, summary};

/// Creates that must be accepted after each event, so that it happens under load.
pub(crate) const CREATES_PER_EVENT: u64 = 300;
/// More creates than a test ever reaches.
const UNLIMITED_CREATES: u64 = 1_000_000;
/// With thirty chats, none gets more than 1,000 messages from the same client. The last word of a
/// message names its client, and a search for that word shows at most 1,000 hits.
const CHATS_PER_APPLICATION: usize = 10;

pub(crate) struct LoadTest {
    pub(crate) system: System,
    pub(crate) client: Client,
    pub(crate) seed: Seed,
    pub(crate) writers: Writers,
    started: Instant,
}

/// How many requests were recorded up to a moment, and how many could not be sent.
#[derive(Clone, Copy)]
pub(crate) struct HistoryPosition {
    ops: usize,
    unsent: u64,
}

/// The system and the complete history, after the clients have ended and the queues are empty.
pub(crate) struct FinishedLoadTest {
    pub(crate) system: System,
    client: Client,
    seed: Seed,
    history: Vec<Operation>,
}

impl LoadTest {
    pub(crate) async fn start() -> Self {
        Self::start_on(System::installed().await, Seed::of_this_run()).await
    }

    /// Returns once the first creates were accepted.
    pub(crate) async fn start_on(system: System, seed: Seed) -> Self {
        let client = Client::new(system.addresses()).await;
        let mut load = Load::new(UNLIMITED_CREATES).with_pause(PAUSE);
        load.prepare(&client, 3, CHATS_PER_APPLICATION).await;
        let test = Self {
            writers: Writers::of(load, &client, seed).await,
            system,
            client,
            seed,
            started: Instant::now(),
        };
        test.writers.wait_for_more_creates(CREATES_PER_EVENT).await;
        test
    }

    /// Stops the clients, and waits until the queues are empty.
    pub(crate) async fn finish(self) -> FinishedLoadTest {
        self.writers.load.end();
        let history = self.writers.finish().await;
        println!("{}", summary(&history));
        wait_for_empty_queues(&self.client, SOON).await;
        FinishedLoadTest {
            system: self.system,
            client: self.client,
            seed: self.seed,
            history,
        }
    }

    /// The end of the history so far.
    pub(crate) fn position(&self) -> HistoryPosition {
        HistoryPosition {
            ops: self.writers.load.history().len(),
            unsent: self.writers.load.unsent(),
        }
    }

    /// Panics if any request failed or could not be sent since `from`. This is for changes in which
    /// a pod is removed only after another one has replaced it.
    pub(crate) fn assert_no_failures(&self, from: HistoryPosition) {
        let (failed, _) = self.failures_since(from);
        assert!(failed.is_empty(), "{failed:#?}");
        let unsent = self.position().unsent - from.unsent;
        assert_eq!(unsent, 0, "requests that could not be sent");
    }

    /// Panics if more than one in 200 requests failed since `from`. When something is killed or
    /// cannot start, a server may for a moment answer too late for the API.
    pub(crate) fn assert_few_failures(&self, from: HistoryPosition) {
        let (failed, all) = self.failures_since(from);
        assert!(failed.len() * 200 <= all, "of {all} requests: {failed:#?}");
    }

    /// The requests that ended since `from`.
    pub(crate) fn history_since(&self, from: HistoryPosition) -> Vec<Operation> {
        self.writers.load.history().split_off(from.ops)
    }

    /// The requests that failed since `from`, and the number of all requests since then.
    pub(crate) fn failures_since(&self, from: HistoryPosition) -> (Vec<Operation>, usize) {
        let mut history = self.history_since(from);
        let all = history.len();
        history.retain(Operation::has_failed);
        let (failures, unsent) = (history.len(), self.position().unsent - from.unsent);
        println!("{failures} of {all} requests failed, and {unsent} more could not be sent");
        for op in history.iter().take(5) {
            println!("{op:?}");
        }
        (history, all)
    }

    pub(crate) fn print_progress(&self, event: &str) {
        let (after, accepted) = (self.started.elapsed(), self.writers.load.accepted());
        println!("{after:.0?}, {accepted} creates: {event}");
    }
}

impl FinishedLoadTest {
    /// Panics if the history shows that a promise was broken.
    pub(crate) async fn check_history(&self) {
        self.system.explain_numbers().await;
        judge(&self.client, &self.history, self.seed).await;
        println!("history checked: no promise was broken");
    }
}
