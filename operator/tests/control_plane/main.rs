//! Tests of the operator on a real API server without nodes: `make test-control-plane`.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod applications;
mod bench;
mod chart;
mod control_plane;
mod definition;
mod drift;
mod durability;
mod embedded_operator;
mod fake_kubelet;
mod faults;
mod fixtures;
mod idle;
mod install;
mod interceptor;
mod kill;
mod kinds;
#[expect(dead_code, reason = "`make bench` uses the rest")]
#[path = "../../../tests/bench/machine.rs"]
mod machine;
mod mutate;
mod namespace;
mod operator_process;
mod random;
mod rights;
mod rollout;
mod rules;
mod scale;
mod stale_reads;
mod state;
