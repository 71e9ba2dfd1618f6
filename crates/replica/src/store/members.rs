//! [`Members`]: the voters and non-voters of a range, how they change, and how far they lag.
//!
//! A non-voter is a learner of Raft that stays. It gets the log and closed timestamps, and counts for no quorum (MR4).

use std::collections::BTreeSet;
use std::time::Duration;

use base::{GroupId, NodeId};
use proto::{KvError, RangeDescriptor};

use super::Store;

/// The nodes of the replicas of a range.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Those that vote.
    pub voters: BTreeSet<NodeId>,
    /// The others.
    pub non_voters: BTreeSet<NodeId>,
}

impl Members {
    /// As a descriptor shows them. In a joint configuration, it shows the voters of only one set as non-voters.
    pub fn of(range: &RangeDescriptor) -> Members {
        Members { voters: range.voters().collect(), non_voters: range.non_voters().collect() }
    }

    /// Both kinds.
    pub fn all(&self) -> BTreeSet<NodeId> {
        &self.voters | &self.non_voters
    }
}

impl Store {
    /// [`Store::change_voters`] with non-voters.
    ///
    /// # Errors
    /// Also if this node does not lead the range in `term`.
    pub async fn change_members(&self, group: GroupId, term: u64, members: &Members) -> Result<(), KvError> {
        let replica = self.0.get(group).ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        replica.change_members(term, members).await
    }

    /// The term in which this node leads a range.
    pub fn leader_term(&self, group: GroupId) -> Option<u64> {
        self.0.get(group)?.leader_term()
    }

    /// Whether Raft has other members than this descriptor shows: a change is running, or was interrupted.
    pub fn is_changing(&self, range: &RangeDescriptor) -> bool {
        let shown = Members::of(range);
        self.0
            .get(range.id)
            .is_none_or(|replica| replica.members() != shown.all() || replica.voters() != [shown.voters])
    }

    /// Whether this node leads a range, and a quorum confirms that.
    pub async fn has_lease(&self, group: GroupId) -> bool {
        let Some(replica) = self.0.get(group) else { return false };
        replica.has_quorum().await
    }

    /// The most committed entries that another replica of a range led here has not acknowledged.
    pub fn follower_lag(&self) -> u64 {
        self.0.all().iter().filter_map(|replica| replica.follower_lag()).max().unwrap_or(0)
    }

    /// The age of the oldest closed timestamp among the followers of awake ranges on this node.
    pub fn staleness(&self) -> Duration {
        self.0.all().iter().filter_map(|replica| replica.staleness()).max().unwrap_or_default()
    }
}
