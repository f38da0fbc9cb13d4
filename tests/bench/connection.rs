//! An HTTP/1.1 connection that is kept alive. It sends prepared requests with as little work as
//! possible, because it shares the machine with the measured server.

use anyhow::{Context, Result, ensure};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub(crate) struct Connection {
    stream: TcpStream,
    response: Vec<u8>,
}

impl Connection {
    pub(crate) async fn open(address: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(address)
            .await
            .with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream,
            response: Vec::with_capacity(32 * 1024),
        })
    }

    /// Sends a request and returns the body of the response. Fails unless the response has this
    /// status.
    pub(crate) async fn request(&mut self, request: &[u8], status: u16) -> Result<&[u8]> {
        let (got, body) = self.exchange(request).await?;
        let shown = String::from_utf8_lossy;
        ensure!(
            got == status,
            "expected {status}, got {got}: {}",
            shown(body)
        );
        Ok(body)
    }

    /// Sends a request, and returns the status and the body of the response.
    pub(crate) async fn exchange(&mut self, request: &[u8]) -> Result<(u16, &[u8])> {
        self.stream.write_all(request).await?;
        self.response.clear();
        loop {
            let read = self.stream.read_buf(&mut self.response).await?;
            ensure!(
                read > 0,
                "the server closed the connection before the end of the response"
            );
            let Some(head) = Head::parse(&self.response)? else {
                continue;
            };
            if self.response.len() < head.response_bytes {
                continue;
            }
            return Ok((head.status, &self.response[head.bytes..head.response_bytes]));
        }
    }
}

/// A request without a body.
pub(crate) fn get(path: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n").into_bytes()
}

/// Like `get`, with a key.
pub(crate) fn get_with(path: &str, key: &str) -> Vec<u8> {
    with_header(&get(path), &format!("Authorization: Bearer {key}\r\n"))
}

/// A request with a JSON body and a key.
pub(crate) fn post(path: &str, key: &str, body: &serde_json::Value) -> Vec<u8> {
    let body = body.to_string();
    format!(
        "POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {key}\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
    .into_bytes()
}

/// A PUT without a body.
pub(crate) fn put(path: &str, key: &str) -> Vec<u8> {
    format!(
        "PUT {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {key}\r\n\
         Content-Length: 0\r\n\r\n"
    )
    .into_bytes()
}

/// Adds a header to a request. `line` must end with CR LF.
pub(crate) fn with_header(request: &[u8], line: &str) -> Vec<u8> {
    let first = request.iter().position(|byte| *byte == b'\n');
    let (first, rest) = request.split_at(first.map_or(0, |end| end + 1));
    [first, line.as_bytes(), rest].concat()
}

#[derive(Debug, PartialEq, Eq)]
struct Head {
    status: u16,
    bytes: usize,
    /// Head and body.
    response_bytes: usize,
}

impl Head {
    /// `None` while the head is incomplete. Fails on a response without `Content-Length`, unless
    /// its status is 204, which never has a body.
    fn parse(response: &[u8]) -> Result<Option<Self>> {
        let end = response.windows(4).position(|bytes| bytes == b"\r\n\r\n");
        let Some(end) = end.map(|end| end + 4) else {
            return Ok(None);
        };
        let head = std::str::from_utf8(&response[..end])
            .context("the head of the response is not UTF-8")?;
        let status = head.get(9..12).context("the response has no status")?;
        let status: u16 = status.parse()?;
        let length = head.lines().find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.eq_ignore_ascii_case("content-length")
                .then(|| value.trim())
        });
        let length: usize = match (length, status) {
            (None, 204) => 0,
            (length, _) => length
                .context("the response has no Content-Length")?
                .parse()?,
        };
        Ok(Some(Self {
            status,
            bytes: end,
            response_bytes: end + length,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_complete_head_contains_the_status_and_the_length() {
        let response = b"HTTP/1.1 201 Created\r\nX: y\r\ncontent-length: 5\r\n\r\nab";
        let head = Head::parse(response).unwrap().unwrap();
        assert_eq!(
            (head.status, head.response_bytes),
            (201, response.len() + 3)
        );
        assert_eq!(Head::parse(&response[..30]).unwrap(), None);
        assert!(Head::parse(b"HTTP/1.1 200 OK\r\n\r\n").is_err());
        let empty = b"HTTP/1.1 204 No Content\r\n\r\n";
        let head = Head::parse(empty).unwrap().unwrap();
        assert_eq!((head.status, head.response_bytes), (204, empty.len()));
    }
}
