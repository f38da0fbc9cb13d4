//! What an error of the driver means, and what the user can do about it.

use ::redis::{ErrorKind, RedisError, ServerErrorKind};
use std::collections::BTreeSet;
use std::fmt::Display;

/// Whether the connection or the node is unusable. Any other error comes from a working node.
pub(super) fn is_unusable(error: &RedisError) -> bool {
    error.is_io_error()
        || matches!(
            error.kind(),
            ErrorKind::Parse
                | ErrorKind::AuthenticationFailed
                | ErrorKind::Server(
                    ServerErrorKind::ReadOnly
                        | ServerErrorKind::MasterDown
                        | ServerErrorKind::BusyLoading
                        | ServerErrorKind::ClusterDown
                )
        )
}

pub(super) fn is_login_refused(error: &RedisError) -> bool {
    error.kind() == ErrorKind::AuthenticationFailed
        || matches!(error.code(), Some("NOAUTH" | "WRONGPASS"))
}

/// The node, its error, and what to do.
pub(super) fn describe(node: impl Display, error: &RedisError) -> String {
    format!("{node}: {error}; {}", advice(error))
}

/// One line with the errors of some nodes. A node that is down must not hide that another one
/// refuses the password.
pub(super) fn summarize(errors: BTreeSet<String>) -> String {
    let some: Vec<_> = errors.into_iter().take(3).collect();
    some.join(". ")
}

/// `chat-operator` finds the reason of a condition by words such as "certificate", so the advice
/// contains them only if they apply.
fn advice(error: &RedisError) -> &'static str {
    let mentions = |words| error.to_string().contains(words);
    match (error.kind(), error.code()) {
        _ if is_login_refused(error) => "check the user and the password in CHAT_REDIS_URL",
        (_, Some("OOM")) => "its memory is full; raise its maxmemory",
        (_, Some("MISCONF")) => "it cannot write to its disk; check the free space",
        (ErrorKind::Server(ServerErrorKind::NoPerm), _) => {
            "check the permissions of this user in the ACL of the server"
        }
        (ErrorKind::Server(ServerErrorKind::ReadOnly | ServerErrorKind::MasterDown), _) => {
            "it is a replica; unless a failover is in progress, CHAT_REDIS_URL must name the primary"
        }
        (ErrorKind::Server(ServerErrorKind::BusyLoading), _) => {
            "it is still starting; wait until it is ready"
        }
        (ErrorKind::Server(ServerErrorKind::ClusterDown), _) => {
            "check that each slot of the cluster has a primary that the other nodes can reach"
        }
        (
            ErrorKind::Server(
                ServerErrorKind::Moved | ServerErrorKind::Ask | ServerErrorKind::TryAgain,
            ),
            _,
        ) => {
            "a slot is moving to another node; if that does not end, run redis-cli --cluster check"
        }
        (ErrorKind::Server(ServerErrorKind::CrossSlot), _) => {
            "it has shards, but does not report cluster mode; enable its cluster API, or use a single shard"
        }
        _ if mentions("switch database") => "remove the number of the database from CHAT_REDIS_URL",
        _ if mentions("certificate") => {
            "its certificate must be valid for this address, and from a trusted authority (CHAT_REDIS_CA_FILE)"
        }
        _ => {
            "check that the server runs, and that CHAT_REDIS_URL has the right scheme, host and port"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A replica answers `MASTERDOWN` if it cannot reach its primary and has
    /// `replica-serve-stale-data no`.
    #[test]
    fn after_a_failover_the_connection_to_the_old_primary_is_replaced() {
        for kind in [ServerErrorKind::ReadOnly, ServerErrorKind::MasterDown] {
            let error = RedisError::from((ErrorKind::Server(kind), "refused"));
            assert!(is_unusable(&error), "{error}");
            assert!(advice(&error).contains("must name the primary"), "{error}");
        }
    }

    #[test]
    fn the_advice_for_an_unreachable_server_does_not_blame_its_certificate() {
        let error = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        assert!(!advice(&error.into()).contains("certificate"));
    }
}
