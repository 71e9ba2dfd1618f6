//! ANALYZE, VACUUM, REINDEX and CLUSTER: finds what they name.

use std::sync::Arc;

use catalog::{RelationKind, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::bind::errors::{missing_column, missing_schema};
use crate::bind::from::without_position;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{self, Name};
use crate::statement::{Maintained, Reindex, ReindexTarget};

/// A relation of any kind.
enum Relation {
    Table(Arc<TableDescriptor>),
    Index(Arc<TableDescriptor>, catalog::DescriptorId),
    /// A view or a sequence.
    Other,
}

fn last(name: &[Name]) -> &str {
    name.last().map_or("", |name| name.text.as_str())
}

fn wrong_kind(name: &str, expected: &str) -> Error {
    Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{name}\" is not {expected}"))
}

fn not_supported(message: &str) -> Error {
    Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
}

impl Binder<'_> {
    fn any_relation(&mut self, name: &[Name]) -> Result<Relation> {
        let found = self.look_up(name, |schema, name| {
            if let Some(table) = self.catalog.table(schema, name) {
                let is_view = matches!(table.kind, RelationKind::View { .. });
                return Some(if is_view { Relation::Other } else { Relation::Table(table) });
            }
            if let Some((table, index)) = self.catalog.index(schema, name) {
                let oid = table.index(index)?.oid;
                return Some(Relation::Index(table, oid));
            }
            self.catalog.sequence(schema, name).map(|_| Relation::Other)
        });
        let found = found.and_then(|found| found.ok_or_else(|| missing_relation(name)));
        let found = found.map_err(without_position)?;
        if let Relation::Table(table) | Relation::Index(table, _) = &found {
            self.depend(table);
        }
        Ok(found)
    }

    fn table_with_rows(&mut self, name: &[Name]) -> Result<Arc<TableDescriptor>> {
        match self.any_relation(name)? {
            Relation::Table(table) => Ok(table),
            _ => Err(wrong_kind(last(name), "a table or materialized view")),
        }
    }

    /// The relations of VACUUM. A list of columns is only for its option ANALYZE.
    pub(crate) fn vacuumed(&mut self, named: &[ast::MaintainedTable], analyze: bool) -> Result<Maintained> {
        if !analyze && named.iter().any(|table| !table.columns.is_empty()) {
            let message = "ANALYZE option must be specified when a column list is provided";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        self.maintained(named)
    }

    /// The relations of ANALYZE and VACUUM.
    pub(crate) fn maintained(&mut self, named: &[ast::MaintainedTable]) -> Result<Maintained> {
        let (mut tables, mut skipped) = (Vec::new(), Vec::new());
        for ast::MaintainedTable { name, columns, .. } in named {
            let Relation::Table(table) = self.any_relation(name)? else {
                skipped.push(last(name).to_owned());
                continue;
            };
            for (at, column) in columns.iter().enumerate() {
                if !table
                    .columns
                    .iter()
                    .any(|known| known.name == column.text.as_str() && known.is_addressable())
                {
                    return Err(missing_column(&column.text, &table.name));
                }
                if columns[..at].iter().any(|earlier| earlier.text == column.text) {
                    let message = format!(
                        "column \"{}\" of relation \"{}\" appears more than once",
                        column.text, table.name
                    );
                    return Err(Error::new(sqlstate::DUPLICATE_COLUMN, message));
                }
            }
            if table.is_partitioned() {
                tables.extend(catalog::with_descendants(table.id, |id| self.catalog.table_by_id(id)));
            } else if table.kind == RelationKind::Table {
                tables.push(table);
            }
        }
        let skip_locked = named.iter().any(|table| table.skip_locked);
        Ok(Maintained { tables: (!named.is_empty()).then_some(tables), skipped, skip_locked })
    }

    pub(crate) fn reindex(&mut self, reindex: &ast::Reindex) -> Result<Reindex> {
        let &ast::Reindex { concurrently, verbose, .. } = reindex;
        if let Some(name) = reindex.tablespace.as_deref().filter(|name| *name != "pg_default") {
            return Err(Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("tablespace \"{name}\" does not exist"),
            ));
        }
        let target = match &reindex.target {
            ast::ReindexTarget::Index(name) => match self.any_relation(name)? {
                Relation::Index(table, index) => ReindexTarget::Index(table, index),
                _ => return Err(wrong_kind(last(name), "an index")),
            },
            ast::ReindexTarget::Table(name) => ReindexTarget::Table(self.table_with_rows(name)?),
            ast::ReindexTarget::Schema(name) => {
                ReindexTarget::Schema(self.catalog.schema(name).ok_or_else(|| missing_schema(name))?.id)
            }
            ast::ReindexTarget::Database(name) => {
                self.require_open_database(name.as_ref())?;
                ReindexTarget::Database
            }
            ast::ReindexTarget::System(name) => {
                self.require_open_database(name.as_ref())?;
                ReindexTarget::System
            }
        };
        let is_system = match &target {
            ReindexTarget::Table(table) => table.kind == RelationKind::Virtual,
            other => matches!(other, ReindexTarget::System),
        };
        if concurrently && is_system {
            return Err(not_supported("cannot reindex system catalogs concurrently"));
        }
        Ok(Reindex { target, concurrently, verbose })
    }

    fn require_open_database(&self, name: Option<&Name>) -> Result<()> {
        let open = self.catalog.current_database();
        match name.is_none_or(|name| self.catalog.database(name).is_some_and(|named| named.id == open)) {
            true => Ok(()),
            false => Err(not_supported("can only reindex the currently open database")),
        }
    }

    /// The table of CLUSTER. Its index must be one of the table's.
    pub(crate) fn clustered(&mut self, name: &[Name], index: Option<&Name>) -> Result<Arc<TableDescriptor>> {
        let table = self.table_with_rows(name)?;
        let Some(index) = index else { return Ok(table) };
        match self.catalog.index(table.schema, index) {
            Some((of, _)) if of.id == table.id => Ok(table),
            Some(_) => Err(wrong_kind(index, &format!("an index for table \"{}\"", table.name))),
            None => {
                let message = format!("index \"{}\" for table \"{}\" does not exist", index.text, table.name);
                Err(Error::new(sqlstate::UNDEFINED_OBJECT, message))
            }
        }
    }
}
