//! Tests of `process::serve` over real sockets on loopback. Each runs with HTTP/1.1 and HTTP/2.

use crate::system::{System, TIMEOUT, advance_clock, start_system};
use axum::body::Body;
use bytes::Bytes;
use futures::FutureExt;
use futures::channel::mpsc;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use process::ServeLimits;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

pub(crate) struct TestServer {
    address: SocketAddr,
    pub(crate) stop: CancellationToken,
    pub(crate) serving: JoinHandle<()>,
    pub(crate) system: System,
}

pub(crate) async fn start_server(max_connections: u32) -> TestServer {
    start_server_with(ServeLimits::connections(max_connections)).await
}

pub(crate) async fn start_server_with(limits: ServeLimits) -> TestServer {
    let system = start_system().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let stop = CancellationToken::new();
    let serving = tokio::spawn(process::serve(
        listener,
        system.router.clone(),
        limits,
        stop.clone(),
    ));
    TestServer {
        address,
        stop,
        serving,
        system,
    }
}

impl TestServer {
    pub(crate) async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    pub(crate) async fn wait_until_it_refuses_connections(&self) {
        while TcpStream::connect(self.address).await.is_ok() {
            tokio::task::yield_now().await;
        }
    }
}

#[derive(Clone, Copy)]
enum Protocol {
    Http1,
    Http2,
}

/// The client's end of a connection.
struct Peer {
    sender: Sender,
    /// Ends when the connection is closed.
    connection: JoinHandle<hyper::Result<()>>,
}

enum Sender {
    Http1(http1::SendRequest<Body>),
    Http2(http2::SendRequest<Body>),
}

type Responding = BoxFuture<'static, hyper::Result<Response<Incoming>>>;

/// A request for a new application, of whose body a part was sent.
struct Upload {
    body: mpsc::UnboundedSender<Result<Bytes, Infallible>>,
    response: Responding,
}

impl Peer {
    async fn connect(server: &TestServer, protocol: Protocol) -> Self {
        let stream = TokioIo::new(server.connect().await);
        let (sender, connection) = match protocol {
            Protocol::Http1 => {
                let (sender, connection) = http1::handshake(stream).await.unwrap();
                (Sender::Http1(sender), tokio::spawn(connection))
            }
            Protocol::Http2 => {
                let mut builder = http2::Builder::new(TokioExecutor::new());
                builder.initial_stream_window_size(1_000);
                let (sender, connection) = builder.handshake(stream).await.unwrap();
                (Sender::Http2(sender), tokio::spawn(connection))
            }
        };
        Self { sender, connection }
    }

    /// A connection that has had a request.
    async fn idle(server: &TestServer, protocol: Protocol) -> Self {
        let mut peer = Self::connect(server, protocol).await;
        peer.expect_usable().await;
        peer
    }

    async fn begin(&mut self, request: http::request::Builder, body: Body) -> Responding {
        let request = request.header("host", "localhost").body(body).unwrap();
        match &mut self.sender {
            Sender::Http1(sender) => {
                sender.ready().await.unwrap();
                sender.send_request(request).boxed()
            }
            Sender::Http2(sender) => sender.send_request(request).boxed(),
        }
    }

    async fn expect_usable(&mut self) {
        let request = Request::get("http://localhost/applications");
        assert_eq!(status(self.begin(request, Body::empty()).await).await, 200);
    }

    /// The request has arrived once the server has answered on a later connection.
    async fn begin_upload(&mut self) -> Upload {
        let (body, chunks) = mpsc::unbounded();
        body.unbounded_send(Ok("{".into())).unwrap();
        let request = Request::post("http://localhost/applications");
        let request = request.header("content-type", "application/json");
        let response = self.begin(request, Body::from_stream(chunks)).await;
        Upload { body, response }
    }

    async fn expect_closed(self) {
        let closed = timeout(TIMEOUT, self.connection).await;
        assert!(closed.is_ok(), "the connection is still open");
    }
}

impl Upload {
    async fn finish(self, name: &str) -> StatusCode {
        let Self { body, response } = self;
        let rest = format!("\"name\":\"{name}\"}}");
        body.unbounded_send(Ok(rest.into())).unwrap();
        drop(body);
        status(response).await
    }
}

/// Reads the whole response.
async fn status(response: Responding) -> StatusCode {
    let response = timeout(TIMEOUT, response).await.unwrap().unwrap();
    let (head, body) = response.into_parts();
    body.collect().await.unwrap();
    head.status
}

macro_rules! with_both_protocols {
    ($($test:ident),* $(,)?) => {$(
        mod $test {
            #[tokio::test]
            async fn http1() {
                super::$test(super::Protocol::Http1).await;
            }

            #[tokio::test]
            async fn http2() {
                super::$test(super::Protocol::Http2).await;
            }
        }
    )*};
}

with_both_protocols!(
    a_new_connection_replaces_the_longest_idle_one_and_never_a_busy_one,
    a_new_connection_replaces_one_without_requests,
    idle_connections_are_closed_after_the_idle_timeout,
    a_client_that_reads_hardly_anything_is_disconnected,
    a_slow_body_gets_a_timeout_response,
    a_request_with_very_many_headers_ends_its_connection,
    a_body_that_is_too_large_leaves_the_connection_usable,
    a_stop_finishes_requests_in_flight_and_accepts_no_connections,
    a_stop_aborts_a_request_that_does_not_finish,
);

