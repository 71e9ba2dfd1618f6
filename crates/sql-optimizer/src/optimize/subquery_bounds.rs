//! Values that are the same for all rows of a table, but not known when the query is planned: the result of a
//! subquery, or the only row of the other side of a join. They are computed first, so that they can bound its scan.
//!
//! ```text
//!   amount > (SELECT max(amount) FROM pay) - 10    ──►    Nested Loop: the subquery, then pay with amount > $0 - 10
//! ```

use catalog::IndexKeyKind;
use datum::Type;
use sql_eval::Expr;
use sql_eval::function::Comparison;
use sql_parser::stack::with_stack;

use super::cardinality::parts;
use super::decisions::Topic;
use super::failures::subquery_can_fail;
use super::rewrite::Columns;
use super::sargs::is_alike;
use super::subquery::may_fail;
use super::tree_scan::scan_and_filter;
use super::{Planner, filtered};
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, is_leakproof, strip, varies, volatile};
use crate::plan::JoinKind;

/// A lookup for an element of an array costs about as much as a scan of so many rows.
const ROWS_PER_ELEMENT: f64 = 8.0;
/// A subquery that is expected to have more rows does not become an array.
const ELEMENTS_MAX: f64 = 10_000.0;

/// Whether an index may serve a condition on the rows `own`, once the result `out` of this subquery is known.
/// `conds` may read that result, and `others` do not.
pub(super) fn helps(
    planner: &Planner<'_>,
    inner: &Rel,
    out: ColId,
    own: &Columns,
    [conds, others]: [&[Expr]; 2],
) -> bool {
    // The results of other subqueries are columns of these rows too.
    let is_stored = |id: &ColId| own.contains(*id) && planner.cols[*id as usize].origin.is_some();
    // A condition on such a result is checked after the bounds of the scan, so it could not guard them.
    let has_guard = others.iter().any(|cond| own.touches(cond) && !expr_cols(cond).iter().any(is_stored));
    let is_value = |expr: &Expr| {
        let read = expr_cols(expr);
        read.contains(&out) && !(read.iter().any(is_stored) || (has_guard && may_fail(expr)))
    };
    conds.iter().any(|cond| !volatile(cond) && tests_key(planner, cond, own, &is_value))
        && !inner.free_cols().iter().any(|id| own.contains(*id))
}

/// An inner join without an equality, of one row with a table, as a scan that this row bounds.
pub(super) fn after_one_row(planner: &Planner<'_>, join: &Rel) -> Option<Rel> {
    let Rel::Join { left, right, kind: JoinKind::Inner, on } = join else { return None };
    let is_equality = |cond: &Expr| matches!(cond, Expr::Call { function, .. } if function.comparison == Some(Comparison::Eq));
    // `on` joins the conditions of the table, which may hide rows.
    let must_stay = |cond: &Expr| volatile(cond) || (planner.has_barriers && !is_leakproof(cond));
    if !planner.settings.nestloop || on.iter().any(|cond| is_equality(cond) || must_stay(cond)) {
        return None;
    }
    [(left, right), (right, left)].into_iter().find_map(|(row, table)| {
        let (scan @ Rel::Scan { .. }, conds) = scan_and_filter(table) else { return None };
        let (theirs, own) = (Columns::of(row), Columns::of(scan));
        let is_value = |expr: &Expr| theirs.touches(expr) && !own.touches(expr);
        let is_bounded = on.iter().any(|cond| tests_key(planner, cond, &own, &is_value));
        let is_one_row = || planner.decisions.decide(Topic::OneRow, || planner.rows(row) <= 1.0);
        (is_bounded && !conds.iter().any(volatile) && is_one_row()).then(|| Rel::Apply {
            input: row.clone(),
            inner: Box::new(filtered(scan.clone(), conds.iter().chain(on).cloned().collect())),
            kind: ApplyUse::Lateral { outer: false, on: None },
        })
    })
}

