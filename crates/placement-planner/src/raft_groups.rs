//! [`Regrouping`]: which Raft groups should join, and which ranges must leave theirs. No I/O.
//!
//! A commit within one Raft group is one log entry. docs/internals/raft-groups.md has the rules.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, NodeId};
use catalog::KeyOwner;
use catalog::zone::{Zone, ZoneMap};
use proto::RangeDescriptor;
use tokio::time::Instant;

use crate::plan::{Cut, Division, RangeView, View, load};
use crate::splits::RecentSplits;
use crate::ties::Ties;
use crate::unions::Unions;
use crate::{fit, large_values};

base::threshold! {
    /// Whether ranges that transactions use together share a Raft group.
    pub ENABLED: bool = true, Switch "kv.raft_groups.enabled", settable false..=true, pinned false..=true;
    /// The size above which a Raft group is divided. Its replicas move as a whole. The default holds only in a cluster
    /// of several nodes.
    pub BYTES_MAX: u64 = 4 << 30, Bytes "kv.raft_groups.max_bytes", settable (1 << 20)..=(64 << 30);
}

/// Each join and each leave writes the list of a group's ranges into the log.
pub(crate) const RANGES_MAX: usize = 512;
/// Groups join if so many transactions per second tie them all together, or tie each of their tables to anything. So do
/// the requests of a group with guests.
pub(crate) const RATE_MIN: f64 = 5.0;
/// A tie counts if the ties of its quieter side have this share of that side's requests.
const SHARE_MIN: f64 = 0.02;
/// With fewer requests per second, a group is idle.
const IDLE_BELOW: f64 = 0.1;
/// One task applies the log of a group. So it may take only so many cores, and half of them when it forms.
const CORES_MAX: f64 = 8.0;
/// An attempt to join may hold up the writers of both groups. So the pause after a failure doubles between these.
const PAUSES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(300));
/// After a group is halved, its load is known again after this time.
const MEASURED_AFTER: Duration = Duration::from_secs(30);

/// What should leave Raft groups.
#[derive(Debug, Default)]
pub struct Advice {
    /// These keys.
    pub divisions: Vec<Division>,
    /// A half of each of these groups.
    pub halves: Vec<Half>,
}

/// A Raft group that is too large or too busy.
#[derive(Debug)]
pub struct Half {
    /// Its id.
    pub group: GroupId,
    /// Whether its indexes may be cut at the same value. Not if that has left most of its data where they were.
    pub by_value: bool,
    /// Why, for people.
    pub reason: &'static str,
}

/// What the planner remembers of Raft groups.
#[derive(Default)]
pub struct Regrouping {
    /// When each group with guests last had requests.
    used_at: BTreeMap<GroupId, Instant>,
    /// When each group was halved, and its size before that.
    halved: BTreeMap<GroupId, (Instant, u64)>,
    /// The groups that could not become guests, the last pause of each, and when it ends.
    paused: BTreeMap<GroupId, (Duration, Instant)>,
    splits: RecentSplits,
}

impl Regrouping {
    /// Sets [`View::joins`] and [`View::just_split`]. A group that has had no requests for `idle_after` ends.
    pub fn advise(
        &mut self,
        view: &mut View,
        (zones, ties): (&ZoneMap, &Ties),
        idle_after: Duration,
        now: Instant,
    ) -> Advice {
        if view.complete {
            self.paused.retain(|id, _| view.ranges.contains_key(id));
            self.halved.retain(|id, _| view.ranges.contains_key(id));
            self.used_at.retain(|id, _| view.raft_groups.contains_key(id));
        }
        let mut taken: BTreeSet<GroupId> =
            self.paused.iter().filter(|(_, (_, until))| now < *until).map(|(id, _)| *id).collect();
        let mut advice = Advice::default();
        let load_max = if view.is_measured { CORES_MAX } else { view.capacity().overload };
        for (id, group) in &view.raft_groups {
            let Some(range) = view.ranges.get(id) else { continue };
            let used_at = self.used_at.entry(*id).or_insert(now);
            if range.load.requests >= IDLE_BELOW {
                *used_at = now;
            }
            let leaves = leaves((group, range), view, zones, now - *used_at >= idle_after);
            if !leaves.is_empty() {
                advice.divisions.extend(leaves);
                taken.insert(*id);
            } else if let Some(reason) = excess(range, load_max, bytes_max(view)) {
                let last = self.halved.get(id).filter(|(at, _)| now - *at < 2 * MEASURED_AFTER);
                if last.is_none_or(|(at, _)| now - *at >= MEASURED_AFTER) {
                    let is_as_large =
                        |(_, before): &(Instant, u64)| range.bytes > bytes_max(view).max(before / 4 * 3);
                    advice.halves.push(Half { group: *id, by_value: !last.is_some_and(is_as_large), reason });
                    self.halved.insert(*id, (now, range.bytes));
                }
            }
        }
        let halved: BTreeSet<GroupId> =
            self.halved.iter().filter(|(_, (at, _))| now - *at < MEASURED_AFTER).map(|(id, _)| *id).collect();
        view.just_split = self.splits.update(view, |id| halved.contains(&id), now);
        taken.extend(halved);
        if view.shares_groups && view.complete && view.targets.is_empty() {
            for cluster in clusters(view, zones, ties, &taken) {
                // It leaves its rows to a new range, which can join then.
                if let Some(group) = cluster.iter().copied().find(|id| !view.may_share(&view.ranges[id])) {
                    let (cut, reason) =
                        (Cut::At(catalog::keys::first_row()), "system keys share no Raft group");
                    advice.divisions.push(Division { range: group.home_range(), cut, reason });
                }
                let joining: Vec<_> =
                    cluster.into_iter().filter(|id| view.may_share(&view.ranges[id])).collect();
                view.joins.extend((joining.len() > 1).then_some(joining));
            }
            taken.extend(view.joins.iter().flatten());
            let with_values = rows_with_values(view, zones, &taken);
            view.joins.extend(with_values);
        }
        advice
    }

