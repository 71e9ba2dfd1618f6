//! [`CheckQuorum`]: whether a leader has lost its quorum, so that waiting requests fail.
//!
//! ```text
//!   last acknowledged          lease expires              quorum lost
//!   ────●───────────── 0.9 L ─────────●────── L / 2 ────────●──────► requests fail at once
//! ```
//!
//! Raft answers a proposal when it is committed, or when another leader is known. Without a quorum neither happens.

use std::time::Duration;

use base::{NodeId, Timestamp};
use parking_lot::Mutex;
use proto::{KvError, Response};
use tokio::sync::watch;
use tokio::time::Instant;

use super::Replica;

/// A follower can be late with heartbeats while it stores a very large entry, so it gets the time to do that at this rate.
/// That only delays errors: nothing is served without a lease.
const STORED_BYTES_PER_SECOND_MIN: u64 = 8 << 20;

/// Detects that a leader has lost its quorum, so that waiting requests can fail.
#[derive(Default)]
pub(super) struct CheckQuorum {
    /// Since when the leader has no lease although it sends heartbeats.
    since: Mutex<Option<Instant>>,
    lost: watch::Sender<bool>,
}

impl CheckQuorum {
    pub(super) fn is_lost(&self) -> bool {
        *self.lost.borrow()
    }

    /// The leader has its lease, or needs none.
    pub(super) fn reset(&self) {
        *self.since.lock() = None;
        self.set(false);
    }

    /// The leader has no lease although it sends heartbeats.
    fn lease_is_missing(&self, timeout: Duration) {
        let since = *self.since.lock().get_or_insert_with(Instant::now);
        if since.elapsed() >= timeout {
            self.set(true);
        }
    }

    fn set(&self, lost: bool) {
        self.lost.send_if_modified(|now| std::mem::replace(now, lost) != lost);
    }
}

impl Replica {
    /// Call this with every round of heartbeats.
    pub(crate) fn watch_quorum(&self) {
        // Use the physical clock: the HLC may be ahead of it because of other nodes.
        let now = Timestamp::new(self.shared.clock.physical(), 0);
        let covered = |term| self.lease.covers(term, now);
        match self.incarnation() {
            Some(leader) if !covered(leader.term) => {
                let storing = Duration::from_secs(
                    leader.proposer.bytes_in_flight() as u64 / STORED_BYTES_PER_SECOND_MIN,
                );
                self.quorum
                    .lease_is_missing(self.shared.config.lease / 2 + storing + self.group.voter_distance())
            }
            _ => self.quorum.reset(),
        }
    }

    /// Whether this replica leads, and has lost its quorum.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        self.quorum.is_lost() && self.is_leading()
    }

    /// The end of an error message of a leader: the voters that do not answer, if there are any.
    pub(super) fn unreachable(&self) -> String {
        let silent: Vec<String> = self.lease.silent_voters().iter().map(NodeId::to_string).collect();
        if silent.is_empty() {
            return String::new();
        }
        format!(", since {} cannot be reached", silent.join(" and "))
    }

    /// Returns the result of `answering`, or an error if the quorum is lost meanwhile. Then the outcome of a write is
    /// unknown.
    pub(super) async fn while_quorum(
        &self,
        is_read: bool,
        answering: impl Future<Output = Result<Response, KvError>>,
    ) -> Result<Response, KvError> {
        if self.quorum.is_lost() {
            return Err(self.unavailable(&format!("it has no quorum{}", self.unreachable())));
        }
        let lost = async {
            // `self` holds the sender.
            drop(self.quorum.lost.subscribe().wait_for(|lost| *lost).await);
        };
        tokio::select! {
            biased;
            answer = answering => answer,
            () = lost => {
                base::sometimes!("a leader lost its quorum while a request waited");
                let why = format!("has no quorum{}", self.unreachable());
                Err(match is_read {
                    true => self.unavailable(&format!("it {why}")),
                    false => KvError::Unknown(format!("range {} {why}", self.id.0)),
                })
            }
        }
    }
}
