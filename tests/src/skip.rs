//! Skips a test that needs something that this machine does not have: a server, a program, or root.
//!
//! With `FAIL_ON_SKIP=1`, as in CI, the test fails instead. `make test` ends with a summary of all
//! skips (`tests/scripts/skips`). Call these functions on the thread of the test, whose name
//! identifies the test.

use std::env;
use std::fs::OpenOptions;
use std::io::Write;
use std::process::{Command, Stdio};

/// The scripts that install programs and start servers without Docker.
pub(crate) const OFFLINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/offline");

/// Records that this test is skipped; the caller then returns. `need` completes the sentence "3
/// tests need", and `why` has the details.
#[expect(
    clippy::disallowed_methods,
    clippy::print_stderr,
    reason = "only tests call this, and these variables are no settings"
)]
pub fn skip(need: &str, why: &str) {
    let must_run = env::var_os("FAIL_ON_SKIP").is_some_and(|word| !word.is_empty());
    assert!(
        !must_run,
        "FAIL_ON_SKIP is set, and this test needs {need}: {why}"
    );
    eprintln!("SKIPPED: this test needs {need}: {why}");
    let Some(log) = env::var_os("SKIP_LOG") else {
        return;
    };
    let thread = std::thread::current();
    let test = thread.name().unwrap_or_default();
    // One write, so that the lines of concurrent tests do not mix.
    let line = format!("{need}\t{} {test}\n", std::process::id());
    let file = OpenOptions::new().append(true).open(log);
    let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
    written.expect("the file in SKIP_LOG can be written");
}

/// Whether these programs are installed. Each is `COMMAND:DEBIAN-PACKAGE`. As root on Debian,
/// missing ones are installed first. If one is still missing, the test is skipped.
#[must_use]
pub fn require_programs(programs: &[&str]) -> bool {
    let commands = programs.iter().filter_map(|pair| pair.split(':').next());
    let need = commands.collect::<Vec<_>>().join(" and ");
    let mut install = Command::new(format!("{OFFLINE}/install-missing"));
    require_success(&need, install.args(programs))
}

/// Whether `command`, which checks or downloads what the test needs, succeeds. If not, the test is
/// skipped.
#[must_use]
pub fn require_success(need: &str, command: &mut Command) -> bool {
    let why = match command.stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return true,
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => format!("cannot run {}: {error}", command.get_program().display()),
    };
    skip(need, &why);
    false
}
