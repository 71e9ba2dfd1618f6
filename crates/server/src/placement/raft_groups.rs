//! [`Regrouping`]: which Raft groups should join, and which ranges must leave theirs. No I/O.
//!
//! A commit within one Raft group is one log entry. docs/internals/raft-groups.md has the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{Key, RangeId, Span};
use catalog::zone::{Zone, ZoneMap};
use proto::RangeDescriptor;
use tokio::time::Instant;

use super::fit;
use super::plan::{RangeView, View, load};
use super::ties::Ties;

base::threshold! {
    /// Whether ranges that transactions use together share a Raft group. This is experimental.
    pub(crate) ENABLED: bool = false, Switch "kv.raft_groups.enabled", settable false..=true, pinned false..=true;
    /// The size above which ranges leave their Raft group. A new replica must copy a whole group in one go.
    BYTES_MAX: u64 = 4 << 30, Bytes "kv.raft_groups.max_bytes", settable (1 << 20)..=(64 << 30);
    /// Whether Raft groups join and ranges leave all the time, whatever their load is.
    IS_FORCED: bool = false, Switch "test.forced_regrouping", pinned false..=true;
}

/// Each join and each leave writes the list of a group's ranges into the log.
const RANGES_MAX: usize = 512;
/// A group joins another one if so many transactions per second use it together with any other …
const RATE_MIN: f64 = 1.0;
/// … and if these are this share of its requests.
const SHARE_MIN: f64 = 0.02;
/// With fewer requests per second, a group is idle.
const IDLE_BELOW: f64 = RATE_MIN / 10.0;
/// One task applies the log of a group. So it may take only so many cores, and half of them when it forms.
const CORES_MAX: f64 = 8.0;
/// After a group was too busy, its ranges stay apart for this time.
const APART_FOR: Duration = Duration::from_secs(300);

/// An attempt to join holds up the writers of both groups. So the pause after a failure doubles, up to [`APART_FOR`].
const FIRST_PAUSE: Duration = Duration::from_secs(5);

/// A guest that should get a Raft group of its own.
#[derive(Debug, PartialEq, Eq)]
pub struct Leave {
    /// Its id.
    pub range: RangeId,
    /// Its first key.
    pub start: Key,
    /// Why, for people.
    pub reason: &'static str,
}

/// What the planner remembers of Raft groups.
#[derive(Default)]
pub struct Regrouping {
    /// When each group with guests last had requests.
    used_at: BTreeMap<RangeId, Instant>,
    /// The first keys of ranges whose group was too busy, and when.
    relieved_at: BTreeMap<Key, Instant>,
    /// The groups that could not become guests, the last pause of each, and when it ends.
    paused: BTreeMap<RangeId, (Duration, Instant)>,
    /// The number of calls, which stands in for chance if [`IS_FORCED`].
    calls: u64,
}

impl Regrouping {
    /// Sets [`View::joins`], and returns the leaves. A group that has had no requests for `idle_after` ends.
    pub fn advise(
        &mut self,
        view: &mut View,
        (zones, ties): (&ZoneMap, &Ties),
        idle_after: Duration,
        now: Instant,
    ) -> Vec<Leave> {
        self.calls += 1;
        self.relieved_at.retain(|_, at| now - *at < APART_FOR);
        if view.complete {
            self.paused.retain(|id, _| view.ranges.contains_key(id));
            self.used_at.retain(|id, _| view.raft_groups.contains_key(id));
        }
        let (mut leaves, mut changing) = (Vec::new(), BTreeSet::new());
        for (id, group) in &view.raft_groups {
            let Some(range) = view.ranges.get(id) else { continue };
            let used_at = self.used_at.entry(*id).or_insert(now);
            if range.load.requests >= IDLE_BELOW {
                *used_at = now;
            }
            let is_idle = now - *used_at >= idle_after && !IS_FORCED.get();
            let before = leaves.len();
            leaves.extend(self.leaves_of((group, range), view, zones, is_idle, now));
            changing.extend((leaves.len() > before).then_some(*id));
        }
        changing.extend(self.paused.iter().filter(|(_, (_, until))| now < *until).map(|(id, _)| *id));
        if ENABLED.get() && view.complete && view.targets.is_empty() {
            view.joins = self.joins(view, zones, ties, changing);
        }
        leaves
    }

    /// The ranges of this group could not become guests, mostly because their row locks did not end.
    pub fn join_has_failed(&mut self, group: RangeId, now: Instant) {
        let pause = self.paused.get(&group).map_or(FIRST_PAUSE, |(last, _)| APART_FOR.min(2 * *last));
        self.paused.insert(group, (pause, now + pause));
    }

