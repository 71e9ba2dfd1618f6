//! MERGE: the rows of the source, each with the matching row of the table, and the actions for them.

use catalog::access::Privileges;
use catalog::{Generated, RelationKind, TriggerEvent};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;

use super::row_security::{Policies, Test, refusal};
use super::scope::{Clause, ScopeItem};
use super::writable::WriteTarget;
use super::{Binder, attach_all};
use crate::logical::{ColId, Rel, volatile};
use crate::parse::ast::{self, ExprKind, NO_POS, Target};
use crate::plan::{JoinKind, MergeAction, MergeStep, RowStep};

impl Binder<'_> {
    pub(crate) fn merge(&mut self, merge: &ast::Merge) -> Result<Rel> {
        self.in_scope_of(merge.with.as_deref(), |b| b.merge_inner(merge))
    }

    fn merge_inner(&mut self, merge: &ast::Merge) -> Result<Rel> {
        for matched in [true, false] {
            let steps = merge.steps.iter().filter(|step| step.matched == matched);
            if steps.rev().skip(1).any(|step| step.when.is_none()) {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "unreachable WHEN clause specified after unconditional WHEN clause",
                ));
            }
        }
        if let Some(view) =
            self.find_table(&merge.table)?.filter(|t| matches!(t.kind, RelationKind::View { .. }))
        {
            return Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                format!("cannot execute MERGE on relation \"{}\"", view.name),
            )
            .detail("This operation is not supported for views."));
        }
        let target = self.target_table(&merge.table, "merge into", merge.only)?;
        let table = target.table.clone();
        let (scan, old) = self.scan(&table);
        self.may_read(&target, &old)?;
        let own = self.target_item(&target, merge.alias.as_ref(), &old);
        let source = self.from_list(std::slice::from_ref(&merge.source))?;
        let others = std::mem::take(&mut self.level().items);
        if let Some(clash) = others.iter().find(|i| i.rel_visible && i.name == own.name) {
            let name = clash.name.clone().unwrap_or_default();
            return Err(Error::new(
                sqlstate::DUPLICATE_ALIAS,
                format!("name \"{name}\" specified more than once"),
            )
            .detail("The name is used both as MERGE target table and data source."));
        }
        self.show(&own, &others, true);
        let on = self.in_clause(Clause::On, |b| {
            let found = b.expr(&merge.on)?;
            b.coerce_bool(found, merge.on.pos, "JOIN/ON")
        })?;
        let pending = std::mem::take(&mut self.level().pending);
        // Rows of the source without a match are needed only if there is a WHEN NOT MATCHED.
        let inserts = merge.steps.iter().any(|step| !step.matched);
        let kind = if inserts { JoinKind::Left } else { JoinKind::Inner };
        let joined = self.join_with_pending(source, scan, kind, vec![on], pending)?;

        let key = catalog::layout::primary_key_ordinals(&table).first().and_then(|at| old.get(*at));
        let key = key.ok_or_else(|| Error::internal("a table without a primary index"))?;
        let is_missing = Expr::is_null_value(self.column(*key));
        let mut once = Vec::new();
        let mut steps = Vec::with_capacity(merge.steps.len());
        let mut refuted: Vec<Expr> = Vec::new();
        for step in &merge.steps {
            self.show(&own, &others, step.matched);
            let side =
                if step.matched { Expr::Not(Box::new(is_missing.clone())) } else { is_missing.clone() };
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
                &refuted,
                vec![side.clone()],
            );
            let from = self.level().pending.len();
            let action = match &step.action {
                ast::MergeAction::Nothing => MergeAction::Nothing,
                ast::MergeAction::Delete => {
                    self.need(&target, Privileges::DELETE, &[]);
                    MergeAction::Delete
                }
                ast::MergeAction::Update(set) => {
                    MergeAction::Update(self.assignments(&target, set, &old, &mut once)?)
                }
                ast::MergeAction::Insert { columns, overriding, values } => MergeAction::Insert(
                    self.merge_insert(&target, columns, *overriding, values, &mut once)?,
                ),
            };
            let holds: Vec<Expr> = std::iter::once(side).chain(when.clone()).collect();
            super::conditional_subqueries::only_where(
                &mut self.level().pending[from..],
                &refuted,
                holds.clone(),
            );
            refuted.push(Expr::And(holds));
            steps.push(MergeStep { matched: step.matched, when, action });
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
        let is_by_row = target.is_by_row(&MergeStep::events(&steps));
        if let (Some(policies), Some(first)) = (&target.policies, old.first()) {
            self.hide_rows(&mut input, *first, policies, Privileges::SELECT)?;
            input = self.check_steps(input, policies, &mut steps, refuted, &old, is_by_row)?;
        }
        let cols = self.table_cols(&table);
        let checks = self.checks(&table, &cols)?;
        let (events, mut plans) = (MergeStep::events(&steps), Vec::new());
        let rel = Rel::Merge { table, input: Box::new(input), old, steps, checks, cols: cols.clone() };
        if !is_by_row {
            return Ok(rel);
        }
        for (policies, event) in target.policies.iter().flat_map(|p| events.iter().map(move |e| (p, e))) {
            let (step, tests) = match event {
                TriggerEvent::Insert => (RowStep::InsertPolicy, &[Test::New(Privileges::INSERT)][..]),
                TriggerEvent::Update => {
                    (RowStep::UpdatePolicy, &[Test::New(Privileges::UPDATE), Test::NewVisible][..])
                }
                _ => continue,
            };
            plans.push((step, self.policy_plan(policies, tests, &cols, None)?));
        }
        self.by_row(rel, &target, (&cols, &[]), plans)
    }

    /// Fails for a row whose step the policies refuse. `applies` has the condition of each step. Row by row, new
    /// rows are checked later.
    fn check_steps(
        &mut self,
        input: Rel,
        policies: &Policies,
        steps: &mut [MergeStep],
        applies: Vec<Expr>,
        old: &[ColId],
        is_by_row: bool,
    ) -> Result<Rel> {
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
                MergeAction::Insert(row) => test(self, &[Test::New(Privileges::INSERT)], row)?,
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

    /// Sets which items an action can name: the source, and the table if a row of it matches.
    fn show(&mut self, own: &ScopeItem, others: &[ScopeItem], matched: bool) {
        let mut own = own.clone();
        (own.rel_visible, own.cols_visible) = (matched, matched);
        self.level().items = std::iter::once(own).chain(others.iter().cloned()).collect();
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
        let mut row = self.complete_row(table, &targets, &given, &defaulted, overriding)?;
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
