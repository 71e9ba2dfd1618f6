//! [`CallsAhead`]: reads ahead for the functions and triggers that run once for each row. One row shows their queries.
//! Where a parameter has a value of that row, [dry runs](DryRuns) with the values of the next rows find the reads.
//!
//! ```text
//!   row (7, 42)   its trigger runs  SELECT … WHERE item = $1  with 42   ──►  for (8, 13), (9, 5), …: with 13, with 5, …
//! ```
//! A wrong guess costs time, and changes no result: what is read ahead counts only when a statement uses it. Under READ
//! COMMITTED the next calls share the snapshot of these reads (W8 in docs/internals/read-ahead.md). Rows that they
//! change by key are [locked ahead](locks). The [rounds of a loop](rounds) count as such calls.

mod locks;
mod rounds;

use std::sync::Arc;

use datum::Datum;
use datum::volatility::Volatility;
use exec_state::transaction::Tx;
use exec_state::transaction::kv::{WatchedQueries, WatchedQuery};
use sql::plan::{PlanKind, Query};
use sql_eval::Expr;
use txn::SnapshotRule;

pub use self::rounds::RoundsAhead;
use super::ahead::dry_run::DryRuns;
use super::ahead::tasks::{Task, read_for};
use super::ahead::{self, BATCHES_MAX, FIRST_WINDOW};
use super::dml::arbiters::guessed::RowInsert;
use super::{BATCH_BYTES, BATCH_ROWS, Cx};

base::threshold! {
    /// If several columns of a row have the value of a routine's parameter, so many of them are tried for the next rows.
    GUESSES_MAX: usize = 3, Count "read_ahead.guesses", drawn 1..=3;
    /// Later queries in the routines of one row are not read ahead.
    QUERIES_MAX: usize = 8, Count "read_ahead.queries_of_row", drawn 1..=3;
    /// If the locks or the snapshot for a window end after so many rows, the next row is watched at once.
    PAYING_ROWS: usize = 8, Count "read_ahead.paying_rows", drawn 1..=3;
}

/// The state of one operator. Call [`CallsAhead::before_row`] before the calls for each row.
#[derive(Default)]
pub(crate) struct CallsAhead {
    /// The rows so far, and the next one to watch.
    rows: usize,
    due: usize,
    /// While a row is watched: the notes of an outer statement.
    outer: Option<Option<WatchedQueries>>,
    /// The rows that were prepared last.
    window: Option<Window>,
    /// The end of the last window that has paid. The pauses between watched rows double from there.
    paid_until: usize,
    /// The most rows of the next window.
    rows_max: Option<usize>,
}

/// Rows for which work was done ahead.
#[derive(Clone, Copy)]
struct Window {
    first: usize,
    /// They gain only as long as the transaction has its locks ahead, or else its shared snapshot.
    has_locks: bool,
    shares: bool,
}

impl Window {
    fn stands(self, tx: &Tx) -> bool {
        if self.has_locks {
            tx.txn().has_locks_ahead()
        } else {
            !self.shares || tx.txn().has_shared_snapshot()
        }
    }
}

/// Whether these expressions call a routine whose reads may go to other nodes.
#[inline]
pub(crate) fn may_pay(exprs: &[Expr], cx: &Cx<'_>) -> bool {
    cx.state.calls.query.is_some()
        && cx.state.dry_run.is_none()
        && cx.tx.may_batch_far_reads()
        && exprs.iter().any(Expr::calls_routine)
}

/// A statement has done all for a row.
pub(crate) fn end_row(cx: &mut Cx<'_>) {
    if cx.state.calls.has_worked_ahead {
        cx.tx.end_row_of_calls();
    }
}

/// A query begins while a row is watched.
pub(super) fn note(query: &Arc<Query>, cx: &mut Cx<'_>) {
    let has_scan = || query.nodes().iter().any(|plan| matches!(plan.kind, PlanKind::Scan(_)));
    let locks = query.writes && (has_scan() || is_upsert(query));
    let is_far = || ahead::reads_plainly(cx) && query.plans().any(|plan| ahead::reads_far(plan, cx));
    let inserts = query.writes && !locks && RowInsert::of(query).is_some();
    if !locks && !inserts && !is_far() {
        return;
    }
    let (read_ts, state) = (cx.tx.read_ts(), &*cx.state);
    let Some(watched) = &mut cx.tx.reads.watched else { return };
    let noted = if locks {
        watched.inserts_before_lock = watched.inserts.len();
        &mut watched.locking
    } else if inserts {
        &mut watched.inserts
    } else {
        &mut watched.queries
    };
    if noted.len() >= QUERIES_MAX.get() {
        watched.ends_locks |= locks;
        return;
    }
    noted.push(WatchedQuery {
        query: query.clone(),
        params: state.params.clone(),
        session: Arc::new(state.session.for_dry_run()),
        rows_wanted: state.rows_wanted,
        read_ts,
    });
}

