//! The HTTP server: limits the number of connections and the time each may take, and shuts down
//! gracefully.
//!
//! `axum::serve` has no limits, and it leaves Nagle's algorithm enabled, which delays a request by
//! 40 ms if the peer delays its TCP acknowledgements.

mod connection;
mod reader;
mod unread_body;
mod unsent;

use crate::settings::Serving;
use axum::Router;
use connection::Streaming;
pub use connection::{Connection, MAX_HEADERS, StreamInProgress};
use model::bucket_address;
use std::collections::HashMap;
use std::io::Result;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, Id, JoinSet, yield_now};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_util::sync::CancellationToken;
pub use unread_body::BODY_TIMEOUT;

/// Longer than any common proxy keeps its connections: nginx and AWS 60 seconds, Google 600
/// (<https://cloud.google.com/load-balancing/docs/https#timeouts_and_retries>). If the server
/// closed first, a request on its way would be lost, and the proxy would answer 502. This includes
/// connections without a request so far: browsers and HTTP clients open some in advance, and may
/// use them much later.
const IDLE_TIMEOUT: Duration = Duration::from_secs(620);
/// How long after a stop a kept-alive connection may send one more request. Its response says
/// `Connection: close` (RFC 9112, 9.6). Closing an idle connection immediately could lose a request
/// that is already on its way.
const LAST_REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// How long requests in flight may continue after `LAST_REQUEST_TIMEOUT`. `chat-standalone` has to
/// exit within ten seconds.
const STOP_TIMEOUT: Duration = Duration::from_secs(6);
/// Pause after a failed accept. Accepting fails when the process has no file descriptors left; they
/// become available again as connections end.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How often the server looks for connections to close, and how long one may take to close.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How many connections that were closed for new ones may still be ending.
const MAX_CLOSING: usize = 64;
/// How many responses of all connections may wait for their clients. Even a refusal takes some
/// kilobytes, and one connection of HTTP/2 can have 200.
const MAX_WAITING_RESPONSES: usize = 10_000;

#[derive(Clone, Copy, Debug)]
pub struct ServeLimits {
    /// Maximum number of concurrent connections, not counting those with a stream. For a further
    /// one, the server closes the one that has been idle longest, or waits until one ends.
    pub max_connections: u32,
    /// Maximum number of connections from one address that is not of this machine. Further ones are
    /// closed.
    pub max_per_address: u32,
    /// Timeout for the head of a request, from its first byte on.
    pub header_timeout: Duration,
    /// How long a connection may be idle, before its first request or between two.
    pub idle_timeout: Duration,
    /// How long a client may read nothing while there is something to send, and by how much a
    /// response may be later than it would be at 2 KiB a second.
    pub write_timeout: Duration,
}

impl ServeLimits {
    /// At most `max_connections` concurrent connections, half of them from one address, with the
    /// default timeouts.
    pub fn connections(max_connections: u32) -> Self {
        Self {
            max_connections,
            max_per_address: max_connections.div_ceil(2),
            header_timeout: Duration::from_secs(10),
            idle_timeout: IDLE_TIMEOUT,
            write_timeout: Duration::from_secs(30),
        }
    }
}

impl From<&Serving> for ServeLimits {
    /// All connections may be those of one trusted proxy.
    fn from(settings: &Serving) -> Self {
        let mut limits = Self::connections(settings.max_connections);
        if settings.trusted_proxies > 0 {
            limits.max_per_address = settings.max_connections;
        }
        limits
    }
}

/// Serves HTTP/1.1 and HTTP/2 (without TLS) until `shutdown` is cancelled. It then stops accepting
/// connections, gives open connections one second to send one more request, finishes the requests
/// in flight, and returns after at most seven seconds. Cancels `shutdown` if it panics, so that the
/// program ends instead of running without its port.
pub async fn serve(
    listener: TcpListener,
    router: Router,
    limits: ServeLimits,
    shutdown: CancellationToken,
) {
    let _cancels_if_dropped = shutdown.clone().drop_guard();
    let mut connections = Connections {
        limits,
        open: HashMap::new(),
        streaming: Arc::default(),
        tasks: JoinSet::new(),
    };
    tokio::select! {
        biased;
        () = connections.accept_all(&listener, &router, &shutdown) => {}
        () = cancelled(&shutdown) => {}
    }
    drop(listener);
    let _ = timeout(LAST_REQUEST_TIMEOUT, connections.all_end()).await;
    for (connection, _) in connections.open.values() {
        connection.close.cancel();
    }
    if timeout(STOP_TIMEOUT, connections.all_end()).await.is_err() {
        tracing::warn!("aborting requests that did not finish in time");
    }
    connections.tasks.shutdown().await;
}

