//! [`Connection`]: TCP and TLS to a server. It is given up when no byte moves, however long a request takes.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use std::{fmt, io};

use base::env::{Env, Stream};
use http::Uri;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use object_store::client::{HttpError, HttpErrorKind, HttpRequestBody};
use parking_lot::Mutex;
use security::client::{self, Verify};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::rustls;
use tokio_util::task::AbortOnDropHandle;

pub(crate) const SILENT_MAX: Duration = Duration::from_secs(12);
/// A SeaweedFS that has just started takes up to 15 s for the first write to a bucket.
pub(crate) const SILENT_WRITE_MAX: Duration = Duration::from_secs(20);

/// Where a request goes. It is shown as the header `Host` has it.
#[derive(PartialEq, Eq)]
pub(crate) struct Server {
    is_secure: bool,
    /// An IPv6 address has brackets.
    host: String,
    port: u16,
}

impl Server {
    pub fn of(uri: &Uri) -> Option<Server> {
        let is_secure = uri.scheme_str().filter(|scheme| matches!(*scheme, "http" | "https"))? == "https";
        let port = uri.port_u16().unwrap_or(usual_port(is_secure));
        Some(Server { is_secure, host: uri.host()?.to_ascii_lowercase(), port })
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port == usual_port(self.is_secure) {
            true => f.write_str(&self.host),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

fn usual_port(is_secure: bool) -> u16 {
    if is_secure { 443 } else { 80 }
}

pub(crate) struct Connection {
    pub sender: SendRequest<HttpRequestBody>,
    pub progress: Progress,
    _driver: AbortOnDropHandle<()>,
}

impl Connection {
    pub async fn open(env: &Env, server: &Server) -> Result<Connection, HttpError> {
        let progress = Progress(Arc::new(Mutex::new(Instant::now())));
        let connecting = async {
            let stream = connect(env, server, progress.clone()).await?;
            http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)
        };
        let failed = |error: io::Error| {
            // Repeating does not mend a certificate.
            let is_tls = error.get_ref().is_some_and(|cause| cause.is::<rustls::Error>());
            let kind = if is_tls { HttpErrorKind::InvalidRequest } else { HttpErrorKind::Connect };
            let hint =
                if is_tls { " (SSL_CERT_FILE names further authorities; http:// uses no TLS)" } else { "" };
            HttpError::new_boxed(kind, format!("cannot connect to {server}: {error}{hint}").into())
        };
        let (sender, driver) =
            progress.unless_stalled(server, SILENT_MAX, async { connecting.await.map_err(failed) }).await?;
        // The sender reports each error that matters.
        let driver = env.spawn("s3-connection", async move { drop(driver.await) });
        Ok(Connection { sender, progress, _driver: AbortOnDropHandle::new(driver) })
    }
}

async fn connect(env: &Env, server: &Server, progress: Progress) -> io::Result<Stream> {
    let host = server.host.trim_matches(['[', ']']);
    let socket = TcpStream::connect((host, server.port)).await?;
    socket.set_nodelay(true)?;
    limit_unsent_bytes(&socket);
    let stream = WatchedSocket { socket, progress };
    if !server.is_secure {
        return Ok(Box::new(stream));
    }
    // For each connection, so that new authorities need no restart.
    let config =
        env.run_blocking(|| client::system_config(Verify::Host, None)).await.map_err(io::Error::other)?;
    Ok(client::connect(Box::new(stream), host, config).await?.0)
}

/// Without a limit the kernel takes megabytes at once, and a slow upload then looks like a silent server.
#[cfg(target_os = "linux")]
fn limit_unsent_bytes(socket: &TcpStream) {
    use std::os::fd::AsRawFd as _;
    let bytes: libc::c_int = 128 << 10;
    let (value, size) = ((&raw const bytes).cast(), size_of_val(&bytes) as libc::socklen_t);
    // SAFETY: the call only reads `bytes`, which outlives it. If it fails, there is no limit.
    unsafe { libc::setsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, libc::TCP_NOTSENT_LOWAT, value, size) };
}

#[cfg(not(target_os = "linux"))]
fn limit_unsent_bytes(_socket: &TcpStream) {}

/// When a connection has last moved a byte.
#[derive(Clone)]
pub(crate) struct Progress(Arc<Mutex<Instant>>);

impl Progress {
    pub async fn unless_stalled<T>(
        &self,
        server: &Server,
        silent_max: Duration,
        work: impl Future<Output = Result<T, HttpError>>,
    ) -> Result<T, HttpError> {
        let mut work = pin!(work);
        *self.0.lock() = Instant::now();
        loop {
            let moved = *self.0.lock();
            if let Ok(done) = timeout_at(moved + silent_max, &mut work).await {
                return done;
            }
            if *self.0.lock() == moved {
                let why = format!("{server} has been silent for {} s", silent_max.as_secs());
                return Err(HttpError::new_boxed(HttpErrorKind::Timeout, why.into()));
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
    socket: TcpStream,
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
