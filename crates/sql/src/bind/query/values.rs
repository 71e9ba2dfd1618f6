//! VALUES.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;

use crate::bind::scope::{Clause, Level};
use crate::bind::{Binder, attach_all, take_needed};
use crate::logical::{ColId, Rel, expr_cols};
use crate::parse::ast::{self, ExprKind, NO_POS, Pos};

impl Binder<'_> {
    /// VALUES as a query.
    pub(crate) fn values(&mut self, rows: &[Vec<ast::Expr>]) -> Result<Rel> {
        self.levels.push(Level::new());
        let out = self.rows_with_variable_fields(rows).and_then(|rows| self.values_inner(&rows));
        self.levels.pop();
        out
    }

    /// A row of VALUES, with the place of each value. `t.*` and `(row).*` stand for their columns.
    fn values_row(&mut self, row: &[ast::Expr]) -> Result<Vec<(Expr, Pos)>> {
        let mut out = Vec::with_capacity(row.len());
        for e in row {
            match &e.kind {
                ExprKind::Star(name) if !name.is_empty() => {
                    let cols = self.resolve_star(name, e.pos)?.cols;
                    self.note_star(e.pos, &cols);
                    out.extend(cols.iter().map(|col| (self.column(col.id), e.pos)));
                }
                ExprKind::FieldStar(inner) => {
                    let whole = self.expr(inner)?;
                    out.extend(self.all_fields(whole, e.pos)?.into_iter().map(|(_, field)| (field, e.pos)));
                }
                _ => out.push((self.expr(e)?, e.pos)),
            }
        }
        Ok(out)
    }

    fn values_inner(&mut self, rows: &[Vec<ast::Expr>]) -> Result<Rel> {
        self.level().clause = Clause::Values;
        let mut bound: Vec<Vec<Expr>> = Vec::with_capacity(rows.len());
        let mut places: Vec<Vec<Pos>> = Vec::with_capacity(rows.len());
        for row in rows {
            let (values, at): (Vec<Expr>, Vec<Pos>) = self.values_row(row)?.into_iter().unzip();
            if bound.first().is_some_and(|first| first.len() != values.len()) {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, "VALUES lists must all be the same length")
                    .at(row.first().map_or(NO_POS, |e| e.pos) as usize));
            }
            bound.push(values);
            places.push(at);
        }
        let width = bound.first().map_or(0, Vec::len);
        let mut cols = Vec::with_capacity(width);
        for i in 0..width {
            let all_unknown = bound.iter().all(|r| r[i].ty() == Type::Unknown);
            let mut typmod = -1;
            let ty = if all_unknown {
                Type::Unknown
            } else {
                let pairs: Vec<(&Expr, Pos)> =
                    bound.iter().zip(&places).map(|(b, at)| (&b[i], at[i])).collect();
                let ty = self.common_type(&pairs, "VALUES")?;
                let first = self.typmod(&bound[0][i]);
                if bound.iter().all(|r| r[i].ty() == ty && self.typmod(&r[i]) == first) {
                    typmod = first;
                }
                for (b, at) in bound.iter_mut().zip(&places) {
                    let old = std::mem::replace(&mut b[i], Expr::bool(false));
                    b[i] = self.coerce(old, at[i], ty)?;
                }
                ty
            };
            cols.push(self.new_col(format!("column{}", i + 1), ColumnType::with_typmod(ty, typmod)));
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
        let mut pending = base.unwrap_or_default();
        for row in bound {
            let mut used: Vec<ColId> = Vec::new();
            for e in &row {
                used.extend(expr_cols(e));
            }
            let mine = take_needed(&mut pending, &mut used);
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