fn is_upsert(query: &Query) -> bool {
    RowInsert::of(query).is_some_and(|insert| insert.has_conflict_clause())
}

impl CallsAhead {
    /// So many rows are known to follow this one.
    pub fn before_row(&mut self, later: usize, tx: &mut Tx) {
        if let Some(window) = self.window.take_if(|window| self.rows >= self.due || !window.stands(tx)) {
            self.end_window(self.rows - window.first);
        }
        if self.rows >= self.due && later > 0 && self.outer.is_none() {
            self.outer = Some(tx.reads.watched.replace(WatchedQueries::default()));
        }
        self.rows += 1;
    }

    /// A window has served so many rows. It ends early after a wrong guess, a wait or a commit.
    fn end_window(&mut self, served: usize) {
        if self.rows >= self.due {
            (self.paid_until, self.rows_max) = (self.rows, self.rows_max.map(|max| max.saturating_mul(2)));
        } else if served >= PAYING_ROWS.get() {
            (self.paid_until, self.rows_max) = (self.rows, Some(served));
        }
        self.pause();
    }

    /// Only some rows may have a query, and leaseholders become known by reads. So a later row is watched again.
    fn pause(&mut self) {
        self.due = 2 * self.rows - self.paid_until;
    }

    /// Returns the notes, if a row is watched.
    fn end_watch(&mut self, tx: &mut Tx) -> Option<WatchedQueries> {
        let outer = self.outer.take()?;
        self.pause();
        Some(std::mem::replace(&mut tx.reads.watched, outer).unwrap_or_default())
    }

    /// Whether to call [`CallsAhead::read_ahead`] after this row.
    pub fn is_watching(&self) -> bool {
        self.outer.is_some()
    }

    /// Whether [`CallsAhead::read_ahead`] may take a snapshot or locks for the later calls.
    pub fn may_share_or_lock(&self, cx: &Cx<'_>) -> bool {
        let watched = cx.tx.reads.watched.as_ref().filter(|_| !cx.state.is_fetched_in_parts);
        watched.is_some_and(|it| may_lock(it, cx) || has_own_snapshots(it, cx) && it.locking.is_empty())
    }

    fn window_rows(&self, cx: &Cx<'_>) -> usize {
        let wanted = cx.state.rows_wanted.max(FIRST_WINDOW.get().max(4 * self.rows) as u64);
        (wanted.min(BATCH_ROWS.get() as u64) as usize).min(self.rows_max.unwrap_or(usize::MAX))
    }

    /// [`CallsAhead::read_ahead`] for the calls in these expressions. Their computed arguments count as columns.
    pub async fn read_ahead_of(
        &mut self,
        exprs: &[Expr],
        row: &[Datum],
        later: &[&[Datum]],
        cx: &mut Cx<'_>,
    ) {
        let arguments = computed_arguments(exprs);
        if arguments.is_empty() || cx.tx.reads.watched.as_ref().is_none_or(WatchedQueries::is_empty) {
            return self.read_ahead(row, later, cx).await;
        }
        let all: Vec<Vec<Datum>> = {
            let rows = std::iter::once(row).chain(later.iter().copied().take(self.window_rows(cx)));
            let mut dry_runs = DryRuns::dropped(cx.state);
            let pass = dry_runs.pass(cx);
            let (mut all, mut bytes) = (Vec::new(), 0);
            for row in rows {
                let value = |expr: &&Expr| pass.cx.guess(|cx| expr.eval(row, &cx.eval())).unwrap_or_default();
                let values: Vec<Datum> = arguments.iter().map(value).chain(row.iter().cloned()).collect();
                bytes += values.iter().map(Datum::memory_size).sum::<usize>();
                all.push(values);
                // No account knows this memory.
                if bytes >= BATCH_BYTES.get() {
                    break;
                }
            }
            all
        };
        let all: Vec<&[Datum]> = all.iter().map(Vec::as_slice).collect();
        self.read_ahead(all[0], &all[1..], cx).await;
    }

