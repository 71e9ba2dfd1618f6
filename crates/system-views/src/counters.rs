//! [`Counts`]: the counters of a table, an index or a database, and how those of several nodes add up.
//!
//! No node knows the sums, so none can set a sum to 0 or to the number of rows that ANALYZE has found. Instead ANALYZE
//! and VACUUM note the sums of their time, and a value "since" them is a difference.

use std::ops::{Index, IndexMut};

use base::map::HashMap;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use datum::Datum;

/// One counter. Times are microseconds, points in time since 2000-01-01 UTC. The order is stored and sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counter {
    /// Sequential scans of a table, or searches of an index.
    Scans,
    /// The rows or entries that they have read.
    RowsRead,
    /// The rows that were found through an index.
    RowsFetched,
    /// Rows, also those of transactions that were rolled back.
    Inserted,
    /// The same for UPDATE.
    Updated,
    /// Updated rows for which no index entry was written.
    UpdatedInPlace,
    /// The same for DELETE.
    Deleted,
    /// Inserted, updated and deleted rows of committed transactions.
    Changes,
    /// Inserted minus deleted rows of committed transactions. It belongs to the id of a table's storage.
    Rows,
    /// Runs of the statement ANALYZE.
    Analyzes,
    /// Runs of the analysis in the background.
    AutoAnalyzes,
    /// Runs of VACUUM.
    Vacuums,
    /// Committed transactions.
    Commits,
    /// Transactions that were rolled back.
    Rollbacks,
    /// Deadlocks, also those after which the transaction was retried.
    Deadlocks,
    /// Temporary files of statements.
    TempFiles,
    /// The bytes written to them.
    TempBytes,
    /// Sessions that have begun.
    Sessions,
    /// Sessions whose connection was lost.
    SessionsAbandoned,
    /// Sessions that an error has ended.
    SessionsFatal,
    /// Sessions that an operator has ended.
    SessionsKilled,
    /// The time for which sessions were open.
    SessionTime,
    /// The time for which they have run statements.
    ActiveTime,
    /// The time for which they were idle in a transaction.
    IdleInTransactionTime,
    /// The last statement ANALYZE. This is the first counter that is not a sum: of two values the higher one holds.
    LastAnalyze,
    /// The last analysis in the background.
    LastAutoAnalyze,
    /// The last VACUUM.
    LastVacuum,
    /// [`Counter::Changes`] of all nodes at the last analysis.
    ChangesAtAnalyze,
    /// [`Counter::Inserted`] of all nodes at the last VACUUM.
    InsertedAtVacuum,
    /// When the number of rows in a storage was last known.
    RowsKnownAt,
    /// That number minus [`Counter::Rows`] of all nodes at that time.
    RowsOffset,
    /// When the counting began. Of two values the lower one holds.
    Since,
}

/// The number of counters is fixed by their released formats. So these take places that their objects have no other use for.
impl Counter {
    /// The blocks that were read from files for a table or an index.
    pub const BLOCKS_READ: Counter = Counter::TempFiles;
    /// The same for a database.
    pub const DATABASE_BLOCKS_READ: Counter = Counter::Vacuums;
    /// When the recall of a vector index was last measured.
    pub const RECALL_KNOWN_AT: Counter = Counter::RowsKnownAt;
    /// What that measurement has found.
    pub const RECALL_CHECK: Counter = Counter::RowsOffset;
}

const COUNTERS: usize = Counter::Since as usize + 1;

/// A value for each [`Counter`]. For a point in time, 0 means never.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts(pub [i64; COUNTERS]);

impl Index<Counter> for Counts {
    type Output = i64;

    fn index(&self, counter: Counter) -> &i64 {
        &self.0[counter as usize]
    }
}

impl IndexMut<Counter> for Counts {
    fn index_mut(&mut self, counter: Counter) -> &mut i64 {
        &mut self.0[counter as usize]
    }
}

