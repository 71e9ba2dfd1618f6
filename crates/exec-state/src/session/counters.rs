//! [`SessionCounters`]: what one session has counted, until its node takes it over.

use std::sync::atomic::{AtomicU64, Ordering};

use base::map::HashMap;
use catalog::{DescriptorId, IndexDescriptor, TableDescriptor};
use parking_lot::Mutex;
use sql::plan::{KeyBounds, Scan};
use system_views::{Counter, CounterReport, Counts};

/// A session keeps the room for this many relations between its transactions.
const ROOM_KEPT: usize = 28;

/// The counters to which a read of rows belongs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ScanTarget {
    /// A sequential scan of this table.
    Table(DescriptorId),
    /// A search of this primary key. Its entries are the rows.
    PrimaryKey(DescriptorId),
    /// A search of another index.
    Index(DescriptorId),
}

impl ScanTarget {
    /// A search of an index.
    pub fn index(table: &TableDescriptor, index: &IndexDescriptor) -> ScanTarget {
        match catalog::layout::is_primary_index(table, index.id) {
            true => ScanTarget::PrimaryKey(index.oid),
            false => ScanTarget::Index(index.oid),
        }
    }

    /// A search of the index of a plan, whatever its bounds are.
    pub fn lookup(plan: &Scan) -> ScanTarget {
        let index = plan.table.index(plan.index);
        index.map_or(ScanTarget::Table(plan.table.id), |index| ScanTarget::index(&plan.table, index))
    }

    /// What EXPLAIN calls the scan of a plan.
    pub fn of(plan: &Scan) -> ScanTarget {
        let is_whole = plan.bounds.iter().all(KeyBounds::is_whole);
        let has_name = plan.table.index(plan.index).is_some_and(|index| !index.name.is_empty());
        match ScanTarget::lookup(plan) {
            ScanTarget::PrimaryKey(_) if is_whole && !(plan.ordered && has_name) => {
                ScanTarget::Table(plan.table.id)
            }
            target => target,
        }
    }
}

/// A change of rows.
#[derive(Clone, Copy)]
pub enum RowChange {
    Insert,
    /// With the number of rows for which no index entry was written.
    Update(usize),
    Delete,
    /// DDL has copied them to a new storage.
    Copy,
}

/// [`Counter::Changes`] and [`Counter::Rows`] of a transaction at a savepoint.
pub struct SavedChanges(Vec<(DescriptorId, i64, i64)>);

/// What one session has counted. Other tasks take the mutex only to collect the counts.
///
/// The second field is [`SessionCounters::rows_read`]. It changes only under the mutex.
pub struct SessionCounters(Mutex<State>, AtomicU64);

struct State {
    /// Of the current transaction, by the OID of a relation or the id of a storage.
    open: HashMap<DescriptorId, Counts>,
    /// Of the transactions that have ended.
    ended: HashMap<DescriptorId, Counts>,
    database: Counts,
    /// Up to when the time of the session has been counted.
    timed_until: i64,
}

impl SessionCounters {
    pub fn new(started: i64) -> SessionCounters {
        let mut database = Counts::default();
        (database[Counter::Sessions], database[Counter::Since]) = (1, started);
        let (open, ended) = Default::default();
        SessionCounters(Mutex::new(State { open, ended, database, timed_until: started }), AtomicU64::new(0))
    }

    /// All rows and index entries that the session has read, also in attempts that were retried.
    pub fn rows_read(&self) -> u64 {
        self.1.load(Ordering::Relaxed)
    }

    fn add_rows_read(&self, _locked: &State, rows: u64) {
        self.1.store(self.rows_read().wrapping_add(rows), Ordering::Relaxed);
    }

    /// Counts scans that have begun, and rows or entries that were read.
    pub fn scanned(&self, target: ScanTarget, scans: u64, read: u64) {
        let (ScanTarget::Table(id) | ScanTarget::PrimaryKey(id) | ScanTarget::Index(id)) = target;
        let mut state = self.0.lock();
        self.add_rows_read(&state, read);
        let counts = state.open.entry(id).or_default();
        counts[Counter::Scans] += scans as i64;
        counts[Counter::RowsRead] += read as i64;
        if let ScanTarget::PrimaryKey(_) = target {
            counts[Counter::RowsFetched] += read as i64;
        }
    }

    /// Counts rows that were read for the entries of a secondary index.
    pub fn fetched(&self, target: ScanTarget, rows: usize) {
        if let ScanTarget::Index(id) = target {
            let mut state = self.0.lock();
            self.add_rows_read(&state, rows as u64);
            state.open.entry(id).or_default()[Counter::RowsFetched] += rows as i64;
        }
    }

    /// Counts searches for whole keys, and the rows that they have found.
    pub fn looked_up(&self, target: ScanTarget, keys: usize, found: usize) {
        self.scanned(target, keys as u64, found as u64);
        self.fetched(target, found);
    }

