//! Splits the ranges that this node leads and that are large or busy, or lie in two zones.
//!
//! Splits for CPU time are the planner's decision ([`placement_planner::trials`]), because only it knows whether another node has room.

use std::sync::Arc;
use std::time::Duration;

use base::map::HashMap;
use base::{GroupId, Key, RangeId, Span};
use catalog::zone::ZoneMap;
use placement_planner::cuts::profile;
use placement_planner::plan::Cut;
use placement_planner::{shards, system_keys};
use proto::{KvError, RangeDescriptor, RangeEvent, RangeLoad};
use replica::{Activity, Indivisible, RangeSelection, Store};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::Limits;
use super::overview::Overview;
use super::range_log::Action;
use crate::peers::Peers;
use crate::ranges::Ranges;
use crate::settings::SPLITS_BY_LOAD;

/// Interval between two passes over the ranges with requests.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// If there are several zones, idle ranges are checked every so many passes: a range can get another zone or
/// leaseholder without requests.
const ZONES_EVERY: u32 = 3;
/// A large range that cannot be split is not examined again before this time has passed.
const AGAIN_AFTER: Duration = Duration::from_secs(60);
/// Every so many passes, a full node notes why its costliest range cannot be split.
const EXPLAIN_EVERY: u32 = 10;

/// Splits ranges until `stop`.
pub async fn run(
    store: Store,
    peers: Peers,
    ranges: Arc<Ranges>,
    overview: Overview,
    limits: Limits,
    stop: CancellationToken,
) {
    let splitting = async {
        let mut splitter = Splitter {
            store,
            peers,
            ranges,
            overview,
            limits,
            unsuitable: HashMap::default(),
            checked: None,
        };
        for pass in (1..=u32::MAX).cycle() {
            tokio::time::sleep(LOOK_EVERY).await;
            if let Err(error) = splitter.pass(pass).await {
                tracing::info!(%error, "cannot split a range now");
            }
        }
    };
    stop.run_until_cancelled(splitting).await;
}

/// Splits a range or a Raft group on any node, and logs that here.
pub(super) async fn divide(
    store: &Store,
    ranges: &Ranges,
    overview: &Overview,
    range: RangeId,
    cut: Cut,
    reason: String,
) -> Result<(), KvError> {
    let (change, key, done) = match cut {
        Cut::At(at) => {
            tracing::info!(%range, reason, "splitting a range");
            ("split", Some(at.clone()), ranges.split(at, true).await)
        }
        Cut::Leave(keys) => {
            tracing::info!(%range, reason, "ranges leave their Raft group");
            let first = keys.spans().first().map(|span| span.start.clone());
            ("leave the Raft group", first, ranges.leave(keys.spans()).await)
        }
    };
    let (at, node, error) = (store.wall_time(), store.node(), done.as_ref().err().map(ToString::to_string));
    overview
        .log()
        .add(Action::Split, RangeEvent { at, node, range, change: change.to_owned(), key, reason, error });
    done
}

struct Splitter {
    store: Store,
    peers: Peers,
    ranges: Arc<Ranges>,
    overview: Overview,
    limits: Limits,
    /// Ranges without a suitable key, and when that was found.
    unsuitable: HashMap<RangeId, Instant>,
    /// The zones with which idle ranges were checked. `None` after a split: a new range is idle, and may be too large.
    checked: Option<Arc<ZoneMap>>,
}

impl Splitter {
    async fn pass(&mut self, number: u32) -> Result<(), KvError> {
        let Some(zones) = self.overview.zones() else { return Ok(()) };
        if zones.zones().len() > 1 && number.is_multiple_of(ZONES_EVERY * self.store.idle_factor()) {
            self.split_between(&zones).await?;
            if self.checked.is_none() {
                // The new ranges have no leaseholder yet.
                return Ok(());
            }
        }
        self.unsuitable.retain(|_, at| at.elapsed() < AGAIN_AFTER);
        let interval = self.limits.size_check_interval;
        let idle_every = (interval.as_secs() / LOOK_EVERY.as_secs()).max(1);
        let also_idle = u64::from(number).is_multiple_of(idle_every) || self.checked.as_ref() != Some(&zones);
        self.checked = Some(zones.clone());
        let costliest = self.mind_cpu();
        for (group, load) in if also_idle { self.store.loads() } else { self.store.active_loads() } {
            let is_due = |led: &RangeDescriptor| {
                led.is_grouped() || !self.unsuitable.contains_key(&group.home_range())
            };
            let led = self.store.led_range(group)?.filter(is_due);
            let Some(led) = led else { continue };
            let bytes_max = zones.at(&led.span).range_max_bytes;
            if led.is_grouped() {
                // Only the planner divides a Raft group for its load.
                self.split_large_ranges(&led, bytes_max).await?;
                continue;
            }
            let span = led.span;
            let rows = system_keys::divisible(&span);
            if rows.is_empty() {
                continue;
            }
            let size = self.store.size(group)?;
            if size > bytes_max {
                self.split_by_size(group, group.home_range(), rows, size, bytes_max).await?;
            } else if self.is_busy(&load) {
                self.split_by_load(group, &rows, &load).await?;
            } else if costliest == Some(group) {
                if number.is_multiple_of(EXPLAIN_EVERY) {
                    let refusal = profile(&span, &self.store.key_samples(group, &span)).parts(2).err();
                    self.store.set_not_split(group, refusal.filter(|why| *why != Indivisible::Idle).as_ref());
                }
            } else if load.not_split.is_some() {
                self.store.set_not_split(group, None);
            }
        }
        Ok(())
    }

