//! UPDATE, and the assignments of SET.

use catalog::access::Privileges;
use catalog::{Generated, TableDescriptor, TriggerEvent};
use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::Expr;

use super::{ReturnedRow, finish_returning};
use crate::bind::Binder;
use crate::bind::row_security::{Test, refusal};
use crate::bind::scope::Clause;
use crate::bind::writable::WriteTarget;
use crate::logical::{ColId, Rel, volatile};
use crate::parse::ast::{self, ExprKind, SetClause};
use crate::plan::RowStep;

impl Binder<'_> {
    pub(crate) fn update(&mut self, update: &ast::Update) -> Result<Rel> {
        self.in_scope_of(update.with.as_deref(), |b| b.update_inner(update))
    }

    fn update_inner(&mut self, update: &ast::Update) -> Result<Rel> {
        let target = self.target_table(&update.table, "update", update.only)?;
        self.note_target_alias(update.alias.as_ref());
        let table = target.table.clone();
        let (rel, old, from_items) = self.target_and_from(&target, update.alias.as_ref(), &update.from)?;
        let rel = self.filtered(rel, update.filter.as_ref(), (&target, &old))?;
        let mut once = Vec::new();
        let mut set = self.assignments(&target, &update.set, &old, &mut once)?;
        if update.filter.as_ref().is_some_and(|filter| matches!(filter.kind, ExprKind::CurrentOf(_)))
            && set.iter().any(|(at, _)| self.is_cursor_key(&table, *at))
        {
            return Err(Error::unsupported("changing a primary key with WHERE CURRENT OF")
                .hint("A cursor finds its row by the primary key. Name the key in WHERE instead."));
        }
        let mut input = self.attach(rel);
        let mut shown = input.cols();
        // The update replaces the old row in its input, so RETURNING reads a copy.
        let mut copied = Vec::new();
        if update.row_aliases.is_some() {
            copied = self.table_cols(&table);
            self.may_read(&target, &copied)?;
            once.extend(copied.iter().copied().zip(self.columns(&old)));
        }
        if !once.is_empty() {
            let mut exprs: Vec<(ColId, Expr)> = shown.iter().map(|id| (*id, self.column(*id))).collect();
            exprs.extend(once);
            input = Rel::Project { input: Box::new(input), exprs };
        }
        let cols = self.table_cols(&table);
        self.note_written_row(&table, &cols);
        self.may_read(&target, &cols)?;
        let mut checks = self.checks(&table, &cols)?;
        let item = self.target_item(&target, update.alias.as_ref(), &cols);
        shown.extend(&copied);
        let mut available = cols.clone();
        available.extend(shown.into_iter().filter(|id| !old.contains(id)));
        self.level().items = std::iter::once(item).chain(from_items).collect();
        self.add_row_aliases(
            update.row_aliases.as_deref(),
            &target,
            [ReturnedRow::Always(&copied), ReturnedRow::Always(&cols)],
        )?;
        let (returning, wrap) = self.returning(&update.returning, &available)?;
        let (is_by_row, mut plans) = (target.is_by_row(&[TriggerEvent::Update]), Vec::new());
        if let Some(policies) = &target.policies {
            let reads = self.reads_any(&old) || self.reads_any(&cols) || self.reads_any(&copied);
            self.hide_targets(&mut input, &target, &old, Privileges::UPDATE, reads)?;
            let tests = &[Test::New(Privileges::UPDATE), Test::NewVisible][..1 + usize::from(reads)];
            let mut subqueries = Vec::new();
            let violation = self.violation(policies, tests, &self.columns(&cols), &mut subqueries)?;
            if is_by_row {
                plans.push((RowStep::UpdatePolicy, self.row_plan(vec![refusal(violation)], subqueries)));
            } else if subqueries.is_empty() {
                // With the scan directly below it, the update locks its rows as it reads them.
                checks.insert(0, (String::new(), refusal(violation)));
            } else {
                let mut row = self.columns(&old);
                set.iter().for_each(|(ordinal, value)| row[*ordinal] = value.clone());
                input = self.check_new_rows(input, &mut row, policies, tests)?;
                set.iter_mut().for_each(|(ordinal, value)| *value = row[*ordinal].clone());
            }
        }
        let new = is_by_row.then(|| cols.clone());
        let mut rel = Rel::Update { table, input: Box::new(input), old, set, checks, cols, returning };
        if let Some(new) = new {
            rel = self.by_row(rel, &target, (&new, &[]), plans)?;
        }
        Ok(finish_returning(rel, wrap))
    }

    /// The assignments of SET as (ordinal, value), with those to generated columns. If a generated column reads a
    /// volatile value, that value must be computed once: it goes into `once`, and the assignments read its column.
    pub(in crate::bind) fn assignments(
        &mut self,
        written: &WriteTarget,
        clauses: &[SetClause],
        old: &[ColId],
        once: &mut Vec<(ColId, Expr)>,
    ) -> Result<Vec<(usize, Expr)>> {
        let table = &written.table;
        self.level().clause = Clause::Set;
        let mut out: Vec<(usize, Expr)> = Vec::new();
        for clause in clauses {
            let targets = match clause {
                SetClause::One(target, _) => std::slice::from_ref(target),
                SetClause::Many(targets, _) => targets,
            };
            for target in targets {
                let named = |c: &catalog::ColumnDescriptor| !c.hidden && c.name == target.name.text.as_str();
                written.require_stored(written.shown.columns.iter().position(named).as_slice(), "update")?;
            }
            match clause {
                SetClause::One(target, e) => {
                    self.set_target(written, target, e, old, &mut out)?;
                }
                SetClause::Many(targets, e) => match &e.kind {
                    ExprKind::Row(items) => {
                        let items = self.row_items(items)?;
                        if items.len() != targets.len() {
                            return Err(Error::new(
                                sqlstate::SYNTAX_ERROR,
                                "number of columns does not match number of values",
                            )
                            .at(e.pos as usize));
                        }
                        for (target, (item, field)) in targets.iter().zip(items) {
                            match field {
                                Some(value) => {
                                    self.set_bound(written, target, (value, item.pos), old, &mut out)?
                                }
                                None => self.set_target(written, target, item, old, &mut out)?,
                            }
                        }
                    }
                    ExprKind::Subquery(query) => {
                        let inner = self.subquery_row(query, targets.len(), e.pos).map_err(|err| {
                            if err.fields().message.starts_with("subquery has too") {
                                Error::new(
                                    sqlstate::SYNTAX_ERROR,
                                    "number of columns does not match number of values",
                                )
                                .at(e.pos as usize)
                            } else {
                                err
                            }
                        })?;
                        for (target, value) in targets.iter().zip(inner) {
                            self.set_bound(written, target, (value, e.pos), old, &mut out)?;
                        }
                    }
                    _ if targets.len() == 1 => {
                        self.set_target(written, &targets[0], e, old, &mut out)?;
                    }
                    _ => {
                        return Err(Error::new(
                            sqlstate::FEATURE_NOT_SUPPORTED,
                            "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression",
                        )
                        .at(e.pos as usize));
                    }
                },
            }
        }
        self.need(written, Privileges::UPDATE, &out.iter().map(|(ordinal, _)| *ordinal).collect::<Vec<_>>());
        // Row TTL: a row that is written expires later, unless the statement says when.
        if let Some(at) = table.expiration_column().filter(|at| out.iter().all(|(set, _)| set != at)) {
            out.push((at, self.default_of(&table.columns[at])?));
        }
        // Generated columns are computed from the new values.
        let stored =
            |column: &catalog::ColumnDescriptor| matches!(column.generated, Generated::Stored { .. });
        if table.columns.iter().any(stored) {
            for (ordinal, value) in &mut out {
                if volatile(value) {
                    let column = &table.columns[*ordinal];
                    let id = self.new_col(column.name.clone(), column.ty);
                    once.push((id, std::mem::replace(value, self.column(id))));
                }
            }
        }
        let row: Vec<Expr> = (0..table.columns.len())
            .map(|i| match out.iter().find(|(o, _)| *o == i) {
                Some((_, value)) => value.clone(),
                None => self.column(old[i]),
            })
            .collect();
        for (ordinal, column) in table.columns.iter().enumerate() {
            if matches!(column.generated, Generated::Stored { .. }) {
                let value = self.generated_value(table, ordinal, &row)?;
                out.retain(|(o, _)| *o != ordinal);
                out.push((ordinal, value));
            }
        }
        Ok(out)
    }

    /// The items of ROW(…). A `t.*` or `(value).*` comes once for each of its fields, with the value of the field.
    fn row_items<'e>(&mut self, items: &'e [ast::Expr]) -> Result<Vec<(&'e ast::Expr, Option<Expr>)>> {
        let mut out = Vec::with_capacity(items.len());
        for item in items {
            if !matches!(item.kind, ExprKind::Star(_) | ExprKind::FieldStar(_)) {
                out.push((item, None));
            } else if let Expr::Row(fields, _) = self.row_constructor(std::slice::from_ref(item))? {
                out.extend(fields.into_iter().map(|field| (item, Some(field))));
            }
        }
        Ok(out)
    }

    /// Adds the assignment of a value that is bound already.
    fn set_bound(
        &mut self,
        written: &WriteTarget,
        target: &ast::Target,
        (value, pos): (Expr, ast::Pos),
        old: &[ColId],
        out: &mut Vec<(usize, Expr)>,
    ) -> Result<()> {
        let (table, ordinal) = (&written.table, self.target_column(&written.shown, target)?);
        let column = &table.columns[ordinal];
        refuse_generated(column)?;
        if !target.path.is_empty() {
            return self.push_part(table, out, (ordinal, target), value, old);
        }
        let value = self.coerce_assignment(value, pos, column.ty, &column.name)?;
        self.push_assignment(table, out, ordinal, value)
    }

    fn set_target(
        &mut self,
        written: &WriteTarget,
        target: &ast::Target,
        e: &ast::Expr,
        old: &[ColId],
        out: &mut Vec<(usize, Expr)>,
    ) -> Result<()> {
        let (table, ordinal) = (&written.table, self.target_column(&written.shown, target)?);
        crate::bind::assign::refuse_default(target, e)?;
        if target.path.is_empty() || matches!(table.columns[ordinal].generated, Generated::Stored { .. }) {
            if written.has_view_default(ordinal) {
                refuse_generated(&written.defaults.columns[ordinal])?;
            }
            let value = self.assigned(written, ordinal, e)?;
            return self.push_assignment(table, out, ordinal, value);
        }
        let value = self.expr(e)?;
        self.push_part(table, out, (ordinal, target), value, old)
    }

    /// Adds an assignment to a part of a column. It applies to the result of earlier ones for the same column.
    fn push_part(
        &mut self,
        table: &TableDescriptor,
        out: &mut Vec<(usize, Expr)>,
        (ordinal, target): (usize, &ast::Target),
        value: Expr,
        old: &[ColId],
    ) -> Result<()> {
        let column = &table.columns[ordinal];
        let whole = match out
            .iter()
            .position(|(at, value)| *at == ordinal && sql_eval::functions::assign::is_assign_call(value))
        {
            Some(earlier) => out.remove(earlier).1,
            None => self.column(old[ordinal]),
        };
        let value = self.assign_part(whole, column.ty, &column.name, &target.path, value, target.name.pos)?;
        self.push_assignment(table, out, ordinal, value)
    }

    fn assigned(&mut self, written: &WriteTarget, ordinal: usize, e: &ast::Expr) -> Result<Expr> {
        let column = &written.defaults.columns[ordinal];
        if matches!(e.kind, ExprKind::Default) {
            return match column.generated {
                Generated::Stored { .. } => Ok(crate::bind::call::null_of(column.ty.ty)),
                Generated::No if written.without_default.contains(&ordinal) => {
                    self.default_of(&catalog::ColumnDescriptor { default: None, ..column.clone() })
                }
                _ => self.default_of(column),
            };
        }
        refuse_generated(column)?;
        let value = self.expr(e)?;
        self.coerce_assignment(value, e.pos, column.ty, &column.name)
    }

    fn push_assignment(
        &self,
        table: &TableDescriptor,
        out: &mut Vec<(usize, Expr)>,
        ordinal: usize,
        value: Expr,
    ) -> Result<()> {
        if out.iter().any(|(o, _)| *o == ordinal) {
            return Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                format!("multiple assignments to same column \"{}\"", table.columns[ordinal].name),
            ));
        }
        out.push((ordinal, value));
        Ok(())
    }
}

/// Returns 428C9 if DEFAULT is the only value that SET can give to a column.
fn refuse_generated(column: &catalog::ColumnDescriptor) -> Result<()> {
    let what = match column.generated {
        Generated::Identity { always: true, .. } => "an identity column defined as GENERATED ALWAYS",
        Generated::Stored { .. } => "a generated column",
        _ => return Ok(()),
    };
    let message = format!("column \"{}\" can only be updated to DEFAULT", column.name);
    Err(Error::new(sqlstate::GENERATED_ALWAYS, message)
        .detail(format!("Column \"{}\" is {what}.", column.name)))
}
