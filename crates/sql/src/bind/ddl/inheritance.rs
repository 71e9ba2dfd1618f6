//! The columns that a new table inherits, and the actions of ALTER TABLE that change parents or children.

use std::sync::Arc;

use catalog::{Generated, IndexId, OnCommit, RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result};

use super::Columns;
use super::column::{COLUMNS_MAX, too_many_columns};
use super::names::full;
use crate::bind::collation::{fits_parent, yields_to_parent};
use crate::bind::from::without_position;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{self, Name};
use crate::statement::*;

/// What a new table gets from its parents.
#[derive(Default)]
pub(super) struct ParentDefinitions {
    parents: Vec<Arc<TableDescriptor>>,
    /// The columns of all parents, each name once.
    pub(super) columns: Vec<ColumnSpec>,
    /// Columns whose parents have different defaults.
    conflicts: Vec<String>,
    notices: Vec<Error>,
}

impl Binder<'_> {
    /// The columns of the parents of a new table.
    pub(super) fn inherited(&mut self, create: &ast::CreateTable) -> Result<ParentDefinitions> {
        let (mut out, is_partition) = (ParentDefinitions::default(), create.inheritance.bound.is_some());
        if !is_partition && !create.inheritance.parents.is_empty() && create.inheritance.key.is_some() {
            let message = "cannot create partitioned table as inheritance child";
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
        for name in &create.inheritance.parents {
            let parent = self.table(name).map_err(without_position)?;
            if parent.kind != RelationKind::Table || parent.materialized.is_some() {
                let message =
                    format!("inherited relation \"{}\" is not a table or foreign table", parent.name);
                return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
            }
            if out.parents.iter().any(|known| known.id == parent.id) {
                let message = format!("relation \"{}\" would be inherited from more than once", parent.name);
                return Err(Error::new(sqlstate::DUPLICATE_TABLE, message));
            }
            for column in parent.columns.iter().filter(|column| !column.hidden) {
                let spec = self.inherited_column(&parent, column)?;
                out.add(spec)?;
            }
            out.parents.push(parent);
        }
        for element in create.elements.iter().filter(|_| is_partition) {
            if let ast::TableElement::Column(def) = element
                && !out.columns.iter().any(|column| column.name == def.name.text.as_str())
            {
                let message = format!("column \"{}\" does not exist", def.name.text);
                return Err(Error::new(sqlstate::UNDEFINED_COLUMN, message));
            }
        }
        Ok(out)
    }

    /// An identity is not inherited.
    fn inherited_column(
        &mut self,
        parent: &TableDescriptor,
        column: &catalog::ColumnDescriptor,
    ) -> Result<ColumnSpec> {
        let default = match &column.default {
            Some(text) => Some(BoundText { text: text.clone(), expr: self.default_of(column)? }),
            None => None,
        };
        let generated = match &column.generated {
            Generated::Stored { expr } => {
                GeneratedSpec::Stored(BoundText { text: expr.clone(), expr: self.stored(expr, parent)? })
            }
            _ => GeneratedSpec::No,
        };
        let (name, not_null) = (column.name.clone(), parent.passes_on_not_null(column));
        Ok(ColumnSpec {
            name,
            ty: column.ty,
            not_null,
            default,
            generated,
            comment: None,
            commutative: column.commutative,
            is_virtual: column.is_virtual,
        })
    }

    /// Puts the inherited columns before those of a new table, and binds its bound and its key.
    pub(super) fn inherit(
        &mut self,
        create: &ast::CreateTable,
        mut inherited: ParentDefinitions,
        known: &Columns,
        out: &mut CreateTable,
    ) -> Result<()> {
        let written = &create.inheritance;
        if inherited.parents.is_empty() && written.key.is_none() {
            return Ok(());
        }
        if create.on_commit != OnCommit::PreserveRows {
            return Err(Error::unsupported("ON COMMIT for a table with a parent or with partitions"));
        }
        let is_partition = written.bound.is_some();
        let mut only_inherited: Vec<String> =
            inherited.columns.iter().map(|column| column.name.clone()).collect();
        for (place, own) in std::mem::take(&mut out.columns).into_iter().enumerate() {
            only_inherited.retain(|name| is_partition || *name != own.name);
            if has_default_null(create, &own.name) {
                inherited.drop_default(&own.name);
            }
            inherited.merge(own, place, is_partition)?;
        }
        if inherited.columns.len() > COLUMNS_MAX {
            return Err(too_many_columns());
        }
        if let Some(name) = inherited.conflicts.first() {
            let message = format!("column \"{name}\" inherits conflicting default values");
            return Err(Error::new(sqlstate::INVALID_COLUMN_DEFINITION, message)
                .hint("To resolve the conflict, specify a default explicitly."));
        }
        let bound = match (&written.bound, inherited.parents.first()) {
            (Some(_), Some(parent)) if !parent.is_partitioned() => {
                let message = format!("\"{}\" is not partitioned", parent.name);
                return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
            }
            (Some(bound), Some(parent)) => Some(self.partition_bound(parent, &out.name.name, bound)?),
            _ => None,
        };
        let key = match &written.key {
            Some((strategy, parts)) => {
                Some(self.partition_key(&out.name.name, strategy, parts, known, &inherited.columns)?)
            }
            None => None,
        };
        out.columns = inherited.columns;
        out.inheritance = NewInheritance {
            parents: inherited.parents.iter().map(|parent| parent.id).collect(),
            bound,
            key,
            inherited_columns: only_inherited,
            notices: inherited.notices,
        };
        Ok(())
    }

    /// ATTACH, DETACH, INHERIT, NO INHERIT.
    pub(super) fn inheritance_change(
        &mut self,
        table: &TableDescriptor,
        change: &ast::InheritanceChange,
    ) -> Result<InheritanceChange> {
        use ast::InheritanceChange as Written;
        let (Written::Attach(name, _)
        | Written::Detach(name, _)
        | Written::Inherit(name)
        | Written::NoInherit(name)) = change;
        if matches!(change, Written::Attach(..) | Written::Detach(..)) && !table.is_partitioned() {
            let message = format!("table \"{}\" is not partitioned", table.name);
            return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
        }
        let other = self.stored_table(name)?;
        if other.materialized.is_some() {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a table", other.name),
            ));
        }
        Ok(match change {
            Written::Attach(_, None) => {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "ATTACH PARTITION of a table needs FOR VALUES or DEFAULT",
                ));
            }
            Written::Attach(..) if other.is_partition() => {
                let message = format!("\"{}\" is already a partition", other.name);
                return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
            }
            Written::Attach(_, Some(bound)) => {
                InheritanceChange::Attach(other.id, self.partition_bound(table, &other.name, bound)?)
            }
            Written::Detach(_, concurrently) => {
                InheritanceChange::Detach { partition: other.id, concurrently: *concurrently }
            }
            Written::Inherit(_) => InheritanceChange::Inherit(other.id),
            Written::NoInherit(_) => InheritanceChange::NoInherit(other.id),
        })
    }

    /// ALTER INDEX … ATTACH PARTITION.
    pub(super) fn attach_index(
        &self,
        table: Arc<TableDescriptor>,
        index: IndexId,
        part: &[Name],
    ) -> Result<Statement> {
        let Some((partition, id)) = self.find_index(part)? else {
            return Err(match self.find_table(part)? {
                Some(_) => Error::new(
                    sqlstate::INVALID_OBJECT_DEFINITION,
                    format!("\"{}\" is not an index", full(part)),
                ),
                None => without_position(missing_relation(part)),
            });
        };
        let (index, part) = table
            .index(index)
            .zip(partition.index(id))
            .ok_or_else(|| Error::internal("an index does not exist"))?;
        let actions = vec![AlterAction::Inheritance(InheritanceChange::AttachIndex {
            index: index.oid,
            part: part.oid,
        })];
        Ok(Statement::AlterTable(Box::new(AlterTable { table, actions, only: true })))
    }
}

