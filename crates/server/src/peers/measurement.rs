//! [`Measurement`]: questions to other nodes about sizes, counters and locks, for the views of statistics.

use base::version::Version;
use base::{GroupId, RangeId, Span, Timestamp};
use exec::counters::{CounterFilter, NodeCounters};
use exec::locks::NodeLocks;
use exec::plan_pins::OutlineAnswer;
use exec::running_ids::{IdReport, IdStatus};
use exec::{CopyStatus, IndexBuild};

use super::ask::calls;
use super::call_service::Handlers;
use super::calls::{Call, V6, V7, V8};
use super::sizes;

calls! {
    /// A question for the views of statistics.
    pub enum Measurement: Version, sent as Call = Call::Measure, answered with (node: &Handlers);

    /// The sizes of spans of ranges before compression. `None` for a range that the node cannot measure.
    Sizes sizes(parts: Vec<(GroupId, Vec<Span>)>) -> Vec<Option<Vec<u64>>>, V6
        => sizes::measure_here(node.store(), parts).await;
    /// The bytes that are in no file yet, for the ranges that the node leads.
    Unflushed unflushed -> Vec<(RangeId, u64)>, V6 => node.store().unflushed_sizes().await;
    /// The node's counters of one scope.
    Counters counters(scope: u32) -> NodeCounters, V6 => node.sql()?.counters_here(&CounterFilter::all(scope));
    /// Sets counters to 0.
    ResetCounters reset_counters(filters: Vec<CounterFilter>) -> bool, V6
        => { node.sql()?.reset_counters_here(&filters); true };
    /// The locks of the node.
    Locks locks -> NodeLocks, V6
        => {
            let sql = node.sql()?;
            let (advisory_waits, tables) = (sql.advisory_waits_here(), sql.table_locks.statuses());
            NodeLocks { rows: node.store().row_locks(), advisory_waits, tables }
        };
    /// The open writers of these tables.
    Writers writers(tables: Vec<u32>) -> Vec<(i32, i64)>, V6 => node.sql()?.writers_here(&tables);
    /// The progress of the index builds of its sessions.
    IndexBuilds index_builds -> Vec<IndexBuild>, V6 => node.sql()?.index_builds_here();
    /// The node's counters of some objects.
    SomeCounters some_counters(filter: CounterFilter) -> NodeCounters, V7 => node.sql()?.counters_here(&filter);
    /// The progress of its COPY statements.
    Copies copies -> Vec<CopyStatus>, V7 => node.sql()?.copies_here();
    /// Its transactions that were running at this timestamp.
    RunningIds running_ids(read_ts: Timestamp) -> IdReport, V7 => node.sql()?.running_ids_here(read_ts);
    /// What has become of the transaction with this id.
    IdStatus id_status(id: u64) -> Option<IdStatus>, V7 => node.sql()?.id_status_here(id);
    /// Records of its history.
    History history(query: history::Query) -> history::Excerpt, V8 => node.sql()?.history_here(query).await;
    /// The outline of a plan that it knows.
    Outline outline(database: u32, query_id: u64, plan_id: u64) -> OutlineAnswer, V8
        => node.sql()?.outline_here(database, query_id, plan_id).await;
}
