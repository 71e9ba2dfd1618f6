//! CREATE SCHEMA and ALTER SCHEMA.

use std::ops::Range;

use datum::error::sqlstate;
use datum::{Error, Result};

use crate::bind::Binder;
use crate::parse::ast::{self, AlterAction, Name};
use crate::statement::{NameChange, Statement};

impl Binder<'_> {
    pub(crate) fn create_schema(
        &self,
        name: Option<&Name>,
        if_not_exists: bool,
        owner: Option<&Name>,
        elements: &[(ast::Statement, Range<usize>)],
    ) -> Result<Statement> {
        if let Some((_, first)) = elements.first().filter(|_| if_not_exists) {
            let message = "CREATE SCHEMA IF NOT EXISTS cannot include schema elements";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(first.start));
        }
        let owner = owner.map(|n| self.role_name(n));
        let name = match name {
            Some(name) => name.text.to_string(),
            None => owner.clone().unwrap_or_default(),
        };
        if name.starts_with("pg_") {
            return Err(Error::new(sqlstate::RESERVED_NAME, format!("unacceptable schema name \"{name}\""))
                .detail("The prefix \"pg_\" is reserved for system schemas."));
        }
        let mut texts = Vec::with_capacity(elements.len());
        for (element, part) in elements {
            let rank = element_rank(element, &name, part.start)?;
            texts.push((rank, self.source.get(part.clone()).unwrap_or_default()));
        }
        texts.sort_by_key(|(rank, _)| *rank);
        let elements = texts.into_iter().map(|(_, text)| text.to_owned()).collect();
        Ok(Statement::CreateSchema { name, if_not_exists, owner, elements })
    }

    pub(crate) fn alter_schema(&self, name: &Name, change: &AlterAction) -> Result<Statement> {
        Ok(Statement::AlterSchema {
            name: name.text.to_string(),
            change: match change {
                AlterAction::RenameTo(new) => NameChange::Rename(new.text.to_string()),
                AlterAction::OwnerTo(role) => NameChange::Owner(self.role_name(role)),
                _ => return Err(Error::unsupported("this form of ALTER SCHEMA")),
            },
        })
    }
}

/// When an element of CREATE SCHEMA is executed: objects come before those that can depend on them.
fn element_rank(element: &ast::Statement, schema: &str, start: usize) -> Result<u8> {
    let (rank, name, is_temporary) = match element {
        ast::Statement::CreateSequence { name, temporary, .. } => (0, name, *temporary),
        ast::Statement::CreateTable(create) => (1, &create.name, create.temporary),
        ast::Statement::CreateView(create) => (2, &create.name, create.temporary),
        ast::Statement::CreateIndex(create) => (3, &create.table, false),
        ast::Statement::Trigger(trigger) => (4, &trigger.table, false),
        ast::Statement::Grant(_) => return Ok(5),
        _ => {
            let message =
                "CREATE SCHEMA can include only tables, views, indexes, sequences, triggers and grants";
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(start));
        }
    };
    if let [.., other, _] = name.as_slice()
        && other.text != schema
    {
        let message = format!(
            "CREATE specifies a schema ({}) different from the one being created ({schema})",
            other.text
        );
        return Err(Error::new(sqlstate::INVALID_SCHEMA_DEFINITION, message));
    }
    if is_temporary {
        let message = "cannot create temporary relation in non-temporary schema";
        return Err(Error::new(sqlstate::INVALID_TABLE_DEFINITION, message).at(super::names::at(name)));
    }
    Ok(rank)
}
