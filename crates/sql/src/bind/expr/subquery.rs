//! Subqueries in expressions: scalar ones, IN, ANY and ALL, and subqueries that give a row.

use std::cmp::Ordering;

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::bind::scope::PendingSubquery;
use crate::logical::{ApplyUse, ColId, Rel};
use crate::parse::ast::{self, ExprKind, NO_POS, OpName, Pos};

impl Binder<'_> {
    /// Binds a subquery as a relation.
    pub(crate) fn subquery(&mut self, query: &ast::Query, pos: Pos) -> Result<Rel> {
        if let Some(what) = self.level().clause.no_subquery() {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                format!("cannot use subquery in {what}"),
            )
            .at(pos as usize));
        }
        let lateral = std::mem::replace(&mut self.lateral, true);
        let out = self.query(query);
        self.lateral = lateral;
        let mut rel = out?;
        self.settle_unknown(&mut rel)?;
        Ok(rel)
    }

    /// A subquery that must have one column, and that column.
    pub(super) fn one_column_subquery(&mut self, query: &ast::Query, pos: Pos) -> Result<(Rel, ColId)> {
        let inner = self.subquery(query, pos)?;
        match inner.cols()[..] {
            [only] => Ok((inner, only)),
            _ => {
                Err(Error::new(sqlstate::SYNTAX_ERROR, "subquery must return only one column")
                    .at(pos as usize))
            }
        }
    }

    /// `left op ANY/ALL (subquery)`; `left` may be a row.
    pub(super) fn any_query(
        &mut self,
        left: &ast::Expr,
        op: &OpName,
        all: bool,
        query: &ast::Query,
        pos: Pos,
    ) -> Result<Expr> {
        let lefts: Vec<(Expr, Pos)> = match &left.kind {
            ExprKind::Row(items) => {
                items.iter().map(|i| Ok((self.expr(i)?, i.pos))).collect::<Result<_>>()?
            }
            _ => vec![(self.expr(left)?, left.pos)],
        };
        let inner = self.subquery(query, pos)?;
        let cols = inner.cols();
        check_width(cols.len(), lefts.len(), pos)?;
        let rights: Vec<(Expr, Pos)> = cols.iter().map(|id| (self.column(*id), NO_POS)).collect();
        let test = if lefts.len() == 1 {
            let pairs: Vec<(Expr, Pos)> = lefts.into_iter().chain(rights).collect();
            self.written_operator(op, pairs)?
        } else {
            self.compare_bound_rows(op, lefts, rights)?
        };
        if test.ty() != Type::Bool {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                "op ANY/ALL (array) requires operator to yield boolean",
            )
            .at(pos as usize));
        }
        self.note_predicate(op.pos, &test);
        let out = self.new_col("?column?", ColumnType::plain(Type::Bool));
        self.level().pending.push(PendingSubquery { inner, kind: ApplyUse::Any { out, test, all } });
        Ok(self.column(out))
    }

    /// `(a, b) op (SELECT x, y …)`: the one row of a subquery.
    pub(super) fn row_query(
        &mut self,
        left: &[ast::Expr],
        op: &OpName,
        query: &ast::Query,
        pos: Pos,
    ) -> Result<Expr> {
        let lefts: Vec<(Expr, Pos)> =
            left.iter().map(|i| Ok((self.expr(i)?, i.pos))).collect::<Result<_>>()?;
        let row = self.subquery_row(query, lefts.len(), pos)?;
        self.compare_bound_rows(op, lefts, row.into_iter().map(|e| (e, pos)).collect())
    }

    /// The columns of a subquery that gives one row (NULLs for none, 21000 for several).
    pub(crate) fn subquery_row(&mut self, query: &ast::Query, width: usize, pos: Pos) -> Result<Vec<Expr>> {
        let inner = self.subquery(query, pos)?;
        let cols = inner.cols();
        check_width(cols.len(), width, pos)?;
        let fields: Vec<Expr> = cols.iter().map(|id| self.column(*id)).collect();
        let types: Vec<Type> = fields.iter().map(Expr::ty).collect();
        let record = self.new_col("row", ColumnType::plain(Type::Record));
        let rel = Rel::Project { input: Box::new(inner), exprs: vec![(record, Expr::Row(fields, None))] };
        let out = self.new_col("row", ColumnType::plain(Type::Record));
        self.level().pending.push(PendingSubquery { inner: rel, kind: ApplyUse::Scalar(out) });
        let whole = self.column(out);
        Ok(types
            .into_iter()
            .enumerate()
            .map(|(i, ty)| Expr::Field(Box::new(whole.clone()), i as u32, ty))
            .collect())
    }

    /// `left IN (query)`
    pub(super) fn in_query(
        &mut self,
        left: &ast::Expr,
        query: &ast::Query,
        negated: bool,
        pos: Pos,
    ) -> Result<Expr> {
        let op = OpName { symbol: "=".into(), schema: None, pos };
        let found = self.any_query(left, &op, false, query, pos)?;
        Ok(if negated { Expr::Not(Box::new(found)) } else { found })
    }

    pub(super) fn exists(&mut self, query: &ast::Query, pos: Pos) -> Result<Expr> {
        let outer = std::mem::replace(&mut self.exists_query, std::ptr::from_ref(query) as usize);
        let inner = self.subquery(query, pos);
        self.exists_query = outer;
        let inner = inner?;
        let out = self.new_col("exists", ColumnType::plain(Type::Bool));
        self.level().pending.push(PendingSubquery { inner, kind: ApplyUse::Exists(out) });
        Ok(self.column(out))
    }

    pub(super) fn scalar_subquery(&mut self, query: &ast::Query, pos: Pos) -> Result<Expr> {
        let (inner, only) = self.one_column_subquery(query, pos)?;
        let ty = self.cols[only as usize].ty;
        let name = self.cols[only as usize].name.clone();
        let out = self.new_col(name, ty);
        self.cols[out as usize].fields = self.cols[only as usize].fields.clone();
        self.level().pending.push(PendingSubquery { inner, kind: ApplyUse::Scalar(out) });
        Ok(self.column(out))
    }

    /// `ARRAY(query)`
    pub(super) fn array_subquery(&mut self, query: &ast::Query, pos: Pos) -> Result<Expr> {
        let (inner, only) = self.one_column_subquery(query, pos)?;
        let ty = self.cols[only as usize].ty;
        let Some(array @ Type::Array(element)) = ty.ty.innermost().array_of() else {
            return Err(Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("could not find array type for data type {}", ty.ty),
            )
            .at(pos as usize));
        };
        let out = self.new_col("array", ColumnType { ty: array, ..ty });
        self.level().pending.push(PendingSubquery { inner, kind: ApplyUse::Array(out, element) });
        Ok(self.column(out))
    }
}

fn check_width(columns: usize, wanted: usize, pos: Pos) -> Result<()> {
    let message = match columns.cmp(&wanted) {
        Ordering::Equal => return Ok(()),
        Ordering::Greater => "subquery has too many columns",
        Ordering::Less => "subquery has too few columns",
    };
    Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize))
}
