//! A supervised connection to RabbitMQ: opened, watched, and opened again after it was lost.
//!
//! lapin can reconnect by itself, but it would restore topology and consumers on channels whose
//! publishes and deliveries are void by then, does nothing about a channel that the broker closes,
//! and gives up after some attempts. Here a lost connection is dropped with all its channels, and
//! its users start again on the next one, so there is a single way to recover from every failure.
//!
//! Only a connection to a virtual host of this system is handed out (`owner`).

use super::owner::{self, Owner};
use crate::identity::{Identity, NOT_KNOWN_YET};
use futures::StreamExt;
use lapin::tcp::{RustlsConnector, RustlsConnectorConfig};
use lapin::uri::AMQPUri;
use lapin::{AsyncTcpStream, Connection, ConnectionProperties, Event};
use model::endpoint::{Endpoint, urls_of_hosts};
use model::error::{Error, Result};
use model::{InvalidValue, SystemId};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use secrecy::ExposeSecret;
use std::net::{Shutdown, TcpStream};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Name resolution, TCP, TLS and login together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
/// The heartbeat interval. A connection on which nothing arrives for two intervals counts as lost.
const HEARTBEAT_S: u16 = 5;
/// lapin has buffers for 64 frames, which would be 8 MiB with the default of RabbitMQ.
const FRAME_MAX_BYTES: u32 = 16 << 10;
/// How often the status of the connection is checked, in case lapin reports no event when it is
/// lost.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the leader of a queue may take to answer. A node that is cut off from the others still
/// sends heartbeats. Longer than the election of a leader (measured: 10 s).
const NODE_TIMEOUT: Duration = Duration::from_secs(15);
const NOT_CONNECTED_YET: &str = "not connected yet";

/// Where and how to connect.
#[derive(Clone)]
pub(super) struct Broker {
    /// One for each host in the address.
    uris: Arc<[AMQPUri]>,
    /// How many attempts to connect were made. Each goes to the next host.
    attempts: usize,
    pub(super) address: Arc<str>,
    tls: Option<RustlsConnector>,
    pub(super) identity: Identity,
}

impl Broker {
    pub(super) fn new(endpoint: &Endpoint, identity: Identity) -> Result<Self> {
        let address = endpoint.address();
        let invalid = |problem| Error::invalid("CHAT_RABBITMQ_URL", problem);
        let uses_tls = endpoint.uses_tls("amqps").map_err(invalid)?;
        let urls = urls_of_hosts(endpoint.url.expose_secret());
        let uris: Result<_, _> = urls.iter().map(|url| parse(url)).collect();
        let uris = uris.map_err(|why| {
            let problem = format!("{address} is not a RabbitMQ URL: {why}");
            let fix = "write amqps://USER:PASSWORD@HOST:PORT/VHOST";
            invalid(InvalidValue::new(problem, fix))
        })?;
        let tls = if uses_tls {
            Some(connector(endpoint).map_err(|why| {
                let problem = format!("the CA certificates for {address} cannot be used: {why}");
                invalid(InvalidValue::new(problem, "check the CA file"))
            })?)
        } else {
            None
        };
        let address = address.into();
        Ok(Self {
            uris,
            attempts: 0,
            address,
            tls,
            identity,
        })
    }

    /// The name of the virtual host, without percent-encoding.
    pub(super) fn vhost(&self) -> &str {
        &self.uris[0].vhost
    }

    /// Connects, unless the virtual host belongs to another system.
    async fn connect_as(
        &mut self,
        system: SystemId,
        name: &str,
    ) -> Result<(Connection, Socket), String> {
        let (connection, socket) = self.connect(name).await?;
        let why = match timeout(CONNECT_TIMEOUT, owner::claim(&connection, system)).await {
            Ok(Ok(Owner::This)) => return Ok((connection, socket)),
            Ok(Ok(Owner::Other(other))) => owner::belongs_to(other, system),
            Ok(Err(error)) => describe(&error),
            Err(_) => format!("no answer within {CONNECT_TIMEOUT:?}"),
        };
        let _ = timeout(CHECK_INTERVAL, connection.close(200, "bye".into())).await;
        socket.shut();
        Err(why)
    }

