//! Operators: each one reads batches of rows from its inputs and returns batches of rows.
//!
//! [`build`] makes the operators of a plan; [`Operator::next`] returns their rows. Operators borrow their plan and
//! keep their state between calls, so that a portal can stop after any batch and continue later. State that belongs to
//! the whole statement is in [`Cx`].
//!
//! [`dml`] has the operators that write rows and check constraints, and `triggers` fires the triggers of these writes.
//! A user's routine can run any statement, so operators call it through [`RoutineRunner`], which `exec` implements.

mod aggregate;
mod ahead;
mod append;
mod apply;
mod arguments;
mod as_owner;
mod band_search;
mod calls_ahead;
mod catalog_join;
mod catalog_keys;
mod catalog_links;
mod chunks;
mod context;
mod cte;
mod distinct;
mod distinct_arguments;
pub mod dml;
mod exactly_once;
pub mod explain;
mod filter;
mod function_scan;
mod get_rows;
mod groups;
mod hash_join;
mod held_error;
mod history_filter;
mod homes;
pub mod index_check;
pub mod kept_rows;
mod key_filters;
mod key_query;
mod key_search;
mod large_objects;
mod large_scan;
mod limit;
mod lock_rows;
mod lookup_join;
mod lookups_ahead;
mod mass_change;
mod messages;
mod nested_loop_join;
mod one_by_one;
mod pacing;
mod partitions;
mod past_scan;
mod pipeline;
pub(crate) mod project;
mod project_set;
pub(crate) mod recheck;
mod recursive;
mod routines;
mod row_keys;
mod row_program;
mod running;
mod runs;
pub mod scan;
mod set_op;
mod shard_join;
mod shards;
mod sort;
mod sorted_states;
pub mod spill;
mod stack;
mod subquery_batch;
mod subquery_cache;
mod top_n;
pub mod triggers;
mod values;
mod vector_search;
mod virtual_scan;
mod way_out;
mod window;

use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use proto::BoxFuture;
use sql::plan::{Pace, Plan, PlanKind};
use sql_eval::join::ColumnFilter;
use sql_eval::{EvalContext, Expr};

pub use ahead::Window as ReadAheadWindow;
pub use as_owner::AsOwner;
pub use calls_ahead::RoundsAhead;
pub use context::{Cx, StatementState, eval_rows};
pub(crate) use context::{Profile, eval_row, node_id};
pub use mass_change::SHORT_DRAIN;
pub(crate) use one_by_one::OneByOne;
pub use past_scan::{PastQuery, PastScan};
pub use routines::{Calls, RoutineRunner, TxHandle};
pub use row_program::RowProgram;
pub use running::Running;
pub use stack::{Deep, yield_point};
use subquery_cache::hashed_scan::{self, HashedScan};
use virtual_scan::{CatalogScans, virtual_rows};

base::threshold! {
    /// The rows that an operator tries to return at once.
    pub BATCH_ROWS: usize = 1024, Count "sql.batch_rows", drawn 1..=32;
    /// The size at which an operator ends a batch early. A function can make megabytes from a few bytes, and a batch
    /// has many rows.
    BATCH_BYTES: usize = 4 << 20, Bytes "sql.batch_bytes", drawn 64..=(16 << 10);
}

/// The future of an operator's next batch.
pub type Next<'a> = BoxFuture<'a, Result<Option<Batch>>>;

/// A node of a running plan.
pub trait Operator: Send {
    /// The next rows (never an empty batch), or `None` at the end. Not called again after an error.
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a>;

    /// Lets it leave out the rows that fail a filter. Called only before the other methods.
    fn add_key_filter(&mut self, _filter: ColumnFilter) {}

    /// A pipeline that gives its rows, and takes its place. Called at most once, right before its rows are needed.
    fn pipeline<'a>(&'a mut self, _cx: &'a mut Cx<'_>) -> pipeline::Offer<'a> {
        Box::pin(std::future::ready(Ok(None)))
    }
}

/// A boxed operator over a plan that lives for `'p`.
pub(crate) type BoxOperator<'p> = Box<dyn Operator + 'p>;

/// Builds the operator of a plan node, including its inputs.
pub(crate) fn build(plan: &Plan) -> BoxOperator<'_> {
    build_below(plan, plan)
}

