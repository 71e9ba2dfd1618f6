//! `a.id = b.id AND a.id = 5` implies `b.id = 5`. That can bound a scan of `b`, also below a GROUP BY or a UNION.

use datum::Type;
use sql_eval::Expr;
use sql_eval::function::{self, Comparison};

use super::sargs::{Cast, fit, is_alike};
use crate::logical::{ColId, expr_cols, strip, volatile};

/// The conditions that follow from the equations between columns in `on`, and from the conditions `known`.
/// `is_input` tells the columns of the join from outer ones.
pub(super) fn implied(on: &[Expr], known: &[Expr], is_input: &dyn Fn(ColId) -> bool) -> Vec<Expr> {
    let column = |expr: &Expr| match strip(expr) {
        Expr::Column(id, _) if is_input(*id) => Some(*id),
        _ => None,
    };
    let is_value =
        |expr: &Expr| !expr_cols(expr).into_iter().any(is_input) && !volatile(expr) && !expr.calls_routine();
    let mut fixed: Vec<(ColId, &Expr)> = Vec::new();
    for (own, value) in known.iter().flat_map(sides).filter(|(_, value)| is_value(value)) {
        fixed.extend(
            column(own).filter(|id| fixed.iter().all(|(known, _)| known != id)).map(|id| (id, value)),
        );
    }
    let (mut implied, mut next) = (Vec::new(), 0);
    while let Some((id, value)) = fixed.get(next).copied() {
        next += 1;
        for (own, other) in on.iter().flat_map(sides).filter(|(own, _)| column(own) == Some(id)) {
            let (Some(to), Some(cond)) = (column(other), equation(own, other, value)) else { continue };
            if fixed.iter().all(|(known, _)| *known != to) {
                fixed.push((to, value));
                implied.push(cond);
            }
        }
    }
    implied
}

/// The two sides of an equation, in both orders.
pub(super) fn sides(cond: &Expr) -> Vec<(&Expr, &Expr)> {
    match cond {
        Expr::Call { function, args, .. } if function.comparison == Some(Comparison::Eq) => match &args[..] {
            [a, b] => vec![(a, b), (b, a)],
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// `other = value`, if that follows from `own = other` and `own = value`. Between dates and timestamps it may not.
pub(super) fn equation(own: &Expr, other: &Expr, value: &Expr) -> Option<Expr> {
    if !is_alike(own.ty(), other.ty()) || !is_alike(own.ty(), value.ty()) {
        return None;
    }
    let function = match fit(other.ty(), value.ty()) {
        Some(Cast::None) => function::comparison(Comparison::Eq, other.ty())?,
        _ => function::operator("=", Some(other.ty()), value.ty())?.function,
    };
    Some(Expr::Call { function, args: vec![other.clone(), value.clone()], ty: Type::Bool })
}
