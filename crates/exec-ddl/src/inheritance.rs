//! Parents and children: the links between their descriptors, and the columns and CHECK constraints that they share.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::semantics::unmarked;
use datum::{ColumnType, Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::expressions;
use sql::statement::{IndexKeySpecKind, InheritanceChange, NewInheritance};

use super::Ddl;

/// The most levels of tables above each other.
const LEVELS_MAX: usize = 100;

pub(super) fn wrong_type(message: impl Into<String>) -> Error {
    Error::new(sqlstate::WRONG_OBJECT_TYPE, message.into())
}

pub(super) fn mismatch(message: impl Into<String>) -> Error {
    Error::new(sqlstate::DATATYPE_MISMATCH, message.into())
}

/// The CHECK constraints that the children of a table have too.
pub(super) fn shared_checks(table: &TableDescriptor) -> impl Iterator<Item = &CheckDescriptor> {
    table.checks.iter().filter(|check| !table.inheritance.private_checks.contains(&check.oid))
}

/// Sets the partition key of a new table, and notes the columns that it inherits.
pub(super) fn describe_new(table: &mut TableDescriptor, new: &NewInheritance) {
    let id = |name: &String| table.columns.iter().find(|column| column.name == *name).map(|column| column.id);
    let part = |part: &IndexKeySpecKind| match part {
        IndexKeySpecKind::Column(name) => id(name).map(IndexKeyKind::Column),
        IndexKeySpecKind::Expression(expr, ty, _) => Some(IndexKeyKind::Expression(expr.text.clone(), *ty)),
    };
    let mut key = new.key.as_ref().map(|(strategy, parts, collations)| PartitionKey {
        collations: collations.clone(),
        strategy: *strategy,
        parts: parts.iter().filter_map(part).collect(),
        unpadded: Vec::new(),
    });
    if let Some(key) = key.as_mut().filter(|key| key.strategy == PartitionStrategy::Range) {
        let types = (0..).zip(key.types(table));
        key.unpadded = types.filter(|(_, ty)| ty.ty == datum::Type::Bpchar).map(|(at, _)| at).collect();
    }
    table.inheritance.inherited_columns = new.inherited_columns.iter().filter_map(id).collect();
    table.inheritance.key = key;
}

impl Ddl<'_> {
    /// Makes a new table the child of its parents.
    pub(super) async fn join_parents(&mut self, id: DescriptorId, new: &NewInheritance) -> Result<()> {
        for notice in &new.notices {
            let severity =
                if notice.code() == sqlstate::WARNING { Severity::Warning } else { Severity::Notice };
            self.shared.notice(severity, notice.clone());
        }
        let own: Vec<String> = self.table(id)?.checks.iter().map(|check| check.name.clone()).collect();
        for parent in &new.parents {
            let (parent, child) = (self.table(*parent)?, self.table(id)?);
            self.rights().require_owner(parent.id)?;
            if new.bound.is_none() {
                refuse_partitioned_parent(&parent)?;
            }
            self.check_persistence(&child, &parent, new.bound.as_ref().map(|_| "create"))?;
            self.link(id, parent.id, new.bound.clone())?;
            for check in shared_checks(&parent) {
                // The new table has no rows that could violate it.
                let check =
                    &CheckDescriptor { not_valid: check.kind == CheckKind::NotEnforced, ..check.clone() };
                if self.inherit_check(id, check, false).await? && own.contains(&check.name) {
                    self.notice_merged(&check.name);
                }
            }
            if new.bound.is_some() {
                self.complete_partition(parent.id, id).await?;
            }
        }
        Ok(())
    }

    pub(super) fn notice_merged(&self, check: &str) {
        self.notice(
            sqlstate::SUCCESSFUL_COMPLETION,
            format!("merging constraint \"{check}\" with inherited definition"),
        );
    }

    /// ATTACH, DETACH, INHERIT, NO INHERIT.
    pub(super) async fn change_inheritance(
        &mut self,
        id: DescriptorId,
        change: &InheritanceChange,
    ) -> Result<()> {
        let table = self.table(id)?;
        match change {
            InheritanceChange::Attach(partition, bound) => self.attach(&table, *partition, bound).await,
            InheritanceChange::Detach { partition, concurrently } => {
                self.detach(&table, *partition, *concurrently).await
            }
            InheritanceChange::AttachIndex { index, part } => self.attach_index(&table, *index, *part),
            _ if table.is_partition() => Err(wrong_type("cannot change inheritance of a partition")),
            _ if table.is_partitioned() => Err(wrong_type("cannot change inheritance of partitioned table")),
            InheritanceChange::Inherit(parent) => {
                let parent = self.table(*parent)?;
                self.rights().require_owner(parent.id)?;
                refuse_partitioned_parent(&parent)?;
                self.check_persistence(&table, &parent, None)?;
                self.refuse_cycle(&table, &parent)?;
                if table.inheritance.parents.contains(&parent.id) {
                    let message =
                        format!("relation \"{}\" would be inherited from more than once", parent.name);
                    return Err(Error::new(sqlstate::DUPLICATE_TABLE, message));
                }
                let table = self.take_collations(table, &parent).await?;
                check_fits(&table, &parent)?;
                self.link(id, parent.id, None)
            }
            InheritanceChange::NoInherit(parent) if table.inheritance.parents.contains(parent) => {
                self.unlink(id, *parent)
            }
            InheritanceChange::NoInherit(parent) => {
                let message = format!(
                    "relation \"{}\" is not a parent of relation \"{}\"",
                    self.table(*parent)?.name,
                    table.name
                );
                Err(Error::new(sqlstate::UNDEFINED_TABLE, message))
            }
        }
    }

    /// A parent and its child are both temporary, or both permanent. `verb` is given for a partition.
    pub(super) fn check_persistence(
        &self,
        child: &TableDescriptor,
        parent: &TableDescriptor,
        verb: Option<&str>,
    ) -> Result<()> {
        if [child, parent].iter().any(|table| table.on_commit != OnCommit::PreserveRows) {
            return Err(Error::unsupported("ON COMMIT for a table with a parent or with children"));
        }
        let name = &parent.name;
        Err(match (self.is_temporary(child.schema), self.is_temporary(parent.schema), verb) {
            (true, true, _) | (false, false, _) => return Ok(()),
            (true, false, Some(verb)) => wrong_type(format!(
                "cannot {verb} a temporary relation as partition of permanent relation \"{name}\""
            )),
            (false, true, Some(verb)) => wrong_type(format!(
                "cannot {verb} a permanent relation as partition of temporary relation \"{name}\""
            )),
            (false, true, None) => wrong_type(format!("cannot inherit from temporary relation \"{name}\"")),
            (true, false, None) => {
                Error::unsupported("a temporary table that inherits from a permanent table")
            }
        })
    }

    pub(super) fn refuse_cycle(&self, child: &TableDescriptor, parent: &TableDescriptor) -> Result<()> {
        if !self.catalog().with_descendants(child.id).iter().any(|table| table.id == parent.id) {
            return Ok(());
        }
        Err(Error::new(sqlstate::DUPLICATE_TABLE, "circular inheritance not allowed")
            .detail(format!("\"{}\" is already a child of \"{}\".", parent.name, child.name)))
    }

    /// Writes the next version of a table.
    pub(super) fn change_table(
        &mut self,
        id: DescriptorId,
        change: impl FnOnce(&mut TableDescriptor),
    ) -> Result<()> {
        let mut table = (*self.table(id)?).clone();
        change(&mut table);
        self.put_table(table).map(|_| ())
    }

    /// The number of levels from a table on, upwards or downwards.
    fn levels(&self, id: DescriptorId, next: fn(&Inheritance) -> &[DescriptorId]) -> usize {
        let below = |level: &BTreeSet<DescriptorId>| {
            let tables = level.iter().filter_map(|id| self.catalog().table_by_id(*id));
            Some(tables.flat_map(|table| next(&table.inheritance)).copied().collect::<BTreeSet<_>>())
                .filter(|ids| !ids.is_empty())
        };
        std::iter::successors(Some(BTreeSet::from([id])), below).take(LEVELS_MAX).count()
    }

    /// Makes a table a child of another one, or with a bound its partition.
    pub(super) fn link(
        &mut self,
        child: DescriptorId,
        parent: DescriptorId,
        bound: Option<PartitionBound>,
    ) -> Result<()> {
        if self.levels(parent, |family| &family.parents) + self.levels(child, |family| &family.children)
            > LEVELS_MAX
        {
            let message = format!("tables can have at most {LEVELS_MAX} levels of children");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        self.change_table(parent, |table| table.inheritance.children.push(child))?;
        self.change_table(child, |table| {
            table.inheritance.parents.push(parent);
            if bound.is_some() {
                table.inheritance.inherited_columns =
                    table.columns.iter().filter(|c| !c.hidden).map(|c| c.id).collect();
            }
            table.inheritance.bound = bound;
        })
    }

    /// The inverse of [`Ddl::link`]. The child keeps its columns, constraints and indexes, but no copies of triggers.
    pub(super) fn unlink(&mut self, child: DescriptorId, parent: DescriptorId) -> Result<()> {
        self.change_table(parent, |table| table.inheritance.children.retain(|id| *id != child))?;
        self.change_table(child, |table| {
            table.inheritance.parents.retain(|id| *id != parent);
            table.inheritance.bound = None;
            table.triggers.list.retain(|trigger| table.inheritance.parent_of(trigger.oid).is_none());
            table.inheritance.links.clear();
        })?;
        let table = self.table(child)?;
        let (columns, checks) = self.orphans(&table);
        self.change_table(child, |table| {
            table.inheritance.inherited_columns.retain(|id| !columns.contains(id));
            table.inheritance.inherited_checks.retain(|oid| !checks.contains(oid));
        })
    }

    /// Removes a table that is being dropped from the children of its parents.
    pub(super) fn leave_parents(&mut self, table: &TableDescriptor) -> Result<()> {
        let parents: Vec<DescriptorId> = self.catalog().parents(table).map(|parent| parent.id).collect();
        parents.into_iter().try_for_each(|parent| {
            self.change_table(parent, |parent| parent.inheritance.children.retain(|id| *id != table.id))
        })
    }

    /// The columns and CHECK constraints that a table has only inherited, and that no parent has any more.
    pub(super) fn orphans(&self, table: &TableDescriptor) -> (Vec<ColumnId>, Vec<DescriptorId>) {
        let family = &table.inheritance;
        let columns = table
            .columns
            .iter()
            .filter(|c| family.inherited_columns.contains(&c.id) && !self.inherits_column(table, &c.name));
        let checks = table
            .checks
            .iter()
            .filter(|c| family.inherited_checks.contains(&c.oid) && !self.inherits_check(table, &c.name));
        (columns.map(|column| column.id).collect(), checks.map(|check| check.oid).collect())
    }

    pub(super) fn inherits_column(&self, table: &TableDescriptor, name: &str) -> bool {
        self.catalog().parents(table).any(|parent| parent.column_named(name).is_some())
    }

    pub(super) fn inherits_check(&self, table: &TableDescriptor, name: &str) -> bool {
        self.catalog().parents(table).any(|parent| shared_checks(parent).any(|check| check.name == name))
    }

    /// Gives a child the CHECK constraint of a parent. Returns true if it has the same one already.
    pub(super) async fn inherit_check(
        &mut self,
        child: DescriptorId,
        check: &CheckDescriptor,
        validate: bool,
    ) -> Result<bool> {
        let (table, name) = (self.table(child)?, &check.name);
        let exists = table.has_constraint(name);
        if exists
            && !table
                .checks
                .iter()
                .any(|own| own.name == *name && unmarked(&own.expr) == unmarked(&check.expr))
        {
            let message = format!("constraint \"{name}\" for relation \"{}\" already exists", table.name);
            return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
        }
        if exists && !shared_checks(&table).any(|own| own.name == *name) {
            let message = format!(
                "constraint \"{name}\" conflicts with non-inherited constraint on relation \"{}\"",
                table.name
            );
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
        if let Some(own) = table.checks.iter().find(|own| own.name == *name) {
            if is_weaker(own, check) {
                return Err(not_valid_conflict(name, "relation", &table));
            }
            // A partition does not keep a constraint of its parent as its own.
            if table.is_partition() && !table.inheritance.inherited_checks.contains(&own.oid) {
                self.change_table(child, |table| table.inheritance.inherited_checks.push(own.oid))?;
            }
            return Ok(true);
        }
        if validate {
            let expr = expressions::over_table(&check.expr, &table, &self.state.session.catalog)?;
            self.check_rows(&table, name, &expr).await?;
        }
        let oid = self.next_id().await?;
        self.change_table(child, |table| {
            table.checks.push(CheckDescriptor { oid, ..check.clone() });
            table.inheritance.inherited_checks.push(oid);
        })?;
        Ok(false)
    }

    /// The tables below one, level by level.
    pub(super) fn descendants(&self, id: DescriptorId) -> Vec<Arc<TableDescriptor>> {
        self.catalog().with_descendants(id).into_iter().skip(1).collect()
    }
}

/// Whether the constraint of a child promises less than that of its parent.
fn is_weaker(own: &CheckDescriptor, parents: &CheckDescriptor) -> bool {
    own.not_valid && !parents.not_valid || own.kind == CheckKind::NotEnforced && parents.kind != own.kind
}

/// The error for a child whose constraint is NOT VALID while that of the parent is valid.
fn not_valid_conflict(name: &str, noun: &str, child: &TableDescriptor) -> Error {
    let message =
        format!("constraint \"{name}\" conflicts with NOT VALID constraint on {noun} \"{}\"", child.name);
    Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message)
}

fn refuse_partitioned_parent(parent: &TableDescriptor) -> Result<()> {
    match (parent.is_partitioned(), parent.is_partition()) {
        (true, _) => Err(wrong_type(format!("cannot inherit from partitioned table \"{}\"", parent.name))),
        (_, true) => Err(wrong_type(format!("cannot inherit from partition \"{}\"", parent.name))),
        _ => Ok(()),
    }
}

/// Fails unless the column of a child has the type and the collation of its parent's.
pub(super) fn check_column_type(child: &str, name: &str, own: ColumnType, parents: ColumnType) -> Result<()> {
    let message = |what| format!("child table \"{child}\" has different {what} for column \"{name}\"");
    if own.collated(None) != parents.collated(None) {
        return Err(mismatch(message("type")));
    }
    if !sql::fits_parent(parents, own) {
        return Err(Error::new(sqlstate::COLLATION_MISMATCH, message("collation")));
    }
    Ok(())
}

/// Fails unless an existing table has the columns and CHECK constraints of its future parent.
pub(super) fn check_fits(child: &TableDescriptor, parent: &TableDescriptor) -> Result<()> {
    for column in parent.columns.iter().filter(|column| !column.hidden) {
        let name = &column.name;
        let own = child.column_named(name).and_then(|at| child.columns.get(at));
        let own = own.ok_or_else(|| mismatch(format!("child table is missing column \"{name}\"")))?;
        check_column_type(&child.name, name, own.ty, column.ty)?;
        let problem = match (&column.generated, &own.generated) {
            _ if own.nullable && parent.passes_on_not_null(column) => "must be marked NOT NULL",
            (Generated::Stored { expr }, Generated::Stored { expr: own })
                if unmarked(own) == unmarked(expr) =>
            {
                continue;
            }
            (Generated::Stored { .. }, Generated::Stored { .. }) => "has a conflicting generation expression",
            (Generated::Stored { .. }, _) => "must be a generated column",
            _ => continue,
        };
        return Err(mismatch(format!("column \"{name}\" in child table {problem}")));
    }
    for check in shared_checks(parent) {
        let column =
            parent.not_null_column(check).and_then(|at| child.column_named(&parent.columns[at].name));
        if column.is_some_and(|at| !child.columns[at].nullable) {
            continue;
        }
        let (name, table) = (&check.name, &child.name);
        let own = child.checks.iter().find(|own| own.name == *name);
        if own.is_some_and(|own| is_weaker(own, check)) {
            return Err(not_valid_conflict(name, "child table", child));
        }
        let own = own.ok_or_else(|| mismatch(format!("child table is missing constraint \"{name}\"")))?;
        if unmarked(&own.expr) != unmarked(&check.expr) {
            return Err(mismatch(format!(
                "child table \"{table}\" has different definition for check constraint \"{name}\""
            )));
        }
        if child.inheritance.private_checks.contains(&own.oid) {
            let message = format!(
                "constraint \"{name}\" conflicts with non-inherited constraint on child table \"{table}\""
            );
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
    }
    Ok(())
}

/// Before a descriptor is written: forgets what it has noted about objects that are gone, and enforces the rules for
/// partitioned tables.
pub(super) fn settle(table: &mut TableDescriptor) -> Result<()> {
    super::partition_triggers::check_transition_tables(table)?;
    let TableDescriptor {
        columns, checks, indexes, foreign_keys, triggers, inheritance: family, name, ..
    } = table;
    family.inherited_columns.retain(|id| columns.iter().any(|column| column.id == *id));
    family.inherited_checks.retain(|oid| checks.iter().any(|check| check.oid == *oid));
    family.private_checks.retain(|oid| checks.iter().any(|check| check.oid == *oid));
    family.links.retain(|(oid, _)| {
        indexes.iter().any(|index| index.oid == *oid)
            || foreign_keys.iter().any(|key| key.oid == *oid)
            || triggers.list.iter().any(|trigger| trigger.oid == *oid)
    });
    let Some(key) = &family.key else { return Ok(()) };
    if !family.private_checks.is_empty() {
        let message = format!("cannot add NO INHERIT constraint to partitioned table \"{name}\"");
        return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
    }
    let column_name =
        |id: ColumnId| columns.iter().find(|column| column.id == id).map(|column| column.name.as_str());
    if key.parts.iter().any(|part| matches!(part, IndexKeyKind::Column(id) if column_name(*id).is_none())) {
        let message = format!("cannot drop a column of the partition key of relation \"{name}\"");
        return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message));
    }
    // Each partition checks only its own rows. So rows with equal keys must be in one partition.
    for index in indexes.iter().filter(|index| !index.name.is_empty() && (index.unique || index.constraint)) {
        let refuse = |message: String, detail: String| {
            Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(detail))
        };
        let kind = if index.primary {
            "PRIMARY KEY"
        } else if index.is_exclusion() && !index.rules.without_overlaps {
            "EXCLUDE"
        } else {
            "UNIQUE"
        };
        for (at, part) in key.parts.iter().enumerate() {
            let IndexKeyKind::Column(id) = part else {
                return refuse(
                    format!("unsupported {kind} constraint with partition key definition"),
                    format!("{kind} constraints cannot be used when partition keys include expressions."),
                );
            };
            let has_it = |(own, column): (usize, &IndexKey)| {
                column.what == *part
                    && index.method.exclusion.get(own).is_none_or(|symbol| symbol == "=")
                    && index.equality(own).is_none_or(|equality| key.order(at) == Some(equality))
            };
            if !index.keys.iter().enumerate().any(has_it) {
                let column = column_name(*id).unwrap_or_default();
                return refuse(
                    "unique constraint on partitioned table must include all partitioning columns".to_owned(),
                    format!(
                        "{kind} constraint on table \"{name}\" lacks column \"{column}\" which is part of the partition key."
                    ),
                );
            }
        }
    }
    Ok(())
}
