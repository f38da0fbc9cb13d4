//! One process of a cluster, which can be ended in several ways and started again.

use super::wait_until_ready;
use crate::process::{Process, built};
use serde_json::Value;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

/// Time to start on a busy machine, while all servers are available.
const READY_DEADLINE: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The task of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Api,
    Chats,
    Messages,
    Indexing,
    /// Only a cluster with keys has one.
    Webhooks,
    /// Runs `reconcile` every second, which folds counts, purges deleted contents and explains
    /// gaps.
    Upkeep,
}

impl Role {
    pub const WORKERS: [Self; 3] = [Self::Chats, Self::Messages, Self::Indexing];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Chats => "chats",
            Self::Messages => "messages",
            Self::Indexing => "indexing",
            Self::Webhooks => "webhooks",
            Self::Upkeep => "reconcile",
        }
    }

    fn command(self) -> Command {
        if self == Self::Api {
            return Command::new(built("chat-api"));
        }
        let mut worker = Command::new(built("chat-worker"));
        match self {
            Self::Upkeep => worker.args(["reconcile", "--every", "1"]),
            _ => worker.args(["run", "--role", self.name()]),
        };
        worker
    }
}

pub(super) struct Member {
    pub(super) role: Role,
    settings: Vec<(String, String)>,
    log: PathBuf,
    /// The length of the log at the last start.
    log_start: usize,
    process: Option<Process>,
    /// Base URL, such as `http://127.0.0.1:8080`. `None` for workers, and while the process does
    /// not run.
    pub(super) api: Option<String>,
    pub(super) admin: Option<String>,
}

impl Member {
    pub(super) fn new(role: Role, settings: Vec<(String, String)>, log: PathBuf) -> Self {
        Self {
            role,
            settings,
            log,
            log_start: 0,
            process: None,
            api: None,
            admin: None,
        }
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.settings.retain(|(setting, _)| setting != name);
        self.settings.push((name.to_owned(), value.to_owned()));
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub(super) fn process(&self) -> &Process {
        self.process.as_ref().expect("the process runs")
    }

    /// Starts the process, without waiting for it to be ready.
    pub(super) fn launch(&mut self) {
        let before = std::fs::read_to_string(&self.log).unwrap_or_default();
        self.log_start = before.len();
        let mut command = self.role.command();
        command.env_clear().envs(self.settings.iter().cloned());
        let (process, mut stdout) = Process::spawn(command, &self.log);
        // Discards standard output, because a full pipe would block the process. The thread ends
        // with the process.
        std::thread::spawn(move || std::io::copy(&mut stdout, &mut std::io::sink()));
        self.process = Some(process);
    }

    /// Waits until the process has logged its addresses and is ready. Returns immediately for
    /// upkeep, which has no address.
    pub(super) async fn wait_until_ready(&mut self) {
        if self.role == Role::Upkeep {
            return;
        }
        let deadline = Instant::now() + READY_DEADLINE;
        let addresses = loop {
            if let Some(event) = self.addresses_event() {
                break event;
            }
            let process = self.process.as_mut().expect("it was launched");
            let status = process.status();
            let log = || process.log();
            assert_eq!(
                status,
                None,
                "{} did not start\n{}",
                self.role.name(),
                log()
            );
            assert!(
                Instant::now() < deadline,
                "{} did not log its addresses\n{}",
                self.role.name(),
                log()
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        };
        let address = |field: &str| {
            addresses[field]
                .as_str()
                .map(|host| format!("http://{host}"))
        };
        (self.api, self.admin) = (address("api"), address("admin"));
        let admin = self
            .admin
            .as_ref()
            .expect("the event contains the admin address");
        wait_until_ready(admin, READY_DEADLINE).await;
    }

    /// The log event of the current run that contains the addresses of the process.
    fn addresses_event(&self) -> Option<Value> {
        let log = self.process().log();
        let lines = log.get(self.log_start..)?.lines();
        let mut events = lines.filter_map(|line| serde_json::from_str::<Value>(line).ok());
        events.find(|event| event["message"] == "listening" || event["message"] == "consuming")
    }

    pub(super) fn kill(&mut self) {
        self.take_process().kill();
    }

    pub(super) async fn stop(&mut self, timeout: Duration) {
        self.take_process().stop(timeout).await;
    }

    fn take_process(&mut self) -> Process {
        (self.api, self.admin) = (None, None);
        self.process.take().expect("the process runs")
    }
}
