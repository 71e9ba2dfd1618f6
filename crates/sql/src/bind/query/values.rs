//! VALUES.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Expr, Result, Type};

use crate::bind::scope::{Clause, Level, PendingSubquery};
use crate::bind::{Binder, apply_out, attach_all};
use crate::logical::{ColId, Rel, expr_cols};
use crate::parse::ast::{self, NO_POS, Pos};

impl Binder<'_> {
    /// VALUES as a query.
    pub(crate) fn values(&mut self, rows: &[Vec<ast::Expr>]) -> Result<Rel> {
        self.levels.push(Level::new());
        let out = self.rows_with_variable_fields(rows).and_then(|rows| self.values_inner(&rows));
        self.levels.pop();
        out
    }

    fn values_inner(&mut self, rows: &[Vec<ast::Expr>]) -> Result<Rel> {
        let width = rows.first().map_or(0, Vec::len);
        self.level().clause = Clause::Values;
        let mut bound: Vec<Vec<Expr>> = Vec::with_capacity(rows.len());
        for row in rows {
            if row.len() != width {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, "VALUES lists must all be the same length")
                    .at(row.first().map_or(NO_POS, |e| e.pos) as usize));
            }
            let mut out = Vec::with_capacity(width);
            for e in row {
                out.push(self.expr(e)?);
            }
            bound.push(out);
        }
        let mut cols = Vec::with_capacity(width);
        for i in 0..width {
            let all_unknown = bound.iter().all(|r| r[i].ty() == Type::Unknown);
            let mut typmod = -1;
            let ty = if all_unknown {
                Type::Unknown
            } else {
                let pairs: Vec<(&Expr, Pos)> =
                    bound.iter().zip(rows).map(|(b, r)| (&b[i], r[i].pos)).collect();
                let ty = self.common_type(&pairs, "VALUES")?;
                let first = self.typmod(&bound[0][i]);
                if bound.iter().all(|r| r[i].ty() == ty && self.typmod(&r[i]) == first) {
                    typmod = first;
                }
                for (b, r) in bound.iter_mut().zip(rows) {
                    let old = std::mem::replace(&mut b[i], Expr::bool(false));
                    b[i] = self.coerce(old, r[i].pos, ty)?;
                }
                ty
            };
            cols.push(self.new_col(format!("column{}", i + 1), ColumnType { ty, typmod }));
        }
        let pending = std::mem::take(&mut self.level().pending);
        if pending.is_empty() {
            return Ok(Rel::Values { cols, rows: bound });
        }
        // Subqueries: each row is a projection over their results.
        let mut inputs = Vec::new();
        let mut base = Some(pending);
        if bound.len() == 1
            && let (Some(pending), Some(row)) = (base.take(), bound.pop())
        {
            let input = attach_all(Rel::unit(), pending);
            return Ok(Rel::Project { input: Box::new(input), exprs: cols.into_iter().zip(row).collect() });
        }
        let pending = base.unwrap_or_default();
        for row in bound {
            let mut used: Vec<ColId> = Vec::new();
            for e in &row {
                used.extend(expr_cols(e));
            }
            let mine: Vec<PendingSubquery> = pending
                .iter()
                .filter(|p| apply_out(&p.kind).is_some_and(|id| used.contains(&id)))
                .map(|p| PendingSubquery { inner: p.inner.clone(), kind: p.kind.clone() })
                .collect();
            let input = attach_all(Rel::unit(), mine);
            let exprs: Vec<(ColId, Expr)> = row
                .into_iter()
                .map(|e| {
                    let ty = self.column_type(&e);
                    (self.new_col("column", ty), e)
                })
                .collect();
            inputs.push(Rel::Project { input: Box::new(input), exprs });
        }
        Ok(Rel::Append { inputs, cols })
    }
}
