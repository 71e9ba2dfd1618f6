//! [`Mover`]: the leaseholder of a range carries out a [`Move`].

use std::time::Duration;

use base::{GroupId, NodeId};
use placement_planner::plan::{Change, Move, Reason};
use proto::{Merge, RangeDescriptor};
use replica::Members;

use super::overview::Claim;
use super::residency;
use crate::peers::calls::Call;
use crate::peers::range_status::RangeStatuses;

/// A new leaseholder is there long before.
const TRANSFER_MAX: Duration = Duration::from_secs(10);
/// How long an elected replica may need to begin as leaseholder.
const BEGINS_WITHIN: Duration = Duration::from_secs(1);
/// How long a node may need to confirm a step of a merge, with the flush of its data. Requests may wait this long.
pub(super) const CONFIRMED_WITHIN: Duration = Duration::from_secs(2);

/// The end of the error of a transfer that its target has not won.
const ELECTED_INSTEAD: &str = "was elected instead";
/// The same if the range has elected its old leaseholder again.
const NOT_TAKEN_OVER: &str = "has not taken over";

/// Whether a move that has failed with this error has left its range without a leaseholder until an election. Errors
/// come from other nodes as text.
pub(super) fn has_cost_an_election(error: &str) -> bool {
    error.ends_with(ELECTED_INSTEAD) || error.ends_with(NOT_TAKEN_OVER)
}

/// Moves replicas and leaderships of ranges that this node leads, and merges them. Cheap to clone.
#[derive(Clone)]
pub struct Mover {
    /// The replicas of this node, and what it knows of the others.
    pub(super) ranges: RangeStatuses,
}

impl Mover {
    /// For the node that has these ranges.
    pub fn new(ranges: &RangeStatuses) -> Mover {
        Mover { ranges: ranges.clone() }
    }

    /// Carries out a move, and returns when it is complete. If this is dropped, the range keeps its replicas.
    ///
    /// # Errors
    /// If the range has changed since the move was planned, or the new replica cannot be added.
    pub async fn execute(&self, step: &Move) -> Result<(), String> {
        let here = self.ranges.store.node();
        let moves_leader = match step.change {
            Change::Leader { .. } => true,
            Change::Replica { from, .. } => from == here,
            Change::Merge { .. } | Change::Join { .. } => false,
        };
        // A node that leaves waits neither for a transaction, which may be idle, nor for a slow follower.
        if (moves_leader || step.via.is_some()) && step.reason != Reason::Leaving {
            if self.ranges.store.would_lose_locks(step.range) {
                return Err("transactions hold more row locks in it than a transfer carries".to_owned());
            }
            // These two are worth a new snapshot: rows must not stay where they are forbidden, and a trial has a deadline.
            if !matches!(step.reason, Reason::Constraints | Reason::Undo)
                && let Some(node) = self.ranges.store.catching_up(step.range)
            {
                return Err(format!("its replica on node {} is catching up", node.0));
            }
        }
        if let Some(via) = step.via {
            let claimed = self.claim(step.range, step.generation)?;
            self.check_target(step, via).await?;
            self.transfer(step, via).await?;
            drop(claimed);
            let rest = Call::carry_out(Move { via: None, ..step.clone() });
            return self.ranges.peers.call(via, &rest).await.unwrap_or_else(|error| Err(error.to_string()));
        }
        // The previous leaseholder may learn of this one a moment before it serves.
        drop(tokio::time::timeout(BEGINS_WITHIN, self.ranges.store.wait_until_led(step.range)).await);
        let (range, _claim) = self.claim(step.range, step.generation)?;
        match step.change {
            Change::Leader { to } => {
                self.check_target(step, to).await?;
                self.transfer(step, to).await?;
                // Only here is the new leaseholder the result. Other moves go on with whichever node is elected, or
                // are refused by a node that does not lead.
                match self.ranges.store.leaseholder(step.range) {
                    Some(other) if other != to => Err(format!("node {} {ELECTED_INSTEAD}", other.0)),
                    _ => Ok(()),
                }
            }
            Change::Merge { right, generation } | Change::Join { right, generation } => {
                let is_join = matches!(step.change, Change::Join { .. });
                let (right, _claim) = self.claim(right, generation)?;
                let gates = &parking_lot::Mutex::new(None);
                let merged = self.ranges.store.unite(
                    (range, right),
                    is_join,
                    |merge: Merge, frozen: bool| async move {
                        // From the freeze on, no locks are granted anyway.
                        *gates.lock() = None;
                        let (left, right) = (merge.left.id, merge.right.id);
                        let is_ready = self.all_ready(merge, frozen).await;
                        if is_ready && !frozen && (is_join || step.reason.is_trial()) {
                            // If locks remain, the freeze fails and says so.
                            let closed = self.ranges.store.drain_locks(left, right).await;
                            *gates.lock() = closed;
                        }
                        is_ready
                    },
                );
                merged.await.map_err(|error| error.to_string())
            }
            Change::Replica { from, to } => {
                let mut next = Members::of(&range);
                if next.non_voters.remove(&from) {
                    next.non_voters.insert(to);
                } else {
                    next.non_voters.remove(&to);
                    next.voters.insert(to);
                }
                if from != here {
                    // A replica that is removed before it applies a split never creates the new range, which then has
                    // one replica less. A node that leaves may not be able to apply anything.
                    let applied =
                        self.ranges.store.wait_until_applied_at(from, &range, CONFIRMED_WITHIN).await;
                    if step.reason != Reason::Leaving {
                        applied.map_err(|error| error.to_string())?;
                    }
                    next.voters.remove(&from);
                }
                self.change_members(&range, &next).await?;
                // The next leaseholder removes the replica here.
                if from == here { self.transfer(step, to).await } else { Ok(()) }
            }
        }
    }