    /// The ranges of this group could not become guests, mostly because their row locks did not end.
    pub fn join_has_failed(&mut self, group: GroupId, now: Instant) {
        let pause = self.paused.get(&group).map_or(PAUSES.0, |(last, _)| PAUSES.1.min(2 * *last));
        self.paused.insert(group, (pause, now + pause));
    }
}

/// The guests that must get groups of their own.
fn leaves(
    (group, range): (&RangeDescriptor, &RangeView),
    view: &View,
    zones: &ZoneMap,
    is_idle: bool,
) -> Vec<Division> {
    let mut guests: Vec<RangeDescriptor> = group.each_range().filter(|range| !range.is_home()).collect();
    let is_foreign = |guest: &RangeDescriptor| *zones.at(&guest.span) != range.zone;
    let reason = if !view.shares_groups {
        "kv.raft_groups.enabled is off"
    } else if !view.may_share(range) {
        "its group has system keys, regions or non-voters"
    } else if guests.iter().any(is_foreign) {
        guests.retain(is_foreign);
        "it has another zone configuration than its group"
    } else if is_idle {
        "the group has had no requests for long"
    } else {
        return Vec::new();
    };
    let leave = |guest: RangeDescriptor| Division {
        range: guest.range_id(),
        cut: Cut::Leave(guest.span.into()),
        reason,
    };
    guests.into_iter().map(leave).collect()
}

/// The limit is there for snapshots, and a node that is alone sends none.
fn bytes_max(view: &View) -> u64 {
    if view.nodes.len() == 1 { BYTES_MAX.setting_or(u64::MAX) } else { BYTES_MAX.get() }
}

/// Why a group must be halved. One that only fills its node is left to a trial.
fn excess(range: &RangeView, load_max: f64, bytes_max: u64) -> Option<&'static str> {
    if load(range) > load_max {
        Some("the group is too busy for one log")
    } else {
        (range.bytes > bytes_max).then_some("the group is larger than kv.raft_groups.max_bytes")
    }
}

/// Raft groups that are to become one.
struct Cluster<'v> {
    /// All have its zone, and as many voters.
    first: &'v RangeView,
    ranges: usize,
    bytes: u64,
    load: f64,
    /// The transactions per second that speak for it.
    rate: f64,
    /// If one node leads all of them.
    leader: Option<NodeId>,
    /// If some must stay with their leaseholder.
    place: Option<NodeId>,
}

