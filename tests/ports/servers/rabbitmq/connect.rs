//! Which servers a connection trusts, and the errors while there is no connection.

use super::commands::{TIMEOUT, consume, message, next_delivery, publish};
use super::virtual_host::{VirtualHost, in_virtual_host, wait_until_ready};
use adapters::rabbitmq::{RabbitQueue, RabbitSettings};
use model::command::Queue;
use model::endpoint::{Endpoint, Trust};
use ports::Publisher;
use std::time::{Duration, Instant};
use testkit::servers;

fn settings(host: &VirtualHost, url: String, ca_pem: Option<Vec<u8>>) -> RabbitSettings {
    let trust = Trust {
        ca_pem,
        plaintext: url.starts_with("amqp://"),
    };
    RabbitSettings {
        endpoint: Endpoint {
            url: url.into(),
            trust,
        },
        ..host.settings()
    }
}

/// Waits until the error of `ready` contains `expected`, and returns it.
async fn ready_error(queue: &RabbitQueue, expected: &str) -> String {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let text = queue.ready().await.unwrap_err().to_string();
        if text.contains(expected) {
            return text;
        }
        assert!(Instant::now() < deadline, "{text}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_broker_with_a_trusted_certificate_is_used() {
    let (Some(server), Some(ca)) = (
        servers::address(servers::RABBITMQ_TLS),
        servers::address(servers::CA_FILE),
    ) else {
        return;
    };
    let ca = std::fs::read(ca).unwrap();
    in_virtual_host(|host| async move {
        let url = format!("{}/{}", server.trim_end_matches('/'), host.vhost);
        let queue = RabbitQueue::open(settings(&host, url.clone(), Some(ca))).unwrap();
        wait_until_ready(&queue).await;
        publish(&queue, message(1)).await.unwrap();
        let mut deliveries = consume(&queue, Queue::Messages).await;
        next_delivery(&mut *deliveries).await.settlement.ack().await;

        // Without `ca_pem` only the system's authorities are trusted, and none of them signed the
        // certificate.
        let queue = RabbitQueue::open(settings(&host, url, None)).unwrap();
        let text = ready_error(&queue, "certificate").await;
        assert!(text.contains("amqps://127.0.0.1"), "{text}");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_about_a_refused_login_or_a_missing_virtual_host_contain_no_password() {
    in_virtual_host(|host| async move {
        let (_, place) = host.server.rsplit_once('@').unwrap();
        let unknown_user = format!("amqp://chatsystem:hunter2@{place}/{}", host.vhost);
        let missing_host = format!("{}/missing", host.server);
        for (url, expected) in [
            (unknown_user, "ACCESS_REFUSED"),
            (missing_host, "not found"),
        ] {
            let queue = RabbitQueue::open(settings(&host, url, None)).unwrap();
            let text = ready_error(&queue, expected).await;
            assert!(text.contains(place), "{text}");
            assert!(
                !text.contains("hunter2") && !text.contains("development"),
                "{text}"
            );
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_starts_later_is_found() {
    in_virtual_host(|host| async move {
        // The port is taken, but refuses connections until a proxy to the server listens there.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = socket.local_addr().unwrap();
        let (login, server) = host.server.rsplit_once('@').unwrap();
        let url = format!("{login}@{address}/{}", host.vhost);
        let queue = RabbitQueue::open(settings(&host, url, None)).unwrap();
        let mut deliveries = consume(&queue, Queue::Messages).await;
        ready_error(&queue, "refused").await;
        let listener = socket.listen(1_024).unwrap();
        let server = server.to_owned();
        let proxy = tokio::spawn(async move {
            while let Ok((mut from, _)) = listener.accept().await {
                let mut to = tokio::net::TcpStream::connect(&server).await.unwrap();
                tokio::spawn(
                    async move { tokio::io::copy_bidirectional(&mut from, &mut to).await },
                );
            }
        });
        wait_until_ready(&queue).await;
        publish(&queue, message(1)).await.unwrap();
        next_delivery(&mut *deliveries).await.settlement.ack().await;
        proxy.abort();
    })
    .await;
}
