//! [`Socket`]: the options and the state of a TCP connection whose stream somebody else owns, perhaps inside of TLS.

use std::io;
use std::os::fd::AsRawFd as _;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use super::Stream;

/// Linux refuses a longer time before and between probes, and more probes.
const PROBE_TIME_MAX: Duration = Duration::from_secs(32_767);
const PROBES_MAX: u32 = 127;

/// A handle of a connection. It does not keep the connection open, and needs no file descriptor. The default stands
/// for a stream that has no TCP below it, as in the simulator.
#[derive(Clone, Debug, Default)]
pub struct Socket(Weak<Mutex<Connection>>);

/// How the kernel finds out that the peer has vanished. A zero means the default of the operating system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keepalive {
    /// The silence before the first probe.
    pub idle: Duration,
    /// The time between probes.
    pub interval: Duration,
    /// The connection ends after so many probes without an answer.
    pub count: u32,
    /// The connection ends when sent data has not been acknowledged for so long. Only Linux has this.
    pub user_timeout: Duration,
}

#[derive(Debug)]
struct Connection {
    stream: TcpStream,
    /// The options before the first change.
    system: Option<Keepalive>,
    applied: Option<Keepalive>,
}

impl Socket {
    pub(super) fn of(stream: TcpStream) -> (Stream, Socket) {
        let connection = Arc::new(Mutex::new(Connection { stream, system: None, applied: None }));
        let socket = Socket(Arc::downgrade(&connection));
        (Box::new(SocketStream(connection)), socket)
    }

    /// Turns keepalives on with these options. It makes no system call if they are in effect already.
    ///
    /// # Errors
    /// If the operating system refuses one.
    pub fn set_keepalive(&self, wanted: Keepalive) -> io::Result<()> {
        let Some(connection) = self.0.upgrade() else { return Ok(()) };
        let mut connection = connection.lock();
        let Connection { stream, system, applied } = &mut *connection;
        if applied.replace(wanted) == Some(wanted) {
            return Ok(());
        }
        let options = SockRef::from(&*stream);
        let system = match *system {
            Some(known) => known,
            None => *system.insert(Keepalive {
                idle: options.tcp_keepalive_time()?,
                interval: options.tcp_keepalive_interval()?,
                count: options.tcp_keepalive_retries()?,
                user_timeout: Duration::ZERO,
            }),
        };
        let time = |own: Duration, default: Duration| {
            Duration::min(if own.is_zero() { default } else { own }, PROBE_TIME_MAX)
        };
        let count = if wanted.count == 0 { system.count } else { wanted.count };
        let probes = TcpKeepalive::new()
            .with_time(time(wanted.idle, system.idle))
            .with_interval(time(wanted.interval, system.interval))
            .with_retries(count.min(PROBES_MAX));
        options.set_tcp_keepalive(&probes)?;
        #[cfg(target_os = "linux")]
        options.set_tcp_user_timeout(Some(wanted.user_timeout))?;
        Ok(())
    }

    /// Whether the peer has closed the connection or has vanished, even if some of its data is still unread.
    pub fn is_peer_gone(&self) -> bool {
        #[cfg(target_os = "linux")]
        const CLOSED: libc::c_short = libc::POLLRDHUP;
        #[cfg(not(target_os = "linux"))]
        const CLOSED: libc::c_short = libc::POLLHUP;
        let Some(connection) = self.0.upgrade() else { return false };
        let fd = connection.lock().stream.as_raw_fd();
        let mut watched = libc::pollfd { fd, events: CLOSED, revents: 0 };
        // SAFETY: the call only writes to `watched`, and `connection` keeps the descriptor open.
        unsafe { libc::poll(&mut watched, 1, 0) > 0 }
    }
}

/// The owner of the connection.
struct SocketStream(Arc<Mutex<Connection>>);

impl AsyncRead for SocketStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for SocketStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0.lock().stream).poll_write(cx, buf)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_shutdown(cx)
    }
}
