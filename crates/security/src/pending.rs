//! [`Pending`]: the connections of a port that have not authenticated yet.
//!
//! Their number is limited, but a new one is never refused: then silent connections could keep all others out. Instead
//! it displaces the oldest one of the host that has the most.

use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use base::env::Stream;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// More than the connections that the pools of many applications open at the same moment.
pub const PENDING_MAX: usize = 2048;

/// The connections of a port that have not authenticated yet, by host. Cheap to clone.
#[derive(Clone)]
pub struct Pending(Arc<Mutex<Hosts>>);

struct Hosts {
    room: usize,
    len: usize,
    next: u64,
    /// The connections of each host, by age.
    all: BTreeMap<String, BTreeMap<u64, CancellationToken>>,
}

/// The place of a connection among the pending ones. Dropping it frees the place.
pub struct Ticket {
    pending: Pending,
    host: String,
    number: u64,
    displaced: CancellationToken,
}

/// The address of a peer without its port.
pub(crate) fn host_of(peer: &str) -> &str {
    peer.rsplit_once(':').map_or(peer, |(host, _)| host)
}

impl Default for Pending {
    fn default() -> Pending {
        Pending::new(PENDING_MAX)
    }
}

impl Pending {
    /// Room for so many connections.
    pub fn new(room: usize) -> Pending {
        Pending(Arc::new(Mutex::new(Hosts { room, len: 0, next: 0, all: BTreeMap::new() })))
    }

    /// Adds a connection from this address.
    pub fn enter(&self, peer: &str) -> Ticket {
        self.enter_within(peer, usize::MAX)
    }

    /// The same while there is room for at most so many, because others use the rest.
    pub fn enter_within(&self, peer: &str, room: usize) -> Ticket {
        let mut hosts = self.0.lock();
        if hosts.len >= hosts.room.min(room) {
            let oldest = |(host, of_host): (&String, &BTreeMap<u64, _>)| {
                Some((of_host.len(), std::cmp::Reverse(*of_host.keys().next()?), host.clone()))
            };
            if let Some((_, number, host)) = hosts.all.iter().filter_map(oldest).max() {
                hosts.remove(&host, number.0).inspect(CancellationToken::cancel);
            }
        }
        let (host, number, displaced) = (host_of(peer).to_owned(), hosts.next, CancellationToken::new());
        (hosts.next, hosts.len) = (number + 1, hosts.len + 1);
        hosts.all.entry(host.clone()).or_default().insert(number, displaced.clone());
        Ticket { pending: self.clone(), host, number, displaced }
    }
}

impl Hosts {
    fn remove(&mut self, host: &str, number: u64) -> Option<CancellationToken> {
        let of_host = self.all.get_mut(host)?;
        let removed = of_host.remove(&number)?;
        if of_host.is_empty() {
            self.all.remove(host);
        }
        self.len -= 1;
        Some(removed)
    }
}

impl Ticket {
    /// Resolves when the connection must be closed to make room.
    pub async fn displaced(&self) {
        self.displaced.cancelled().await;
    }

    /// A stream that keeps the place as long as it exists, and fails when it is displaced.
    pub fn attach(self, stream: Stream) -> Stream {
        let displaced = Box::pin(self.displaced.clone().cancelled_owned());
        Box::new(Displaceable { stream, displaced, _ticket: self })
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.pending.0.lock().remove(&self.host, self.number);
    }
}

struct Displaceable {
    stream: Stream,
    displaced: Pin<Box<WaitForCancellationFutureOwned>>,
    _ticket: Ticket,
}

impl Displaceable {
    fn open(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut Stream>> {
        match self.displaced.as_mut().poll(cx) {
            Poll::Ready(()) => Err(io::ErrorKind::ConnectionAborted.into()),
            Poll::Pending => Ok(Pin::new(&mut self.stream)),
        }
    }
}

impl AsyncRead for Displaceable {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.open(cx)?.poll_read(cx, buf)
    }
}

impl AsyncWrite for Displaceable {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.open(cx)?.poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.open(cx)?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.open(cx)?.poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::io::AsyncReadExt as _;

    use super::*;

    fn is_displaced(ticket: &Ticket) -> bool {
        ticket.displaced().now_or_never().is_some()
    }

    #[test]
    fn a_host_with_many_connections_displaces_only_its_own() {
        let pending = Pending::new(4);
        let honest = pending.enter("10.0.0.1:1");
        let flood: Vec<Ticket> = (0..10).map(|port| pending.enter(&format!("10.0.0.2:{port}"))).collect();
        assert!(!is_displaced(&honest));
        assert_eq!(flood.iter().position(|ticket| !is_displaced(ticket)), Some(7));
        drop((honest, flood));
        let hosts = pending.0.lock();
        assert!(hosts.all.is_empty() && hosts.len == 0);
    }

    #[tokio::test]
    async fn a_displaced_stream_fails() {
        let (pending, (_client, server)) = (Pending::new(1), tokio::io::duplex(8));
        let mut stream = pending.enter("a:1").attach(Box::new(server));
        let (read, _next) = tokio::join!(stream.read_u8(), async { pending.enter("a:2") });
        assert_eq!(read.map_err(|error| error.kind()), Err(io::ErrorKind::ConnectionAborted));
    }
}
