//! [`Measurement`]: questions to other nodes about sizes, counters and locks, for the views of statistics.

use base::version::Version;
use base::{GroupId, NodeId, RangeId, Span, Timestamp};
use exec::blocking::NodeLocks;
use exec::id_registry::IdStatus;
use exec::plan_pins::OutlineAnswer;
use exec::running_ids::IdReport;
use exec::totals::{CounterFilter, NodeCounters};
use exec::{CopyStatus, IndexBuild};

use super::ask::{calls, retired};
use super::call_service::Handlers;
use super::calls::Call;
use super::sizes;

calls! {
    /// A question for the views of statistics.
    pub enum Measurement, sent as Call = Call::Measure, answered with (node: &Handlers);

    /// The sizes of spans of ranges before compression. `None` for a range that the node cannot measure.
    Sizes sizes(parts: Vec<(GroupId, Vec<Span>)>) -> Vec<Option<Vec<u64>>>
        => sizes::measure_here(node.store(), parts).await;
    /// The bytes that are in no file yet, for the ranges that the node leads.
    Unflushed unflushed -> Vec<(RangeId, u64)> => node.store().unflushed_sizes().await;
    /// Replaced by [`Measurement::SomeCounters`].
    RetiredCounters retired_counters -> () => retired()?;
    /// Sets counters to 0.
    ResetCounters reset_counters(filters: Vec<CounterFilter>) -> bool
        => { node.sql()?.reset_counters_here(&filters); true };
    /// The locks of the node.
    Locks locks -> NodeLocks
        => {
            let sql = node.sql()?;
            let (advisory_waits, tables) = (sql.advisory_waits_here(), sql.table_locks.statuses());
            NodeLocks { rows: node.store().row_locks(), advisory_waits, tables }
        };
    /// It asked for the open writers of tables.
    RetiredWriters retired_writers -> () => retired()?;
    /// The progress of the index builds of its sessions.
    IndexBuilds index_builds -> Vec<IndexBuild> => node.sql()?.index_builds_here();
    /// The node's counters of some objects.
    SomeCounters some_counters(filter: CounterFilter) -> NodeCounters => node.sql()?.counters_here(&filter);
    /// The progress of its COPY statements.
    Copies copies -> Vec<CopyStatus> => node.sql()?.copies_here();
    /// Its transactions that were running at this timestamp.
    RunningIds running_ids(read_ts: Timestamp) -> IdReport => node.sql()?.running_ids_here(read_ts);
    /// What has become of the transaction with this id.
    IdStatus id_status(id: u64) -> Option<IdStatus> => node.sql()?.id_status_here(id);
    /// Records of its history.
    History history(query: history::Query) -> history::Excerpt => node.sql()?.history_here(query).await;
    /// The outline of a plan that it knows.
    Outline outline(database: u32, query_id: u64, plan_id: u64) -> OutlineAnswer
        => node.sql()?.outline_here(database, query_id, plan_id).await;
    /// For each of these parts of ranges that the node leads, the followers with a replica lease on some of its keys.
    LeaseHolders lease_holders(parts: Vec<(GroupId, Vec<Span>)>) -> Vec<Vec<NodeId>> [since Version::RELEASE_0_6]
        => super::lease_holders::find_here(node.store(), &parts);
}
