//! WITH RECURSIVE: the two terms of a recursive query, and the places where SQL forbids a recursive reference.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::search_cycle::{added_names, with_previous};
use crate::bind::{Binder, CteEntry, CteKind};
use crate::logical::{ApplyUse, ColId, Rel};
use crate::parse::ast::{self, CteBody, ExprKind, NO_POS, SetExpr, SetOperator};
use crate::plan::SetOpKind;
use crate::stack::with_stack;

impl Binder<'_> {
    pub(super) fn recursive_cte(&mut self, cte: &ast::CteDef, query: &ast::Query) -> Result<Rel> {
        let name = &cte.name.text;
        let bad =
            |message: String| Err(Error::new(sqlstate::INVALID_RECURSION, message).at(cte.name.pos as usize));
        let SetExpr::SetOp { op: SetOperator::Union, all, left, right, pos } = &query.body else {
            return bad(format!(
                "recursive query \"{name}\" does not have the form non-recursive-term UNION [ALL] recursive-term"
            ));
        };
        if !query.order_by.is_empty() {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "ORDER BY in a recursive query is not implemented",
            )
            .at(query.order_by[0].expr.pos as usize));
        }
        if query.limit.is_some() || query.offset.is_some() {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "LIMIT in a recursive query is not implemented",
            ));
        }
        if mentions_set(left, name) {
            return bad(format!(
                "recursive reference to query \"{name}\" must not appear within its non-recursive term"
            ));
        }
        let mark = self.cte_scope.len();
        self.with(query.with.as_deref())?;
        let mut start = self.set_expr(left)?;
        self.settle_unknown(&mut start)?;
        let added = added_names(cte).count();
        if added > 0 {
            start = self.add_first_values(cte, start)?;
        }
        let start_cols = start.cols();
        let columns: Vec<(String, ColumnType)> = start_cols
            .iter()
            .enumerate()
            .map(|(i, id)| {
                let meta = &self.cols[*id as usize];
                (cte.columns.get(i).map_or_else(|| meta.name.clone(), |n| n.text.to_string()), meta.ty)
            })
            .collect();
        let id = self.next_work;
        self.next_work += 1;
        self.cte_scope.push(CteEntry {
            name: name.clone(),
            columns: columns.clone(),
            kind: CteKind::Work(id, added),
        });
        let step = match added {
            0 => self.set_expr(right),
            _ => with_previous(cte, right).and_then(|right| self.set_expr(&right)),
        };
        let own = self.cte_scope.split_off(mark);
        let mut step = step?;
        let step_cols = step.cols();
        if step_cols.len() != start_cols.len() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "each UNION query must have the same number of columns",
            )
            .at(*pos as usize));
        }
        match bad_recursion(&step, id) {
            None => {}
            Some(BadRecursion::Twice) => {
                return bad(format!(
                    "recursive reference to query \"{name}\" must not appear more than once"
                ));
            }
            Some(BadRecursion::Subquery) => {
                return bad(format!(
                    "recursive reference to query \"{name}\" must not appear within a subquery"
                ));
            }
            Some(BadRecursion::Except) => {
                return bad(format!("recursive reference to query \"{name}\" must not appear within EXCEPT"));
            }
            Some(BadRecursion::Intersect) => {
                return bad(format!(
                    "recursive reference to query \"{name}\" must not appear within INTERSECT"
                ));
            }
            Some(BadRecursion::Aggregate) => {
                return bad(
                    "aggregate functions are not allowed in a recursive query's recursive term".into()
                );
            }
            Some(BadRecursion::OuterJoin) => {
                return bad(format!(
                    "recursive reference to query \"{name}\" must not appear within an outer join"
                ));
            }
        }
        for (i, (_, ty)) in columns.iter().enumerate() {
            let from = self.cols[step_cols[i] as usize].ty.ty;
            if from == Type::Unknown {
                self.coerce_output(&mut step, i, *ty, NO_POS)?;
            } else if from != ty.ty {
                let fits = crate::bind::coerce::common(&[ty.ty, from]);
                if fits == Some(ty.ty) {
                    self.coerce_output(&mut step, i, *ty, NO_POS)?;
                } else {
                    let overall = fits.unwrap_or(from);
                    return Err(Error::new(
                        sqlstate::DATATYPE_MISMATCH,
                        format!(
                            "recursive query \"{name}\" column {} has type {} in non-recursive term but type {overall} overall",
                            i + 1,
                            ty.ty
                        ),
                    )
                    .hint("Cast the output of the non-recursive term to the correct type."));
                }
            }
        }
        if added > 0 {
            let names: Vec<String> =
                columns.iter().take(columns.len() - added).map(|(name, _)| name.clone()).collect();
            step = self.add_values(cte, step, &names)?;
        }
        let cols: Vec<ColId> =
            columns.iter().map(|(n, ty)| self.new_col(n.clone(), ColumnType::plain(ty.ty))).collect();
        for (id, (_, ty)) in cols.iter().zip(&columns) {
            self.cols[*id as usize].ty = *ty;
        }
        let rel = Rel::Recursive { id, start: Box::new(start), step: Box::new(step), all: *all, cols };
        Ok(self.with_local(&own, rel))
    }
}

/// Whether a query's FROM clauses name a table without schema.
pub(super) fn mentions_query(query: &ast::Query, name: &str) -> bool {
    with_stack(|| {
        query.with.as_ref().is_some_and(|w| {
            w.ctes.iter().any(|c| match &c.body {
                CteBody::Query(q) => mentions_query(q, name),
                _ => false,
            })
        }) || mentions_set(&query.body, name)
    })
}

