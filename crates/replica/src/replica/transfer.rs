//! Leadership transfer: a leader moves its leadership to another replica (T7).
//!
//! ```text
//!   leader    stops serving in this term ──► log: "nothing was read above m;  ──► "stand for election"
//!                                                  these rows are locked"
//!   target                                                                        elected ──► writes above m, at once
//! ```
//! The next leader uses this entry only if it directly precedes the first entry of its own term. Otherwise it waits as
//! after a crash ([`crate::raft::StateMachine`]).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::NodeId;
use proto::wire::replication::{HeldLock, Proposal, TransferState};

use super::{Incarnation, Replica, Status};
use crate::planted::Bug;
use crate::raft::Leadership;

/// How long a leader waits for its commands in flight, and for its handoff state to be in the log.
const DRAIN_MAX: Duration = Duration::from_millis(200);
/// After a failed transfer, the followers have so many leases to elect a leader. Then the old leader stands too.
const FOLLOWERS_FIRST: u32 = 2;

impl Replica {
    /// Transfers leadership to `target`, if this replica leads and the target has not lost its log. If the target does not
    /// take over within a lease, there is an election. Returns once the range has a leader. The caller may stop waiting.
    pub(crate) async fn transfer_leadership(self: Arc<Self>, target: NodeId) {
        // In a task of its own. If it stopped in the middle, this replica would send heartbeats for a term in which it
        // serves nothing, and the range would never get another leaseholder.
        let env = self.shared.env.clone();
        drop(env.spawn("leadership-transfer", async move { self.transfer(target).await }).await);
    }

    /// See [`crate::Store::catching_up`].
    pub(crate) fn catching_up(&self) -> Option<NodeId> {
        self.group.catching_up(self.shared.config.log_bytes_max)
    }

    /// See [`range::Leaseholder::would_lose_locks`].
    pub(crate) fn would_lose_locks(&self) -> bool {
        self.incarnation().is_some_and(|incarnation| incarnation.evaluator.would_lose_locks())
    }

    async fn transfer(&self, target: NodeId) {
        // A new instance would not know of the transfer.
        let _awake = self.group.stay_awake().await;
        if self.is_leading() && self.quiescence.touch() {
            // The lease of a quiescent range has expired. Without it, no entry would tell the followers of the transfer.
            self.has_quorum().await;
        }
        let Some(incarnation) = self.incarnation() else { return };
        if self.group.lost_log().contains(&target) {
            return;
        }
        let term = incarnation.term;
        // If the target does not take over, the followers must notice that this leader is silent. They do not notice it
        // in a quiescent range.
        self.quiescence.touch();
        // While this leader still serves: the mark must be a time that has passed.
        incarnation.evaluator.revoke_read_leases().await;
        let mut status = self.status.subscribe();
        let led = |status: &Status| !matches!(status, Status::Following(None));
        let mut locks = Vec::new();
        // T7: from here on this replica serves nothing in this term, even if the transfer fails. New requests wait for
        // the next leader.
        if !self.shared.bugs.has(Bug::ServeAfterTransfer) {
            self.transferred_term.fetch_max(term, Ordering::AcqRel);
            if !self.stop_serving(term) {
                // During the wait, the term has ended, the replica was closed, or another transfer has begun.
                drop(status.wait_for(led).await);
                return;
            }
            // Requests in flight may still be answered: no other replica can lead yet.
            drop(
                tokio::time::timeout(
                    DRAIN_MAX + self.group.voter_distance(),
                    range::Proposer::quiet(&*incarnation.proposer),
                )
                .await,
            );
            locks = incarnation.evaluator.held_locks();
            incarnation.end();
        }
        self.log_handoff_state(&incarnation, locks).await;
        // openraft would apply the transfer to any term. This replica may be elected again before its status shows it.
        let is_same_term = || self.group.leadership() == Leadership::Here(term);
        for _ in 0..2 {
            if is_same_term()
                && let Err(error) = self.group.transfer(target).await
            {
                tracing::debug!(range = %self.id, to = %target, %error, "cannot transfer the leadership");
            }
            let within = self.shared.config.lease / 2 + self.group.voter_distance() * 2;
            if tokio::time::timeout(within, status.wait_for(led)).await.is_ok() {
                base::sometimes!("a leadership was transferred");
                return;
            }
        }
        // Without heartbeats the followers elect a leader. This replica cannot lead again in the term that it gave up.
        tracing::info!(range = %self.id, to = %target, "the target of the leadership transfer has not taken over yet");
        if is_same_term() {
            self.group.allow_heartbeats(false);
        }
        // What this replica has heard as a follower must not delay its next candidacy.
        self.election_timer.doubt();
        let patience = self.shared.config.lease * FOLLOWERS_FIRST;
        while tokio::time::timeout(patience, status.wait_for(led)).await.is_err() && is_same_term() {
            // No follower stands. For example, one that takes the range for quiescent waits for minutes.
            base::sometimes!("a leader stepped down after a failed transfer");
            if let Err(error) = self.group.step_down(term, target).await {
                tracing::debug!(range = %self.id, %error, "cannot step down");
            }
        }
        drop(status.wait_for(led).await);
    }

    /// T7: logs the highest timestamp that `ended` and earlier incarnations can have read, so that the next one need
    /// not wait, and the row locks. If this fails, the next incarnation waits, and the row locks are lost.
    async fn log_handoff_state(&self, ended: &Incarnation, locks: Vec<HeldLock>) {
        let Ok(now) = self.shared.clock.now() else { return };
        let (term, node) = (ended.term, self.shared.node);
        let mark = now.max(ended.low_water_mark).max(ended.evaluator.highest_read());
        let (done, applied) = tokio::sync::oneshot::channel();
        let proposal = Proposal {
            term,
            node,
            commands: Vec::new(),
            transfer: Some(Arc::new(TransferState { mark, locks })),
            check: None,
        };
        self.group.propose(term, proposal, move |_| {
            // After the timeout the receiver is gone.
            let _ = done.send(());
        });
        drop(tokio::time::timeout(DRAIN_MAX + self.group.voter_distance(), applied).await);
    }
}
