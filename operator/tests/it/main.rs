//! Tests of the operator that need no cluster.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod children;
mod definition;
mod environment;
mod files;
mod invalid;
mod mutated;
mod other_operators;
mod program;
mod rights;
mod samples;
mod sources;