    async fn split_between(&mut self, zones: &ZoneMap) -> Result<(), KvError> {
        for range in self.store.led_ranges()?.iter().flat_map(RangeDescriptor::each_range).collect::<Vec<_>>()
        {
            // From the right, so that each of them is a split of this range.
            for at in zones.boundaries_in(&range.span).into_iter().rev() {
                self.split(range.id, range.range_id(), at, "another zone configuration begins".to_owned())
                    .await?;
            }
        }
        Ok(())
    }

    /// If load is CPU time, paces the samples. Returns the costliest Raft group if this node is full of its own work.
    fn mind_cpu(&self) -> Option<GroupId> {
        let limits = self.limits.with_settings();
        if !limits.measures_cpu() {
            return None;
        }
        self.store.pace_samples();
        let usage = self.overview.reporter().usage();
        if !usage.is_full()
            || usage.used * 2.0 < usage.cores
            || !limits.splits_by_cpu()
            || self.peers.live().is_empty()
        {
            return None;
        }
        let cpu = |activity: &Activity| activity.cpu.reads + activity.cpu.writes;
        let all = self.store.activities(RangeSelection::Active).into_iter();
        all.max_by(|a, b| cpu(a).total_cmp(&cpu(b))).map(|activity| activity.group)
    }

    fn is_busy(&self, load: &RangeLoad) -> bool {
        let limits = self.limits.with_settings();
        let counts = limits.requests != Some(0) && !limits.measures_cpu();
        SPLITS_BY_LOAD.get() && counts && load.requests > limits.range_load() && !self.peers.live().is_empty()
    }

    async fn split_large_ranges(&mut self, group: &RangeDescriptor, bytes_max: u64) -> Result<(), KvError> {
        if self.store.size(group.id)? <= bytes_max {
            return Ok(());
        }
        for range in group.each_range().collect::<Vec<_>>() {
            let size = self.store.size_of(group.id, std::slice::from_ref(&range.span))?;
            if size > bytes_max && !self.unsuitable.contains_key(&range.range_id()) {
                self.split_by_size(group.id, range.range_id(), range.span, size, bytes_max).await?;
            }
        }
        Ok(())
    }

    async fn split_by_size(
        &mut self,
        group: GroupId,
        range: RangeId,
        rows: Span,
        size: u64,
        bytes_max: u64,
    ) -> Result<(), KvError> {
        let middle = self.store.split_key_by_size(group, rows.clone()).await?;
        let at = middle.and_then(|at| shards::split_by_size(at, &rows, size, bytes_max));
        let Some(at) = at.and_then(|at| system_keys::boundary(&rows, at)) else {
            self.unsuitable.insert(range, Instant::now());
            return Ok(());
        };
        self.split(group, range, at, format!("larger than {} MiB", bytes_max >> 20)).await
    }

    async fn split_by_load(&mut self, group: GroupId, rows: &Span, load: &RangeLoad) -> Result<(), KvError> {
        match self.store.split_key_by_load(group, rows) {
            Ok(at) => match system_keys::boundary(rows, shards::align(at, rows)) {
                Some(at) => {
                    self.split(
                        group,
                        group.home_range(),
                        at,
                        format!("{:.0} requests per second", load.requests),
                    )
                    .await
                }
                None => Ok(()),
            },
            Err(Indivisible::Idle) => Ok(()),
            Err(why) => {
                if load.not_split.is_none() {
                    tracing::info!(range = %group, requests = load.requests as u64, %why, "a busy range cannot be split");
                }
                self.store.set_not_split(group, Some(&why));
                Ok(())
            }
        }
    }

    async fn split(
        &mut self,
        group: GroupId,
        range: RangeId,
        at: Key,
        reason: String,
    ) -> Result<(), KvError> {
        divide(&self.store, &self.ranges, &self.overview, range, Cut::At(at), reason).await?;
        base::sometimes!("a range was split automatically");
        self.store.reset_load(group);
        self.checked = None;
        Ok(())
    }
}
