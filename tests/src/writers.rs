//! Sixteen clients that write concurrently, and the check of their recorded history. Meanwhile, one
//! client follows the events of each application.

#![expect(clippy::disallowed_types, reason = "no callers share these semaphores")]

use crate::checker::{Expectations, FinalState, Invocation, Operation, OperationResult, check};
use crate::client::Client;
use crate::eventually::eventually;
use crate::final_state::read_final_state;
use crate::load::{Load, Writer};
use crate::seed::Seed;
use crate::watcher::Watcher;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::task::JoinHandle;

pub const CLIENTS: u32 = 16;
/// The pause of clients that leave CPU to servers and new processes. Without a pause, sixteen
/// clients use two cores, and requests time out.
pub const PAUSE: Duration = Duration::from_millis(100);
/// Time for some hundred creates on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

/// As many tests as there are processors may have writers at the same time. With more, requests
/// time out. Other tests run beside them, because most of them wait.
static TURNS: LazyLock<Semaphore> = LazyLock::new(|| Semaphore::new(processors() as usize));

fn processors() -> u32 {
    let processors = std::thread::available_parallelism();
    processors.map_or(2, |count| u32::try_from(count.get()).unwrap_or(u32::MAX))
}

/// The number of applications and chats, and the number of creates after which the load ends.
pub struct Size {
    pub applications: usize,
    pub chats_each: usize,
    pub creates: u64,
}

/// Sixteen clients that write until the load is over.
pub struct Writers {
    pub load: Arc<Load>,
    current_client: watch::Sender<Option<Client>>,
    clients: Vec<JoinHandle<()>>,
    watchers: Vec<Watcher>,
    users: Option<Users>,
    _turn: SemaphorePermit<'static>,
}

impl Writers {
    pub async fn start(client: &Client, seed: Seed, size: Size) -> Self {
        let mut load = Load::new(size.creates);
        load.prepare(client, size.applications, size.chats_each)
            .await;
        Self::of(load, client, seed).await
    }

    /// Waits for the test's turn, and starts the clients. They write to the chats that `load` has
    /// prepared.
    pub async fn of(load: Load, client: &Client, seed: Seed) -> Self {
        let turns = if load.is_alone() { processors() } else { 1 };
        let turn = TURNS.acquire_many(turns).await;
        let (current_client, receiver) = watch::channel(Some(client.clone()));
        let load = Arc::new(load);
        let clients = (0..CLIENTS).map(|client| {
            let rng = seed.rng(u64::from(client));
            let writer = Writer::new(Arc::clone(&load), receiver.clone(), client, rng);
            tokio::spawn(writer.run())
        });
        let applications: BTreeSet<&str> =
            load.chats.iter().map(|chat| chat.app.as_str()).collect();
        let start_watcher = |application| Watcher::start(application, current_client.subscribe());
        Self {
            clients: clients.collect(),
            watchers: applications.into_iter().map(start_watcher).collect(),
            users: None,
            load,
            current_client,
            _turn: turn.expect("nothing closes the semaphore"),
        }
    }

    /// Starts `Users` beside the writers. Workers must run when the writers finish.
    pub async fn add_users(&mut self, seed: Seed) {
        self.users =
            Some(Users::start(self.load.clone(), self.current_client.subscribe(), seed).await);
    }

    /// Returns once this many creates were accepted in total.
    pub async fn wait_for_creates(&self, creates: u64) {
        let load = &self.load;
        eventually(TIMEOUT, async || load.accepted(), |now| *now >= creates).await;
    }

    /// Gives all clients the `Client` to use from now on. `None`: the system is down.
    pub fn set_client(&self, client: Option<Client>) {
        self.current_client.send_replace(client);
    }

    /// Returns once this many more creates were accepted.
    pub async fn wait_for_more_creates(&self, creates: u64) {
        self.wait_for_creates(self.load.accepted() + creates).await;
    }

    /// Like `wait_for_more_creates`, but also returns when the load is over.
    pub async fn wait_for_more_creates_or_end(&self, creates: u64) {
        let load = &self.load;
        let enough = load.accepted() + creates;
        let is_enough = |now: &u64| *now >= enough || load.is_over();
        eventually(TIMEOUT, async || load.accepted(), is_enough).await;
    }

    /// Waits for the clients to be done, and checks what the watchers were told. Returns the
    /// recorded history.
    pub async fn finish(self) -> Vec<Operation> {
        for writer in join_all(self.clients).await {
            writer.expect("a client does not panic");
        }
        let client = self.current_client.borrow().clone();
        let client = client.expect("the system is up, or no writer could have finished");
        for watcher in self.watchers {
            watcher.finish(&client).await;
        }
        if let Some(users) = self.users {
            users.finish(&client).await;
        }
        self.load.history()
    }
}

/// Checks the history against the final state of the system, and returns that state. Panics if
/// there are anomalies.
pub async fn judge(client: &Client, history: &[Operation], seed: Seed) -> FinalState {
    let final_state = read_final_state(client, history, 1).await;
    let expectations = Expectations {
        stored_on_accept: client.stores_on_accept(),
        ..Expectations::default()
    };
    let internal_error = history
        .iter()
        .find(|op| op.result == OperationResult::Fail { status: 500 });
    assert_eq!(internal_error, None, "{seed:?}: a request returned 500");
    let anomalies = check(history, &final_state, &expectations);
    let shown: Vec<String> = anomalies.iter().take(50).map(ToString::to_string).collect();
    assert!(
        anomalies.is_empty(),
        "{seed:?}: {} anomalies\n{}",
        anomalies.len(),
        shown.join("\n")
    );
    final_state
}

/// Describes the history, so that a run without requests is noticed.
pub fn summary(history: &[Operation]) -> String {
    let count =
        |condition: fn(&Operation) -> bool| history.iter().filter(|op| condition(op)).count();
    let creates = count(|op| matches!(op.invocation, Invocation::Create { .. }));
    let keyed = count(|op| matches!(op.invocation, Invocation::Create { key: Some(_), .. }));
    let edits = count(|op| matches!(op.invocation, Invocation::Edit { .. }));
    let deletes = count(|op| matches!(op.invocation, Invocation::Delete { .. }));
    let unknown = count(|op| matches!(op.result, OperationResult::Unknown));
    let mut refused: BTreeMap<u16, u32> = BTreeMap::new();
    for op in history {
        if let OperationResult::Fail { status } = op.result {
            *refused.entry(status).or_default() += 1;
        }
    }
    let all = history.len();
    format!(
        "{all} requests, {creates} creates ({keyed} with a key), {edits} edits, {deletes} deletes; \
         {unknown} of them unknown, refused by status: {refused:?}"
    )
}
use crate::users::Users;
