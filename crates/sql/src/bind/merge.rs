//! MERGE: the rows of the source, each with the matching row of the table, and the actions for them.

mod join;
mod returning;

use catalog::access::Privileges;
use catalog::{Generated, TriggerEvent};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;

use self::join::MergeJoin;
use super::dml::finish_returning;
use super::row_security::{Policies, Test, refusal};
use super::scope::Clause;
use super::writable::WriteTarget;
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel, volatile};
use crate::parse::ast::{self, ExprKind, MergeMatch, NO_POS, Target};
use crate::plan::{MergeAction, MergeStep, RowStep};

impl Binder<'_> {
    pub(crate) fn merge(&mut self, merge: &ast::Merge) -> Result<Rel> {
        self.in_scope_of(merge.with.as_deref(), |b| b.merge_inner(merge))
    }

    fn merge_inner(&mut self, merge: &ast::Merge) -> Result<Rel> {
        for rows in [MergeMatch::Both, MergeMatch::OnlySource, MergeMatch::OnlyTarget] {
            let steps = merge.steps.iter().filter(|step| step.rows == rows);
            if steps.rev().skip(1).any(|step| step.when.is_none()) {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "unreachable WHEN clause specified after unconditional WHEN clause",
                ));
            }
        }
        let event = |step: &ast::MergeStep| match step.action {
            ast::MergeAction::Nothing => None,
            ast::MergeAction::Delete => Some(TriggerEvent::Delete),
            ast::MergeAction::Update(_) => Some(TriggerEvent::Update),
            ast::MergeAction::Insert { .. } => Some(TriggerEvent::Insert),
        };
        self.views.merge_events = merge.steps.iter().filter_map(event).collect();
        let target = self.target_table(&merge.table, "merge into", merge.only)?;
        self.note_target_alias(merge.alias.as_ref());
        let table = target.table.clone();
        let (joined, join) = self.merge_join(merge, &target)?;
        let available = joined.cols();
        let old = join.old.clone();
        let mut once = Vec::new();
        let mut steps = Vec::with_capacity(merge.steps.len());
        let mut refuted: Vec<Expr> = Vec::new();
        for step in &merge.steps {
            steps.push(self.merge_step(step, &target, &join, &mut refuted, &mut once)?);
        }
        let mut input = self.attach(joined);
        if !once.is_empty() {
            let mut exprs: Vec<(ColId, Expr)> =
                input.cols().iter().map(|id| (*id, self.column(*id))).collect();
            exprs.extend(once);
            input = Rel::Project { input: Box::new(input), exprs };
        }
        if steps.iter().all(|step| matches!(step.action, MergeAction::Nothing)) {
            self.need(&target, Privileges::SELECT, &[]);
        }
        let cols = self.table_cols(&table);
        self.note_written_row(&table, &cols);
        self.may_read(&target, &cols)?;
        let outcome = self.merge_outcome(merge, &target, &join, &cols)?;
        let (returning, wrap) =
            self.returning(&merge.returning, &[&available[..], &cols[..], &outcome[..]].concat())?;
        let inserted =
            &[Test::New(Privileges::INSERT), Test::NewVisible][..1 + usize::from(!returning.is_empty())];
        let is_by_row = target.is_by_row(&MergeStep::events(&steps));
        if let (Some(policies), Some(first)) = (&target.policies, old.first()) {
            self.hide_rows(&mut input, *first, policies, Privileges::SELECT)?;
            input = self.check_steps(
                input,
                policies,
                &mut steps,
                refuted,
                &old,
                (!is_by_row).then_some(inserted),
            )?;
        }
        let checks = self.checks(&table, &cols)?;
        let (events, mut plans) = (MergeStep::events(&steps), Vec::new());
        let rel = Rel::Merge {
            table,
            input: Box::new(input),
            old,
            steps,
            checks,
            cols: cols.clone(),
            outcome,
            returning,
        };
        if !is_by_row {
            return Ok(finish_returning(rel, wrap));
        }
        for (policies, event) in target.policies.iter().flat_map(|p| events.iter().map(move |e| (p, e))) {
            let (step, tests) = match event {
                TriggerEvent::Insert => (RowStep::InsertPolicy, inserted),
                TriggerEvent::Update => {
                    (RowStep::UpdatePolicy, &[Test::New(Privileges::UPDATE), Test::NewVisible][..])
                }
                _ => continue,
            };
            plans.push((step, self.policy_plan(policies, tests, &cols)?));
        }
        Ok(finish_returning(self.by_row(rel, &target, (&cols, &[]), plans)?, wrap))
    }

    /// A WHEN clause. `refuted` has the conditions of those before it, and gets its own.
    fn merge_step(
        &mut self,
        step: &ast::MergeStep,
        target: &WriteTarget,
        join: &MergeJoin,
        refuted: &mut Vec<Expr>,
        once: &mut Vec<(ColId, Expr)>,
    ) -> Result<MergeStep> {
        self.level().items = join.scope(step.rows);
        let side = join.test(step.rows);
        let from = self.level().pending.len();
        let when = match &step.when {
            Some(e) => {
                let bound = self.in_clause(Clause::MergeWhen, |b| b.expr(e))?;
                Some(self.coerce_bool(bound, e.pos, "WHEN")?)
            }
            None => None,
        };
        super::conditional_subqueries::only_where(
            &mut self.level().pending[from..],
            refuted,
            vec![side.clone()],
        );
        let from = self.level().pending.len();
        let action = match &step.action {
            ast::MergeAction::Nothing => MergeAction::Nothing,
            ast::MergeAction::Delete => {
                self.need(target, Privileges::DELETE, &[]);
                MergeAction::Delete
            }
            ast::MergeAction::Update(set) => {
                MergeAction::Update(self.assignments(target, set, &join.old, once)?)
            }
            ast::MergeAction::Insert { columns, overriding, values } => {
                MergeAction::Insert(self.merge_insert(target, columns, *overriding, values, once)?)
            }
        };
        let holds: Vec<Expr> = std::iter::once(side).chain(when).collect();
        super::conditional_subqueries::only_where(&mut self.level().pending[from..], refuted, holds.clone());
        refuted.push(Expr::And(holds));
        Ok(MergeStep { when: refuted.last().cloned(), action })
    }

    /// Fails for a row whose step the policies refuse. `applies` has the condition of each step. `inserted` has the tests of
    /// inserted rows. It is `None` if the statement runs row by row, and checks new rows later.
    fn check_steps(
        &mut self,
        input: Rel,
        policies: &Policies,
        steps: &mut [MergeStep],
        applies: Vec<Expr>,
        old: &[ColId],
        inserted: Option<&[Test]>,
    ) -> Result<Rel> {
        let is_by_row = inserted.is_none();
        // The step of a row is chosen once, and so are its values.
        let number = |at: usize| Expr::Const(Datum::Int8(at as i64), Type::Int8);
        let whens = applies.into_iter().enumerate().map(|(at, applies)| (applies, number(at))).collect();
        let mut chosen = Expr::Case { whens, otherwise: None, ty: Type::Int8 };
        let input = self.compute_once(input, std::iter::once(&mut chosen));
        let only_for = |at: usize, value: Expr| {
            let is_chosen = Expr::IsDistinct {
                left: Box::new(chosen.clone()),
                right: Box::new(number(at)),
                negated: true,
            };
            Expr::Case { ty: value.ty(), whens: vec![(is_chosen, value)], otherwise: None }
        };
        for (at, step) in steps.iter_mut().enumerate() {
            step.when = Some(Expr::bool(true));
            for value in step.exprs_mut() {
                *value = only_for(at, value.clone());
            }
        }
        let input = self.compute_once(input, steps.iter_mut().flat_map(MergeStep::exprs_mut));
        let (old, mut subqueries, mut conds) = (self.columns(old), Vec::new(), Vec::new());
        for (at, step) in steps.iter().enumerate() {
            let mut test = |b: &mut Self, tests: &[Test], row: &[Expr]| {
                conds.push(refusal(only_for(at, b.violation(policies, tests, row, &mut subqueries)?)));
                Ok::<(), Error>(())
            };
            match &step.action {
                MergeAction::Nothing => {}
                MergeAction::Insert(_) if is_by_row => {}
                MergeAction::Update(_) if is_by_row => test(self, &[Test::Target(Privileges::UPDATE)], &old)?,
                MergeAction::Delete => test(self, &[Test::Target(Privileges::DELETE)], &old)?,
                MergeAction::Insert(row) => test(self, inserted.unwrap_or_default(), row)?,
                MergeAction::Update(set) => {
                    test(self, &[Test::Target(Privileges::UPDATE)], &old)?;
                    let mut new = old.clone();
                    set.iter().for_each(|(ordinal, value)| new[*ordinal] = value.clone());
                    test(self, &[Test::New(Privileges::UPDATE), Test::NewVisible], &new)?;
                }
            }
        }
        Ok(Rel::Filter { input: Box::new(attach_all(input, subqueries)), conds })
    }

    /// The complete row of INSERT. As in assignments, values that generated columns read are computed once.
    fn merge_insert(
        &mut self,
        target: &WriteTarget,
        columns: &[Target],
        overriding: Option<bool>,
        values: &[ast::Expr],
        once: &mut Vec<(ColId, Expr)>,
    ) -> Result<Vec<Expr>> {
        let table = &target.table;
        let targets = self.insert_targets(target, columns)?;
        if let Some(part) = columns.iter().find(|column| !column.path.is_empty()) {
            return Err(
                Error::unsupported("inserting a part of a column with MERGE").at(part.name.pos as usize)
            );
        }
        let extra = values.get(targets.len()).map_or(NO_POS, |e| e.pos);
        self.check_width(values.len(), &targets, !columns.is_empty(), columns, extra)?;
        target.require_stored(&targets[..values.len()], "merge into")?;
        if !target.refusable_defaults()?.is_empty() {
            return Err(Error::unsupported("MERGE into a view that has a default for a generated column"));
        }
        self.need(target, Privileges::INSERT, &targets[..values.len()]);
        self.level().clause = Clause::InsertTarget;
        let mut given = Vec::with_capacity(values.len());
        let mut defaulted = Vec::with_capacity(values.len());
        for (e, at) in values.iter().zip(&targets) {
            let column = &table.columns[*at];
            let is_default = matches!(e.kind, ExprKind::Default);
            defaulted.push(is_default);
            given.push(if is_default {
                super::call::null_of(column.ty.ty)
            } else {
                let value = self.expr(e)?;
                self.coerce_assignment(value, e.pos, column.ty, &column.name)?
            });
        }
        let mut row = self.complete_row(&target.defaults, &targets, &given, &defaulted, overriding)?;
        let is_stored = |ordinal: usize| matches!(table.columns[ordinal].generated, Generated::Stored { .. });
        if !(0..row.len()).any(is_stored) {
            return Ok(row);
        }
        for (column, value) in table.columns.iter().zip(&mut row) {
            if volatile(value) {
                let id = self.new_col(column.name.clone(), column.ty);
                once.push((id, std::mem::replace(value, self.column(id))));
            }
        }
        for ordinal in (0..row.len()).filter(|at| is_stored(*at)) {
            row[ordinal] = self.generated_value(table, ordinal, &row)?;
        }
        Ok(row)
    }
}
