//! UNION, INTERSECT and EXCEPT, and types for output columns whose type is still unknown.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::bind::errors::require_equality;
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, NO_POS, Pos, SetExpr, SetOperator};
use crate::plan::SetOpKind;
use crate::stack::with_stack;

impl Binder<'_> {
    pub(super) fn set_expr(&mut self, body: &SetExpr) -> Result<Rel> {
        with_stack(|| match body {
            SetExpr::Select(select) => self.select(select, &ast::Query::empty()),
            SetExpr::Values(rows) => self.values(rows),
            SetExpr::Query(query) => self.query(query),
            SetExpr::SetOp { op, all, left, right, pos } => {
                let left = self.set_expr(left)?;
                let right = self.set_expr(right)?;
                self.set_op(*op, *all, left, right, *pos)
            }
        })
    }

    fn set_op(&mut self, op: SetOperator, all: bool, mut left: Rel, mut right: Rel, pos: Pos) -> Result<Rel> {
        let what = match op {
            SetOperator::Union => "UNION",
            SetOperator::Intersect => "INTERSECT",
            SetOperator::Except => "EXCEPT",
        };
        let (l, r) = (left.cols(), right.cols());
        if l.len() != r.len() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("each {what} query must have the same number of columns"),
            )
            .at(pos as usize));
        }
        let mut cols = Vec::with_capacity(l.len());
        for (i, (a, b)) in l.iter().zip(&r).enumerate() {
            let (ta, tb) = (self.cols[*a as usize].ty, self.cols[*b as usize].ty);
            let ty = self.common_of(ta.ty, tb.ty).ok_or_else(|| {
                Error::new(
                    sqlstate::DATATYPE_MISMATCH,
                    format!("{what} types {} and {} cannot be matched", ta.ty, tb.ty),
                )
                .at(pos as usize)
            })?;
            let typmod = if ta == tb { ta.typmod } else { -1 };
            let to = ColumnType::plain(ty);
            if ta.ty != ty {
                self.coerce_output(&mut left, i, to, pos)?;
            }
            if tb.ty != ty {
                self.coerce_output(&mut right, i, to, pos)?;
            }
            if !(op == SetOperator::Union && all) {
                require_equality(ty, pos)?;
            }
            let name = self.cols[*a as usize].name.clone();
            cols.push(self.new_col(name, ColumnType::with_typmod(ty, typmod)));
        }
        Ok(match op {
            SetOperator::Union => {
                // A chain of UNION ALL becomes one node.
                let mut inputs = Vec::new();
                for side in [left, right] {
                    match side {
                        Rel::Append { inputs: inner, .. } => inputs.extend(inner),
                        other => inputs.push(other),
                    }
                }
                let append = Rel::Append { inputs, cols };
                if all { append } else { Rel::Distinct { input: Box::new(append) } }
            }
            op => {
                let kind = match (op, all) {
                    (SetOperator::Intersect, false) => SetOpKind::Intersect,
                    (SetOperator::Intersect, true) => SetOpKind::IntersectAll,
                    (_, false) => SetOpKind::Except,
                    (_, true) => SetOpKind::ExceptAll,
                };
                Rel::SetOp { left: Box::new(left), right: Box::new(right), kind, cols }
            }
        })
    }

    /// Converts an output column to another type. If its type is unknown, the expression that defines it changes; else
    /// a cast is added on top.
    pub(crate) fn coerce_output(
        &mut self,
        rel: &mut Rel,
        index: usize,
        to: ColumnType,
        pos: Pos,
    ) -> Result<()> {
        let cols = rel.cols();
        let id = cols[index];
        if self.cols[id as usize].ty.ty == Type::Unknown {
            self.settle_column(rel, id, to, pos)?;
            return Ok(());
        }
        let new = self.new_col(self.cols[id as usize].name.clone(), to);
        let value = self.column(id);
        let from = value.ty();
        let Some(value) = self.try_coerce(value, pos, to, Coercion::Implicit)? else {
            return Err(Error::new(
                sqlstate::DATATYPE_MISMATCH,
                format!("UNION could not convert type {from} to {}", to.ty),
            )
            .at(pos as usize));
        };
        let exprs = cols
            .iter()
            .enumerate()
            .map(|(i, id)| if i == index { (new, value.clone()) } else { (*id, self.column(*id)) })
            .collect();
        *rel = Rel::Project { input: Box::new(rel.take()), exprs };
        Ok(())
    }

    /// Sets the type of a column of unknown type, in the node that produces it.
    fn settle_column(&mut self, rel: &mut Rel, id: ColId, to: ColumnType, pos: Pos) -> Result<()> {
        let pos = self.item_position(id).unwrap_or(pos);
        match rel {
            Rel::Project { input, exprs } => {
                if let Some((_, value)) = exprs.iter_mut().find(|(c, _)| *c == id) {
                    if let Expr::Column(inner, Type::Unknown) = value {
                        let inner = *inner;
                        self.settle_column(input, inner, to, pos)?;
                        *value = Expr::Column(inner, to.ty);
                    } else {
                        let old = std::mem::replace(value, Expr::bool(false));
                        *value = self.settle_value(old, to, pos)?;
                    }
                }
            }
            Rel::Values { cols, rows } => {
                if let Some(i) = cols.iter().position(|c| *c == id) {
                    for row in rows {
                        let old = std::mem::replace(&mut row[i], Expr::bool(false));
                        row[i] = self.settle_value(old, to, pos)?;
                    }
                }
            }
            Rel::Append { inputs, cols } => {
                if let Some(i) = cols.iter().position(|c| *c == id) {
                    for input in inputs.iter_mut() {
                        let inner = input.cols()[i];
                        self.settle_column(input, inner, to, pos)?;
                    }
                }
            }
            Rel::SetOp { left, right, cols, .. } => {
                if let Some(i) = cols.iter().position(|c| *c == id) {
                    for input in [left, right] {
                        let inner = input.cols()[i];
                        self.settle_column(input, inner, to, pos)?;
                    }
                }
            }
            other => {
                for key in other.exprs_mut() {
                    retype(key, id, to.ty);
                }
                for input in other.inputs_mut() {
                    self.settle_column(input, id, to, pos)?;
                }
            }
        }
        self.cols[id as usize].ty = to;
        Ok(())
    }

    /// Sets the type of a value of unknown type. This fails only for a parameter that has got another type meanwhile.
    fn settle_value(&mut self, value: Expr, to: ColumnType, pos: Pos) -> Result<Expr> {
        let param = if let Expr::Param(i, _) = &value { Some(*i) } else { None };
        if let Some(settled) = self.try_coerce(value, pos, to, Coercion::Implicit)? {
            return Ok(settled);
        }
        let Some(param) = param else { return Err(Error::internal("an untyped value cannot be converted")) };
        let known = self.params.get(param as usize).copied().flatten().unwrap_or(Type::Unknown);
        Err(Error::new(
            sqlstate::AMBIGUOUS_PARAMETER,
            format!("inconsistent types deduced for parameter ${}", param + 1),
        )
        .detail(format!("{known} versus {}", to.ty))
        .at(pos as usize))
    }

    /// Outputs that are still of unknown type are text.
    pub(crate) fn settle_unknown(&mut self, rel: &mut Rel) -> Result<()> {
        for id in rel.cols() {
            if self.cols[id as usize].ty.ty == Type::Unknown {
                self.settle_column(rel, id, ColumnType::plain(Type::Text), NO_POS)?;
            }
        }
        Ok(())
    }
}

fn retype(expr: &mut Expr, id: ColId, ty: Type) {
    if expr.any(&|e| matches!(e, Expr::Column(i, Type::Unknown) if *i == id)) {
        *expr = expr.transform(&mut |e| match e {
            Expr::Column(i, Type::Unknown) if i == id => Expr::Column(i, ty),
            other => other,
        });
    }
}
