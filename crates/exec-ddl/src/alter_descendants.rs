//! ALTER TABLE of a table with parents or children: which actions are allowed, and which reach the descendants.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::expressions::{default_value, over_table, rewritten};
use sql::statement::*;

use super::Ddl;
use super::inheritance::{check_column_type, shared_checks, wrong_type};
use super::partitions::patterns;

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_TABLE_DEFINITION, message.into())
}

fn only_partitioned(what: &str) -> Error {
    invalid(format!("cannot {what} only the partitioned table when partitions exist"))
        .hint("Do not specify the ONLY keyword.")
}

/// One action, and the tables that it applies to.
struct Change<'a> {
    /// The table as it was when the statement was bound.
    bound: &'a TableDescriptor,
    action: &'a AlterAction,
    table: Arc<TableDescriptor>,
    /// The descendants; none with ONLY.
    below: Vec<Arc<TableDescriptor>>,
    /// ONLY leaves out some descendants.
    skips: bool,
}

impl Ddl<'_> {
    /// One action of ALTER TABLE, on the table and on its descendants.
    pub(super) async fn alter_with_descendants(
        &mut self,
        alter: &AlterTable,
        action: &AlterAction,
    ) -> Result<()> {
        let table = self.table(alter.table.id)?;
        let family = &table.inheritance;
        if family.parents.is_empty() && family.children.is_empty() && family.key.is_none() {
            return self.alter_action(&alter.table, action).await;
        }
        let below = if alter.only { Vec::new() } else { self.descendants(table.id) };
        let skips = alter.only && !family.children.is_empty();
        let change = Change { bound: &alter.table, action, table, below, skips };
        Box::pin(self.apply_change(&change, alter.only)).await?;
        change.below.iter().try_for_each(|before| self.name_inherited_not_nulls(before))
    }

    async fn apply_change(&mut self, change: &Change<'_>, only: bool) -> Result<()> {
        use AlterAction as A;
        let recurses = matches!(
            change.action,
            A::AddColumn { .. }
                | A::DropColumn { .. }
                | A::RenameColumn { .. }
                | A::SetType { .. }
                | A::SetDefault { .. }
                | A::SetNotNull { .. }
                | A::SetCommutative { .. }
                | A::DropExpression { .. }
                | A::SetExpression { .. }
                | A::AddConstraint(_)
                | A::DropConstraint { .. }
                | A::RenameConstraint { .. }
                | A::ValidateConstraint(_)
                | A::EnableTriggers(..)
        );
        if !recurses {
            return self.alter_action(change.bound, change.action).await;
        }
        change.below.iter().try_for_each(|table| self.rights().require_owner(table.id))?;
        self.check_change(change)?;
        match change.action {
            A::AddColumn { column, constraints, .. } if change.table.column_named(&column.name).is_none() => {
                self.add_column_everywhere(change, column).await?;
                for constraint in constraints {
                    self.add_constraint_everywhere(change, constraint, only).await?;
                }
                Ok(())
            }
            A::AddColumn { .. } => self.alter_action(change.bound, change.action).await,
            A::AddConstraint(constraint) => self.add_constraint_everywhere(change, constraint, only).await,
            A::DropColumn { cascade, .. } => {
                self.alter_action(change.bound, change.action).await?;
                self.drop_orphans(change, *cascade).await
            }
            A::DropConstraint { name, cascade, .. } => {
                self.drop_constraint_parts(&change.table, name, *cascade).await?;
                self.alter_action(change.bound, change.action).await?;
                self.drop_orphans(change, *cascade).await
            }
            A::SetNotNull { name, not_null } if self.state.session.catalog.compatibility.is_18() => {
                self.alter_action(change.bound, change.action).await?;
                if *not_null && !change.table.is_partition() {
                    let column = change.table.column_named(name).map(|at| change.table.columns[at].id);
                    self.change_table(change.table.id, |table| {
                        column
                            .into_iter()
                            .for_each(|id| table.change_not_null(id, &|own| own.is_local = true))
                    })?;
                }
                for table in &change.below {
                    if *not_null || !self.keeps_not_null(table, name) {
                        self.alter_action(table, change.action).await?;
                    }
                }
                Ok(())
            }
            A::RenameConstraint { name, new_name } if change.table.not_null_named(name).is_some() => {
                self.alter_action(change.bound, change.action).await?;
                for table in change
                    .below
                    .iter()
                    .filter(|it| it.not_null_named(name).is_some() && !it.has_constraint(new_name))
                {
                    self.alter_action(table, change.action).await?;
                }
                Ok(())
            }
            A::RenameConstraint { name, .. }
                if !shared_checks(&change.table).any(|check| check.name == *name) =>
            {
                self.alter_action(change.bound, change.action).await
            }
            _ => {
                self.alter_action(change.bound, change.action).await?;
                for table in &change.below {
                    if let Some(action) = for_descendant(change, table) {
                        self.alter_action(table, &action).await?;
                    }
                }
                self.rename_in_partition_keys(change)
            }
        }
    }

    /// Refuses an action that would make a child differ from its parent.
    fn check_change(&self, change: &Change<'_>) -> Result<()> {
        use AlterAction as A;
        let Change { table, skips, .. } = change;
        let skips_partitions = *skips && table.is_partitioned();
        let shares_check = |name: &str| shared_checks(table).any(|check| check.name == name);
        match change.action {
            A::AddColumn { .. } if table.is_partition() => {
                Err(wrong_type("cannot add column to a partition"))
            }
            A::ValidateConstraint(name)
                if *skips && shared_checks(table).any(|check| check.name == *name && check.not_valid)
                    || skips_partitions
                        && table.foreign_keys.iter().any(|key| key.name == *name && key.not_valid) =>
            {
                Err(invalid("constraint must be validated on child tables too"))
            }
            A::AddColumn { .. } if *skips => Err(invalid("column must be added to child tables too")),
            A::AddColumn { column, .. }
                if matches!(column.generated, GeneratedSpec::Identity { .. })
                    && !change.below.is_empty()
                    && !(table.is_partitioned() && self.state.session.catalog.compatibility.is_18()) =>
            {
                Err(invalid("cannot recursively add identity column to table that has child tables"))
            }
            A::DropColumn { name, .. } if self.inherits_column(table, name) => {
                Err(invalid(format!("cannot drop inherited column \"{name}\"")))
            }
            A::DropColumn { name, .. } => {
                self.refuse_key_column(change, name, "drop")?;
                if skips_partitions { Err(only_partitioned("drop column from")) } else { Ok(()) }
            }
            A::RenameColumn { name, .. } if *skips => {
                Err(invalid(format!("inherited column \"{name}\" must be renamed in child tables too")))
            }
            A::RenameColumn { name, .. }
                if self.has_other_source(change, |parent| parent.column_named(name).is_some()) =>
            {
                Err(invalid(format!("cannot rename inherited column \"{name}\"")))
            }
            A::SetType { name, .. }
                if self.has_other_source(change, |parent| parent.column_named(name).is_some()) =>
            {
                Err(invalid(format!("cannot alter inherited column \"{name}\"")))
            }
            A::SetType { name, .. } => {
                self.refuse_key_column(change, name, "alter")?;
                if *skips {
                    Err(invalid(format!(
                        "type of inherited column \"{name}\" must be changed in child tables too"
                    )))
                } else {
                    Ok(())
                }
            }
            A::SetNotNull { not_null: false, .. } if skips_partitions => {
                Err(only_partitioned("remove constraint from"))
            }
            A::SetNotNull { name, not_null: false }
                if self
                    .catalog()
                    .partitioned_parent(table)
                    .is_some_and(|parent| is_not_null(parent, name)) =>
            {
                Err(invalid(format!("column \"{name}\" is marked NOT NULL in parent table")))
            }
            A::SetNotNull { name, not_null: true } if skips_partitions => {
                self.require_not_null_below(table, name)
            }
            A::SetExpression { .. } if *skips => {
                Err(Error::unsupported("SET EXPRESSION without the child tables"))
            }
            A::DropExpression { .. } if *skips => Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "ALTER TABLE / DROP EXPRESSION must be applied to child tables too",
            )),
            A::DropExpression { name, .. }
                if self.has_other_source(change, |parent| parent.column_named(name).is_some()) =>
            {
                Err(invalid("cannot drop generation expression from inherited column"))
            }
            A::DropConstraint { name, .. }
                if self.inherits_check(table, name)
                    || constraint_oid(table, name)
                        .is_some_and(|oid| table.inheritance.parent_of(oid).is_some()) =>
            {
                Err(invalid(format!(
                    "cannot drop inherited constraint \"{name}\" of relation \"{}\"",
                    table.name
                )))
            }
            A::DropConstraint { name, .. } if skips_partitions && shares_check(name) => {
                Err(only_partitioned("remove constraint from"))
            }
            A::RenameConstraint { name, .. } if *skips && shares_check(name) => {
                Err(invalid(format!("inherited constraint \"{name}\" must be renamed in child tables too")))
            }
            A::RenameConstraint { name, .. }
                if shares_check(name)
                    && self.has_other_source(change, |parent| {
                        shared_checks(parent).any(|check| check.name == *name)
                    }) =>
            {
                Err(invalid(format!("cannot rename inherited constraint \"{name}\"")))
            }
            _ => Ok(()),
        }
    }

    /// Whether one of the changed tables inherits something from a parent that is not changed.
    fn has_other_source(&self, change: &Change<'_>, has: impl Fn(&TableDescriptor) -> bool) -> bool {
        let all = || std::iter::once(&change.table).chain(&change.below);
        let mut parents = all().flat_map(|table| self.catalog().parents(table));
        parents.any(|parent| has(parent) && !all().any(|table| table.id == parent.id))
    }

    fn require_not_null_below(&self, table: &TableDescriptor, column: &str) -> Result<()> {
        match self.descendants(table.id).iter().find(|below| !is_not_null(below, column)) {
            Some(below) => Err(invalid("constraint must be added to child tables too")
                .detail(format!(
                    "Column \"{column}\" of relation \"{}\" is not already NOT NULL.",
                    below.name
                ))
                .hint("Do not specify the ONLY keyword.")),
            None => Ok(()),
        }
    }

    fn refuse_key_column(&self, change: &Change<'_>, name: &str, verb: &str) -> Result<()> {
        for table in std::iter::once(&change.table).chain(&change.below) {
            let Some(at) = table.column_named(name) else { continue };
            for part in table.inheritance.key.iter().flat_map(|key| &key.parts) {
                let reads = match part {
                    IndexKeyKind::Column(id) => table.column_ordinal(*id) == Some(at),
                    IndexKeyKind::Expression(text, _) => {
                        over_table(text, table, &self.state.session.catalog)?.columns().contains(&(at as u32))
                    }
                };
                if reads {
                    return Err(invalid(format!(
                        "cannot {verb} column \"{name}\" because it is part of the partition key of relation \"{}\"",
                        table.name
                    )));
                }
            }
        }
        Ok(())
    }

    /// After RENAME COLUMN: the expressions of partition keys get the new name.
    fn rename_in_partition_keys(&mut self, change: &Change<'_>) -> Result<()> {
        if !matches!(change.action, AlterAction::RenameColumn { .. }) {
            return Ok(());
        }
        for old in std::iter::once(&change.table).chain(&change.below) {
            let (Some(mut key), new) = (old.inheritance.key.clone(), self.table(old.id)?) else { continue };
            for part in &mut key.parts {
                if let IndexKeyKind::Expression(text, _) = part {
                    *text = rewritten(text, &over_table(text, old, &self.state.session.catalog)?, &new);
                }
            }
            self.change_table(old.id, |table| table.inheritance.key = Some(key))?;
        }
        Ok(())
    }

    async fn add_column_everywhere(&mut self, change: &Change<'_>, column: &ColumnSpec) -> Result<()> {
        self.alter_add_column(&change.table, column).await?;
        self.refresh();
        let (mut inherited, name) = (column.clone(), &column.name);
        let is_identity = matches!(column.generated, GeneratedSpec::Identity { .. });
        if is_identity || matches!(column.generated, GeneratedSpec::Serial) {
            // All tables use the sequence of the parent.
            let parent = self.table(change.table.id)?;
            let sequence = parent.columns.iter().find(|c| c.name == *name).and_then(|c| c.owned_sequence);
            let text = sequence.map(serial_default).unwrap_or_default();
            let expr = default_value(&text, column.ty, &self.state.session.catalog)?;
            (inherited.generated, inherited.default) = (GeneratedSpec::No, Some(BoundText { text, expr }));
        }
        for table in &change.below {
            let own = table.column_named(name).and_then(|at| table.columns.get(at));
            own.map_or(Ok(()), |own| check_column_type(&table.name, name, own.ty, column.ty))?;
            match own {
                Some(_)
                    if change.below.iter().any(|above| {
                        table.inheritance.parents.contains(&above.id) && above.column_named(name).is_some()
                    }) => {}
                Some(_) => self.notice(
                    sqlstate::SUCCESSFUL_COMPLETION,
                    format!("merging definition of column \"{name}\" for child \"{}\"", table.name),
                ),
                None => {
                    self.alter_add_column(&self.table(table.id)?, &inherited).await?;
                    self.change_table(table.id, |table| {
                        let added = table.columns.iter().filter(|c| c.name == *name && !c.hidden);
                        table.inheritance.inherited_columns.extend(added.map(|column| column.id));
                    })?;
                    if is_identity {
                        // The default has numbered the rows. New ones use the identity of the partitioned table.
                        self.set_column_default(&*self.table(table.id)?, name, None)?;
                    }
                }
            }
        }
        Ok(())
    }

    async fn add_constraint_everywhere(
        &mut self,
        change: &Change<'_>,
        spec: &ConstraintSpec,
        only: bool,
    ) -> Result<()> {
        let old = self.table(change.table.id)?;
        match &spec.kind {
            ConstraintKind::Check { no_inherit: false, .. } if change.skips => {
                return Err(invalid("constraint must be added to child tables too"));
            }
            ConstraintKind::Check { expr, no_inherit: false, .. } => {
                let is_same = |own: &&CheckDescriptor| {
                    Some(&own.name) == spec.name.as_ref()
                        && own.expr == expr.text
                        && old.inheritance.inherited_checks.contains(&own.oid)
                };
                if let Some(own) = old.checks.iter().find(is_same).filter(|_| !old.is_partition()) {
                    self.notice_merged(&own.name);
                    return self.change_table(old.id, |table| {
                        table.inheritance.inherited_checks.retain(|oid| *oid != own.oid)
                    });
                }
            }
            ConstraintKind::ForeignKey { target, .. } if old.is_partitioned() && only => {
                let (table, target) = (&old.name, target.as_ref().map_or(&old.name, |target| &target.name));
                return Err(wrong_type(format!(
                    "cannot use ONLY for foreign key on partitioned table \"{table}\" referencing relation \"{target}\""
                )));
            }
            ConstraintKind::UsingIndex { .. } if old.is_partitioned() => {
                let message =
                    "ALTER TABLE / ADD CONSTRAINT USING INDEX is not supported on partitioned tables";
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
            ConstraintKind::UsingIndex { index, .. }
                if old.index(*index).is_some_and(|index| old.inheritance.parent_of(index.oid).is_some()) =>
            {
                return Err(Error::unsupported(
                    "USING INDEX with an index that belongs to a partitioned index",
                ));
            }
            ConstraintKind::PrimaryKey { columns, .. } => {
                for name in columns {
                    if change.skips && old.is_partitioned() {
                        self.require_not_null_below(&old, name)?;
                    }
                    for table in change.below.iter().filter(|table| !is_not_null(table, name)) {
                        self.alter_action(
                            table,
                            &AlterAction::SetNotNull { name: name.clone(), not_null: true },
                        )
                        .await?;
                    }
                }
            }
            _ => {}
        }
        self.alter_add_constraint(old.id, spec).await?;
        let new = self.table(old.id)?;
        let is_passed_on = |table: &TableDescriptor, at: usize| table.passes_on_not_null(&table.columns[at]);
        if matches!(spec.kind, ConstraintKind::NotNull { .. } | ConstraintKind::Temporal { .. }) {
            let added: Vec<usize> = (0..old.columns.len())
                .filter(|at| is_passed_on(&new, *at) && !is_passed_on(&old, *at))
                .collect();
            for at in added {
                let column = &new.columns[at].name;
                if change.skips {
                    self.require_not_null_below(&new, column)?;
                }
                for table in &change.below {
                    self.pass_on_not_null(&new, column, table.id).await?;
                }
            }
        }
        for check in shared_checks(&new).filter(|check| !old.checks.contains(check)) {
            for table in &change.below {
                if self.inherit_check(table.id, check, !spec.not_valid).await? {
                    self.notice_merged(&check.name);
                }
            }
        }
        let known = patterns(&old);
        for oid in patterns(&new).into_iter().filter(|oid| !only && !known.contains(oid)) {
            self.spread(new.id, oid).await?;
        }
        Ok(())
    }

    /// Drops the parts of a key constraint in all partitions.
    async fn drop_constraint_parts(
        &mut self,
        table: &TableDescriptor,
        name: &str,
        cascade: bool,
    ) -> Result<()> {
        let Some(index) = table.indexes.iter().find(|index| index.constraint && index.name == name) else {
            return Ok(());
        };
        let mut pending = self.release_parts(table, index.oid)?;
        while let Some((partition, oid)) = pending.pop() {
            pending.extend(self.release_parts(&partition, oid)?);
            if let Some(part) = partition.indexes.iter().find(|index| index.oid == oid) {
                self.alter_drop_constraint(&self.table(partition.id)?, &part.name, false, cascade).await?;
            }
        }
        Ok(())
    }

    /// Drops the columns and CHECK constraints that descendants had only from a parent that has lost them. After ONLY,
    /// the children keep them as their own.
    async fn drop_orphans(&mut self, change: &Change<'_>, cascade: bool) -> Result<()> {
        let mut pending = change.table.inheritance.children.clone();
        while let Some(id) = pending.pop() {
            let table = self.table(id)?;
            let (mut columns, checks) = self.orphans(&table);
            // Such a column becomes the child's own even if another parent still has it.
            if change.skips
                && let AlterAction::DropColumn { name, .. } = change.action
                && change.table.column_named(name).is_some()
                && table.inheritance.parents.contains(&change.table.id)
            {
                columns.extend(table.column_named(name).map(|at| table.columns[at].id));
            }
            if columns.is_empty() && checks.is_empty() {
                continue;
            }
            self.change_table(id, |table| {
                table.inheritance.inherited_columns.retain(|id| !columns.contains(id));
                table.inheritance.inherited_checks.retain(|oid| !checks.contains(oid));
                table.checks.retain(|check| change.skips || !checks.contains(&check.oid));
            })?;
            for column in columns.into_iter().filter(|_| !change.skips) {
                // A generated column goes with the column that it reads.
                let table = self.table(id)?;
                if table.column_ordinal(column).is_some() {
                    self.alter_drop_column(&table, column, cascade).await?;
                }
            }
            pending.extend(&table.inheritance.children);
        }
        Ok(())
    }
}

