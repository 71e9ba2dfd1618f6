//! Conditions with an uncorrelated subquery that guard other conditions.
//!
//! PostgreSQL tests cheap conditions first, and the result of such a subquery costs nothing. So it never divides by zero in
//! `n <> (SELECT 0) AND 100 / n > 30`. Here the division would move below the subquery, and come first. There are two
//! ways to prevent that:
//!
//! | | when |
//! |---|---|
//! | the subquery runs first, and both conditions go to the scan | it has one result for all rows |
//! | the condition that can fail stays above the subquery | otherwise, as for NOT IN, if both test the same columns |

use datum::Type;
use sql_eval::Expr;

use super::Planner;
use super::failures::can_fail;
use super::rewrite::Columns;
use crate::logical::{ApplyUse, ColId, Rel, expr_cols, varies, volatile};

/// The conditions that read the result of a subquery, and may guard others.
pub(super) struct Guards {
    /// The columns of the rows that they test.
    tested: Vec<ColId>,
    /// The positions of the other conditions that ordinary values can make fail.
    guarded: Vec<usize>,
}

impl Guards {
    /// `conds` hold for the rows `own` of `input`, with the result of a subquery. `None` if it guards none of them.
    pub(super) fn of(
        planner: &Planner<'_>,
        (input, own): (&Rel, &Columns),
        (inner, kind): (&Rel, &ApplyUse),
        conds: &[Expr],
    ) -> Option<Guards> {
        let out = kind.result().filter(|_| !matches!(kind, ApplyUse::Lazy { .. } | ApplyUse::Array(..)))?;
        let reads_result = |cond: &Expr| expr_cols(cond).contains(&out);
        let guards: Vec<&Expr> = conds.iter().filter(|cond| reads_result(cond) && !volatile(cond)).collect();
        if guards.is_empty() || inner.free_cols().iter().any(|id| own.contains(*id)) {
            return None;
        }
        let is_guarded = |cond: &Expr| {
            !reads_result(cond) && !volatile(cond) && own.touches(cond) && refuses_rows_of(cond, input)
        };
        let guarded: Vec<usize> = (0..conds.len()).filter(|at| is_guarded(&conds[*at])).collect();
        if guarded.is_empty()
            || varies(inner)
            || planner.acts(inner)
            || kind.exprs().into_iter().any(volatile)
        {
            return None;
        }
        let read = guards.into_iter().chain(kind.exprs()).flat_map(expr_cols);
        Some(Guards { tested: read.filter(|id| own.contains(*id)).collect(), guarded })
    }

    /// Whether they decide about all rows at once. PostgreSQL then runs the subquery before it reads a row.
    pub(super) fn test_no_row(&self) -> bool {
        self.tested.is_empty()
    }

    /// Takes the guarded conditions that read only the tested columns. Others may join tables, or reject most rows early.
    pub(super) fn hold_back(&self, conds: &mut Vec<Expr>) -> Vec<Expr> {
        // A volatile condition would be evaluated for more rows.
        if conds.iter().any(volatile) {
            return Vec::new();
        }
        let mut held = Vec::new();
        for at in self.guarded.iter().rev() {
            if expr_cols(&conds[*at]).iter().all(|id| self.tested.contains(id)) {
                held.insert(0, conds.remove(*at));
            }
        }
        held
    }
}

/// Whether a condition, or a column of `input` that it reads, is computed in a way that refuses some values.
fn refuses_rows_of(cond: &Expr, input: &Rel) -> bool {
    let read = expr_cols(cond);
    refuses_values(cond)
        || input.any(&|node| match node {
            Rel::Project { exprs, .. } => {
                exprs.iter().any(|(id, expr)| read.contains(id) && refuses_values(expr))
            }
            _ => false,
        })
}

/// Whether it divides by a column, converts its text, or passes it to a function. Other operators seldom need a guard, and
/// their plans stay as they are.
fn refuses_values(expr: &Expr) -> bool {
    expr.any(&|part| {
        let is_such = match part {
            Expr::Call { function, .. } => matches!(function.operator, None | Some("/" | "%")),
            Expr::Cast { expr, .. } => expr.ty().is_textual() || expr.ty() == Type::Jsonb,
            _ => false,
        };
        is_such && part.has_columns() && can_fail(part)
    })
}