    /// Reads for the rows that follow the watched one.
    pub async fn read_ahead(&mut self, row: &[Datum], later: &[&[Datum]], cx: &mut Cx<'_>) {
        let Some(watched) = self.end_watch(cx.tx.tx()) else { return };
        let later = &later[..later.len().min(self.window_rows(cx))];
        let shares = has_own_snapshots(&watched, cx);
        // Between two fetches the client may learn of later commits.
        if later.is_empty() || shares && cx.state.is_fetched_in_parts {
            return;
        }
        let caller = shares.then(|| cx.tx.mark_statement());
        let (has_locks, has_answers) = prepare(&watched, (row, later), shares, cx).await;
        if has_locks || has_answers {
            self.window = Some(Window { first: self.rows, has_locks, shares });
            cx.tx.reads.has_guessed_keys = true;
            self.due = self.rows + later.len();
            cx.state.calls.has_worked_ahead = true;
        } else if shares {
            cx.tx.end_shared_snapshot();
        }
        if let Some(caller) = caller {
            cx.tx.return_to_statement(caller);
        }
    }
}

/// Locks and reads for the later rows. Returns whether it has got locks, and whether it has got answers.
async fn prepare(
    watched: &WatchedQueries,
    rows: (&[Datum], &[&[Datum]]),
    shares: bool,
    cx: &mut Cx<'_>,
) -> (bool, bool) {
    let mut has_locks = false;
    if may_lock(watched, cx)
        && let Some(wanted) = locks::guess(watched, rows, cx)
    {
        has_locks = (!shares || cx.tx.begin_inner_statement().is_ok()) && cx.tx.lock_ahead(wanted).await;
    }
    // A request for a lock would end the shared snapshot. That is taken after the locks, as their last holders require.
    if shares && (!has_locks && !watched.locking.is_empty() || cx.tx.share_snapshot().is_err()) {
        return (has_locks, false);
    }
    if shares && has_locks && cx.tx.want_duplicates() {
        cx.tx.read_ahead().await;
    }
    let mut tasks = Vec::new();
    for query in &watched.queries {
        tasks.extend(alike(query, rows.0, rows.1).into_iter().map(|params| Task::Query(query, params)));
    }
    let has_answers = !tasks.is_empty() && read_for(tasks, 1, BATCHES_MAX.get(), cx).await;
    if has_answers {
        base::sometimes!("the queries of a routine were read ahead for several rows");
    }
    (has_locks, has_answers)
}

/// The arguments of routines that are neither columns nor the same for all rows, and can be evaluated without an effect.
fn computed_arguments(exprs: &[Expr]) -> Vec<&Expr> {
    let mut all: Vec<&Expr> = Vec::new();
    for expr in exprs {
        expr.walk(&mut |part| {
            if sql_eval::routine::called(part).is_some() {
                all.extend(part.children());
            }
        });
    }
    all.retain(|it| {
        !matches!(it, Expr::Column(..))
            && it.any(&|part| matches!(part, Expr::Column(..)))
            && it.volatility() == Volatility::Immutable
            && !it.calls_routine()
    });
    all
}

fn has_own_snapshots(watched: &WatchedQueries, cx: &Cx<'_>) -> bool {
    cx.tx.txn().rules().snapshot == SnapshotRule::PerStatement
        && watched.queries.iter().chain(&watched.locking).any(|query| query.read_ts != cx.tx.read_ts())
}

/// Locks ahead end when rows go to the client, so a query keeps its rows meanwhile. A cursor cannot.
fn may_lock(watched: &WatchedQueries, cx: &Cx<'_>) -> bool {
    let has_keys = !watched.locks.is_empty() || watched.locking.iter().any(|it| is_upsert(&it.query));
    has_keys && !watched.ends_locks && !cx.state.is_fetched_in_parts
}

/// The parameters that are to the later rows what those of this query are to its row.
fn alike(query: &WatchedQuery, row: &[Datum], later: &[&[Datum]]) -> Vec<Arc<[Datum]>> {
    // For each parameter, the columns that have its value. One that no column has is taken for a constant.
    let columns_with = |value: &Datum| (0..row.len()).filter(|at| row[*at] == *value).collect();
    let sources: Vec<Vec<usize>> = query.params.iter().map(columns_with).collect();
    let guesses = sources.iter().map(Vec::len).max().unwrap_or(0).min(GUESSES_MAX.get());
    // The one run that all rows repeat.
    let mut runs = vec![query.params.clone(); usize::from(guesses == 0)];
    for (guess, other) in (0..guesses).flat_map(|guess| later.iter().map(move |other| (guess, other))) {
        let guessed = |(value, columns): (&Datum, &Vec<usize>)| {
            let guessed =
                columns.get(guess).or(columns.first()).and_then(|at| other.get(*at)).unwrap_or(value);
            let has_type = std::mem::discriminant(guessed) == std::mem::discriminant(value);
            if has_type { guessed.clone() } else { Datum::Null }
        };
        runs.push(query.params.iter().zip(&sources).map(guessed).collect());
    }
    runs
}
