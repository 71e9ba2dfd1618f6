//! A correlated aggregate that must not be computed for all keys at once, over a table without an index for the key.
//!
//! `(SELECT sum(n * 100) FROM t WHERE t.k = o.k)` may overflow for a key that no outer row has. A scan of `t` for each
//! outer row would take quadratic time. So the join only gathers the rows of each key, and the subquery reads those:
//!
//! ```text
//!   SELECT (SELECT sum(n * 100) FROM unnest(g.rows))
//!   FROM o LEFT JOIN (SELECT k, array_agg(ROW(n)) AS rows FROM t GROUP BY k) g ON g.k = o.k
//! ```

use datum::Type;
use sql_eval::aggregate::AggregateCall;
use sql_eval::{Expr, function};

use super::failures::can_fail;
use super::rewrite::Columns;
use super::{Planner, filtered};
use crate::logical::{ColId, Rel, expr_cols};
use crate::plan::SortKey;

/// The rows of one key become one value, whose size is limited.
const GROUP_ROWS_MAX: f64 = 20_000.0;

/// Whether even the largest group is probably small enough to be gathered.
pub(super) fn fits(planner: &Planner<'_>, source: &Rel, group: &[(ColId, Expr)]) -> bool {
    let key = |(_, expr): &(ColId, Expr)| SortKey { expr: expr.clone(), desc: false, nulls_first: false };
    let keys: Vec<SortKey> = group.iter().map(key).collect();
    planner.ties(planner.rows(source), &keys) <= GROUP_ROWS_MAX
}

/// Takes the conditions that can fail out of the filter at the top of a tree.
pub(super) fn take_failing(source: &mut Rel) -> Vec<Expr> {
    let Rel::Filter { input, conds } = source else { return Vec::new() };
    let (failing, others): (Vec<Expr>, Vec<Expr>) = std::mem::take(conds).into_iter().partition(can_fail);
    *source = filtered(input.take(), others);
    failing
}

/// The call that gathers the rows of a key, and the subquery over its result. That one applies `conds` and `aggs`, which
/// read the columns `own`, and returns `result`.
pub(super) fn split(
    planner: &mut Planner<'_>,
    own: &Columns,
    conds: Vec<Expr>,
    aggs: &[(ColId, AggregateCall)],
    result: Expr,
) -> Option<((ColId, AggregateCall), Rel)> {
    let exprs = conds.iter().chain(aggs.iter().flat_map(|(_, call)| call.exprs()));
    let mut read: Vec<ColId> = exprs.flat_map(expr_cols).filter(|id| own.contains(*id)).collect();
    read.sort_unstable();
    read.dedup();
    let ty = Type::Record.array_of()?;
    let gather = AggregateCall {
        function: function::aggregates("array_agg").first()?,
        args: vec![Expr::Row(read.iter().map(|id| planner.col(*id)).collect(), None)],
        distinct: false,
        filter: None,
        order_by: Vec::new(),
        ty,
    };
    let rows = planner.new_col("rows", ty);
    let row = planner.new_col("row", Type::Record);
    let value = planner.new_col("?column?", result.ty());

    let calls = vec![("unnest", vec![planner.col(rows)], vec![Type::Record])];
    let records = Rel::Functions { calls, ordinality: false, cols: vec![row] };
    let field =
        |(id, at): (&ColId, u32)| (*id, Expr::Field(Box::new(planner.col(row)), at, planner.col(*id).ty()));
    let fields = Rel::Project { input: Box::new(records), exprs: read.iter().zip(0..).map(field).collect() };
    let aggregate = Rel::Aggregate {
        input: Box::new(filtered(fields, conds)),
        group: Vec::new(),
        sets: vec![Vec::new()],
        aggs: aggs.to_vec(),
        grouping: Vec::new(),
    };
    Some(((rows, gather), Rel::Project { input: Box::new(aggregate), exprs: vec![(value, result)] }))
}