fn mentions_set(body: &SetExpr, name: &str) -> bool {
    with_stack(|| match body {
        SetExpr::Select(select) => {
            select.from.iter().any(|t| mentions_table(t, name))
                || select.filter.iter().chain(&select.having).any(|e| mentions_expr(e, name))
                || select.items.iter().any(|i| mentions_expr(&i.expr, name))
        }
        SetExpr::Values(rows) => rows.iter().flatten().any(|e| mentions_expr(e, name)),
        SetExpr::Query(query) => mentions_query(query, name),
        SetExpr::SetOp { left, right, .. } => mentions_set(left, name) || mentions_set(right, name),
    })
}

fn mentions_table(table: &ast::TableRef, name: &str) -> bool {
    with_stack(|| match table {
        ast::TableRef::Relation { name: n, .. } => matches!(n.as_slice(), [only] if only.text == name),
        ast::TableRef::Query { query, .. } => mentions_query(query, name),
        ast::TableRef::Functions { calls, .. } => calls.iter().any(|c| mentions_expr(&c.call, name)),
        ast::TableRef::Join { left, right, condition, .. } => {
            mentions_table(left, name)
                || mentions_table(right, name)
                || matches!(condition, ast::JoinCondition::On(e) if mentions_expr(e, name))
        }
    })
}

/// The same for the subqueries of an expression. Rare forms are not searched: a reference there is reported as an
/// unknown table.
fn mentions_expr(e: &ast::Expr, name: &str) -> bool {
    with_stack(|| match &e.kind {
        ExprKind::Exists(q) | ExprKind::Subquery(q) | ExprKind::ArrayQuery(q) => mentions_query(q, name),
        ExprKind::InQuery(left, q, _) => mentions_expr(left, name) || mentions_query(q, name),
        ExprKind::AnyAll { left, right, .. } => {
            mentions_expr(left, name)
                || match right {
                    ast::AnyRight::Query(q) => mentions_query(q, name),
                    ast::AnyRight::Array(a) => mentions_expr(a, name),
                }
        }
        ExprKind::And(items)
        | ExprKind::Or(items)
        | ExprKind::Coalesce(items)
        | ExprKind::Row(items)
        | ExprKind::Array(items) => items.iter().any(|i| mentions_expr(i, name)),
        ExprKind::Not(inner)
        | ExprKind::Cast(inner, _)
        | ExprKind::Unary(_, inner)
        | ExprKind::IsNull(inner, _) => mentions_expr(inner, name),
        ExprKind::Binary(_, a, b) => mentions_expr(a, name) || mentions_expr(b, name),
        ExprKind::Case { operand, whens, otherwise } => {
            operand.iter().chain(otherwise).any(|e| mentions_expr(e, name))
                || whens.iter().any(|(a, b)| mentions_expr(a, name) || mentions_expr(b, name))
        }
        ExprKind::Function(call) => call.args.iter().any(|a| mentions_expr(&a.value, name)),
        _ => false,
    })
}

/// A place where SQL forbids a recursive reference.
enum BadRecursion {
    Aggregate,
    OuterJoin,
    Subquery,
    Except,
    Intersect,
    Twice,
}

fn bad_recursion(rel: &Rel, work: u32) -> Option<BadRecursion> {
    fn reads(rel: &Rel, work: u32) -> usize {
        with_stack(|| match rel {
            Rel::WorkScan { id, .. } => usize::from(*id == work),
            other => other.inputs().into_iter().map(|i| reads(i, work)).sum(),
        })
    }
    fn misplaced(rel: &Rel, work: u32) -> Option<BadRecursion> {
        with_stack(|| {
            match rel {
                Rel::Aggregate { input, .. } if reads(input, work) > 0 => {
                    return Some(BadRecursion::Aggregate);
                }
                Rel::Join { left, right, kind, .. } => {
                    use crate::plan::JoinKind;
                    let left_inner = matches!(kind, JoinKind::Right | JoinKind::Full);
                    let right_inner = matches!(kind, JoinKind::Left | JoinKind::Full);
                    if right_inner && reads(right, work) > 0 || left_inner && reads(left, work) > 0 {
                        return Some(BadRecursion::OuterJoin);
                    }
                }
                Rel::Apply { inner, kind, .. } if reads(inner, work) > 0 => match kind {
                    ApplyUse::Lateral { outer: false, .. } => {}
                    ApplyUse::Lateral { outer: true, .. } => return Some(BadRecursion::OuterJoin),
                    _ => return Some(BadRecursion::Subquery),
                },
                Rel::SetOp { left, right, kind, .. } => match kind {
                    SetOpKind::Except if reads(right, work) > 0 => return Some(BadRecursion::Except),
                    SetOpKind::ExceptAll if reads(left, work) + reads(right, work) > 0 => {
                        return Some(BadRecursion::Except);
                    }
                    SetOpKind::IntersectAll if reads(left, work) + reads(right, work) > 0 => {
                        return Some(BadRecursion::Intersect);
                    }
                    _ => {}
                },
                _ => {}
            }
            rel.inputs().into_iter().find_map(|i| misplaced(i, work))
        })
    }
    misplaced(rel, work).or_else(|| (reads(rel, work) > 1).then_some(BadRecursion::Twice))
}
