//! Exhaustive models of the protocols: they explore every interleaving of a small system, breadth
//! first.
//!
//! Each model describes a protocol and has switches, each of which breaks one rule of the protocol.
//! The correct protocol must have no violation. With any one rule broken there must be a violation,
//! which shows that the model detects it and that the rule is needed. The bounds are chosen so that
//! all models together run in about a minute unoptimised.

mod command_order;
mod explore;
mod fenced_numbers;
mod journal;
mod message_flow;
