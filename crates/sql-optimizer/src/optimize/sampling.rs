//! Selectivities of patterns and other conditions on one column, by trying them on the values of its statistics.
//!
//! The bounds of a histogram are an even sample of the values that are not common. EXPLAIN shows the result, so a
//! chosen pattern could spell out such a value. Therefore no condition is tried in a statement that has a row-level
//! policy or a `security_barrier` view.

use datum::Datum;
use datum::builtin::Builtin;
use sql_eval::function::Function;
use sql_eval::{EvalContext, Expr};

use super::{Planner, nodes};
use crate::logical::{ColId, expr_cols, same_expr};

/// The results of so many conditions are kept, if they have at most so many nodes: each is asked for several times.
const KEPT_MAX: usize = 64;
const KEPT_NODES_MAX: usize = 64;
/// Longer patterns are not tried.
const TEXT_BYTES_MAX: usize = 256;

impl Planner<'_> {
    /// `None` if the condition cannot be tried, or fails. `guess` is the selectivity without statistics.
    pub(super) fn sampled_selectivity(&self, cond: &Expr, guess: f64) -> Option<f64> {
        let is_rare_match = match cond {
            // `lower(email) = '…'` is a lookup, which must be quick to plan.
            Expr::Call { function, args, .. } => {
                function.operator == Some("=") && args.iter().any(|arg| arg.ty().is_textual())
            }
            Expr::In { .. } | Expr::AnyAll { .. } => false,
            _ => return None,
        };
        if is_rare_match || self.has_barriers || cond.any(&|part| !is_quick(part)) {
            return None;
        }
        let [id] = <[ColId; 1]>::try_from(expr_cols(cond)).ok()?;
        let is_kept = nodes(cond) <= KEPT_NODES_MAX;
        if is_kept && let Some((_, found)) = self.sampled.borrow().iter().find(|own| same_expr(&own.0, cond))
        {
            return *found;
        }
        let found = self.try_on_values(cond, id, guess);
        let mut sampled = self.sampled.borrow_mut();
        if is_kept && sampled.len() < KEPT_MAX {
            sampled.push((cond.clone(), found));
        }
        found
    }

    fn try_on_values(&self, cond: &Expr, id: ColId, guess: f64) -> Option<f64> {
        let ty = self.cols.get(id as usize)?.ty.ty;
        let column =
            self.column(id, ty).filter(|column| column.distribution().ty == ty && cond.is_immutable())?;
        let (test, context) = (cond.remap_columns(&|_| 0), EvalContext::none());
        let holds = |value: &Datum| test.eval_bool(std::slice::from_ref(value), &context).ok();
        let mut kept = 0.0;
        for (value, fraction) in &column.distribution().common {
            kept += if holds(value)? { *fraction } else { 0.0 };
        }
        let bounds = &column.distribution().bounds;
        let mut hits = 0.0;
        for value in bounds {
            hits += if holds(value)? { 1.0 } else { 0.0 };
        }
        let tried = bounds.len() as f64;
        let part = match hits {
            _ if bounds.is_empty() => guess,
            // The sample cannot tell how rare.
            0.0 => guess.min(0.5 / tried),
            _ => hits / tried,
        };
        Some(column.bounded(kept + part * column.others()))
    }
}

/// Whether a node of an expression takes little time and memory for any short value. Planning cannot be cancelled.
pub(super) fn is_quick(part: &Expr) -> bool {
    match part {
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => is_quick_function(function),
        Expr::Cast { to, .. } => to.typmod < 0,
        Expr::Const(Datum::Array(array), _) => array.items.iter().all(is_quick_value),
        Expr::Const(value, _) => is_quick_value(value),
        Expr::Column(..) | Expr::In { .. } | Expr::Coalesce(..) => true,
        _ => false,
    }
}

/// The values of a histogram are evenly spaced, so `%` is missing: it could give the same result for all.
fn is_quick_function(function: &Function) -> bool {
    const OPERATORS: &[&str] =
        &["~~", "!~~", "~~*", "!~~*", "~", "!~", "~*", "!~*", "^@", "+", "-", "*", "/"];
    const NAMES: &[&str] = &[
        "abs",
        "btrim",
        "date_part",
        "date_trunc",
        "extract",
        "left",
        "length",
        "lower",
        "right",
        "starts_with",
        "substr",
        "substring",
        "upper",
    ];
    function.comparison.is_some()
        || function.operator.is_some_and(|operator| OPERATORS.contains(&operator))
        || NAMES.contains(&function.name)
        || datum::extensions::LTREE.has(function.oid)
}

/// A regular expression with a back reference can take exponential time.
fn is_quick_value(value: &Datum) -> bool {
    if let Datum::Packed(Builtin::Lquery | Builtin::Ltxtquery, bytes) = value {
        return bytes.len() <= TEXT_BYTES_MAX;
    }
    value.as_str().is_none_or(|text| {
        let refers_back = text.as_bytes().windows(2).any(|pair| pair[0] == b'\\' && pair[1].is_ascii_digit());
        text.len() <= TEXT_BYTES_MAX && !refers_back
    })
}
