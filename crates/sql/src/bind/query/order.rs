//! ORDER BY and LIMIT.

use datum::builtin::Builtin;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, Comparison};

use super::Item;
use super::column_name::column_name;
use crate::bind::call::integer_literal;
use crate::bind::repeated_subqueries::Repetitions;
use crate::bind::scope::{Clause, Level};
use crate::bind::{Binder, attach_all};
use crate::logical::{ApplyUse, Rel, same_expr};
use crate::parse::ast::{self, ExprKind, OrderItem};
use crate::plan::SortKey;

impl Binder<'_> {
    /// ORDER BY and LIMIT over a set operation or VALUES: output names and positions only.
    pub(super) fn order_output(&mut self, rel: Rel, query: &ast::Query) -> Result<Rel> {
        let cols = rel.cols();
        let mut keys = Vec::new();
        for item in &query.order_by {
            let at = item.expr.pos as usize;
            let id = if let Some(n) = integer_literal(&item.expr) {
                position(n, cols.len(), "ORDER BY").map_err(|e| e.at(at)).map(|i| cols[i])?
            } else if let ExprKind::Column(name) = &item.expr.kind
                && let [name] = name.as_slice()
                && let Some(id) = cols.iter().find(|id| self.cols[**id as usize].name == name.text.as_str())
            {
                *id
            } else if let ExprKind::Column(name) = &item.expr.kind
                && let [name] = name.as_slice()
            {
                return Err(Error::new(
                    sqlstate::UNDEFINED_COLUMN,
                    format!("column \"{}\" does not exist", name.text),
                )
                .at(at));
            } else {
                return Err(Error::new(
                    sqlstate::FEATURE_NOT_SUPPORTED,
                    "invalid UNION/INTERSECT/EXCEPT ORDER BY clause",
                )
                .detail("Only result column names can be used, not expressions or functions.")
                .hint("Add the expression/function to every SELECT, or move the UNION into a FROM clause.")
                .at(at));
            };
            keys.push(self.sort_key(self.column(id), item)?);
        }
        let mut rel = rel;
        if !keys.is_empty() {
            rel = Rel::Sort { input: Box::new(rel), keys: keys.clone() };
        }
        self.levels.push(Level::new());
        let out = self.limit(rel, query, keys);
        self.levels.pop();
        out
    }

    /// The item that an expression of ORDER BY or DISTINCT ON means: a position, an output name, an equal
    /// expression, or a new hidden one.
    pub(super) fn order_item(
        &mut self,
        e: &ast::Expr,
        items: &mut Vec<Item>,
        visible: usize,
        what: &str,
    ) -> Result<usize> {
        let at = e.pos as usize;
        if let Some(n) = integer_literal(e) {
            return position(n, visible, what).map_err(|e| e.at(at));
        }
        if matches!(e.kind, ExprKind::String(_) | ExprKind::Null | ExprKind::Decimal(_) | ExprKind::Bool(_)) {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, format!("non-integer constant in {what}")).at(at));
        }
        if let ExprKind::Column(name) = &e.kind
            && let [name] = name.as_slice()
        {
            let mut hits = (0..visible).filter(|i| items[*i].name == name.text);
            if let Some(first) = hits.next() {
                for other in hits {
                    if !same_expr(&items[first].expr, &items[other].expr) {
                        return Err(Error::new(
                            sqlstate::AMBIGUOUS_COLUMN,
                            format!("{what} \"{}\" is ambiguous", name.text),
                        )
                        .at(at));
                    }
                }
                if let Expr::Column(id, _) = items[first].expr {
                    self.note_bare(id, name);
                }
                return Ok(first);
            }
        }
        let known = self.level().pending.len();
        let expr = self.in_clause(Clause::OrderBy, |b| b.expr(e))?;
        let pending = &mut self.level().pending;
        let repeated =
            if pending.len() > known { Repetitions::among(&*pending) } else { Repetitions::default() };
        if let Some(i) = items.iter().position(|i| repeated.same_expr(&i.expr, &expr)) {
            pending.truncate(known);
            return Ok(i);
        }
        items.push(Item { expr, name: column_name(e).into(), pos: e.pos, hidden: true });
        Ok(items.len() - 1)
    }

    pub(in crate::bind) fn sort_key(&mut self, expr: Expr, item: &OrderItem) -> Result<SortKey> {
        let ty = expr.ty();
        // An hstore has an order, but no `<`.
        let is_ordered = matches!(ty, Type::Unknown | Type::Record | Type::Builtin(Builtin::Hstore));
        if !is_ordered && function::comparison(Comparison::Lt, ty).is_none() {
            return Err(Error::new(
                sqlstate::UNDEFINED_FUNCTION,
                format!("could not identify an ordering operator for type {ty}"),
            )
            .hint("Use an explicit ordering operator or modify the query.")
            .at(item.expr.pos as usize));
        }
        self.check_ordering_operator(&expr, item)?;
        self.note_sorted(&expr);
        let expr = self.sorted_value(expr, item);
        Ok(SortKey { expr, desc: item.desc, nulls_first: item.nulls_first.unwrap_or(item.desc) })
    }

    pub(super) fn limit(&mut self, rel: Rel, query: &ast::Query, keys: Vec<SortKey>) -> Result<Rel> {
        let mut bound = |e: &Option<ast::Expr>, clause: Clause| -> Result<Option<Expr>> {
            let Some(e) = e else { return Ok(None) };
            // Hide the columns of this level: LIMIT may not read any.
            let items = std::mem::take(&mut self.level().items);
            let found = self.in_clause(clause, |b| b.expr(e));
            self.level().items = items;
            let found = found.map_err(|e| {
                if e.code() == sqlstate::UNDEFINED_COLUMN {
                    let at = e.fields().position;
                    let mut out = Error::new(
                        sqlstate::INVALID_COLUMN_REFERENCE,
                        format!("argument of {} must not contain variables", clause.name()),
                    );
                    out.fields_mut().position = at;
                    out
                } else {
                    e
                }
            })?;
            self.coerce_to(found, e.pos, Type::Int8, clause.name()).map(Some)
        };
        let limit = bound(&query.limit, Clause::Limit)?;
        let offset = bound(&query.offset, Clause::Offset)?;
        if limit.is_none() && offset.is_none() {
            return Ok(rel);
        }
        let pending = std::mem::take(&mut self.level().pending);
        let with_ties = query.with_ties.then_some(keys);
        if pending.is_empty() {
            return Ok(Rel::Limit { input: Box::new(rel), limit, offset, with_ties });
        }
        // LIMIT (SELECT …): the subquery runs first, and the limited query runs for its one row.
        let ids = rel.cols();
        let limited = Rel::Limit { input: Box::new(rel), limit, offset, with_ties };
        let outer = attach_all(Rel::unit(), pending);
        let lateral = Rel::Apply {
            input: Box::new(outer),
            inner: Box::new(limited),
            kind: ApplyUse::Lateral { outer: false, on: None },
        };
        let exprs = ids.into_iter().map(|id| (id, self.column(id))).collect();
        Ok(Rel::Project { input: Box::new(lateral), exprs })
    }
}

pub(super) fn position(n: i64, visible: usize, what: &str) -> Result<usize> {
    match usize::try_from(n) {
        Ok(i) if i >= 1 && i <= visible => Ok(i - 1),
        _ => Err(Error::new(
            sqlstate::INVALID_COLUMN_REFERENCE,
            format!("{what} position {n} is not in select list"),
        )),
    }
}
