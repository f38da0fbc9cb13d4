//! Callers in two processes that take numbers all the time, while a test disturbs Redis.

use super::endpoint;
use adapters::redis::{RedisNumbers, RedisServer};
use adapters::sql::{SqlStore, open_sqlite};
use model::error::Error;
use model::{AppId, Fingerprint, Millis, Scope, Uid};
use ports::{IdempotencyClaim, NumberGrant, Numbers};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;
use testkit::eventually::eventually;
use testkit::private_server::PrivateServer;
use testkit::replicated::redis::send;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

const BLOCK: u32 = 16;
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// The id of an application on each shard of a `RedisCluster`, and its slot.
pub(super) const APPLICATIONS: [(i64, u16); 3] = [(3, 1_584), (1, 9_842), (0, 13_907)];

/// The numbers that were given in each of `APPLICATIONS`.
type Given = Arc<[Mutex<BTreeSet<u64>>; 3]>;

pub(super) struct Takers {
    given: Given,
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
    store: SqlStore,
    _dir: TempDir,
}

impl Takers {
    /// Returns once numbers are given in all applications.
    pub(super) async fn start(url: &str) -> Self {
        let (store, dir) = sqlite().await;
        let (given, stop) = (Given::default(), CancellationToken::new());
        let mut tasks = Vec::new();
        for _process in 0..2 {
            let numbers = Arc::new(numbers(&open(url), &store));
            for application in 0..APPLICATIONS.len() {
                for has_claims in [false, true] {
                    let taking =
                        take_for_ever(numbers.clone(), application, has_claims, given.clone());
                    let taking = stop.clone().run_until_cancelled_owned(taking);
                    tasks.push(tokio::spawn(async { taking.await.unwrap_or_default() }));
                }
            }
        }
        let takers = Self {
            given,
            stop,
            tasks,
            store,
            _dir: dir,
        };
        takers.wait_for_more(&[0, 1, 2]).await;
        takers
    }

    /// Waits until each of these applications has used up several blocks more.
    pub(super) async fn wait_for_more(&self, applications: &[usize]) {
        for &application in applications {
            let count = || {
                self.given[application]
                    .lock()
                    .expect("no number was given twice")
                    .len()
            };
            let enough = count() + 12 * BLOCK as usize;
            eventually(TIMEOUT, || async { count() }, |count| *count >= enough).await;
        }
    }

    /// Waits until this node gives a number of the application that is higher than all before.
    pub(super) async fn wait_for_node(
        &self,
        node: &PrivateServer,
        application: usize,
        limit: Duration,
    ) {
        let highest = self.given[application]
            .lock()
            .expect("no number was given twice")
            .last()
            .copied();
        let pattern = format!("*:seq:*:{}", APPLICATIONS[application].0);
        let last = || async {
            let keys: Vec<String> = send(node, &["KEYS", &pattern]).await.ok()?;
            send::<u64>(node, &["HGET", keys.first()?, "cn"]).await.ok()
        };
        eventually(limit, last, |last| *last > highest).await;
    }

    /// Panics if a number was given twice. Returns how many were given.
    pub(super) async fn finish(self) -> usize {
        self.wait_for_more(&[0, 1, 2]).await;
        self.stop.cancel();
        for task in self.tasks {
            task.await.expect("no number was given twice");
        }
        self.store.close().await;
        self.given
            .iter()
            .map(|given| given.lock().expect("no panic").len())
            .sum()
    }
}

async fn take_for_ever(
    numbers: Arc<RedisNumbers>,
    application: usize,
    has_claims: bool,
    given: Given,
) {
    loop {
        match numbers
            .take(scope(application), has_claims.then(new_claim))
            .await
        {
            Ok(NumberGrant::Given(number)) => {
                let mut given = given[application]
                    .lock()
                    .expect("no number was given twice");
                assert!(given.insert(number.get()), "{number} was given twice");
            }
            Err(Error::Unavailable { .. } | Error::Busy(_)) => {}
            other => panic!("expected a number, got {other:?}"),
        }
        // Leaves the processors to the servers.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

pub(super) fn scope(application: usize) -> Scope {
    Scope::Chats(AppId::from_stored(APPLICATIONS[application].0))
}

pub(super) fn new_claim() -> IdempotencyClaim {
    IdempotencyClaim {
        uid: Uid::from_digest(rand::random()),
        fingerprint: Fingerprint::of(&[b"body"]),
        now: Millis::new(0),
    }
}

pub(super) fn open(url: &str) -> RedisServer {
    RedisServer::open(&endpoint(url), "chat").expect("the URL is valid")
}

pub(super) fn numbers(server: &RedisServer, store: &SqlStore) -> RedisNumbers {
    let publish_deadline = Duration::from_secs(3);
    RedisNumbers::new(
        server.clone(),
        Arc::new(store.clone()),
        BLOCK,
        publish_deadline,
    )
}

pub(super) async fn sqlite() -> (SqlStore, TempDir) {
    let dir = tempfile::tempdir().expect("a directory");
    let store = open_sqlite(&dir.path().join("chat.db"), None).await;
    (store.expect("a new store"), dir)
}
