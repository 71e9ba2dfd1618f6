//! [`WatchedQueries`]: what the routines of one row have asked for. See `exec_operators::calls_ahead`.

use std::sync::Arc;

use base::{Key, Timestamp};
use datum::Datum;
use proto::LockOptions;
use sql::plan::Query;

use crate::transaction::StatementSession;

/// The first queries of a row that read at other nodes.
#[derive(Default)]
pub struct WatchedQueries {
    pub queries: Vec<WatchedQuery>,
    /// Its statements that may lock the rows that they find, and its upserts.
    pub locking: Vec<WatchedQuery>,
    /// The rows that it has locked by their keys.
    pub locks: Vec<(Key, LockOptions)>,
    /// Its plain INSERTs, and how many of them have preceded a statement that locks.
    pub inserts: Vec<WatchedQuery>,
    pub inserts_before_lock: usize,
    /// Locks ahead would not last: it has too many to note them, or has done something that ends them.
    pub ends_locks: bool,
}

impl WatchedQueries {
    /// Whether there is nothing to do for the next rows.
    pub fn is_empty(&self) -> bool {
        self.queries.is_empty() && self.locking.is_empty()
    }

    pub(super) fn note_locks(&mut self, keys: &[Key], lock: LockOptions) {
        self.ends_locks |= self.locks.len() + keys.len() > LOCKS_MAX.get();
        if !self.ends_locks {
            self.locks.extend(keys.iter().map(|key| (key.clone(), lock)));
        }
    }
}

base::threshold! {
    /// If the routines of one row lock more rows, none are locked ahead for the next ones.
    LOCKS_MAX: usize = 16, Count "read_ahead.locks_of_row", drawn 1..=4;
}

/// What a dry run needs to repeat a query.
pub struct WatchedQuery {
    pub query: Arc<Query>,
    pub params: Arc<[Datum]>,
    pub session: Arc<StatementSession>,
    pub rows_wanted: u64,
    /// The snapshot at which it began.
    pub read_ts: Timestamp,
}
