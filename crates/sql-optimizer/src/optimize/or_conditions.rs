//! Conditions that follow from an OR: those that all its branches share, and those on single tables.

use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::equalities::sides;
use super::lower_join::conjunction;
use super::subquery::may_fail;
use crate::logical::{conjuncts, is_leakproof, same_expr, split_and, volatile};

/// Cuts a condition into the parts of its ANDs. `(a AND b) OR (a AND c)` gives `a`, and `b OR c`.
pub(super) fn factor(cond: Expr, out: &mut Vec<Expr>) {
    let mut parts = Vec::new();
    conjuncts(cond, &mut parts);
    for part in parts {
        match part {
            Expr::Or(branches) if branches.len() > 1 && !branches.iter().any(volatile) => {
                take_common(branches, out);
            }
            other => out.push(other),
        }
    }
}

fn take_common(branches: Vec<Expr>, out: &mut Vec<Expr>) {
    let mut parts: Vec<Vec<Expr>> = branches.iter().map(parts_of).collect();
    let has = |parts: &[Expr], wanted: &Expr| parts.iter().any(|part| is_same(part, wanted));
    let common: Vec<Expr> =
        parts[0].iter().filter(|part| parts[1..].iter().all(|other| has(other, part))).cloned().collect();
    if common.is_empty() {
        return out.push(Expr::Or(branches));
    }
    // A part that can fail may have another guard in each branch. Then it must come after the OR.
    let is_unguarded = |wanted: &Expr| {
        let is_first = |own: &Vec<Expr>| {
            own.iter().take_while(|part| has(&common, part)).any(|part| is_same(part, wanted))
        };
        is_leakproof(wanted) || parts.iter().all(is_first)
    };
    let (before, after): (Vec<Expr>, Vec<Expr>) = common.iter().cloned().partition(is_unguarded);
    parts.iter_mut().for_each(|own| own.retain(|part| !has(&before, part)));
    // Without the shared parts the OR may move down to one table, where they would not guard it.
    let rest = match parts.iter().flatten().any(may_fail) {
        true => Some(branches),
        // If nothing is left of a branch, the shared parts say all.
        false => parts.into_iter().map(conjunction).collect::<Option<Vec<Expr>>>(),
    };
    for part in before.into_iter().chain(rest.map(Expr::Or)).chain(after) {
        if !has(out, &part) {
            out.push(part);
        }
    }
}

fn parts_of(branch: &Expr) -> Vec<Expr> {
    let mut parts = Vec::new();
    split_and(branch, &mut parts);
    parts
}

/// Whether two conditions are the same, or the same equation from both ends.
fn is_same(a: &Expr, b: &Expr) -> bool {
    same_expr(a, b)
        || match (sides(a).first(), sides(b).first()) {
            (Some((w, x)), Some((y, z))) => w.ty() == x.ty() && same_expr(w, z) && same_expr(x, y),
            _ => false,
        }
}

/// `(a.x = 1 AND b.y = 2) OR (a.x = 3 AND b.y = 4)` implies `a.x = 1 OR a.x = 3`.
pub(super) fn own_branches(cond: &Expr, is_own: &dyn Fn(&Expr) -> bool) -> Option<Expr> {
    let Expr::Or(branches) = cond else { return None };
    let own_part = |part: Expr| match is_own(&part) && is_leakproof(&part) {
        true => Some(part),
        // Another part may be what keeps one from failing.
        false => with_stack(|| own_branches(&part, is_own)),
    };
    let own_parts = |branch: &Expr| conjunction(parts_of(branch).into_iter().filter_map(own_part).collect());
    branches.iter().map(own_parts).collect::<Option<_>>().map(Expr::Or)
}