impl ParentDefinitions {
    /// Adds a column of a parent.
    fn add(&mut self, column: ColumnSpec) -> Result<()> {
        let name = &column.name;
        let Some(known) = self.columns.iter_mut().find(|known| known.name == *name) else {
            self.columns.push(column);
            return Ok(());
        };
        self.notices.push(notice(format!("merging multiple inherited definitions of column \"{name}\"")));
        same_type("inherited column", name, known.ty, column.ty)?;
        if generation(known) != generation(&column) {
            let message = format!("inherited column \"{name}\" has a generation conflict");
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
        }
        known.not_null |= column.not_null;
        known.commutative |= column.commutative;
        match (&known.default, column.default) {
            (None, default) => known.default = default,
            (Some(first), Some(second)) if first.text != second.text => self.conflicts.push(column.name),
            _ => {}
        }
        Ok(())
    }

    /// Adds the column that the new table defines at this place.
    fn merge(&mut self, own: ColumnSpec, place: usize, is_partition: bool) -> Result<()> {
        let name = own.name.clone();
        let Some((at, known)) = self.columns.iter_mut().enumerate().find(|(_, known)| known.name == name)
        else {
            self.columns.push(own);
            return Ok(());
        };
        if !is_partition {
            let merging = format!("merging column \"{name}\" with inherited definition");
            self.notices.push(match at == place {
                true => notice(merging),
                false => notice(format!("moving and {merging}"))
                    .detail("User-specified column moved to the position of the inherited column."),
            });
        }
        // A partition names no type, and has the collation of its parent.
        if !is_partition {
            match yields_to_parent(&name, known.ty, own.ty) {
                Some(warning) => self.notices.push(warning),
                None => same_type("column", &name, known.ty, own.ty)?,
            }
        }
        known.not_null |= own.not_null;
        known.commutative |= own.commutative;
        known.comment = own.comment;
        if own.default.is_none() && matches!(own.generated, GeneratedSpec::No) {
            return Ok(());
        }
        if is_partition && !matches!(own.generated, GeneratedSpec::No) {
            let what =
                if matches!(own.generated, GeneratedSpec::Stored(_)) { "generated" } else { "identity" };
            let message = format!("{what} columns are not supported on partitions");
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        if generation(known).is_some() {
            let message = match own.generated {
                GeneratedSpec::Stored(_) => {
                    format!("child column \"{name}\" specifies generation expression")
                }
                GeneratedSpec::Identity { .. } => {
                    format!("column \"{name}\" inherits from generated column but specifies identity")
                }
                _ => format!("column \"{name}\" inherits from generated column but specifies default"),
            };
            return Err(Error::new(sqlstate::INVALID_COLUMN_DEFINITION, message));
        }
        known.is_virtual = own.is_virtual;
        (known.default, known.generated) = (own.default, own.generated);
        self.conflicts.retain(|conflict| *conflict != name);
        Ok(())
    }

    fn drop_default(&mut self, name: &str) {
        if let Some(column) = self.columns.iter_mut().find(|column| column.name == name) {
            column.default = None;
        }
        self.conflicts.retain(|conflict| conflict != name);
    }
}

/// DEFAULT NULL is not stored, but it overrides the default of a parent.
fn has_default_null(create: &ast::CreateTable, name: &str) -> bool {
    let is_null = |constraint: &ast::ColumnConstraint| match &constraint.kind {
        ast::ColumnConstraintKind::Default(value) => matches!(value.kind, ast::ExprKind::Null),
        _ => false,
    };
    create.elements.iter().any(|element| match element {
        ast::TableElement::Column(def) => def.name.text == name && def.constraints.iter().any(is_null),
        _ => false,
    })
}

fn notice(message: String) -> Error {
    Error::new(sqlstate::SUCCESSFUL_COMPLETION, message)
}

fn generation(column: &ColumnSpec) -> Option<&str> {
    match &column.generated {
        GeneratedSpec::Stored(expr) => Some(datum::semantics::unmarked(&expr.text)),
        _ => None,
    }
}

fn same_type(what: &str, name: &str, first: ColumnType, second: ColumnType) -> Result<()> {
    if first.collated(None) == second.collated(None) {
        if fits_parent(first, second) {
            return Ok(());
        }
        return Err(Error::new(
            sqlstate::COLLATION_MISMATCH,
            format!("{what} \"{name}\" has a collation conflict"),
        ));
    }
    Err(Error::new(sqlstate::DATATYPE_MISMATCH, format!("{what} \"{name}\" has a type conflict"))
        .detail(format!("{first} versus {second}")))
}
