//! [`RowProgram`]: a statement on one row, or an INSERT of few rows, that is compiled once and runs without operators.
//!
//! ```text
//!   key ─► read or lock the row ─► filter ─► project                    SELECT
//!                                        └─► check, write, return       UPDATE, DELETE
//!   values ────────────────────────────────► check, write, return       INSERT
//! ```
//! The program has the layouts, the decoders and the writer, which operators make anew for each run. It checks and
//! writes rows with the operators' own code. If it meets something unusual, such as a row that has changed during a
//! wait, it *declines*, and the operators run. By then it has written nothing, and holds only locks that they take too.

mod at_leaseholder;
mod lookup;
mod select;

use std::sync::Arc;

use base::Key;
use catalog::{SessionCatalog, TableDescriptor, TableLayout};
use datum::error::sqlstate;
use datum::{Batch, Datum, Result};
use exec_state::node::Node;
use exec_state::node::hot_rows::ReadLocking;
use exec_state::session::counters::SessionCounters;
use exec_state::transaction::Tx;
use sql::plan::{LockWaitPolicy, Pace, Plan, PlanKind, Query, RowLock};
use sql_eval::Expr;

use self::lookup::{Found, Lookup};
use self::select::Select;
use crate::dml::delete::delete_rows;
use crate::dml::insert::NewRows;
use crate::dml::key_set::KeySet;
use crate::dml::update::Assignments;
use crate::dml::{RowWriter, boxed, key_locks};
use crate::scan::lock_options;
use crate::values::Values;
use crate::{Cx, Operator as _};

base::threshold! {
    /// A statement on at most so many rows runs without operators. With 0, none does.
    ROWS_MAX: usize = 16, Count "sql.program_rows", drawn 0..=2;
}

/// A statement that runs without operators.
pub struct RowProgram {
    query: Arc<Query>,
    steps: Steps,
    /// Otherwise only its leaseholder can run it.
    runs_at_gateway: bool,
    changes_one_key: bool,
}

enum Steps {
    Select(Select),
    Update {
        lookup: Lookup,
        writer: RowWriter,
        assigns_key: bool,
    },
    Delete {
        lookup: Lookup,
        writer: RowWriter,
    },
    /// The second writer is for transactions that batch their far reads.
    Insert {
        writers: [RowWriter; 2],
    },
}

/// Finds the layout of a table. One with partitions or children has none.
type Layouts<'a> = &'a dyn Fn(&Arc<TableDescriptor>) -> Option<Arc<TableLayout>>;

impl RowProgram {
    /// `None` if the query needs operators.
    pub fn compile(query: &Arc<Query>, catalog: &SessionCatalog, node: &Node) -> Option<RowProgram> {
        let calls_routine =
            query.depends_on.iter().any(|(id, _)| catalog.snapshot.routine_by_id(*id).is_some());
        if !query.ctes.is_empty() || query.registers > 0 || calls_routine {
            return None;
        }
        let layouts: Layouts<'_> = &|table| node.layouts.get(table, catalog).ok();
        // The bound of a partition depends on other tables.
        let writer = |table: &Arc<TableDescriptor>| {
            Some(RowWriter::plain(table, layouts(table).filter(|_| !table.is_partition())?))
        };
        let (steps, is_ordinary, rows) = match &query.root.kind {
            PlanKind::Update { table, input, set, .. } => {
                let lookup = Lookup::of_target(input, table, layouts)?;
                let is_ordinary = input.pace == Pace::Pure && is_ordinary_update(table, set);
                let assigns_key =
                    key_locks::to_assign(table, set.iter().map(|(at, _)| *at)) == RowLock::Update;
                (Steps::Update { lookup, writer: writer(table)?, assigns_key }, is_ordinary, 1)
            }
            PlanKind::Delete { table, input, .. } => {
                let lookup = Lookup::of_target(input, table, layouts)?;
                (Steps::Delete { lookup, writer: writer(table)? }, input.pace == Pace::Pure, 1)
            }
            PlanKind::Insert { table, .. } => {
                // One row may run at its leaseholder, whatever the limit is.
                let (new, values) =
                    new_rows(&query.root).filter(|(_, rows)| rows.len() <= ROWS_MAX.get().max(1))?;
                let writers = [new.writer(writer(table)?, false), new.writer(writer(table)?, true)];
                (Steps::Insert { writers }, true, values.len())
            }
            _ => (Steps::Select(Select::compile(&query.root, layouts)?), true, 1),
        };
        Some(RowProgram {
            query: query.clone(),
            steps,
            runs_at_gateway: is_ordinary && rows <= ROWS_MAX.get(),
            changes_one_key: at_leaseholder::changes_one_key(&query.root.kind),
        })
    }