    /// Gives a claimed range these members, if they may have its rows.
    pub(super) async fn change_members(&self, range: &RangeDescriptor, next: &Members) -> Result<(), String> {
        let term = residency::permit(
            &self.ranges.store,
            self.ranges.peers.network(),
            &self.ranges.overview,
            range,
            next,
        )
        .await?;
        Box::pin(self.ranges.store.change_members(range.id, term, next))
            .await
            .map_err(|error| error.to_string())
    }

    /// A range that is led here and has this generation. Its replicas do not change while the claim exists.
    pub(super) fn claim(&self, id: GroupId, generation: u64) -> Result<(RangeDescriptor, Claim), String> {
        // The repair needs the claim. Each move that waited for this voter would hold it for seconds, and then fail.
        if let Some(node) = self.ranges.store.lost_log(id).first() {
            return Err(format!("the replica of {id} on node {} must be rebuilt first", node.0));
        }
        let claim = self
            .ranges
            .overview
            .claim(id)
            .ok_or_else(|| format!("the replicas of {id} are being changed"))?;
        match self.ranges.store.led_range(id).map_err(|error| error.to_string())? {
            Some(range) if range.non_voters().next().is_some() && self.ranges.store.is_changing(&range) => {
                Err(format!("the replicas of {id} are being changed"))
            }
            Some(range) if range.generation == generation => Ok((range, claim)),
            Some(_) => Err(format!("{id} has changed")),
            None => Err(format!("node {} does not lead {id}", self.ranges.store.node().0)),
        }
    }

    /// M2: asks the nodes of all replicas whether they can apply a merge.
    async fn all_ready(&self, merge: Merge, frozen: bool) -> bool {
        let ask = if merge.is_join { Call::ready_to_join } else { Call::ready_to_merge };
        let call = ask(Box::new(merge.clone()), frozen);
        let asking = Members::of(&merge.left).all().into_iter().map(async |node| {
            match node == self.ranges.store.node() {
                true => self.ranges.store.is_ready_to_merge(&merge, frozen).await,
                false => self.ranges.peers.call(node, &call).await.unwrap_or(false),
            }
        });
        let answers =
            tokio::time::timeout(CONFIRMED_WITHIN, futures::future::join_all(asking.collect::<Vec<_>>()));
        answers.await.is_ok_and(|answers| answers.into_iter().all(|ready| ready))
    }

    /// A follower that lacks the log cannot take over, and the range would have no leaseholder until an election. A node
    /// that leaves accepts that.
    pub(super) async fn check_target(&self, step: &Move, to: NodeId) -> Result<(), String> {
        let confirming = self.ranges.store.wait_until_confirmed(step.range, to);
        match tokio::time::timeout(CONFIRMED_WITHIN, confirming).await {
            Err(_) if step.reason != Reason::Leaving => {
                Err(format!("node {} does not keep up with the log", to.0))
            }
            _ => Ok(()),
        }
    }

    pub(super) async fn transfer(&self, step: &Move, to: NodeId) -> Result<(), String> {
        let transferring = self.ranges.store.transfer_leadership(step.range, to);
        tokio::time::timeout(TRANSFER_MAX, transferring)
            .await
            .map_err(|_| "no other leaseholder yet".to_owned())?;
        match self.ranges.store.is_leading(step.range) {
            true => Err(format!("node {} {NOT_TAKEN_OVER}", to.0)),
            false => Ok(()),
        }
    }
}
