//! Checks existing rows against a constraint, adds keys WITHOUT OVERLAPS, and runs ALTER CONSTRAINT.

use std::sync::Arc;

use base::version::Version;
use catalog::{ColumnId, ForeignKeyDescriptor, Generated, TableDescriptor};
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_builds::checks::ForeignKeyCheck;
use exec_builds::portable::expr_bytes;
use exec_operators::dml::{existing_rows, foreign_keys};
use exec_state::basics::expressions;
use exec_state::session::builds::records::Work;
use sql::statement::{AlterAction, AlterTable, ConstraintSpec, IndexSpec};

use super::Ddl;
use super::alter::undefined_constraint;
use super::rewrite::TableScan;

impl Ddl<'_> {
    /// Adds the index of a key WITHOUT OVERLAPS. Like a deferrable primary key, it is not the order of the rows.
    pub(super) async fn add_temporal_key(
        &mut self,
        table: &mut TableDescriptor,
        spec: &ConstraintSpec,
        index: &IndexSpec,
        primary: bool,
    ) -> Result<()> {
        let mut name = spec.name.clone();
        if primary {
            if table.indexes.iter().any(|index| index.primary) {
                let message = format!("multiple primary keys for table \"{}\" are not allowed", table.name);
                return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
            }
            name = Some(self.relation_name(
                table.schema,
                name.as_deref(),
                &table.name,
                None,
                "pkey",
                &[&table.name],
            )?);
        }
        let index = IndexSpec { name, rules: spec.key_rules(), ..index.clone() };
        let mut index = self.make_index(table, &index, Some("key"), true).await?;
        index.primary = primary;
        let keys = catalog::layout::key_columns(&index);
        for column in table.columns.iter_mut().filter(|column| primary && keys.contains(&column.id)) {
            column.nullable = false;
        }
        table.indexes.push(index);
        Ok(())
    }

    /// Checks the rows of a table for NULL in the columns that become NOT NULL.
    pub(super) async fn check_new_not_nulls(
        &mut self,
        old: &Arc<TableDescriptor>,
        new: &TableDescriptor,
    ) -> Result<()> {
        for (before, after) in old.columns.iter().zip(&new.columns) {
            if before.nullable && !after.nullable {
                self.require_not_null(old, &before.name).await?;
            }
        }
        Ok(())
    }

    /// ALTER CONSTRAINT, also for the copies of the foreign key in all partitions.
    pub(super) async fn alter_constraint(
        &mut self,
        table: &TableDescriptor,
        name: &str,
        deferrable: bool,
        initially_deferred: bool,
        enforced: Option<bool>,
    ) -> Result<()> {
        let Some(key) = table.foreign_keys.iter().find(|key| key.name == name) else {
            return Err(wrong_constraint(table, name, "a foreign key constraint"));
        };
        if table.inheritance.parent_of(key.oid).is_some() {
            let message = format!("cannot alter constraint \"{name}\" on relation \"{}\"", table.name);
            return Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .hint("You may alter the constraint it derives from, instead."));
        }
        let mut changed = vec![(table.id, key.oid)];
        for below in self.descendants(table.id) {
            let is_copy = |key: &&ForeignKeyDescriptor| {
                changed.iter().any(|(_, oid)| below.inheritance.parent_of(key.oid) == Some(*oid))
            };
            let copy = below.foreign_keys.iter().find(is_copy);
            changed.extend(copy.map(|key| (below.id, key.oid)));
        }
        let enforced = enforced.filter(|enforced| *enforced == key.not_enforced);
        if enforced.is_some() {
            self.require_no_pending_checks(table, name)?;
            // The writers of the target depend on it too.
            self.change_table(key.target, |_| {})?;
            self.touch_descendants(key.target)?;
        }
        for (id, oid) in changed {
            let mut next = (*self.table(id)?).clone();
            let Some(own) = next.foreign_keys.iter_mut().find(|key| key.oid == oid) else { continue };
            (own.deferrable, own.initially_deferred) = (deferrable, initially_deferred);
            if let Some(enforced) = enforced {
                (own.not_enforced, own.not_valid) = (!enforced, !enforced);
            }
            let own = own.clone();
            let next = self.put_table(next)?;
            if enforced == Some(true) {
                self.refresh();
                self.check_key(&next, own).await?;
            }
        }
        Ok(())
    }

    /// After all actions of ALTER TABLE: a new type or USING may have changed values. So the valid CHECK constraints and
    /// foreign keys over these columns are checked again, and those that reference them.
    pub(super) async fn check_retyped_columns(&mut self, alter: &AlterTable) -> Result<()> {
        let is_retyped = |column: &str| {
            alter
                .actions
                .iter()
                .any(|action| matches!(action, AlterAction::SetType { name, .. } | AlterAction::SetExpression { name, .. } if name == column))
        };
        for table in self.catalog().with_descendants(alter.table.id) {
            let mut retyped: Vec<ColumnId> =
                table.columns.iter().filter(|c| is_retyped(&c.name)).map(|c| c.id).collect();
            if retyped.is_empty() {
                continue;
            }
            // The rewrite has computed the generated columns again.
            retyped.extend(
                table
                    .columns
                    .iter()
                    .filter(|c| matches!(c.generated, Generated::Stored { .. }))
                    .map(|c| c.id),
            );
            self.refresh();
            for check in table.checks.iter().filter(|check| !check.not_valid) {
                let expr = expressions::over_table(&check.expr, &table, &self.state.session.catalog)?;
                let column = |at: &u32| table.columns.get(*at as usize);
                if expr.columns().iter().filter_map(column).any(|c| retyped.contains(&c.id)) {
                    self.check_rows(&table, &check.name, &expr).await?;
                }
            }
            let has_one = |columns: &[ColumnId]| columns.iter().any(|id| retyped.contains(id));
            let others = table.referenced_by.iter().copied().filter(|id| *id != table.id);
            for id in [table.id].into_iter().chain(others) {
                let child = self.table(id)?;
                for key in &child.foreign_keys {
                    let is_here = id == table.id && has_one(&key.columns);
                    if is_here || (key.target == table.id && has_one(&key.target_columns)) {
                        self.check_key_types(&child, key, &*self.table(key.target)?)?;
                        if !key.not_valid {
                            self.check_key(&child, key.clone()).await?;
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Checks that all rows of a table satisfy a condition. Otherwise returns 23514.
    pub(super) async fn check_rows(
        &mut self,
        table: &Arc<TableDescriptor>,
        name: &str,
        expr: &sql_eval::Expr,
    ) -> Result<()> {
        if self
            .defer_check(table, || Ok(Work::Check { name: name.to_owned(), condition: expr_bytes(expr)? }))?
        {
            return Ok(());
        }
        let mut cx = self.cx();
        let mut scan = TableScan::violating(table, expr, &mut cx)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            for row in batch.rows() {
                if cx.waiting(|cx| expr.eval(row, &cx.eval())).await?.as_bool() == Some(false) {
                    return Err(existing_rows::violate_check(table, name, &cx));
                }
            }
        }
        Ok(())
    }

    /// Checks that all rows of a table satisfy a foreign key. Otherwise returns 23503.
    pub(super) async fn check_key(
        &mut self,
        table: &Arc<TableDescriptor>,
        key: ForeignKeyDescriptor,
    ) -> Result<()> {
        if key.not_enforced {
            return Ok(());
        }
        let key = ForeignKeyDescriptor { deferrable: false, initially_deferred: false, ..key };
        let mut only = (**table).clone();
        only.foreign_keys = vec![key.clone()];
        only.version = self.node.catalog.next_version();
        // A job looks for equal keys only.
        if !key.period && self.defer_key(&only, &key)? {
            return Ok(());
        }
        let only = Arc::new(only);
        let targets: Vec<_> =
            self.catalog().with_descendants(key.target).iter().map(|it| (it.id, false)).collect();
        let mut cx = self.cx();
        let mut check = ForeignKeyCheck::new(&only, &cx);
        let is_at_data = !key.period
            && TableScan::can_send_program(table, &cx)?
            && ForeignKeyCheck::applies_to(&only, &cx);
        let options = if is_at_data { check.distinct_values(&cx)? } else { txn::ScanOptions::default() };
        let mut scan = TableScan::with_options(table, options, &mut cx)?;
        while let Some(batch) = scan.next(&mut cx).await? {
            if !batch.is_empty() {
                super::locks::use_rows(&targets, &mut cx).await?;
            }
            if is_at_data {
                check.check(&batch, &mut cx).await?;
            } else {
                let rows: Vec<&[Datum]> = batch.rows().collect();
                foreign_keys::validate(&only, &rows, &mut cx).await?;
            }
        }
        foreign_keys::finish(&mut cx).await
    }

    /// Returns 42804 if a foreign key cannot compare its columns with those that it references.
    pub(super) fn check_key_types(
        &self,
        table: &TableDescriptor,
        key: &ForeignKeyDescriptor,
        target: &TableDescriptor,
    ) -> Result<()> {
        for (from, to) in key.columns.iter().zip(&key.target_columns) {
            let own = table.columns.iter().find(|column| column.id == *from);
            if let Some((own, other)) = own.zip(target.columns.iter().find(|column| column.id == *to)) {
                sql::keys_comparable(&key.name, &own.name, own.ty.ty, &other.name, other.ty.ty)?;
                // Version 0.5.0 would cut a long key, and find the rows that reference another one.
                if own.ty.ty == Type::Name && matches!(other.ty.ty, Type::Text | Type::Varchar) {
                    self.node.require_version(Version::RELEASE_0_6, "a foreign key from name to text")?;
                }
            }
        }
        Ok(())
    }
}

/// The error for a constraint that does not exist, or is not of the wanted kind.
pub(super) fn wrong_constraint(table: &TableDescriptor, name: &str, wanted: &str) -> Error {
    if !table.has_constraint(name) {
        return undefined_constraint(table, name);
    }
    let message = format!("constraint \"{name}\" of relation \"{}\" is not {wanted}", table.name);
    Error::new(sqlstate::WRONG_OBJECT_TYPE, message)
}
