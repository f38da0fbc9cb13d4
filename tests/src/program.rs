//! Runs `chat-standalone` as a child process on free ports.

use crate::addresses::Addresses;
use crate::process::{Process, STOP_DEADLINE, built};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use tokio::task::spawn_blocking;

pub const WEBHOOKS_TO_LOOPBACK: (&str, &str) = ("CHAT_WEBHOOK_NETWORKS", "127.0.0.0/8");

pub const ADMIN_KEY: &str = "the-key-of-the-administrator";

/// Killed when dropped.
pub struct Program {
    process: Process,
    pub addresses: Addresses,
    /// What it printed at its start.
    pub banner: String,
}

impl Program {
    /// Starts the program on the loopback interface, without authentication. Returns once it
    /// answers.
    pub async fn start(data_dir: &Path) -> Self {
        Self::start_with(data_dir, &[]).await
    }

    /// Like `start`, but every request needs a key, and webhooks may go to loopback.
    pub async fn start_with_keys(data_dir: &Path) -> Self {
        let keys = [
            ("CHAT_AUTH_MODE", "keys"),
            ("CHAT_ADMIN_KEY", ADMIN_KEY),
            WEBHOOKS_TO_LOOPBACK,
        ];
        let mut program = Self::start_with(data_dir, &keys).await;
        program.addresses.admin_key = Some(ADMIN_KEY.to_owned());
        program
    }

    pub async fn start_with(data_dir: &Path, settings: &[(&str, &str)]) -> Self {
        Self::start_by(command(data_dir, settings), data_dir).await
    }

    /// `command` is that of the function `command`, or one that ends by executing it.
    pub async fn start_by(command: Command, data_dir: &Path) -> Self {
        let log = data_dir.with_extension("log");
        let started = spawn_blocking(move || spawn(command, log)).await;
        started.expect("the start does not panic")
    }

    /// Kills the program with SIGKILL, and returns once it has ended.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Sends SIGTERM, which asks the program to stop.
    pub fn terminate(&self) {
        self.process.terminate();
    }

    /// Sends SIGINT, as Ctrl-C does.
    pub fn interrupt(&self) {
        self.process.signal("INT");
    }

    /// Suspends the program with SIGSTOP. It keeps its connections.
    pub fn pause(&self) {
        self.process.pause();
    }

    /// Resumes the program with SIGCONT, after `pause`.
    pub fn resume(&self) {
        self.process.resume();
    }

    /// Waits for the program to end. Returns its status and how long that took. Panics after
    /// `STOP_DEADLINE`.
    pub async fn ended(&mut self) -> (ExitStatus, Duration) {
        self.process.ended(STOP_DEADLINE).await
    }

    /// Sends SIGTERM. Panics unless the program ends within `STOP_DEADLINE` and with status 0.
    pub async fn stop(mut self) {
        self.process.stop(STOP_DEADLINE).await;
    }

    /// Everything written to standard error since the first start on this data directory.
    pub fn log(&self) -> String {
        self.process.log()
    }
}

/// A command that runs the program with these settings and an otherwise empty environment.
pub fn command(data_dir: &Path, settings: &[(&str, &str)]) -> Command {
    let mut command = Command::new(built("chat-standalone"));
    command
        .env_clear()
        .env("CHAT_LISTEN", "127.0.0.1:0")
        .env("CHAT_ADMIN_LISTEN", "127.0.0.1:0")
        .env("CHAT_DATA_DIR", data_dir)
        // Access log lines would be most of what a test under load writes to the disk.
        .env("CHAT_LOG", "info,tantivy=warn,chat::access=off")
        .envs(settings.iter().copied())
        .stdin(Stdio::null());
    command
}

fn spawn(command: Command, log: PathBuf) -> Program {
    let (process, stdout) = Process::spawn(command, &log);
    let mut banner = Vec::new();
    for line in BufReader::new(stdout).lines() {
        let line = line.expect("the banner is text");
        let is_last = line.starts_with("Ctrl-C");
        banner.push(line);
        if is_last {
            break;
        }
    }
    let address = |title: &str| {
        let url = banner.iter().find_map(|line| {
            line.trim()
                .strip_prefix(title)?
                .trim()
                .strip_prefix("http://")
        });
        let host = url.and_then(|url| url.split('/').next());
        host.map(|host| format!("http://{host}"))
    };
    let (Some(api), Some(admin)) = (address("API"), address("Health")) else {
        panic!(
            "chat-standalone did not start: {banner:?}\n{}",
            process.log()
        );
    };
    let addresses = Addresses {
        apis: vec![api],
        admins: vec![admin],
        admin_key: None,
        queues: None,
    };
    Program {
        process,
        addresses,
        banner: banner.join("\n"),
    }
}
