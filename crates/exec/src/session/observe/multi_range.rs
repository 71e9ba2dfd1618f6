//! Finds the statements whose writes commit in several ranges, for the view holdfast_multi_range_statements.
//!
//! Only the commit knows the ranges. So a session remembers which statements of its transaction have written, and counts
//! the commit for each of them. A statement that commits by itself is counted at its end, when it has its statistics.

use std::sync::atomic::Ordering;

use exec_state::node::statement_stats::StatementKey;

use crate::session::Session;

/// Further different statements of one transaction are not counted.
const STATEMENTS_MAX: usize = 256;

/// The statements that have written in the current transaction.
#[derive(Default)]
pub(in crate::session) struct WritingStatements {
    /// Each with the number of its calls.
    calls: Vec<(StatementKey, u64)>,
    /// The writes of the transaction before the running statement. A replay makes the same ones again.
    earlier_writes: u64,
}

impl WritingStatements {
    /// The transaction has ended.
    pub(in crate::session) fn clear(&mut self) {
        self.calls.clear();
        self.earlier_writes = 0;
    }
}

impl Session {
    /// How often the current transaction has written a key.
    fn write_count(&self) -> u64 {
        self.tx.as_ref().map_or(0, |tx| tx.writes.count)
    }

    /// A statement of the client begins.
    pub(in crate::session) fn watch_statement_writes(&mut self) {
        self.writing.earlier_writes = self.write_count();
        self.shared.committed_ranges.store(0, Ordering::Relaxed);
    }

    /// That statement has succeeded, and has its row in the statistics.
    pub(in crate::session) fn note_statement_writes(&mut self, key: StatementKey) {
        let ranges = self.shared.committed_ranges.load(Ordering::Relaxed);
        if ranges > 0 {
            self.node.statement_stats.add_multi_range(key, 1, ranges);
        } else if self.write_count() > self.writing.earlier_writes {
            let calls = &mut self.writing.calls;
            match calls.iter().position(|(known, _)| *known == key) {
                Some(position) => calls[position].1 += 1,
                None if calls.len() < STATEMENTS_MAX => calls.push((key, 1)),
                None => {}
            }
        }
    }

    /// The transaction has committed so many writes in so many ranges.
    pub(in crate::session) fn count_committed_ranges(&self, write_count: u64, ranges: u32) {
        if ranges < 2 {
            return;
        }
        for (key, calls) in &self.writing.calls {
            self.node.statement_stats.add_multi_range(*key, *calls, ranges);
        }
        if write_count > self.writing.earlier_writes {
            self.shared.committed_ranges.fetch_max(ranges, Ordering::Relaxed);
        }
    }
}
