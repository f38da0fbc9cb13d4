//! A proxy between a program and a server. It can hold back data in one direction, so that the
//! program waits at a known step and can be killed there.

use crate::eventually::eventually;
use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The class and method with which the payload of an AMQP frame starts.
pub const CONSUME: &[u8] = &[0, 60, 0, 20];
pub const PUBLISH: &[u8] = &[0, 60, 0, 40];
/// From a worker to RabbitMQ: an acknowledgement. From RabbitMQ to a publisher: a confirm.
pub const ACK: &[u8] = &[0, 60, 0, 80];

/// The statement in the text protocol of MySQL.
const COMMIT: &[u8] = b"\x03COMMIT";

/// Which data is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    ToServer,
    ToClient,
    /// Data to the server, but only on connections that consume. Connections that only publish are
    /// not affected.
    ByConsumer,
}

#[derive(Clone, Copy, Debug, Default)]
struct State {
    hold: Option<Hold>,
    /// Incremented by `cut` and `silence`. Connections of earlier generations end, and the data
    /// that is held back on them is discarded.
    generation: u64,
    /// Whether those connections stay open instead.
    is_silent: bool,
    commit_delay: Duration,
}

pub struct Proxy {
    port: u16,
    server: Arc<Mutex<String>>,
    state: watch::Sender<State>,
    held: Arc<Mutex<Vec<u8>>>,
}

impl Proxy {
    /// `server` is a host and a port.
    pub async fn before(server: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await;
        let listener = listener.expect("loopback has a free port");
        let port = listener.local_addr().expect("its address").port();
        let (state, seen) = watch::channel(State::default());
        let held = Arc::new(Mutex::new(Vec::new()));
        let server = Arc::new(Mutex::new(server.to_owned()));
        let (current_server, recorded) = (server.clone(), held.clone());
        tokio::spawn(async move {
            // The task ends when the proxy is dropped, because that closes the `watch` channel.
            let mut alive = seen.clone();
            loop {
                let client = tokio::select! {
                    accepted = listener.accept() => accepted,
                    () = wait_for_drop(&mut alive) => return,
                };
                let server = current_server.lock().expect(NO_PANIC).clone();
                if let Ok((client, _)) = client {
                    tokio::spawn(forward(client, server, seen.clone(), recorded.clone()));
                }
            }
        });
        Self {
            port,
            server,
            state,
            held,
        }
    }

    /// Forwards new connections to this host and port, for example after the server was started
    /// again.
    pub fn forward_to(&self, server: &str) {
        server.clone_into(&mut self.server.lock().expect(NO_PANIC));
    }

    /// `url` with the address of this proxy instead of the server's.
    pub fn instead_of(&self, url: &str) -> String {
        let (server, port) = (host_and_port(url), self.port);
        url.replacen(server, &format!("127.0.0.1:{port}"), 1)
    }

    /// Holds back data from now on, until `release` or `cut` is called.
    pub fn hold(&self, hold: Hold) {
        self.held.lock().expect(NO_PANIC).clear();
        self.state.send_modify(|state| state.hold = Some(hold));
    }

    /// Forwards each COMMIT only after this time, like a slow database. The client must not use
    /// TLS.
    pub fn delay_commits(&self, delay: Duration) {
        self.state.send_modify(|state| state.commit_delay = delay);
    }

    pub fn holds_back(&self) -> bool {
        self.state.borrow().hold.is_some()
    }

    /// Returns once the data that is held back contains `bytes`.
    pub async fn wait_until_held(&self, bytes: &[u8], timeout: Duration) {
        let is_held = async || {
            let held = self.held.lock().expect(NO_PANIC);
            contains(&held, bytes)
        };
        eventually(timeout, is_held, |held| *held).await;
    }

    /// Holds back data from now on, and returns once it contains `bytes`. If the first part of a
    /// message had already passed, its sender waits for the answer and sends nothing more.
    /// Therefore, after `MESSAGE_TIME` without a match, the rest may pass, and the next message is
    /// held back.
    pub async fn reach(&self, hold: Hold, bytes: &[u8], timeout: Duration) {
        self.hold(hold);
        let since = Cell::new(Instant::now());
        let is_held = async || {
            if !self.holds_back() {
                self.hold(hold);
            } else if since.get().elapsed() > MESSAGE_TIME {
                self.release();
                since.set(Instant::now());
            }
            contains(&self.held.lock().expect(NO_PANIC), bytes)
        };
        eventually(timeout, is_held, |held| *held).await;
    }

