//! Splits the ranges that this node leads and that are large or busy.

use std::sync::Arc;
use std::time::Duration;

use base::map::HashMap;
use base::{Key, RangeId, Span};
use proto::{KvError, RangeAdmin, RangeEvent, RangeLoad};
use replica::{Indivisible, Store};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::overview::Overview;
use crate::cluster::peers::Peers;

/// Interval between two passes over the ranges with requests.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Every so many passes, idle ranges are checked too: data move from memory to files without requests.
const IDLE_EVERY: u32 = 60;
/// A range that cannot be split is not examined again before this time has passed.
const AGAIN_AFTER: Duration = Duration::from_secs(60);

/// When a range is split.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The size of its data on disk, in bytes.
    pub bytes: u64,
    /// Its requests per second. Only in a cluster of several nodes, which can share them; 0 means never.
    pub requests: u64,
}

/// Splits ranges until `stop`.
pub async fn run(
    store: Store,
    peers: Peers,
    ranges: Arc<dyn RangeAdmin>,
    overview: Overview,
    limits: Limits,
    stop: CancellationToken,
) {
    let splitting = async {
        let mut splitter =
            Splitter { store, peers, ranges, overview, limits, unsuitable: HashMap::default() };
        for pass in 1_u32.. {
            tokio::time::sleep(LOOK_EVERY).await;
            if let Err(error) = splitter.pass(pass.is_multiple_of(IDLE_EVERY)).await {
                tracing::info!(%error, "cannot split a range now");
            }
        }
    };
    stop.run_until_cancelled(splitting).await;
}

struct Splitter {
    store: Store,
    peers: Peers,
    ranges: Arc<dyn RangeAdmin>,
    overview: Overview,
    limits: Limits,
    /// Ranges without a suitable key, and when that was found.
    unsuitable: HashMap<RangeId, Instant>,
}

impl Splitter {
    async fn pass(&mut self, also_idle: bool) -> Result<(), KvError> {
        self.unsuitable.retain(|_, at| at.elapsed() < AGAIN_AFTER);
        let ranges = if also_idle { self.store.loads() } else { self.store.active_loads() };
        for (range, load) in ranges {
            if self.unsuitable.contains_key(&range) {
                continue;
            }
            if self.store.size(range)? > self.limits.bytes {
                self.split_by_size(range).await?;
            } else if self.is_busy(&load) {
                self.split_by_load(range, &load).await?;
            }
        }
        Ok(())
    }

    fn is_busy(&self, load: &RangeLoad) -> bool {
        let limit = self.limits.requests;
        limit > 0 && load.requests > limit as f64 && !self.peers.live().is_empty()
    }

    /// The keys of a range that it can be split at. System keys stay together.
    fn rows(&self, range: RangeId) -> Result<Option<Span>, KvError> {
        let led = self.store.led_range(range)?;
        let rows = led.map(|led| Span::new(led.span.start.max(exec::first_row_key()), led.span.end));
        Ok(rows.filter(|rows| !rows.is_empty()))
    }

    async fn split_by_size(&mut self, range: RangeId) -> Result<(), KvError> {
        let found = match self.rows(range)? {
            Some(rows) => self.store.split_key_by_size(range, rows).await?,
            None => None,
        };
        let Some(at) = found else {
            self.unsuitable.insert(range, Instant::now());
            return Ok(());
        };
        self.split(range, at, format!("larger than {} MiB", self.limits.bytes >> 20)).await
    }

    async fn split_by_load(&mut self, range: RangeId, load: &RangeLoad) -> Result<(), KvError> {
        let Some(rows) = self.rows(range)? else { return Ok(()) };
        match self.store.split_key_by_load(range, &rows) {
            Ok(at) => self.split(range, at, format!("{:.0} requests per second", load.requests)).await,
            Err(Indivisible::Idle) => Ok(()),
            Err(why) => {
                tracing::info!(%range, requests = load.requests as u64, %why, "a busy range cannot be split");
                self.unsuitable.insert(range, Instant::now());
                Ok(())
            }
        }
    }

    async fn split(&self, range: RangeId, at: Key, reason: String) -> Result<(), KvError> {
        tracing::info!(%range, reason, "splitting a range");
        let done = self.ranges.split_at(at.clone()).await;
        self.overview.log().add(RangeEvent {
            at: self.store.wall_time(),
            node: self.store.node(),
            range,
            change: "split".to_owned(),
            key: Some(at),
            reason,
            error: done.as_ref().err().map(ToString::to_string),
        });
        done?;
        base::sometimes!("a range was split automatically");
        self.store.reset_load(range);
        Ok(())
    }
}
