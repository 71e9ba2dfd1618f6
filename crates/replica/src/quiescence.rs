//! [`Quiescence`]: whether a range that is led here is idle.
//!
//! A range without requests for some seconds becomes quiescent. Its leader tells the followers, lets its lease expire,
//! and then sends heartbeats only in rotation with other quiescent ranges ([`HeartbeatRotation`]). The next request
//! needs one round of heartbeats more. A range with a new leader becomes quiescent at once if it has no requests: after
//! the loss of a node thousands of ranges get new leaders, and most of them are idle.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use base::GroupId;

use crate::election_timer::QUIESCENT_MAX;
use crate::store::Shared;

/// Beats without a request after which a range becomes quiescent.
const IDLE: u32 = 5;
/// A range with a replica in a distant region stays awake for so many beats more. Waking it costs a far round trip, and
/// its far replicas serve reads only while it closes timestamps often.
const LINGER: u32 = 300;
/// Beats without a request after which a range with one voter counts as unused. Its measured load has faded by then.
const UNUSED: u32 = 30;
/// A quiescent range sends heartbeats at one of this many beats …
const QUIESCENT_BEATS: usize = 3;
/// … or less often, if more replicas of a node than this would send or receive at one beat.
const SENDERS_MAX: usize = 15;

base::threshold! {
    /// On a node that leads more awake ranges, a passing scan wakes no range, and ranges with distant replicas become
    /// quiescent as soon as the others.
    AWAKE_MAX: usize = 256, Count "raft.awake_ranges", drawn 0..=8;
}

impl Shared {
    /// Whether further ranges should be awake only if they must, so that the node's heartbeats stay on time.
    pub(crate) fn has_many_awake_ranges(&self) -> bool {
        self.active.lock().len() > AWAKE_MAX.get()
    }
}

/// Tracks whether a range that is led here is idle, so that its leader sends fewer heartbeats.
#[derive(Default)]
pub(crate) struct Quiescence {
    used: AtomicBool,
    idle: AtomicU32,
    /// The beats that are left of [`LINGER`].
    lingering: AtomicU32,
    /// See [`Quiescence::beat_alone`].
    unused_beats: AtomicU32,
    /// Sent to the followers with every message.
    quiescent: Arc<AtomicBool>,
}

/// The state of a range at a beat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Beat {
    /// The range has requests.
    Active,
    /// The range becomes quiescent now.
    BecomesQuiescent,
    /// The range was quiescent already.
    Quiescent,
}

impl Quiescence {
    /// The flag for the senders of messages.
    pub(crate) fn flag(&self) -> Arc<AtomicBool> {
        self.quiescent.clone()
    }

    /// Whether the range is quiescent: its leader is silent for longer than a lease.
    pub(crate) fn is_quiescent(&self) -> bool {
        self.quiescent.load(Ordering::Relaxed)
    }

    /// Records a request. Returns whether the range was quiescent until now.
    pub(crate) fn touch(&self) -> bool {
        self.note_request();
        self.quiescent.load(Ordering::Relaxed) && self.quiescent.swap(false, Ordering::AcqRel)
    }

    /// Records a request, but leaves a quiescent range so.
    pub(crate) fn note_request(&self) {
        if !self.used.load(Ordering::Relaxed) {
            self.used.store(true, Ordering::Relaxed);
        }
    }

    /// This replica has become leader, or has ceased to be. Without a request the range becomes quiescent at the next
    /// beat.
    pub(crate) fn begin(&self) {
        self.quiescent.store(false, Ordering::Release);
        self.used.store(false, Ordering::Release);
        self.idle.store(IDLE - 1, Ordering::Relaxed);
        self.lingering.store(0, Ordering::Relaxed);
        self.unused_beats.store(0, Ordering::Relaxed);
    }

