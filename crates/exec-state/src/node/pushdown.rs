//! Splits expressions for pushdown. Parameters, registers and stable parts without columns become constants. Immutable
//! parts run at the leaseholder, the others at the gateway.

use std::sync::Arc;

use datum::volatility::Volatility;
use datum::{Datum, Result, Type};
use sql_eval::expr::InList;
use sql_eval::function::{Comparison, Function};
use sql_eval::{EvalContext, Expr};

base::threshold! {
    /// `= ANY` of this many values uses a set. For fewer, a linear search is as fast.
    SET_MIN: usize = 9, Count "pushdown.set_values", drawn 1..=4;
}

/// Replaces parameters, registers and stable parts of an expression by their values.
pub fn fold(expr: &Expr, eval: &EvalContext<'_>) -> Result<Expr> {
    // A correlated subquery would make its sets again for each outer row. But an array in a register is new each time.
    let is_outer_array =
        |part: &Expr| matches!(part, Expr::AnyAll { array, .. } if matches!(**array, Expr::Register(..)));
    let makes_sets = eval.registers.is_empty() || expr.any(&is_outer_array);
    let expr = expr.substitute(eval.params, eval.registers);
    let expr = if expr.is_immutable() { expr } else { fold_beside_effects(&expr, eval)? };
    if !makes_sets || !expr.any(&|part| matches!(part, Expr::AnyAll { .. })) {
        return Ok(expr);
    }
    Ok(expr.transform(&mut |part| match &part {
        Expr::AnyAll { left, function, array, all: false }
            if let Expr::Const(Datum::Array(array), _) = &**array =>
        {
            member_of(left, function, array.items.iter(), array.element).unwrap_or(part)
        }
        _ => part,
    }))
}

/// `left function ANY (values)` as a test of a set. `None` unless it is an equality, and there are many values.
fn member_of<'d>(
    left: &Expr,
    function: &Function,
    values: impl ExactSizeIterator<Item = &'d Datum>,
    ty: Type,
) -> Option<Expr> {
    let is_int = |ty| matches!(ty, Type::Int2 | Type::Int4 | Type::Int8);
    let is_alike = (left.ty() == ty && !ty.innermost().is_row()) || (is_int(left.ty()) && is_int(ty));
    if function.comparison != Some(Comparison::Eq) || !is_alike || values.len() < SET_MIN.get() {
        return None;
    }
    let list = InList::new(values.map(|value| Expr::Const(value.clone(), ty)).collect());
    Some(Expr::In { left: Box::new(left.clone()), list: Arc::new(list) })
}

/// [`fold_stable`], except for the parts of an AND that have an effect: set_config changes what current_setting returns.
fn fold_beside_effects(expr: &Expr, eval: &EvalContext<'_>) -> Result<Expr> {
    match expr {
        _ if !sql::effects::has_effect(expr) => fold_stable(expr, eval),
        Expr::And(parts) => {
            parts.iter().map(|part| fold_beside_effects(part, eval)).collect::<Result<_>>().map(Expr::And)
        }
        _ => Ok(expr.clone()),
    }
}

fn fold_stable(expr: &Expr, eval: &EvalContext<'_>) -> Result<Expr> {
    if matches!(expr, Expr::Const(..)) {
        return Ok(expr.clone());
    }
    if !expr.has_columns() && expr.volatility() != Volatility::Volatile && !expr.calls_routine() {
        let ty = expr.ty();
        // Keep a part that fails: it may never be evaluated.
        return Ok(match expr.eval(&[], eval) {
            Ok(value) => Expr::Const(value, ty),
            Err(_) => expr.clone(),
        });
    }
    let mut failed = None;
    let folded = expr.map_children(&mut |child| match fold_stable(child, eval) {
        Ok(child) => child,
        Err(error) => {
            failed.get_or_insert(error);
            child.clone()
        }
    });
    match failed {
        Some(error) => Err(error),
        None => Ok(folded),
    }
}

/// The two parts of a filter.
#[derive(Default)]
pub struct Split {
    /// The part that can run at a leaseholder, over columns for which `available` is true.
    pub pushed: Option<Expr>,
    /// The rest.
    pub kept: Option<Expr>,
}

/// Splits a filter (after `fold`) into the part that can be pushed down and the rest.
pub fn split(filter: Expr, available: impl Fn(u32) -> bool) -> Split {
    let pushable =
        |expr: &Expr| expr.is_immutable() && expr.columns().iter().all(|column| available(*column));
    if pushable(&filter) {
        return Split { pushed: Some(filter), kept: None };
    }
    let Expr::And(parts) = filter else { return Split { pushed: None, kept: Some(filter) } };
    let (mut pushed, mut kept) = (Vec::new(), Vec::new());
    for part in parts {
        // A kept part may be the guard of a later one, or hide rows from it.
        let is_pushed = pushable(&part) && (kept.is_empty() || sql::is_leakproof(&part));
        if is_pushed { &mut pushed } else { &mut kept }.push(part);
    }
    Split { pushed: conjunction(pushed), kept: conjunction(kept) }
}

fn conjunction(mut parts: Vec<Expr>) -> Option<Expr> {
    match parts.len() {
        0 => None,
        1 => parts.pop(),
        _ => Some(Expr::And(parts)),
    }
}
