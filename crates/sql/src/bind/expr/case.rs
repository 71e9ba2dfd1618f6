//! CASE.

use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::parse::ast::{self, OpName, Pos};

impl Binder<'_> {
    pub(super) fn case(
        &mut self,
        operand: Option<&ast::Expr>,
        whens: &[(ast::Expr, ast::Expr)],
        otherwise: Option<&ast::Expr>,
        pos: Pos,
    ) -> Result<Expr> {
        let operand = match operand {
            Some(o) => {
                let bound = self.expr(o)?;
                let bound = self.resolve_unknown(bound)?;
                Some((self.case_operand(bound), o.pos))
            }
            None => None,
        };
        let sets = self.level().sets.len();
        let mut conditions = Vec::with_capacity(whens.len());
        let mut values = Vec::with_capacity(whens.len() + 1);
        // Where the subqueries of each condition and value begin.
        let mut starts = Vec::with_capacity(2 * whens.len() + 1);
        for (when, then) in whens {
            starts.push(self.level().pending.len());
            let condition = self.expr(when)?;
            conditions.push(match &operand {
                Some((o, at)) => {
                    let op = OpName { symbol: "=".into(), schema: None, pos };
                    self.operator_call(&op, vec![(self.compared(o), *at), (condition, when.pos)])?
                }
                None => self.coerce_bool(condition, when.pos, "CASE/WHEN")?,
            });
            starts.push(self.level().pending.len());
            values.push((self.expr(then)?, then.pos));
        }
        starts.push(self.level().pending.len());
        let default = match otherwise {
            Some(e) => Some((self.expr(e)?, e.pos)),
            None => None,
        };
        self.no_new_sets(sets, "CASE", pos)?;
        crate::bind::conditional_subqueries::add_conditions(&mut self.level().pending, &starts, &conditions);
        // PostgreSQL looks at ELSE first.
        let ty = {
            let pairs: Vec<(&Expr, Pos)> = default.iter().chain(&values).map(|(e, p)| (e, *p)).collect();
            self.common_type(&pairs, "CASE")?
        };
        let mut out = Vec::with_capacity(whens.len());
        for (condition, (value, at)) in conditions.into_iter().zip(values) {
            out.push((condition, self.coerce(value, at, ty)?));
        }
        let otherwise = match default {
            Some((e, at)) => Some(Box::new(self.coerce(e, at, ty)?)),
            None => None,
        };
        Ok(match operand {
            Some((operand, _)) => operand.case(out, otherwise, ty),
            None => Expr::Case { whens: out, otherwise, ty },
        })
    }

    /// Fails if a branch has added set-returning functions: they cannot run for only some of the rows.
    pub(super) fn no_new_sets(&mut self, before: usize, what: &str, pos: Pos) -> Result<()> {
        if self.level().sets.len() == before {
            return Ok(());
        }
        Err(Error::new(
            sqlstate::FEATURE_NOT_SUPPORTED,
            format!("set-returning functions are not allowed in {what}"),
        )
        .hint("You might be able to move the set-returning function into a LATERAL FROM item.")
        .at(pos as usize))
    }
}
