//! One connection to one server, opened when it is needed and replaced when it is lost.
//!
//! The driver's own `ConnectionManager` is not used: if the server refuses an attempt (it is still
//! loading, has too many clients, or the password is wrong), the manager keeps that error forever.
//! It also lets callers wait for its backoff.

use super::PART;
use ::redis::aio::MultiplexedConnection;
use ::redis::io::tcp::TcpSettings;
use ::redis::{
    AsyncConnectionConfig, Client, Cmd, ErrorKind, FromRedisValue, IntoConnectionInfo, RedisError,
    RedisResult, ScriptInvocation, ServerErrorKind, TlsCertificates,
};
use model::InvalidValue;
use model::endpoint::Endpoint;
use model::error::{Error, Result};
use parking_lot::Mutex;
use secrecy::ExposeSecret;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for connecting, and for each response.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long optional calls are skipped after a failure, in milliseconds.
const RETRY_INTERVAL_MS: u64 = 1_000;
/// How many commands may wait to be written before further callers have to wait.
const PIPELINE_BUFFER: usize = 4_096;

pub(super) struct Connection {
    client: Client,
    config: AsyncConnectionConfig,
    /// The address without credentials, for errors.
    address: String,
    current: Mutex<Option<Current>>,
    /// The caller that holds this lock connects. The others wait for it, and share the error if it
    /// fails.
    connecting: tokio::sync::Mutex<Option<(Instant, RedisError)>>,
    /// The number of connections that were opened.
    opened: AtomicU64,
    started: Instant,
    /// The time of the next optional call, in milliseconds since `started`; 0 while Redis is
    /// available.
    next_optional_ms: AtomicU64,
}

#[derive(Clone)]
struct Current {
    connection: MultiplexedConnection,
    number: u64,
}

