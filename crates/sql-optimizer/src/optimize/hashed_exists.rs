//! An EXISTS over a WITH query becomes IN where it cannot be a join: below OR, or in the select list.
//!
//! ```text
//!   EXISTS (SELECT FROM tree WHERE tree.id = d.folder)    ──►    coalesce(d.folder IN (SELECT id FROM tree), false)
//! ```
//! A WITH query has no index, so each run of EXISTS would read its rows. IN reads them once, into a hash table.
//! The same holds for a system table without keys: pg_dump looks into `pg_cast` for each function.

use catalog::system_tables::TableKeys;
use datum::Type;
use sql_eval::Expr;
use sql_eval::function::Comparison;

use super::Planner;
use super::cardinality::parts;
use super::decisions::Topic;
use super::failures::{can_fail, tree_can_fail};
use super::rewrite::Columns;
use super::subquery::decorrelated;
use crate::logical::{ApplyUse, ColId, LazyUse, Rel, varies};

/// Fewer runs gain little, and each may end at an early row.
const RUNS_MIN: f64 = 16.0;

/// `input` with the result of the subquery `inner`. Only the rows that satisfy `conds` need it.
pub(super) fn as_in(
    planner: &mut Planner<'_>,
    input: &Rel,
    inner: &Rel,
    kind: &ApplyUse,
    conds: &[Expr],
) -> Option<Rel> {
    let (out, when): (ColId, Option<Expr>) = match kind {
        ApplyUse::Exists(out) => (*out, None),
        ApplyUse::Lazy { out, what: LazyUse::Exists, when } => (*out, Some(when.clone())),
        _ => return None,
    };
    let is_read_whole = |node: &Rel| match node {
        Rel::Virtual { table, .. } => TableKeys::of(table.id).is_none(),
        other => matches!(other, Rel::CteScan { .. }),
    };
    let runs_often = || planner.estimate_where(input, parts(conds), &[]).rows >= RUNS_MIN;
    if !inner.any(&is_read_whole)
        || inner.any(&|node| matches!(node, Rel::Scan { .. } | Rel::Join { .. }))
        || varies(inner)
        || planner.acts(inner)
        || !planner.decisions.decide(Topic::HashedExists, runs_often)
    {
        return None;
    }
    let outer = Columns::of(input);
    let (source, mut equations) = decorrelated(inner.clone(), &outer, true)?;
    if equations.is_empty() || tree_can_fail(&source) || equations.iter().any(can_fail) {
        return None;
    }
    let own = Columns::of(&source);
    let mut keys: Vec<(ColId, Expr)> = Vec::new();
    for equation in &mut equations {
        let Expr::Call { function, args, .. } = equation else { return None };
        let (Some(Comparison::Eq), [a, b]) = (function.comparison, &mut args[..]) else { return None };
        let (key, value) = if own.touches(a) { (a, b) } else { (b, a) };
        if !own.has_all(key) || own.touches(value) {
            return None;
        }
        let id = planner.new_col("key", key.ty());
        keys.push((id, std::mem::replace(key, planner.col(id))));
    }
    let test = if equations.len() == 1 { equations.remove(0) } else { Expr::And(equations) };
    let is_in = planner.new_col("exists", Type::Bool);
    let mut exprs: Vec<(ColId, Expr)> = input.cols().into_iter().map(|id| (id, planner.col(id))).collect();
    exprs.push((out, Expr::Coalesce(vec![planner.col(is_in), Expr::bool(false)], Type::Bool)));
    let tested = Rel::Apply {
        input: Box::new(input.clone()),
        inner: Box::new(Rel::Project { input: Box::new(source), exprs: keys }),
        kind: when.into_iter().fold(ApplyUse::Any { out: is_in, test, all: false }, ApplyUse::only_where),
    };
    Some(Rel::Project { input: Box::new(tested), exprs })
}
