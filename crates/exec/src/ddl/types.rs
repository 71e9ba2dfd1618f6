//! CREATE TYPE, ALTER TYPE and DROP TYPE of enums.
//!
//! A table descriptor contains the types of its columns, including the values of an enum. So a change of the type
//! writes new versions of these tables, which conflicts with transactions that use them. Stored expressions contain
//! the names of types and values, and are rewritten when a name changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::*;
use datum::enums::{first_ranks, rank_between};
use datum::error::sqlstate;
use datum::expr::InList;
use datum::{ColumnType, Error, Expr, Result, Type};
use sql::Renaming;
use sql::statement::{AlterType, NameChange, NewName};

use super::Ddl;

/// The maximum length of an enum value's name in bytes.
const LABEL_MAX: usize = 63;

fn check_label(name: &str) -> Result<()> {
    if name.len() <= LABEL_MAX {
        return Ok(());
    }
    Err(Error::new(sqlstate::INVALID_NAME, format!("invalid enum label \"{name}\""))
        .detail(format!("Labels must be {LABEL_MAX} bytes or less.")))
}

fn missing_label(name: &str) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("\"{name}\" is not an existing enum label"))
}

fn label_exists(name: &str) -> Error {
    Error::new(sqlstate::DUPLICATE_OBJECT, format!("enum label \"{name}\" already exists"))
}

