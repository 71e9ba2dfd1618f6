//! Garbage collection: chooses the thresholds and the times. The range decides which versions to remove (T8, T9).

use std::collections::BTreeSet;
use std::time::Duration;

use base::map::HashMap;
use base::metrics::{Counter, Registry};
use base::{RangeId, Timestamp};
use catalog::zone::{COLLECTS_GARBAGE, ZoneMap};
use hybrid_clock::Clock;
use proto::{GcRequest, KvError, Request, Response};
use replica::Store;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::placement::zones::Zones;

/// A range is collected about this many times while a version is kept.
const PASSES: u32 = 10;

/// How often garbage is collected.
#[derive(Clone, Copy)]
pub struct Pace {
    /// The longest pause between two passes over a range that is written.
    pub interval: Duration,
    /// Ranges keep old versions at least this long, whatever the zone says (T9).
    pub retention: Duration,
}

impl Pace {
    /// The pause between two passes over a range that keeps old versions for `ttl`.
    fn pause(&self, ttl: Duration) -> Duration {
        self.interval.min(ttl / PASSES)
    }
}

/// Collects garbage in every range whose leaseholder is here, one after the other, until `stop`.
pub async fn run(
    store: Store,
    clock: Clock,
    zones: Zones,
    pace: Pace,
    metrics: Registry,
    stop: CancellationToken,
) {
    let collected = metrics.counter("gc_versions_total", &[], "Versions removed by garbage collection.");
    let collecting = async {
        let mut seen = History::default();
        loop {
            tokio::time::sleep(pace.pause(pace.retention)).await;
            // J4: a protection that this read misses is younger than the retention, or comes too late anyway.
            let Ok(now) = clock.wait_now().await else { continue };
            let protected = match zones.sql.durable_jobs.protected(now).await {
                Ok(protected) => protected,
                Err(error) => {
                    tracing::info!(%error, "garbage collection waits, because the jobs cannot be read");
                    continue;
                }
            };
            // Not from a cache: what an older, shorter time to live has removed does not come back.
            let zones = match zones.read().await {
                Ok(zones) => zones,
                Err(error) => {
                    tracing::info!(%error, "garbage collection waits, because the zones cannot be read");
                    continue;
                }
            };
            if let Err(error) =
                pass(&store, &clock, (now, protected), &zones, pace, &mut seen, &collected).await
            {
                tracing::warn!(%error, "garbage collection failed and will be retried");
            }
        }
    };
    // Stops in the middle of a pass too: on a full disk a pass waits for free space, and the node must be able to stop.
    stop.run_until_cancelled(collecting).await;
}

/// What the passes know about the ranges that are led here.
#[derive(Default)]
struct History {
    /// When each range had its last turn, or was first seen.
    turns: HashMap<RangeId, Instant>,
    collected: HashMap<RangeId, Collected>,
}

/// The state of a range after its last collection.
struct Collected {
    /// The applied index.
    applied: Option<u64>,
    /// All versions in it are older than this.
    written_before: Timestamp,
    /// It contains no version that can become garbage without another write.
    clean: bool,
}

impl Collected {
    /// Whether the range can be skipped: it was not written since, and its garbage can wait until all of its old versions
    /// are garbage. So a range without writes costs only one more pass.
    fn can_wait(&self, applied: Option<u64>, threshold: Timestamp) -> bool {
        self.applied == applied && (self.clean || threshold < self.written_before)
    }
}

async fn pass(
    store: &Store,
    clock: &Clock,
    (now, protected): (Timestamp, Option<Timestamp>),
    zones: &ZoneMap,
    pace: Pace,
    History { turns, collected: seen }: &mut History,
    collected: &Counter,
) -> Result<(), KvError> {
    let led = store.led_ranges()?;
    let ids: BTreeSet<RangeId> = led.iter().map(|descriptor| descriptor.id).collect();
    seen.retain(|range, _| ids.contains(range));
    turns.retain(|range, _| ids.contains(range));
    for descriptor in led {
        if !COLLECTS_GARBAGE.get() {
            break;
        }
        let (range, before) = (descriptor.id, store.applied(descriptor.id));
        // With a later threshold than the range accepts, it would count as clean while it still has garbage.
        let ttl = zones.gc_ttl(&descriptor.span).max(pace.retention);
        let turn = turns.entry(range).or_insert_with(Instant::now);
        if turn.elapsed() < pace.pause(ttl) {
            continue;
        }
        *turn = Instant::now();
        let mut threshold = now.sub(ttl);
        if let Some(protected) = protected.filter(|protected| *protected < threshold) {
            base::sometimes!("a job has held back garbage collection");
            threshold = protected;
        }
        let known = seen.get(&range);
        if known.is_some_and(|known| known.can_wait(before, threshold)) {
            continue;
        }
        let all = known.is_some_and(|known| known.applied == before);
        let request = Request::Gc(GcRequest { span: descriptor.span, threshold });
        match store.send(range, request).await {
            Ok(Response::Collected(count)) => {
                if count > 0 {
                    base::sometimes!("old versions were collected");
                }
                collected.add(count);
            }
            // The leaseholder has moved to another node, which collects there, or the range is being merged.
            Ok(_)
            | Err(KvError::NotLeader { .. } | KvError::RangeChanged { .. } | KvError::Unavailable { .. }) => {
                continue;
            }
            Err(error) => return Err(error),
        }
        let applied = store.applied(range);
        // The pass itself adds at most one entry.
        let clean = all && applied <= before.map(|index| index + 1);
        seen.insert(range, Collected { applied, written_before: clock.last(), clean });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_without_writes_is_skipped() {
        let at = |wall| Timestamp::new(wall, 0);
        let mut known = Collected { applied: Some(7), written_before: at(100), clean: false };
        assert!(known.can_wait(Some(7), at(99)));
        assert!(!known.can_wait(Some(7), at(100)), "all versions are old enough now");
        assert!(!known.can_wait(Some(8), at(50)), "it has new writes");
        known.clean = true;
        assert!(known.can_wait(Some(7), at(1000)));
    }
}
