//! Distances between vectors in expressions: their two sides, and the conditions that bound them.

use datum::extensions::VECTOR;
use sql_eval::Expr;
use sql_eval::extensions::cube;
use sql_eval::function::{Comparison, Function};
use sql_parser::stack::with_stack;
use vector_codes::Metric;

use super::rewrite::Columns;
use crate::logical::{same_expr, strip};

/// A distance between a vector of the rows and one that is the same for all rows.
pub(super) struct Distance<'e> {
    function: &'static Function,
    pub(super) metric: Metric,
    pub(super) vector: &'e Expr,
    pub(super) query: &'e Expr,
}

impl<'e> Distance<'e> {
    /// `own` has the columns of the rows.
    pub(super) fn of(expr: &'e Expr, own: &Columns) -> Option<Distance<'e>> {
        let Expr::Call { function, args, .. } = strip(expr) else { return None };
        let metric = metric_of(function)?;
        let [a, b] = &args[..] else { return None };
        let (vector, query) = if own.touches(a) { (a, b) } else { (b, a) };
        (own.has_all(vector) && !own.touches(query)).then_some(Distance { function, metric, vector, query })
    }

    /// If a condition holds only up to some distance of the same kind from the same vector of the rows: its other vector.
    pub(super) fn bounded_by<'c>(&self, cond: &'c Expr, own: &Columns) -> Option<&'c Expr> {
        let Expr::Call { function, args, .. } = cond else { return None };
        let [a, b] = &args[..] else { return None };
        let (value, comparison, end) = match own.touches(a) {
            true => (a, function.comparison?, b),
            false => (b, function.comparison?.commuted(), a),
        };
        let (other, rises) = monotone_in(value, own)?;
        let is_upper_bound = match comparison {
            Comparison::Lt | Comparison::Le => rises,
            Comparison::Gt | Comparison::Ge => !rises,
            Comparison::Eq | Comparison::Ne => false,
        };
        let is_alike = std::ptr::eq(self.function, other.function) && same_expr(self.vector, other.vector);
        (is_upper_bound && is_alike && !own.touches(end)).then_some(other.query)
    }
}

/// Whether an expression has a distance that an index of vectors or of cubes can serve.
pub(super) fn has_distance(expr: &Expr) -> bool {
    let is_distance =
        |function: &Function| metric_of(function).is_some() || cube::metric_of(function).is_some();
    expr.any(&|part| matches!(part, Expr::Call { function, .. } if is_distance(function)))
}

fn metric_of(function: &Function) -> Option<Metric> {
    match function.operator.filter(|_| VECTOR.has(function.oid))? {
        "<->" => Some(Metric::L2),
        "<#>" => Some(Metric::InnerProduct),
        "<=>" => Some(Metric::Cosine),
        "<~>" => Some(Metric::Hamming),
        _ => None,
    }
}

/// The distance on which a value depends, and whether the value rises with it. The similarity `1 - distance` falls.
fn monotone_in<'e>(value: &'e Expr, own: &Columns) -> Option<(Distance<'e>, bool)> {
    if let Some(distance) = Distance::of(value, own) {
        return Some((distance, true));
    }
    let Expr::Call { function, args, .. } = strip(value) else { return None };
    let is_positive = |factor: &Expr| match factor {
        Expr::Const(number, _) => number.as_f64().filter(|number| number.is_normal()).map(|it| it > 0.0),
        _ => None,
    };
    let (inner, keeps_direction) = match (function.operator?, &args[..]) {
        ("-", [only]) => (only, false),
        ("+" | "-", [a, b]) if !own.touches(b) => (a, true),
        (sign @ ("+" | "-"), [a, b]) if !own.touches(a) => (b, sign == "+"),
        ("*" | "/", [a, b]) if own.touches(a) => (a, is_positive(b)?),
        ("*", [a, b]) => (b, is_positive(a)?),
        _ => return None,
    };
    let (distance, rises) = with_stack(|| monotone_in(inner, own))?;
    Some((distance, rises == keeps_direction))
}
