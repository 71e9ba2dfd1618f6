//! [`GrantSchedule`]: what the leaseholders of one node share for their replica leases. That is when their grants are due,
//! and which followers have delayed their writes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::metrics::{Counter, Registry};
use base::{GroupId, NodeId};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::demand;

/// How often near leases are renewed. A renewal also ends listed writes, and repeats an announcement that was lost.
const RENEW_EVERY: Duration = Duration::from_millis(50);
/// An answer is slow if it takes longer than this, and so many times as long as the replication of its write. With a fixed
/// limit, an overloaded leaseholder would drop all holders, and get their reads too.
const SLOW_FROM: Duration = Duration::from_millis(10);
const SLOW_FACTOR: u32 = 4;
/// A follower is barred once writes have waited this long for its slow answers.
const DELAY_MAX: Duration = Duration::from_millis(400);
/// Time with prompt answers makes up for a delay that is so many times shorter.
const FORGIVEN_AFTER: u32 = 10;
/// A follower that has not been barred for this long begins again with the shortest pause.
const OFFENCES_KEPT: Duration = Duration::from_secs(600);

/// The replica leases of all Raft groups that a node leads.
#[derive(Default)]
pub struct GrantSchedule {
    /// Notified when grants for other regions should be sent at once.
    pub far_due: Notify,
    /// Counts the writes that were announced to a holder.
    pub(super) announcements: Counter,
    timeouts: Counter,
    near: Mutex<NearGroups>,
    near_changed: Notify,
    /// Only those that have delayed a write.
    followers: Mutex<BTreeMap<NodeId, Delays>>,
}

/// The groups whose near leases need a step. A group that needs a further one enters the schedule again.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct DueGroups {
    /// A write waits for the answers to their next grants.
    pub announcing: BTreeSet<GroupId>,
    /// Their leases must be renewed.
    pub renewing: BTreeSet<GroupId>,
    /// They must decide anew what they lease.
    pub reviewing: BTreeSet<GroupId>,
}

#[derive(Default)]
struct NearGroups {
    announcing: BTreeSet<GroupId>,
    renewing: Turn,
    reviewing: Turn,
}

/// Groups that are due at the same time, so that their grants share a call.
#[derive(Default)]
struct Turn {
    groups: BTreeSet<GroupId>,
    at: Option<Instant>,
}

struct Delays {
    /// The time in which writes have waited for slow answers, less what is forgiven.
    sum: Duration,
    /// That is known up to here.
    counted_at: Instant,
    barred_until: Option<Instant>,
    offences: u32,
}

impl GrantSchedule {
    /// A schedule with metrics.
    pub fn new(metrics: &Registry) -> GrantSchedule {
        GrantSchedule {
            announcements: metrics.counter(
                "range_replica_lease_announcements_total",
                &[],
                "Writes that the leaseholders of this node have announced to followers with a replica lease.",
            ),
            timeouts: metrics.counter(
                "range_replica_lease_timeouts_total",
                &[],
                "Times that a write has waited for the end of a replica lease, because its holder did not answer.",
            ),
            ..GrantSchedule::default()
        }
    }

    /// Waits until some groups are due. Only one task may call this.
    pub async fn next_near(&self) -> DueGroups {
        loop {
            let next_at = {
                let (mut near, now) = (self.near.lock(), Instant::now());
                let due = DueGroups {
                    announcing: std::mem::take(&mut near.announcing),
                    renewing: near.renewing.take(now),
                    reviewing: near.reviewing.take(now),
                };
                if due != DueGroups::default() {
                    return due;
                }
                near.renewing.at.into_iter().chain(near.reviewing.at).min()
            };
            match next_at {
                Some(at) => drop(tokio::time::timeout_at(at, self.near_changed.notified()).await),
                None => self.near_changed.notified().await,
            }
        }
    }

    pub(super) fn announce(&self, group: GroupId) {
        self.near.lock().announcing.insert(group);
        self.near_changed.notify_one();
    }

    pub(super) fn renew_later(&self, group: GroupId) {
        if self.near.lock().renewing.enter(group, RENEW_EVERY) {
            self.near_changed.notify_one();
        }
    }

    pub(super) fn review_later(&self, group: GroupId) {
        if self.near.lock().reviewing.enter(group, demand::review_every()) {
            self.near_changed.notify_one();
        }
    }

