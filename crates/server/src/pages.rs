//! [`Parts`]: what a running node offers to the pages of its HTTP port. The crate `web-console` renders them.

use std::sync::Arc;

use axum::Router;
use base::{GroupId, NodeId};
use exec::Gathered;
use gateway::Gateway;
use proto::RangeEvent;
use range::WaitGraph;

pub use crate::http::Peer;
use crate::peers::calls::Call;
use crate::peers::inspection::{Inspection, NodeFacts, Work};
use crate::peers::range_status::RangeStatuses;
use crate::peers::regions::Distances;
use crate::placement::overview::RangeCosts;

/// Builds the pages of a node.
pub type Pages = fn(Parts) -> Router;

/// The answers of the other nodes.
type Others<T> = Gathered<Vec<(NodeId, T)>>;

/// What the pages are made of.
pub struct Parts {
    /// The SQL layer of this node.
    pub sql: Arc<exec::Node>,
    /// Checks logins.
    pub gateway: Arc<Gateway>,
    /// The replication slots.
    pub publisher: Arc<publisher::Service>,
    /// The ranges, and the other nodes.
    pub ranges: RangeStatuses,
    /// The waits for row locks in the ranges that this node leads.
    pub waits: Arc<WaitGraph>,
}

impl Parts {
    /// What only the other nodes know of themselves.
    pub async fn facts_of_others(&self) -> Others<NodeFacts> {
        self.ranges.peers.ask_all(&Inspection::node()).await
    }

    /// The sessions and waits of the other nodes.
    pub async fn work_of_others(&self) -> Others<Work> {
        self.ranges.peers.ask_all(&Inspection::work()).await
    }

    /// The databases whose clients at other nodes have got 40001 without asking for SERIALIZABLE.
    pub async fn unasked_conflicts_of_others(&self) -> Others<Vec<String>> {
        self.ranges.peers.ask_all(&Inspection::unasked_conflicts()).await
    }

    /// The round trips from the other nodes to the regions.
    pub async fn distances_of_others(&self) -> Others<Distances> {
        self.ranges.peers.ask_all(&Call::distances()).await
    }

    /// The last changes of ranges that the other nodes decided on.
    pub async fn range_logs_of_others(&self) -> Others<Vec<RangeEvent>> {
        self.ranges.peers.ask_all(&Call::range_log()).await
    }

    /// What the planner has measured for these ranges. `None` if it does not answer.
    pub async fn range_costs(&self, planner: NodeId, ranges: Vec<GroupId>) -> Option<RangeCosts> {
        if planner == self.ranges.store.node() {
            return Some(self.ranges.overview.costs(&ranges));
        }
        self.ranges.peers.look_up(planner, &Call::range_costs(ranges)).await
    }
}
