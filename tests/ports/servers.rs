//! Conformance tests on real servers, whose addresses come from `testkit::servers`, and tests of
//! what happens when these servers fail.

mod elasticsearch;
mod mysql;
mod rabbitmq;
mod redis;