    /// Counts rows that were written. Change streams rely on [`Counter::Changes`] of the open transaction.
    pub fn changed(&self, table: &TableDescriptor, change: RowChange, rows: usize) {
        let (rows, mut state) = (rows as i64, self.0.lock());
        let counts = state.open.entry(table.id).or_default();
        let (counter, growth) = match change {
            RowChange::Insert => (Some(Counter::Inserted), rows),
            RowChange::Update(in_place) => {
                counts[Counter::UpdatedInPlace] += in_place as i64;
                (Some(Counter::Updated), 0)
            }
            RowChange::Delete => (Some(Counter::Deleted), -rows),
            RowChange::Copy => (None, rows),
        };
        if let Some(counter) = counter {
            counts[counter] += rows;
            counts[Counter::Changes] += rows;
        }
        if growth != 0 {
            state.open.entry(DescriptorId(table.storage_id)).or_default()[Counter::Rows] += growth;
        }
    }

    /// A table has got a new storage. Its rows are counted from 0, whatever its statistics say.
    pub fn begin_storage(&self, storage: u32, now: i64) {
        self.0.lock().open.entry(DescriptorId(storage)).or_default()[Counter::RowsKnownAt] = now;
    }

    /// The rows that the transaction has given an empty table go to a new storage.
    pub(crate) fn move_rows(&self, old: &TableDescriptor, new: &TableDescriptor, now: i64) {
        let mut state = self.0.lock();
        let rows =
            std::mem::take(&mut state.open.entry(DescriptorId(old.storage_id)).or_default()[Counter::Rows]);
        let moved = state.open.entry(DescriptorId(new.storage_id)).or_default();
        moved[Counter::Rows] = rows;
        moved[Counter::RowsKnownAt] = now;
    }

    /// Adds to a counter of the session's database.
    pub fn add(&self, counter: Counter, amount: u64) {
        self.0.lock().database[counter] += amount as i64;
    }

    /// Adds what was counted aside for a part of a query.
    pub fn add_scans_of(&self, part: SessionCounters) {
        let mut state = self.0.lock();
        self.add_rows_read(&state, part.rows_read());
        for (id, counts) in part.0.into_inner().open {
            state.open.entry(id).or_default().add(&counts);
        }
    }

    /// The counts of the current transaction.
    pub fn of_transaction(&self) -> CounterReport {
        CounterReport { counts: self.0.lock().open.clone(), is_partial: false }
    }

    /// One of them.
    pub(crate) fn in_transaction(&self, id: DescriptorId, counter: Counter) -> i64 {
        self.0.lock().open.get(&id).map_or(0, |counts| counts[counter])
    }

    /// SAVEPOINT.
    pub fn savepoint(&self) -> SavedChanges {
        let state = self.0.lock();
        let each =
            state.open.iter().map(|(id, counts)| (*id, counts[Counter::Changes], counts[Counter::Rows]));
        SavedChanges(each.filter(|(_, changes, rows)| *changes != 0 || *rows != 0).collect())
    }

    /// ROLLBACK TO SAVEPOINT. As in PostgreSQL, the work stays counted; only its effect on the table does not.
    pub fn rollback_to(&self, saved: &SavedChanges) {
        let mut state = self.0.lock();
        state.open.values_mut().for_each(undo);
        for (id, changes, rows) in &saved.0 {
            let counts = state.open.entry(*id).or_default();
            (counts[Counter::Changes], counts[Counter::Rows]) = (*changes, *rows);
        }
    }

    /// The transaction begins again after a conflict. Its client knows of one attempt, so one is counted.
    pub fn retry(&self) {
        self.0.lock().open.clear();
    }

    pub fn end_transaction(&self, committed: bool) {
        let mut state = self.0.lock();
        let State { open, ended, database, .. } = &mut *state;
        database[if committed { Counter::Commits } else { Counter::Rollbacks }] += 1;
        for (id, counts) in open.iter_mut() {
            if !committed {
                undo(counts);
            }
            ended.entry(*id).or_default().add(counts);
        }
        open.clear();
        if open.capacity() > ROOM_KEPT {
            *open = HashMap::default();
        }
    }

    /// Takes the counts of the transactions that have ended, and those of the database.
    pub(crate) fn take(&self) -> (HashMap<DescriptorId, Counts>, Counts) {
        let mut state = self.0.lock();
        (std::mem::take(&mut state.ended), std::mem::take(&mut state.database))
    }

    /// The time since the last call.
    pub(crate) fn take_time(&self, now: i64) -> i64 {
        let mut state = self.0.lock();
        let passed = (now - state.timed_until).max(0);
        state.timed_until += passed;
        passed
    }
}

fn undo(counts: &mut Counts) {
    (counts[Counter::Changes], counts[Counter::Rows]) = (0, 0);
}
