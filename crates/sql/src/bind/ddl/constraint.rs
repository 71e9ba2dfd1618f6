//! Constraints of tables: keys, CHECK, and foreign keys with the key that they refer to.

use std::sync::Arc;

use catalog::{IndexKeyKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::Columns;
use super::index::{INDEX_KEYS_MAX, too_many_keys};
use super::names::{no_column, strings};
use crate::bind::Binder;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, Name, TableConstraintKind};
use crate::statement::{BoundText, ConstraintKind, ConstraintSpec, CreateTable};

impl Binder<'_> {
    pub(super) fn table_constraint(
        &mut self,
        table: &str,
        constraint: &ast::TableConstraint,
        known: &Columns,
        this: Option<&Arc<TableDescriptor>>,
    ) -> Result<ConstraintSpec> {
        let keys = |columns: &[Name], include: &[Name], what: &str| -> Result<()> {
            for (i, column) in columns.iter().enumerate() {
                if !known.iter().any(|c| c.0 == column.text) {
                    return Err(no_column(column, None));
                }
                if columns[..i].iter().any(|c| c.text == column.text) {
                    return Err(Error::new(
                        sqlstate::DUPLICATE_COLUMN,
                        format!("column \"{}\" appears twice in {what} constraint", column.text),
                    )
                    .at(column.pos as usize));
                }
            }
            for column in include {
                if !known.iter().any(|c| c.0 == column.text) {
                    return Err(no_column(column, None));
                }
            }
            if columns.len() > INDEX_KEYS_MAX {
                return Err(too_many_keys());
            }
            Ok(())
        };
        let kind = match &constraint.kind {
            TableConstraintKind::PrimaryKey(key) | TableConstraintKind::Unique(key)
                if key.without_overlaps =>
            {
                let primary = matches!(constraint.kind, TableConstraintKind::PrimaryKey(_));
                keys(&key.columns, &key.include, if primary { "primary key" } else { "unique" })?;
                if constraint.attributes.nulls_not_distinct {
                    return Err(Error::unsupported("WITHOUT OVERLAPS with NULLS NOT DISTINCT"));
                }
                self.temporal_key(table, key, primary, known)?
            }
            TableConstraintKind::NotNull(column) => {
                self.not_null_constraint(table, column, constraint.attributes, known, this.map(|it| &**it))?
            }
            TableConstraintKind::PrimaryKey(ast::KeyConstraint { columns, include, buckets, .. }) => {
                keys(columns, include, "primary key")?;
                ConstraintKind::PrimaryKey {
                    columns: strings(columns),
                    include: strings(include),
                    buckets: *buckets,
                }
            }
            TableConstraintKind::Unique(ast::KeyConstraint { columns, include, buckets, .. }) => {
                keys(columns, include, "unique")?;
                ConstraintKind::Unique {
                    columns: strings(columns),
                    include: strings(include),
                    buckets: *buckets,
                }
            }
            TableConstraintKind::UsingIndex(primary, name) => {
                let index = this.and_then(|t| t.indexes.iter().find(|i| i.name == name.text.as_str()));
                let Some(index) = index else {
                    return Err(Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("index \"{}\" does not exist", name.text),
                    )
                    .at(name.pos as usize));
                };
                if index.constraint {
                    return Err(Error::new(
                        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                        format!("index \"{}\" is already associated with a constraint", name.text),
                    )
                    .at(constraint.pos as usize));
                }
                if !index.unique {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is not a unique index", name.text),
                    )
                    .detail("Cannot create a primary key or unique constraint using such an index."));
                }
                if index.predicate.is_some()
                    || index.keys.iter().any(|k| matches!(k.what, IndexKeyKind::Expression(..)))
                {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("index \"{}\" is partial or contains expressions", name.text),
                    )
                    .detail("Cannot create a primary key or unique constraint using such an index."));
                }
                if let Some(at) = index.keys.iter().position(|key| key.desc || key.nulls_first) {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!(
                            "index \"{}\" column number {} does not have default sorting behavior",
                            name.text,
                            at + 1
                        ),
                    )
                    .detail("Cannot create a primary key or unique constraint using such an index.")
                    .at(constraint.pos as usize));
                }
                ConstraintKind::UsingIndex { primary: *primary, index: index.id }
            }
            TableConstraintKind::Check(e) => {
                let expr = self.check_text(table, known, e, Clause::Check, "CHECK")?;
                let columns = read_columns(&expr, known);
                ConstraintKind::Check {
                    expr,
                    columns,
                    is_not_null: false,
                    no_inherit: constraint.attributes.no_inherit,
                }
            }
            TableConstraintKind::ForeignKey(columns, references) => {
                self.foreign_key(table, constraint.name.as_ref(), columns, references, known, this)?
            }
            TableConstraintKind::Exclude(index, operators) => {
                self.exclusion(table, (index, operators), known)?
            }
        };
        Ok(constraint_spec(constraint.name.as_ref(), kind, constraint.attributes))
    }

    pub(super) fn foreign_key(
        &mut self,
        table: &str,
        given: Option<&Name>,
        columns: &[Name],
        references: &ast::References,
        known: &Columns,
        this: Option<&Arc<TableDescriptor>>,
    ) -> Result<ConstraintKind> {
        if references.match_partial {
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "MATCH PARTIAL not yet implemented"));
        }
        super::temporal::check_actions(references)?;
        let shown = match given {
            Some(name) => name.text.to_string(),
            None => format!("{table}_{}_fkey", strings(columns).join("_")),
        };
        let mut types = Vec::with_capacity(columns.len());
        for column in columns {
            match known.iter().find(|c| c.0 == column.text) {
                Some((_, ty)) => types.push(*ty),
                None => {
                    return Err(missing_key_column(&column.text));
                }
            }
        }
        let mut delete_columns = Vec::new();
        for name in strings(&references.delete_columns) {
            if !known.iter().any(|c| c.0 == name.as_str()) {
                return Err(missing_key_column(&name));
            }
            if !columns.iter().any(|column| column.text == name.as_str()) {
                let message = format!(
                    "column \"{name}\" referenced in ON DELETE SET action must be part of foreign key"
                );
                return Err(Error::new(sqlstate::INVALID_COLUMN_REFERENCE, message));
            }
            if !delete_columns.contains(&name) {
                delete_columns.push(name);
            }
        }
        // A table that is being created can refer to itself, although it is not in the catalog yet.
        let itself = match self.find_table(&references.table)? {
            Some(found) => this.is_some_and(|t| t.id == found.id),
            None => this.is_none() && references.table.last().is_some_and(|n| n.text == table),
        };
        let mut target_columns = strings(&references.columns);
        // The same statement may add the referenced key to the table itself. So `exec` looks for that key.
        let target =
            if itself { None } else { Some(self.stored_table(&references.table).map_err(without_position)?) };
        if let Some(found) = &target {
            if found.materialized.is_some() {
                return Err(Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("referenced relation \"{}\" is not a table", found.name),
                ));
            }
            let by_id = |id| found.columns.iter().find(|c| c.id == id).map(|c| c.name.clone());
            if target_columns.is_empty() {
                let primary =
                    found.indexes.iter().find(|i| i.primary).ok_or_else(|| no_primary_key(&found.name))?;
                if primary.rules.deferrable {
                    return Err(deferrable_target("primary key", &found.name));
                }
                target_columns =
                    catalog::layout::key_columns(primary).into_iter().filter_map(by_id).collect();
            }
            if !references.period {
                self.check_reference(&shown, columns, &types, &target_columns, found)?;
            }
        } else if !target_columns.is_empty() {
            if target_columns.len() != columns.len() {
                return Err(wrong_count());
            }
            for name in &references.columns {
                let Some((_, ty)) = known.iter().find(|c| c.0 == name.text) else {
                    return Err(missing_key_column(&name.text));
                };
                let i = target_columns.iter().position(|t| *t == name.text.as_str()).unwrap_or(0);
                self.check_new_key(&shown, &columns[i].text, types[i].ty, &name.text, ty.ty)?;
            }
        }
        Ok(ConstraintKind::ForeignKey {
            columns: strings(columns),
            target,
            target_columns,
            on_delete: references.on_delete,
            delete_columns,
            on_update: references.on_update,
            match_full: references.match_full,
            period: references.period,
        })
    }

    /// [`comparable`], and no number refers to a type that it has no implicit cast to, unless both are integers.
    fn check_new_key(
        &self,
        constraint: &str,
        column: &str,
        ty: Type,
        target: &str,
        target_ty: Type,
    ) -> Result<()> {
        if matches!(
            (ty, target_ty),
            (Type::Float4 | Type::Float8, Type::Numeric)
                | (Type::Float4 | Type::Float8 | Type::Numeric, Type::Int2 | Type::Int4 | Type::Int8)
        ) {
            self.refuse_mistake(incompatible(constraint, column, ty, target, target_ty))?;
        }
        comparable(constraint, column, ty, target, target_ty)
    }

    fn check_reference(
        &self,
        constraint: &str,
        columns: &[Name],
        types: &[ColumnType],
        targets: &[String],
        target: &TableDescriptor,
    ) -> Result<()> {
        if targets.len() != columns.len() {
            return Err(wrong_count());
        }
        let mut ids = Vec::with_capacity(targets.len());
        let mut found = Vec::with_capacity(targets.len());
        for (i, name) in targets.iter().enumerate() {
            let Some(column) = target.columns.iter().find(|c| c.name == *name && !c.hidden) else {
                return Err(missing_key_column(name));
            };
            if ids.contains(&column.id) {
                return Err(Error::new(
                    sqlstate::INVALID_FOREIGN_KEY,
                    "foreign key referenced-columns list must not contain duplicates",
                ));
            }
            found.push((i, name, column.ty.ty));
            ids.push(column.id);
        }
        let fits = |index: &&catalog::IndexDescriptor| {
            let keys = catalog::layout::key_columns(index);
            index.predicate.is_none()
                && keys.len() == index.keys.len()
                && keys.len() == ids.len()
                && ids.iter().all(|id| keys.contains(id))
        };
        let unique = target.indexes.iter().filter(fits).any(|index| index.unique);
        if !unique && target.indexes.iter().filter(fits).any(|index| index.rules.deferrable) {
            return Err(deferrable_target("unique constraint", &target.name));
        }
        if unique {
            for (i, name, ty) in found {
                self.check_new_key(constraint, &columns[i].text, types[i].ty, name, ty)?;
            }
            return Ok(());
        }
        Err(no_matching_key(&target.name))
    }

    /// Checks foreign keys of a new table to itself: the table must have the key that they refer to.
    pub(super) fn check_own_references(&self, table: &CreateTable) -> Result<()> {
        for constraint in &table.constraints {
            let ConstraintKind::ForeignKey { columns, target: None, target_columns, period: false, .. } =
                &constraint.kind
            else {
                continue;
            };
            let keys: Vec<&Vec<String>> = table
                .constraints
                .iter()
                .filter_map(|c| match &c.kind {
                    ConstraintKind::PrimaryKey { columns, .. } | ConstraintKind::Unique { columns, .. } => {
                        Some(columns)
                    }
                    _ => None,
                })
                .collect();
            if target_columns.is_empty() {
                let primary = table.constraints.iter().find_map(|c| match &c.kind {
                    ConstraintKind::PrimaryKey { columns, .. } => Some(columns),
                    _ => None,
                });
                match primary {
                    None => {
                        return Err(no_primary_key(&table.name.name));
                    }
                    Some(key) if key.len() != columns.len() => return Err(wrong_count()),
                    Some(_) => continue,
                }
            }
            let found = keys
                .iter()
                .any(|k| k.len() == target_columns.len() && target_columns.iter().all(|c| k.contains(c)));
            if !found {
                return Err(no_matching_key(&table.name.name));
            }
        }
        Ok(())
    }
}