impl Counts {
    /// Adds what another transaction, session or node has counted.
    pub fn add(&mut self, other: &Counts) {
        use Counter::{LastAnalyze, RowsKnownAt, RowsOffset, Since};
        let (sums, marks) = (LastAnalyze as usize, RowsKnownAt as usize);
        for (own, other) in self.0[..sums].iter_mut().zip(&other.0) {
            *own = own.wrapping_add(*other);
        }
        let replaces = |own: i64, other: i64, is_better: bool| other != 0 && (own == 0 || is_better);
        for (own, other) in self.0[sums..marks].iter_mut().zip(&other.0[sums..]) {
            if replaces(*own, *other, *other > *own) {
                *own = *other;
            }
        }
        if replaces(self[RowsKnownAt], other[RowsKnownAt], other[RowsKnownAt] >= self[RowsKnownAt]) {
            (self[RowsKnownAt], self[RowsOffset]) = (other[RowsKnownAt], other[RowsOffset]);
        }
        if replaces(self[Since], other[Since], other[Since] < self[Since]) {
            self[Since] = other[Since];
        }
    }
}

/// The counters of all databases, or of the tables and indexes of one.
#[derive(Clone, Default)]
pub struct CounterReport {
    /// The counters by OID.
    pub counts: HashMap<DescriptorId, Counts>,
    /// Some node has not answered, so its last counts are missing.
    pub is_partial: bool,
}

impl CounterReport {
    /// One counter of an object.
    pub fn get(&self, id: DescriptorId, counter: Counter) -> i64 {
        self.counts.get(&id).map_or(0, |counts| counts[counter])
    }

    /// The same as SQL shows it. Durations are in milliseconds.
    pub fn shown(&self, id: DescriptorId, counter: Counter) -> Datum {
        use Counter::{ActiveTime, IdleInTransactionTime, LastAnalyze, LastAutoAnalyze, LastVacuum};
        use Counter::{SessionTime, Since};
        match (counter, self.get(id, counter)) {
            (LastAnalyze | LastAutoAnalyze | LastVacuum | Since, 0) => Datum::Null,
            (LastAnalyze | LastAutoAnalyze | LastVacuum | Since, at) => Datum::TimestampTz(at),
            (SessionTime | ActiveTime | IdleInTransactionTime, time) => Datum::Float8(time as f64 / 1e3),
            (_, count) => Datum::Int8(count),
        }
    }

    /// The scans of an index. NULL in place of 0 if a node that has not answered may use it: people drop such indexes.
    pub fn index_scans(&self, index: DescriptorId) -> Datum {
        match self.get(index, Counter::Scans) {
            0 if self.is_partial => Datum::Null,
            scans => Datum::Int8(scans),
        }
    }

    /// How much a counter has grown since it had the value of `mark`.
    pub fn since(&self, id: DescriptorId, counter: Counter, mark: Counter) -> Datum {
        Datum::Int8(self.get(id, counter).saturating_sub(self.get(id, mark)).max(0))
    }

    /// `heap_blks_hit`: the scans of a table, and its rows that were read or written.
    pub fn table_hits(&self, table: &TableDescriptor) -> i64 {
        use Counter::{Deleted, Inserted, RowsFetched, RowsRead, Scans, Updated};
        let fetched = table.indexes.iter().map(|index| self.get(index.oid, RowsFetched));
        fetched.fold(self.sum(table.id, &[Scans, RowsRead, Inserted, Updated, Deleted]), i64::saturating_add)
    }

    /// `idx_blks_hit`: the searches of an index, and its entries that were read.
    pub fn index_hits(&self, index: DescriptorId) -> i64 {
        self.sum(index, &[Counter::Scans, Counter::RowsRead])
    }

    /// `blks_hit`: both for a whole database, and the look at the catalog of each session and transaction.
    pub fn database_hits(&self, database: DescriptorId) -> i64 {
        use Counter::{
            Commits, Deleted, Inserted, Rollbacks, RowsFetched, RowsRead, Scans, Sessions, Updated,
        };
        self.sum(
            database,
            &[Scans, RowsRead, RowsFetched, Inserted, Updated, Deleted, Sessions, Commits, Rollbacks],
        )
    }

    fn sum(&self, id: DescriptorId, counters: &[Counter]) -> i64 {
        counters.iter().map(|counter| self.get(id, *counter)).fold(0, i64::saturating_add)
    }

    /// The estimated number of a table's rows.
    pub fn live_rows(&self, table: &TableDescriptor, catalog: &Snapshot) -> Datum {
        let storage = DescriptorId(table.storage_id);
        let offset = match self.get(storage, Counter::RowsKnownAt) {
            // It may have been analyzed before there were counters.
            0 => catalog.statistics(table.id).map_or(0, |found| found.rows as i64),
            _ => self.get(storage, Counter::RowsOffset),
        };
        Datum::Int8(offset.saturating_add(self.get(storage, Counter::Rows)).max(0))
    }
}
