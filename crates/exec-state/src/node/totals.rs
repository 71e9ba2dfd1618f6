//! [`NodeTotals`]: what a node has counted for tables, indexes and databases. [`crate::observation::counters`] adds them up and saves them.

use base::map::{HashMap, HashSet};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use system_views::{Counter, Counts};

use crate::session::SessionShared;

/// The scope of the counters of databases. Any other scope is the OID of a database.
pub(crate) const DATABASES: u32 = 0;

/// When a table has had so many changes in a round of the background analysis, and whenever their number has doubled,
/// they are saved at once. So a crash loses at most half of them, for a few more writes in a minute.
const URGENT_CHANGES: i64 = 1000;

/// The counters of one node in one scope.
#[derive(Serialize, Deserialize)]
pub struct NodeCounters {
    pub(crate) counts: Vec<(u32, [i64; 32])>,
    /// They include what earlier runs of the node have saved.
    pub(crate) include_saved: bool,
}

/// Some counters of one scope.
#[derive(Clone, Serialize, Deserialize)]
pub struct CounterFilter {
    pub scope: u32,
    /// Those of these objects; `None` for all.
    pub(crate) ids: Option<Vec<u32>>,
}

impl CounterFilter {
    /// All counters of a scope.
    pub fn all(scope: u32) -> CounterFilter {
        CounterFilter { scope, ids: None }
    }

    pub(crate) fn matches(&self, scope: u32, id: u32) -> bool {
        self.scope == scope && self.ids.as_ref().is_none_or(|ids| ids.contains(&id))
    }
}

/// What a node has counted.
#[derive(Default)]
pub(crate) struct NodeTotals {
    pub(crate) totals: Mutex<Totals>,
    /// One task saves at a time.
    pub(crate) saving: tokio::sync::Mutex<()>,
}

#[derive(Default)]
pub(crate) struct Totals {
    /// By scope and OID.
    pub(crate) counts: HashMap<(u32, u32), Counts>,
    /// Those that have changed since they were saved.
    pub(crate) unsaved: HashSet<(u32, u32)>,
    /// How far [`Counter::Changes`] of each table has grown since `Node::take_changed_tables`.
    pub(crate) changed: HashMap<(u32, u32), i64>,
    /// The tables whose rows or definitions have changed since `Node::take_touched_tables`.
    pub(crate) touched: HashSet<u32>,
    /// A crash would make something look unused, falsify a number of rows, or leave a table without its analysis.
    pub(crate) is_urgent: bool,
    /// What earlier runs of the node have saved has been added.
    pub(crate) is_loaded: bool,
}

impl Totals {
    pub(crate) fn add(&mut self, key: (u32, u32), more: &Counts) {
        let counts = self.counts.entry(key).or_default();
        let is_first_scan = counts[Counter::Scans] == 0 && more[Counter::Scans] > 0;
        self.is_urgent |= is_first_scan || more[Counter::RowsKnownAt] != 0;
        counts.add(more);
        self.unsaved.insert(key);
        if more[Counter::Changes] > 0 {
            self.touched.insert(key.1);
            let changes = self.changed.entry(key).or_default();
            let doublings = |changes: i64| (changes / URGENT_CHANGES).checked_ilog2();
            let before = doublings(*changes);
            *changes = changes.saturating_add(more[Counter::Changes]);
            self.is_urgent |= doublings(*changes) > before;
        }
    }

    /// Takes over what a session has counted since the last time.
    pub(crate) fn collect(&mut self, session: &SessionShared, now: i64) {
        use Counter::{Deleted, Inserted, RowsFetched, RowsRead, Scans, Updated};
        let (relations, mut database) = session.counters.take();
        (database[Counter::ActiveTime], database[Counter::IdleInTransactionTime]) = session.take_busy_times();
        for (id, counts) in &relations {
            for counter in [Scans, RowsRead, RowsFetched, Inserted, Updated, Deleted] {
                database[counter] += counts[counter];
            }
            self.add((session.database.0, id.0), counts);
        }
        let key = (DATABASES, session.database.0);
        if database != Counts::default() {
            self.add(key, &database);
        }
        // An idle session alone causes no writes.
        self.counts.entry(key).or_default()[Counter::SessionTime] += session.counters.take_time(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_saved_at_once_whenever_they_have_doubled() {
        let (mut totals, mut more) = (Totals::default(), Counts::default());
        more[Counter::Changes] = URGENT_CHANGES / 2;
        let is_urgent = |_: &u32| {
            totals.add((1, 2), &more);
            std::mem::take(&mut totals.is_urgent)
        };
        assert_eq!((1..=20).filter(is_urgent).collect::<Vec<u32>>(), [2, 4, 8, 16]);
    }
}
