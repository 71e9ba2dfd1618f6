//! The environment of a real process. No other code reads the real clock or the real entropy.
#![allow(clippy::disallowed_methods)] // clippy.toml bans these calls everywhere else.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures::future::BoxFuture;
use hybrid_clock::Uptime;
use tokio::net::{TcpListener, TcpStream};

use super::{Blocking, Env, Listener, Net, PhysicalClock, Rng, Socket, Source, Stream};

/// The operating system's clock.
pub struct OsClock {
    start: Instant,
    boot: Option<u128>,
}

impl OsClock {
    /// A clock whose monotonic reading starts now.
    pub fn new() -> OsClock {
        OsClock { start: Instant::now(), boot: boot_id() }
    }
}

impl Default for OsClock {
    fn default() -> Self {
        Self::new()
    }
}

impl PhysicalClock for OsClock {
    fn wall(&self) -> u64 {
        // A clock before 1970 or after 2554 is broken: 0 makes the node refuse to serve (T12).
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .ok()
            .and_then(|since| u64::try_from(since.as_nanos()).ok())
            .unwrap_or(0)
    }

    fn monotonic(&self) -> Duration {
        self.start.elapsed()
    }

    fn uptime(&self) -> Option<Uptime> {
        Some(Uptime { boot: self.boot?, elapsed: since_boot()? })
    }
}

/// The id of this boot of the machine. Linux generates a new one at each boot.
fn boot_id() -> Option<u128> {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    u128::from_str_radix(&text.trim().replace('-', ""), 16).ok()
}

/// Time since the machine was booted, including the time in which it was suspended.
#[cfg(target_os = "linux")]
fn since_boot() -> Option<Duration> {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call only writes to `time`, which outlives it.
    let done = unsafe { libc::clock_gettime(libc::CLOCK_BOOTTIME, &mut time) };
    let (seconds, nanos) = (u64::try_from(time.tv_sec).ok()?, u32::try_from(time.tv_nsec).ok()?);
    (done == 0).then(|| Duration::new(seconds, nanos))
}

#[cfg(not(target_os = "linux"))]
fn since_boot() -> Option<Duration> {
    None
}

/// TCP. Host names are resolved for each connection, because a restarted node may have another address.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tcp;

impl Net for Tcp {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move { Ok(Box::new(TcpListener::bind(at).await?) as Box<dyn Listener>) })
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move { ready(TcpStream::connect(to).await?) })
    }

    fn connect_outbound<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            let stream = TcpStream::connect(to).await?;
            limit_unsent_bytes(&stream);
            ready(stream)
        })
    }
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

fn ready(stream: TcpStream) -> io::Result<Stream> {
    // Each message is written in one piece, so Nagle's algorithm would only delay it.
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

impl Listener for TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>> {
        Box::pin(async move {
            let (stream, peer) = TcpListener::accept(self).await?;
            Ok((ready(stream)?, peer.to_string()))
        })
    }

    fn accept_with_socket(&mut self) -> BoxFuture<'_, io::Result<(Stream, String, Socket)>> {
        Box::pin(async move {
            let (stream, peer) = TcpListener::accept(self).await?;
            stream.set_nodelay(true)?;
            let (stream, socket) = Socket::of(stream);
            Ok((stream, peer.to_string(), socket))
        })
    }

    fn addr(&self) -> io::Result<String> {
        Ok(self.local_addr()?.to_string())
    }
}

/// The environment of a real process: its clock, its entropy, tokio's blocking pool, TCP.
pub fn env() -> Env {
    let seed = rand::random::<u64>();
    let seeded = Env::new(Arc::new(OsClock::new()), seed, Blocking::Pool).with_net(Arc::new(Tcp));
    Env { rng: Rng(Source::PerThread), system_rng: Some(Rng(Source::System)), ..seeded }
}
