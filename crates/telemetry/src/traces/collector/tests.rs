//! Tests of the URL that traces are sent to, and of the collectors that are trusted.

use super::*;
use model::endpoint::Trust;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

fn endpoint(url: &str, ca_pem: Option<Vec<u8>>) -> Endpoint {
    let plaintext = url.starts_with("http://");
    Endpoint {
        url: url.into(),
        trust: Trust { ca_pem, plaintext },
    }
}

#[test]
fn the_path_of_traces_is_appended_to_the_address() {
    for (base, url) in [
        ("http://collector:4318", "http://collector:4318/v1/traces"),
        ("https://c/otlp/", "https://c/otlp/v1/traces"),
    ] {
        assert_eq!(traces_url(Url::parse(base).unwrap()).as_str(), url);
    }
}

#[tokio::test]
async fn the_target_of_a_collector_contains_no_password() {
    let url = "https://us:secret@collector:4318/otlp";
    let collector = Collector::new(&endpoint(url, None)).unwrap();
    assert_eq!(collector.target(), "https://collector:4318/otlp/v1/traces");
}

#[tokio::test(flavor = "multi_thread")]
async fn traces_are_sent_only_to_a_collector_with_a_trusted_certificate() {
    let Certificates { acceptor, ca_pem } = certificates();
    let url = accepting_collector(acceptor).await;
    let post = async |ca_pem| {
        let collector = Collector::new(&endpoint(&url, ca_pem)).unwrap();
        let sent = collector.send_bytes(Request::new(Bytes::from_static(b"spans")));
        sent.await
    };
    assert_eq!(post(Some(ca_pem)).await.unwrap().status(), 200);
    let refused = post(None).await.unwrap_err().to_string();
    assert!(refused.contains("certificate"), "{refused}");

    let garbage = Collector::new(&endpoint(&url, Some(b"garbage".to_vec())));
    assert!(matches!(garbage, Err(Error::Invalid { .. })));
}

/// Starts a TLS server that responds to every request with 200; returns its URL.
async fn accepting_collector(acceptor: TlsAcceptor) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((connection, _)) = listener.accept().await {
            let Ok(mut connection) = acceptor.accept(connection).await else {
                continue;
            };
            let mut request = [0; 4_096];
            let response = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
            if connection.read(&mut request).await.is_ok() {
                connection.write_all(response).await.ok();
                connection.shutdown().await.ok();
            }
        }
    });
    url
}

struct Certificates {
    acceptor: TlsAcceptor,
    ca_pem: Vec<u8>,
}

/// The certificates of the servers that tests run against.
fn certificates() -> Certificates {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/certificates");
    let file = |name: &str| std::fs::read(format!("{directory}/{name}")).unwrap();
    let chain = CertificateDer::from_pem_slice(&file("server.pem")).unwrap();
    let secret = PrivateKeyDer::from_pem_slice(&file("server.key")).unwrap();
    let _ = rustls::crypto::ring::default_provider().install_default();
    let config = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(vec![chain], secret)
        .unwrap();
    Certificates {
        acceptor: TlsAcceptor::from(Arc::new(config)),
        ca_pem: file("ca.pem"),
    }
}
