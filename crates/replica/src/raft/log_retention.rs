//! [`LogRetention`]: how much of the log the followers of a leader still need.
//!
//! ```text
//!   log:  [ purged ][ .............................. ]
//!                    ▲ follower 3: is receiving a snapshot up to here, and needs the entries after it
//!                                 ▲ follower 2: has everything up to here
//!                    └── nothing after this is purged while follower 3 is active
//! ```
//!
//! A large snapshot takes long. If the log after it were purged meanwhile, the follower would need another snapshot,
//! and under load it would never catch up. For followers that are silent, the store decides (CU4).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use parking_lot::Mutex;
use tokio::time::Instant;

/// A follower that has not answered for longer than this is silent.
const SILENT_MAX: Duration = Duration::from_secs(5);
/// A follower without progress for longer than this is not catching up.
const PROGRESS_WITHIN: Duration = Duration::from_secs(60);

/// How much of the log each follower still needs. Clones share the state.
#[derive(Clone, Default)]
pub(super) struct LogRetention(Arc<Mutex<BTreeMap<NodeId, Follower>>>);

struct Follower {
    /// It has, or is receiving, everything up to this index.
    has: u64,
    heard: Instant,
    /// When it last had more than ever before: its last progress.
    moved: Instant,
    /// The most pieces of one snapshot that it has received.
    pieces_max: u64,
    /// Its snapshot waits for its turn, or is being installed. Neither shows progress.
    waits: bool,
    /// Snapshots that are being sent to it.
    snapshots: u32,
    /// The last entry that it has acknowledged to this leader: term and index.
    acknowledged: (u64, u64),
    /// It has lost acknowledged entries, and takes no part any more.
    has_lost_log: bool,
    /// It does not keep up with applying committed entries.
    is_stalled: bool,
}

/// A snapshot is being sent, until this is dropped.
pub(super) struct Sending(LogRetention, NodeId);

impl LogRetention {
    /// A follower has acknowledged everything up to this index to the leader of this term.
    pub(super) fn has(&self, node: NodeId, term: u64, index: u64) {
        let mut log_retention = self.0.lock();
        let follower = log_retention.entry(node).or_insert_with(|| Follower::new(index));
        follower.acknowledge(term, index);
        follower.has_lost_log = false;
        // A snapshot may have given it more than it acknowledges here.
        if follower.snapshots == 0 {
            let now = Instant::now();
            if index > follower.has {
                follower.moved = now;
            }
            (follower.has, follower.heard) = (index, now);
        }
    }

    /// A follower has installed a snapshot up to this index from the leader of this term.
    pub(super) fn has_snapshot(&self, node: NodeId, term: u64, index: u64) {
        self.0.lock().entry(node).or_insert_with(|| Follower::new(index)).acknowledge(term, index);
    }

    /// Whether a follower has acknowledged the entry at this index to the leader of this term.
    pub(super) fn has_acknowledged(&self, node: NodeId, term: u64, index: u64) -> bool {
        let log_retention = self.0.lock();
        log_retention
            .get(&node)
            .is_some_and(|follower| follower.acknowledged.0 == term && follower.acknowledged.1 >= index)
    }

    /// The last index that a follower has acknowledged to the leader of this term, unless it has lost its log.
    pub(super) fn acknowledged(&self, node: NodeId, term: u64) -> Option<u64> {
        let log_retention = self.0.lock();
        let (of_term, index) =
            log_retention.get(&node).filter(|follower| !follower.has_lost_log)?.acknowledged;
        (of_term == term).then_some(index)
    }

    /// A follower is not silent. Returns whether it is known to keep up with applying.
    pub(super) fn heard_from(&self, node: NodeId) -> bool {
        self.0.lock().get_mut(&node).is_some_and(|follower| {
            follower.heard = Instant::now();
            !follower.is_stalled
        })
    }

    /// A follower lacks entries that it had acknowledged, or has reported that itself.
    pub(super) fn has_lost_log(&self, node: NodeId) {
        self.0.lock().entry(node).or_insert_with(|| Follower::new(0)).has_lost_log = true;
    }

