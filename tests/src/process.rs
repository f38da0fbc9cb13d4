//! Runs a program of this project as a child process: finds, starts, stops, pauses or kills it.
//!
//! The programs must be in the directory of the test or program that starts them
//! (`target/<profile>`), or above it. `make programs` builds them. `E2E_PROGRAMS` names another
//! directory, for example that of release builds.

use crate::eventually::eventually;
use serde_json::Value;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};

/// How long a process may take to stop after SIGTERM.
pub const STOP_DEADLINE: Duration = Duration::from_secs(10);
/// How long a process may take to start on a busy machine.
const LISTEN_DEADLINE: Duration = Duration::from_secs(60);

/// Killed when dropped.
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Appends standard error to `log`, and returns standard output to the caller.
    pub fn spawn(mut command: Command, log: &Path) -> (Self, ChildStdout) {
        let to_log = File::options().create(true).append(true).open(log);
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(to_log.expect("the log can be opened"))
            .spawn()
            .expect("the program can be started");
        let stdout = child.stdout.take().expect("standard output is piped");
        let log = log.to_owned();
        (Self { child, log }, stdout)
    }

    /// The process id (PID).
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Kills the process with SIGKILL, and returns once it has ended.
    pub fn kill(&mut self) {
        self.child.kill().expect("a child can be killed");
        self.child.wait().expect("a child can be waited for");
    }

    /// Sends SIGTERM, which asks the process to stop.
    pub fn terminate(&self) {
        self.signal("TERM");
    }

    /// Suspends the process with SIGSTOP. It keeps its connections.
    pub fn pause(&self) {
        self.signal("STOP");
    }

    /// Resumes the process with SIGCONT, after `pause`.
    pub fn resume(&self) {
        self.signal("CONT");
    }

    /// Sends a signal, such as `INT`.
    pub fn signal(&self, name: &str) {
        let kill = format!("kill -s {name} {}", self.child.id());
        let status = Command::new("sh").args(["-c", &kill]).status();
        assert!(status.is_ok_and(|status| status.success()), "{kill}");
    }

    /// Waits until the process has logged the address at which it listens in this JSON field.
    /// Returns the URL.
    pub async fn url(&self, field: &str) -> String {
        let url = async || {
            let log = self.log();
            let mut lines = log
                .lines()
                .filter_map(|line| serde_json::from_str::<Value>(line).ok());
            // Some programs first log the port that they were given, which is 0.
            let is_address = |address: &&str| !address.ends_with(":0");
            let address =
                lines.find_map(|line| line[field].as_str().filter(is_address).map(str::to_owned));
            address
                .map(|address| format!("http://{address}"))
                .ok_or(log)
        };
        let url = eventually(LISTEN_DEADLINE, url, Result::is_ok).await;
        url.expect("`eventually` returns an address")
    }

    /// `None` while the process runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("a child can be waited for")
    }

    /// Waits for the process to end. Returns its status and how long that took. Panics after
    /// `timeout`.
    pub async fn ended(&mut self, timeout: Duration) -> (ExitStatus, Duration) {
        let start = Instant::now();
        loop {
            if let Some(status) = self.status() {
                return (status, start.elapsed());
            }
            assert!(
                start.elapsed() < timeout,
                "the process did not end within {timeout:?}\n{}",
                self.log()
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Sends SIGTERM. Panics unless the process ends within this time and with status 0.
    pub async fn stop(&mut self, timeout: Duration) {
        self.terminate();
        let (status, _) = self.ended(timeout).await;
        assert!(status.success(), "{status}\n{}", self.log());
    }

    /// Everything written to standard error by all runs that share this log, without a line that is
    /// being written.
    pub fn log(&self) -> String {
        let log = std::fs::read(&self.log).unwrap_or_default();
        let end = log.iter().rposition(|byte| *byte == b'\n');
        String::from_utf8_lossy(&log[..end.map_or(0, |end| end + 1)]).into_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // In most tests the process has already ended, so errors are ignored.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// The exit code and the output of a process that has ended.
#[derive(Debug)]
pub struct CommandOutput {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl From<Output> for CommandOutput {
    fn from(output: Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).expect("the output is text");
        Self {
            code: output.status.code(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }
}

impl CommandOutput {
    /// Panics on another exit code.
    #[track_caller]
    pub fn expect(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{}\n{}", self.stdout, self.stderr);
        self
    }

    /// Panics unless standard error contains this text.
    #[track_caller]
    pub fn expect_error(self, part: &str) -> Self {
        assert!(self.stderr.contains(part), "{part:?} is not in {self:?}");
        self
    }
}

/// Runs a command to its end, while the other tasks of the test go on.
pub async fn run(mut command: Command) -> CommandOutput {
    let output = tokio::task::spawn_blocking(move || command.output()).await;
    let output = output.expect("running a program does not panic");
    output.expect("the program can be started").into()
}

/// The path of a program that was built before.
#[expect(
    clippy::disallowed_methods,
    reason = "only tests call this, and this variable is no setting"
)]
pub fn built(program: &str) -> PathBuf {
    if let Some(dir) = std::env::var_os("E2E_PROGRAMS") {
        return Path::new(&dir).join(program);
    }
    let current = std::env::current_exe().expect("the path of the current program is known");
    // target/<profile>/deps/<test>, target/<profile>/<program>
    let mut directories = current.ancestors().skip(1).take(2);
    let found = directories.find_map(|dir| Some(dir.join(program)).filter(|path| path.exists()));
    found.unwrap_or_else(|| {
        panic!(
            "{program} does not exist beside {}: run `make programs`",
            current.display()
        )
    })
}
