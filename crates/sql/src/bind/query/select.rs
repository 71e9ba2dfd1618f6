//! SELECT: its clauses in the order in which PostgreSQL evaluates them, and its select list.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql_eval::Expr;

use super::Item;
use super::column_name::{column_name, naming};
use crate::bind::errors::require_equality;
use crate::bind::scope::{Clause, Level, NamedWindow, PendingSubquery, Referent, SetCall};
use crate::bind::{Binder, apply_out, attach_all, take_needed};
use crate::logical::{ColId, Rel, expr_cols, varies, volatile};
use crate::parse::ast::{self, Distinct, ExprKind, NO_POS, OrderItem};
use crate::plan::SortKey;

/// Most columns of a result, as PostgreSQL's target lists.
const TARGETS_MAX: usize = 1664;

/// The items of the select list that ORDER BY and DISTINCT ON name, by position.
struct RowOrder<'q> {
    order: Vec<(usize, &'q OrderItem)>,
    distinct_on: Vec<usize>,
}

impl Binder<'_> {
    pub(super) fn select(&mut self, select: &ast::Select, query: &ast::Query) -> Result<Rel> {
        if let Some(into) = &select.into
            && !self.allow_into
        {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "SELECT ... INTO is not allowed here").at(into
                .name
                .first()
                .map_or(NO_POS, |n| n.pos)
                as usize));
        }
        self.allow_into = false;
        self.levels.push(Level::new());
        let out = self.select_inner(select, query);
        self.levels.pop();
        out
    }

    fn select_inner(&mut self, select: &ast::Select, query: &ast::Query) -> Result<Rel> {
        let mut rel = self.from_list(&select.from)?;
        let from_cols = {
            let mut cols = rel.cols();
            cols.sort_unstable();
            cols
        };
        self.window_clause(select)?;
        let mut items = self.select_items(&select.items, Clause::Select)?;
        if items.len() > TARGETS_MAX {
            return Err(Error::new(
                sqlstate::TOO_MANY_COLUMNS,
                format!("target lists can have at most {TARGETS_MAX} entries"),
            ));
        }
        if let Some(filter) = &select.filter {
            rel = self.where_clause(rel, filter)?;
        }
        let having = match &select.having {
            Some(e) => {
                let bound = self.in_clause(Clause::Having, |b| b.expr(e))?;
                Some((self.coerce_bool(bound, e.pos, "HAVING")?, e.pos))
            }
            None => None,
        };
        let visible = items.len();
        let row_order = self.row_order(select, query, &mut items)?;
        let RowOrder { order, distinct_on } = &row_order;
        let (group, sets) = self.group_by(select, &items[..visible])?;
        let grouped = !select.group_by.is_empty()
            || having.is_some()
            || !self.level().aggs.calls.is_empty()
            || !self.level().aggs.grouping.is_empty();
        self.refuse_recursive_aggregate(&select.from)?;
        let mut having = having;
        let level = self.level();
        level.pending.splice(..0, level.window_subqueries.drain(..));
        if grouped {
            rel = self.aggregate(rel, &from_cols, group, sets, &mut items, &mut having)?;
        } else if self.only_tests_for_rows(query) {
            self.skip_calls(&mut items);
        }
        // Only the subqueries that the windows read come before them.
        let windows = std::mem::take(&mut self.level().windows);
        let window_cols: Vec<ColId> = windows.iter().flat_map(|w| w.calls.iter().map(|c| c.0)).collect();
        let pending = std::mem::take(&mut self.level().pending);
        // With ORDER BY and LIMIT, subqueries that only add output columns run after LIMIT, for the remaining rows.
        let mut read_by_having: Vec<ColId> =
            having.iter().flat_map(|(condition, _)| expr_cols(condition)).collect();
        let mut read_before = read_by_having.clone();
        read_before.extend(order.iter().flat_map(|(at, _)| expr_cols(&items[*at].expr)));
        read_before.extend(self.level().sets.iter().flat_map(|call| &call.2).flat_map(expr_cols));
        let is_cut = !order.is_empty()
            && matches!(select.distinct, Distinct::No)
            && windows.is_empty()
            && query.limit.is_some()
            && (query.locking.is_empty() || pending.iter().any(|p| varies(&p.inner)));
        let (shown, pending) = if is_cut { unread_by(read_before, pending) } else { (Vec::new(), pending) };
        let (after_sets, pending) =
            readers_of(self.level().sets.iter().map(|call| call.0).collect(), pending);
        let (late, mut early) = readers_of(window_cols, pending);
        if let Some((condition, _)) = having {
            // The other subqueries do not run for the groups that HAVING rejects.
            rel = attach_all(rel, take_needed(&mut early, &mut read_by_having));
            rel = Rel::Filter { input: Box::new(rel), conds: vec![condition] };
        }
        let windows: Vec<Rel> = windows
            .into_iter()
            .map(|w| Rel::Window {
                input: Box::new(Rel::unit()),
                partition: w.partition,
                order: w.order,
                calls: w.calls,
            })
            .collect();
        let mut read_by_windows: Vec<ColId> =
            windows.iter().flat_map(Rel::exprs).flat_map(expr_cols).collect();
        rel = attach_all(rel, take_needed(&mut early, &mut read_by_windows));
        for mut window in windows {
            if let Rel::Window { input, .. } = &mut window {
                **input = rel;
            }
            rel = window;
        }
        rel = attach_all(rel, early);
        rel = attach_all(rel, late);
        let mut sets = std::mem::take(&mut self.level().sets);
        // With DISTINCT ON and ORDER BY, set-returning functions run for the remaining rows, unless one of these clauses
        // reads their results. Without ORDER BY, PostgreSQL runs them first.
        let is_set = |id: &ColId| sets.iter().any(|call| call.0 == *id);
        let is_key = |i: usize| distinct_on.contains(&i) || order.iter().any(|(at, _)| *at == i);
        let is_late_set = matches!(select.distinct, Distinct::On(_))
            && !order.is_empty()
            && after_sets.is_empty()
            && !items
                .iter()
                .enumerate()
                .any(|(i, item)| is_key(i) && expr_cols(&item.expr).iter().any(is_set));
        let late_sets = if is_late_set { std::mem::take(&mut sets) } else { Vec::new() };
        rel = project_sets(rel, sets, after_sets);
        let made_late: Vec<ColId> = late_sets
            .iter()
            .map(|call| call.0)
            .chain(shown.iter().filter_map(|p| apply_out(&p.kind)))
            .collect();
        // The select list. Volatile expressions, such as nextval(), are evaluated after the rows are sorted.
        let is_late = |(i, item): (usize, &Item)| {
            let draws = !order.is_empty()
                && !matches!(select.distinct, Distinct::All)
                && !is_key(i)
                && volatile(&item.expr);
            draws || expr_cols(&item.expr).iter().any(|id| made_late.contains(id))
        };
        let late: Vec<bool> = items.iter().enumerate().map(is_late).collect();
        let there = rel.cols();
        let mut exprs: Vec<(ColId, Expr)> = Vec::with_capacity(items.len());
        let mut ids: Vec<ColId> = Vec::with_capacity(items.len());
        for (item, late) in items.iter().zip(&late) {
            let id = self.result_column(&item.name, &item.expr, &select.items, item.pos)?;
            self.note_item(id, item.pos);
            ids.push(id);
            if !late {
                exprs.push((id, item.expr.clone()));
                continue;
            }
            // An expression that is evaluated later needs its input columns until then.
            let sets = late_sets.iter().flat_map(|call| &call.2);
            let read = sets.chain([&item.expr]).flat_map(expr_cols);
            for id in read.chain(shown.iter().flat_map(PendingSubquery::reads)) {
                if there.contains(&id) && !exprs.iter().any(|(known, _)| *known == id) {
                    exprs.push((id, self.column(id)));
                }
            }
        }
        let mut locks = match query.locking.is_empty() {
            true => Vec::new(),
            false => self.locks(&mut rel, query, select, grouped)?,
        };
        // Rows are locked after they are sorted, so the projection keeps their keys.
        for key in locks.iter_mut().flat_map(|lock| &mut lock.key) {
            let column = self.column(*key);
            let id = self.new_col("", column.ty().into());
            exprs.push((id, column));
            *key = id;
        }
        rel = Rel::Project { input: Box::new(rel), exprs };
        let (mut rel, keys) =
            self.sort_and_distinct(rel, &select.distinct, &row_order, &items, &ids, visible)?;
        if late.contains(&true) {
            rel = project_sets(rel, late_sets, shown);
            let value = |((id, item), late): ((&ColId, &Item), &bool)| {
                (*id, if *late { item.expr.clone() } else { self.column(*id) })
            };
            let lock_keys = locks.iter().flat_map(|lock| &lock.key).map(|id| (*id, self.column(*id)));
            let exprs = ids.iter().zip(&items).zip(&late).map(value).chain(lock_keys).collect();
            rel = Rel::Project { input: Box::new(rel), exprs };
        }
        if !locks.is_empty() {
            rel = Rel::LockRows { input: Box::new(rel), targets: locks };
        }
        rel = self.limit(rel, query, keys)?;
        if ids.len() > visible || rel.cols().len() > visible {
            let exprs = ids[..visible].iter().map(|id| (*id, self.column(*id))).collect();
            rel = Rel::Project { input: Box::new(rel), exprs };
        }
        Ok(rel)
    }

    /// Whether a query without groups is that of an EXISTS, and so simple that PostgreSQL drops its select list.
    fn only_tests_for_rows(&mut self, query: &ast::Query) -> bool {
        self.exists_query == std::ptr::from_ref(query) as usize
            && query.offset.is_none()
            && query.locking.is_empty()
            && query
                .limit
                .as_ref()
                .is_none_or(|limit| matches!(limit.kind, ExprKind::Integer(_) | ExprKind::Null))
            && self.level().windows.is_empty()
            && self.level().sets.is_empty()
    }

    /// Keeps the volatile parts of a select list from running. They stay in the tree, because a view depends on them.
    fn skip_calls(&mut self, items: &mut [Item]) {
        for item in items.iter_mut().filter(|item| volatile(&item.expr)) {
            let whens = vec![(Expr::bool(false), item.expr.clone())];
            item.expr = Expr::Case { whens, otherwise: None, ty: item.expr.ty() };
        }
        for subquery in self.level().pending.iter_mut().filter(|subquery| varies(&subquery.inner)) {
            subquery.kind = subquery.kind.clone().only_where(Expr::bool(false));
        }
    }

    /// Windows of the WINDOW clause can be used in all clauses that follow.
    fn window_clause(&mut self, select: &ast::Select) -> Result<()> {
        for (name, spec) in &select.windows {
            if self.level().named.iter().any(|w| w.name == name.text) {
                return Err(Error::new(
                    sqlstate::WINDOWING_ERROR,
                    format!("window \"{}\" is already defined", name.text),
                )
                .at(name.pos as usize));
            }
            let made = self.window_definition(spec)?;
            self.level().named.push(NamedWindow { name: name.text.clone(), ..made });
        }
        Ok(())
    }

    /// WHERE. Its subqueries run before all others.
    fn where_clause(&mut self, rel: Rel, filter: &ast::Expr) -> Result<Rel> {
        let waiting = std::mem::take(&mut self.level().pending);
        let bound = self.in_clause(Clause::Where, |b| b.expr(filter))?;
        let condition = self.coerce_bool(bound, filter.pos, "WHERE")?;
        let rel = self.attach(rel);
        self.level().pending = waiting;
        Ok(Rel::Filter { input: Box::new(rel), conds: vec![condition] })
    }

    /// ORDER BY and DISTINCT ON: positions, output names, expressions. An expression that the select list lacks is
    /// added to `items` as a hidden one.
    fn row_order<'q>(
        &mut self,
        select: &ast::Select,
        query: &'q ast::Query,
        items: &mut Vec<Item>,
    ) -> Result<RowOrder<'q>> {
        let visible = items.len();
        let mut order: Vec<(usize, &OrderItem)> = Vec::new();
        for item in &query.order_by {
            let index = self.order_item(&item.expr, items, visible, "ORDER BY")?;
            order.push((index, item));
        }
        let mut distinct_on: Vec<usize> = Vec::new();
        if let Distinct::On(exprs) = &select.distinct {
            for e in exprs {
                distinct_on.push(self.order_item(e, items, visible, "DISTINCT ON")?);
            }
        }
        // Literals that are sorted or compared are text.
        let compared = matches!(select.distinct, Distinct::All);
        for (i, item) in items.iter_mut().enumerate() {
            let wanted =
                order.iter().any(|(o, _)| *o == i) || distinct_on.contains(&i) || compared || item.hidden;
            if wanted && item.expr.ty() == Type::Unknown {
                let old = std::mem::replace(&mut item.expr, Expr::bool(false));
                item.expr = self.resolve_unknown(old)?;
            }
        }
        Ok(RowOrder { order, distinct_on })
    }

    /// Sorts the rows and removes duplicates. `ids` are the columns of `items`, of which the first `visible` come out.
    /// Also returns the keys of the sort.
    fn sort_and_distinct(
        &mut self,
        mut rel: Rel,
        distinct: &Distinct,
        RowOrder { order, distinct_on }: &RowOrder<'_>,
        items: &[Item],
        ids: &[ColId],
        visible: usize,
    ) -> Result<(Rel, Vec<SortKey>)> {
        let mut keys = Vec::new();
        for (index, item) in order {
            keys.push(self.sort_key(self.column(ids[*index]), item)?);
            if !matches!(distinct, Distinct::No) {
                self.refuse_order_by_image(item, "DISTINCT")?;
            }
        }
        match distinct {
            Distinct::No => {
                if !keys.is_empty() {
                    rel = Rel::Sort { input: Box::new(rel), keys: keys.clone() };
                }
            }
            Distinct::All => {
                for item in &items[..visible] {
                    require_equality(item.expr.ty(), item.pos)?;
                }
                if let Some((_, item)) = order.iter().find(|(i, _)| items[*i].hidden) {
                    return Err(Error::new(
                        sqlstate::INVALID_COLUMN_REFERENCE,
                        "for SELECT DISTINCT, ORDER BY expressions must appear in select list",
                    )
                    .at(item.expr.pos as usize));
                }
                rel = Rel::Distinct { input: Box::new(rel) };
                if !keys.is_empty() {
                    rel = Rel::Sort { input: Box::new(rel), keys: keys.clone() };
                }
            }
            Distinct::On(exprs) => {
                // ORDER BY must begin with the expressions of DISTINCT ON, in any order.
                let mut rest: Vec<usize> = distinct_on.clone();
                for (index, item) in order {
                    if rest.contains(index) {
                        rest.retain(|i| i != index);
                    } else if !distinct_on.contains(index) && !rest.is_empty() {
                        return Err(Error::new(
                            sqlstate::INVALID_COLUMN_REFERENCE,
                            "SELECT DISTINCT ON expressions must match initial ORDER BY expressions",
                        )
                        .at(exprs.first().map_or(item.expr.pos, |e| e.pos) as usize));
                    }
                }
                for index in rest {
                    keys.push(SortKey { expr: self.column(ids[index]), desc: false, nulls_first: false });
                }
                rel = Rel::Sort { input: Box::new(rel), keys: keys.clone() };
                let on = distinct_on.iter().map(|i| self.column(ids[*i])).collect();
                rel = Rel::DistinctOn { input: Box::new(rel), on };
            }
        }
        Ok((rel, keys))
    }

    fn select_items(&mut self, items: &[ast::SelectItem], clause: Clause) -> Result<Vec<Item>> {
        let mut out = Vec::with_capacity(items.len());
        for item in items {
            let pos = item.expr.pos;
            if let Some(fields) = self.variable_fields(&item.expr)? {
                for field in &fields {
                    let (expr, name) = (self.expr(field)?, column_name(field).into());
                    out.push(Item { expr, name, pos, hidden: false });
                }
                continue;
            }
            match &item.expr.kind {
                ExprKind::Star(name) => {
                    let cols = if name.is_empty() {
                        let level = self.level();
                        if level.items.is_empty() {
                            return Err(Error::new(
                                sqlstate::SYNTAX_ERROR,
                                "SELECT * with no tables specified is not valid",
                            )
                            .at(pos as usize));
                        }
                        let cols: Vec<_> = level
                            .items
                            .iter()
                            .filter(|i| i.cols_visible)
                            .flat_map(|i| i.cols.iter().filter(|c| !c.hidden).cloned())
                            .collect();
                        for col in &cols {
                            self.seen.push((col.id, pos));
                        }
                        cols
                    } else {
                        self.resolve_star(name, pos)?.cols
                    };
                    self.note_star(pos, &cols);
                    for col in cols {
                        out.push(Item { expr: self.column(col.id), name: col.name, pos, hidden: false });
                    }
                }
                ExprKind::FieldStar(inner) => {
                    if let ExprKind::Column(name) = &inner.kind
                        && let Ok(Referent::Row(row)) = self.resolve(name, inner.pos)
                    {
                        self.note_field_star(pos, row.cols.iter().map(|col| &col.name));
                        self.note_listed(&row.cols);
                        for col in row.cols {
                            out.push(Item { expr: self.column(col.id), name: col.name, pos, hidden: false });
                        }
                        continue;
                    }
                    let whole = self.in_clause(clause, |b| b.expr(inner))?;
                    for (name, expr) in self.all_fields(whole, pos)? {
                        out.push(Item { expr, name, pos, hidden: false });
                    }
                }
                _ => {
                    self.note_output(naming(&item.expr).filter(|_| item.alias.is_none()));
                    let expr = self.in_clause(clause, |b| b.expr(&item.expr))?;
                    let name = match &item.alias {
                        Some(alias) => alias.text.clone(),
                        // Up to version 0.5.0 `N'…'` gave no name, and a stored text may rely on that.
                        None if item.expr.national_string().is_some() && self.own_definition().is_some() => {
                            "?column?".into()
                        }
                        None => column_name(&item.expr).into(),
                    };
                    out.push(Item { expr, name, pos, hidden: false });
                }
            }
        }
        Ok(out)
    }

    /// RETURNING's list: names and expressions.
    pub(crate) fn returning_items(&mut self, items: &[ast::SelectItem]) -> Result<Vec<(ColId, Expr)>> {
        let bound = self.select_items(items, Clause::Returning)?;
        let mut out = Vec::with_capacity(bound.len());
        for item in bound {
            let expr = self.resolve_unknown(item.expr)?;
            let id = self.result_column(&item.name, &expr, items, item.pos)?;
            out.push((id, expr));
        }
        Ok(out)
    }
}

