//! The list of a publication: its tables with their columns and row filters, and its schemas.

use std::collections::BTreeMap;
use std::sync::Arc;

use catalog::{
    ColumnDescriptor, ColumnId, DescriptorId, FIRST_USER_ID, Generated, PublicationMember, RelationKind,
    SchemaDescriptor, TableDescriptor, system, user_type_id,
};
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Error, Result, extensions};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::Columns;
use super::column::system_column;
use super::names::{no_column, strings};
use crate::bind::errors::missing_schema;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{self, Name};
use crate::statement::{PublicationAction, PublicationChange, Statement};

const NO_TYPES: &str = "User-defined types are not allowed.";
const NO_OPERATORS: &str = "User-defined operators are not allowed.";
const NO_FUNCTIONS: &str = "User-defined or built-in mutable functions are not allowed.";
const NO_COLLATIONS: &str = "User-defined collations are not allowed.";
const NO_SYSTEM_COLUMNS: &str = "System columns are not allowed.";
const NO_SUBQUERIES: &str = "Only columns, constants, built-in operators, built-in data types, built-in collations, \
                             and immutable built-in functions are allowed.";

impl Binder<'_> {
    pub(crate) fn publication(&mut self, publication: &ast::Publication) -> Result<Statement> {
        let removes = publication.action == PublicationAction::Remove;
        let mut tables = Vec::new();
        let mut seen: BTreeMap<DescriptorId, &ast::PublicationTable> = BTreeMap::new();
        for listed in &publication.tables {
            let named = self.published_relation(&listed.name)?;
            if removes {
                refuse_details(listed)?;
            }
            // Partitions follow their table by themselves, also those that it gets later.
            let members = match listed.only || named.is_partitioned() {
                true => vec![named],
                false => catalog::with_descendants(named.id, |id| self.catalog.table_by_id(id)),
            };
            for table in members {
                if let Some(earlier) = seen.insert(table.id, listed) {
                    refuse_repetition(&table, [earlier, listed])?;
                    continue;
                }
                if !removes {
                    self.require_publishable(&table)?;
                }
                let member = self.publication_member(&table, listed)?;
                tables.push((table, member));
            }
        }
        let mut schemas: Vec<Arc<SchemaDescriptor>> = Vec::new();
        for name in &publication.schemas {
            let schema = self.published_schema(name.as_ref())?;
            if schemas.iter().all(|earlier| earlier.id != schema.id) {
                schemas.push(schema);
            }
        }
        let (names, action) = (strings(&publication.names), publication.action.clone());
        Ok(Statement::Publication(Box::new(PublicationChange { names, action, tables, schemas })))
    }

    fn published_relation(&self, name: &[Name]) -> Result<Arc<TableDescriptor>> {
        if let Some(table) = self.find_table(name)? {
            return Ok(table);
        }
        if let Some(sequence) = self.find_sequence(name)? {
            return Err(cannot_add(&sequence.name, "sequences"));
        }
        match (self.find_index(name)?, name.last()) {
            (Some(_), Some(index)) => {
                Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is an index", index.text)))
            }
            _ => Err(without_position(missing_relation(name))),
        }
    }

    fn require_publishable(&self, table: &TableDescriptor) -> Result<()> {
        let is_temporary = self.catalog.schema_by_id(table.schema).is_some_and(|it| it.temporary.is_some());
        let kind = match table.kind {
            RelationKind::View { .. } => "views",
            RelationKind::Virtual => "system tables",
            RelationKind::Table if table.materialized.is_some() => "materialized views",
            RelationKind::Table if is_temporary => "temporary tables",
            RelationKind::Table => return Ok(()),
        };
        Err(cannot_add(&table.name, kind))
    }

    fn published_schema(&self, name: Option<&Name>) -> Result<Arc<SchemaDescriptor>> {
        let schema = match name {
            Some(name) => self.catalog.schema(name).ok_or_else(|| missing_schema(&name.text))?,
            None => {
                let is_own =
                    |it: &Arc<SchemaDescriptor>| it.id != system::PG_CATALOG && it.temporary.is_none();
                self.search_path().into_iter().find(is_own).ok_or_else(|| {
                    Error::new(
                        sqlstate::INVALID_SCHEMA_NAME,
                        "no schema has been selected for CURRENT_SCHEMA",
                    )
                })?
            }
        };
        let detail = match schema.temporary {
            Some(_) => "Temporary schemas cannot be replicated.",
            None if schema.id == system::PG_CATALOG => "This operation is not supported for system schemas.",
            None => return Ok(schema),
        };
        let message = format!("cannot add schema \"{}\" to publication", schema.name);
        Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).detail(detail))
    }

    fn publication_member(
        &mut self,
        table: &TableDescriptor,
        listed: &ast::PublicationTable,
    ) -> Result<PublicationMember> {
        let (filter, filter_columns) = match &listed.filter {
            Some(filter) => self.row_filter(table, filter).map(|(text, read)| (Some(text), read))?,
            None => (None, Vec::new()),
        };
        let columns = Some(column_list(table, &listed.columns)?).filter(|columns| !columns.is_empty());
        Ok(PublicationMember { oid: DescriptorId(0), columns, filter, filter_columns })
    }

    /// The stored text, and the columns that it reads. A stream evaluates it long after the commit and without a session,
    /// so nothing else may decide its result.
    fn row_filter(&mut self, table: &TableDescriptor, filter: &ast::Expr) -> Result<(String, Vec<ColumnId>)> {
        let visible: Vec<&ColumnDescriptor> = table.columns.iter().filter(|column| !column.hidden).collect();
        let known: Columns = visible.iter().map(|column| (SmolStr::new(&column.name), column.ty)).collect();
        let invalid = |detail: &str| {
            let error = Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "invalid publication WHERE expression");
            error.detail(detail).at(filter.pos as usize)
        };
        let bound = self.check_text(&table.name, &known, filter, Clause::RowFilter, "PUBLICATION WHERE");
        let bound = bound.map_err(|error| {
            let message = &error.fields().message;
            let is_system = message.split('"').nth(1).is_some_and(system_column);
            if is_system
                && matches!(error.code(), sqlstate::UNDEFINED_COLUMN | sqlstate::FEATURE_NOT_SUPPORTED)
            {
                invalid(NO_SYSTEM_COLUMNS)
            } else if message.starts_with("cannot use subquery") {
                invalid(NO_SUBQUERIES)
            } else {
                error
            }
        })?;
        let mut refusal = None;
        bound.expr.walk(&mut |part| refusal = refusal.or_else(|| user_object(part, &visible)));
        let is_mutable = bound.expr.volatility() != Volatility::Immutable;
        if let Some(detail) = refusal.or(is_mutable.then_some(NO_FUNCTIONS)) {
            return Err(invalid(detail));
        }
        let read =
            bound.expr.columns().into_iter().filter_map(|at| Some(visible.get(at as usize)?.id)).collect();
        Ok((bound.text, read))
    }
}

