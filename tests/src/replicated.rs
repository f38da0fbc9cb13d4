//! Replicated servers for one test, made of `PrivateServer`s.
//!
//! Each type gives the URL for the programs, its nodes, and the node that leads now. It also brings
//! a node back into the group after a fault.

pub mod mysql;
pub mod rabbitmq;
pub mod redis;