    /// A follower has reported whether it keeps up with applying.
    pub(super) fn applies(&self, node: NodeId, applies: bool) {
        if let Some(follower) = self.0.lock().get_mut(&node) {
            follower.is_stalled = !applies;
        }
    }

    /// The followers that do not keep up with applying.
    pub(super) fn stalled(&self) -> BTreeSet<NodeId> {
        self.0.lock().iter().filter(|(_, follower)| follower.is_stalled).map(|(node, _)| *node).collect()
    }

    /// The followers that lack entries which they had acknowledged.
    pub(super) fn without_log(&self) -> BTreeSet<NodeId> {
        self.0.lock().iter().filter(|(_, follower)| follower.has_lost_log).map(|(node, _)| *node).collect()
    }

    /// A follower starts again with an empty replica: its earlier acknowledgements do not count any more. A lost log
    /// is forgotten only if it has no vote.
    pub(super) fn reset(&self, node: NodeId, is_voter: bool) {
        if let Some(follower) = self.0.lock().get_mut(&node) {
            follower.acknowledged = (0, 0);
            follower.has_lost_log &= is_voter;
        }
    }

    /// A follower is receiving a snapshot up to this index.
    pub(super) fn sends(&self, node: NodeId, index: u64) -> Sending {
        let mut log_retention = self.0.lock();
        let follower = log_retention.entry(node).or_insert_with(|| Follower::new(index));
        follower.has = index;
        follower.snapshots += 1;
        Sending(self.clone(), node)
    }

    /// When a follower last made progress. A repeated start of the same snapshot is no progress.
    pub(super) fn last_progress(&self, node: NodeId) -> Option<Instant> {
        self.0.lock().get(&node).map(|follower| if follower.waits { Instant::now() } else { follower.moved })
    }

    /// Whether a follower makes progress with a snapshot, or with these entries.
    pub(super) fn catches_up(&self, node: NodeId, entries: &Range<u64>) -> bool {
        self.last_progress(node).is_some_and(|moved| moved.elapsed() < PROGRESS_WITHIN)
            && self
                .0
                .lock()
                .get(&node)
                .is_some_and(|follower| follower.snapshots > 0 || entries.contains(&follower.has))
    }

    /// Up to which index the log may be purged.
    pub(super) fn purgeable(&self) -> u64 {
        let log_retention = self.0.lock();
        let waited_for = log_retention.values().filter(|follower| follower.is_active());
        waited_for.map(|follower| follower.has).min().unwrap_or(u64::MAX)
    }

    /// Whether [`LogRetention::purgeable`] ignores a follower that could go on by the log.
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.0.lock().get(&node).is_none_or(|follower| !follower.is_active() && !follower.has_lost_log)
    }
}

impl Follower {
    fn is_active(&self) -> bool {
        self.snapshots > 0 || self.heard.elapsed() < SILENT_MAX
    }

    /// Terms are compared first: a later term may have replaced entries of an earlier one.
    fn acknowledge(&mut self, term: u64, index: u64) {
        self.acknowledged = self.acknowledged.max((term, index));
    }

    fn new(has: u64) -> Follower {
        let now = Instant::now();
        Follower {
            has,
            heard: now,
            moved: now,
            pieces_max: 0,
            waits: false,
            snapshots: 0,
            acknowledged: (0, 0),
            has_lost_log: false,
            is_stalled: false,
        }
    }
}

impl Sending {
    /// The follower has received this many pieces.
    pub(super) fn arrived(&self, pieces: u64) {
        if let Some(follower) = self.0.0.lock().get_mut(&self.1)
            && pieces > follower.pieces_max
        {
            (follower.pieces_max, follower.moved) = (pieces, Instant::now());
        }
    }