impl Ddl<'_> {
    /// Returns 42710 if a type or a relation has this name: every relation has a type of the same name.
    fn type_is_free(&self, schema: DescriptorId, name: &str) -> Result<()> {
        let relation = self.catalog().table(schema, name).is_some();
        if relation || self.catalog().user_type(schema, name).is_some() {
            return Err(Error::new(sqlstate::DUPLICATE_OBJECT, format!("type \"{name}\" already exists")));
        }
        Ok(())
    }

    pub(super) async fn create_type(&mut self, name: &NewName, labels: &[String]) -> Result<()> {
        let schema = self.schema_for(name).await?;
        self.type_is_free(schema, &name.name)?;
        let mut made: Vec<LabelDescriptor> = Vec::with_capacity(labels.len());
        for ((label, rank), place) in labels.iter().zip(first_ranks()).zip(1_u16..) {
            check_label(label)?;
            if made.iter().any(|other| other.name == *label) {
                return Err(Error::new(
                    sqlstate::UNIQUE_VIOLATION,
                    "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"",
                )
                .detail(format!("The label \"{label}\" is given twice.")));
            }
            let oid = self.next_id().await?;
            made.push(LabelDescriptor { oid, name: label.clone(), rank, sort_order: f32::from(place) });
        }
        let id = self.next_id().await?;
        let ty = TypeDescriptor {
            id,
            array_id: self.next_id().await?,
            database: self.database(),
            schema,
            name: name.name.clone(),
            owner: self.user(),
            labels: made,
        };
        self.put(id, Descriptor::Type(Arc::new(ty)))
    }

    pub(super) async fn alter_type(&mut self, old: &Arc<TypeDescriptor>, change: &AlterType) -> Result<()> {
        let mut new = (**old).clone();
        let mut views = None;
        match change {
            AlterType::AddValue { name, if_not_exists, place } => {
                check_label(name)?;
                if new.labels.iter().any(|label| label.name == *name) {
                    if *if_not_exists {
                        let message = format!("enum label \"{name}\" already exists, skipping");
                        self.notice(sqlstate::DUPLICATE_OBJECT, message);
                        return Ok(());
                    }
                    return Err(label_exists(name));
                }
                let oid = self.next_id().await?;
                add_label(&mut new.labels, oid, name, place.as_ref())?;
            }
            AlterType::RenameValue { name, new_name } => {
                let at = new.labels.iter().position(|label| label.name == *name);
                let at = at.ok_or_else(|| missing_label(name))?;
                check_label(new_name)?;
                if new.labels.iter().any(|label| label.name == *new_name) {
                    return Err(label_exists(new_name));
                }
                new.labels[at].name = new_name.clone();
                let change = Renaming::Label { ty: old.id, old: name, name: new_name };
                views = Some(self.rename_in_views(self.views_with(old), change)?);
            }
            AlterType::Name(NameChange::Rename(name)) => {
                self.type_is_free(new.schema, name)?;
                new.name = name.clone();
                views = Some(self.move_in_views(old.id, new.schema, name)?);
            }
            AlterType::Name(NameChange::Schema(schema)) => {
                if *schema != new.schema {
                    self.type_is_free(*schema, &new.name)?;
                }
                new.schema = *schema;
                views = Some(self.move_in_views(old.id, *schema, &new.name)?);
            }
            AlterType::Name(NameChange::Owner(owner)) => new.owner = self.owner(owner)?,
        }
        self.put(new.id, Descriptor::Type(Arc::new(new)))?;
        self.renew_users(old)?;
        match views {
            Some(views) => self.put_views(views),
            None => Ok(()),
        }
    }

    /// Updates everything that a change of a type affects: tables with columns of the type, and expressions that name
    /// it.
    pub(super) fn renew_users(&mut self, old: &TypeDescriptor) -> Result<()> {
        // Parse the expressions with the catalog from before the change.
        let before = self.state.session.catalog.clone();
        let tables: Vec<Arc<TableDescriptor>> = before.snapshot.tables(old.database).cloned().collect();
        for table in tables {
            let named = |text: &str| text.contains(&old.name);
            if !has_columns_of(&table, old.id) && !texts(&table).into_iter().any(named) {
                continue;
            }
            let mut new = (*self.table(table.id)?).clone();
            let now = self.tx.catalog.clone();
            let renew = |text: &mut String| -> Result<()> {
                if named(text) {
                    let expr = crate::expressions::over_table(text, &table, &before)?;
                    *text = crate::expressions::deparse(&renewed(&expr, &now), &table);
                }
                Ok(())
            };
            for check in &mut new.checks {
                renew(&mut check.expr)?;
            }
            for column in &mut new.columns {
                if let Some(text) = &mut column.default {
                    renew(text)?;
                }
                if let Generated::Stored { expr } = &mut column.generated {
                    renew(expr)?;
                }
            }
            for index in &mut new.indexes {
                if let Some(text) = &mut index.predicate {
                    renew(text)?;
                }
                for key in &mut index.keys {
                    if let IndexKeyKind::Expression(text, _) = &mut key.what {
                        renew(text)?;
                    }
                }
            }
            self.put_table(new)?;
        }
        Ok(())
    }

    /// Views that name a type, or read a table with columns of it.
    fn views_with(&self, ty: &TypeDescriptor) -> Vec<DescriptorId> {
        let tables = self.catalog().tables(ty.database).filter(|table| has_columns_of(table, ty.id));
        let concerned: Vec<DescriptorId> = tables.map(|table| table.id).chain([ty.id]).collect();
        let mut views: Vec<DescriptorId> = concerned.into_iter().flat_map(|id| self.views_over(id)).collect();
        views.sort_unstable();
        views.dedup();
        views
    }

    /// Removes a type. With `cascade`, also the columns of this type, and the views that name it.
    pub(super) async fn drop_type(
        &mut self,
        ty: &Arc<TypeDescriptor>,
        cascade: bool,
        named: &mut BTreeSet<DescriptorId>,
        along: &mut Vec<String>,
    ) -> Result<()> {
        let columns = self.columns_of(ty);
        let views: Vec<DescriptorId> =
            self.views_over(ty.id).into_iter().filter(|view| !named.contains(view)).collect();
        let what = format!("type {}", self.catalog().type_of(ty));
        let mut depend = Vec::with_capacity(columns.len() + views.len());
        for (table, column) in &columns {
            let table = self.table(*table)?;
            let Some(column) = table.columns.iter().find(|c| c.id == *column) else { continue };
            let column_type = column.ty.ty;
            depend.push((format!("column {} of table {}", column.name, table.name), column_type.to_string()));
        }
        for view in &views {
            depend.push((self.describe(*view), self.catalog().type_of(ty).to_string()));
        }
        let policies = self.policies_over(ty.id, None);
        for (table, name) in &policies {
            depend.push((format!("policy {name} on {}", self.describe(*table)), ty.name.clone()));
        }
        if !depend.is_empty() && !cascade {
            return Err(still_needed(&what, &depend));
        }
        along.extend(depend.into_iter().map(|(dependent, _)| dependent));
        policies.iter().try_for_each(|(table, name)| self.remove_policy(*table, name))?;
        named.extend(&views);
        for view in views {
            if self.catalog().get(view).is_some() {
                self.drop_relation(view, true, named, along)?;
            }
        }
        for (table, column) in columns {
            let table = self.table(table)?;
            if table.column_ordinal(column).is_some() {
                self.alter_drop_column(&table, column, true).await?;
            }
        }
        // Expressions over other columns may still name the type.
        let catalog = self.state.session.catalog.clone();
        for table in self.catalog().tables(ty.database) {
            let names = texts(table).into_iter().filter(|text| text.contains(&ty.name)).any(|text| {
                let bound = crate::expressions::over_table(text, table, &catalog);
                bound.is_ok_and(|expr| expr.any(&|part| is_of(part.ty(), ty.id)))
            });
            if names {
                return Err(still_needed(&what, &[(format!("table {}", table.name), ty.name.clone())]));
            }
        }
        self.remove(ty.id)
    }

    /// The columns of a type in stored tables.
    fn columns_of(&self, ty: &TypeDescriptor) -> Vec<(DescriptorId, ColumnId)> {
        let tables = self.catalog().tables(ty.database).filter(|table| table.kind == RelationKind::Table);
        let columns = |table: &Arc<TableDescriptor>| {
            let columns = table.columns.iter().filter(|column| is_of(column.ty.ty, ty.id));
            columns.map(|c| (!matches!(c.ty.ty, Type::Array(_)), table.id, c.id)).collect::<Vec<_>>()
        };
        let mut found: Vec<(bool, DescriptorId, ColumnId)> = tables.flat_map(columns).collect();
        // Columns of its array type come first, as in PostgreSQL's messages.
        found.sort_by_key(|(plain, ..)| *plain);
        found.into_iter().map(|(_, table, column)| (table, column)).collect()
    }
}

