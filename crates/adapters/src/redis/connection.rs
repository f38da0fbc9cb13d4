//! One connection to one node, opened when it is needed and replaced when it is lost.
//!
//! The driver's own `ConnectionManager` is not used: if the server refuses an attempt (it is still
//! loading, has too many clients, or the password is wrong), the manager keeps that error forever.
//! It also lets callers wait for its backoff.

use super::errors::is_unusable;
use super::url::Address;
use ::redis::aio::MultiplexedConnection;
use ::redis::io::tcp::TcpSettings;
use ::redis::{
    AsyncConnectionConfig, Client, Cmd, ConnectionAddr, ConnectionInfo, ErrorKind, FromRedisValue,
    RedisError, RedisResult, ServerErrorKind, Value,
};
use parking_lot::Mutex;
use std::fmt::{self, Display};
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
    pub(super) address: Address,
    info: ConnectionInfo,
    current: Mutex<Option<Current>>,
    /// The caller that holds this lock connects. The others wait for it, and share the error if it
    /// fails.
    connecting: tokio::sync::Mutex<Option<(Instant, RedisError)>>,
    /// The number of connections that were opened.
    opened: AtomicU64,
    started: Instant,
    /// The time of the next optional call, in milliseconds since `started`; 0 while the node is
    /// available.
    next_optional_ms: AtomicU64,
}

#[derive(Clone)]
struct Current {
    connection: MultiplexedConnection,
    number: u64,
}

#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) command: &'a Cmd,
    /// The code of the script that the command calls, for a node that does not have it.
    pub(super) script: Option<&'a str>,
    /// Whether another node has redirected the command with `ASK`, because its slot is moving here.
    pub(super) is_asking: bool,
}

impl<'a> Request<'a> {
    pub(super) fn new(command: &'a Cmd) -> Self {
        Self {
            command,
            script: None,
            is_asking: false,
        }
    }
}

impl Connection {
    /// Uses everything of `login` but its address.
    pub(super) fn new(login: &ConnectionInfo, address: Address) -> Self {
        let mut target = login.addr().clone();
        if let ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. } =
            &mut target
        {
            (*host, *port) = address.clone();
        }
        let settings = TcpSettings::default().set_nodelay(true);
        // Otherwise TCP retransmits unacknowledged packets for a quarter of an hour before it gives
        // up.
        #[cfg(target_os = "linux")]
        let settings = settings.set_user_timeout(TIMEOUT * 5);
        Self {
            address,
            info: login.clone().set_addr(target).set_tcp_settings(settings),
            current: Mutex::default(),
            connecting: tokio::sync::Mutex::default(),
            opened: AtomicU64::new(0),
            started: Instant::now(),
            next_optional_ms: AtomicU64::new(0),
        }
    }

    /// Whether an optional call should be sent. While the node is unavailable, only one such call
    /// per second is.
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

    /// Runs a command that changes nothing, and repeats it once if the connection was lost.
    pub(super) async fn read<T: FromRedisValue>(&self, command: &Cmd) -> RedisResult<T> {
        let request = Request::new(command);
        match self.send(request).await {
            Err(error) if error.is_connection_dropped() => self.send(request).await,
            outcome => outcome,
        }
    }

    /// The request takes effect at most once.
    pub(super) async fn send<T: FromRedisValue>(&self, request: Request<'_>) -> RedisResult<T> {
        let attempt = async {
            let Current { connection, number } = self.connection().await?;
            let outcome = load_and_query(connection, request).await;
            outcome.map_err(|error| self.discard_if_unusable(number, error))
        };
        let outcome = attempt.await;
        let next = match &outcome {
            Err(error) if is_unusable(error) => self.now_ms() + RETRY_INTERVAL_MS,
            _ => 0,
        };
        self.next_optional_ms.store(next, Ordering::Relaxed);
        Ok(T::from_redis_value(outcome?)?)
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
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(TIMEOUT))
            .set_response_timeout(Some(TIMEOUT))
            .set_pipeline_buffer_size(PIPELINE_BUFFER);
        let client = Client::open(self.info.clone())?;
        match client
            .get_multiplexed_async_connection_with_config(&config)
            .await
        {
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

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// The URL of the node without credentials, for errors.
impl Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let uses_tls = matches!(self.info.addr(), ConnectionAddr::TcpTls { .. });
        let scheme = if uses_tls { "rediss" } else { "redis" };
        match &self.address {
            (host, port) if host.contains(':') => write!(f, "{scheme}://[{host}]:{port}"),
            (host, port) => write!(f, "{scheme}://{host}:{port}"),
        }
    }
}

async fn load_and_query(mut to: MultiplexedConnection, request: Request<'_>) -> RedisResult<Value> {
    match (query(&mut to, request).await, request.script) {
        (Err(error), Some(code))
            if error.kind() == ErrorKind::Server(ServerErrorKind::NoScript) =>
        {
            let mut script = ::redis::cmd("SCRIPT");
            script.arg("LOAD").arg(code).exec_async(&mut to).await?;
            query(&mut to, request).await
        }
        (outcome, _) => outcome,
    }
}

async fn query(to: &mut MultiplexedConnection, request: Request<'_>) -> RedisResult<Value> {
    if !request.is_asking {
        return request.command.query_async(to).await;
    }
    // `ASKING` applies to the next command of the connection, which other callers share.
    let mut both = ::redis::pipe();
    both.cmd("ASKING").add_command(request.command.clone());
    let answers: Vec<Value> = both.ignore_errors().query_async(to).await?;
    let mut answers = answers.into_iter();
    answers.try_fold(Value::Nil, |_, answer| answer.extract_error())
}