fn is_not_null(table: &TableDescriptor, column: &str) -> bool {
    table.columns.iter().any(|own| own.name == column && !own.nullable)
}

/// The OID of a key constraint or foreign key.
fn constraint_oid(table: &TableDescriptor, name: &str) -> Option<DescriptorId> {
    let index =
        table.indexes.iter().find(|index| index.constraint && index.name == name).map(|index| index.oid);
    index.or_else(|| table.foreign_keys.iter().find(|key| key.name == name).map(|key| key.oid))
}

/// The action for a descendant, if it has something to do.
fn for_descendant(change: &Change<'_>, table: &TableDescriptor) -> Option<AlterAction> {
    let mut action = change.action.clone();
    match &mut action {
        AlterAction::SetType { using, .. } => {
            let place = |at: u32| table.column_named(&change.bound.columns.get(at as usize)?.name);
            *using = using.remap_columns(&|at| place(at).map_or(u32::MAX, |at| at as u32));
        }
        AlterAction::EnableTriggers(which, _) => {
            let is_copy = |name| {
                table.triggers.named(name).is_some_and(|own| table.inheritance.parent_of(own.oid).is_some())
            };
            if !table.is_partition()
                || matches!(&*which, sql::statement::Triggers::Named(name) if !is_copy(name))
            {
                return None;
            }
        }
        AlterAction::RenameConstraint { name, .. } if !table.has_constraint(name) => return None,
        AlterAction::ValidateConstraint(name) => {
            if let Some(key) = change.table.foreign_keys.iter().find(|key| key.name == *name && key.not_valid)
            {
                let above =
                    |oid: &DescriptorId| change.below.iter().find_map(|it| it.inheritance.parent_of(*oid));
                let is_copy = |oid| {
                    std::iter::successors(Some(oid), above)
                        .take(change.below.len() + 1)
                        .any(|it| it == key.oid)
                };
                let copy = table.foreign_keys.iter().find(|copy| is_copy(copy.oid))?;
                return Some(AlterAction::ValidateConstraint(copy.name.clone()));
            }
            let is_shared = shared_checks(&change.table).any(|check| check.name == *name);
            // A NOT NULL constraint that is valid in the descendant is no CHECK there.
            let has_it = table.has_constraint(name);
            return (is_shared && has_it).then_some(action);
        }
        _ => {}
    }
    Some(action)
}