/// The same for a node whose rows go on to `top` through the nodes of a [chain](lookups_ahead::chain).
fn build_below<'p>(plan: &'p Plan, top: &'p Plan) -> BoxOperator<'p> {
    sql::with_stack(|| build_node(plan, top))
}

fn build_node<'p>(plan: &'p Plan, top: &'p Plan) -> BoxOperator<'p> {
    let build_left = |input: &'p Plan| build_below(input, top);
    let operator: BoxOperator<'p> = match &plan.kind {
        PlanKind::Values(rows) => Box::new(values::Values::new(plan.columns.len(), rows, plan.pace)),
        PlanKind::Scan(scan) if hashed_scan::fits(plan, scan) => Box::new(HashedScan::new(plan, scan)),
        PlanKind::Scan(scan) if pipeline::is_large(plan) => Box::new(large_scan::LargeScan::new(plan, scan)),
        PlanKind::Scan(scan) => Box::new(scan::Scan::new(scan)),
        PlanKind::VirtualScan(table, used) => virtual_rows(plan, table, used, None),
        PlanKind::FunctionScan { calls, ordinality } => {
            Box::new(function_scan::FunctionScan::new(calls, *ordinality))
        }
        PlanKind::Filter { input, condition } => {
            let rows: BoxOperator<'p> = match &input.kind {
                PlanKind::VirtualScan(table, used) => {
                    Box::new(context::Monitor::new(input, virtual_rows(input, table, used, Some(condition))))
                }
                _ => build_left(input),
            };
            Box::new(filter::Filter::new(rows, condition, plan.pace))
        }
        PlanKind::Project { input, exprs } => {
            Box::new(project::Project::new(build_left(input), exprs, plan.pace))
        }
        PlanKind::ProjectSet { input, calls } => {
            Box::new(project_set::ProjectSet::new(build(input), calls, plan.pace))
        }
        PlanKind::Limit { input, limit, offset, with_ties } => {
            Box::new(limit::Limit::new(build(input), limit.as_ref(), offset.as_ref(), with_ties.as_deref()))
        }
        PlanKind::Sort { input, keys, presorted, limit } => {
            let rows = match limit {
                Some(limit) if *presorted == 0 => top_n::input(input, keys, top_n::First::Limit(limit)),
                _ => build(input),
            };
            Box::new(sort::Sort::new(rows, input.columns.len(), keys, *presorted, limit.as_ref()))
        }
        PlanKind::Distinct { input } => Box::new(set_op::SetOp::distinct(build(input), plan)),
        PlanKind::DistinctOn { input, on } => {
            Box::new(distinct::DistinctOn::new(top_n::below_distinct(plan, input, on), on))
        }
        PlanKind::Aggregate { input, group_by, grouping_sets, aggregates, grouping, presorted } => {
            aggregate::build(plan, input, group_by, grouping_sets, aggregates, grouping, presorted)
        }
        PlanKind::Window { input, partition_by, order_by, calls, flow } => {
            Box::new(window::Window::new(input, partition_by, order_by, calls, flow))
        }
        PlanKind::WayOut(plans) => Box::new(way_out::WayOut::new(plans)),
        PlanKind::VectorSearch(search) => Box::new(vector_search::Search::new(plan, search)),
        PlanKind::NestedLoopJoin { left, right, kind, on } => {
            let join =
                nested_loop_join::NestedLoopJoin::new((left, top), right, *kind, on.as_ref(), plan.pace);
            pacing::join(plan, left, *kind, join)
        }
        PlanKind::HashJoin { left, right, kind, left_keys, right_keys, residual } => {
            let join = hash_join::HashJoin::new(
                plan,
                (left, top),
                right,
                *kind,
                left_keys,
                right_keys,
                residual.as_ref(),
            );
            pacing::join(plan, left, *kind, join)
        }
        PlanKind::LookupJoin { left, right, kind, keys, residual, sizes } => {
            let lookup = lookup_join::Lookup { right, kind: *kind, keys, residual: residual.as_ref(), sizes };
            Box::new(lookup_join::LookupJoin::new(plan, (left, top), lookup))
        }
        PlanKind::Apply { input, inner, kind, bind } => {
            let own = ahead::tasks::Subquery { plan: inner, kind, bind, pace: plan.pace };
            Box::new(apply::Apply::new(plan, (input, top), own))
        }
        PlanKind::Append(inputs) => Box::new(append::Append::new(inputs, plan.partition_key.as_deref())),
        PlanKind::SetOp { left, right, kind } => {
            Box::new(set_op::SetOp::new(build(left), build(right), *kind, plan))
        }
        PlanKind::Recursive { id, start, step, union_all } => {
            Box::new(recursive::Recursive::new(plan, *id, start, step, *union_all))
        }
        PlanKind::WorkScan(id) => Box::new(recursive::WorkScan::new(*id)),
        PlanKind::CteScan(index) => Box::new(cte::CteScan::new(*index)),
        PlanKind::With { ctes, input } => Box::new(cte::With::new(ctes, input)),
        PlanKind::LockRows { input, targets } => Box::new(lock_rows::LockRows::new(input, targets)),
        PlanKind::Insert { table, input, row, on_conflict, checks, returning } => Box::new(
            crate::dml::insert::Insert::new(table, input, row, on_conflict.as_ref(), checks, returning),
        ),
        PlanKind::Update { table, input, set, checks, returning } => {
            let ordinary = crate::dml::update::Update::new(table, input, set, checks, returning);
            crate::dml::commutative::around(plan, Box::new(ordinary))
        }
        PlanKind::ByRow { write, plans } => Box::new(crate::dml::by_row::ByRow::new(write, plans)),
        PlanKind::Merge { table, input, steps, checks, returning } => {
            Box::new(crate::dml::merge::Merge::new(table, input, steps, checks, returning))
        }
        PlanKind::Delete { table, input, returning } => {
            Box::new(crate::dml::delete::Delete::new(table, input, returning))
        }
    };
    let operator = match plan.pace {
        Pace::Pure => shard_join::around(plan, operator),
        _ => pacing::around(plan, operator),
    };
    Box::new(context::Monitor::new(plan, operator))
}

