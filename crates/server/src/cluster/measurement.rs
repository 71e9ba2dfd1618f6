//! [`Measurement`]: questions to other nodes about sizes, counters and locks, for the views of statistics.

use base::{RangeId, Span, Timestamp};
use exec::counters::CounterFilter;
use exec::locks::NodeLocks;
use proto::wire::message::encode;
use replica::Store;
use serde::{Deserialize, Serialize};

use super::sizes;

/// The comment of each question begins with the type of its answer.
#[derive(Serialize, Deserialize)]
pub enum Measurement {
    /// `Vec<Option<Vec<u64>>>`: the sizes of spans of ranges before compression. `None` for a range that the node cannot
    /// measure.
    Sizes(Vec<(RangeId, Vec<Span>)>),
    /// `Vec<(RangeId, u64)>`: the bytes that are in no file yet, for the ranges that the node leads.
    Unflushed,
    /// `NodeCounters`: the node's counters of one scope.
    Counters(u32),
    /// `bool`: sets counters to 0. Always true.
    ResetCounters(Vec<CounterFilter>),
    /// [`NodeLocks`]: the locks of the node.
    Locks,
    /// `Vec<(i32, i64)>`: the open writers of these tables.
    Writers(Vec<u32>),
    /// `Vec<IndexBuild>`: the progress of the index builds of its sessions.
    IndexBuilds,
    /// `NodeCounters`: the node's counters of some objects. Since version 7.
    SomeCounters(CounterFilter),
    /// `Vec<CopyStatus>`: the progress of its COPY statements. Since version 7.
    Copies,
    /// `IdReport`: its transactions that were running at this timestamp. Since version 7.
    RunningIds(Timestamp),
    /// `Option<IdStatus>`: what has become of the transaction with this id. Since version 7.
    IdStatus(u64),
}

impl Measurement {
    /// The encoded answer. It is empty if it needs the SQL layer, and that has not started.
    pub async fn answer(self, store: &Store, sql: Option<&exec::Node>) -> Vec<u8> {
        match (self, sql) {
            (Measurement::Sizes(parts), _) => encode(&sizes::measure_here(store, parts).await),
            (Measurement::Unflushed, _) => encode(&store.unflushed_sizes().await),
            (_, None) => Vec::new(),
            (Measurement::Counters(scope), Some(sql)) => {
                encode(&sql.counters_here(&CounterFilter::all(scope)))
            }
            (Measurement::SomeCounters(filter), Some(sql)) => encode(&sql.counters_here(&filter)),
            (Measurement::ResetCounters(filters), Some(sql)) => {
                sql.reset_counters_here(&filters);
                encode(&true)
            }
            (Measurement::Locks, Some(sql)) => {
                let (advisory_waits, tables) = (sql.advisory_waits_here(), sql.table_locks.statuses());
                encode(&NodeLocks { rows: store.row_locks(), advisory_waits, tables })
            }
            (Measurement::Writers(tables), Some(sql)) => encode(&sql.writers_here(&tables)),
            (Measurement::IndexBuilds, Some(sql)) => encode(&sql.index_builds_here()),
            (Measurement::Copies, Some(sql)) => encode(&sql.copies_here()),
            (Measurement::RunningIds(read_ts), Some(sql)) => encode(&sql.running_ids_here(read_ts)),
            (Measurement::IdStatus(id), Some(sql)) => encode(&sql.id_status_here(id)),
        }
    }
}