pub(super) fn constraint_spec(
    name: Option<&Name>,
    kind: ConstraintKind,
    attributes: ast::ConstraintAttributes,
) -> ConstraintSpec {
    let not_enforced = attributes.enforced == Some(false);
    ConstraintSpec {
        name: name.map(|name| name.text.to_string()),
        kind,
        deferrable: attributes.deferrable,
        initially_deferred: attributes.initially_deferred,
        not_valid: attributes.not_valid || not_enforced,
        nulls_not_distinct: attributes.nulls_not_distinct,
        not_enforced,
    }
}

pub(super) fn multiple_primary_keys(table: &str) -> Error {
    Error::new(
        sqlstate::INVALID_TABLE_DEFINITION,
        format!("multiple primary keys for table \"{table}\" are not allowed"),
    )
}

fn wrong_count() -> Error {
    Error::new(
        sqlstate::INVALID_FOREIGN_KEY,
        "number of referencing and referenced columns for foreign key disagree",
    )
}

/// Whether a foreign key may compare columns of these types: 42804 if not.
pub fn comparable(constraint: &str, column: &str, ty: Type, target: &str, target_ty: Type) -> Result<()> {
    let strings = [Type::Text, Type::Varchar, Type::Bpchar];
    let fine = ty == target_ty
        || strings.contains(&ty) && strings.contains(&target_ty)
        || ty == Type::Name && matches!(target_ty, Type::Text | Type::Varchar)
        || crate::bind::coerce::common(&[ty, target_ty])
            .is_some_and(|both| both == target_ty || ty.is_numeric() && target_ty.is_numeric());
    if fine { Ok(()) } else { Err(incompatible(constraint, column, ty, target, target_ty)) }
}

