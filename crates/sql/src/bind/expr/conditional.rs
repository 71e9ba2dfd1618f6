//! COALESCE, NULLIF, GREATEST and LEAST.

use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::{Datum, Error, Result};
use sql_eval::Expr;
use sql_eval::operand::Operand;

use crate::bind::conditional_subqueries::only_where;
use crate::bind::{Binder, padding};
use crate::parse::ast::{self, OpName, Pos};

impl Binder<'_> {
    pub(super) fn coalesce(&mut self, items: &[ast::Expr], pos: Pos) -> Result<Expr> {
        let sets = self.level().sets.len();
        let mut bound: Vec<Expr> = Vec::with_capacity(items.len());
        for item in items {
            let known = self.level().pending.len();
            let value = self.expr(item)?;
            // Its subqueries run only if all values before it are NULL.
            if self.level().pending.len() > known && !bound.is_empty() {
                let is_found = |value: &Expr| Expr::Not(Box::new(Expr::is_null_value(value.clone())));
                let found: Vec<Expr> = bound.iter().map(is_found).collect();
                only_where(&mut self.level().pending[known..], &found, Vec::new());
            }
            bound.push(value);
        }
        let (items, ty) = self.with_common_type(bound, items, "COALESCE")?;
        self.no_new_sets(sets, "COALESCE", pos)?;
        Ok(Expr::Coalesce(items, ty))
    }

    /// GREATEST and LEAST.
    pub(super) fn min_max(&mut self, greatest: bool, items: &[ast::Expr], pos: Pos) -> Result<Expr> {
        let (args, ty) = self.unified(items, if greatest { "GREATEST" } else { "LEAST" })?;
        if sql_eval::function::comparison(sql_eval::function::Comparison::Lt, ty).is_none() {
            return Err(Error::new(
                sqlstate::UNDEFINED_FUNCTION,
                format!("could not identify a comparison function for type {ty}"),
            )
            .at(pos as usize));
        }
        Ok(self.by_order_keys(Expr::MinMax { greatest, args, ty }))
    }

    pub(super) fn null_if(&mut self, a: &ast::Expr, b: &ast::Expr, pos: Pos) -> Result<Expr> {
        let (left, right) = (self.expr(a)?, self.expr(b)?);
        let op = OpName { symbol: "=".into(), schema: None, pos };
        let left = self.case_operand(left);
        let compared = left.compared();
        let test = self.operator_call(&op, vec![(self.compared(&left), a.pos), (right, b.pos)])?;
        // The result has the type that the operator takes on the left: `NULLIF(1, 2.5)` is numeric.
        let taken = match &test {
            Expr::Call { function, args, .. } => sql_eval::routine::shown(function.name, args).1[0].clone(),
            _ => compared.clone(),
        };
        let taken = padding::untrimmed(&taken).cloned().unwrap_or(taken);
        // Up to version 0.2.0 it had the type of the first argument.
        let taken = match taken {
            Expr::Cast { expr, explicit: false, .. } if self.semantics == Semantics::Legacy => *expr,
            other => other,
        };
        let (result, value) = (taken.ty(), if matches!(left, Operand::Once(_)) { compared } else { taken });
        let ty = value.ty();
        let case = left.case(vec![(test, Expr::Const(Datum::Null, ty))], Some(Box::new(value)), ty);
        self.coerce(case, pos, result)
    }
}
