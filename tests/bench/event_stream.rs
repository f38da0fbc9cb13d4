//! A user who follows the events of an application. Reads only what the measurements need, because
//! it shares the machine with the measured server.

use crate::application::Application;
use anyhow::{Result, ensure};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{sleep, sleep_until};

/// The last chunk of a response (RFC 9112, 7.1).
const LAST_CHUNK: &[u8] = b"0\r\n";
/// After a refused request.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long a server may refuse a client that returns.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct EventStream {
    connection: BufReader<TcpStream>,
    line: Vec<u8>,
    user_token: String,
    last_id: String,
    /// How long the client has to wait after the end of the stream. Zero until the server says so.
    return_after: Duration,
}

impl EventStream {
    /// Returns once the stream has begun: after the event `last_id`, or with the next one if that
    /// is empty.
    pub(crate) async fn open(
        application: &Application,
        user_token: &str,
        last_id: &str,
    ) -> Result<Self> {
        let mut connection = TcpStream::connect(application.address).await?;
        let request = format!(
            "GET {}/events HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: text/event-stream\r\n\
             Authorization: Bearer {user_token}\r\nLast-Event-ID: {last_id}\r\n\r\n",
            application.path
        );
        connection.write_all(request.as_bytes()).await?;
        let mut stream = Self {
            connection: BufReader::new(connection),
            line: Vec::new(),
            user_token: user_token.to_owned(),
            last_id: String::new(),
            return_after: Duration::ZERO,
        };
        stream.read_line().await?;
        ensure!(
            stream.line.starts_with(b"HTTP/1.1 200 "),
            "expected a stream, got {:?}",
            String::from_utf8_lossy(&stream.line)
        );
        while stream.last_id.is_empty() {
            ensure!(stream.read_line().await?, "the stream ended at once");
        }
        Ok(stream)
    }

    /// The number with which the text of the next new message begins. `None` if the server ends the
    /// stream. Fails if events are lost.
    pub(crate) async fn next_message(&mut self) -> Result<Option<usize>> {
        while self.read_line().await? {
            ensure!(
                !self.line.starts_with(b"event: reset"),
                "the server cannot continue a stream after {}",
                self.last_id
            );
            if let Some(number) = message_number(&self.line) {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    /// Reads until the server ends the stream because it stops.
    pub(crate) async fn read_to_end(mut self) -> Result<EndedStream> {
        while self.next_message().await?.is_some() {}
        ensure!(
            !self.return_after.is_zero(),
            "a stream was closed while the server was running"
        );
        Ok(EndedStream {
            user_token: self.user_token,
            last_id: self.last_id,
            returns_at: Instant::now() + self.return_after,
        })
    }

    /// Reads the next line into `line`. Returns false at the end of the stream.
    async fn read_line(&mut self) -> Result<bool> {
        self.line.clear();
        let length = self.connection.read_until(b'\n', &mut self.line).await?;
        if let Some(id) = self.line.strip_prefix(b"id: ") {
            self.last_id.clear();
            self.last_id.push_str(std::str::from_utf8(id)?.trim_end());
        } else if let Some(pause_ms) = self.line.strip_prefix(b"retry: ") {
            let pause_ms = std::str::from_utf8(pause_ms)?.trim_end().parse()?;
            self.return_after = Duration::from_millis(pause_ms);
        }
        Ok(length > 0 && self.line != LAST_CHUNK)
    }
}

/// A stream that the server has ended.
pub(crate) struct EndedStream {
    user_token: String,
    last_id: String,
    returns_at: Instant,
}

impl EndedStream {
    /// Continues the stream at the time that the server has chosen. Returns it after the next
    /// message.
    pub(crate) async fn resume(&self, application: &Application) -> Result<EventStream> {
        sleep_until(self.returns_at.into()).await;
        let deadline = Instant::now() + REFUSED_TIMEOUT;
        let mut stream = loop {
            // A server that is busy refuses some clients, which try again.
            match EventStream::open(application, &self.user_token, &self.last_id).await {
                Ok(stream) => break stream,
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        };
        let message = stream.next_message().await?;
        ensure!(message.is_some(), "a resumed stream ended");
        Ok(stream)
    }
}

fn message_number(line: &[u8]) -> Option<usize> {
    let data = std::str::from_utf8(line.strip_prefix(b"data: ")?).ok()?;
    let (_, content) = data.split_once(r#""content":""#)?;
    let (number, _) = content.split_once(' ')?;
    number.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    fn chunk(text: &str) -> String {
        format!("{:x}\r\n{text}\r\n", text.len())
    }

    #[tokio::test]
    async fn a_stream_is_read_until_the_server_ends_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let application = Application::nonexistent(listener.local_addr().unwrap(), 1);
        let chunks = [
            "id: 7-ab\nevent: position\ndata: {}\n\n",
            "id: 8-cd\nevent: message.created\ndata: {\"number\":5,\"content\":\"12 words\"}\n\n",
            "retry: 3000\nid: 8-cd\nevent: position\ndata: {}\n\n",
            "",
        ];
        let response = format!("HTTP/1.1 200 OK\r\n\r\n{}", chunks.map(chunk).concat());
        let serve = async {
            let (mut connection, _) = listener.accept().await.unwrap();
            connection.write_all(response.as_bytes()).await.unwrap();
            connection
        };
        let open = EventStream::open(&application, "token", "");
        let (stream, _connection) = tokio::join!(open, serve);
        let mut stream = stream.unwrap();
        assert_eq!(stream.last_id, "7-ab");
        assert_eq!(stream.next_message().await.unwrap(), Some(12));
        let ended = stream.read_to_end().await.unwrap();
        assert_eq!(ended.last_id, "8-cd");
        assert!(ended.returns_at > Instant::now());
    }
}
