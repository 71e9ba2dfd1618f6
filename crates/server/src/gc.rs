//! Garbage collection: chooses the ranges, the thresholds and the times (docs/internals/garbage-collection.md). The range
//! decides which versions to remove (T8, T9).

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use base::metrics::{Counter, Gauge, Registry};
use base::{GroupId, Timestamp};
use catalog::zone::COLLECTS_GARBAGE;
use proto::{GcRequest, KvError, Request, Response};
use range::{GarbageStatus, RangeGarbage};
use replica::Store;
use storage::mvcc::Garbage;
use tokio::time::Instant;

use crate::peers::Peers;
use crate::peers::calls::Call;
use crate::placement::zones::Zones;
use crate::planted::{self, Bug};

/// A range is collected at most about this many times while a version is kept.
const PASSES: u32 = 10;
/// A range is collected when this share of its size can go. So a pass reads about ten bytes for each that it removes.
const GARBAGE_SHARE: f64 = 0.1;
/// After a pass that only [`Reason::Age`] asked for, the disk gets a rest of this many times its duration.
const REST_FACTOR: u32 = 3;

base::threshold! {
    /// A range is also collected when this many versions can go, because scans have to step over them.
    VERSIONS_MAX: u64 = 50_000, Count "gc.removable_versions", drawn 1..=64;
}

base::threshold! {
    /// How long after the end of its time to live a deleted row or an old version may stay in a range with little
    /// garbage. Each range that is written is read once in this time.
    DELAY_MAX: Duration = Duration::from_secs(7 * 86_400), Time "kv.gc.max_delay",
        settable Duration::ZERO..=Duration::from_secs(365 * 86_400);
}

/// How often garbage is collected.
#[derive(Clone, Copy)]
pub struct Pace {
    /// The longest pause between two passes over a range with much garbage.
    pub interval: Duration,
    /// Ranges keep old versions at least this long, whatever the zone says (T9).
    pub retention: Duration,
}

impl Pace {
    /// The least pause between two passes over a range that keeps old versions for `ttl`.
    fn pause(&self, ttl: Duration) -> Duration {
        self.interval.min(ttl / PASSES)
    }
}

/// Why a range gets a pass, the more urgent reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// Much of it can go.
    Garbage,
    /// It may have garbage that has waited for `kv.gc.max_delay` (GC2).
    Age,
}

/// The ranges of one Raft group that get a pass.
struct Due {
    /// The most urgent of their reasons.
    reason: Reason,
    group: GroupId,
    /// One for each range, in the order of [`GarbageStatus::ranges`].
    requests: Vec<GcRequest>,
}

/// Collects garbage in the ranges whose leaseholder is here, one after the other.
pub struct Collector {
    store: Store,
    peers: Peers,
    zones: Zones,
    pace: Pace,
    /// When each Raft group had its last pass here.
    turns: BTreeMap<GroupId, Instant>,
    /// Since when some live node has not told its sessions.
    unanswered_since: Option<Instant>,
    collected: Counter,
    passes: Counter,
    garbage_bytes: Gauge,
    oldest_seconds: Gauge,
}

impl Collector {
    /// Registers the metrics.
    pub fn new(store: Store, peers: Peers, zones: Zones, pace: Pace, metrics: &Registry) -> Collector {
        let garbage_help = "Estimated size of the old versions and tombstones in ranges led by this node.";
        let oldest_help = "No garbage in the ranges led by this node is older than this.";
        Collector {
            store,
            peers,
            zones,
            pace,
            turns: BTreeMap::new(),
            unanswered_since: None,
            collected: metrics.counter("gc_versions_total", &[], "Versions removed by garbage collection."),
            passes: metrics.counter("gc_passes_total", &[], "Ranges that garbage collection has read."),
            garbage_bytes: metrics.gauge("gc_garbage_bytes", &[], garbage_help),
            oldest_seconds: metrics.gauge("gc_oldest_garbage_seconds", &[], oldest_help),
        }
    }

    /// Runs until it is dropped. That may happen in the middle of a pass, which waits for free space on a full disk.
    pub async fn run(mut self) {
        let mut ticks = tokio::time::interval(self.pace.pause(self.pace.retention));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        ticks.tick().await;
        loop {
            ticks.tick().await;
            match self.choose().await {
                Ok(due) => self.collect(due).await,
                Err(why) => tracing::info!(why, "garbage collection waits"),
            }
        }
    }

    /// The passes that are due, the most urgent first.
    async fn choose(&mut self) -> Result<Vec<Due>, String> {
        let sql = self.zones.sql.clone();
        // J4: a protection that this read misses is younger than the retention, or comes too late anyway.
        let now = sql.coordinator.clock().wait_now().await.map_err(|error| error.to_string())?;
        let ranges = self.survey(now);
        let protected = sql.durable_jobs.protected(now).await;
        let protected = protected.map_err(|error| format!("the jobs cannot be read: {error}"))?;
        // Not from a cache: what an older, shorter time to live has removed does not come back.
        let zones = self.zones.read().await.map_err(|error| format!("the zones cannot be read: {error}"))?;
        let mut candidates = Vec::new();
        for range in ranges {
            let ttls = range.descriptor.spans().iter().map(|span| zones.gc_ttl(span));
            let ttl = ttls.fold(self.pace.retention, Duration::max);
            let has_rested = match self.turns.get(&range.descriptor.id) {
                Some(turn) => turn.elapsed() >= self.pace.pause(ttl),
                // A new leaseholder does not begin the pause again, because none may last that long.
                None => range.unswept_since <= now.sub(ttl + self.pace.pause(ttl)),
            };
            if has_rested && self.due(&range, now.sub(ttl)).is_some() {
                candidates.push((range, now.sub(ttl)));
            }
        }
        if candidates.is_empty() {
            return Ok(Vec::new());
        }
        let working = self.oldest_working_snapshot().await?;
        let mut due = Vec::new();
        for (range, mut threshold) in candidates {
            if let Some(protected) = protected.filter(|protected| *protected < threshold) {
                base::sometimes!("a job has held back garbage collection");
                threshold = protected;
            }
            threshold = threshold.min(working.unwrap_or(Timestamp::MAX));
            due.extend(self.due(&range, threshold));
        }
        due.sort_by_key(|due| (due.reason, self.turns.get(&due.group).copied()));
        Ok(due)
    }

