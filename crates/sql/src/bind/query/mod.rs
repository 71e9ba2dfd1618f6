//! Queries. This file binds a query with its WITH; each clause has a file of its own.

mod column_name;
mod cte;
mod grouping;
mod order;
mod recursive_cte;
mod references;
mod search_cycle;
mod select;
mod set_op;
mod values;

pub(crate) use column_name::column_name;
pub(crate) use select::project_sets;

use datum::error::sqlstate;
use datum::{Error, Result};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Binder;
use crate::logical::Rel;
use crate::parse::ast::{self, Pos, SetExpr};
use crate::stack::with_stack;

/// An item of a select list, bound.
#[derive(Debug)]
struct Item {
    expr: Expr,
    name: SmolStr,
    pos: Pos,
    /// Only for ORDER BY.
    hidden: bool,
}

impl Binder<'_> {
    /// Binds a query. Output columns may still have an unknown type (see [`Binder::settle_unknown`]).
    pub(crate) fn query(&mut self, query: &ast::Query) -> Result<Rel> {
        with_stack(|| {
            let mark = self.cte_scope.len();
            // INTO belongs to the SELECT that follows WITH.
            let allow_into = std::mem::take(&mut self.allow_into);
            let out = self.with(query.with.as_deref()).and_then(|()| {
                self.allow_into = allow_into;
                self.query_body(query)
            });
            let own = self.cte_scope.split_off(mark);
            out.map(|rel| self.with_local(&own, rel))
        })
    }

    fn query_body(&mut self, query: &ast::Query) -> Result<Rel> {
        match &query.body {
            SetExpr::Select(select) => self.select(select, query),
            SetExpr::Query(inner)
                if query.order_by.is_empty()
                    && query.limit.is_none()
                    && query.offset.is_none()
                    && query.locking.is_empty() =>
            {
                self.query(inner)
            }
            body => {
                if let SetExpr::Query(inner) = body
                    && let Some(merged) = with_clauses_of(query, inner)
                {
                    let levels = self.levels.len();
                    match self.query(&merged) {
                        // The order does not fit the inner DISTINCT. Releases have sorted the distinct rows then.
                        Err(error) if error.code() == sqlstate::INVALID_COLUMN_REFERENCE => {
                            self.levels.truncate(levels);
                        }
                        bound => return bound,
                    }
                }
                if let Some(lock) = query.locking.first() {
                    let what = match body {
                        SetExpr::Values(_) => "VALUES",
                        _ => "UNION/INTERSECT/EXCEPT",
                    };
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        format!("{} is not allowed with {what}", lock.lock.clause()),
                    )
                    .at(lock.pos as usize));
                }
                let rel = match body {
                    SetExpr::Values(rows) => self.values(rows)?,
                    body => self.set_expr(body)?,
                };
                self.order_output(rel, query)
            }
        }
    }
}

/// `(SELECT …) ORDER BY …` as one query: as in PostgreSQL, parentheses do not end a query. `None` if both have the same
/// clause, which PostgreSQL refuses. The outer clauses then apply to the rows of the inner query.
fn with_clauses_of(outer: &ast::Query, inner: &ast::Query) -> Option<ast::Query> {
    let clauses =
        |query: &ast::Query| [!query.order_by.is_empty(), query.limit.is_some(), query.offset.is_some()];
    if clauses(outer).into_iter().zip(clauses(inner)).any(|(a, b)| a && b) {
        return None;
    }
    let mut merged = inner.clone();
    merged.order_by.extend(outer.order_by.iter().cloned());
    merged.limit = merged.limit.or_else(|| outer.limit.clone());
    merged.offset = merged.offset.or_else(|| outer.offset.clone());
    merged.with_ties |= outer.with_ties;
    merged.locking.extend(outer.locking.iter().cloned());
    Some(merged)
}
