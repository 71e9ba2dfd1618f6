//! [`Gateways`]: access to the sessions of other nodes. The process id of a session tells which node it may be at.

use std::sync::Arc;

use advisory_locks::Announcer;
use base::{NodeId, Timestamp};
use datum::Error;
use proto::{BoxFuture, SessionSignal, SessionStatus};
use system_views::{CopyStatus, IndexBuild};
use txn::Coordinator;

use crate::node::blocking::{BusySession, NodeLocks};
use crate::node::jobs::Job;
use crate::node::plan_pins::OutlineAnswer;
use crate::node::running_ids::IdReport;
use crate::node::statement_stats::{StatementKey, StatementReport};
use crate::node::totals::{CounterFilter, NodeCounters};
use crate::session::id_registry::IdStatus;
use crate::session::limits::LimitUsage;
use crate::session::notify::{CommitGuard, Outgoing};

/// The number of low bits in a session's process id that count the sessions of a node. The higher bits contain the
/// node id; the sign bit is 0.
const COUNTER_BITS: u32 = 20;
const NODES: u64 = 1 << (31 - COUNTER_BITS);

/// Access to the sessions of other nodes.
pub trait Gateways: Announcer {
    /// Whether the cluster has other nodes.
    fn has_others(&self) -> bool;

    /// Sends a signal to the nodes that may have this session. Returns whether one of them has it and has taken the
    /// signal.
    fn signal(&self, pid: i32, signal: SessionSignal) -> BoxFuture<'_, bool>;

    /// The sessions of all other nodes that answer.
    fn sessions(&self) -> BoxFuture<'_, Vec<SessionStatus>>;

    /// Before a commit with notifications: makes sure that the other nodes end their listeners if this one is lost before
    /// it has sent them (NT4).
    fn prepare_to_notify<'a>(
        &'a self,
        coordinator: &'a Arc<Coordinator>,
    ) -> BoxFuture<'a, txn::Result<CommitGuard>>;

    /// Sends notifications to the listeners of all other nodes, in order, without waiting.
    fn notify(&self, outgoing: Outgoing);

    /// Waits a limited time until the nodes that can be reached have all those notifications.
    fn flush_notifications<'a>(&'a self, coordinator: &'a Arc<Coordinator>) -> BoxFuture<'a, ()>;

    /// The statement statistics of each other node.
    fn statements(&self) -> BoxFuture<'_, Gathered<Vec<StatementReport>>>;

    /// What each other node has found of a plan.
    fn outlines(
        &self,
        database: u32,
        query_id: u64,
        plan_id: u64,
    ) -> BoxFuture<'_, Gathered<Vec<(NodeId, OutlineAnswer)>>>;

    /// Resets statement statistics at all other nodes. Returns those that have not answered.
    fn reset_statements(&self, filter: StatementKey) -> BoxFuture<'_, Vec<NodeId>>;

    /// Below cluster version 9: makes all other nodes drop their cached values of the sequence with this counter. Waits
    /// for those that answer.
    fn forget_sequence(&self, counter: u32) -> BoxFuture<'_, ()>;

    /// The jobs of the other nodes, and those that the SQL layer of this node does not know.
    fn jobs(&self) -> BoxFuture<'_, Gathered<Vec<Job>>>;

    /// Some counters of each other node.
    fn counters(&self, filter: CounterFilter) -> BoxFuture<'_, Gathered<Vec<(NodeId, NodeCounters)>>>;

    /// Sets counters to 0 at all other nodes. Returns those that have not answered.
    fn reset_counters(&self, filters: Vec<CounterFilter>) -> BoxFuture<'_, Vec<NodeId>>;

    /// The sessions of all other nodes that may hold locks.
    fn busy_sessions(&self) -> BoxFuture<'_, Gathered<Vec<BusySession>>>;

    /// The locks of all other nodes, and the row locks of this one.
    fn locks(&self) -> BoxFuture<'_, Gathered<NodeLocks>>;

    /// The transactions that were running at a timestamp, from those of these nodes that answer. `None` asks all.
    fn running_ids(
        &self,
        nodes: Option<Vec<NodeId>>,
        read_ts: Timestamp,
    ) -> BoxFuture<'_, Vec<(NodeId, IdReport)>>;

    /// The status of a transaction, if another node knows it.
    fn id_status(&self, id: u64) -> BoxFuture<'_, Option<IdStatus>>;

    /// The index builds of all other nodes.
    fn index_builds(&self) -> BoxFuture<'_, Gathered<Vec<IndexBuild>>>;

    /// The history of each other node.
    fn history(&self, query: history::Query) -> BoxFuture<'_, Gathered<Vec<(NodeId, history::Excerpt)>>>;

    /// What each other node has counted for the limits of roles and databases.
    fn limits(&self) -> BoxFuture<'_, Gathered<Vec<(NodeId, Vec<LimitUsage>)>>>;

    /// Makes all other nodes read the catalog, because limits have changed. Waits for those that answer.
    fn refresh_limits(&self) -> BoxFuture<'_, ()>;

    /// The COPY statements of all other nodes.
    fn copies(&self) -> BoxFuture<'_, Gathered<Vec<CopyStatus>>>;
}

/// What several nodes have answered.
#[derive(Default)]
pub struct Gathered<T> {
    /// The answers.
    pub found: T,
    /// The nodes that have not answered in time, or whose binary does not know the question.
    pub missing: Vec<NodeId>,
}

impl<T> Gathered<T> {
    /// The same with other answers.
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> Gathered<U> {
        Gathered { found: change(self.found), missing: self.missing }
    }
}

/// A warning for each node that has not answered.
pub(crate) fn warnings<'a>(missing: &'a [NodeId], effect: &'a str) -> impl Iterator<Item = Error> + 'a {
    missing.iter().map(move |node| {
        Error::new(datum::error::sqlstate::WARNING, format!("node {} has not answered: {effect}", node.0))
    })
}

/// The process id for a session of this node. The numbers repeat after about a million sessions.
pub fn process_id(node: NodeId, number: u32) -> i32 {
    let high = (node.0 % NODES) as u32;
    (high << COUNTER_BITS | number & ((1 << COUNTER_BITS) - 1)) as i32
}

/// Whether a session with this process id can be at this node.
pub fn may_be_at(pid: i32, node: NodeId) -> bool {
    pid >= 0 && (pid >> COUNTER_BITS) as u64 == node.0 % NODES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_id_names_its_node() {
        for (node, number) in [(0, 1), (1, 1), (3, u32::MAX), (2047, 7), (5000, 1 << 20)] {
            let pid = process_id(NodeId(node), number);
            assert!(pid >= 0);
            assert!(may_be_at(pid, NodeId(node)));
            assert!(!may_be_at(pid, NodeId(node + 1)));
        }
        assert!(!may_be_at(-1, NodeId(2047)));
    }
}
