//! A minimal HTTP/1.1 client, which opens a connection for each request.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) body: String,
}

impl Response {
    /// The value of the first `"name":` in the body, without quotes.
    pub(crate) fn field(&self, name: &str) -> &str {
        let (_, rest) = self
            .body
            .split_once(&format!("\"{name}\":"))
            .expect(&self.body);
        rest.split([',', '}'])
            .next()
            .expect("split gives at least one part")
            .trim_matches('"')
    }
}

pub(crate) fn get(address: SocketAddr, path: &str, key: Option<&str>) -> io::Result<Response> {
    send(address, "GET", path, key, "")
}

pub(crate) fn post(
    address: SocketAddr,
    path: &str,
    key: Option<&str>,
    body: &str,
) -> io::Result<Response> {
    send(address, "POST", path, key, body)
}

fn send(
    address: SocketAddr,
    method: &str,
    path: &str,
    key: Option<&str>,
    body: &str,
) -> io::Result<Response> {
    let key = key
        .map(|key| format!("Authorization: Bearer {key}\r\n"))
        .unwrap_or_default();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n{key}\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(20)))?;
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let incomplete = || io::Error::from(io::ErrorKind::UnexpectedEof);
    let (head, body) = response.split_once("\r\n\r\n").ok_or_else(incomplete)?;
    let status = head
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok());
    Ok(Response {
        status: status.ok_or_else(incomplete)?,
        body: body.to_owned(),
    })
}
