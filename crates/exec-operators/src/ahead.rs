//! When operators read ahead, and how far (docs/internals/round-trips.md).
//!
//! Before an operator does the next of its tasks, it asks whether that needs a read that is not in memory. Only then it
//! reads ahead, for this task and for a [`Window`] of further ones. So it needs no rule for answers that were refused,
//! cut off or forgotten, and it never waits for more round trips than the task at hand needs.

use base::Span;
use catalog::{Place, TableDescriptor};
use exec_state::hot_rows::ReadLocking;
use sql::plan::{Plan, PlanKind, Query};
use txn::ScanOptions;

use super::dry_run::{Stage, Tasks, sources, stopped};
use super::{BATCH_ROWS, Cx};

const WINDOW_GROWTH: usize = 4;
/// A window in which more tasks than this lack a read is too large for the limits of a batch, or for the memory.
const MISSES_MAX: u32 = 4;
/// The same for the start of a statement, whose operators may never get that far.
const START_ROUNDS_MAX: usize = 4;

base::threshold! {
    /// The fewest rows for which an operator below a LIMIT first reads ahead.
    pub(super) FIRST_WINDOW: usize = 32, Count "read_ahead.first_rows", drawn 1..=8;
    /// The most batches that are read ahead for one row, where each depends on the one before.
    pub(super) ROUNDS_MAX: usize = 16, Count "read_ahead.rounds", drawn 1..=4;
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
    if !pays || !cx.tx.txn.want_scan(span, options) {
        return false;
    }
    let count = window.miss(rest.len() + 1, rows_wanted);
    for span in &rest[..count - 1] {
        cx.tx.txn.want_scan(span, options);
    }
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
    cx.tx.txn.knows_scan(next, options)
}

/// Whether dry runs can tell what the statement reads, and their reads could save round trips.
pub(super) fn allows_dry_runs(cx: &Cx<'_>) -> bool {
    (cx.state.dry_run.is_some() || cx.tx.may_batch_far_reads()) && reads_plainly(cx)
}

/// Whether the scans of queries read the snapshot, and take no locks.
pub(super) fn reads_plainly(cx: &Cx<'_>) -> bool {
    cx.session().read_locking != ReadLocking::All && cx.state.substitutes.is_none()
}

/// Whether another node leads a range of a table.
pub(super) fn is_table_far(table: &TableDescriptor, cx: &Cx<'_>) -> bool {
    let is_far = |span: Span| cx.tx.is_far(&span.start, &span.end);
    is_far(Span::prefix(Place::Unsharded.prefix(table.storage_id, None)))
        || table.shard_group().is_some_and(|group| is_far(group.span()))
}

/// Whether a plan reads a table of which another node leads a range.
pub(super) fn reads_far(plan: &Plan, cx: &Cx<'_>) -> bool {
    plan.subtree().into_iter().any(|plan| match &plan.kind {
        PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => is_table_far(&scan.table, cx),
        _ => false,
    })
}

/// Reads ahead for the [`Tasks`] of an operator by dry runs, if they read at other nodes.
#[derive(Default)]
pub(super) struct Scout {
    pub window: Window,
    is_far: bool,
    /// The tasks so far. Leaseholders become known by reads, so it looks again whenever their number has doubled.
    tasks: u64,
    stage: Option<Stage>,
}

impl Scout {
    /// Call this once before each task. Returns whether to call [`Scout::prepare`].
    pub fn is_needed(&mut self, tasks: Tasks<'_>, cx: &Cx<'_>) -> bool {
        self.window.advance();
        if !allows_dry_runs(cx) || self.stage.as_ref().is_some_and(Stage::is_hopeless) {
            return false;
        }
        self.tasks += 1;
        if !self.is_far && self.tasks.is_power_of_two() {
            self.is_far = cx.state.dry_run.is_some()
                || match tasks {
                    Tasks::Rows(subqueries, _) => subqueries.iter().any(|it| reads_far(it.plan, cx)),
                    Tasks::Plans(plans) => plans.iter().any(|plan| reads_far(plan, cx)),
                    Tasks::Sources(plans) => plans.iter().any(|plan| reads_far(plan, cx)),
                };
        }
        self.is_far
    }

    /// Reads ahead until the task at this position needs no request, as far as that is possible.
    ///
    /// # Errors
    /// Only within a dry run, which ends here if the task lacks a read.
    pub async fn prepare(&mut self, tasks: Tasks<'_>, at: usize, cx: &mut Cx<'_>) -> datum::Result<()> {
        let available = tasks.count() - at;
        cx.state.reads_in_batches |= matches!(tasks, Tasks::Rows(..)) && available > 1;
        let rows_wanted = cx.state.rows_wanted;
        if cx.state.dry_run.is_some() {
            if !tasks.own().want(at, cx).await {
                return Ok(());
            }
            for next in at..at + self.window.miss(available, rows_wanted) {
                tasks.want(next, cx).await;
            }
            return Err(stopped());
        }
        let stage = self.stage.get_or_insert_with(|| Stage::new(cx.state));
        let mut count = 0;
        for _ in 0..ROUNDS_MAX.get() {
            let mut dry = stage.enter(cx);
            if !dry.want(tasks.own(), at).await {
                break;
            }
            if count == 0 {
                count = self.window.miss(available, rows_wanted);
            }
            let mut next = at;
            while next < at + count && dry.can_want_more() {
                dry.want(tasks, next).await;
                next += 1;
            }
            drop(dry);
            if !cx.tx.txn.read_ahead().await {
                break;
            }
        }
        Ok(())
    }
}

/// The parts of a query that read at other nodes and can begin at once, if there are several.
pub(super) fn far_sources<'q>(query: &'q Query, cx: &Cx<'_>) -> Option<Vec<&'q Plan>> {
    if !allows_dry_runs(cx) {
        return None;
    }
    let mut found = sources(query.ctes.iter().map(|cte| &cte.plan).chain([&query.root]));
    if found.len() > 1 {
        found.retain(|plan| reads_far(plan, cx));
    }
    (found.len() > 1).then_some(found)
}

/// Reads ahead for these parts of a query, as long as several of them lack a read.
pub(super) async fn begin_together(mut sources: Vec<&Plan>, cx: &mut Cx<'_>) {
    let mut stage = Stage::new(cx.state);
    for _ in 0..START_ROUNDS_MAX {
        let (mut dry, mut lacking) = (stage.enter(cx), Vec::new());
        for (at, source) in sources.iter().enumerate() {
            if dry.want(Tasks::Sources(&sources), at).await {
                lacking.push(*source);
            }
        }
        drop(dry);
        if lacking.len() < 2 {
            return cx.tx.txn.forget_wanted();
        }
        if !cx.tx.txn.read_ahead().await {
            return;
        }
        sources = lacking;
    }
}
