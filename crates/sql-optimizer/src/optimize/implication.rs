//! Whether a condition of a query implies the WHERE of a partial index.
//!
//! The proofs are about comparisons of one expression with constants. Both sides are in the form of
//! [`plain`](crate::logical::plain).

use datum::volatility::Volatility;
use datum::{Datum, Type};
use sql_eval::function::Comparison;
use sql_eval::{EvalContext, Expr};

use super::sargs::is_alike;
use crate::logical::same_expr;

/// Parts of an AND or an OR below so many levels are not looked at.
const LEVELS_MAX: u32 = 3;
/// Nor are those of a longer one.
const PARTS_MAX: usize = 100;

/// Whether `goal` is true for each row for which `cond` is. `false` if that is not known.
pub fn implies(cond: &Expr, goal: &Expr) -> bool {
    follows(cond, goal, LEVELS_MAX)
}

fn follows(cond: &Expr, goal: &Expr, levels: u32) -> bool {
    if same_expr(cond, goal) || by_values(cond, goal) || by_bound(cond, goal) || is_not_null(cond, goal) {
        return true;
    }
    let is_open = |parts: &[Expr]| levels > 0 && parts.len() <= PARTS_MAX;
    let (from, to) = (|part| follows(part, goal, levels - 1), |part| follows(cond, part, levels - 1));
    match (cond, goal) {
        (Expr::Or(parts), _) if is_open(parts) => parts.iter().all(from),
        (_, Expr::And(parts)) if is_open(parts) => parts.iter().all(to),
        (_, Expr::Or(parts)) if is_open(parts) => parts.iter().any(to),
        (Expr::And(parts), _) if is_open(parts) => parts.iter().any(from),
        _ => false,
    }
}

/// `subject comparison constant`, where the two types have one order.
fn compared(cond: &Expr) -> Option<(&Expr, Comparison, &Datum)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let (subject, comparison, value) = match &args[..] {
        [subject, value @ Expr::Const(..)] => (subject, function.comparison?, value),
        [value @ Expr::Const(..), subject] => (subject, function.comparison?.commuted(), value),
        _ => return None,
    };
    let Expr::Const(value, ty) = value else { return None };
    (has_one_order(subject.ty(), *ty) && !value.is_null()).then_some((subject, comparison, value))
}

/// Whether [`Datum::compare`] compares values of the two types as their operators do.
fn has_one_order(a: Type, b: Type) -> bool {
    is_alike(a, b) && a.innermost() != Type::Bpchar
}

/// The subject and the constants of `subject = constant`, of IN, or of `= ANY`.
fn listed(cond: &Expr) -> Option<(&Expr, Vec<&Datum>)> {
    fn constant(item: &Expr) -> Option<&Datum> {
        if let Expr::Const(value, _) = item { Some(value) } else { None }
    }
    match cond {
        Expr::In { left, list } if has_one_order(left.ty(), left.ty()) => {
            Some((left, list.items.iter().map(constant).collect::<Option<_>>()?))
        }
        Expr::AnyAll { left, function, array, all: false } if function.comparison == Some(Comparison::Eq) => {
            let array =
                constant(array)?.as_array().filter(|array| has_one_order(left.ty(), array.element))?;
            Some((left, array.items.iter().collect()))
        }
        _ => compared(cond)
            .filter(|found| found.1 == Comparison::Eq)
            .map(|(subject, _, value)| (subject, vec![value])),
    }
}

/// `state IN ('a', 'b')` implies `state <> 'c'`: the goal holds for each of the values.
fn by_values(cond: &Expr, goal: &Expr) -> bool {
    let Some((subject, values)) = listed(cond).filter(|found| found.1.len() <= PARTS_MAX) else {
        return false;
    };
    if goal.any(&|part| matches!(part, Expr::Param(..))) {
        return false;
    }
    let ty = subject.ty();
    let test = goal.transform(&mut |part| if same_expr(&part, subject) { Expr::Param(0, ty) } else { part });
    // Another function could tell equal values apart, as a cast to text does for 1.0 and 1.00.
    let is_other = |part: &Expr| match part {
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => {
            function.comparison.is_none() || function.volatility != Volatility::Immutable
        }
        Expr::Const(..) | Expr::Param(..) | Expr::In { .. } => false,
        other => !matches!(other, Expr::And(_) | Expr::Or(_) | Expr::Not(_) | Expr::IsNull(_)),
    };
    let holds = |value: &Datum| {
        let none = EvalContext::none();
        // A value that the subject cannot have selects no row.
        sql_eval::key_bound::equal(value.clone(), ty, &none.settings().timezone).is_none_or(|value| {
            matches!(test.eval(&[], &EvalContext { params: &[value], ..none }), Ok(Datum::Bool(true)))
        })
    };
    !test.any(&is_other) && values.into_iter().all(holds)
}

/// `n > 10` implies `n >= 5` and `n <> 0`.
fn by_bound(cond: &Expr, goal: &Expr) -> bool {
    use Comparison::{Ge, Gt, Le, Lt, Ne};
    let (Some((subject, known, at)), Some((other, wanted, limit))) = (compared(cond), compared(goal)) else {
        return false;
    };
    if !same_expr(subject, other) {
        return false;
    }
    let order = match (at.as_i64(), limit.as_i64()) {
        (Some(at), Some(limit)) => at.cmp(&limit),
        _ => at.compare(limit),
    };
    match (known, wanted) {
        (Gt, Gt | Ge | Ne) | (Ge, Ge) => order.is_ge(),
        (Ge, Gt | Ne) => order.is_gt(),
        (Lt, Lt | Le | Ne) | (Le, Le) => order.is_le(),
        (Le, Lt | Ne) => order.is_lt(),
        _ => false,
    }
}

/// `x IS NOT NULL` follows from any comparison of x.
fn is_not_null(cond: &Expr, goal: &Expr) -> bool {
    let Expr::Not(inner) = goal else { return false };
    let Expr::IsNull(known) = &**inner else { return false };
    match cond {
        // A row with a NULL field can equal another one.
        _ if known.ty().is_row() => false,
        Expr::Call { function, args, .. } => {
            function.comparison.is_some() && args.iter().any(|arg| same_expr(arg, known))
        }
        Expr::In { left, .. } | Expr::AnyAll { left, all: false, .. } => same_expr(left, known),
        _ => false,
    }
}
