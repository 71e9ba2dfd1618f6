//! [`plan`]: which replicas and leaderships should move, and which ranges should be merged. It does no I/O, and depends
//! only on the [`View`] and on cluster settings.
//!
//! The goals, in this order:
//! 1. Nodes that are leaving have no replicas.
//! 2. The replicas of a range fit its zone, and are in different areas ([`crate::fit::Misfit`]).
//! 3. A range is led where its zone prefers, and where its requests come from.
//! 4. No node is overloaded ([`Capacity`]), and ranges reach the targets of a trial ([`crate::trials`]).
//! 5. The ranges that transactions use together share a Raft group ([`crate::raft_groups`]), or at least one node leads
//!    them ([`crate::cohorts`]).
//! 6. All nodes lead about the same load.
//! 7. Small and quiet neighbours are one range. The ranges of one shard stay together.
//! 8. All nodes store about the same amount of data.
//! 9. All nodes lead about the same number of ranges.
//!
//! Each move makes one of these better, and none of those before it worse. So the moves end: the cluster then is as even
//! as its ranges allow. A range moves only while all of its replicas are on live nodes.

mod cut_shards;
mod draft;
mod joins;
mod leaders;
mod merges;
pub mod rejoin;
pub mod relief;
mod replicas;
mod targets;
mod together;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base::{GroupId, NodeId, Span};
use catalog::IndexId;
use catalog::zone::Zone;
use proto::{RangeDescriptor, RangeLoad, SpanSet};
use serde::{Deserialize, Serialize};

use crate::cost::Cost;
use crate::locality::Locality;
use crate::settings::{MERGES, REBALANCES};
use crate::usage::Usage;
use draft::Draft;
pub(crate) use leaders::load;
pub use targets::{Cut, Division, Target};

/// PL6: only a trial brings work to a node that would then use more than this share of its cores.
const FITS_UP_TO: f64 = 0.7;
/// A range with so many requests per second is busy, however little they cost.
const BUSY: f64 = 100.0;
/// [`Capacity::gather`]: so many times [`View::range_load`], or so many times the average of the nodes if that is more.
const GATHER_UP_TO: (f64, f64) = (4.0, 1.2);
/// The same for [`Capacity::overload`]. Transactions are faster when their ranges are together, so there is a gap.
const OVERLOAD_ABOVE: (f64, f64) = (8.0, 1.5);
/// [`Capacity::slack`], in requests per second or as a share of the cores.
const SLACK_REQUESTS: f64 = 500.0;
const SLACK_SHARE: f64 = 0.1;

/// The next moves. Empty if the cluster is even, or if enough moves have begun.
pub fn plan(view: &View) -> Vec<Move> {
    let mut draft = Draft::new(view);
    draft.empty_leaving_nodes();
    draft.fit_zones();
    draft.lead_where_preferred();
    draft.approach_targets(view);
    draft.join_raft_groups(view, REBALANCES.get());
    let rebalances = view.complete && REBALANCES.get();
    if rebalances {
        draft.gather_cohorts();
        draft.holding_split_parts(view, Draft::even_out_load);
    }
    if view.complete && MERGES.get() {
        draft.merge_small_ranges(&view.failed_merges);
    }
    if rebalances {
        draft.hold_cut_shards();
        draft.holding_split_parts(view, |draft| {
            draft.even_out_sizes();
            draft.even_out_leaders();
            draft.even_out_parties();
        });
    }
    draft.moves
}

/// The cluster as its planner sees it.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// All nodes.
    pub nodes: BTreeMap<NodeId, NodeView>,
    /// All Raft groups that have a leaseholder. The planner treats each as one range.
    pub ranges: BTreeMap<GroupId, RangeView>,
    /// Moves that have begun.
    pub moving: Vec<Move>,
    /// The ranges contain all keys. Otherwise the sums for the nodes are wrong.
    pub complete: bool,
    /// The requests per second at which a range is split. If load is not measured, it stands for what a node can do.
    pub range_load: f64,
    /// Load is CPU time, in cores. Otherwise it is requests per second.
    pub is_measured: bool,
    /// Where a trial wants some ranges.
    pub targets: Vec<Target>,
    /// Ranges whose merge into their left neighbour has failed a short time ago.
    pub failed_merges: BTreeSet<GroupId>,
    /// Whether the setting lets ranges share Raft groups.
    pub shares_groups: bool,
    /// The Raft groups with several ranges. Each is one entry of `ranges`.
    pub raft_groups: BTreeMap<GroupId, RangeDescriptor>,
    /// Lists of Raft groups that should become one, on the nodes of the first.
    pub joins: Vec<Vec<GroupId>>,
    /// The primary index of each storage whose large values have Raft groups of their own.
    pub primary_indexes: BTreeMap<u32, IndexId>,
    /// The Raft groups with the parts of tied ranges that were split a short time ago. Their ties are not known yet.
    pub just_split: BTreeSet<GroupId>,
    /// How many replicas may be planned for a node beyond those that move at once.
    pub queued_max: usize,
}