    /// Whether it is a query that needs nothing but its parameters and a transaction: no lock, and no session.
    pub fn is_plain_read(&self) -> bool {
        self.runs_at_gateway && self.reads_one_key()
    }

    /// Runs a [plain read](RowProgram::is_plain_read). `None` if it declines.
    pub async fn read_plainly(
        &self,
        params: &[Datum],
        tx: &mut Tx,
        counters: &SessionCounters,
    ) -> Result<Option<Batch>> {
        match &self.steps {
            Steps::Select(select) => select.read_plainly(params, tx, counters).await,
            _ => Ok(None),
        }
    }

    /// Whether [`RowProgram::key`] knows all that the statement reads.
    pub fn reads_one_key(&self) -> bool {
        matches!(&self.steps, Steps::Select(select) if select.is_plain)
    }

    /// The key of such a query. A NULL gives none.
    pub fn key(&self, params: &[Datum]) -> Result<Option<Key>> {
        match &self.steps {
            Steps::Select(select) => select.key(params),
            _ => Ok(None),
        }
    }

    /// Runs the statement, and returns its rows. `None` if it declines.
    pub(crate) async fn run(&self, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
        let session = cx.session();
        if !self.runs_at_gateway
            || session.read_locking == ReadLocking::All
            || session.shared.enforces_home_region(cx.node)
        {
            return Ok(None);
        }
        let root = &self.query.root;
        let rows = match (&self.steps, &root.kind) {
            (Steps::Select(select), _) => boxed(select.run(cx)).await?,
            (
                Steps::Update { lookup, writer, assigns_key },
                PlanKind::Update { table, set, checks, returning, .. },
            ) => {
                boxed(update(lookup, Assignments { table, set, checks, returning }, writer, *assigns_key, cx))
                    .await?
            }
            (Steps::Delete { lookup, writer }, PlanKind::Delete { table, returning, .. }) => {
                boxed(delete(lookup, table, returning, writer, cx)).await?
            }
            (Steps::Insert { writers }, _) => {
                boxed(insert(root, &writers[usize::from(cx.tx.may_batch_far_reads())], cx)).await?
            }
            _ => None,
        };
        match (&rows, &self.steps) {
            (None, _) => base::sometimes!("a statement on one row was left to the operators"),
            (Some(_), Steps::Select(_)) => cx.node.counters.point_reads.inc(),
            (Some(_), _) => cx.node.counters.point_writes.inc(),
        }
        Ok(rows)
    }
}

/// Counters and BEFORE triggers have their own ways to lock a row.
fn is_ordinary_update(table: &TableDescriptor, set: &[(usize, Expr)]) -> bool {
    !key_locks::locks_for_trigger(table, set) && set.iter().all(|(at, _)| !table.columns[*at].commutative)
}

/// The parts of an INSERT with VALUES.
fn new_rows(plan: &Plan) -> Option<(NewRows<'_>, &[Vec<Expr>])> {
    let PlanKind::Insert { table, input, row, on_conflict, checks, returning } = &plan.kind else {
        return None;
    };
    let PlanKind::Values(values) = &input.kind else { return None };
    Some((
        NewRows { table, source: input, row, on_conflict: on_conflict.as_ref(), checks, returning },
        values,
    ))
}

