//! INSERT: its source, and the complete rows that it writes.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{Generated, TableDescriptor, TriggerEvent};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;

use super::{ReturnedRow, finish_returning};
use crate::bind::errors::duplicate_column;
use crate::bind::row_security::{Test, refusal};
use crate::bind::scope::{Clause, PendingSubquery};
use crate::bind::writable::WriteTarget;
use crate::bind::{Binder, attach_all};
use crate::logical::{ColId, Rel, expr_cols};
use crate::parse::ast::{self, ExprKind, NO_POS, Pos, SetExpr, Target};
use crate::plan::{OnConflict, RowStep};

impl Binder<'_> {
    /// The columns that values are given for.
    pub(in crate::bind) fn insert_targets(
        &mut self,
        target: &WriteTarget,
        columns: &[Target],
    ) -> Result<Vec<usize>> {
        if columns.is_empty() {
            return Ok(target.order.clone());
        }
        let mut targets: Vec<usize> = Vec::with_capacity(columns.len());
        for column in columns {
            let ordinal = self.target_column(&target.shown, column)?;
            let is_whole = |other: &Target| other.path.is_empty() || column.path.is_empty();
            if columns.iter().zip(&targets).any(|(other, at)| *at == ordinal && is_whole(other)) {
                return Err(duplicate_column(&column.name.text).at(column.name.pos as usize));
            }
            targets.push(ordinal);
        }
        Ok(targets)
    }

    pub(crate) fn insert(&mut self, insert: &ast::Insert) -> Result<Rel> {
        self.in_scope_of(insert.with.as_deref(), |b| b.insert_inner(insert))
    }

    fn insert_inner(&mut self, insert: &ast::Insert) -> Result<Rel> {
        let target = self.target_table(&insert.table, "insert into", false)?;
        self.note_target_alias(insert.alias.as_ref());
        let table = target.table.clone();
        let mut targets = self.insert_targets(&target, &insert.columns)?;
        let explicit = !insert.columns.is_empty();
        let mut places = targets.clone();
        let with_parts = self.table_with_parts(&target.defaults, insert, &mut places)?;
        // Values that were written as DEFAULT do not count as given.
        let mut defaulted: Vec<bool> = vec![false; targets.len()];
        let (input, given): (Rel, Vec<ColId>) = match &insert.source {
            None => (Rel::unit(), Vec::new()),
            Some(query) => match &query.body {
                SetExpr::Values(rows)
                    if query.with.is_none()
                        && query.order_by.is_empty()
                        && query.limit.is_none()
                        && query.offset.is_none() =>
                {
                    let rows = self.rows_with_variable_fields(rows)?;
                    let width = rows.first().map_or(0, Vec::len).min(targets.len());
                    target.require_stored(&targets[..width], "insert into")?;
                    self.insert_values(&with_parts, &rows, &places, explicit, insert, &mut defaulted)?
                }
                _ => {
                    let mut rel = {
                        let items = std::mem::take(&mut self.level().items);
                        let out = self.query(query);
                        self.level().items = items;
                        out?
                    };
                    let cols = rel.cols();
                    self.check_width(cols.len(), &targets, explicit, &insert.columns, query.pos)?;
                    target.require_stored(&targets[..cols.len()], "insert into")?;
                    let mut given = Vec::with_capacity(cols.len());
                    let mut exprs = Vec::with_capacity(cols.len());
                    for (i, id) in cols.iter().enumerate() {
                        let column = &with_parts.columns[places[i]];
                        if self.cols[*id as usize].ty.ty == Type::Unknown {
                            self.coerce_output(&mut rel, i, ColumnType::plain(column.ty.ty), NO_POS)?;
                        }
                        let value = self.column(*id);
                        let pos = select_item_pos(query, i);
                        let value = self.coerce_assignment(value, pos, column.ty, &column.name)?;
                        let new = self.new_col(column.name.clone(), column.ty);
                        given.push(new);
                        exprs.push((new, value));
                    }
                    (Rel::Project { input: Box::new(rel), exprs }, given)
                }
            },
        };
        self.need(&target, Privileges::INSERT, &targets[..given.len()]);
        let mut values: Vec<Expr> = given.iter().map(|id| self.column(*id)).collect();
        self.join_parts(&table, &insert.columns, &targets, &mut values)?;
        let input = self.attach(input);
        // The default of a view counts as a given value, which a generated column may refuse.
        for at in target.refusable_defaults()? {
            let column =
                catalog::ColumnDescriptor { generated: Generated::No, ..target.defaults.columns[at].clone() };
            let (value, end) = (self.default_of(&column)?, values.len());
            match targets.iter().take(end).position(|own| *own == at) {
                Some(i) if defaulted[i] => (values[i], defaulted[i]) = (value, false),
                Some(_) => {}
                None => {
                    targets.insert(end, at);
                    defaulted.insert(end, false);
                    values.push(value);
                }
            }
        }
        let mut row =
            self.complete_row(&target.defaults, &targets, &values, &defaulted, insert.overriding)?;
        let is_stored = |ordinal: usize| matches!(table.columns[ordinal].generated, Generated::Stored { .. });
        let mut input = input;
        // Row by row, generated columns are computed from the row itself.
        if (0..row.len()).any(is_stored) && !target.is_by_row(&[TriggerEvent::Insert]) {
            // Values that generated columns read are computed once, below: a second nextval() would give another
            // value.
            let mut exprs: Vec<(ColId, Expr)> = given.iter().map(|id| (*id, self.column(*id))).collect();
            let before = exprs.len();
            for (ordinal, value) in row.iter_mut().enumerate() {
                if !is_stored(ordinal) && !matches!(value, Expr::Column(..) | Expr::Const(..)) {
                    let id = self.new_col(table.columns[ordinal].name.clone(), table.columns[ordinal].ty);
                    exprs.push((id, std::mem::replace(value, self.column(id))));
                }
            }
            if exprs.len() > before {
                input = Rel::Project { input: Box::new(input), exprs };
            }
            for ordinal in (0..table.columns.len()).filter(|o| is_stored(*o)) {
                row[ordinal] = self.generated_value(&table, ordinal, &row)?;
            }
        }
        let cols = self.table_cols(&table);
        let existing = self.table_cols(&table);
        self.note_written_row(&table, &cols);
        if insert.on_conflict.is_none() {
            // Nothing reads this row, but the columns of a view are computed for it.
            self.note_written_row(&table, &existing);
        }
        self.may_read(&target, &cols)?;
        self.may_read(&target, &existing)?;
        let checks = self.checks(&table, &cols)?;
        let mut plans = Vec::new();
        let on_conflict = match &insert.on_conflict {
            Some(clause) => {
                Some(self.on_conflict(&target, insert, clause, (&existing, &cols), &mut plans)?)
            }
            None => None,
        };
        self.level().items = vec![self.target_item(&target, insert.alias.as_ref(), &cols)];
        let is_upsert = on_conflict.is_some() && !insert.returning.is_empty();
        let xmax = if is_upsert { self.add_xmax(&table, &existing) } else { None };
        let returns_old =
            insert.row_aliases.is_some() && is_upsert && table.kind == catalog::RelationKind::Table;
        let old = if returns_old { ReturnedRow::Sometimes(&existing) } else { ReturnedRow::Never };
        self.add_row_aliases(insert.row_aliases.as_deref(), &target, [old, ReturnedRow::Always(&cols)])?;
        let available: Vec<ColId> =
            cols.iter().chain(existing.iter().filter(|_| returns_old)).copied().collect();
        let (mut returning, mut wrap) = self.returning(&insert.returning, &available)?;
        let mut updates = None;
        let may_update = matches!(on_conflict, Some(OnConflict::Update { .. }));
        let events = &[TriggerEvent::Insert, TriggerEvent::Update][..1 + usize::from(may_update)];
        let is_by_row = !plans.is_empty() || target.is_by_row(events);
        let reads = target.policies.is_some() && (self.reads_any(&cols) || self.reads_any(&existing));
        let tests = &[Test::New(Privileges::INSERT), Test::NewVisible][..1 + usize::from(reads)];
        if let Some(policies) = target.policies.as_ref().filter(|_| is_by_row) {
            plans.push((RowStep::InsertPolicy, self.policy_plan(policies, tests, &cols)?));
            if let Some(OnConflict::Update { filter, .. }) = &on_conflict {
                let (found, mut subqueries) = (self.columns(&existing), Vec::new());
                let violation = self.conflict_violation(policies, &found, filter.clone(), &mut subqueries)?;
                plans.push((RowStep::ConflictPolicy, self.row_plan(vec![refusal(violation)], subqueries)));
                let tests = [Test::New(Privileges::UPDATE), Test::NewVisible];
                plans.push((RowStep::UpdatePolicy, self.policy_plan(policies, &tests, &cols)?));
            }
        } else if let Some(policies) = &target.policies {
            input = self.check_new_rows(input, &mut row, policies, tests)?;
            if let Some(OnConflict::Update { index, filter, .. }) = &on_conflict {
                let ids = (existing.as_slice(), cols.as_slice());
                input = self.check_conflicting_rows(input, &target, *index, filter.as_ref(), ids, &row)?;
                // The updated rows are checked afterwards, because only then their values are known.
                let both = cols.iter().chain(&existing).map(|id| (*id, self.column(*id))).collect();
                let shown = std::mem::replace(&mut returning, both);
                wrap = wrap.or(Some((Vec::new(), shown)));
                updates = Some(policies);
            }
        }
        if let Some(xmax) = xmax {
            xmax.compute(&mut returning, wrap.is_some());
        }
        let ids = (existing.clone(), cols.clone());
        let mut rel = Rel::Insert {
            table,
            input: Box::new(input),
            row,
            on_conflict,
            checks,
            cols,
            existing,
            returning,
        };
        if is_by_row {
            rel = self.by_row(rel, &target, (&ids.1, &ids.0), plans)?;
        }
        if let Some(policies) = updates {
            rel = self.check_updated_rows(rel, &target.table, policies, (&ids.0, &ids.1))?;
        }
        Ok(finish_returning(rel, wrap))
    }

    /// The complete row of an INSERT, without generated columns. `values` has the values of some columns; the others
    /// get their defaults.
    pub(crate) fn complete_row(
        &mut self,
        table: &TableDescriptor,
        targets: &[usize],
        given: &[Expr],
        defaulted: &[bool],
        overriding: Option<bool>,
    ) -> Result<Vec<Expr>> {
        let mut row: Vec<Expr> = Vec::with_capacity(table.columns.len());
        for (ordinal, column) in table.columns.iter().enumerate() {
            let place = targets.iter().position(|t| *t == ordinal).filter(|i| *i < given.len());
            let is_given = place.is_some_and(|i| !defaulted[i]);
            let mut use_default = !is_given;
            match &column.generated {
                Generated::Identity { always, .. } if is_given => match overriding {
                    None if *always => {
                        return Err(Error::new(
                            sqlstate::GENERATED_ALWAYS,
                            format!("cannot insert a non-DEFAULT value into column \"{}\"", column.name),
                        )
                        .detail(format!(
                            "Column \"{}\" is an identity column defined as GENERATED ALWAYS.",
                            column.name
                        ))
                        .hint("Use OVERRIDING SYSTEM VALUE to override."));
                    }
                    Some(false) => use_default = true,
                    _ => {}
                },
                Generated::Stored { .. } if is_given => {
                    return Err(Error::new(
                        sqlstate::GENERATED_ALWAYS,
                        format!("cannot insert a non-DEFAULT value into column \"{}\"", column.name),
                    )
                    .detail(format!("Column \"{}\" is a generated column.", column.name)));
                }
                _ => {}
            }
            row.push(match place {
                Some(i) if !use_default => given[i].clone(),
                _ if column.hidden
                    && column.default.is_none()
                    && !matches!(column.generated, Generated::Identity { .. }) =>
                {
                    // `exec` generates the hidden row id.
                    crate::bind::call::null_of(column.ty.ty)
                }
                _ if matches!(column.generated, Generated::Stored { .. }) => {
                    crate::bind::call::null_of(column.ty.ty)
                }
                _ => self.default_in(table, column)?,
            });
        }
        Ok(row)
    }

    pub(crate) fn check_width(
        &self,
        width: usize,
        targets: &[usize],
        explicit: bool,
        columns: &[Target],
        pos: Pos,
    ) -> Result<()> {
        if width > targets.len() {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "INSERT has more expressions than target columns",
            )
            .at(pos as usize));
        }
        if explicit && width < targets.len() {
            let at = columns.get(width).map_or(pos, |t| t.name.pos);
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "INSERT has more target columns than expressions",
            )
            .at(at as usize));
        }
        Ok(())
    }

    fn insert_values(
        &mut self,
        table: &Arc<TableDescriptor>,
        rows: &[Vec<ast::Expr>],
        targets: &[usize],
        explicit: bool,
        insert: &ast::Insert,
        defaulted: &mut [bool],
    ) -> Result<(Rel, Vec<ColId>)> {
        let width = rows.first().map_or(0, Vec::len);
        for row in rows {
            if row.len() != width {
                return Err(Error::new(sqlstate::SYNTAX_ERROR, "VALUES lists must all be the same length")
                    .at(row.first().map_or(NO_POS, |e| e.pos) as usize));
            }
        }
        let extra = rows.first().and_then(|r| r.get(targets.len())).map_or(NO_POS, |e| e.pos);
        self.check_width(width, targets, explicit, &insert.columns, extra)?;
        let mut given = Vec::with_capacity(width);
        for (i, target) in targets.iter().take(width).enumerate() {
            let column = &table.columns[*target];
            given.push(self.new_col(column.name.clone(), column.ty));
            defaulted[i] = rows.iter().all(|r| matches!(r[i].kind, ExprKind::Default));
            if !defaulted[i]
                && rows.iter().any(|r| matches!(r[i].kind, ExprKind::Default))
                && matches!(column.generated, Generated::Stored { .. })
            {
                return Err(Error::new(
                    sqlstate::GENERATED_ALWAYS,
                    format!("cannot insert a non-DEFAULT value into column \"{}\"", column.name),
                )
                .detail(format!("Column \"{}\" is a generated column.", column.name)));
            }
        }
        let mut out: Vec<Vec<Expr>> = Vec::with_capacity(rows.len());
        self.level().clause = if rows.len() == 1 { Clause::InsertRow } else { Clause::Values };
        for row in rows {
            let mut bound = Vec::with_capacity(width);
            for (i, e) in row.iter().enumerate() {
                let column = &table.columns[targets[i]];
                if matches!(e.kind, ExprKind::Default) {
                    // If all rows have DEFAULT here, `complete_row` adds the default, so that it is evaluated once.
                    let is_replaced = match column.generated {
                        Generated::Stored { .. } => true,
                        Generated::Identity { .. } => insert.overriding == Some(false),
                        Generated::No => false,
                    };
                    bound.push(if defaulted[i] || is_replaced {
                        crate::bind::call::null_of(column.ty.ty)
                    } else {
                        self.default_in(table, column)?
                    });
                    continue;
                }
                // ARRAY[…] of literals takes the column's element type.
                let value = self.expr(e)?;
                bound.push(self.coerce_assignment(value, e.pos, column.ty, &column.name)?);
            }
            out.push(bound);
        }
        let pending = std::mem::take(&mut self.level().pending);
        let sets = std::mem::take(&mut self.level().sets);
        if !sets.is_empty() {
            let input = Box::new(crate::bind::query::project_sets(Rel::unit(), sets, pending));
            let exprs = given.iter().copied().zip(out.into_iter().flatten()).collect();
            return Ok((Rel::Project { input, exprs }, given));
        }
        let rel = self.rows_with_pending(&given, out, pending);
        Ok((rel, given))
    }

    /// Rows of expressions, with the subqueries that they contain.
    fn rows_with_pending(
        &mut self,
        cols: &[ColId],
        mut rows: Vec<Vec<Expr>>,
        pending: Vec<PendingSubquery>,
    ) -> Rel {
        if pending.is_empty() {
            return Rel::Values { cols: cols.to_vec(), rows };
        }
        if rows.len() == 1
            && let Some(row) = rows.pop()
        {
            let input = attach_all(Rel::unit(), pending);
            return Rel::Project { input: Box::new(input), exprs: cols.iter().copied().zip(row).collect() };
        }
        let mut pending = pending;
        let mut inputs = Vec::with_capacity(rows.len());
        for row in rows {
            let mut used: Vec<ColId> = Vec::new();
            for e in &row {
                used.extend(expr_cols(e));
            }
            let mine = crate::bind::take_needed(&mut pending, &mut used);
            let exprs = row
                .into_iter()
                .map(|e| {
                    let ty = self.column_type(&e);
                    (self.new_col("column", ty), e)
                })
                .collect();
            inputs.push(Rel::Project { input: Box::new(attach_all(Rel::unit(), mine)), exprs });
        }
        Rel::Append { inputs, cols: cols.to_vec() }
    }
}

fn select_item_pos(query: &ast::Query, i: usize) -> Pos {
    match &query.body {
        SetExpr::Select(select) => select.items.get(i).map_or(NO_POS, |item| match &item.expr.kind {
            ExprKind::Cast(inner, _) => inner.pos.min(item.expr.pos),
            _ => item.expr.pos,
        }),
        _ => NO_POS,
    }
}