/// How much load one node may lead for the sake of cohorts.
#[derive(Clone, Copy, Debug)]
pub struct Capacity {
    /// Ranges are brought together up to this load.
    pub gather: f64,
    /// Above this load they are taken apart.
    pub overload: f64,
    /// Two nodes that differ by less are even.
    pub slack: f64,
}

impl View {
    /// The same for each node. No move changes it.
    pub fn capacity(&self) -> Capacity {
        if self.is_measured {
            let cores = self.usages().map(|(_, usage)| usage.cores).fold(0.0, f64::max);
            return Capacity { gather: FITS_UP_TO * cores, overload: cores, slack: SLACK_SHARE * cores };
        }
        let staying = self.nodes.values().filter(|node| node.live && !node.leaving).count();
        let average = self.ranges.values().map(leaders::load).sum::<f64>() / staying.max(1) as f64;
        let limit = |(ranges, averages): (f64, f64)| (ranges * self.range_load).max(averages * average);
        Capacity { gather: limit(GATHER_UP_TO), overload: limit(OVERLOAD_ABOVE), slack: SLACK_REQUESTS }
    }

    /// The usage of a node; all zero if it is not known.
    pub fn usage(&self, node: NodeId) -> Usage {
        self.nodes.get(&node).map(|node| node.usage).unwrap_or_default()
    }

    /// The usage of each node that can take work.
    pub fn usages(&self) -> impl Iterator<Item = (NodeId, Usage)> {
        let able = self.nodes.iter().filter(|(_, node)| node.live && !node.leaving && node.usage.cores > 0.0);
        able.map(|(id, node)| (*id, node.usage))
    }
}

/// A node.
#[derive(Clone, Debug)]
pub struct NodeView {
    /// Where it is.
    pub locality: Locality,
    /// It responds.
    pub live: bool,
    /// It must have no replicas.
    pub leaving: bool,
    /// How busy it is.
    pub usage: Usage,
}

/// A Raft group: its home range, with the guests.
#[derive(Clone, Debug)]
pub struct RangeView {
    /// The version of its descriptor.
    pub generation: u64,
    /// The nodes of its voters.
    pub voters: BTreeSet<NodeId>,
    /// The nodes of the replicas that its zone keeps without a vote.
    pub non_voters: BTreeSet<NodeId>,
    /// It has replicas that are not voters yet.
    pub changing: bool,
    /// The leaseholder.
    pub leader: NodeId,
    /// The size of a replica in bytes.
    pub bytes: u64,
    /// Its requests.
    pub load: RangeLoad,
    /// Their CPU time, if load is measured.
    pub cost: Option<Cost>,
    /// Its keys.
    pub span: Span,
    /// The keys of the other ranges in its Raft group.
    pub guests: Vec<Span>,
    /// Its zone.
    pub zone: Arc<Zone>,
    /// It has had few requests for long, and lies in one zone.
    pub quiet: bool,
    /// It may be merged into its left neighbour.
    pub mergeable: bool,
    /// Transactions use it together with the other ranges of this cohort.
    pub cohort: Option<GroupId>,
    /// Most of its requests come from the node of its leaseholder.
    pub is_with_clients: bool,
    /// It is busy or in a cohort, and its leadership has moved a short time ago.
    pub moved_recently: bool,
    /// It belongs to this trial or to a recent one.
    pub is_tried: bool,
}

impl RangeView {
    /// The keys of each range in its Raft group.
    pub fn spans(&self) -> impl Iterator<Item = &Span> {
        std::iter::once(&self.span).chain(&self.guests)
    }