async fn insert(plan: &Plan, writer: &RowWriter, cx: &mut Cx<'_>) -> Result<Option<Batch>> {
    let Some((new, values)) = new_rows(plan) else { return Ok(None) };
    let mut source = Values::new(new.source.columns.len(), values, new.source.pace);
    let (mut out, mut touched, mut left) = (Batch::new(new.returning.len()), KeySet::default(), values.len());
    while left > 0
        && let Some(batch) = source.next(cx).await?
    {
        left -= batch.len();
        new.apply(&batch, writer, &mut touched, &mut out, cx).await?;
    }
    Ok(Some(out))
}

async fn update(
    lookup: &Lookup,
    change: Assignments<'_>,
    writer: &RowWriter,
    assigns_key: bool,
    cx: &mut Cx<'_>,
) -> Result<Option<Batch>> {
    let lock = lock_options(RowLock::NoKeyUpdate, LockWaitPolicy::Block, cx);
    let found = match assigns_key {
        true => boxed(lock_for_new_key(lookup, lock, &change, cx)).await?,
        false => lookup.find(Some(lock), cx).await?,
    };
    let mut out = Batch::new(change.returning.len());
    match found {
        Found::Declined => return Ok(None),
        Found::Nothing => {}
        Found::Row(_, row) => change.apply(&row, writer, &mut out, cx).await?,
    }
    Ok(Some(out))
}

/// Finds a row, and locks it FOR UPDATE if its key changes. It must not wait for that with its weak lock (see
/// [`key_locks`]), so it frees that one and declines.
async fn lock_for_new_key(
    lookup: &Lookup,
    lock: proto::LockOptions,
    change: &Assignments<'_>,
    cx: &mut Cx<'_>,
) -> Result<Found> {
    // A row that needs a recheck would keep its weak lock, where the operators could not free it.
    if lookup.may_need_recheck(cx) {
        return Ok(Found::Declined);
    }
    let trial = cx.tx.begin_lock_trial().await?;
    let found = match lock_weakly(lookup, lock, change, cx).await {
        Ok(Found::Row(key, row)) if key_locks::changes_key(change.table, change.set, row.row(0), cx) => {
            let locked = key_locks::try_lock(std::slice::from_ref(&key), cx).await;
            locked.map(|is_locked| if is_locked { Found::Row(key, row) } else { Found::Declined })
        }
        found => found,
    };
    match found {
        Ok(Found::Declined) => cx.tx.undo_lock_trial(trial).await,
        _ => cx.tx.keep_lock_trial(trial),
    }
    found
}

/// Declines if it would have to wait for a row whose key changes: see [`key_locks::looks_before_wait`].
async fn lock_weakly(
    lookup: &Lookup,
    lock: proto::LockOptions,
    change: &Assignments<'_>,
    cx: &mut Cx<'_>,
) -> Result<Found> {
    if key_locks::looks_before_wait(cx) {
        let refusal = cx.tx.refuse_lock_waits();
        match lookup.find(Some(lock), cx).await {
            Err(error) if error.code() == sqlstate::LOCK_NOT_AVAILABLE => drop(refusal),
            found => return found,
        }
        if let Found::Row(_, row) = boxed(lookup.find(None, cx)).await?
            && key_locks::changes_key(change.table, change.set, row.row(0), cx)
        {
            return Ok(Found::Declined);
        }
    }
    lookup.find(Some(lock), cx).await
}

async fn delete(
    lookup: &Lookup,
    table: &Arc<TableDescriptor>,
    returning: &[Expr],
    writer: &RowWriter,
    cx: &mut Cx<'_>,
) -> Result<Option<Batch>> {
    let lock = lock_options(RowLock::Update, LockWaitPolicy::Block, cx);
    let mut out = Batch::new(returning.len());
    match lookup.find(Some(lock), cx).await? {
        Found::Declined => return Ok(None),
        Found::Nothing => {}
        Found::Row(_, row) => delete_rows(table, &row, returning, writer, &mut out, cx).await?,
    }
    Ok(Some(out))
}
