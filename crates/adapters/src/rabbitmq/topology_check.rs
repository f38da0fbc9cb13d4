//! Checks exchanges and queues after each connect, and whenever something indicates that one is
//! missing. Workers declare what is missing, also if it was deleted while they were running. The
//! API only checks, and reports that it is not ready.

use super::connection::Link;
use super::topology::{self, Limits, TopologyProblem};
use lapin::Connection;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify, watch};
use tokio_util::sync::CancellationToken;

/// The interval between checks while something is missing or wrong.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum pause between two checks, however often one is requested.
const MIN_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TopologyState {
    Unchecked,
    Correct,
    Wrong(TopologyProblem),
}

#[derive(Clone)]
pub(super) struct TopologyCheck {
    state: Arc<watch::Sender<TopologyState>>,
    requested: Arc<Notify>,
    declares: Arc<AtomicBool>,
    pub(super) limits: Limits,
    /// Held during a check, because RabbitMQ says that a queue exists while it is still starting it
    /// for another channel.
    checking: Arc<Mutex<()>>,
}

impl TopologyCheck {
    pub(super) fn start(
        link: Link,
        declares: bool,
        limits: Limits,
        stop: CancellationToken,
    ) -> Self {
        let check = Self {
            state: Arc::new(watch::channel(TopologyState::Unchecked).0),
            requested: Arc::default(),
            declares: Arc::new(AtomicBool::new(declares)),
            limits,
            checking: Arc::default(),
        };
        let task = check.clone();
        tokio::spawn(async move {
            tokio::select! {
                () = task.run(link) => {}
                () = stop.cancelled() => {}
            }
        });
        check
    }

    pub(super) fn state(&self) -> TopologyState {
        self.state.borrow().clone()
    }

    /// Returns once exchanges and queues were checked for the first time.
    pub(super) async fn first_check(&self) {
        let mut state = self.state.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = state.wait_for(|now| *now != TopologyState::Unchecked).await;
    }

    /// Requests a check, because something may be missing.
    pub(super) fn request(&self) {
        self.requested.notify_one();
    }

    /// Reports that the broker returned a message: something counts as missing until the next
    /// check.
    pub(super) fn report_missing_queue(&self) {
        let text = "a message was returned because there is no queue for it".to_owned();
        self.state
            .send_replace(TopologyState::Wrong(TopologyProblem::Missing(text)));
        self.request();
    }

    /// Declares what is missing, now and in all later checks.
    pub(super) async fn declare(&self, connection: &Connection) -> Result<(), TopologyProblem> {
        self.declares.store(true, Ordering::Relaxed);
        self.check_or_declare(connection, true).await
    }

    /// Checks without declaring anything. If something is missing, a program that declares does so
    /// soon after.
    pub(super) async fn check(&self, connection: &Connection) -> Result<(), TopologyProblem> {
        let checked = self.check_or_declare(connection, false).await;
        if checked.is_err() {
            self.request();
        }
        checked
    }

    async fn run(&self, mut link: Link) {
        loop {
            let connection = link.wait_for_connection().await;
            let declares = self.declares.load(Ordering::Relaxed);
            let checking = self.check_or_declare(&connection, declares);
            // A later check may be late: declaring waits for every node, but nothing waits for it.
            let checked = match self.state() {
                TopologyState::Correct => checking.await,
                _ => link.abandon_if_late(checking).await,
            };
            tokio::time::sleep(MIN_INTERVAL).await;
            tokio::select! {
                () = link.changed() => {}
                () = self.requested.notified() => {}
                () = tokio::time::sleep(RETRY_INTERVAL), if checked.is_err() => {}
            }
        }
    }

    async fn check_or_declare(
        &self,
        connection: &Connection,
        declares: bool,
    ) -> Result<(), TopologyProblem> {
        let _checking = self.checking.lock().await;
        let result = topology::declare(connection, self.limits, !declares).await;
        self.record(&result);
        result
    }

    fn record(&self, result: &Result<(), TopologyProblem>) {
        let state = match result {
            Ok(()) => TopologyState::Correct,
            // The check itself failed, which says nothing about the exchanges and queues.
            Err(TopologyProblem::Unknown(_)) => return,
            Err(problem) => TopologyState::Wrong(problem.clone()),
        };
        let before = self.state.send_replace(state.clone());
        if before != state {
            match &state {
                TopologyState::Wrong(problem) => {
                    tracing::error!(problem = problem.text(), "RabbitMQ is not set up")
                }
                _ => tracing::info!("all exchanges and queues exist"),
            }
        }
    }
}
