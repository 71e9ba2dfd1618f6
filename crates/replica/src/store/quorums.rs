//! Which nodes a range can do without, and what follows for it while some disks are full.
//!
//! The voters come from the memory of each Raft group, so none of this reads the disk. Unlike a descriptor, they are
//! complete in the middle of a change of voters.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use base::{GroupId, NodeId};
use parking_lot::Mutex;

use super::Store;
use crate::raft::{Message, MessageKind};
use crate::replica::Replica;

/// The voters of a range: one set, or two while they change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voters(pub Vec<BTreeSet<NodeId>>);

impl Voters {
    /// A set of which at most half of the nodes count. `None` if those that count are a quorum.
    pub fn without_majority(&self, counts: impl Fn(NodeId) -> bool) -> Option<&BTreeSet<NodeId>> {
        self.0.iter().find(|set| set.iter().filter(|node| counts(**node)).count() * 2 <= set.len())
    }

    /// Whether the nodes that count are a quorum.
    pub fn has_quorum(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        self.without_majority(counts).is_none()
    }

    /// Whether a node has a vote.
    pub fn contains(&self, node: NodeId) -> bool {
        self.0.iter().any(|set| set.contains(&node))
    }
}

/// What the nodes say about their disks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Disks {
    /// These other nodes can be reached, and can write.
    pub healthy: BTreeSet<NodeId>,
    /// These can write too, but their replicas of some ranges are in quarantine.
    pub rebuilding: BTreeSet<NodeId>,
    /// These have only their reserve left. This node may be among them.
    pub full: BTreeSet<NodeId>,
}

/// The last [`Disks`]. While no disk is full, a request pays one atomic load for it.
#[derive(Default)]
pub(super) struct KnownDisks {
    is_any_full: AtomicBool,
    last: Mutex<Disks>,
}

impl Store {
    /// The voters of a range. `None` if the replica here is missing or empty, or is being removed: it may never learn
    /// how that change has ended.
    pub fn voters(&self, group: GroupId) -> Option<Voters> {
        self.known_voters(&*self.0.get(group)?)
    }

    /// [`Store::voters`] of all ranges for which there are any.
    pub fn all_voters(&self) -> Vec<(GroupId, Voters)> {
        let known = |replica: &Replica| Some((replica.id(), self.known_voters(replica)?));
        self.0.all().iter().filter_map(|replica| known(replica)).collect()
    }

    fn known_voters(&self, replica: &Replica) -> Option<Voters> {
        let sets = replica.voters();
        let is_being_removed = match &sets[..] {
            [old, .., new] => old.contains(&self.node()) && !new.contains(&self.node()),
            _ => false,
        };
        (!is_being_removed && sets.iter().any(|set| !set.is_empty())).then_some(Voters(sets))
    }

    /// Replaces what the store knows about the disks of the nodes.
    pub fn set_disks(&self, disks: Disks) {
        let KnownDisks { is_any_full, last } = &self.0.disks;
        is_any_full.store(!disks.full.is_empty(), Ordering::Relaxed);
        *last.lock() = disks;
    }

    /// Whether an entry of this leader could be committed only with the reserve of another node's disk.
    pub(super) fn needs_full_follower(&self, replica: &Replica) -> bool {
        if !self.0.disks.is_any_full.load(Ordering::Relaxed) {
            return false;
        }
        let (voters, disks) = (Voters(replica.voters()), self.0.disks.last.lock());
        let can_write = |node| disks.healthy.contains(&node) || disks.rebuilding.contains(&node);
        disks.full.iter().any(|node| voters.contains(*node))
            && !voters.has_quorum(|node| node == self.node() || can_write(node))
    }

    /// Whether this node ignores a message with data, to keep the rest of its reserve for the ranges that need it.
    pub(super) fn saves_reserve(&self, group: GroupId, message: &Message) -> bool {
        self.0.disks.is_any_full.load(Ordering::Relaxed)
            && self.0.disk_admission.is_reserve_low()
            && matches!(message.kind(), MessageKind::Append | MessageKind::Snapshot)
            && self.voters(group).is_some_and(|voters| {
                let disks = self.0.disks.last.lock();
                voters.has_quorum(|node| disks.healthy.contains(&node))
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_voters_needs_a_majority_of_both_sets() {
        let voters = Voters(vec![[1, 2, 3].map(NodeId).into(), [2, 3, 4].map(NodeId).into()]);
        let without = |away: &[u64]| voters.has_quorum(|node| !away.contains(&node.0));
        assert!(without(&[2]) && without(&[1, 4]));
        assert!(!without(&[1, 2]) && !without(&[3, 4]));
    }
}
