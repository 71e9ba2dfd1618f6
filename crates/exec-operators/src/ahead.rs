//! When operators read ahead, and how far (docs/internals/read-ahead.md).
//!
//! Before an operator does the next of its tasks, it asks whether that needs a read that is not in memory. Only then it
//! reads ahead, for this task and for a [`Window`] of further ones. So it needs no rule for answers that were refused,
//! cut off or forgotten, and it never waits for more round trips than the task at hand needs.
//!
//! An operator that knows its keys or spans wants them directly. The others find them by [dry runs](dry_run).

pub(crate) mod dry_run;
pub(crate) mod tasks;

use base::Span;
use catalog::Place;
use exec_state::node::hot_rows::ReadLocking;
use sql::plan::{Plan, PlanKind, Scan};
use txn::ScanOptions;

use super::{BATCH_ROWS, Cx};

const WINDOW_GROWTH: usize = 4;
/// A window in which more tasks than this lack a read is too large for the limits of a batch, or for the memory.
const MISSES_MAX: u32 = 4;

base::threshold! {
    /// The fewest rows for which an operator below a LIMIT first reads ahead.
    pub(super) FIRST_WINDOW: usize = 32, Count "read_ahead.first_rows", drawn 1..=8;
    /// The most batches that are read ahead for one row, where each depends on the one before.
    pub(super) BATCHES_MAX: usize = 16, Count "read_ahead.rounds", drawn 1..=4;
    /// A scan of this many spans reads them in one batch even if its own node has them.
    NEAR_SPANS_MIN: usize = 4, Count "read_ahead.local_spans", drawn 2..=3;
}

/// Whether the reader of an operator may stop early.
pub(super) fn is_limited(cx: &Cx<'_>) -> bool {
    cx.state.rows_wanted < BATCH_ROWS.get() as u64
}

/// For how many tasks an operator reads ahead.
#[derive(Default)]
pub struct Window {
    /// 0 before the first window.
    size: usize,
    /// The tasks that are left of it, with the current one.
    left: usize,
    misses: u32,
}

impl Window {
    /// The next task begins.
    pub fn advance(&mut self) {
        self.left = self.left.saturating_sub(1);
    }

    /// Whether the next task would begin another window.
    pub fn is_ending(&self) -> bool {
        self.left == 1
    }

    /// The current task lacks a read. Returns for how many of the `available` ones, from this one on, to read ahead.
    /// `rows_wanted` is what the reader of the operator needs at most.
    pub fn miss(&mut self, available: usize, rows_wanted: u64) -> usize {
        if self.left == 0 {
            self.size = match self.size {
                0 => rows_wanted.max(FIRST_WINDOW.get() as u64).min(BATCH_ROWS.get() as u64) as usize,
                size if self.misses <= MISSES_MAX => (size * WINDOW_GROWTH).min(BATCH_ROWS.get()),
                size => size,
            };
            (self.left, self.misses) = (self.size, 0);
        } else {
            self.misses += 1;
            if self.misses > MISSES_MAX {
                self.size = (self.size / 2).max(2);
            }
        }
        self.left = self.left.min(self.size).min(available);
        self.left
    }
}

/// Call this before each span of a scan; `rest` are the later ones. Returns whether to read ahead now.
pub(super) fn want_spans(
    window: &mut Window,
    span: &Span,
    rest: &[Span],
    options: &ScanOptions,
    cx: &mut Cx<'_>,
) -> bool {
    window.advance();
    let Some(last) = rest.last() else { return false };
    let limits = [options.row_limit, options.first_rows, cx.state.rows_wanted];
    let rows_wanted = limits.into_iter().filter(|rows| *rows > 0).min().unwrap_or(u64::MAX);
    let pays = cx.state.dry_run.is_some()
        || (rest.len() + 1 >= NEAR_SPANS_MIN.get() && rows_wanted >= BATCH_ROWS.get() as u64)
        || cx.tx.is_far((&span.start).min(&last.start), (&span.end).max(&last.end));
    if !pays || !cx.tx.want_scan(span, options) {
        return false;
    }
    let count = window.miss(rest.len() + 1, rows_wanted);
    cx.tx.want_scans(&rest[..count - 1], options);
    true
}

/// Whether a scan that has `rows` from whole spans adds those of its next span to the same batch. It does if they are in
/// memory: an operator above would otherwise read ahead for each span alone. `options` then get what is left of `limit`.
pub(super) fn gathers(
    rows: usize,
    limit: Option<u64>,
    next: &Span,
    options: &mut ScanOptions,
    cx: &mut Cx<'_>,
) -> bool {
    let (rows, limit) = (rows as u64, limit.unwrap_or(u64::MAX));
    if rows == 0 || rows >= limit.min(cx.state.rows_wanted).min(BATCH_ROWS.get() as u64) {
        return false;
    }
    if options.row_limit > 0 {
        options.row_limit = limit - rows;
    }
    cx.tx.knows_scan(next, options)
}

/// Whether dry runs can tell what the statement reads, and their reads could save round trips.
pub(super) fn allows_dry_runs(cx: &Cx<'_>) -> bool {
    (cx.state.dry_run.is_some() || cx.tx.may_batch_far_reads()) && reads_plainly(cx)
}

/// Whether the scans of queries read the snapshot, and take no locks.
pub(super) fn reads_plainly(cx: &Cx<'_>) -> bool {
    cx.session().read_locking != ReadLocking::All && cx.state.substitutes.is_none()
}

/// Whether another node would be asked for some of the index of a scan, or of the rows of its table.
pub(super) fn is_scan_far(scan: &Scan, cx: &Cx<'_>) -> bool {
    let table = &scan.table;
    let is_far = |span: Span| cx.tx.is_far(&span.start, &span.end);
    let is_far_in = |index| is_far(Span::prefix(Place::Unsharded.prefix(table.storage_id, index)));
    // A replica lease covers an index, not a table.
    let rows = table.indexes.first().map(|index| index.id);
    is_far_in(rows)
        || (rows != Some(scan.index) && is_far_in(Some(scan.index)))
        || table.shard_group().is_some_and(|group| is_far(group.span()))
}

/// Whether a plan has a scan or a lookup for which another node would be asked.
pub(super) fn reads_far(plan: &Plan, cx: &Cx<'_>) -> bool {
    plan.subtree().into_iter().any(|plan| match &plan.kind {
        PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => is_scan_far(scan, cx),
        _ => false,
    })
}
