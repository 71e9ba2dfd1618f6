//! Whether two calls or two subqueries compute the same, although each has its own column ids.

use std::mem::discriminant;

use base::map::HashSet;
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_parser::stack::with_stack;

use super::{ApplyUse, ColId, LazyUse, Rel, SameColumn, same_expr_with};
use crate::plan::{SortKey, WindowCall, WindowFunctionKind};

/// Whether two subqueries in expressions give the same value. `same_outer` compares the columns that they do not produce.
pub fn same_subquery(a: (&Rel, &ApplyUse), b: (&Rel, &ApplyUse), same_outer: SameColumn<'_>) -> bool {
    let mut comparison = Comparison { same_outer, pairs: HashSet::default() };
    alike_uses(a.1, b.1) && comparison.trees(a.0, b.0) && comparison.exprs(a.1.exprs(), b.1.exprs())
}

/// Whether two calls of aggregates are the same.
pub fn same_aggregate(a: &AggregateCall, b: &AggregateCall, same_column: SameColumn<'_>) -> bool {
    alike_aggregates(a, b) && a.exprs().zip(b.exprs()).all(|(x, y)| same_expr_with(x, y, same_column))
}

/// Whether two calls over one window are the same.
pub fn same_window_call(a: &WindowCall, b: &WindowCall) -> bool {
    fn exprs(call: &WindowCall) -> impl Iterator<Item = &Expr> {
        call.args.iter().chain(&call.filter).chain(call.frame.start.offset()).chain(call.frame.end.offset())
    }
    alike_window_calls(a, b) && exprs(a).zip(exprs(b)).all(|(x, y)| super::same_expr(x, y))
}

struct Comparison<'f> {
    same_outer: SameColumn<'f>,
    /// The columns of both trees that have been found to correspond.
    pairs: HashSet<(ColId, ColId)>,
}

impl Comparison<'_> {
    /// Inputs come first: a node reads their columns, and so does the subquery of an Apply.
    fn trees(&mut self, a: &Rel, b: &Rel) -> bool {
        let (inputs, others) = (a.inputs(), b.inputs());
        let is_same = alike_nodes(a, b)
            && inputs.len() == others.len()
            && inputs.into_iter().zip(others).all(|(x, y)| with_stack(|| self.trees(x, y)))
            && self.exprs(a.exprs(), b.exprs())
            && a.cols().len() == b.cols().len();
        if is_same {
            self.pairs.extend(a.cols().into_iter().zip(b.cols()));
        }
        is_same
    }

    fn exprs(&self, a: Vec<&Expr>, b: Vec<&Expr>) -> bool {
        let same_column = |i, j| self.pairs.contains(&(i, j)) || (self.same_outer)(i, j);
        pairwise(&a, &b, |x, y| same_expr_with(x, y, &same_column))
    }
}

fn pairwise<T>(a: &[T], b: &[T], same: impl Fn(&T, &T) -> bool) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(x, y)| same(x, y))
}

/// Whether two nodes differ at most in their inputs, expressions and columns. Writes, locks and recursions always differ.
fn alike_nodes(a: &Rel, b: &Rel) -> bool {
    match (a, b) {
        (Rel::Values { rows: x, .. }, Rel::Values { rows: y, .. }) => x.len() == y.len(),
        (Rel::Scan { table: x, .. }, Rel::Scan { table: y, .. })
        | (Rel::Virtual { table: x, .. }, Rel::Virtual { table: y, .. }) => x.id == y.id,
        (Rel::Functions { calls: x, .. }, Rel::Functions { calls: y, .. }) => {
            pairwise(x, y, |f, g| f.0 == g.0 && f.1.len() == g.1.len() && f.2 == g.2)
        }
        (Rel::ProjectSet { calls: x, .. }, Rel::ProjectSet { calls: y, .. }) => {
            pairwise(x, y, |f, g| f.1 == g.1 && f.2.len() == g.2.len())
        }
        (Rel::Limit { limit: x, with_ties: s, .. }, Rel::Limit { limit: y, with_ties: t, .. }) => {
            x.is_some() == y.is_some() && s.is_some() == t.is_some()
        }
        (Rel::Sort { keys: x, .. }, Rel::Sort { keys: y, .. }) => alike_keys(x, y),
        (
            Rel::Aggregate { sets: s, aggs: x, grouping: g, .. },
            Rel::Aggregate { sets: t, aggs: y, grouping: h, .. },
        ) => {
            s == t && pairwise(x, y, |f, g| alike_aggregates(&f.1, &g.1)) && pairwise(g, h, |p, q| p.1 == q.1)
        }
        (Rel::Window { order: s, calls: x, .. }, Rel::Window { order: t, calls: y, .. }) => {
            alike_keys(s, t) && pairwise(x, y, |f, g| alike_window_calls(&f.1, &g.1))
        }
        (Rel::Join { kind: x, .. }, Rel::Join { kind: y, .. }) => x == y,
        (Rel::SetOp { kind: x, .. }, Rel::SetOp { kind: y, .. }) => x == y,
        (Rel::Apply { kind: x, .. }, Rel::Apply { kind: y, .. }) => alike_uses(x, y),
        (Rel::CteScan { index: x, .. }, Rel::CteScan { index: y, .. }) => x == y,
        (
            Rel::Filter { .. }
            | Rel::Barrier { .. }
            | Rel::Project { .. }
            | Rel::Distinct { .. }
            | Rel::DistinctOn { .. }
            | Rel::Append { .. },
            _,
        ) => discriminant(a) == discriminant(b),
        _ => false,
    }
}

fn alike_keys(a: &[SortKey], b: &[SortKey]) -> bool {
    pairwise(a, b, |x, y| (x.desc, x.nulls_first) == (y.desc, y.nulls_first))
}

fn alike_uses(a: &ApplyUse, b: &ApplyUse) -> bool {
    match (a, b) {
        (ApplyUse::Any { all: x, .. }, ApplyUse::Any { all: y, .. })
        | (ApplyUse::Lateral { outer: x, .. }, ApplyUse::Lateral { outer: y, .. }) => x == y,
        (ApplyUse::Lazy { what: x, .. }, ApplyUse::Lazy { what: y, .. }) => match (x, y) {
            (LazyUse::Any { all: x, .. }, LazyUse::Any { all: y, .. }) => x == y,
            _ => discriminant(x) == discriminant(y),
        },
        _ => discriminant(a) == discriminant(b),
    }
}

fn alike_aggregates(a: &AggregateCall, b: &AggregateCall) -> bool {
    std::ptr::eq(a.function, b.function)
        && (a.distinct, a.args.len(), a.filter.is_some()) == (b.distinct, b.args.len(), b.filter.is_some())
        && pairwise(&a.order_by, &b.order_by, |x, y| (x.1, x.2) == (y.1, y.2))
}

fn alike_window_calls(a: &WindowCall, b: &WindowCall) -> bool {
    let is_same_function = match (&a.function, &b.function) {
        (WindowFunctionKind::Window(x), WindowFunctionKind::Window(y)) => x == y,
        (WindowFunctionKind::Aggregate(x), WindowFunctionKind::Aggregate(y)) => alike_aggregates(x, y),
        _ => false,
    };
    let shape = |call: &WindowCall| {
        let frame = &call.frame;
        (call.args.len(), frame.unit, frame.exclude, discriminant(&frame.start), discriminant(&frame.end))
    };
    is_same_function && shape(a) == shape(b)
}
