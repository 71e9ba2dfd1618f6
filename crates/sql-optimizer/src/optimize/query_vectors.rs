//! Computes the vectors that a query searches for before it reads its table, so that a vector index can be used.
//! It treats cubes alike, for the search of the [nearest](super::nearest) rows.
//!
//! ```text
//!   ORDER BY v <-> (SELECT v FROM t WHERE name = 'x') LIMIT 5
//!   FROM t, (SELECT $1::vector AS v) q ORDER BY t.v <-> q.v LIMIT 5
//! ```
//! As in PostgreSQL with such an index, the subquery then runs even if the table has no rows.
//!
//! A subquery that runs before its table in any case moves along, as in `team = ANY (ARRAY(SELECT …))`. The search can
//! then test that condition on its candidates, also below a join or in a policy.

use datum::Type;
use datum::builtin::Builtin;
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::distances::has_distance;
use super::pull_up::read_through;
use super::rewrite::Columns;
use super::{Planner, filtered};
use crate::logical::{ApplyUse, ColId, Rel, same_subquery, varies};
use crate::plan::JoinKind;

/// The input of a LIMIT, as a LATERAL subquery after one row with such vectors. `None` if it computes none.
pub(super) fn computed_first(planner: &Planner<'_>, input: &Rel) -> Option<Rel> {
    if !input.any(&|node| node.exprs().into_iter().any(has_distance)) || varies(input) || planner.acts(input)
    {
        return None;
    }
    let (mut first, mut rest) = (Rel::unit(), input.clone());
    move_vectors(planner, &mut rest, &mut first, Above::default());
    share_equal_subqueries(&first, &mut rest);
    let kind = ApplyUse::Lateral { outer: false, on: None };
    (!first.cols().is_empty()).then(|| Rel::Apply { input: Box::new(first), inner: Box::new(rest), kind })
}

/// What lies between a node and the LIMIT.
#[derive(Clone, Copy, Default)]
struct Above {
    has_order: bool,
    /// It may keep a vector from being computed, and so hide the error of that.
    has_barrier: bool,
}

/// Moves what computes vectors from `rel` into `first`, where an order above may read them.
fn move_vectors(planner: &Planner<'_>, rel: &mut Rel, first: &mut Rel, mut above: Above) {
    above.has_order |= matches!(rel, Rel::Sort { .. } | Rel::Window { .. });
    if above.has_order {
        let mut without_one = |rel: &mut Rel| match without_first_subquery(rel, first) {
            None if !above.has_barrier => without_vector(planner, rel, first),
            rest => rest,
        };
        while let Some(rest) = without_one(rel) {
            *rel = rest;
        }
    }
    above.has_barrier |= matches!(rel, Rel::Barrier { .. });
    let inputs = match rel {
        Rel::Join { kind: JoinKind::Inner, .. } => 2,
        Rel::Join { kind: JoinKind::Left | JoinKind::Semi | JoinKind::Anti, .. }
        | Rel::Sort { .. }
        | Rel::Window { .. }
        | Rel::Project { .. }
        | Rel::Filter { .. }
        | Rel::Barrier { .. }
        | Rel::Apply { .. } => 1,
        _ => 0,
    };
    for input in rel.inputs_mut().into_iter().take(inputs) {
        with_stack(|| move_vectors(planner, input, first, above));
    }
    // They are outer columns now.
    if let Rel::Project { exprs, .. } = rel {
        let moved = first.cols();
        exprs.retain(|(id, _)| !moved.contains(id));
    }
}

/// If this node runs one subquery and then the rest, it moves the subquery into `first`, and returns the rest.
fn without_first_subquery(rel: &mut Rel, first: &mut Rel) -> Option<Rel> {
    let Rel::Apply { input, inner, kind: ApplyUse::Lateral { outer: false, on: None } } = rel else {
        return None;
    };
    let Rel::Apply { input: row, kind, .. } = &mut **input else { return None };
    if kind.result().is_none() || !only_row(row)?.is_empty() {
        return None;
    }
    **row = first.take();
    *first = input.take();
    Some(inner.take())
}

/// If this node adds the same vector to each row, it moves that into `first`, and returns what is left of the node.
fn without_vector(planner: &Planner<'_>, rel: &mut Rel, first: &mut Rel) -> Option<Rel> {
    let is_vector = |id: ColId| {
        let ty = planner.col(id).ty();
        matches!(
            ty,
            Type::Builtin(Builtin::Vector | Builtin::Halfvec | Builtin::Bit | Builtin::Cube | Builtin::Earth)
        )
    };
    match rel {
        Rel::Apply { input, inner, kind: ApplyUse::Scalar(out) } if is_vector(*out) => {
            let own = Columns::of(input);
            if inner.free_cols().into_iter().any(|id| own.contains(id)) {
                return None;
            }
            let (inner, kind) = (Box::new(inner.take()), ApplyUse::Scalar(*out));
            *first = Rel::Apply { input: Box::new(first.take()), inner, kind };
            Some(input.take())
        }
        Rel::Join { left, right, kind: JoinKind::Inner, on } => {
            let with_vector = |side: &Rel| only_row(side).filter(|row| row.iter().any(|it| is_vector(it.0)));
            let (row, other) = match with_vector(right) {
                Some(row) => (row, left),
                None => (with_vector(left)?, right),
            };
            let earlier = first.cols().into_iter().map(|id| (id, planner.col(id)));
            let exprs = earlier.chain(row).collect();
            *first = Rel::Project { input: Box::new(first.take()), exprs };
            Some(filtered(other.take(), std::mem::take(on)))
        }
        _ => None,
    }
}

/// Lets `rest` read only one of the equal subqueries in `first`, so that a window and an order can have the same key.
fn share_equal_subqueries(first: &Rel, rest: &mut Rel) {
    let mut subqueries: Vec<(&Rel, &ApplyUse)> = Vec::new();
    for node in std::iter::successors(Some(first), |node| node.inputs().first().copied()) {
        if let Rel::Apply { inner, kind, .. } = node {
            subqueries.push((&**inner, kind));
        }
    }
    while let Some(own) = subqueries.pop() {
        let equal = subqueries.iter().copied().find(|other| same_subquery(own, *other, &|a, b| a == b));
        if let Some((from, to)) = own.1.result().zip(equal.and_then(|(_, kind)| kind.result())) {
            rest.map_exprs(&mut |expr| expr.remap_columns(&|id| if id == from { to } else { id }));
        }
    }
}

/// The columns of a tree that is one row of expressions.
fn only_row(rel: &Rel) -> Option<Vec<(ColId, Expr)>> {
    match rel {
        Rel::Values { cols, rows } if rows.len() == 1 => {
            Some(cols.iter().copied().zip(rows[0].iter().cloned()).collect())
        }
        Rel::Project { input, exprs } => {
            let below = with_stack(|| only_row(input))?;
            let values = read_through(exprs.iter().map(|(_, value)| value), &below)?;
            Some(exprs.iter().map(|(id, _)| *id).zip(values).collect())
        }
        _ => None,
    }
}
