//! ON CONFLICT, and the unique index that decides.

use catalog::access::Privileges;
use catalog::{Generated, IndexId, IndexKeyKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::collation::calls::{self, Collated};
use sql_eval::function::{self, Comparison};
use sql_eval::{EvalContext, Expr};

use crate::bind::by_row::RowPlans;
use crate::bind::call::null_of;
use crate::bind::row_security::{Policies, Test, refusal};
use crate::bind::scope::{Clause, PendingSubquery};
use crate::bind::writable::WriteTarget;
use crate::bind::{Binder, attach_all};
use crate::logical::{ApplyUse, ColId, Rel, is_leakproof, plain, same_expr, split_and};
use crate::optimize::implies;
use crate::parse::ast::{self, ConflictTarget};
use crate::plan::{OnConflict, RowStep};

impl Binder<'_> {
    pub(super) fn on_conflict(
        &mut self,
        target: &WriteTarget,
        insert: &ast::Insert,
        clause: &ast::OnConflictClause,
        (existing, proposed): (&[ColId], &[ColId]),
        plans: &mut RowPlans,
    ) -> Result<OnConflict> {
        let index = self.arbiter(target, insert.alias.as_ref(), &clause.target)?;
        let mut deferrable = target.table.indexes.iter().filter(|other| other.rules.deferrable);
        if let Some(found) = deferrable.find(|other| index.is_none_or(|index| index == other.id)) {
            let message = "ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters";
            let schema = self.schema_name(&target.table).unwrap_or_default();
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .table(schema.as_str(), &target.table.name)
                .constraint(&found.name));
        }
        let is_exclusion =
            index.and_then(|id| target.table.index(id)).is_some_and(|index| index.is_exclusion());
        if is_exclusion && clause.update.is_some() {
            let message = "ON CONFLICT DO UPDATE not supported with exclusion constraints";
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
        }
        // A conflict tells the user that the key exists.
        for key in index.and_then(|id| target.table.index(id)).map_or(&[][..], |index| &index.keys) {
            let read = self.index_key(&target.table, &key.what)?.columns();
            self.seen.extend(read.iter().filter_map(|at| Some((*existing.get(*at as usize)?, clause.pos))));
        }
        let Some((set, filter)) = &clause.update else { return Ok(OnConflict::Nothing(index)) };
        let Some(index) = index else {
            return Err(Error::internal("ON CONFLICT DO UPDATE without an index"));
        };
        let views = self.visibility_plans(target, existing)?;
        plans.extend(views.into_iter().map(|plan| (RowStep::ConflictView, plan)));
        let own = self.target_item(target, insert.alias.as_ref(), existing);
        let mut excluded = self.target_item(target, None, proposed);
        excluded.name = Some("excluded".into());
        excluded.cols_visible = false;
        self.level().items = vec![own, excluded];
        let mut once = Vec::new();
        let mut assignments = self.assignments(target, set, existing, &mut once)?;
        let subqueries = std::mem::take(&mut self.level().pending);
        if !subqueries.is_empty() || !once.is_empty() {
            // Row by row, generated columns are computed later. So the other values are read only once.
            let original = |id| once.iter().find(|(own, _)| *own == id).map(|(_, value)| value.clone());
            let mut values = Vec::with_capacity(assignments.len());
            for (ordinal, value) in &mut assignments {
                let bound = std::mem::replace(value, null_of(value.ty()));
                let is_generated =
                    matches!(target.table.columns[*ordinal].generated, Generated::Stored { .. });
                values.push(if is_generated { value.clone() } else { bound.replace_columns(&original) });
            }
            plans.push((RowStep::ConflictSet, self.row_plan(values, subqueries)));
        }
        let mut filter = match filter {
            Some(e) => {
                let bound = self.in_clause(Clause::ConflictWhere, |b| b.expr(e))?;
                Some(self.coerce_bool(bound, e.pos, "WHERE")?)
            }
            None => None,
        };
        let subqueries = std::mem::take(&mut self.level().pending);
        if let Some(filter) = filter.take_if(|_| !subqueries.is_empty()) {
            plans.push((RowStep::ConflictFilter, self.row_plan(vec![filter], subqueries)));
        }
        Ok(OnConflict::Update { index, set: assignments, filter })
    }

    /// Fails for a proposed `row` that conflicts with a row which policies do not let the user update. `filter` is
    /// the WHERE of DO UPDATE, over the `ids` of the existing and the proposed row.
    pub(super) fn check_conflicting_rows(
        &mut self,
        input: Rel,
        target: &WriteTarget,
        index: IndexId,
        filter: Option<&Expr>,
        (existing, proposed): (&[ColId], &[ColId]),
        row: &[Expr],
    ) -> Result<Rel> {
        let table = &target.table;
        let (Some(policies), Some(index)) = (&target.policies, table.index(index)) else { return Ok(input) };
        let (scan, found) = self.scan(table);
        let found = self.columns(&found);
        let over = |expr: &Expr, row: &[Expr]| expr.replace_columns(&|at| row.get(at as usize).cloned());
        let mut conds = Vec::new();
        for (at, key) in index.keys.iter().enumerate() {
            let mut key = self.index_key(table, &key.what)?;
            if let Some(collation) = index.method.collations.get(at) {
                (key, self.names_collation) = (calls::collated(key, collation, true), true);
            }
            let function = function::comparison(Comparison::Eq, key.ty())
                .ok_or_else(|| Error::internal("a key without ="))?;
            conds.push(Expr::Call {
                function,
                args: vec![over(&key, &found), over(&key, row)],
                ty: Type::Bool,
            });
        }
        if let Some(predicate) = &index.predicate {
            let predicate = self.stored(predicate, table)?;
            conds.extend([over(&predicate, &found), over(&predicate, row)]);
        }
        let value =
            |ids: &[ColId], row: &[Expr], id| Some(row[ids.iter().position(|own| *own == id)?].clone());
        let both = |id| value(existing, &found, id).or_else(|| value(proposed, row, id));
        let filter = filter.map(|filter| filter.replace_columns(&both));
        let mut subqueries = Vec::new();
        let violation = self.conflict_violation(policies, &found, filter, &mut subqueries)?;
        let conflicting = attach_all(Rel::Filter { input: Box::new(scan), conds }, subqueries);
        let (inside, message) = (self.column_for("", &violation), self.column_for("", &violation));
        let inner = Box::new(Rel::Project { input: Box::new(conflicting), exprs: vec![(inside, violation)] });
        let input = Box::new(Rel::Apply { input: Box::new(input), inner, kind: ApplyUse::Scalar(message) });
        Ok(Rel::Filter { input, conds: vec![refusal(self.column(message))] })
    }

    /// The message if policies refuse to update the row that ON CONFLICT has `found`, or NULL.
    ///
    /// A row that `filter` excludes is not updated, so it passes. But a row that the role cannot read fails in any case:
    /// otherwise `WHERE salary > 1000` would tell about it. A filter that can fail does not run before this test.
    pub(super) fn conflict_violation(
        &mut self,
        policies: &Policies,
        found: &[Expr],
        filter: Option<Expr>,
        subqueries: &mut Vec<PendingSubquery>,
    ) -> Result<Expr> {
        let read = Test::Conflicting(Privileges::SELECT);
        let violation =
            self.violation(policies, &[Test::Conflicting(Privileges::UPDATE), read], found, subqueries)?;
        let Some(filter) = filter.filter(is_leakproof) else { return Ok(violation) };
        let unreadable = self.violation(policies, &[read], found, subqueries)?;
        let is_hidden = Expr::Not(Box::new(Expr::is_null_value(unreadable)));
        let whens = vec![(Expr::Or(vec![is_hidden, filter]), violation)];
        Ok(Expr::Case { whens, otherwise: None, ty: Type::Text })
    }

    /// Fails for a row that DO UPDATE has written and policies refuse. `written` returns the old and the new row.
    pub(super) fn check_updated_rows(
        &mut self,
        written: Rel,
        table: &TableDescriptor,
        policies: &Policies,
        (old, new): (&[ColId], &[ColId]),
    ) -> Result<Rel> {
        let key = catalog::layout::primary_key_ordinals(table).first().and_then(|at| old.get(*at));
        let key = self.column(*key.ok_or_else(|| Error::internal("a table without a primary index"))?);
        let (tests, mut subqueries) = ([Test::New(Privileges::UPDATE), Test::NewVisible], Vec::new());
        let violation = self.violation(policies, &tests, &self.columns(new), &mut subqueries)?;
        let whens = vec![(Expr::Not(Box::new(Expr::is_null_value(key))), violation)];
        let conds = vec![refusal(Expr::Case { whens, otherwise: None, ty: Type::Text })];
        Ok(Rel::Filter { input: Box::new(attach_all(written, subqueries)), conds })
    }

    /// A key of an index over the positions of the table's columns.
    fn index_key(&mut self, table: &TableDescriptor, key: &IndexKeyKind) -> Result<Expr> {
        match key {
            IndexKeyKind::Column(id) => {
                let ordinal = table.column_ordinal(*id).unwrap_or(usize::MAX);
                let ty = table.columns.get(ordinal).map_or(Type::Unknown, |c| c.ty.ty);
                Ok(Expr::Column(ordinal as u32, ty))
            }
            IndexKeyKind::Expression(text, _) => self.stored(text, table),
        }
    }

    fn arbiter(
        &mut self,
        written: &WriteTarget,
        alias: Option<&ast::Name>,
        target: &ConflictTarget,
    ) -> Result<Option<catalog::IndexId>> {
        let table = &written.table;
        match target {
            ConflictTarget::None => Ok(None),
            ConflictTarget::Constraint(name) => {
                match table.indexes.iter().find(|i| i.constraint && i.name == name.text.as_str()) {
                    Some(index) => {
                        self.note_arbiter(index.oid, name);
                        Ok(Some(index.id))
                    }
                    None => Err(Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("constraint \"{}\" for table \"{}\" does not exist", name.text, table.name),
                    )
                    .at(name.pos as usize)),
                }
            }
            ConflictTarget::Columns(keys, filter) => {
                let columns: Vec<(SmolStr, ColumnType)> =
                    written.shown.columns.iter().map(|c| (SmolStr::new(&c.name), c.ty)).collect();
                let name = alias.map_or(table.name.as_str(), |alias| alias.text.as_str());
                let mut wanted = Vec::with_capacity(keys.len());
                for key in keys {
                    self.note_conflict_row(&written.shown);
                    wanted.push(self.over_row(name, &columns, key, Clause::IndexExpr)?);
                }
                let mut have = Vec::new();
                if let Some(filter) = filter {
                    self.note_conflict_row(&written.shown);
                    let filter = self.over_row(name, &columns, filter, Clause::IndexPredicate)?;
                    have = self.arbiter_conditions(&filter, table);
                }
                // The target names an index by its definition, whichever meaning the index has.
                let same =
                    |a: &Expr, b: &Expr| same_expr(&plain(&a.without_legacy()), &plain(&b.without_legacy()));
                for index in table
                    .indexes
                    .iter()
                    .filter(|i| i.is_declared_unique() && (i.primary || i.constraint || !i.keys.is_empty()))
                {
                    if !index.primary && table.indexes.first().is_some_and(|f| f.id == index.id) {
                        // The index on the hidden row id cannot be the target.
                        continue;
                    }
                    if let Some(predicate) = &index.predicate {
                        let bound = self.stored(predicate, table)?;
                        let mut need = Vec::new();
                        split_and(&bound, &mut need);
                        if !need.iter().all(|n| {
                            have.iter()
                                .any(|h| same(h, n) || implies(h, n) || implies(&folded(h), &folded(n)))
                        }) {
                            continue;
                        }
                    }
                    let mut index_keys = Vec::with_capacity(index.keys.len());
                    for key in &index.keys {
                        index_keys.push(self.index_key(table, &key.what)?);
                    }
                    // A key without COLLATE matches any collation.
                    let fits = |wanted: &Expr, at: usize| match calls::as_collated(wanted) {
                        Some(Collated { value, collation, .. }) => {
                            let own = index
                                .method
                                .collations
                                .get(at)
                                .map_or(value.ty().facts().collation, |own| own.oid());
                            own == collation.oid() && same(value, &index_keys[at])
                        }
                        None => same(wanted, &index_keys[at]),
                    };
                    let places = 0..index_keys.len();
                    if wanted.iter().all(|key| places.clone().any(|at| fits(key, at)))
                        && places.clone().all(|at| wanted.iter().any(|key| fits(key, at)))
                    {
                        return Ok(Some(index.id));
                    }
                }
                Err(Error::new(
                    sqlstate::INVALID_COLUMN_REFERENCE,
                    "there is no unique or exclusion constraint matching the ON CONFLICT specification",
                ))
            }
        }
    }

    /// The parts of the WHERE of a target, as they are written and as an index would have them. IN is stored as `= ANY`.
    fn arbiter_conditions(&mut self, filter: &Expr, table: &TableDescriptor) -> Vec<Expr> {
        let columns: Vec<(SmolStr, ColumnType)> =
            table.columns.iter().map(|c| (SmolStr::new(&c.name), c.ty)).collect();
        let mut parts = Vec::new();
        split_and(filter, &mut parts);
        for part in parts.clone() {
            if !part.any(&|it| matches!(it, Expr::Param(..))) {
                let shown = self.bound_text(part, &columns);
                parts.extend(shown.and_then(|shown| self.stored(&shown.text, table)).ok());
            }
        }
        parts
    }
}

/// The form in which [`implies`] sees the constants of a condition.
fn folded(condition: &Expr) -> Expr {
    plain(&condition.fold(&EvalContext::none()))
}