    fn leaves_of(
        &mut self,
        (group, range): (&RangeDescriptor, &RangeView),
        view: &View,
        zones: &ZoneMap,
        is_idle: bool,
        now: Instant,
    ) -> Vec<Leave> {
        let mut guests: Vec<RangeDescriptor> = group.each_range().filter(|range| !range.is_home()).collect();
        let is_foreign = |guest: &RangeDescriptor| *zones.at(&guest.span) != range.zone;
        let reason = if !ENABLED.get() {
            "kv.raft_groups.enabled is off"
        } else if !allows_groups(&range.zone) {
            "its zone has regions or non-voters"
        } else if guests.iter().any(is_foreign) {
            guests.retain(is_foreign);
            "it has another zone configuration than its group"
        } else if load(range) > limit(view, view.capacity().overload, CORES_MAX) || needs_relief(view, range)
        {
            self.relieved_at.extend(group.each_range().map(|range| (range.span.start, now)));
            "the group is too busy for one node"
        } else if range.bytes > BYTES_MAX.get() {
            guests.truncate(1);
            "the group is larger than kv.raft_groups.max_bytes"
        } else if is_idle {
            "the group has had no requests for long"
        } else if IS_FORCED.get() && self.chance(group.id).is_multiple_of(3) {
            guests = vec![guests.swap_remove((self.chance(group.id) / 3) as usize % guests.len())];
            "test.forced_regrouping is on"
        } else {
            return Vec::new();
        };
        guests
            .into_iter()
            .map(|guest| Leave { range: guest.range_id(), start: guest.span.start, reason })
            .collect()
    }

    /// The strongest ties first. No group is in two pairs, and none of the `taken` ones in any.
    fn joins(
        &self,
        view: &View,
        zones: &ZoneMap,
        ties: &Ties,
        mut taken: BTreeSet<RangeId>,
    ) -> Vec<(RangeId, RangeId)> {
        let count = |id: &RangeId| view.raft_groups.get(id).map_or(1, |group| 1 + group.guests().count());
        let load_max = limit(view, view.capacity().gather, CORES_MAX / 2.0);
        let may_join = |id: &RangeId| {
            view.ranges.get(id).filter(|range| {
                lies_in_plain_zone(&range.span, zones)
                    && range.non_voters.is_empty()
                    && !self.relieved_at.contains_key(&range.span.start)
                    && !needs_relief(view, range)
            })
        };
        let mut pairs = Vec::new();
        for (a, b) in if IS_FORCED.get() { self.any_pairs(view) } else { tied_pairs(view, ties) } {
            let is_free = !taken.contains(&a) && !taken.contains(&b);
            let Some((left, right)) = is_free.then(|| may_join(&a).zip(may_join(&b))).flatten() else {
                continue;
            };
            if left.zone == right.zone
                && left.voters.len() == right.voters.len()
                && count(&a) + count(&b) <= RANGES_MAX
                && left.bytes + right.bytes <= BYTES_MAX.get() / 4 * 3
                && load(left) + load(right) <= load_max
            {
                taken.extend([a, b]);
                // The guests are frozen for a moment.
                pairs.push(if count(&a) < count(&b) { (b, a) } else { (a, b) });
            }
        }
        pairs
    }

    fn any_pairs(&self, view: &View) -> Vec<(RangeId, RangeId)> {
        let mut all: Vec<RangeId> = view.ranges.keys().copied().collect();
        // The order lasts for some plans, so that the nodes of a pair can come together.
        all.sort_by_key(|id| scramble(id.0, self.calls / 8));
        all.windows(2).map(|pair| (pair[0], pair[1])).collect()
    }

    fn chance(&self, group: RangeId) -> u64 {
        scramble(group.0, self.calls)
    }
}

fn scramble(id: u64, round: u64) -> u64 {
    (id * 31 + round).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(23).wrapping_mul(0x9e37_79b9_7f4a_7c15)
        >> 32
}

/// The pairs whose sides are both tied to others often enough. Among hundreds of ranges each single tie is weak.
fn tied_pairs(view: &View, ties: &Ties) -> Vec<(RangeId, RangeId)> {
    let mut all = ties.strongest_first();
    all.retain(|((a, b), _)| view.ranges.contains_key(a) && view.ranges.contains_key(b));
    let mut sums: BTreeMap<RangeId, f64> = BTreeMap::new();
    for ((a, b), rate) in &all {
        [a, b].into_iter().for_each(|id| *sums.entry(*id).or_default() += rate);
    }
    let requests = |id: &RangeId| view.ranges.get(id).map_or(0.0, |range| range.load.requests);
    let is_tied = |(a, b): &(RangeId, RangeId)| {
        let quieter = if requests(a) < requests(b) { a } else { b };
        sums[a].min(sums[b]) >= RATE_MIN && sums[quieter] >= SHARE_MIN * requests(quieter)
    };
    all.into_iter().map(|(pair, _)| pair).filter(is_tied).collect()
}

/// A limit of the load of a node, for one group.
fn limit(view: &View, of_node: f64, cores: f64) -> f64 {
    if view.is_measured { of_node.min(cores) } else { of_node }
}

/// Whether a group helps to fill its node while another node has room. A trial can then spread its ranges.
fn needs_relief(view: &View, range: &RangeView) -> bool {
    range.cost().is_hot
        && view.usage(range.leader).is_full()
        && view.usages().any(|(_, usage)| usage.has_much_room())
}

fn allows_groups(zone: &Zone) -> bool {
    !fit::has_roles(zone) && zone.home.is_none()
}

/// System keys, the catalog and tables with regions never share a group.
fn lies_in_plain_zone(span: &Span, zones: &ZoneMap) -> bool {
    span.start >= exec::first_row_key() && zones.boundary_in(span).is_none() && allows_groups(zones.at(span))
}
