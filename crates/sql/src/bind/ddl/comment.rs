//! COMMENT ON: the object that is meant.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::names::{at, full, no_column};
use crate::bind::from::without_position;
use crate::bind::{Binder, missing_relation};
use crate::parse::ast::{self, ObjectKind};
use crate::statement::CommentObject;

impl Binder<'_> {
    pub(crate) fn comment_object(&mut self, on: &ast::CommentOn) -> Result<CommentObject> {
        use ast::CommentOn;
        Ok(match on {
            CommentOn::Object(ObjectKind::Table | ObjectKind::View | ObjectKind::MaterializedView, name) => {
                CommentObject::Table(self.table(name)?, None)
            }
            CommentOn::Object(ObjectKind::Index, name) => match self.find_index(name)? {
                Some((table, index)) => CommentObject::Index(table, index),
                None => return Err(without_position(missing_relation(name))),
            },
            CommentOn::Object(ObjectKind::Sequence, name) => CommentObject::Sequence(self.sequence(name)?),
            CommentOn::Object(ObjectKind::Type, name) => CommentObject::Type(self.named_type(name)?),
            CommentOn::Object(ObjectKind::Domain, name) => CommentObject::Type(self.named_domain(name)?.0),
            CommentOn::Object(ObjectKind::Collation, name) => {
                CommentObject::Collation(self.named_collation(name)?.id)
            }
            CommentOn::DomainConstraint(name, domain) => self.domain_constraint(name, domain)?,
            CommentOn::Object(ObjectKind::Schema, name) => CommentObject::Schema(full(name)),
            CommentOn::Object(ObjectKind::Database, name) => CommentObject::Database(full(name)),
            CommentOn::Object(ObjectKind::Role, name) => CommentObject::Role(full(name)),
            CommentOn::Column(name) => {
                let [table @ .., column] = name.as_slice() else {
                    return Err(Error::new(sqlstate::SYNTAX_ERROR, "column name must be qualified"));
                };
                if table.is_empty() {
                    return Err(
                        Error::new(sqlstate::SYNTAX_ERROR, "column name must be qualified").at(at(name))
                    );
                }
                if let (None, Some(ty)) = (self.find_table(table)?, self.find_type(table)?)
                    && let Some(composite) = ty.composite()
                {
                    let field = composite.fields.iter().find(|field| field.name == column.text);
                    let id = field.ok_or_else(|| no_column(column, Some(&ty.name)))?.id;
                    return Ok(CommentObject::Attribute(ty, id));
                }
                let table = self.table(table)?;
                let id = table
                    .columns
                    .iter()
                    .find(|c| c.name == column.text.as_str() && c.is_addressable())
                    .map(|c| c.id)
                    .ok_or_else(|| no_column(column, Some(&table.name)))?;
                CommentObject::Table(table, Some(id))
            }
            CommentOn::Constraint(name, table) => {
                let table = self.stored_table(table)?;
                let text = name.text.as_str();
                let found = table.not_null_named(text).is_some()
                    || table.checks.iter().any(|c| c.name == text)
                    || table.foreign_keys.iter().any(|k| k.name == text)
                    || table.indexes.iter().any(|i| (i.constraint || i.primary) && i.name == text);
                if !found {
                    return Err(Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("constraint \"{text}\" for table \"{}\" does not exist", table.name),
                    ));
                }
                CommentObject::Constraint(table, name.text.to_string())
            }
            CommentOn::LargeObject(oid) => CommentObject::LargeObject(*oid),
            CommentOn::Unsupported(what) => return Err(Error::unsupported(*what)),
        })
    }
}
