//! The network interface of a node: byte streams to addresses `host:port`.

use std::io;

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

use super::Socket;

/// A stream of bytes in both directions.
pub trait Io: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Io for T {}

/// A connection.
pub type Stream = Box<dyn Io>;

/// A listening port.
pub trait Listener: Send {
    /// The next connection and the peer's address. Cancel-safe: dropping the future loses no connection.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>>;

    /// The same, with a handle for the options of the connection.
    fn accept_with_socket(&mut self) -> BoxFuture<'_, io::Result<(Stream, String, Socket)>> {
        let accepting = self.accept();
        Box::pin(async move { accepting.await.map(|(stream, peer)| (stream, peer, Socket::default())) })
    }

    /// The listening address. If port 0 was asked for, it contains the port that was chosen.
    fn addr(&self) -> io::Result<String>;
}

/// Listens and connects.
pub trait Net: Send + Sync + 'static {
    /// Listens on this address; port 0 means any free port.
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>>;

    /// Connects to this address. The caller sets the deadline.
    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>>;

    /// Connects to a server outside of the cluster. The kernel buffers little of what is written to this connection, so
    /// the progress of writes shows the progress of an upload.
    fn connect_outbound<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        self.connect(to)
    }
}

/// No network.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoNet;

impl Net for NoNet {
    fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }

    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}
