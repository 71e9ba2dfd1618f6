//! [`Progress`]: which followers keep up with their leader.
//!
//! Under load every follower lacks the newest entries. A follower that lacks entries which were committed more than a
//! second ago does not keep up: it was away, its disk is full, or it has lost its log. It still votes, but if another
//! node is lost there may be no quorum. The leader knows what is in a follower's log. Whether the follower applies it,
//! the follower says with each answer.

use std::collections::BTreeSet;
use std::time::Duration;

use base::NodeId;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Replica;

/// A follower that lacks an entry committed this long ago does not keep up.
const LATE: Duration = Duration::from_secs(1);

/// The commit index of the range at two times: `older`, at least [`LATE`] ago, and `newer`.
pub(super) struct Progress(Mutex<Marks>);

struct Marks {
    since: Instant,
    older: u64,
    newer: u64,
    /// What the leader had applied at the last two rounds of heartbeats, the older one first.
    rounds: [u64; 2],
}

impl Default for Progress {
    fn default() -> Progress {
        Progress(Mutex::new(Marks { since: Instant::now(), older: 0, newer: 0, rounds: [0; 2] }))
    }
}

impl Progress {
    /// A new leader begins: its followers need not have anything yet.
    pub(super) fn begin(&self) {
        *self.0.lock() = Marks { since: Instant::now(), older: 0, newer: 0, rounds: [0; 2] };
    }

    /// The range is committed up to this index.
    pub(super) fn committed(&self, index: u64) {
        let marks = &mut *self.0.lock();
        if marks.since.elapsed() >= LATE {
            *marks = Marks { since: Instant::now(), older: marks.newer, newer: index, ..*marks };
        }
    }

    /// A round of heartbeats begins, and the leader has applied this index. Returns the index of two rounds ago: the followers
    /// have had the time to hear of that commit and to apply it.
    pub(super) fn next_round(&self, applied: u64) -> u64 {
        let mut marks = self.0.lock();
        let [older, newer] = marks.rounds;
        marks.rounds = [newer, applied];
        older
    }

    /// The index that a follower has if it keeps up.
    fn expected(&self) -> u64 {
        self.0.lock().older
    }
}

impl Replica {
    /// If this replica leads: the voters that do not keep up, which cannot replace a lost voter in a quorum.
    pub(crate) fn behind(&self) -> BTreeSet<NodeId> {
        if self.is_leading() { self.group.behind(self.progress.expected()) } else { BTreeSet::new() }
    }

    /// [`Replica::behind`], and the voters that have not acknowledged an entry to this leader yet. A voter of a new range
    /// may not even have a replica.
    pub(crate) fn unconfirmed(&self) -> BTreeSet<NodeId> {
        if self.is_leading() { self.group.behind(self.progress.expected().max(1)) } else { BTreeSet::new() }
    }

    /// If this replica leads: the voters that lack the entry at this index, or do not keep up with applying.
    pub(crate) fn lacking(&self, index: u64) -> BTreeSet<NodeId> {
        self.group.behind(index)
    }

    /// If this replica leads: the most committed entries that a voter or non-voter has not acknowledged.
    pub(crate) fn follower_lag(&self) -> Option<u64> {
        let (term, applied) = (self.leader_term()?, self.applied_index()?);
        self.group
            .acknowledged(term)
            .into_iter()
            .map(|(_, has)| applied.saturating_sub(has.unwrap_or(0)))
            .max()
    }

    /// The term in which this replica leads.
    pub(crate) fn leader_term(&self) -> Option<u64> {
        self.incarnation().map(|incarnation| incarnation.term)
    }

    /// The voters: one set, or two while they change.
    pub(crate) fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        self.group.voters()
    }

    /// Waits until a voter is not [`Replica::unconfirmed`].
    pub(crate) async fn wait_until_confirmed(&self, node: NodeId) {
        while self.unconfirmed().contains(&node) {
            // The last answer in a quiescent range may be old.
            self.tell_followers().await;
            tokio::time::sleep(self.shared.config.heartbeat_interval).await;
        }
    }

    /// If this replica leads: the voters that have lost log entries which they had acknowledged.
    pub(crate) fn lost_log(&self) -> BTreeSet<NodeId> {
        if self.is_leading() { self.group.lost_log() } else { BTreeSet::new() }
    }

    /// Whether this replica applies the committed entries. It cannot while its disk is full.
    pub(super) fn keeps_up(&self) -> bool {
        self.applied_index().unwrap_or(0) >= self.progress.expected()
    }
}
