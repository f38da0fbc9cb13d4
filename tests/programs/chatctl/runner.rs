//! Runs `chatctl` with arguments and input, and captures its output.

use serde_json::Value;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;
use testkit::addresses::Addresses;
use testkit::process::{CommandOutput, built};
use testkit::program::Program;

/// A server on fresh data, and a directory for files.
pub(crate) struct Server {
    pub(crate) program: Program,
    pub(crate) files: TempDir,
}

impl Server {
    pub(crate) async fn start() -> Self {
        let files = tempfile::tempdir().unwrap();
        let program = Program::start(&files.path().join("data")).await;
        Self { program, files }
    }

    /// Starts a new server on the same data, after the old one was killed.
    pub(crate) async fn restart(&mut self, settings: &[(&str, &str)]) {
        self.program = Program::start_with(&self.files.path().join("data"), settings).await;
    }

    /// Creates an application, and returns a `Chatctl` that uses it.
    pub(crate) fn application(&self, name: &str) -> Chatctl {
        let created = Chatctl::of(&self.program.addresses).json(&["app", "create", name]);
        let token = created["token"].as_str().unwrap().to_owned();
        Chatctl {
            token: Some(token),
            ..Chatctl::of(&self.program.addresses)
        }
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        std::fs::write(&path, content).unwrap();
        path.into_os_string().into_string().unwrap()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }
}

/// `chatctl` with its settings.
#[derive(Clone)]
pub(crate) struct Chatctl {
    pub(crate) url: String,
    pub(crate) token: Option<String>,
    pub(crate) key: Option<String>,
}

impl Chatctl {
    pub(crate) fn of(addresses: &Addresses) -> Self {
        Self {
            url: addresses.apis[0].clone(),
            token: None,
            key: None,
        }
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(built("chatctl"));
        command
            .env_clear()
            .env("CHATCTL_URL", &self.url)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        if let Some(token) = &self.token {
            command.env("CHATCTL_TOKEN", token);
        }
        if let Some(key) = &self.key {
            command.env("CHATCTL_KEY", key);
        }
        command
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> CommandOutput {
        wait(self.command(arguments).spawn().unwrap())
    }

    pub(crate) fn run_with_input(&self, arguments: &[&str], input: &[u8]) -> CommandOutput {
        let mut child = self
            .command(arguments)
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(input).unwrap();
        wait(child)
    }

    /// Runs a command that must succeed, and returns its standard output.
    #[track_caller]
    pub(crate) fn run_ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert_eq!(output.code, Some(0), "{arguments:?}: {output:?}");
        output.stdout
    }

    /// Like `run_ok`, but with `--json`. Returns one value for each line.
    #[track_caller]
    pub(crate) fn json_lines(&self, arguments: &[&str]) -> Vec<Value> {
        let stdout = self.run_ok(&[arguments, &["--json"]].concat());
        stdout
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    #[track_caller]
    pub(crate) fn json(&self, arguments: &[&str]) -> Value {
        let mut lines = self.json_lines(arguments);
        assert_eq!(lines.len(), 1, "{arguments:?}");
        lines.remove(0)
    }

    /// The contents of all messages of a chat, in the order of their numbers.
    #[track_caller]
    pub(crate) fn contents(&self, chat: u64) -> Vec<String> {
        let messages = self.json_lines(&["list", "--all", "--chat", &chat.to_string()]);
        messages
            .iter()
            .map(|message| message["content"].as_str().unwrap().to_owned())
            .collect()
    }
}

pub(crate) fn wait(child: Child) -> CommandOutput {
    child.wait_with_output().unwrap().into()
}
