//! The clients of one fault. They have their own applications, so each loss is counted for the
//! fault during which it was accepted.

use crate::applications::{self, Application};
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use testkit::client::Client;
use testkit::load::{Load, Writer};
use testkit::seed::Seed;
use testkit::watcher::Watcher;
use testkit::writers::CLIENTS;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

const APPLICATIONS: usize = 3;
/// So many that most stay below 1,000 messages, which one search can return.
const CHATS_EACH: usize = 16;
/// The pause of each client that also edits, deletes and reads.
const PAUSE: Duration = Duration::from_millis(250);
/// The messages a second of each client that only creates messages.
const RATE_EACH: u32 = 2;
/// After so many it stops, because a new replica takes long to catch up under load.
const MESSAGES_EACH: usize = 72;
/// Time for all clients to learn the results of their creates, once the fault has ended.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Clients {
    load: Arc<Load>,
    writers: Vec<JoinHandle<()>>,
    applications: JoinHandle<Vec<Application>>,
    watchers: Vec<Watcher>,
    _current_client: watch::Sender<Option<Client>>,
}

/// What the clients have done. The watchers keep reading until the end of the round.
pub(crate) struct Recording {
    pub(crate) load: Arc<Load>,
    pub(crate) applications: Vec<Application>,
    pub(crate) watchers: Vec<Watcher>,
}

impl Clients {
    /// `rate`: the messages a second of those clients that do nothing else.
    pub(crate) async fn start(client: &Client, rate: u32, seed: Seed) -> Self {
        let mut load = Load::new(u64::MAX).with_pause(PAUSE);
        load.prepare(client, APPLICATIONS, CHATS_EACH).await;
        let load = Arc::new(load);
        let (current_client, receiver) = watch::channel(Some(client.clone()));
        let writers = (0..CLIENTS + rate.div_ceil(RATE_EACH)).map(|client| {
            let rng = seed.rng(u64::from(client));
            let writer = Writer::new(load.clone(), receiver.clone(), client, rng);
            if client < CLIENTS {
                tokio::spawn(writer.run())
            } else {
                tokio::spawn(writer.run_at_rate(RATE_EACH, MESSAGES_EACH))
            }
        });
        let tokens: BTreeSet<&str> = load.chats.iter().map(|chat| chat.app.as_str()).collect();
        let watch = |token| Watcher::start(token, receiver.clone());
        let applications = applications::create_and_delete(client.clone(), load.clone(), seed);
        Self {
            writers: writers.collect(),
            applications: tokio::spawn(applications),
            watchers: tokens.into_iter().map(watch).collect(),
            load,
            _current_client: current_client,
        }
    }

    pub(crate) async fn stop(self) -> Recording {
        self.load.end();
        let stopped = async { tokio::join!(join_all(self.writers), self.applications) };
        let stopped = timeout(STOP_TIMEOUT, stopped).await;
        let (writers, applications) = stopped.expect("every create gets a definite result");
        for writer in writers {
            writer.expect("a client does not panic");
        }
        Recording {
            load: self.load,
            applications: applications.expect("a client does not panic"),
            watchers: self.watchers,
        }
    }
}