impl Connection {
    pub(super) fn new(endpoint: &Endpoint) -> Result<Self> {
        Ok(Self {
            client: client(endpoint)?,
            config: AsyncConnectionConfig::new()
                .set_connection_timeout(Some(TIMEOUT))
                .set_response_timeout(Some(TIMEOUT))
                .set_pipeline_buffer_size(PIPELINE_BUFFER),
            address: endpoint.address(),
            current: Mutex::default(),
            connecting: tokio::sync::Mutex::default(),
            opened: AtomicU64::new(0),
            started: Instant::now(),
            next_optional_ms: AtomicU64::new(0),
        })
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Whether an optional call should be sent. While Redis is unavailable, only one such call per
    /// second is.
    pub(super) fn allows_optional_call(&self) -> bool {
        let next = self.next_optional_ms.load(Ordering::Relaxed);
        let now = self.now_ms();
        next == 0
            || (next <= now
                && self
                    .next_optional_ms
                    .compare_exchange(
                        next,
                        now + RETRY_INTERVAL_MS,
                        Ordering::Relaxed,
                        Ordering::Relaxed,
                    )
                    .is_ok())
    }

    /// Runs a command that changes nothing.
    pub(super) async fn read<T: FromRedisValue>(&self, command: &Cmd) -> Result<T> {
        let call =
            |mut to: MultiplexedConnection| async move { command.query_async(&mut to).await };
        self.call(true, call).await
    }

    pub(super) async fn run<T: FromRedisValue>(
        &self,
        may_repeat: bool,
        script: &ScriptInvocation<'_>,
    ) -> Result<T> {
        let call =
            |mut to: MultiplexedConnection| async move { script.invoke_async(&mut to).await };
        self.call(may_repeat, call).await
    }

    /// With `may_repeat`, repeats the call once if the connection was lost.
    async fn call<T, F: Future<Output = RedisResult<T>>>(
        &self,
        may_repeat: bool,
        call: impl Fn(MultiplexedConnection) -> F,
    ) -> Result<T> {
        let attempt = || async {
            let Current { connection, number } = self.connection().await?;
            let outcome = call(connection).await;
            outcome.map_err(|error| self.discard_if_unusable(number, error))
        };
        let outcome = match attempt().await {
            Err(error) if may_repeat && error.is_connection_dropped() => attempt().await,
            outcome => outcome,
        };
        self.record(outcome)
    }

    async fn connection(&self) -> RedisResult<Current> {
        if let Some(current) = self.current() {
            return Ok(current);
        }
        let requested_at = Instant::now();
        let mut failure = self.connecting.lock().await;
        if let Some(current) = self.current() {
            return Ok(current);
        }
        if let Some((at, error)) = &*failure
            && *at > requested_at
        {
            return Err(error.clone());
        }
        let opened = self
            .client
            .get_multiplexed_async_connection_with_config(&self.config)
            .await;
        match opened {
            Ok(connection) => {
                let number = self.opened.fetch_add(1, Ordering::Relaxed);
                let current = Current { connection, number };
                *self.current.lock() = Some(current.clone());
                Ok(current)
            }
            Err(error) => {
                *failure = Some((Instant::now(), error.clone()));
                Err(error)
            }
        }
    }

    fn current(&self) -> Option<Current> {
        self.current.lock().clone()
    }

    /// Discards connection `number` if the error shows that it, or the server behind it, is
    /// unusable. Returns the error.
    fn discard_if_unusable(&self, number: u64, error: RedisError) -> RedisError {
        let mut current = self.current.lock();
        if is_unusable(&error)
            && current
                .as_ref()
                .is_some_and(|current| current.number == number)
        {
            *current = None;
        }
        error
    }

    /// Records whether Redis is available, and converts the error.
    fn record<T>(&self, outcome: RedisResult<T>) -> Result<T> {
        let next = match &outcome {
            Err(error) if is_unusable(error) => self.now_ms() + RETRY_INTERVAL_MS,
            _ => 0,
        };
        self.next_optional_ms.store(next, Ordering::Relaxed);
        outcome.map_err(|error| {
            let message = format!("{}: {error}; {}", self.address, advice(&error));
            Error::unavailable(PART, message)
        })
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

fn client(endpoint: &Endpoint) -> Result<Client> {
    let invalid = |problem| Error::invalid("CHAT_REDIS_URL", problem);
    let uses_tls = endpoint.uses_tls("rediss").map_err(invalid)?;
    let unusable = |problem: String| {
        let problem = format!("{}: {problem}", endpoint.address());
        let fix = "write rediss://USER:PASSWORD@HOST:PORT";
        invalid(InvalidValue::new(problem, fix))
    };
    let url = endpoint.url.expose_secret();
    // The driver accepts any certificate if the fragment is `#insecure`.
    if url.contains('#') {
        return Err(unusable("the URL has a fragment".to_owned()));
    }
    let settings = TcpSettings::default().set_nodelay(true);
    // Otherwise TCP retransmits unacknowledged packets for a quarter of an hour before it gives up.
    #[cfg(target_os = "linux")]
    let settings = settings.set_user_timeout(TIMEOUT * 5);
    let info = url
        .into_connection_info()
        .map_err(|error| unusable(error.to_string()))?
        .set_tcp_settings(settings);
    let client = match &endpoint.trust.ca_pem {
        Some(ca_pem) if uses_tls => Client::build_with_tls(
            info,
            TlsCertificates {
                client_tls: None,
                root_cert: Some(ca_pem.clone()),
            },
        ),
        _ => Client::open(info),
    };
    client.map_err(|error| unusable(error.to_string()))
}

/// Whether the connection or the server is unusable. Any other error comes from a working server.
fn is_unusable(error: &RedisError) -> bool {
    error.is_io_error()
        || matches!(
            error.kind(),
            ErrorKind::Parse
                | ErrorKind::AuthenticationFailed
                | ErrorKind::Server(
                    ServerErrorKind::ReadOnly
                        | ServerErrorKind::MasterDown
                        | ServerErrorKind::BusyLoading
                )
        )
}

fn advice(error: &RedisError) -> &'static str {
    match (error.kind(), error.code()) {
        (ErrorKind::AuthenticationFailed, _) | (_, Some("NOAUTH" | "WRONGPASS")) => {
            "check the user and the password in CHAT_REDIS_URL"
        }
        (_, Some("OOM")) => "its memory is full; raise its maxmemory",
        (_, Some("MISCONF")) => "it cannot write to its disk; check the free space",
        (ErrorKind::Server(ServerErrorKind::NoPerm), _) => {
            "check the permissions of this user in the ACL of the server"
        }
        (ErrorKind::Server(ServerErrorKind::ReadOnly | ServerErrorKind::MasterDown), _) => {
            "it is a replica; CHAT_REDIS_URL must name the primary"
        }
        (ErrorKind::Server(ServerErrorKind::BusyLoading), _) => {
            "it is still starting; wait until it is ready"
        }
        _ => {
            "check that the server runs, that CHAT_REDIS_URL names it, and its certificate if it has one"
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
}