/// Why a row filter cannot have this part, if it is nothing built in. The members of extensions can be dropped too.
fn user_object(part: &Expr, columns: &[&ColumnDescriptor]) -> Option<&'static str> {
    let ty = match part {
        Expr::Column(at, _) => columns.get(*at as usize)?.ty,
        Expr::Cast { to, .. } => *to,
        other => sql_eval::domains::as_check_call(other).map_or_else(|| other.ty().into(), |call| call.to),
    };
    let collation = sql_eval::collation::calls::as_collated(part).map(|own| own.collation).or(ty.collation);
    match part {
        _ if user_type_id(ty).is_some() || extensions::of_member(ty.ty.innermost().oid()).is_some() => {
            Some(NO_TYPES)
        }
        _ if sql_eval::routine::called(part).is_some() => Some(NO_FUNCTIONS),
        Expr::Call { function, .. } | Expr::AnyAll { function, .. }
            if extensions::of_member(function.oid).is_some() =>
        {
            Some(if function.operator.is_some() { NO_OPERATORS } else { NO_FUNCTIONS })
        }
        _ => collation.filter(|collation| collation.oid() >= FIRST_USER_ID).map(|_| NO_COLLATIONS),
    }
}

/// The ids of the columns in ascending order.
fn column_list(table: &TableDescriptor, names: &[Name]) -> Result<Vec<ColumnId>> {
    let mut ids = Vec::with_capacity(names.len());
    for name in names {
        let refused = |code: &'static str, what: &str| {
            Error::new(code, format!("{what} column \"{}\" in publication column list", name.text))
        };
        let Some(at) = table.column_named(name) else {
            return Err(match system_column(name) {
                true => refused(sqlstate::INVALID_COLUMN_REFERENCE, "cannot use system"),
                false => no_column(name, Some(&table.name)),
            });
        };
        let column = &table.columns[at];
        if matches!(column.generated, Generated::Stored { .. }) {
            return Err(refused(sqlstate::INVALID_COLUMN_REFERENCE, "cannot use generated"));
        }
        if ids.contains(&column.id) {
            return Err(refused(sqlstate::DUPLICATE_OBJECT, "duplicate"));
        }
        ids.push(column.id);
    }
    ids.sort_unstable();
    Ok(ids)
}

fn cannot_add(relation: &str, kind: &str) -> Error {
    Error::new(
        sqlstate::INVALID_PARAMETER_VALUE,
        format!("cannot add relation \"{relation}\" to publication"),
    )
    .detail(format!("This operation is not supported for {kind}."))
}

/// ALTER PUBLICATION … DROP takes only names.
fn refuse_details(listed: &ast::PublicationTable) -> Result<()> {
    let message = if !listed.columns.is_empty() {
        "column list must not be specified in ALTER PUBLICATION ... DROP"
    } else if listed.filter.is_some() {
        "cannot use a WHERE clause when removing a table from a publication"
    } else {
        return Ok(());
    };
    Err(Error::new(sqlstate::SYNTAX_ERROR, message))
}

/// A table may be listed twice if both mean all of it.
fn refuse_repetition(table: &TableDescriptor, both: [&ast::PublicationTable; 2]) -> Result<()> {
    let what = if both.iter().any(|listed| listed.filter.is_some()) {
        "WHERE clauses"
    } else if both.iter().any(|listed| !listed.columns.is_empty()) {
        "column lists"
    } else {
        return Ok(());
    };
    let message = format!("conflicting or redundant {what} for table \"{}\"", table.name);
    Err(Error::new(sqlstate::DUPLICATE_OBJECT, message))
}