    /// The ranges that are led here. It reads nothing from the disk.
    fn survey(&mut self, now: Timestamp) -> Vec<GarbageStatus> {
        let ranges = self.store.garbage();
        let turns = std::mem::take(&mut self.turns);
        let mut bytes = 0_u64;
        let mut oldest = now;
        for range in &ranges {
            let id = range.descriptor.id;
            self.turns.extend(turns.get(&id).map(|turn| (id, *turn)));
            bytes = bytes.saturating_add(range.estimate.bytes);
            oldest = oldest.min(range.unswept_since);
        }
        self.garbage_bytes.set(i64::try_from(bytes).unwrap_or(i64::MAX));
        self.oldest_seconds.set(Duration::from_nanos(now.wall - oldest.wall).as_secs() as i64);
        ranges
    }

    fn due(&self, status: &GarbageStatus, threshold: Timestamp) -> Option<Due> {
        // Once for all ranges: a busy group asks the engine for each of its spans.
        let group_size = LazyCell::new(|| self.store.size(status.descriptor.id).unwrap_or(0));
        let mut reasons = Vec::new();
        let mut requests = Vec::new();
        for range in &status.ranges {
            if let Some(reason) = self.reason(status, range, threshold, || *group_size) {
                reasons.push(reason);
                requests.push(GcRequest { span: range.span.clone(), threshold });
            }
        }
        Some(Due { reason: reasons.into_iter().min()?, group: status.descriptor.id, requests })
    }

    fn reason(
        &self,
        status: &GarbageStatus,
        range: &RangeGarbage,
        threshold: Timestamp,
        group_size: impl FnOnce() -> u64,
    ) -> Option<Reason> {
        let group = status.descriptor.id;
        let range_size = || self.store.size_of(group, std::slice::from_ref(&range.span)).unwrap_or(0);
        // Each range of the group may have inherited the same estimate, so that must be worth reading all of them.
        if is_much(range.estimate(), threshold, group_size)
            || (status.descriptor.is_grouped() && is_much(range.counted, threshold, range_size))
        {
            return Some(Reason::Garbage);
        }
        (range.unswept_since <= threshold.sub(DELAY_MAX.get())).then_some(Reason::Age)
    }

    /// GC3. A slow node is waited for, because it is likely to be the one with the long statement.
    async fn oldest_working_snapshot(&mut self) -> Result<Option<Timestamp>, String> {
        let answers = self.peers.ask_all(&Call::sessions()).await;
        let slow = answers.missing.iter().find(|node| self.peers.network().is_live(**node));
        match slow {
            Some(node) => {
                if self.unanswered_since.get_or_insert_with(Instant::now).elapsed() < self.pace.retention {
                    return Err(format!("{node} does not list its sessions"));
                }
            }
            None => self.unanswered_since = None,
        }
        let mut sessions = self.zones.sql.statuses_here();
        sessions.extend(answers.found.into_iter().flat_map(|(_, sessions)| sessions));
        Ok(self
            .zones
            .sql
            .oldest_working_snapshot(&sessions)
            .filter(|_| !planted::on(Bug::GcIgnoresStatements)))
    }

    async fn collect(&mut self, due: Vec<Due>) {
        let mut aged_since: Option<Instant> = None;
        for Due { reason, group, requests } in due {
            // After an upgrade all ranges are due. The next choice puts those with much garbage before the rest again.
            let has_had_share = reason == Reason::Age
                && aged_since.get_or_insert_with(Instant::now).elapsed()
                    > self.pace.pause(self.pace.retention);
            if has_had_share || !COLLECTS_GARBAGE.get() {
                return;
            }
            let began = Instant::now();
            self.turns.insert(group, began);
            match self.collect_group(group, requests).await {
                Ok(()) if reason == Reason::Age => {
                    let rest = began.elapsed() * REST_FACTOR;
                    tokio::time::sleep(rest.min(self.pace.pause(self.pace.retention))).await;
                }
                // The leaseholder has moved to another node, which collects there, or the range is being merged.
                Ok(()) | Err(KvError::NotLeader { .. } | KvError::Unavailable { .. }) => {}
                Err(error) => {
                    tracing::warn!(range = %group, %error, "garbage collection failed and will be retried");
                    return;
                }
            }
        }
    }

    async fn collect_group(&self, group: GroupId, requests: Vec<GcRequest>) -> Result<(), KvError> {
        for request in requests {
            match self.store.send(group, Request::Gc(request)).await {
                Ok(Response::Collected(count)) => {
                    if count > 0 {
                        base::sometimes!("old versions were collected");
                    }
                    self.passes.inc();
                    self.collected.add(count);
                }
                // A range that was cut or has left is still due at the next choice.
                Ok(_) | Err(KvError::RangeChanged { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Whether enough of this garbage can go to pay for reading `size` bytes.
fn is_much(garbage: Garbage, threshold: Timestamp, size: impl FnOnce() -> u64) -> bool {
    let share = garbage.share_below(threshold);
    share > 0.0
        && (share * garbage.versions as f64 >= VERSIONS_MAX.get() as f64
            || share * garbage.bytes as f64 >= GARBAGE_SHARE * size() as f64)
}
