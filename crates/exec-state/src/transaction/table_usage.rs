//! [`TableUsage`]: how many rows of each table a client's statement has read and written, with all that it calls.
//!
//! These counts tell a statement that scans and writes from a short one that is merely contended. Only the first kind
//! may lock tables (`session::escalation`). They are taken from keys, so they include triggers, cascades and routines.

use base::{Key, Span};
use catalog::{DescriptorId, KeyOwner};

use crate::basics::table_key::storage_of;
use crate::session::SessionShared;
use crate::transaction::table_locks::Mode;

/// The counts of the current statement.
#[derive(Default)]
pub struct TableUsage {
    /// In the order of their storages.
    tables: Vec<RowCounts>,
    /// The statement is one that writes, even if it has not got that far.
    pub is_writing: bool,
}

/// What a statement has done with one table.
#[derive(Clone, Copy, Debug, Default)]
pub struct RowCounts {
    pub storage: u32,
    /// Rows and index entries that a change by another transaction would invalidate.
    pub read: u64,
    /// Rows and index entries.
    pub written: u64,
    /// A scan had no bounds.
    pub is_scanned_whole: bool,
}

impl TableUsage {
    fn of(&mut self, key: &Key) -> Option<&mut RowCounts> {
        let storage = storage_of(key)?;
        let at = self.tables.binary_search_by_key(&storage, |counts| counts.storage).unwrap_or_else(|at| {
            self.tables.insert(at, RowCounts { storage, ..RowCounts::default() });
            at
        });
        self.tables.get_mut(at)
    }

    /// A scan begins.
    pub fn scan(&mut self, span: &Span) {
        let is_open = |key: &Key| {
            KeyOwner::of(key.as_bytes()).is_none_or(|owner| owner.index.is_none() || owner.rest.is_empty())
        };
        if let Some(counts) = self.of(&span.start)
            && is_open(&span.start)
            && is_open(&span.end)
        {
            counts.is_scanned_whole = true;
        }
    }

    /// Rows of the table with this key were read.
    pub fn read(&mut self, key: &Key, rows: u64) {
        if let Some(counts) = self.of(key) {
            counts.read += rows;
        }
    }

    pub fn write(&mut self, key: &Key) {
        if let Some(counts) = self.of(key) {
            counts.written += 1;
        }
    }

    /// The counts so far, if the statement writes.
    pub fn of_writer(&self) -> &[RowCounts] {
        let writes = self.is_writing || self.tables.iter().any(|counts| counts.written > 0);
        if writes { &self.tables } else { &[] }
    }

    /// Before the client's next statement.
    pub fn clear(&mut self) {
        self.tables.clear();
        self.is_writing = false;
    }
}

impl SessionShared {
    /// Whether a statement of the transaction has read or written a table, in any of its attempts.
    pub fn uses_table(&self, table: u32) -> bool {
        let modes = [Mode::AccessShare, Mode::RowShare, Mode::RowExclusive];
        modes.into_iter().any(|mode| self.table_locks.holds(table, mode))
    }

    /// Whether the transaction holds a lock that conflicts with each writer of a table.
    pub fn keeps_writers_out(&self, table: DescriptorId) -> bool {
        let modes = [Mode::Share, Mode::ShareRowExclusive, Mode::Exclusive, Mode::AccessExclusive];
        modes.into_iter().any(|mode| self.table_locks.holds(table.0, mode))
    }
}