    /// Whether a follower may hold no near lease of this node.
    pub(super) fn is_barred(&self, node: NodeId, now: Instant) -> bool {
        self.followers.lock().get(&node).is_some_and(|delays| delays.is_barred(now))
    }

    /// A write has waited until the lease of this follower had ended.
    pub(super) fn note_timeout(&self, node: NodeId, now: Instant) {
        base::sometimes!("a replica lease was waited out");
        self.timeouts.inc();
        self.followers.lock().entry(node).or_insert_with(|| Delays::since(now)).bar(now);
    }

    /// A follower has answered an announcement after `delay`, and the write was then applied after `replication`.
    pub(super) fn note_answer(
        &self,
        node: NodeId,
        announced_at: Instant,
        delay: Duration,
        replication: Duration,
    ) {
        let (mut followers, answered_at) = (self.followers.lock(), announced_at + delay);
        if delay <= SLOW_FROM.max(replication * SLOW_FACTOR) {
            if let Some(delays) = followers.get_mut(&node) {
                let forgiven = delays.count_up_to(answered_at) / FORGIVEN_AFTER;
                delays.sum = delays.sum.saturating_sub(forgiven);
            }
            return;
        }
        let delays = followers.entry(node).or_insert_with(|| Delays::since(announced_at));
        // Writes that wait at the same time count once.
        let waited = delays.count_up_to(answered_at).min(delay);
        delays.sum += waited;
        if delays.sum >= DELAY_MAX {
            delays.bar(answered_at);
        }
    }
}

impl Turn {
    /// Returns whether the turn is new.
    fn enter(&mut self, group: GroupId, after: Duration) -> bool {
        self.groups.insert(group);
        let is_new = self.at.is_none();
        self.at.get_or_insert_with(|| Instant::now() + after);
        is_new
    }

    fn take(&mut self, now: Instant) -> BTreeSet<GroupId> {
        if self.at.is_some_and(|at| at <= now) { std::mem::take(self).groups } else { BTreeSet::new() }
    }
}

impl Delays {
    fn since(counted_at: Instant) -> Delays {
        Delays { sum: Duration::ZERO, counted_at, barred_until: None, offences: 0 }
    }

    /// The time up to `at` that was not counted before.
    fn count_up_to(&mut self, at: Instant) -> Duration {
        let new = at.saturating_duration_since(self.counted_at);
        self.counted_at += new;
        new
    }

    fn is_barred(&self, now: Instant) -> bool {
        self.barred_until.is_some_and(|until| now < until)
    }

    fn bar(&mut self, now: Instant) {
        self.sum = Duration::ZERO;
        // Many writes of many groups notice the same failure.
        if self.is_barred(now) {
            return;
        }
        if self.barred_until.is_some_and(|until| now > until + OFFENCES_KEPT) {
            self.offences = 0;
        }
        self.barred_until = Some(now + demand::pause(self.offences));
        self.offences = self.offences.saturating_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);

    fn millis(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    /// After how many of these writes, one after the other, the follower is barred.
    fn barred_after(delays_ms: impl IntoIterator<Item = u64>, replication_ms: u64) -> Option<usize> {
        let (schedule, mut now) = (GrantSchedule::default(), Instant::now());
        delays_ms.into_iter().take(10_000).position(|delay_ms| {
            schedule.note_answer(NODE, now, millis(delay_ms), millis(replication_ms));
            now += millis(delay_ms + replication_ms);
            schedule.is_barred(NODE, now)
        })
    }

    #[test]
    fn a_follower_is_barred_if_it_is_much_slower_than_the_quorum() {
        assert_eq!(barred_after(std::iter::repeat(50), 1), Some(7));
        assert_eq!(barred_after(std::iter::repeat(50), 20), None, "all nodes are slow");
        let pausing =
            |every: u64| (0..).map(move |write: u64| if write.is_multiple_of(every) { 150 } else { 1 });
        assert_eq!(barred_after(pausing(100), 1), Some(200));
        assert_eq!(barred_after(pausing(1000), 1), None, "rare pauses are forgiven");
    }

    #[test]
    fn the_pause_doubles_with_each_failure_and_not_with_each_write() {
        let (schedule, mut now) = (GrantSchedule::default(), Instant::now());
        for seconds in [10, 20, 40, 80, 160, 320, 640, 640] {
            (0..3).for_each(|_| schedule.note_timeout(NODE, now));
            now += Duration::from_secs(seconds);
            assert!(schedule.is_barred(NODE, now - millis(1)) && !schedule.is_barred(NODE, now));
        }
    }
}
