//! Sorts and groups of `bpchar` values without a declared length. Their trailing blanks do not count.
//!
//! The values of one `character(n)` column all have one length, so they can be compared as they are. A UNION or CASE
//! of two lengths has no length, and may hold both `'a'` and `'a '`. Such a key is cast to `text`, which trims it.
//! The operators for DISTINCT and set operations trim their keys themselves.

use datum::Type;
use sql_eval::aggregate::AggregateCall;
use sql_eval::{Expr, function};
use sql_parser::stack::with_stack;

use super::Planner;
use super::sargs::implicit;
use crate::logical::{ColId, Rel};

/// Rewrites all keys of a tree.
pub(super) fn trim_keys(planner: &mut Planner<'_>, rel: &mut Rel) {
    with_stack(|| rel.inputs_mut().into_iter().for_each(|input| trim_keys(planner, input)));
    let keys: Vec<&mut Expr> = match rel {
        Rel::Sort { keys, .. } | Rel::Limit { with_ties: Some(keys), .. } => {
            keys.iter_mut().map(|key| &mut key.expr).collect()
        }
        Rel::DistinctOn { on, .. } => on.iter_mut().collect(),
        Rel::Window { partition, order, .. } => {
            partition.iter_mut().chain(order.iter_mut().map(|key| &mut key.expr)).collect()
        }
        Rel::Aggregate { .. } => return trim_groups(planner, rel),
        _ => return,
    };
    for key in keys.into_iter().filter(|key| has_any_length(planner, key)) {
        *key = implicit(key, Type::Text);
    }
}

/// Whether equal values of the expression can differ in their trailing blanks.
pub(super) fn has_any_length(planner: &Planner<'_>, expr: &Expr) -> bool {
    match expr {
        Expr::Column(id, _) => planner.cols[*id as usize].ty.has_any_padding(),
        Expr::Cast { to, .. } => to.has_any_padding(),
        _ => expr.ty() == Type::Bpchar,
    }
}

/// Groups by the trimmed keys. A group shows the least of its values, with that value's blanks.
fn trim_groups(planner: &mut Planner<'_>, rel: &mut Rel) {
    let output = rel.cols();
    let Rel::Aggregate { group, aggs, .. } = rel else { return };
    let mut shown: Vec<(ColId, Expr)> = Vec::new();
    for (id, key) in group {
        let min = has_any_length(planner, key).then(|| function::aggregate("min", &[Type::Bpchar]));
        let Some(function) = min.flatten() else { continue };
        let (trimmed, least) = (planner.new_col("key", Type::Text), planner.new_col("min", Type::Bpchar));
        let (args, ty) = (vec![key.clone()], Type::Bpchar);
        aggs.push((
            least,
            AggregateCall { function, args, distinct: false, filter: None, order_by: Vec::new(), ty },
        ));
        // A grouping set without the key shows NULL.
        let is_in_set = Expr::Not(Box::new(Expr::is_null_value(planner.col(trimmed))));
        shown.push((*id, Expr::Case { whens: vec![(is_in_set, planner.col(least))], otherwise: None, ty }));
        (*id, *key) = (trimmed, implicit(key, Type::Text));
    }
    if !shown.is_empty() {
        let column =
            |id| shown.iter().find(|(own, _)| *own == id).cloned().unwrap_or_else(|| (id, planner.col(id)));
        *rel = Rel::Project { input: Box::new(rel.take()), exprs: output.into_iter().map(column).collect() };
    }
}