    /// [`Quiescence::beat`] for the only voter. It never becomes quiescent, but periodic tasks pass it over while it is unused.
    pub(crate) fn beat_alone(&self) {
        if !self.is_unused() {
            self.unused_beats.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Whether the only voter has had no request for a while.
    pub(crate) fn is_unused(&self) -> bool {
        self.unused_beats.load(Ordering::Relaxed) >= UNUSED
    }

    /// Records a request for [`Quiescence::is_unused`], and returns what that said until now.
    pub(crate) fn end_unused(&self) -> bool {
        self.unused_beats.load(Ordering::Relaxed) > 0 && self.unused_beats.swap(0, Ordering::AcqRel) >= UNUSED
    }

    /// [`Quiescence::beat`] for an awake range with a replica in a distant region.
    pub(crate) fn beat_distant(&self) -> Beat {
        if self.used.load(Ordering::Acquire) {
            self.lingering.store(LINGER, Ordering::Relaxed);
        } else if let Some(left) = self.lingering.load(Ordering::Relaxed).checked_sub(1) {
            self.lingering.store(left, Ordering::Relaxed);
            return Beat::Active;
        }
        self.beat()
    }

    /// Call this about once a second while the range is led here.
    pub(crate) fn beat(&self) -> Beat {
        if self.used.swap(false, Ordering::AcqRel) {
            self.idle.store(0, Ordering::Relaxed);
            return Beat::Active;
        }
        let idle = self.idle.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        if idle < IDLE {
            return Beat::Active;
        }
        if self.quiescent.swap(true, Ordering::AcqRel) { Beat::Quiescent } else { Beat::BecomesQuiescent }
    }
}

/// Which quiescent ranges of a node send heartbeats at a beat. Their number is limited, so many quiescent ranges cost
/// little more than a few.
#[derive(Default)]
pub(crate) struct HeartbeatRotation {
    last: Option<GroupId>,
}

impl HeartbeatRotation {
    /// Those of the sorted ranges `quiescent` that send heartbeats at this beat. There is about one beat a second.
    /// The node has `replicas` in all. The leaders of its other replicas send to it too, so it takes only its share.
    pub(crate) fn next(&mut self, quiescent: &[GroupId], replicas: usize) -> Vec<GroupId> {
        let all = quiescent.len();
        // Each range sends twice within the followers' timeout, because a beat may be late.
        let least = all.div_ceil(QUIESCENT_MAX.as_secs() as usize / 2);
        let share = (SENDERS_MAX * all).div_ceil(replicas.max(all).max(1));
        let count = all.div_ceil(QUIESCENT_BEATS).min(share.max(least));
        let first = quiescent.partition_point(|range| Some(*range) <= self.last);
        let chosen: Vec<GroupId> = quiescent.iter().cycle().skip(first).take(count).copied().collect();
        self.last = chosen.last().copied().or(self.last);
        chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_range_becomes_quiescent_until_the_next_request() {
        let quiescence = Quiescence::default();
        quiescence.touch();
        let beats: Vec<Beat> = (0..10).map(|_| quiescence.beat()).collect();
        use Beat::{Active, BecomesQuiescent, Quiescent};
        assert_eq!(beats[..5], [Active; 5]);
        assert_eq!(beats[5..], [BecomesQuiescent, Quiescent, Quiescent, Quiescent, Quiescent]);
        assert!(quiescence.touch());
        assert!(!quiescence.touch());
        assert_eq!(quiescence.beat(), Active);
        assert!(!quiescence.flag().load(Ordering::Relaxed));
    }

    #[test]
    fn a_range_with_a_distant_replica_stays_awake_for_minutes() {
        let quiescence = Quiescence::default();
        quiescence.touch();
        assert_eq!((0..).find(|_| quiescence.beat_distant() != Beat::Active), Some(LINGER + IDLE));
    }

    #[test]
    fn with_a_new_leader_a_range_becomes_quiescent_at_once_unless_it_has_requests() {
        let quiescence = Quiescence::default();
        quiescence.touch();
        quiescence.begin();
        assert_eq!([quiescence.beat(), quiescence.beat()], [Beat::BecomesQuiescent, Beat::Quiescent]);
        quiescence.begin();
        assert!(!quiescence.is_quiescent());
        quiescence.touch();
        assert_eq!([quiescence.beat(), quiescence.beat()], [Beat::Active, Beat::Active]);
    }

    #[test]
    fn quiescent_ranges_send_heartbeats_in_rotation() {
        let ranges = |n: u64| (1..=n).map(GroupId).collect::<Vec<_>>();
        let mut rotation = HeartbeatRotation::default();
        assert_eq!(rotation.next(&[], 0), []);
        let few = ranges(7);
        let heard: Vec<_> =
            (0..3).map(|_| rotation.next(&few, 21).iter().map(|r| r.0).collect::<Vec<_>>()).collect();
        assert_eq!(heard, [[1, 2, 3], [4, 5, 6], [7, 1, 2]]);
        // Three nodes that lead a third each send as much as one node that leads all.
        assert_eq!(rotation.next(&ranges(600), 1800).len() * 3, rotation.next(&ranges(1800), 1800).len());
        for all in [1, 2, 151, 2000, 50_000] {
            let (ranges, mut rotation) = (ranges(all), HeartbeatRotation::default());
            let mut silent = ranges.len();
            for _ in 0..QUIESCENT_MAX.as_secs() / 2 {
                let heard = rotation.next(&ranges, ranges.len()).len();
                assert!(heard <= SENDERS_MAX || all > 2000, "{heard} of {all} at once");
                silent = silent.saturating_sub(heard);
            }
            assert_eq!(silent, 0, "of {all}");
        }
    }
}
