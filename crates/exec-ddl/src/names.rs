//! Generates names for constraints, indexes and sequences without a name, as PostgreSQL does.

pub(super) use catalog::generated_names::{choose, joined};
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::Ddl;

/// As [`joined`], with a number behind each name that is repeated.
pub(super) fn joined_keys(columns: &[String]) -> Option<String> {
    let mut distinct: Vec<String> = Vec::with_capacity(columns.len());
    for column in columns {
        let mut names = std::iter::once(column.clone())
            .chain((1..=columns.len()).map(|number| format!("{column}{number}")));
        let free = names.find(|name| !distinct.contains(name));
        distinct.extend(free);
    }
    joined(&distinct)
}

impl Ddl<'_> {
    /// The name for an index or sequence in a schema: the given one, or a free one. Returns 42P07 if the given one is
    /// taken.
    pub(super) fn relation_name(
        &self,
        schema: DescriptorId,
        given: Option<&str>,
        first: &str,
        second: Option<&str>,
        label: &str,
        also: &[&str],
    ) -> Result<String> {
        let taken = |name: &str| also.contains(&name) || self.catalog().relation(schema, name).is_some();
        match given {
            Some(name) if taken(name) => {
                Err(Error::new(sqlstate::DUPLICATE_TABLE, format!("relation \"{name}\" already exists")))
            }
            Some(name) => Ok(name.to_owned()),
            None => Ok(choose(first, second, label, taken)),
        }
    }

    /// The error for an object that is moved or renamed to a name that is taken. `what` is like `type "mood"`.
    pub(super) fn exists_in_schema(&self, code: &'static str, what: &str, schema: DescriptorId) -> Error {
        let schema = self.catalog().schema_by_id(schema).map_or("", |schema| &schema.name);
        Error::new(code, format!("{what} already exists in schema \"{schema}\""))
    }

    /// Returns 42P07 if a relation with this name cannot move to the schema.
    pub(super) fn check_relation_moves(&self, schema: DescriptorId, name: &str) -> Result<()> {
        if self.catalog().relation(schema, name).is_some() {
            let what = format!("relation \"{name}\"");
            return Err(self.exists_in_schema(sqlstate::DUPLICATE_TABLE, &what, schema));
        }
        Ok(())
    }

    /// The name for a constraint of a table: the given one, or a free one. Returns 42710 if the given one is taken.
    pub(super) fn constraint_name(
        &self,
        table: &TableDescriptor,
        given: Option<&str>,
        second: Option<&str>,
        label: &str,
    ) -> Result<String> {
        match given {
            Some(name)
                if label == "check" && table.checks.iter().any(|c| c.name == name) && table.version == 0 =>
            {
                Err(Error::new(
                    sqlstate::DUPLICATE_OBJECT,
                    format!("check constraint \"{name}\" already exists"),
                ))
            }
            Some(name) if table.has_constraint(name) => Err(Error::new(
                sqlstate::DUPLICATE_OBJECT,
                format!("constraint \"{name}\" for relation \"{}\" already exists", table.name),
            )),
            Some(name) => Ok(name.to_owned()),
            None => Ok(choose(&table.name, second, label, |name| table.has_constraint(name))),
        }
    }
}