    /// Forwards the data that was held back, and all later data.
    pub fn release(&self) {
        self.state.send_modify(|state| state.hold = None);
    }

    /// Closes every connection, and discards the data that was held back. New connections are not
    /// held back.
    pub fn cut(&self) {
        self.state.send_modify(|state| {
            state.hold = None;
            state.generation += 1;
            state.is_silent = false;
        });
    }

    /// Discards all further data of every connection, but closes none until the proxy is dropped.
    /// This happens when a router restarts, or when a phone changes its network. New connections
    /// work.
    pub fn silence(&self) {
        self.state.send_modify(|state| {
            state.hold = None;
            state.generation += 1;
            state.is_silent = true;
        });
    }
}

/// Time in which a message that has begun to arrive arrives completely.
const MESSAGE_TIME: Duration = Duration::from_secs(3);
const NO_PANIC: &str = "nothing panics while holding this lock";

/// Host and port in the address of a server.
pub fn host_and_port(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

async fn wait_for_drop(state: &mut watch::Receiver<State>) {
    while state.changed().await.is_ok() {}
}

fn contains(bytes: &[u8], expected: &[u8]) -> bool {
    bytes
        .windows(expected.len())
        .any(|window| window == expected)
}

/// Connects to `server`, and forwards data until either side closes its connection, or `cut` is
/// called.
async fn forward(
    client: TcpStream,
    server: String,
    state: watch::Receiver<State>,
    held: Arc<Mutex<Vec<u8>>>,
) {
    let Ok(server) = TcpStream::connect(server).await else {
        return;
    };
    // Otherwise the second part of a message waits 40 ms for the acknowledgement of the first.
    if client
        .set_nodelay(true)
        .and(server.set_nodelay(true))
        .is_err()
    {
        return;
    }
    let (consumes, consumed) = watch::channel(false);
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let requests = Direction {
        holds: |hold, consumes| hold == Hold::ToServer || hold == Hold::ByConsumer && consumes,
        state: state.clone(),
        held: held.clone(),
        consumed: consumed.clone(),
        consumes: Some(consumes),
    };
    let responses = Direction {
        holds: |hold, _| hold == Hold::ToClient,
        state,
        held,
        consumed,
        consumes: None,
    };
    tokio::select! {
        () = requests.run(from_client, to_server) => {}
        () = responses.run(from_server, to_client) => {}
    }
}

struct Direction {
    /// Whether data in this direction is held back. The second argument tells whether the
    /// connection consumes.
    holds: fn(Hold, bool) -> bool,
    state: watch::Receiver<State>,
    held: Arc<Mutex<Vec<u8>>>,
    consumed: watch::Receiver<bool>,
    consumes: Option<watch::Sender<bool>>,
}

impl Direction {
    fn is_held(&self) -> bool {
        let hold = self.state.borrow().hold;
        hold.is_some_and(|hold| (self.holds)(hold, *self.consumed.borrow()))
    }

    async fn run(mut self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        let generation = self.state.borrow_and_update().generation;
        let (mut pending, mut buffer) = (Vec::new(), [0; 16 * 1024]);
        loop {
            if !pending.is_empty() && !self.is_held() {
                let delay = self.state.borrow().commit_delay;
                if !delay.is_zero() && pending.ends_with(COMMIT) {
                    tokio::time::sleep(delay).await;
                }
                if to.write_all(&pending).await.is_err() {
                    return;
                }
                pending.clear();
            }
            tokio::select! {
                length = from.read(&mut buffer) => {
                    let bytes = length.ok().and_then(|length| buffer.get(..length));
                    let Some(bytes) = bytes.filter(|bytes| !bytes.is_empty()) else { return };
                    if contains(bytes, CONSUME) && let Some(consumes) = &self.consumes {
                        consumes.send_replace(true);
                    }
                    pending.extend_from_slice(bytes);
                    if self.is_held() {
                        self.held.lock().expect(NO_PANIC).extend_from_slice(bytes);
                    }
                }
                changed = self.state.changed() => {
                    let state = *self.state.borrow_and_update();
                    if changed.is_ok() && state.generation == generation {
                        continue;
                    }
                    if changed.is_ok() && state.is_silent {
                        wait_for_drop(&mut self.state).await;
                    }
                    return;
                }
            }
        }
    }
}