/// Reads all rows of an operator, and reserves memory for them.
pub(crate) async fn collect(
    operator: &mut (dyn Operator + '_),
    width: usize,
    cx: &mut Cx<'_>,
    reservation: &mut base::memory::Reservation,
) -> Result<Batch> {
    let mut all = Batch::new(width);
    while let Some(batch) = operator.next(cx).await? {
        reservation.grow(batch_bytes(&batch)).map_err(out_of_memory)?;
        all.append(batch);
    }
    Ok(all)
}

/// Replaces the contents of `out` with the values of expressions over a row.
fn eval_into<'e>(
    exprs: impl IntoIterator<Item = &'e Expr>,
    row: &[Datum],
    eval: &EvalContext<'_>,
    out: &mut Vec<Datum>,
) -> Result<()> {
    out.clear();
    exprs.into_iter().try_for_each(|expr| expr.eval(row, eval).map(|value| out.push(value)))
}

/// The approximate size of a batch in bytes.
pub fn batch_bytes(batch: &Batch) -> u64 {
    batch.rows().map(row_bytes).sum()
}

/// The approximate size of a row in bytes.
pub(crate) fn row_bytes(row: &[Datum]) -> u64 {
    row.iter().map(|datum| datum.memory_size() as u64).sum::<u64>() + 8
}

/// Evaluates an expression without columns to a number of rows; `None` for NULL (no limit).
pub(crate) async fn eval_count(
    expr: &Expr,
    cx: &mut Cx<'_>,
    code: &'static str,
    what: &str,
) -> Result<Option<u64>> {
    if cx.state.reruns.is_lifted(expr) {
        return Ok(None);
    }
    let value = eval_rows(cx, |eval| expr.eval(&[], eval)).await?;
    match value.as_i64() {
        None => Ok(None),
        Some(n) => u64::try_from(n)
            .map(Some)
            .map_err(|_| datum::Error::new(code, format!("{what} must not be negative"))),
    }
}

/// Splits a batch after `max` rows. The second part is `None` if there are no more.
pub fn split(mut batch: Batch, max: usize) -> (Batch, Option<Batch>) {
    if batch.len() <= max {
        return (batch, None);
    }
    (batch.take_first(max), Some(batch))
}