fn incompatible(constraint: &str, column: &str, ty: Type, target: &str, target_ty: Type) -> Error {
    Error::new(
        sqlstate::DATATYPE_MISMATCH,
        format!("foreign key constraint \"{constraint}\" cannot be implemented"),
    )
    .detail(format!(
        "Key columns \"{column}\" and \"{target}\" are of incompatible types: {ty} and {target_ty}."
    ))
}

/// Names of the columns that a condition reads, in order of the table.
pub(super) fn read_columns(text: &BoundText, known: &Columns) -> Vec<String> {
    crate::logical::expr_cols(&text.expr)
        .into_iter()
        .filter_map(|i| known.get(i as usize).map(|c| c.0.to_string()))
        .collect()
}

fn missing_key_column(name: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_COLUMN,
        format!("column \"{name}\" referenced in foreign key constraint does not exist"),
    )
}

fn no_primary_key(table: &str) -> Error {
    Error::new(
        sqlstate::UNDEFINED_OBJECT,
        format!("there is no primary key for referenced table \"{table}\""),
    )
}

fn deferrable_target(what: &str, table: &str) -> Error {
    Error::new(
        sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
        format!("cannot use a deferrable {what} for referenced table \"{table}\""),
    )
}

fn no_matching_key(table: &str) -> Error {
    Error::new(
        sqlstate::INVALID_FOREIGN_KEY,
        format!("there is no unique constraint matching given keys for referenced table \"{table}\""),
    )
}
