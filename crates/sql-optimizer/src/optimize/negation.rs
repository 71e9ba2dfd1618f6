//! Moves NOT down to the comparisons: `NOT (a < 5 OR a > 10)` becomes `a >= 5 AND a <= 10`.
//!
//! The laws hold for NULL too, and the parts are evaluated in the same order and up to the same one.

use datum::Type;
use sql_eval::Expr;
use sql_eval::function::Function;
use sql_parser::stack::with_stack;

use crate::logical::Rel;

/// Rewrites the conditions of a tree.
pub(super) fn in_conditions(rel: &mut Rel) {
    if let Rel::Filter { conds, .. } | Rel::Join { on: conds, .. } = rel {
        conds.iter_mut().for_each(move_down);
    }
    with_stack(|| rel.inputs_mut().into_iter().for_each(in_conditions));
}

/// Rewrites one condition.
pub(super) fn move_down(cond: &mut Expr) {
    match cond {
        Expr::And(parts) | Expr::Or(parts) => with_stack(|| parts.iter_mut().for_each(move_down)),
        Expr::Not(inner) => *cond = negated(inner),
        _ => {}
    }
}

fn negated(cond: &Expr) -> Expr {
    with_stack(|| match cond {
        Expr::And(parts) => Expr::Or(parts.iter().map(negated).collect()),
        Expr::Or(parts) => Expr::And(parts.iter().map(negated).collect()),
        Expr::Not(inner) => {
            let mut plain = (**inner).clone();
            move_down(&mut plain);
            plain
        }
        // Other rules know `x = true` as it is.
        Expr::Call { function, args, ty }
            if args.iter().all(|arg| arg.ty() != Type::Bool)
                && let Some(function) = opposite(function) =>
        {
            Expr::Call { function, args: args.clone(), ty: *ty }
        }
        other => Expr::Not(Box::new(other.clone())),
    })
}

fn opposite(function: &'static Function) -> Option<&'static Function> {
    let is_plain = |own: &Function| own.comparison.is_some_and(|it| own.operator == Some(it.symbol()));
    function.negated().filter(|other| is_plain(function) && is_plain(other))
}
