//! Sends a request to the primary of its key, and follows redirects.
//!
//! The driver's client for clusters is not used. It repeats any command after a lost connection,
//! which `install.lua` does not allow. It also holds back the calls to all nodes while it waits for
//! one that hangs, and cannot load a script while any node is down.

use super::PART;
use super::connection::Request;
use super::errors::{describe, is_unusable};
use super::primaries::Primaries;
use super::topology::{Topology, redirect_address};
use super::url::Address;
use ::redis::{ErrorKind, FromRedisValue, RedisError, ServerErrorKind};
use model::error::{Error, Result};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// With `PAUSE`, a request waits about a second for a slot that is moving.
const MAX_ATTEMPTS: u32 = 50;
/// The pause before each attempt after the second.
const PAUSE: Duration = Duration::from_millis(20);

/// Whether a request may be sent again if it may have taken effect already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repeat {
    Once,
    Never,
}

/// What follows an attempt that has failed.
#[derive(Debug, PartialEq, Eq)]
enum Next {
    /// The request has not run, and belongs to this node.
    Moved(Address),
    /// The request has not run, and its keys are on this node already.
    Ask(Address),
    /// The request has not run, because only some of its keys have moved yet.
    TryAgain,
    /// The node was lost or demoted. The request may have run.
    Repeat,
    Fail,
}

/// All keys of the request must have the hash tag of `key`, unless Redis has no shards.
pub(super) async fn send<T: FromRedisValue>(
    primaries: &Arc<Primaries>,
    key: &str,
    mut request: Request<'_>,
    mut repeat: Repeat,
) -> Result<T> {
    let mut redirect = None;
    let mut attempts = 0;
    loop {
        let topology = primaries.topology().await?;
        let node = match redirect {
            Some(address) => primaries.connection(&address),
            None => topology.primary_of(key).clone(),
        };
        let error = match node.send(request).await {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        attempts += 1;
        let is_outdated = is_outdated(&topology, &error);
        if is_outdated {
            primaries.discover_soon();
        }
        (redirect, request.is_asking) = match next(&error, &node.address.0, repeat) {
            Next::Moved(address) if attempts < MAX_ATTEMPTS => (Some(address), false),
            Next::Ask(address) if attempts < MAX_ATTEMPTS => (Some(address), true),
            Next::TryAgain if attempts < MAX_ATTEMPTS => (None, false),
            Next::Repeat => {
                repeat = Repeat::Never;
                if is_outdated {
                    primaries.discover().await;
                }
                (None, false)
            }
            _ => return Err(Error::unavailable(PART, describe(&node, &error))),
        };
        if attempts > 1 {
            sleep(PAUSE).await;
        }
    }
}

/// `asked` is the host of the node that has failed.
fn next(error: &RedisError, asked: &str, repeat: Repeat) -> Next {
    let redirect = error.redirect_node();
    let redirect = redirect.and_then(|(address, _)| redirect_address(address, asked));
    let is_demoted = error.kind() == ErrorKind::Server(ServerErrorKind::ReadOnly);
    match (error.kind(), redirect) {
        (ErrorKind::Server(ServerErrorKind::Moved), Some(address)) => Next::Moved(address),
        (ErrorKind::Server(ServerErrorKind::Ask), Some(address)) => Next::Ask(address),
        (ErrorKind::Server(ServerErrorKind::TryAgain), _) => Next::TryAgain,
        _ if repeat == Repeat::Once && (is_demoted || error.is_connection_dropped()) => {
            Next::Repeat
        }
        _ => Next::Fail,
    }
}

/// Whether the error suggests that the primaries are other nodes now.
fn is_outdated(topology: &Topology, error: &RedisError) -> bool {
    match error.kind() {
        ErrorKind::Server(
            ServerErrorKind::Moved | ServerErrorKind::CrossSlot | ServerErrorKind::ClusterDown,
        ) => true,
        _ => is_unusable(error) && !matches!(topology, Topology::Single(_)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    fn answer(line: &str) -> RedisError {
        let value = ::redis::parse_redis_value(format!("-{line}\r\n").as_bytes());
        value.and_then(::redis::Value::extract_error).unwrap_err()
    }

    #[test]
    fn a_request_that_may_not_be_repeated_is_sent_again_only_if_it_has_not_run() {
        let other = || ("b".to_owned(), 1);
        let lost = || io::Error::from(io::ErrorKind::ConnectionReset).into();
        let late = || io::Error::from(io::ErrorKind::TimedOut).into();
        for (error, repeat, expected) in [
            (answer("MOVED 7 b:1"), Repeat::Never, Next::Moved(other())),
            (answer("ASK 7 b:1"), Repeat::Never, Next::Ask(other())),
            (answer("TRYAGAIN rehashing"), Repeat::Never, Next::TryAgain),
            (lost(), Repeat::Never, Next::Fail),
            (late(), Repeat::Never, Next::Fail),
            (lost(), Repeat::Once, Next::Repeat),
            (answer("READONLY replica"), Repeat::Once, Next::Repeat),
            (late(), Repeat::Once, Next::Fail),
        ] {
            assert_eq!(next(&error, "a", repeat), expected, "{error}");
        }
    }
}
