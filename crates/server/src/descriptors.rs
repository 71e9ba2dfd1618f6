//! [`Shares`]: how a node divides the file descriptors that its process may have.
//!
//! An engine that cannot open a file fails, and stops the node. So each port has a share that it never exceeds, and
//! connections cannot take the descriptors of the engines, of temporary files, or of another port.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use base::env::{Listener, Socket, Stream};
use proto::BoxFuture;
use security::{PENDING_MAX, Pending};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// For the log engine, both engines' logs and manifests, the runtime, the ports, and short uses such as DNS.
const FIXED: usize = 96;
/// Pause after a failed accept.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// A port logs at most one failed accept in this time.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// The descriptors for each purpose.
#[derive(Clone, Copy, Debug)]
pub struct Shares {
    /// Open data files of the data engine.
    pub data_files: usize,
    /// Files of sorts, cursors and large transactions.
    pub(crate) temporary_files: usize,
    /// SQL sessions.
    pub sessions: usize,
    /// For each port: connections that are neither sessions nor from nodes. At the SQL port they may also use what the
    /// sessions leave.
    pub(crate) pending: usize,
    /// Connections from other nodes, up to two from each. As many are kept for those to other nodes.
    pub(crate) peers: usize,
}

impl Shares {
    /// The shares of a process that may have so many descriptors.
    pub fn of(limit: usize) -> Shares {
        let limit = limit.min(1 << 24);
        // The first 16,384 leave room for the default number of sessions.
        let data_files = (limit / 8).clamp(32, 1000) + (limit.saturating_sub(16_384) / 4).min(99_000);
        let temporary_files = (limit / 16).max(16);
        let (pending, peers) = ((limit / 32).clamp(8, PENDING_MAX), (limit / 32).clamp(16, 1024));
        let reserve = FIXED + data_files + temporary_files + 3 * pending + 2 * peers;
        // An operator must be able to log in, however low the limit is.
        Shares { data_files, temporary_files, sessions: limit.saturating_sub(reserve).max(8), pending, peers }
    }
}

/// A listener with at most `room` open connections, and one more that has just arrived and displaces another. Further
/// ones wait in the kernel's queue. With `displacing`, each connection can be displaced for as long as it is open.
pub(crate) fn bounded(
    plain: Box<dyn Listener>,
    room: usize,
    displacing: Option<Pending>,
) -> Box<dyn Listener> {
    Box::new(BoundedListener { plain, permits: Arc::new(Semaphore::new(room + 1)), displacing, logged: None })
}

struct BoundedListener {
    plain: Box<dyn Listener>,
    permits: Arc<Semaphore>,
    displacing: Option<Pending>,
    logged: Option<Instant>,
}

impl Listener for BoundedListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>> {
        Box::pin(async move { self.accept_with_socket().await.map(|(stream, peer, _)| (stream, peer)) })
    }

    fn accept_with_socket(&mut self) -> BoxFuture<'_, io::Result<(Stream, String, Socket)>> {
        Box::pin(async move {
            let permit = self.permits.clone().acquire_owned().await.map_err(io::Error::other)?;
            let (stream, peer, socket) = loop {
                match self.plain.accept_with_socket().await {
                    Ok(accepted) => break accepted,
                    Err(error) if self.logged.is_none_or(|at| at.elapsed() > LOG_EVERY) => {
                        self.logged = Some(Instant::now());
                        let addr = self.plain.addr().unwrap_or_default();
                        tracing::warn!(addr, %error, "cannot accept a connection");
                    }
                    Err(_) => {}
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            };
            let stream: Stream = Box::new(CountedStream { stream, _permit: permit });
            Ok(match &self.displacing {
                Some(pending) => (pending.enter(&peer).attach(stream), peer, socket),
                None => (stream, peer, socket),
            })
        })
    }

    fn addr(&self) -> io::Result<String> {
        self.plain.addr()
    }
}

/// The permit is returned after the socket is closed.
struct CountedStream {
    stream: Stream,
    _permit: OwnedSemaphorePermit,
}

impl AsyncRead for CountedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for CountedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_get_what_the_reserve_leaves() {
        assert_eq!(Shares::of(1024).sessions, 576);
        assert_eq!(Shares::of(0).sessions, 8);
        assert!(Shares::of(16_384).sessions > 10_000);
        assert_eq!(Shares::of(usize::MAX).data_files, 100_000);
    }
}