/// Returns once the token is cancelled and the runtime has noticed what had arrived by then. A
/// `select!` that polls this last therefore accepts the connections that are waiting, or reads the
/// request that is.
async fn cancelled(token: &CancellationToken) {
    token.cancelled().await;
    // A task that yields continues after the runtime has looked at the sockets.
    yield_now().await;
}

struct Connections {
    limits: ServeLimits,
    open: HashMap<Id, (Arc<Connection>, AbortHandle)>,
    /// Those that have a stream. They do not count towards the limits.
    streaming: Arc<Streaming>,
    /// Each serves one of the open connections.
    tasks: JoinSet<()>,
}

impl Connections {
    /// Does not return.
    async fn accept_all(
        &mut self,
        listener: &TcpListener,
        router: &Router,
        shutdown: &CancellationToken,
    ) {
        let write_timeout = self.limits.write_timeout;
        let mut checks = interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let accepted = tokio::select! {
                () = self.one_ends(), if !self.open.is_empty() => continue,
                _ = checks.tick() => {
                    self.close_timed_out();
                    self.limit_waiting_responses();
                    continue;
                }
                accepted = accept(listener, write_timeout) => accepted,
            };
            let (stream, peer) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            if self.has_too_many_from(peer) {
                tracing::debug!(%peer, "closed a connection, because its address has too many");
                continue;
            }
            self.make_room().await;
            let streaming = Arc::clone(&self.streaming);
            let connection = Arc::new(Connection::new(peer, shutdown.clone(), streaming));
            let served = Arc::clone(&connection).serve(stream, router.clone());
            let task = self.tasks.spawn(served);
            self.open.insert(task.id(), (connection, task));
        }
    }

    fn has_too_many_from(&self, peer: IpAddr) -> bool {
        let (address, most) = (bucket_address(peer), self.limits.max_per_address as usize);
        let open = self.open.values();
        let from_address =
            open.filter(|(open, _)| bucket_address(open.peer) == address && !open.has_stream());
        !address.is_loopback() && self.counted() >= most && from_address.count() >= most
    }

    /// The number of connections without a stream.
    fn counted(&self) -> usize {
        let streaming = self.streaming.count.load(Ordering::Relaxed);
        self.open.len().saturating_sub(streaming)
    }

    /// If all connections are in use, closes the one that has been idle longest. It does not wait
    /// for that client, who could otherwise delay all new ones.
    async fn make_room(&mut self) {
        let most = self.limits.max_connections as usize;
        while self.counted() >= most {
            let open = self.open.values();
            let idle = open.filter_map(|open| Some((open.0.idle_since()?, open)));
            let (closing, idle): (Vec<_>, Vec<_>) =
                idle.partition(|(_, open)| open.0.close.is_cancelled());
            let is_crowded = closing.len() >= MAX_CLOSING;
            if !is_crowded && self.counted() < most + closing.len() {
                return;
            }
            let candidates = if is_crowded { closing } else { idle };
            if let Some((_, longest_idle)) = candidates.into_iter().min_by_key(|(since, _)| *since)
            {
                close(longest_idle);
                if !is_crowded {
                    continue;
                }
            }
            let streaming = Arc::clone(&self.streaming);
            tokio::select! {
                () = self.one_ends() => {}
                () = streaming.added.notified() => {}
                () = sleep(CHECK_INTERVAL) => {}
            }
        }
    }

    fn close_timed_out(&self) {
        let limits = self.limits;
        for entry in self.open.values() {
            let (open, _) = entry;
            let is_closing = open.close.is_cancelled();
            // A proxy may use the connection for other clients, whose requests get time to end.
            let write_timeout =
                limits.write_timeout * (1 + u32::from(is_closing && open.has_requests()));
            if open.has_timed_out(limits.header_timeout, limits.idle_timeout)
                || open.unsent.lag() >= write_timeout
            {
                close(entry);
            }
        }
    }

    /// Disconnects the clients for which most responses wait.
    fn limit_waiting_responses(&self) {
        let open = self
            .open
            .values()
            .map(|(open, task)| (open.waiting_responses(), task));
        let mut open: Vec<_> = open.filter(|(waiting, _)| *waiting > 1).collect();
        open.sort_unstable_by_key(|(waiting, _)| *waiting);
        let mut kept = 0;
        for (waiting, task) in open {
            kept += waiting;
            if kept > MAX_WAITING_RESPONSES {
                task.abort();
            }
        }
    }

    async fn one_ends(&mut self) {
        if let Some(ended) = self.tasks.join_next_with_id().await {
            let id = ended.map_or_else(|error| error.id(), |(id, ())| id);
            self.open.remove(&id);
        }
    }

    async fn all_end(&mut self) {
        while !self.open.is_empty() {
            self.one_ends().await;
        }
    }
}