    /// Connects to the first node that answers, beginning after the one that was tried last.
    pub(super) async fn connect(&mut self, name: &str) -> Result<(Connection, Socket), String> {
        let mut reasons = Vec::new();
        for _ in 0..self.uris.len() {
            self.attempts += 1;
            match self.connect_to_node(name).await {
                Ok(connected) => return Ok(connected),
                Err(why) if self.uris.len() == 1 => reasons.push(why),
                Err(why) => reasons.push(format!("{}: {why}", self.node())),
            }
        }
        Err(reasons.join(", "))
    }

    /// The address of the last attempt.
    fn uri(&self) -> &AMQPUri {
        &self.uris[self.attempts.saturating_sub(1) % self.uris.len()]
    }

    /// The host and port of the last attempt.
    fn node(&self) -> String {
        let authority = &self.uri().authority;
        format!("{}:{}", authority.host, authority.port)
    }

    async fn connect_to_node(&self, name: &str) -> Result<(Connection, Socket), String> {
        let round = self.attempts.saturating_sub(1) / self.uris.len();
        let socket = Socket::default();
        let runtime = lapin::runtime::default_runtime().map_err(|error| describe(&error))?;
        let (tls, opened, reactor) = (self.tls.clone(), socket.clone(), runtime.clone());
        let open = async move |uri: AMQPUri, _| {
            let (host, port) = (uri.authority.host.as_str(), uri.authority.port);
            let opening = async {
                let mut addresses: Vec<_> = tokio::net::lookup_host((host, port)).await?.collect();
                // A name can stand for several nodes, and a suspended one still accepts TCP.
                let first = round.checked_rem(addresses.len()).unwrap_or(0);
                addresses.rotate_left(first);
                let stream = AsyncTcpStream::connect(&reactor, addresses).await?;
                if let AsyncTcpStream::Plain(plain) = &stream {
                    opened.set(plain.get_ref())?;
                }
                match &tls {
                    Some(connector) => stream.into_rustls(connector, host).await,
                    None => Ok(stream),
                }
            };
            let opening = timeout(CONNECT_TIMEOUT, opening).await;
            Ok(opening.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()))?)
        };
        let properties = ConnectionProperties::default().with_connection_name(name.into());
        let connecting = Connection::connector(self.uri().clone(), runtime, open, properties);
        let outcome = match timeout(CONNECT_TIMEOUT, connecting).await {
            Ok(Ok(connection)) => return Ok((connection, socket)),
            Ok(Err(error)) => describe(&error),
            Err(_) => format!("no answer within {CONNECT_TIMEOUT:?}"),
        };
        socket.shut();
        Err(outcome)
    }
}

fn parse(url: &str) -> Result<AMQPUri, String> {
    let mut uri: AMQPUri = url.parse()?;
    // By the specification of AMQP URIs, this is the virtual host with an empty name. People and
    // the Kubernetes operator of RabbitMQ mean the default one.
    if uri.vhost.is_empty() {
        uri.vhost = "/".to_owned();
    }
    uri.query.heartbeat = Some(HEARTBEAT_S);
    uri.query.frame_max.get_or_insert(FRAME_MAX_BYTES);
    Ok(uri)
}

fn connector(endpoint: &Endpoint) -> std::io::Result<RustlsConnector> {
    let config = match &endpoint.trust.ca_pem {
        None => RustlsConnectorConfig::new_with_native_certs()?,
        Some(pem) => {
            let certificates: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(pem)
                .collect::<Result<_, _>>()
                .map_err(std::io::Error::other)?;
            if certificates.is_empty() {
                return Err(std::io::Error::other(
                    "the file contains no PEM certificate",
                ));
            }
            RustlsConnectorConfig::default().with_parsable_certificates(certificates)
        }
    };
    config.connector_with_no_client_auth()
}

/// A second handle on the socket of a connection. lapin's I/O thread waits for the socket without a
/// timeout; shutting the socket down ends that thread, even if the broker is suspended and sends
/// nothing.
#[derive(Clone, Default)]
pub(super) struct Socket(Arc<Mutex<Option<TcpStream>>>);

