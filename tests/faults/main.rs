//! `make faults`: replicated servers fail in many ways while clients use a cluster. docs/faults.md
//! describes the faults and the table.
//!
//! A campaign is a series of rounds. Each round is a process with a network and a system of its
//! own, and causes one fault after the other. At its end, the checker verifies what clients saw.

mod applications;
mod campaign;
mod check;
mod clients;
mod mysql;
mod network;
mod probe;
mod rabbitmq;
mod redis;
mod results;
mod round;
mod schedule;
mod settings;
mod system;

use settings::Settings;

#[test]
#[ignore = "takes MINUTES: make faults"]
fn campaign() {
    campaign::run(&Settings::of_this_run());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "`campaign` starts it in a network namespace"]
async fn round() {
    round::run(&Settings::of_this_run()).await;
}

/// Prints a line with the time in UTC, which the logs of all processes have, too.
#[expect(
    clippy::print_stdout,
    reason = "people read how far a long test has come"
)]
fn note(text: &str) {
    let seconds = model::clock::now().get() / 1_000;
    let (hour, minute, second) = (seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60);
    println!("{hour:02}:{minute:02}:{second:02} {text}");
}