fn still_needed(what: &str, dependents: &[(String, String)]) -> Error {
    let lines = dependents.iter().map(|(dependent, ty)| format!("{dependent} depends on type {ty}"));
    Error::new(
        sqlstate::DEPENDENT_OBJECTS_STILL_EXIST,
        format!("cannot drop {what} because other objects depend on it"),
    )
    .detail(lines.collect::<Vec<_>>().join("\n"))
    .hint("Use DROP ... CASCADE to drop the dependent objects too.")
}

/// Adds an enum value, with the same sort order in pg_enum as in PostgreSQL.
fn add_label(
    labels: &mut Vec<LabelDescriptor>,
    oid: DescriptorId,
    name: &str,
    place: Option<&(bool, String)>,
) -> Result<()> {
    let (at, after) = match place {
        None => (labels.len(), true),
        Some((before, neighbour)) => {
            let found = labels.iter().position(|label| label.name == *neighbour);
            let found = found.ok_or_else(|| missing_label(neighbour))?;
            (if *before { found } else { found + 1 }, !*before)
        }
    };
    let (lower, upper) = (at.checked_sub(1).and_then(|at| labels.get(at)), labels.get(at));
    let rank = rank_between(lower.map(|l| l.rank), upper.map(|l| l.rank), after).ok_or_else(|| {
        Error::new(
            sqlstate::PROGRAM_LIMIT_EXCEEDED,
            format!("no more values can be added at the position of enum label \"{name}\""),
        )
        .hint("Create a new type with all values, and change the columns to it.")
    })?;
    let order = |label: Option<&LabelDescriptor>| label.map(|label| label.sort_order);
    let sort_order = match (order(lower), order(upper)) {
        (None, None) => 1.0,
        (Some(last), None) => last + 1.0,
        (None, Some(first)) => first - 1.0,
        (Some(lower), Some(upper)) => (lower + upper) / 2.0,
    };
    let crowded = order(lower) == Some(sort_order) || order(upper) == Some(sort_order);
    labels.insert(at, LabelDescriptor { oid, name: name.to_owned(), rank, sort_order });
    if crowded {
        // There is no float between the two neighbours: as in PostgreSQL, all values are renumbered. Rows do not
        // contain these numbers.
        for (label, place) in labels.iter_mut().zip(1_u16..) {
            label.sort_order = f32::from(place);
        }
    }
    Ok(())
}

/// Whether a type is the enum with this id, or its array type.
pub(super) fn is_of(ty: Type, id: DescriptorId) -> bool {
    ty.enum_type().is_some_and(|found| found.definition().oid == id.0)
}

fn has_columns_of(table: &TableDescriptor, id: DescriptorId) -> bool {
    table.columns.iter().any(|column| is_of(column.ty.ty, id))
}

/// The stored expressions of a table.
fn texts(table: &TableDescriptor) -> Vec<&str> {
    let mut out: Vec<&str> = table.checks.iter().map(|check| check.expr.as_str()).collect();
    for column in &table.columns {
        out.extend(column.default.as_deref());
        if let Generated::Stored { expr } = &column.generated {
            out.push(expr);
        }
    }
    for index in &table.indexes {
        out.extend(index.predicate.as_deref());
        out.extend(index.keys.iter().filter_map(|key| match &key.what {
            IndexKeyKind::Expression(text, _) => Some(text.as_str()),
            IndexKeyKind::Column(_) => None,
        }));
    }
    out
}

/// Replaces user-defined types in an expression by their current versions, so that deparsing yields the current names.
fn renewed(expr: &Expr, now: &Snapshot) -> Expr {
    expr.transform(&mut |part| match part {
        Expr::Const(value, ty) => Expr::Const(value, now.present_type(ty)),
        Expr::Cast { expr, to, explicit } => {
            let to = ColumnType { ty: now.present_type(to.ty), typmod: to.typmod };
            Expr::Cast { expr, to, explicit }
        }
        Expr::In { left, list } => {
            let items = list.items.iter().map(|item| renewed(item, now)).collect();
            Expr::In { left, list: Arc::new(InList::new(items)) }
        }
        other => other,
    })
}