async fn a_new_connection_replaces_the_longest_idle_one_and_never_a_busy_one(protocol: Protocol) {
    let server = start_server(3).await;
    let mut busy = Peer::connect(&server, protocol).await;
    let upload = busy.begin_upload().await;
    let mut idle = VecDeque::new();
    for _ in 0..5 {
        idle.push_back(Peer::idle(&server, protocol).await);
        if idle.len() > 2 {
            idle.pop_front().unwrap().expect_closed().await;
        }
    }
    for peer in &mut idle {
        peer.expect_usable().await;
    }
    assert_eq!(upload.finish("a").await, 201);
}

async fn a_new_connection_replaces_one_without_requests(protocol: Protocol) {
    let server = start_server(1).await;
    let silent = Peer::connect(&server, protocol).await;
    Peer::idle(&server, protocol).await;
    silent.expect_closed().await;
}

async fn idle_connections_are_closed_after_the_idle_timeout(protocol: Protocol) {
    let server = start_server_with(ServeLimits {
        idle_timeout: Duration::from_secs(1),
        ..ServeLimits::connections(10)
    })
    .await;
    let silent = Peer::connect(&server, protocol).await;
    Peer::idle(&server, protocol).await.expect_closed().await;
    silent.expect_closed().await;
}

async fn a_client_that_reads_hardly_anything_is_disconnected(protocol: Protocol) {
    let server = start_server_with(ServeLimits {
        write_timeout: Duration::from_millis(1_200),
        ..ServeLimits::connections(1)
    })
    .await;
    match protocol {
        Protocol::Http1 => {
            // The responses fill the buffers of both sockets, and the requests those of the other
            // direction.
            let requests = "GET /openapi.json HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(100);
            let mut client = server.connect().await;
            while client.write_all(requests.as_bytes()).await.is_ok() {}
        }
        Protocol::Http2 => {
            // It reads its socket and answers pings, but opens its window for 1 KB a second.
            let mut peer = Peer::connect(&server, protocol).await;
            let request = Request::get("http://localhost/openapi.json");
            let response = peer.begin(request, Body::empty()).await.await.unwrap();
            let mut body = response.into_body();
            while body.frame().await.expect("the response is cut").is_ok() {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            peer.expect_closed().await;
        }
    }
}

async fn a_slow_body_gets_a_timeout_response(protocol: Protocol) {
    let server = start_server(10).await;
    let mut peer = Peer::connect(&server, protocol).await;
    let upload = peer.begin_upload().await;
    Peer::idle(&server, protocol).await;
    advance_clock(Duration::from_secs(10)).await;
    assert_eq!(status(upload.response).await, 408);
}

async fn a_request_with_very_many_headers_ends_its_connection(protocol: Protocol) {
    let server = start_server(10).await;
    let mut peer = Peer::connect(&server, protocol).await;
    let request = Request::get("http://localhost/applications");
    let request = (0..200).fold(request, |request, _| request.header("a", "b"));
    assert_eq!(status(peer.begin(request, Body::empty()).await).await, 431);
    peer.expect_closed().await;
}

async fn a_body_that_is_too_large_leaves_the_connection_usable(protocol: Protocol) {
    let server = start_server(10).await;
    let mut peer = Peer::connect(&server, protocol).await;
    let upload = peer.begin_upload().await;
    assert_eq!(upload.finish(&"x".repeat(300_000)).await, 413);
    peer.expect_usable().await;
}

async fn a_stop_finishes_requests_in_flight_and_accepts_no_connections(protocol: Protocol) {
    let server = start_server(10).await;
    let silent = Peer::connect(&server, protocol).await;
    let mut busy = Peer::connect(&server, protocol).await;
    let upload = busy.begin_upload().await;
    let idle = Peer::idle(&server, protocol).await;
    server.stop.cancel();
    silent.expect_closed().await;
    idle.expect_closed().await;
    let refused = TcpStream::connect(server.address).await;
    assert!(refused.is_err(), "the listener is still open");
    assert_eq!(upload.finish("a").await, 201);
    let stopped = timeout(Duration::from_secs(5), server.serving).await;
    stopped.expect("it runs after its last request").unwrap();
    let listed = server.system.get("/applications").await;
    assert_eq!(listed.body["meta"]["total"], 1);
}

async fn a_stop_aborts_a_request_that_does_not_finish(protocol: Protocol) {
    let server = start_server(10).await;
    let mut peer = Peer::connect(&server, protocol).await;
    let _upload = peer.begin_upload().await;
    Peer::idle(&server, protocol).await;
    let stopped = Instant::now();
    server.stop.cancel();
    while !server.serving.is_finished() {
        let is_in_time = stopped.elapsed() < Duration::from_secs(9);
        assert!(is_in_time, "the server did not stop within 9 seconds");
        advance_clock(Duration::from_millis(100)).await;
    }
    server.serving.await.unwrap();
}
