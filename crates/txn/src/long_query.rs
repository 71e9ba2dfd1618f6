//! Which reads belong to a long query, and so are served by the replicas on this node (docs/internals/follower-scans.md).

use std::sync::Arc;

use base::Span;
use proto::{BoxFuture, Marks, ReadOptions, ReaderKind, Reading};

use crate::transaction::Transaction;
use crate::view::Snapshot;

base::threshold! {
    /// A query that is expected to handle so many rows, or has read so many, reads at the followers on its own node.
    LONG_ROWS: u64 = 8192, Count "marks.long_query_rows", drawn 0..=16;
    /// Whether the queries of one transaction in four count as long, whatever they read.
    IS_FORCED: bool = false, Switch "test.forced_marks", pinned false..=true;
}

/// The query of the current statement.
#[derive(Default)]
pub(crate) struct LongQuery {
    /// Set while the query runs: it is long once [`Transaction::rows_read`] has reached this.
    long_from: Option<u64>,
    /// The rows that earlier statements have read.
    rows_before: u64,
    marks: Option<Arc<Marks>>,
}

impl LongQuery {
    pub fn after(rows_before: u64) -> LongQuery {
        LongQuery { long_from: None, rows_before, marks: None }
    }

    pub fn reader_kind(&self) -> ReaderKind<'_> {
        if self.long_from.is_some() { ReaderKind::Query(self.marks.as_deref()) } else { ReaderKind::Writer }
    }
}

impl Transaction {
    /// Until [`Transaction::pause_query`], the reads are those of a query that neither writes nor locks, and is expected to
    /// handle so many rows.
    #[inline]
    pub fn run_query(&mut self, expected_rows: u64) {
        let rows = LONG_ROWS.get();
        let is_long = expected_rows >= rows || (IS_FORCED.get() && self.txn.id.0.is_multiple_of(4));
        self.query.long_from = Some(if is_long { 0 } else { self.query.rows_before.saturating_add(rows) });
    }

    /// The query has returned some rows, or has ended. It keeps its marks until the next statement.
    #[inline]
    pub fn pause_query(&mut self) {
        self.query.long_from = None;
    }

    /// In a long query, lets the followers on this node serve these spans. Their ranges then count as near.
    pub fn mark_ranges<'a>(&'a mut self, spans: &'a [Span]) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Some(snapshot) = self.view.snapshot.filter(|_| !self.is_dry_run()) else { return };
            let read = self.query_options(snapshot);
            self.coordinator.sender.mark_ranges(spans, &read).await;
        })
    }

    /// [`Transaction::read_options`] for a read that may be part of a long query.
    pub(crate) fn query_options(&mut self, snapshot: Snapshot) -> ReadOptions {
        let mut read = self.read_options(snapshot);
        // Each check has a snapshot of its own, and would need a mark of its own.
        if self.query.long_from.is_some_and(|rows| self.rows_read >= rows) && !self.is_checking() {
            let begun = self.reading_for_query(snapshot);
            read.marks = Some(self.query.marks.get_or_insert_with(|| Arc::new(Marks::new(begun))).clone());
        }
        read
    }

    /// A long query beside writers can seldom move its snapshot, and would begin again until its uncertainty interval is
    /// over. So it rather ignores later versions. Not after other statements: these may have a use for a newer snapshot.
    fn reading_for_query(&self, snapshot: Snapshot) -> Option<Reading> {
        let is_first = self.query.rows_before == 0 && !self.has_writes();
        (is_first && self.rules().moves_snapshot() && self.can_move())
            .then(|| Reading { clock: self.coordinator.clock.id(), ts: snapshot.read_ts })
    }
}