    /// Whether the snapshot waits for its turn or for its installation. That time counts as progress.
    pub(super) fn waits(&self, waits: bool) {
        if let Some(follower) = self.0.0.lock().get_mut(&self.1) {
            follower.waits = waits;
            if !waits {
                follower.moved = Instant::now();
            }
        }
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        if let Some(follower) = self.0.0.lock().get_mut(&self.1) {
            follower.snapshots -= 1;
            follower.waits = false;
            follower.heard = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_log_is_kept_for_active_followers() {
        let (log_retention, [a, b]) = (LogRetention::default(), [NodeId(1), NodeId(2)]);
        assert_eq!(log_retention.purgeable(), u64::MAX);
        log_retention.has(a, 1, 70);
        let sending = log_retention.sends(b, 50);
        tokio::time::sleep(SILENT_MAX * 100).await;
        assert_eq!(log_retention.purgeable(), 50, "however long it takes");
        log_retention.has(b, 1, 3);
        assert_eq!(log_retention.purgeable(), 50, "this acknowledgement is older than the snapshot");
        drop(sending);
        assert_eq!(log_retention.purgeable(), 50, "the follower continues from there now");
        log_retention.has(b, 1, 90);
        log_retention.has(a, 1, 80);
        assert_eq!(log_retention.purgeable(), 80);
        tokio::time::sleep(SILENT_MAX / 2).await;
        log_retention.has(b, 1, 95);
        tokio::time::sleep(SILENT_MAX / 2).await;
        assert_eq!(log_retention.purgeable(), 95, "the other follower is silent");
    }

    #[tokio::test(start_paused = true)]
    async fn a_repeated_start_of_a_snapshot_is_no_progress() {
        let (log_retention, node) = (LogRetention::default(), NodeId(1));
        assert_eq!(log_retention.last_progress(node), None);
        let mut moved = Vec::new();
        for pieces in [3, 2, 3, 4] {
            let sending = log_retention.sends(node, 50);
            tokio::time::sleep(SILENT_MAX).await;
            sending.arrived(pieces);
            moved.push(log_retention.last_progress(node).unwrap());
        }
        assert!(moved[0] == moved[1] && moved[1] == moved[2] && moved[2] < moved[3]);
        log_retention.has(node, 1, 50);
        assert_eq!(log_retention.last_progress(node), Some(moved[3]));
        log_retention.has(node, 1, 51);
        assert!(log_retention.last_progress(node) >= Some(moved[3]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_catches_up_only_while_it_makes_progress() {
        let (log_retention, node) = (LogRetention::default(), NodeId(1));
        let sending = log_retention.sends(node, 50);
        assert!(log_retention.catches_up(node, &(0..0)));
        tokio::time::sleep(PROGRESS_WITHIN).await;
        assert!(!log_retention.catches_up(node, &(0..0)));
        drop(sending);
        log_retention.has(node, 1, 60);
        assert!(log_retention.catches_up(node, &(50..70)) && !log_retention.catches_up(node, &(50..60)));
    }

    #[test]
    fn acknowledgements_count_in_the_same_term_only() {
        let (log_retention, node) = (LogRetention::default(), NodeId(1));
        assert!(!log_retention.has_acknowledged(node, 0, 0), "it has acknowledged nothing");
        log_retention.has(node, 3, 50);
        log_retention.has(node, 3, 40);
        assert!(log_retention.has_acknowledged(node, 3, 50) && !log_retention.has_acknowledged(node, 3, 51));
        log_retention.has(node, 4, 45);
        assert!(log_retention.has_acknowledged(node, 4, 45) && !log_retention.has_acknowledged(node, 4, 50));
        assert!(
            !log_retention.has_acknowledged(node, 3, 40),
            "the new leader has not received this acknowledgement"
        );
        log_retention.has_lost_log(node);
        assert_eq!(log_retention.without_log(), [node].into());
        log_retention.reset(node, true);
        assert_eq!(log_retention.without_log(), [node].into(), "it still has a vote");
        log_retention.reset(node, false);
        assert!(log_retention.without_log().is_empty() && !log_retention.has_acknowledged(node, 4, 0));
    }
}