impl<'v> Cluster<'v> {
    fn of(view: &'v View, id: GroupId) -> Cluster<'v> {
        let range = &view.ranges[&id];
        Cluster {
            first: range,
            ranges: range.spans().count(),
            bytes: range.bytes,
            load: load(range),
            rate: if range.guests.is_empty() { 0.0 } else { range.load.requests },
            leader: Some(range.leader),
            place: view.stays_for_joins(id).then_some(range.leader),
        }
    }

    /// Both together, if the limits allow that.
    fn with(&self, other: &Cluster<'_>, view: &View, gather: f64) -> Option<Cluster<'v>> {
        let (ranges, bytes, load) =
            (self.ranges + other.ranges, self.bytes + other.bytes, self.load + other.load);
        let leader = self.leader.filter(|_| self.leader == other.leader);
        let load_max = match (view.is_measured, leader) {
            (true, Some(_)) => CORES_MAX / 2.0,
            (true, None) => gather.min(CORES_MAX / 2.0),
            (false, _) => gather,
        };
        let fits = self.first.zone == other.first.zone
            && self.first.voters.len() == other.first.voters.len()
            && self.place.zip(other.place).is_none_or(|(own, theirs)| own == theirs)
            && ranges <= RANGES_MAX
            && bytes <= bytes_max(view) / 4 * 3
            && load <= load_max;
        let (rate, place) = (self.rate + other.rate, self.place.or(other.place));
        fits.then_some(Cluster { first: self.first, ranges, bytes, load, rate, leader, place })
    }
}

/// The strongest tie unites its sides first. No cluster has one of the `taken` groups.
fn clusters(view: &View, zones: &ZoneMap, ties: &Ties, taken: &BTreeSet<GroupId>) -> Vec<Vec<GroupId>> {
    let may_join = |id: &GroupId| !taken.contains(id) && has_plain_rows(&view.ranges[id], zones);
    let gather = view.capacity().gather;
    let (ties, mut tables) = (noticeable(view, ties), BTreeMap::<u32, f64>::new());
    // A sample has few of the ties among the hundreds of ranges of a table.
    let table = |id: &GroupId| KeyOwner::of(view.ranges[id].span.start.as_bytes()).map(|owner| owner.storage);
    for ((a, b), rate) in &ties {
        for storage in table(a).into_iter().chain(table(b).filter(|_| table(a) != table(b))) {
            *tables.entry(storage).or_default() += rate;
        }
    }
    let mut clusters = Unions::new();
    for ((a, b), rate) in ties.into_iter().filter(|((a, b), _)| may_join(a) && may_join(b)) {
        let both =
            clusters.unite([a, b], |id| Cluster::of(view, id), |left, right| left.with(right, view, gather));
        if let Some(both) = both {
            both.rate += rate;
        }
    }
    let is_tied = |id: &GroupId| {
        table(id).and_then(|storage| tables.get(&storage)).is_some_and(|rate| *rate >= RATE_MIN)
    };
    let clusters = clusters.into_sets();
    let strong = clusters.filter(|(groups, cluster)| cluster.rate >= RATE_MIN || groups.iter().all(is_tied));
    strong.map(|(groups, _)| host_first(groups, view)).collect()
}

/// Rows that are in use, each with groups of their large values that no tie has brought to them. These leave room for
/// ranges with ties, such as the end of a growing table.
fn rows_with_values<'v>(view: &'v View, zones: &ZoneMap, taken: &BTreeSet<GroupId>) -> Vec<Vec<GroupId>> {
    let may_join = |id: &GroupId| {
        let range = &view.ranges[id];
        !taken.contains(id) && view.may_share(range) && has_plain_rows(range, zones)
    };
    let gather = view.capacity().gather;
    let both = |left: &Cluster<'v>, right: &Cluster<'v>| {
        left.with(right, view, gather).filter(|both| both.bytes <= bytes_max(view) / 2)
    };
    let mut clusters = Unions::new();
    for pair @ [_, rows] in large_values::groups_with_rows(view) {
        if view.ranges[&rows].is_in_use() && pair.iter().all(may_join) {
            clusters.unite(pair, |id| Cluster::of(view, id), both);
        }
    }
    clusters.into_sets().map(|(groups, _)| host_first(groups, view)).collect()
}

/// Whether a group has rows, and lies in one zone that lets them share a Raft group.
fn has_plain_rows(range: &RangeView, zones: &ZoneMap) -> bool {
    allows_groups(&range.zone)
        && range.non_voters.is_empty()
        && range.span.end > catalog::keys::first_row()
        && zones.boundary_in(&range.span).is_none()
}

/// Sorts the groups of a cluster. The others go to the nodes of the first one.
fn host_first(mut groups: Vec<GroupId>, view: &View) -> Vec<GroupId> {
    let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
    for range in groups.iter().map(|id| &view.ranges[id]) {
        *led.entry(range.leader).or_default() += range.spans().count();
    }
    groups.sort_by_cached_key(|id| {
        let range = &view.ranges[id];
        (Reverse((view.stays_for_joins(*id), led[&range.leader], range.guests.len())), range.leader, *id)
    });
    groups
}

/// The ties that count, between the groups of today. Among hundreds of ranges each single one is weak.
fn noticeable(view: &View, ties: &Ties) -> Vec<((GroupId, GroupId), f64)> {
    // A tie may name a group that has joined another since.
    let guests = view.raft_groups.values().flat_map(RangeDescriptor::each_range);
    let hosts: BTreeMap<GroupId, GroupId> =
        guests.map(|range| (range.range_id().founded_group(), range.id)).collect();
    let group = |id: &GroupId| hosts.get(id).copied().or(view.ranges.contains_key(id).then_some(*id));
    let (mut current, mut sums) = (Ties::default(), BTreeMap::<GroupId, f64>::new());
    for ((a, b), rate) in &ties.0 {
        let Some((a, b)) = group(a).zip(group(b)).filter(|(a, b)| a != b) else { continue };
        *current.0.entry((a.min(b), a.max(b))).or_default() += rate;
        [a, b].into_iter().for_each(|id| *sums.entry(id).or_default() += rate);
    }
    let requests = |id: &GroupId| view.ranges[id].load.requests;
    let mut all = current.strongest_first();
    all.retain(|((a, b), _)| {
        let quieter = if requests(a) < requests(b) { a } else { b };
        sums[quieter] >= SHARE_MIN * requests(quieter)
    });
    all
}

/// Whether the ranges of a zone may share Raft groups.
pub fn allows_groups(zone: &Zone) -> bool {
    !fit::has_roles(zone) && zone.home.is_none()
}