    /// All keys of its Raft group.
    pub fn keys(&self) -> SpanSet {
        self.spans().cloned().collect()
    }

    /// Whether a node has a voter or a non-voter.
    pub fn is_on(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.non_voters.contains(&node)
    }

    /// Whether it has enough requests to be worth a join.
    pub(crate) fn is_in_use(&self) -> bool {
        self.load.requests >= crate::raft_groups::RATE_MIN
    }

    /// Whether its load matters.
    pub fn is_busy(&self) -> bool {
        self.load.requests >= BUSY || self.cost().is_hot
    }

    /// Its cost; zero if load is not measured.
    pub fn cost(&self) -> Cost {
        self.cost.unwrap_or_default()
    }

    /// The cores that it takes on a node.
    pub fn cost_at(&self, node: NodeId) -> f64 {
        if node == self.leader {
            self.cost().lead
        } else if self.voters.contains(&node) {
            self.cost().follow()
        } else {
            0.0
        }
    }
}

/// A change of one range.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The Raft group.
    pub range: GroupId,
    /// The version of the descriptor for which this was planned.
    pub generation: u64,
    /// What changes.
    pub change: Change,
    /// A leaseholder cannot remove its own replica. Then the leadership moves to this node first.
    pub via: Option<NodeId>,
    /// Why.
    pub reason: Reason,
}

/// What a [`Move`] changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A replica moves from one node to another.
    Replica {
        /// From here.
        from: NodeId,
        /// To here.
        to: NodeId,
    },
    /// Another replica becomes leaseholder.
    Leader {
        /// The node of this replica.
        to: NodeId,
    },
    /// The next range is merged into this one.
    Merge {
        /// The next range.
        right: GroupId,
        /// The version of its descriptor.
        generation: u64,
    },
    /// The ranges of another Raft group join that of this one.
    Join {
        /// The other group.
        right: GroupId,
        /// The version of its descriptor.
        generation: u64,
    },
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Change::Replica { from, to } => write!(f, "move a replica from node {} to node {}", from.0, to.0),
            Change::Leader { to } => write!(f, "move the leadership to node {}", to.0),
            Change::Merge { right, .. } => write!(f, "merge with range {}", right.0),
            Change::Join { right, .. } => write!(f, "share a Raft group with range {}", right.0),
        }
    }
}

/// Why something moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The node is leaving.
    Leaving,
    /// A replica breaks the constraints of the zone.
    Constraints,
    /// The zone prefers another leaseholder.
    Preference,
    /// Two neighbours are small and quiet.
    Small,
    /// One node leads more ranges than another.
    Leaders,
    /// Two replicas are in the same area.
    Locality,
    /// One node stores more than another.
    Size,
    /// Most requests come from the other node.
    Clients,
    /// One node has more load than another.
    Load,
    /// The other node leads ranges of its cohort.
    Together,
    /// A node lacks CPU time.
    Full,
    /// Most commits write on both sides of a boundary.
    Divided,
    /// A trial has not helped.
    Undo,
    /// Transactions use two Raft groups together.
    Join,
}

impl Reason {
    /// Whether the move belongs to a trial.
    pub fn is_trial(self) -> bool {
        matches!(self, Reason::Full | Reason::Divided | Reason::Undo)
    }

    /// The reason for people.
    pub fn text(self) -> &'static str {
        match self {
            Reason::Leaving => "the node is being decommissioned",
            Reason::Constraints => "a replica breaks the constraints of the zone",
            Reason::Preference => "the zone prefers a leaseholder in another place",
            Reason::Small => "the range and its neighbour are small and quiet",
            Reason::Leaders => "the node leads more ranges than others",
            Reason::Locality => "two replicas are in the same area",
            Reason::Size => "the node stores more data than others",
            Reason::Clients => "most requests come from the other node",
            Reason::Load => "the node has more load than others",
            Reason::Together => "transactions use the range together with ranges of the other node",
            Reason::Full => "a node lacks CPU time that others have",
            Reason::Divided => "most commits write in the range and its neighbours",
            Reason::Undo => "the last change did not raise what the cluster can do",
            Reason::Join => "transactions use the range together with those of another Raft group",
        }
    }
}

#[cfg(test)]
mod tests;
