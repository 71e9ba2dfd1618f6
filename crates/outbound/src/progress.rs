//! [`Progress`]: tells a slow connection from a dead one, by the time since it has last moved a byte.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use base::env::Stream;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, timeout_at};

use crate::{Error, Host, Result};

/// When a connection has last moved a byte.
#[derive(Clone)]
pub(crate) struct Progress(Arc<Mutex<Instant>>);

impl Progress {
    pub fn start() -> Progress {
        Progress(Arc::new(Mutex::new(Instant::now())))
    }

    /// Wraps a stream, so that its reads and writes count as progress.
    pub fn watch(&self, socket: Stream) -> Stream {
        Box::new(WatchedSocket { socket, progress: self.clone() })
    }

    /// Runs `work` until it ends, or until no byte has moved for `silent_max`.
    pub async fn unless_stalled<T>(
        &self,
        host: &Host,
        silent_max: Option<Duration>,
        work: impl Future<Output = T>,
    ) -> Result<T> {
        let Some(silent_max) = silent_max else { return Ok(work.await) };
        let mut work = pin!(work);
        *self.0.lock() = Instant::now();
        loop {
            let moved = *self.0.lock();
            if let Ok(done) = timeout_at(moved + silent_max, &mut work).await {
                return Ok(done);
            }
            if *self.0.lock() == moved {
                return Err(Error::Silent(host.clone(), silent_max));
            }
        }
    }

    fn note<T>(&self, poll: Poll<T>) -> Poll<T> {
        if poll.is_ready() {
            *self.0.lock() = Instant::now();
        }
        poll
    }
}

struct WatchedSocket {
    socket: Stream,
    progress: Progress,
}

impl AsyncRead for WatchedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.socket).poll_read(cx, buf);
        self.progress.note(read)
    }
}

impl AsyncWrite for WatchedSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(cx, buf);
        self.progress.note(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(cx, bufs);
        self.progress.note(written)
    }

    /// Otherwise hyper copies each file into a buffer.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