/// Adds set-returning functions and subqueries to a relation, each after those whose results it reads.
pub(crate) fn project_sets(
    mut rel: Rel,
    mut calls: Vec<SetCall>,
    mut subqueries: Vec<PendingSubquery>,
) -> Rel {
    loop {
        let mut waiting: Vec<ColId> = calls.iter().map(|c| c.0).collect();
        let (later, now) = readers_of(waiting.clone(), subqueries);
        (rel, subqueries) = (attach_all(rel, now), later);
        waiting.extend(subqueries.iter().filter_map(|p| apply_out(&p.kind)));
        let (later, now): (Vec<_>, Vec<_>) = calls
            .into_iter()
            .partition(|c| c.2.iter().any(|a| expr_cols(a).iter().any(|id| waiting.contains(id))));
        if now.is_empty() {
            return rel;
        }
        rel = Rel::ProjectSet { input: Box::new(rel), calls: now };
        calls = later;
    }
}

/// The subqueries that are not needed for these columns, not even through other subqueries; and the rest.
fn unread_by(
    mut cols: Vec<ColId>,
    mut subqueries: Vec<PendingSubquery>,
) -> (Vec<PendingSubquery>, Vec<PendingSubquery>) {
    let needed = take_needed(&mut subqueries, &mut cols);
    (subqueries, needed)
}

/// The subqueries that need one of these columns, also through other subqueries; and the rest.
fn readers_of(
    mut cols: Vec<ColId>,
    subqueries: Vec<PendingSubquery>,
) -> (Vec<PendingSubquery>, Vec<PendingSubquery>) {
    subqueries.into_iter().partition(|subquery| {
        let reads = !cols.is_empty() && subquery.reads().iter().any(|id| cols.contains(id));
        cols.extend(apply_out(&subquery.kind).filter(|_| reads));
        reads
    })
}
