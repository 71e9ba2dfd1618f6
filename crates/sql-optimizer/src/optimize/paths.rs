//! Conditions on values of ltree: the bounds that they put on a B-tree, and the rows that they are assumed to keep.

use datum::extensions::{LTREE, ltree};
use sql_eval::Expr;
use sql_eval::extensions::ltree::bounds;
use sql_eval::inverted::{TermClass, TermOperator};

use super::access::ScanRequest;
use super::sargs::Test;
use crate::plan::KeyBound;

/// The ancestors of a path. The paths of a tree have just as many descendants on average.
const RELATIVES: f64 = 5.0;
/// The most that they are of all rows.
const RELATIVES_PART_MAX: f64 = 0.005;
/// Selectivity of the descendants of a given path.
const SUBTREE: f64 = 0.001;
/// Selectivity of an lquery or an ltxtquery.
const PATTERN: f64 = 0.01;

/// The column that a condition bounds, its tests, and whether they are exact. Comparisons need nothing of this.
pub(super) fn tests(wanted: &ScanRequest<'_>, cond: &Expr) -> Option<(usize, Vec<Test>, bool)> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let [a, b] = &args[..] else { return None };
    if !LTREE.has(function.oid) {
        return None;
    }
    let is_left = wanted.position(a).is_some();
    let (key, operand) = if is_left { (a, b) } else { (b, a) };
    let column = wanted.position(key).filter(|_| key.ty() == ltree::TYPE && wanted.is_known(operand))?;
    let is_path = operand.ty() == ltree::TYPE;
    // The elements of an array share one span, which may well be the whole index.
    let has_span = operand.ty().element().is_none() || matches!(operand, Expr::Const(..));
    let tests = match TermClass::Paths.operator(function, is_left)? {
        TermOperator::Contains if is_path => match bounds::ancestors(operand) {
            (keys, None) => vec![Test::Any(keys)],
            (keys, Some(deep)) => {
                let ends = [deep, operand.clone()].map(|value| KeyBound { inclusive: true, value });
                return Some((column, vec![Test::AnyOrBetween(keys, Box::new(ends))], false));
            }
        },
        TermOperator::ContainedIn | TermOperator::Like if has_span => {
            let (start, end) = bounds::span(operand)?;
            vec![
                Test::Lower(KeyBound { inclusive: true, value: start }),
                Test::Upper(KeyBound { inclusive: false, value: end }),
            ]
        }
        _ => return None,
    };
    Some((column, tests, is_path))
}

/// The selectivity of an operator of ltree that is no comparison. `equal` is that of an equality with an expression.
pub(super) fn selectivity(cond: &Expr, equal: impl Fn(&Expr) -> f64) -> Option<f64> {
    let Expr::Call { function, args, .. } = cond else { return None };
    let [a, b] = &args[..] else { return None };
    let (ancestor, descendant) = match TermClass::Paths.operator(function, true)? {
        TermOperator::Contains => (a, b),
        TermOperator::ContainedIn => (b, a),
        _ => return Some(PATTERN),
    };
    let relatives = (equal(ancestor).min(equal(descendant)) * RELATIVES).min(RELATIVES_PART_MAX);
    Some(if ancestor.has_columns() { relatives } else { SUBTREE })
}
