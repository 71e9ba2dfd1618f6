//! Names in DDL: where a new object goes, and which object a name means.

use std::sync::Arc;

use catalog::{IndexId, RelationKind, SESSION_SCHEMA, SchemaDescriptor, SequenceDescriptor, TableDescriptor};
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::bind::errors::{missing_column, missing_schema, system_catalog};
use crate::bind::from::without_position;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{self, AlterAction as Alter, Name};
use crate::statement::{NameChange, NewName};

pub(crate) fn full(name: &[Name]) -> String {
    name.iter().map(|n| n.text.as_str()).collect::<Vec<_>>().join(".")
}

pub(crate) fn at(name: &[Name]) -> usize {
    name.first().map_or(ast::NO_POS, |n| n.pos) as usize
}

pub(super) fn strings(names: &[Name]) -> Vec<String> {
    names.iter().map(|n| n.text.to_string()).collect()
}

pub(super) fn no_column(name: &Name, table: Option<&str>) -> Error {
    // PostgreSQL reports a position only for columns named in a key.
    match table {
        Some(table) => missing_column(&name.text, table),
        None => Error::new(
            sqlstate::UNDEFINED_COLUMN,
            format!("column \"{}\" named in key does not exist", name.text),
        )
        .at(name.pos as usize),
    }
}

impl Binder<'_> {
    /// Where a new object goes: the schema that is named, or the first one of the search path. Temporary objects go to
    /// the session's own schema, which is created when it is first needed.
    pub(crate) fn new_name(&self, name: &[Name], temporary: bool) -> Result<NewName> {
        let (schema, name) = self.split_name(name)?;
        let own = self.catalog.temporary_schema();
        let named_own = schema.is_some_and(|schema| {
            schema.text == "pg_temp" || own.as_ref().is_some_and(|own| own.name == schema.text.as_str())
        });
        if temporary && schema.is_some() && !named_own {
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                "cannot create temporary relation in non-temporary schema",
            )
            .at(schema.map_or(ast::NO_POS, |schema| schema.pos) as usize));
        }
        if temporary || named_own || (schema.is_none() && self.catalog.makes_temporary()) {
            return Ok(NewName {
                schema: SESSION_SCHEMA,
                schema_name: own.map_or_else(|| "pg_temp".to_owned(), |own| own.name.clone()),
                name: name.text.to_string(),
            });
        }
        let found = match schema {
            Some(schema) => self
                .catalog
                .schema(schema)
                .ok_or_else(|| missing_schema(&schema.text).at(schema.pos as usize))?,
            None => {
                let usable = |s: &Arc<SchemaDescriptor>| s.name != "pg_catalog" && s.temporary.is_none();
                self.search_path().into_iter().find(usable).ok_or_else(|| {
                    Error::new(sqlstate::INVALID_SCHEMA_NAME, "no schema has been selected to create in")
                        .at(name.pos as usize)
                })?
            }
        };
        if found.temporary.is_some() {
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                "cannot create relations in temporary schemas of other sessions",
            )
            .at(schema.map_or(ast::NO_POS, |schema| schema.pos) as usize));
        }
        if matches!(found.name.as_str(), "pg_catalog" | "information_schema") {
            return Err(Error::new(
                sqlstate::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for schema {}", found.name),
            ));
        }
        Ok(NewName { schema: found.id, schema_name: found.name.clone(), name: name.text.to_string() })
    }

    pub(crate) fn find_sequence(&self, name: &[Name]) -> Result<Option<Arc<SequenceDescriptor>>> {
        match self.look_up(name, |schema, name| self.catalog.sequence(schema, name)) {
            Err(e) if e.code() == sqlstate::INVALID_SCHEMA_NAME => Ok(None),
            other => other,
        }
    }

    pub(crate) fn sequence(&self, name: &[Name]) -> Result<Arc<SequenceDescriptor>> {
        match self.find_sequence(name)? {
            Some(found) => Ok(found),
            None if self.find_table(name)?.is_some() => {
                Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is not a sequence", full(name))))
            }
            None => Err(without_position(missing_relation(name))),
        }
    }

    pub(crate) fn find_index(&self, name: &[Name]) -> Result<Option<(Arc<TableDescriptor>, IndexId)>> {
        match self.look_up(name, |schema, name| self.catalog.index(schema, name)) {
            Err(e) if e.code() == sqlstate::INVALID_SCHEMA_NAME => Ok(None),
            other => other,
        }
    }

    /// A stored table. Fails for views and system catalogs.
    pub(crate) fn stored_table(&mut self, name: &[Name]) -> Result<Arc<TableDescriptor>> {
        if self.find_table(name)?.is_none() && self.find_sequence(name)?.is_some() {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a table", full(name)),
            ));
        }
        let table = self.table(name).map_err(without_position)?;
        match table.kind {
            RelationKind::Table => Ok(table),
            RelationKind::View { .. } => {
                Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is not a table", table.name)))
            }
            RelationKind::Virtual => Err(system_catalog(&table.name)),
        }
    }

    /// A table of TRUNCATE, with its descendants unless `only` is set.
    pub(crate) fn truncated(&mut self, name: &[Name], only: bool) -> Result<Arc<TableDescriptor>> {
        let table = self.stored_table(name)?;
        if only && table.is_partitioned() {
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, "cannot truncate only a partitioned table")
                .hint("Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly."));
        }
        Ok(if only { table } else { table.tree() })
    }

    /// The tables and views of LOCK TABLE. A table comes with its descendants unless it has ONLY.
    pub(crate) fn locked_relations(
        &mut self,
        names: &[(ast::QName, bool)],
    ) -> Result<Vec<Arc<TableDescriptor>>> {
        let mut out = Vec::with_capacity(names.len());
        for (name, only) in names {
            let is_view =
                self.find_table(name)?.is_some_and(|table| matches!(table.kind, RelationKind::View { .. }));
            let table = if is_view { self.table(name)? } else { self.stored_table(name)? };
            out.push(if *only { table } else { table.tree() });
        }
        Ok(out)
    }

    pub(super) fn name_change(&self, action: &Alter) -> Result<Option<NameChange>> {
        Ok(Some(match action {
            Alter::RenameTo(name) => NameChange::Rename(name.text.to_string()),
            Alter::OwnerTo(name) => NameChange::Owner(self.role_name(name)),
            Alter::SetSchema(name) => match self.catalog.schema(name) {
                Some(schema) if schema.temporary.is_some() => {
                    return Err(Error::new(
                        sqlstate::FEATURE_NOT_SUPPORTED,
                        "cannot move objects into or out of temporary schemas",
                    ));
                }
                Some(schema) => NameChange::Schema(schema.id),
                None => {
                    return Err(missing_schema(&name.text));
                }
            },
            _ => return Ok(None),
        }))
    }

    /// A role as written: CURRENT_USER is the session's.
    pub(crate) fn role_name(&self, name: &Name) -> String {
        self.role_named(&name.text)
    }

    /// The same for a name without a position.
    pub(crate) fn role_named(&self, name: &str) -> String {
        match name {
            "current_user" | "current_role" => self.ctx.user.to_owned(),
            "session_user" => {
                let found = self.ctx.session.call("session_user", &[]).ok();
                found.as_ref().and_then(|name| name.as_str()).unwrap_or(self.ctx.user).to_owned()
            }
            other => other.to_owned(),
        }
    }
}
