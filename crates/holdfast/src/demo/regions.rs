//! The regions of `holdfast demo --regions`, and the delays between them.
//!
//! The demo gives each node the delay to each address in [`VARIABLE`]. The node delays both directions of the
//! connections that it opens. A proxy could not do that: on loopback, it cannot tell which node calls.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use base::env::{Env, Listener, Net, Stream};
use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio::time::Instant;

/// The nodes take these regions in turn.
pub const NAMES: [&str; 3] = ["eu", "us", "asia"];
/// Lists `ADDRESS=MILLISECONDS`, the round trip to each node of another region.
pub const VARIABLE: &str = "HOLDFAST_DEMO_ROUND_TRIPS";

const ROUND_TRIPS_MS: [[u64; 3]; 3] = [[0, 80, 180], [80, 0, 140], [180, 140, 0]];
/// One direction of a connection has so many chunks in flight, each of up to [`CHUNK_BYTES`].
const CHUNKS_MAX: usize = 1024;
const CHUNK_BYTES: usize = 64 << 10;

/// The region of the node at this position.
pub fn of(number: usize) -> &'static str {
    NAMES[number % NAMES.len()]
}

/// Its `--locality`.
pub fn locality(number: usize) -> String {
    format!("region={0},zone={0}-{1}", of(number), number / NAMES.len() + 1)
}

/// Its [`VARIABLE`], if the nodes have these addresses.
pub fn round_trips(number: usize, addrs: &[&str]) -> String {
    let all = addrs.iter().zip(ROUND_TRIPS_MS[number % NAMES.len()].into_iter().cycle());
    all.filter(|(_, ms)| *ms > 0).map(|(addr, ms)| format!("{addr}={ms}")).collect::<Vec<_>>().join(",")
}

/// The round trips, for people.
pub fn describe() -> String {
    let pair = |(a, b): (usize, usize)| format!("{} to {} {} ms", NAMES[a], NAMES[b], ROUND_TRIPS_MS[a][b]);
    [(0, 1), (1, 2), (0, 2)].map(pair).join(", ")
}

/// The environment of a node, with the delays that the demo has given it.
///
/// # Errors
/// If [`VARIABLE`] is malformed.
pub fn with_delays(env: Env) -> Result<Env> {
    let Ok(list) = std::env::var(VARIABLE) else { return Ok(env) };
    let entry = |text: &str| -> Option<(String, Duration)> {
        let (addr, ms) = text.split_once('=')?;
        Some((addr.to_owned(), Duration::from_millis(ms.parse::<u16>().ok()?.into()) / 2))
    };
    let delays: Option<BTreeMap<String, Duration>> = list.split(',').map(entry).collect();
    let delays = delays.with_context(|| format!("{VARIABLE} must list ADDRESS=MILLISECONDS"))?;
    let net = env.net().clone();
    Ok(env.with_net(Arc::new(DelayedNet { net, delays })))
}

struct DelayedNet {
    net: Arc<dyn Net>,
    /// For each direction.
    delays: BTreeMap<String, Duration>,
}

impl Net for DelayedNet {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.net.listen(at)
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        let Some(delay) = self.delays.get(to).copied() else { return self.net.connect(to) };
        Box::pin(async move { self.net.connect(to).await.map(|stream| delayed(stream, delay)) })
    }

    fn connect_outbound<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        self.net.connect_outbound(to)
    }
}

fn delayed(far: Stream, delay: Duration) -> Stream {
    let (given, near) = tokio::io::duplex(CHUNK_BYTES);
    let (far_reader, far_writer) = tokio::io::split(far);
    let (near_reader, near_writer) = tokio::io::split(near);
    carry(near_reader, far_writer, delay);
    carry(far_reader, near_writer, delay);
    Box::new(given)
}

/// Copies one direction until either side has closed it.
fn carry(
    mut from: impl AsyncRead + Unpin + Send + 'static,
    mut to: impl AsyncWrite + Unpin + Send + 'static,
    delay: Duration,
) {
    let (sender, mut in_flight) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    tokio::spawn(async move {
        let mut chunk = vec![0_u8; CHUNK_BYTES];
        loop {
            let read = from.read(&mut chunk).await.unwrap_or(0);
            if read == 0 || sender.send((Instant::now() + delay, chunk[..read].to_vec())).await.is_err() {
                return;
            }
        }
    });
    tokio::spawn(async move {
        while let Some((due, chunk)) = in_flight.recv().await {
            tokio::time::sleep_until(due).await;
            to.write_all(&chunk).await?;
        }
        to.shutdown().await
    });
}