impl Socket {
    fn set(&self, stream: &tokio::net::TcpStream) -> std::io::Result<()> {
        let copy = stream.as_fd().try_clone_to_owned()?;
        *self.0.lock() = Some(copy.into());
        Ok(())
    }

    pub(super) fn shut(&self) {
        if let Some(stream) = self.0.lock().take() {
            // This fails if the broker has closed the connection already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// Whether there is a connection now.
#[derive(Clone)]
pub(super) enum State {
    Down(Arc<str>),
    Up(Arc<Connection>),
}

/// A connection that is opened again whenever it is lost, until supervision is stopped.
#[derive(Clone)]
pub(super) struct Link {
    state: watch::Receiver<State>,
    abandoned: Arc<Notify>,
    /// Known whenever there is a connection.
    pub(super) identity: Identity,
    pub(super) address: Arc<str>,
}

impl Link {
    pub(super) fn supervise(broker: Broker, name: &'static str, stop: CancellationToken) -> Self {
        let (address, identity) = (broker.address.clone(), broker.identity.clone());
        let why = identity.get().map_or(NOT_KNOWN_YET, |_| NOT_CONNECTED_YET);
        let (sender, state) = watch::channel(State::Down(why.into()));
        let abandoned = Arc::new(Notify::new());
        tokio::spawn(supervise(broker, name, sender, abandoned.clone(), stop));
        Self {
            state,
            abandoned,
            identity,
            address,
        }
    }

    /// The connection, or why there is none.
    pub(super) fn connection(&self) -> Result<Arc<Connection>, Arc<str>> {
        match &*self.state.borrow() {
            State::Up(connection) if connection.status().connected() => Ok(connection.clone()),
            State::Up(_) => Err("the connection was lost".into()),
            State::Down(why) => Err(why.clone()),
        }
    }

    /// Waits for a connection. Never returns once supervision has ended.
    pub(super) async fn wait_for_connection(&mut self) -> Arc<Connection> {
        loop {
            if let Ok(connection) = self.connection() {
                self.state.mark_unchanged();
                return connection;
            }
            self.changed().await;
        }
    }

    /// Waits for a request on the current connection that needs the leader of a queue. After
    /// `NODE_TIMEOUT`, drops that connection, which fails the request, and connects to the next
    /// node. Waits on while the broker is short of memory or disk, which blocks all nodes.
    pub(super) async fn abandon_if_late<T>(&self, request: impl Future<Output = T>) -> T {
        let connection = self.connection();
        let mut request = std::pin::pin!(request);
        loop {
            if let Ok(answer) = timeout(NODE_TIMEOUT, &mut request).await {
                return answer;
            }
            if let (Ok(asked), Ok(current)) = (&connection, self.connection())
                && Arc::ptr_eq(asked, &current)
                && !current.status().blocked()
            {
                self.abandoned.notify_waiters();
            }
        }
    }

    /// Waits until the state of the connection changes.
    pub(super) async fn changed(&mut self) {
        if self.state.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

async fn supervise(
    mut broker: Broker,
    name: &'static str,
    state: watch::Sender<State>,
    abandoned: Arc<Notify>,
    stop: CancellationToken,
) {
    let address = broker.address.clone();
    let Some(system) = stop.run_until_cancelled(broker.identity.wait()).await else {
        return;
    };
    state.send_replace(State::Down(NOT_CONNECTED_YET.into()));
    let mut pause = FIRST_PAUSE;
    let mut reported: Option<String> = None;
    loop {
        let connected = tokio::select! {
            connected = broker.connect_as(system, name) => connected,
            () = stop.cancelled() => return,
        };
        match connected {
            Ok((connection, socket)) => {
                tracing::info!(%address, node = broker.node(), name, "connected to RabbitMQ");
                (pause, reported) = (FIRST_PAUSE, None);
                let connection = Arc::new(connection);
                state.send_replace(State::Up(connection.clone()));
                let why = tokio::select! {
                    why = lost(&connection, &address) => why,
                    () = abandoned.notified() => format!(
                        "no answer of a queue within {NODE_TIMEOUT:?}; the node may be cut off from the others"
                    ),
                    why = owner::taken_over(&connection, system) => why,
                    () = stop.cancelled() => {
                        let _ = timeout(CHECK_INTERVAL, connection.close(200, "bye".into())).await;
                        socket.shut();
                        return;
                    }
                };
                tracing::warn!(%address, name, why, "the connection to RabbitMQ was lost");
                state.send_replace(State::Down(why.into()));
                socket.shut();
            }
            Err(why) => {
                // Each reason is logged once, not once per attempt.
                if reported.as_ref() != Some(&why) {
                    tracing::warn!(%address, name, why, "RabbitMQ cannot be reached; retrying");
                }
                state.send_replace(State::Down(why.as_str().into()));
                reported = Some(why);
            }
        }
        let jitter = rand::random_range(0.5..1.0);
        tokio::select! {
            () = tokio::time::sleep(pause.mul_f64(jitter)) => {}
            () = stop.cancelled() => return,
        }
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
}

/// Waits until the connection is lost, and returns the reason.
async fn lost(connection: &Connection, address: &str) -> String {
    let mut events = std::pin::pin!(connection.events_listener());
    let mut why = "the connection was closed".to_owned();
    loop {
        let event = timeout(CHECK_INTERVAL, events.next()).await;
        match event {
            Ok(Some(Event::Error(error))) => why = describe(&error),
            Ok(Some(Event::ConnectionBlocked(reason))) => {
                tracing::warn!(%address, reason, "RabbitMQ blocks publishing: it is short of memory or disk space");
            }
            Ok(Some(Event::ConnectionUnblocked)) => {
                tracing::info!(%address, "RabbitMQ accepts messages again");
            }
            Ok(Some(_)) | Err(_) => {}
            Ok(None) => return why,
        }
        if !connection.status().connected() {
            return why;
        }
    }
}

/// A short text for an error of lapin.
pub(super) fn describe(error: &lapin::Error) -> String {
    match error.kind() {
        lapin::ErrorKind::IOError(error) => error.to_string(),
        lapin::ErrorKind::ProtocolError(error) => error.get_message().to_string(),
        _ => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::endpoint::Trust;

    fn broker(url: &str, plaintext: bool) -> Result<Broker> {
        let trust = Trust {
            ca_pem: Some(b"nothing of the kind".to_vec()),
            plaintext,
        };
        let url = url.to_owned().into();
        Broker::new(&Endpoint { url, trust }, Identity::default())
    }

    #[test]
    fn an_address_without_tls_is_refused_unless_it_is_allowed() {
        let refused = broker("amqp://u:secret@rabbit:5672/%2F", false).map(drop);
        let text = refused.unwrap_err().to_string();
        assert!(text.contains("amqp://rabbit:5672") && text.contains("CHAT_TLS_INSECURE"));
        assert!(!text.contains("secret"), "{text}");
        assert!(broker("amqp://u:secret@rabbit:5672/%2F", true).is_ok());
    }

    #[test]
    fn a_broken_address_or_authority_is_named_without_the_password() {
        for url in ["http://u:secret@rabbit:1", "amqps://u:secret@rabbit:5671/"] {
            let text = broker(url, false).map(drop).unwrap_err().to_string();
            assert!(
                text.contains("rabbit") && !text.contains("secret"),
                "{text}"
            );
        }
    }

    #[test]
    fn each_attempt_goes_to_the_next_host() {
        let mut broker = broker("amqp://u:secret@a:1,b/chat", true).unwrap();
        for node in ["a:1", "b:5672", "a:1"] {
            broker.attempts += 1;
            assert_eq!((&*broker.node(), &*broker.uri().vhost), (node, "chat"));
        }
    }

    #[test]
    fn the_virtual_host_is_read_from_the_path() {
        for (url, vhost) in [
            ("amqp://rabbit", "/"),
            ("amqp://rabbit/", "/"),
            ("amqp://rabbit/%2F", "/"),
            ("amqp://rabbit/a%2Fb", "a/b"),
        ] {
            assert_eq!(broker(url, true).unwrap().vhost(), vhost);
        }
    }
}
