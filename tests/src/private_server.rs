//! A real server for one test, which may kill, suspend, wipe and restart it at the same addresses.
//!
//! `tests/scripts/offline/serve` starts it. Its ports stay reserved while it is down.

use super::skip::require_success;
use crate::servers;
use crate::skip::OFFLINE;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use tempfile::TempDir;

/// The group id of the next server. No account has these.
static NEXT_GROUP: AtomicU32 = AtomicU32::new(61_000);

/// Killed when dropped, and when the thread that started it ends.
pub struct PrivateServer {
    service: &'static str,
    arguments: Vec<String>,
    dir: TempDir,
    group: u32,
    process: Option<Child>,
}

impl PrivateServer {
    /// Starts a server of the same kind as the shared one whose address is in the environment
    /// variable `name`. Prints `SKIPPED` and returns `None` if tests have no servers, or if `serve`
    /// does not work here.
    pub async fn start(name: &str) -> Option<Self> {
        Self::start_with(name, &[]).await
    }

    /// The same with additional arguments for the server's command line.
    pub async fn start_with(name: &str, arguments: &[&str]) -> Option<Self> {
        let service = match name {
            servers::MYSQL => "mysql",
            servers::MARIADB => "mariadb",
            servers::REDIS => "redis",
            servers::RABBITMQ => "rabbitmq",
            servers::ELASTICSEARCH => "elasticsearch",
            _ => panic!("{name} is not the address of a server"),
        };
        Self::start_service(service, name, arguments).await
    }

    /// The same with a service of `serve` that can replace this kind of server, such as `galera`.
    pub async fn start_service(
        service: &'static str,
        name: &str,
        arguments: &[&str],
    ) -> Option<Self> {
        let mut is_possible = Command::new(format!("{OFFLINE}/is-possible"));
        if !require_success("root, to start and kill servers", &mut is_possible) {
            return None;
        }
        servers::address(name)?;
        let mut server = Self {
            service,
            arguments: arguments.iter().map(|&word| word.to_owned()).collect(),
            dir: tempfile::tempdir().expect("a directory"),
            group: NEXT_GROUP.fetch_add(1, Ordering::Relaxed),
            process: None,
        };
        server.start_again().await;
        Some(server)
    }

    /// Starts the server with the data on its disk. Returns once it answers.
    pub async fn start_again(&mut self) {
        let process = Command::new(format!("{OFFLINE}/serve"))
            .arg(self.service)
            .arg(self.dir.path())
            .args(&self.arguments)
            .env("END_WITH_PARENT", "1")
            .gid(self.group)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .expect("the server is started");
        let mut wait = Command::new(format!("{OFFLINE}/await"));
        wait.arg(self.dir.path()).arg(process.id().to_string());
        self.process = Some(process);
        let answered = tokio::task::spawn_blocking(move || wait.status()).await;
        let answered = answered.expect("no panic").expect("`await` runs");
        assert!(answered.success(), "{} does not answer", self.service);
    }

    /// The address that the environment variable `name` has for shared servers.
    pub fn address(&self, name: &str) -> String {
        let addresses = std::fs::read_to_string(self.dir.path().join("addresses"));
        let addresses = addresses.expect("the server has started");
        let mut pairs = addresses.lines().filter_map(|line| line.split_once('='));
        let address = pairs.find(|(other, _)| *other == name);
        address.expect("the server has this address").1.to_owned()
    }

    /// The directory with the server's files. Its data are in `data`.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// False after `kill`. A suspended server is running.
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Kills the server without a clean shutdown.
    pub fn kill(&mut self) {
        let mut process = self.process.take().expect("the server runs");
        process.kill().expect("a child can be killed");
        process.wait().expect("a child can be waited for");
    }

    /// The group id of the server's processes, by which a firewall can recognize their packets.
    pub fn group(&self) -> u32 {
        self.group
    }

    /// Suspends the server until `resume`: it accepts connections, but does not answer.
    pub fn pause(&self) {
        self.signal("-STOP");
    }

    pub fn resume(&self) {
        self.signal("-CONT");
    }

    fn signal(&self, signal: &str) {
        let pid = self.process.as_ref().expect("the server runs").id();
        // The program `kill` is not installed everywhere; that of the shell is.
        let kill = format!("kill {signal} {pid}");
        let sent = Command::new("sh").args(["-c", &kill]).status();
        assert!(sent.expect("kill runs").success());
    }

    /// Deletes the server's data, after `kill`: it starts empty the next time.
    pub fn delete_data(&self) {
        std::fs::remove_dir_all(self.dir.path().join("data")).expect("the data can be deleted");
    }

    /// Runs a client program from the server's packages, such as `rabbitmqctl`.
    pub fn client(&self, command: &[&str]) {
        let done = Command::new(format!("{OFFLINE}/client"))
            .arg(self.service)
            .arg(self.dir.path())
            .args(command)
            .stdout(Stdio::null())
            .status();
        assert!(done.expect("the client runs").success());
    }
}

impl Drop for PrivateServer {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // It may have ended by itself.
            process.kill().ok();
            process.wait().ok();
        }
    }
}
