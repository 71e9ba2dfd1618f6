//! The names and options of NOT NULL constraints ([`catalog::NotNull`]).

use catalog::{ColumnId, DescriptorId, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};
use sql::statement::{ConstraintKind, ConstraintSpec};

use super::Ddl;
use super::alter::ordinal;

/// Makes a column NOT NULL. The table has no rows, or the caller has checked them.
pub(super) fn declare(
    table: &mut TableDescriptor,
    column: &str,
    name: Option<&str>,
    no_inherit: bool,
) -> Result<()> {
    if no_inherit && table.is_partitioned() {
        let message = "not-null constraints on partitioned tables cannot be NO INHERIT";
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
    }
    let at = ordinal(table, column)?;
    table.columns[at].nullable = false;
    let id = table.columns[at].id;
    table.change_not_null(id, &|constraint| {
        constraint.is_local = true;
        constraint.no_inherit = no_inherit;
        if let Some(name) = name {
            constraint.name = name.to_owned();
        }
    });
    Ok(())
}

/// Gives the columns of a child that are only NOT NULL by inheritance the names of its parent's constraints.
fn inherit(child: &mut TableDescriptor, parent: &TableDescriptor, is_own: &dyn Fn(&str) -> bool) {
    for theirs in parent.not_null_constraints().into_iter().filter(|it| !it.no_inherit) {
        let Some(column) = child.same_column(parent, theirs.column) else { continue };
        if child.columns.iter().any(|it| it.id == column && !is_own(&it.name)) {
            child.store_not_null(catalog::NotNull { column, is_local: false, comment: None, ..theirs });
        }
    }
}

impl Ddl<'_> {
    /// For a new table with these parents and constraints.
    pub(super) fn inherit_not_nulls(
        &self,
        table: &mut TableDescriptor,
        parents: &[DescriptorId],
        own: &[ConstraintSpec],
    ) -> Result<()> {
        let is_own = |name: &str| {
            own.iter()
                .any(|spec| matches!(&spec.kind, ConstraintKind::NotNull { column, .. } if column == name))
        };
        // The name of the first parent counts.
        for parent in parents.iter().rev() {
            inherit(table, &*self.table(*parent)?, &is_own);
        }
        Ok(())
    }

    /// Passes the NOT NULL constraint of a table's column on to a descendant.
    pub(super) async fn pass_on_not_null(
        &mut self,
        table: &TableDescriptor,
        column: &str,
        descendant: DescriptorId,
    ) -> Result<()> {
        let below = self.table(descendant)?;
        if !below.columns[ordinal(&below, column)?].nullable {
            return Ok(());
        }
        self.set_column_not_null(&below, column, true).await?;
        self.change_table(descendant, |below| inherit(below, table, &|name| name != column))
    }

    /// After a change of a descendant: the columns that it has made NOT NULL get the constraints of the parent.
    pub(super) fn name_inherited_not_nulls(&mut self, before: &TableDescriptor) -> Result<()> {
        let mut table = (*self.table(before.id)?).clone();
        let is_new = |column: &catalog::ColumnDescriptor| {
            !column.nullable
                && !column.hidden
                && before.columns.iter().all(|old| old.id != column.id || old.nullable)
        };
        let added: Vec<String> =
            table.columns.iter().filter(|column| is_new(column)).map(|it| it.name.clone()).collect();
        if added.is_empty() {
            return Ok(());
        }
        for parent in table.inheritance.parents.clone().iter().rev() {
            inherit(&mut table, &*self.table(*parent)?, &|name| !added.iter().any(|it| it == name));
        }
        self.put_table(table).map(drop)
    }

    /// Whether a child's column stays NOT NULL after a parent has dropped that: it has declared it, or has it from another.
    pub(super) fn keeps_not_null(&self, child: &TableDescriptor, name: &str) -> bool {
        let Some(column) = child.column_named(name).map(|at| child.columns[at].id) else { return false };
        let is_declared = child.not_null_constraints().iter().any(|it| it.column == column && it.is_local);
        let passes_on = |parent: &TableDescriptor| {
            parent.column_named(name).is_some_and(|at| parent.passes_on_not_null(&parent.columns[at]))
        };
        (is_declared && !child.is_partition())
            || self.catalog().parents(child).any(|parent| passes_on(parent))
    }

    /// Before a descriptor is written.
    pub(super) fn settle_not_nulls(&self, table: &mut TableDescriptor) {
        replace_validated_checks(table);
        let required: Vec<ColumnId> =
            table.columns.iter().filter(|it| !it.nullable).map(|it| it.id).collect();
        table.not_nulls.retain(|it| required.contains(&it.column));
        if self.state.session.catalog.compatibility.is_18()
            && let Some(old) = self.catalog().table_by_id(table.id)
        {
            keep_names(old, table);
        }
    }
}

/// A CHECK stands for a NOT NULL constraint only while rows may violate it.
fn replace_validated_checks(table: &mut TableDescriptor) {
    for check in std::mem::take(&mut table.checks) {
        match table.not_null_column(&check).zip(table.as_not_null(&check)) {
            Some((at, constraint)) if !check.not_valid || !table.columns[at].nullable => {
                table.columns[at].nullable = false;
                table.store_not_null(constraint);
            }
            _ => table.checks.push(check),
        }
    }
}

/// Stores the generated names that would change, as when the table or a column is renamed.
fn keep_names(old: &TableDescriptor, new: &mut TableDescriptor) {
    let now = new.not_null_constraints();
    for before in old.not_null_constraints() {
        let is_stored = new.not_nulls.iter().any(|it| it.column == before.column);
        let differs = now.iter().any(|it| it.column == before.column && it.name != before.name);
        if differs && !is_stored && !new.has_constraint(&before.name) {
            new.store_not_null(before);
        }
    }
}