/// The first call lets the client finish, the next one disconnects it.
fn close((connection, task): &(Arc<Connection>, AbortHandle)) {
    if connection.close.is_cancelled() {
        task.abort();
    }
    connection.close.cancel();
}

async fn accept(listener: &TcpListener, write_timeout: Duration) -> Result<(TcpStream, IpAddr)> {
    let (stream, peer) = listener.accept().await?;
    stream.set_nodelay(true)?;
    #[cfg(target_os = "linux")]
    {
        let socket = socket2::SockRef::from(&stream);
        socket.set_tcp_user_timeout(Some(write_timeout))?;
        // Otherwise the kernel keeps megabytes for a client that does not read, and no pool counts
        // them.
        socket.set_tcp_notsent_lowat(16 * 1024)?;
    }
    Ok((stream, peer.ip()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::net;
    use tokio::io::AsyncReadExt;
    use tokio::runtime::Builder;

    #[tokio::test]
    async fn the_kernel_neither_delays_small_responses_nor_keeps_large_ones() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap());
        let (_client, accepted) = tokio::join!(client, accept(&listener, Duration::from_secs(1)));
        let (stream, _) = accepted.unwrap();
        assert!(stream.nodelay().unwrap());
        #[cfg(target_os = "linux")]
        assert!(socket2::SockRef::from(&stream).tcp_notsent_lowat().unwrap() > 0);
    }

    #[test]
    fn a_server_that_panics_stops_its_program() {
        // The server panics, because this runtime has no timers.
        let runtime = Builder::new_current_thread().enable_io().build().unwrap();
        let shutdown = CancellationToken::new();
        let served = runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let limits = ServeLimits::connections(1);
            tokio::spawn(serve(listener, Router::new(), limits, shutdown.clone())).await
        });
        assert!(served.unwrap_err().is_panic());
        assert!(shutdown.is_cancelled());
    }

    /// Blocks, so that the server does not run meanwhile.
    fn send_request(listener: &net::TcpListener) -> net::TcpStream {
        let mut client = net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let request = b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n";
        client.write_all(request).unwrap();
        client
    }

    async fn expect_response(client: net::TcpStream) {
        client.set_nonblocking(true).unwrap();
        let mut client = TcpStream::from_std(client).unwrap();
        let mut received = String::new();
        client.read_to_string(&mut received).await.unwrap();
        // The router has no routes.
        assert!(received.starts_with("HTTP/1.1 404"), "{received:?}");
    }

    #[tokio::test]
    async fn a_request_on_a_connection_that_is_not_accepted_yet_survives_a_stop() {
        let listener = net::TcpListener::bind("127.0.0.1:0").unwrap();
        let client = send_request(&listener);
        listener.set_nonblocking(true).unwrap();
        let listener = TcpListener::from_std(listener).unwrap();
        let shutdown = CancellationToken::new();
        shutdown.cancel();
        let limits = ServeLimits::connections(1);
        serve(listener, Router::new(), limits, shutdown).await;
        expect_response(client).await;
    }

    #[tokio::test]
    async fn a_request_that_is_not_read_yet_survives_the_close_of_its_connection() {
        let listener = net::TcpListener::bind("127.0.0.1:0").unwrap();
        let client = send_request(&listener);
        let (stream, peer) = listener.accept().unwrap();
        // Returns when the request has arrived.
        stream.peek(&mut [0]).unwrap();
        stream.set_nonblocking(true).unwrap();
        let stream = TcpStream::from_std(stream).unwrap();
        let connection = Connection::new(peer.ip(), CancellationToken::new(), Arc::default());
        connection.close.cancel();
        Arc::new(connection).serve(stream, Router::new()).await;
        expect_response(client).await;
    }
}
