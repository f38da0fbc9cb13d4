//! What an error of MySQL or MariaDB means, by its number
//! (<https://dev.mysql.com/doc/mysql-errors/9.0/en/server-error-reference.html>,
//! <https://mariadb.com/kb/en/mariadb-error-code-reference/>).

use model::endpoint::{CHECK_ADDRESS, CHECK_DATABASE, RUN_MIGRATE};
use model::error::Error;
use sqlx::mysql::MySqlDatabaseError;
use std::io;

/// The end of the error of a server that accepts no writes.
pub(super) const READ_ONLY: &str = "it is read-only; check that the address is that of the primary";

/// What an error number means for the caller.
enum Meaning {
    /// Another transaction wrote the same key or row.
    Conflict,
    /// Another transaction holds a lock.
    Busy,
    /// The database can never store this value, so a retry is pointless.
    Refused,
    /// The server is unavailable or rejects this program; the text says what to check.
    Unavailable(&'static str),
    Unknown,
}

pub(super) fn number(error: &sqlx::Error) -> Option<u16> {
    let cause = error.as_database_error()?;
    let cause = cause.try_downcast_ref::<MySqlDatabaseError>()?;
    Some(cause.number())
}

fn meaning(number: u16) -> Meaning {
    use Meaning::{Busy, Conflict, Refused, Unavailable, Unknown};
    match number {
        // Duplicate keys; a row that changed since the snapshot was taken.
        1022 | 1062 | 1169 | 1586 | 1859 | 1020 => Conflict,
        // Lock wait timeout, deadlock, or a row that is locked under NOWAIT.
        1205 | 1213 | 3572 => Busy,
        // Group Replication has rolled back a transaction that conflicts with one of another node.
        // Galera reports that as a deadlock.
        3101 => Busy,
        // NULL in a NOT NULL column, no default, or a value that is out of range, truncated, of the
        // wrong type or character set, too long, too large for a packet or row, or refused by a
        // CHECK.
        1048 | 1118 | 1139 | 1153 | 1264 | 1265 | 1292 | 1300 | 1364 | 1366 | 1406 | 1690
        | 3819 | 3988 | 4025 => Refused,
        1040 | 1203 | 1226 | 1135 => {
            Unavailable("too many connections; check max_connections and the number of programs")
        }
        1461 => Unavailable("too many prepared statements; raise max_prepared_stmt_count"),
        1045 | 1698 | 1130 | 1129 | 1251 | 2059 => Unavailable(
            "check the user, the password and the hosts from which the account may connect",
        ),
        1044 | 1142 | 1143 | 1227 | 1370 | 1410 => {
            Unavailable("check the privileges of the account")
        }
        1049 | 1046 => Unavailable(CHECK_DATABASE),
        1146 | 1054 => Unavailable(RUN_MIGRATE),
        1036 | 1290 | 1792 | 1836 | 1874 => Unavailable(READ_ONLY),
        // A node of Galera (1047) or of Group Replication is joining, leaving or in a minority.
        1047 | 3032 | 3100 | 3796..=3799 => {
            Unavailable("check that the node is a working member of its cluster")
        }
        1021 | 1026 | 1030 | 1114 | 3 | 28 => Unavailable("check the disk of the server"),
        1037 | 1038 | 1041 => Unavailable("check the memory of the server"),
        // Server shutdown, killed or timed-out statements, and lost connections.
        1053
        | 1077
        | 1079
        | 1152
        | 1158..=1161
        | 1184
        | 1317
        | 1927
        | 1969
        | 2006
        | 2013
        | 3024
        | 3168
        | 3169
        | 4031
        | 4166 => Unavailable("check that the server runs"),
        _ => Unknown,
    }
}

pub(super) fn classify(error: sqlx::Error) -> Error {
    let Some(number) = number(&error) else {
        return classify_other(error);
    };
    match meaning(number) {
        Meaning::Conflict => Error::Conflict,
        Meaning::Busy => Error::Busy(format!("the database is locked: {error}")),
        Meaning::Refused => Error::Refused(error.to_string()),
        Meaning::Unavailable(check) => unavailable(&error, check),
        Meaning::Unknown if is_shard_unavailable(&error) => {
            unavailable(&error, "check that each shard has a primary")
        }
        Meaning::Unknown => Error::internal(error),
    }
}

/// Vitess has one number for most errors of its own, and names their kind in the text.
fn is_shard_unavailable(error: &sqlx::Error) -> bool {
    const SIGNS: [&str; 6] = [
        "code = Unavailable",
        "code = FailedPrecondition",
        "code = DeadlineExceeded",
        "no healthy tablet",
        "primary is not serving",
        "is being resharded",
    ];
    let text = error.to_string();
    SIGNS.iter().any(|sign| text.contains(sign))
}

/// Errors that did not come from the server, such as a lost connection.
fn classify_other(error: sqlx::Error) -> Error {
    match error {
        sqlx::Error::PoolTimedOut => Error::Busy("no database connection was free in time".into()),
        sqlx::Error::PoolClosed => Error::unavailable("database", "this program is stopping"),
        sqlx::Error::Tls(_) => unavailable(
            &error,
            "check its certificate and the trusted certificate authorities",
        ),
        // rustls reports a certificate that is not trusted as an I/O error of the handshake.
        sqlx::Error::Io(ref cause) if cause.kind() == io::ErrorKind::InvalidData => unavailable(
            &error,
            "check its certificate and the trusted certificate authorities",
        ),
        sqlx::Error::Io(_) | sqlx::Error::Protocol(_) | sqlx::Error::WorkerCrashed => {
            unavailable(&error, CHECK_ADDRESS)
        }
        sqlx::Error::Configuration(_) => {
            unavailable(&error, "check the address and its parameters")
        }
        other => Error::internal(other),
    }
}

fn unavailable(error: &sqlx::Error, check: &str) -> Error {
    Error::unavailable("database", format!("{error}; {check}"))
}

/// A COMMIT that failed because of a duplicate key, a lock or a read-only server wrote nothing.
/// After any other error the outcome is unknown: the connection may have been lost, or the server
/// may have crashed, before or after the commit. Group Replication also rolls back (3101) on a node
/// that leaves its group, although the other nodes may have committed.
pub(super) fn classify_commit(error: sqlx::Error) -> Error {
    match number(&error) {
        Some(1062 | 1205 | 1213 | 1290 | 1792 | 1836) => classify(error),
        _ => {
            tracing::error!(%error, "the outcome of a COMMIT is unknown");
            Error::OutcomeUnknown {
                number: None,
                uid: None,
            }
        }
    }
}
