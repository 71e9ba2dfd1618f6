//! The part of one range in the heartbeats between nodes, at its leader and at a follower ([`crate::node_heartbeat`]).

use base::NodeId;

use super::{Replica, Status};
use crate::lease::Stamp;
use crate::node_heartbeat::{RangeHeartbeat, Verdict};
use crate::planted::Bug;

impl Replica {
    /// Calls `list` with the heartbeat of this round for each follower. `false` if this replica does not serve as leader: during
    /// a transfer, openraft decides when the followers stop hearing from it.
    pub(crate) fn list_heartbeats(&self, mut list: impl FnMut(NodeId, RangeHeartbeat)) -> bool {
        let Some(term) = self.incarnation().map(|incarnation| incarnation.term) else { return false };
        if self.group.has_left(term) {
            return false;
        }
        let applied_here = self.applied_index().unwrap_or(0);
        let announced =
            if self.is_quiescent() { applied_here } else { self.progress.next_round(applied_here) };
        for (node, acknowledged) in self.group.acknowledged(term) {
            let applied = announced.min(acknowledged.unwrap_or(0));
            list(node, RangeHeartbeat { range: self.id, term, acknowledged, applied });
        }
        true
    }

    /// Answers a heartbeat of `leader`.
    pub(crate) fn answer_heartbeat(&self, leader: NodeId, heartbeat: &RangeHeartbeat) -> Verdict {
        let RangeHeartbeat { term, acknowledged, applied, .. } = *heartbeat;
        let is_follower = matches!(*self.status.borrow(), Status::Following(_));
        // LP1
        let promises = is_follower
            && acknowledged.is_some_and(|index| self.group.follows(leader, term, index))
            && self.lease.promise(term);
        if !(promises || self.shared.bugs.has(Bug::PromiseInOldTerm)) {
            return Verdict::Refused;
        }
        self.group.stop_awaiting_winner();
        let is_quiescent = self.election_timer.heard_node(leader);
        if self.applied_index().unwrap_or(0) < applied
            || (is_quiescent && self.election_timer.expects_heartbeat())
        {
            Verdict::Outdated
        } else if is_quiescent {
            Verdict::Quiescent
        } else {
            Verdict::Promised
        }
    }

    /// See [`crate::lease::Lease::stamp`].
    pub(crate) fn stamp(&self) -> Stamp {
        self.lease.stamp()
    }

    /// A follower has given its promise for a heartbeat that was sent at `sent`. `false` if it needs one of Raft all the same.
    pub(crate) fn count_promise(&self, follower: NodeId, term: u64, sent: Stamp) -> bool {
        // LP3: the leader is a part of its own quorum.
        if !(self.shared.bugs.has(Bug::LeaderGivesNoPromise) || self.lease.promise(term)) {
            return false;
        }
        self.lease.acknowledged(term, follower, sent);
        #[cfg(debug_assertions)]
        super::lease_checker::renewed(self);
        self.group.heard_from(follower)
    }
}
