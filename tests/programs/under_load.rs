//! `chat-standalone` is killed or stopped, and started again, while sixteen clients use it.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use testkit::checker::Operation;
use testkit::client::Client;
use testkit::program::{Program, command};
use testkit::seed::Seed;
pub(crate) use testkit::writers::{CLIENTS, PAUSE, Size, Writers, judge, summary};

/// A kill leaves up to one block of numbers unused in each chat. The blocks are small, because each
/// unused number is read at the end.
const SETTINGS: [(&str, &str); 1] = [("CHAT_NUMBER_BLOCK", "64")];

/// `chat-standalone`, with clients that use it.
pub(crate) struct StandaloneUnderLoad {
    data: PathBuf,
    pub(crate) program: Program,
    client: Client,
    pub(crate) writers: Writers,
}

impl StandaloneUnderLoad {
    pub(crate) async fn start(data: &Path, seed: Seed, size: Size) -> Self {
        let program = Program::start_with(data, &SETTINGS).await;
        let client = Client::new(&program.addresses).await;
        Self {
            data: data.to_owned(),
            program,
            writers: Writers::start(&client, seed, size).await,
            client,
        }
    }

    /// Returns once this many creates were accepted in total.
    pub(crate) async fn wait_for_creates(&self, creates: u64) {
        self.writers.wait_for_creates(creates).await;
    }

    /// Kills the program with `kill -9`, while requests are in flight.
    pub(crate) fn kill(&mut self) {
        self.program.kill();
        self.writers.set_client(None);
    }

    /// Starts the program and kills it after this time, no matter how far its start has come.
    pub(crate) async fn start_and_kill(&self, after: Duration) {
        let mut command = command(&self.data, &SETTINGS);
        let output = command.stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = output.spawn().expect("the program can be started");
        tokio::time::sleep(after).await;
        child.kill().expect("a child can be killed");
        child.wait().expect("a child can be waited for");
    }

    /// Sends SIGTERM while requests are in flight. Panics unless the program ends in time and with
    /// status 0.
    pub(crate) async fn stop(&mut self) {
        self.program.terminate();
        let (status, took) = self.program.ended().await;
        self.writers.set_client(None);
        assert!(
            status.success(),
            "{status} after {took:?}\n{}",
            self.program.log()
        );
    }

    /// Starts the program after `kill` or `stop`. Clients wait until `resume_clients` is called.
    pub(crate) async fn start_again(&mut self) {
        self.program = Program::start_with(&self.data, &SETTINGS).await;
        self.client = self.client.at(&self.program.addresses);
    }

    pub(crate) fn resume_clients(&self) {
        self.writers.set_client(Some(self.client.clone()));
    }

    /// Waits for the clients to be done. Returns the running program, a client for it, and the
    /// recorded history.
    pub(crate) async fn finish(self) -> (Program, Client, Vec<Operation>) {
        let history = self.writers.finish().await;
        (self.program, self.client, history)
    }
}