/// `id = 1 OR id IN (subquery)` with `= ANY (ARRAY(subquery))`, if an index may then serve each branch. Changes that one
/// of `conds`, and returns the new subquery. `others` are the remaining conditions on `input`.
pub(super) fn in_as_array(
    planner: &mut Planner<'_>,
    input: &Rel,
    (inner, kind): (&Rel, &ApplyUse),
    conds: &mut [Expr],
    others: &[Expr],
) -> Option<(Rel, ApplyUse)> {
    let ApplyUse::Any { out, test: Expr::Call { function, args, .. }, all: false } = kind else {
        return None;
    };
    let (Some(Comparison::Eq), [key, value]) = (function.comparison, &args[..]) else { return None };
    let (Rel::Scan { .. }, filter) = scan_and_filter(input) else { return None };
    let (own, theirs) = (Columns::of(input), Columns::of(inner));
    let Some(Type::Array(element)) = value.ty().array_of() else { return None };
    // It runs before the first row is read, and in any case.
    let runs_first = inner.free_cols().is_empty()
        && !(varies(inner) || planner.acts(inner) || subquery_can_fail(inner, kind))
        && !inner.any(&|node| matches!(node, Rel::CteScan { .. }));
    let is_plain = is_alike(key.ty(), value.ty())
        && own.has_all(key)
        && theirs.has_all(value)
        && may_be_key(planner, key, &own)
        && planner.uses.get(out) == Some(&1)
        && !planner.read_through.contains(out)
        && !conds.iter().chain(others).chain(filter).any(volatile);
    if !runs_first || !is_plain {
        return None;
    }
    let is_result = |branch: &Expr| matches!(branch, Expr::Column(id, _) if id == out);
    let branches = conds.iter_mut().find_map(|cond| match cond {
        Expr::Or(branches) if branches.iter().any(is_result) => Some(branches),
        _ => None,
    })?;
    let is_value = |expr: &Expr| !own.touches(expr);
    let has_few_rows = || {
        let rows = planner.estimate_where(input, parts(others), &[]).rows;
        planner.rows(inner) <= (rows / ROWS_PER_ELEMENT).min(ELEMENTS_MAX)
    };
    if !branches.iter().all(|branch| is_result(branch) || tests_key(planner, branch, &own, &is_value))
        || !planner.decisions.decide(Topic::InAsArray, has_few_rows)
    {
        return None;
    }
    let (item, array) = (planner.new_col("key", value.ty()), planner.new_col("array", Type::Array(element)));
    let (left, function) = (Box::new(key.clone()), *function);
    let branch = branches.iter_mut().find(|branch| is_result(branch))?;
    *branch = Expr::AnyAll { left, function, array: Box::new(planner.col(array)), all: false };
    planner.uses.insert(array, 1);
    let items = Rel::Project { input: Box::new(inner.clone()), exprs: vec![(item, value.clone())] };
    Some((items, ApplyUse::Array(array, element)))
}

/// Whether a part of a condition applies an operator to a value and to something that may be the key of an index.
fn tests_key(planner: &Planner<'_>, cond: &Expr, own: &Columns, is_value: &dyn Fn(&Expr) -> bool) -> bool {
    let is_test = |key: &Expr, value: &Expr| is_value(value) && may_be_key(planner, key, own);
    match cond {
        Expr::And(parts) | Expr::Or(parts) => {
            with_stack(|| parts.iter().any(|part| tests_key(planner, part, own, is_value)))
        }
        Expr::Call { function, args, .. } if function.comparison != Some(Comparison::Ne) => {
            matches!(&args[..], [a, b] if is_test(a, b) || is_test(b, a))
        }
        Expr::AnyAll { left, array, all: false, .. } => is_test(left, array),
        Expr::In { left, list } => list.items.iter().any(|item| is_test(left, item)),
        _ => false,
    }
}

fn may_be_key(planner: &Planner<'_>, expr: &Expr, own: &Columns) -> bool {
    let is_computed = !matches!(strip(expr), Expr::Column(..));
    let is_indexed = |id: ColId| {
        let Some((table, column)) = planner.cols[id as usize].origin else { return false };
        planner.catalog.table_by_id(table).is_some_and(|table| {
            let mut keys = table.indexes.iter().flat_map(|index| &index.keys);
            // A view has no indexes, but its tables may.
            table.indexes.is_empty()
                || keys.any(|key| match key.what {
                    IndexKeyKind::Column(own) => own == column,
                    IndexKeyKind::Expression(..) => is_computed,
                })
        })
    };
    let is_ctid = sql_eval::builtin::tid::member_key(expr).is_some();
    expr_cols(expr).into_iter().any(|id| own.contains(id) && (is_ctid || is_indexed(id)))
}
