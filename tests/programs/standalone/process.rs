//! Starts `chat-standalone` for a test, and sends requests and signals to it.

use crate::standalone::http::{Response, get, post};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};
use testkit::process::built;

pub(crate) const KEY: &str = "the-key-of-the-administrator";

/// A command that runs `chat-standalone` with no settings but these, and with free ports.
pub(crate) fn command(data_dir: &Path, settings: &[(&str, &str)]) -> Command {
    let mut command = Command::new(built("chat-standalone"));
    command
        .env_clear()
        .env("CHAT_LISTEN", "127.0.0.1:0")
        .env("CHAT_ADMIN_LISTEN", "127.0.0.1:0")
        .env("CHAT_DATA_DIR", data_dir)
        .envs(settings.iter().copied())
        .stdin(Stdio::null());
    command
}

/// Runs the command to its end. Returns its exit code, standard output and standard error.
pub(crate) fn output(mut command: Command) -> (Option<i32>, String, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (status.code(), text(stdout), text(stderr))
}

/// A running `chat-standalone`, killed when dropped.
pub(crate) struct ChatProcess {
    child: Child,
    log: PathBuf,
    key: Option<&'static str>,
    pub(crate) banner: String,
    pub(crate) api: SocketAddr,
    pub(crate) admin: SocketAddr,
}

impl ChatProcess {
    pub(crate) fn start(data_dir: &Path) -> Self {
        Self::spawn(command(data_dir, &[]), data_dir, None)
    }

    pub(crate) fn start_with_keys(data_dir: &Path, settings: &[(&str, &str)]) -> Self {
        let mut command = command(data_dir, settings);
        command
            .env("CHAT_AUTH_MODE", "keys")
            .env("CHAT_ADMIN_KEY", KEY);
        Self::spawn(command, data_dir, Some(KEY))
    }

    /// Returns once the banner is printed.
    pub(crate) fn spawn(mut command: Command, data_dir: &Path, key: Option<&'static str>) -> Self {
        let log = data_dir.with_extension("log");
        let to_log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(&log)
            .unwrap();
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(to_log)
            .spawn()
            .unwrap();
        let mut banner = String::new();
        for line in BufReader::new(child.stdout.take().unwrap()).lines() {
            banner += &(line.unwrap() + "\n");
            if banner.ends_with("Ctrl-C stops it.\n") {
                break;
            }
        }
        let address = |title: &str| {
            let line = banner
                .lines()
                .find_map(|line| line.trim().strip_prefix(title));
            let url = line
                .unwrap_or_else(|| panic!("no {title} in:\n{banner}"))
                .trim();
            url.trim_start_matches("http://")
                .split('/')
                .next()
                .unwrap()
                .parse()
                .unwrap()
        };
        let (api, admin) = (address("API"), address("Health"));
        Self {
            child,
            log,
            key,
            banner,
            api,
            admin,
        }
    }

    pub(crate) fn get(&self, path: &str) -> Response {
        get(self.api, path, self.key).unwrap()
    }

    pub(crate) fn post(&self, path: &str, body: &str) -> Response {
        let response = post(self.api, path, self.key, body).unwrap();
        assert!(
            (200..300).contains(&response.status),
            "{path}: {}",
            response.body
        );
        response
    }

    /// Creates an application with one chat, and returns the path of the chat's messages.
    pub(crate) fn create_chat(&self) -> String {
        let token = self
            .post("/applications", r#"{"name":"a"}"#)
            .field("token")
            .to_owned();
        assert_eq!(
            self.post(&format!("/applications/{token}/chats"), "{}")
                .field("number"),
            "1"
        );
        format!("/applications/{token}/chats/1/messages")
    }

    /// Sends a message, and returns its number.
    pub(crate) fn send(&self, messages: &str, content: &str) -> u64 {
        self.try_send(messages, content)
            .expect("the message is accepted")
    }

    /// `None` if the server no longer answers, or refuses the message.
    pub(crate) fn try_send(&self, messages: &str, content: &str) -> Option<u64> {
        let body = format!(r#"{{"content":"{content}"}}"#);
        let response = post(self.api, messages, self.key, &body).ok()?;
        (response.status == 201).then(|| response.field("number").parse().unwrap())
    }

    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    pub(crate) fn signal(&self, name: &str) {
        let kill = format!("kill -s {name} {}", self.child.id());
        assert!(
            Command::new("sh")
                .args(["-c", &kill])
                .status()
                .unwrap()
                .success()
        );
    }

    /// Waits until the process exits. Returns its exit status and how long that took.
    pub(crate) fn wait_for_exit(mut self) -> (ExitStatus, Duration) {
        let start = Instant::now();
        (self.child.wait().unwrap(), start.elapsed())
    }

    /// Sends SIGTERM, and checks that the process exits cleanly and in time.
    pub(crate) fn stop(self) {
        self.signal("TERM");
        let log = self.log.clone();
        let (status, duration) = self.wait_for_exit();
        assert!(
            status.success(),
            "{status}\n{}",
            std::fs::read_to_string(log).unwrap()
        );
        assert!(duration < Duration::from_secs(10), "it took {duration:?}");
    }
}

impl Drop for ChatProcess {
    fn drop(&mut self) {
        // In most tests the process has already exited, so these calls do nothing.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}
