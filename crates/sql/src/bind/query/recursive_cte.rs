//! WITH RECURSIVE: the two terms of a recursive query, and the places where SQL forbids a recursive reference.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::references::{Place, References};
use super::search_cycle::{added_names, with_previous};
use crate::bind::{Binder, CteEntry, CteKind};
use crate::logical::{ColId, Rel};
use crate::parse::ast::{self, CteBody, ExprKind, NO_POS, Pos, SetExpr, SetOperator, TableRef};

impl Binder<'_> {
    /// Binds a common table expression that refers to itself.
    pub(super) fn recursive_cte(&mut self, cte: &ast::CteDef) -> Result<Rel> {
        let name = &cte.name.text;
        let bad = |what: &str| {
            let message = format!("recursive query \"{name}\" {what}");
            Err(Error::new(sqlstate::INVALID_RECURSION, message).at(cte.name.pos as usize))
        };
        let CteBody::Query(query) = &cte.body else {
            return bad("must not contain data-modifying statements");
        };
        // Parentheses around the UNION change nothing.
        let levels: Vec<&ast::Query> = std::iter::successors(Some(&**query), |query| match &query.body {
            SetExpr::Query(inner) => Some(&**inner),
            _ => None,
        })
        .collect();
        let Some(SetExpr::SetOp { op: SetOperator::Union, all, left, right, pos }) =
            levels.last().map(|query| &query.body)
        else {
            return bad("does not have the form non-recursive-term UNION [ALL] recursive-term");
        };
        check_references(name, &levels, left, right)?;
        let mark = self.cte_scope.len();
        levels.iter().try_for_each(|query| self.with(query.with.as_deref()))?;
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
                    .hint("Cast the output of the non-recursive term to the correct type.")
                    .at(column_pos(left, i) as usize));
                }
            }
        }
        if added > 0 {
            let names: Vec<String> =
                columns.iter().take(columns.len() - added).map(|(name, _)| name.clone()).collect();
            step = self.add_values(cte, step, &names)?;
        }
        // An INSERT would not check, or pad, a value that claims the modifier of its column.
        let keeps_modifiers = columns
            .iter()
            .zip(step.cols())
            .all(|((_, ty), id)| ty.typmod == -1 || self.cols[id as usize].ty == *ty);
        let column_type = |ty: ColumnType| if keeps_modifiers { ty } else { ColumnType::plain(ty.ty) };
        let cols: Vec<ColId> =
            columns.iter().map(|(n, ty)| self.new_col(n.clone(), column_type(*ty))).collect();
        let rel = Rel::Recursive { id, start: Box::new(start), step: Box::new(step), all: *all, cols };
        Ok(self.with_local(&own, rel))
    }

    /// Returns 42P19 if the current SELECT has an aggregate, and a recursive reference in its own FROM.
    pub(super) fn refuse_recursive_aggregate(&mut self, from: &[TableRef]) -> Result<()> {
        let Some(&(_, _, pos)) = self.level().aggs.calls.first() else { return Ok(()) };
        let mut open: Vec<&TableRef> = from.iter().collect();
        while let Some(item) = open.pop() {
            match item {
                TableRef::Relation { name, .. } => {
                    let [only] = name.as_slice() else { continue };
                    let entry = self.cte_scope.iter().rfind(|entry| entry.name == only.text);
                    // Transition tables are read in the same way, but have higher ids.
                    if entry.is_some_and(
                        |entry| matches!(entry.kind, CteKind::Work(id, _) if id < self.next_work),
                    ) {
                        let message =
                            "aggregate functions are not allowed in a recursive query's recursive term";
                        return Err(Error::new(sqlstate::INVALID_RECURSION, message).at(pos as usize));
                    }
                }
                TableRef::Join { left, right, .. } => open.extend([&**left, &**right]),
                _ => {}
            }
        }
        Ok(())
    }
}

/// The query must refer to itself once, in a plain place of its recursive term. `levels` have the clauses around the
/// UNION.
fn check_references(name: &str, levels: &[&ast::Query], left: &SetExpr, right: &SetExpr) -> Result<()> {
    let mut references = References::to(name);
    for query in levels {
        references.with(query.with.as_deref(), Place::Subquery);
    }
    if references.found.is_empty() {
        levels.iter().try_for_each(|query| refuse_clauses(query))?;
    }
    references.set_expr(left, Place::NonRecursiveTerm);
    references.set_expr(right, Place::Plain);
    for (at, (pos, place)) in references.found.into_iter().enumerate() {
        let how = match place {
            Place::Plain if at == 0 => continue,
            Place::Plain => "more than once",
            Place::NonRecursiveTerm => "within its non-recursive term",
            Place::Subquery => "within a subquery",
            Place::OuterJoin => "within an outer join",
            Place::Intersect => "within INTERSECT",
            Place::Except => "within EXCEPT",
        };
        let message = format!("recursive reference to query \"{name}\" must not appear {how}");
        return Err(Error::new(sqlstate::INVALID_RECURSION, message).at(pos as usize));
    }
    for term in [left, right] {
        if let SetExpr::Query(query) = term
            && let Some(locking) = query.locking.first()
        {
            let message = format!("{} is not allowed with UNION/INTERSECT/EXCEPT", locking.lock.clause());
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
    }
    Ok(())
}

fn refuse_clauses(query: &ast::Query) -> Result<()> {
    let clauses = [
        ("ORDER BY", query.order_by.first().map(|item| item.expr.pos)),
        ("OFFSET", query.offset.as_ref().map(|offset| offset.pos)),
        ("LIMIT", query.limit.as_ref().map(|limit| limit.pos)),
        ("FOR UPDATE/SHARE", query.locking.first().map(|_| NO_POS)),
    ];
    let Some((clause, pos)) = clauses.into_iter().find_map(|(clause, pos)| Some((clause, pos?))) else {
        return Ok(());
    };
    let message = format!("{clause} in a recursive query is not implemented");
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(pos as usize))
}

/// The position of a term's output column, unless `*` or VALUES makes it.
fn column_pos(term: &SetExpr, column: usize) -> Pos {
    let items =
        crate::parse::leftmost(term).and_then(|select| select.items.get(..=column)).unwrap_or_default();
    let has_star =
        items.iter().any(|item| matches!(item.expr.kind, ExprKind::Star(_) | ExprKind::FieldStar(_)));
    items.last().filter(|_| !has_star).map_or(NO_POS, |item| item.expr.pos)
}
