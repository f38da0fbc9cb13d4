//! Lets connections take turns at reading.
//!
//! hyper parses all that a socket has before it lets another task run. With HTTP/2, a few bytes can
//! be a head of many kilobytes (RFC 7541, 7.3).

use std::io::Result;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, ReadBuf};

const BYTES_PER_TURN: usize = 4 * 1024;

pub(super) struct YieldingReader<R> {
    reader: R,
    bytes_in_turn: usize,
}

impl<R> YieldingReader<R> {
    pub(super) fn new(reader: R) -> Self {
        Self {
            reader,
            bytes_in_turn: 0,
        }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for YieldingReader<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<()>> {
        if self.bytes_in_turn >= BYTES_PER_TURN {
            self.bytes_in_turn = 0;
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.reader).poll_read(context, buffer);
        self.bytes_in_turn = match read {
            Poll::Ready(_) => self.bytes_in_turn + buffer.filled().len() - before,
            Poll::Pending => 0,
        };
        read
    }
}
