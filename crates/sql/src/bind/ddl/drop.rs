//! DROP, of any kind of object.

use catalog::RelationKind;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::names::full;
use crate::bind::Binder;
use crate::bind::collation::missing_collation;
use crate::bind::errors::{missing_schema, system_catalog};
use crate::parse::ast::{self, AbsentKind, Name, ObjectKind};
use crate::statement::{Drop, DropObject, Statement};

impl Binder<'_> {
    pub(crate) fn drop_objects(
        &mut self,
        kind: ObjectKind,
        names: &[ast::QName],
        if_exists: bool,
        cascade: bool,
        force: bool,
        concurrently: bool,
    ) -> Result<Statement> {
        let mut out = Drop { objects: Vec::new(), if_exists, skipped: Vec::new(), cascade, concurrently };
        for name in names {
            match self.drop_object(kind, name, force)? {
                Some(object) => out.objects.push(object),
                None if if_exists => {
                    let what = object_word(kind);
                    let shown = match (name.as_slice(), self.missing_schema(name)) {
                        (_, Some(schema)) => format!("schema \"{schema}\" does not exist, skipping"),
                        _ => format!("{what} \"{}\" does not exist, skipping", full(name)),
                    };
                    out.skipped.push(shown);
                }
                None => {
                    let what = object_word(kind);
                    let (code, word) = match kind {
                        ObjectKind::Table
                        | ObjectKind::View
                        | ObjectKind::Sequence
                        | ObjectKind::MaterializedView => (sqlstate::UNDEFINED_TABLE, what),
                        _ => (sqlstate::UNDEFINED_OBJECT, what),
                    };
                    if let Some(schema) = self.missing_schema(name) {
                        return Err(missing_schema(&schema));
                    }
                    if kind == ObjectKind::Collation {
                        return Err(missing_collation(name));
                    }
                    return Err(Error::new(code, format!("{word} \"{}\" does not exist", full(name))));
                }
            }
        }
        Ok(Statement::Drop(Box::new(out)))
    }

    /// Nothing is ever dropped, so the result is an error or notices.
    pub(crate) fn drop_absent(&mut self, drop: &ast::DropAbsent) -> Result<Statement> {
        let mut skipped = Vec::new();
        for name in std::iter::once(&drop.name).chain(&drop.others) {
            let missing = self.missing_object(&drop.kind, name)?;
            if !drop.if_exists {
                return Err(missing);
            }
            skipped.push(format!("{}, skipping", missing.fields().message));
        }
        Ok(Statement::only_notices(skipped))
    }

    /// The error that says what is missing. Fails if the name belongs to something else.
    fn missing_object(&self, kind: &AbsentKind, name: &[Name]) -> Result<Error> {
        if let Some(schema) = self.missing_schema(name) {
            return Ok(missing_schema(&schema));
        }
        let text = full(name);
        let what = match kind {
            AbsentKind::Server => format!("server \"{text}\""),
            AbsentKind::Wrapper => format!("foreign-data wrapper \"{text}\""),
            AbsentKind::ForeignTable => {
                if self.find_table(name)?.is_some()
                    || self.find_sequence(name)?.is_some()
                    || self.find_index(name)?.is_some()
                {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("\"{text}\" is not a foreign table"),
                    ));
                }
                format!("foreign table \"{text}\"")
            }
            AbsentKind::Rule(rule) => {
                let Some(table) = self.find_table(name)? else {
                    return Ok(Error::new(
                        sqlstate::UNDEFINED_TABLE,
                        format!("relation \"{text}\" does not exist"),
                    ));
                };
                if rule.text == "_RETURN" && table.query().is_some() {
                    return Err(Error::unsupported("dropping the rule of a view").hint("Drop the view."));
                }
                format!("rule \"{}\" for relation \"{}\"", rule.text, table.name)
            }
        };
        Ok(Error::new(sqlstate::UNDEFINED_OBJECT, format!("{what} does not exist")))
    }

    fn missing_schema(&self, name: &[Name]) -> Option<String> {
        match name {
            [schema, _] if self.catalog.schema(schema).is_none() => Some(schema.text.to_string()),
            _ => None,
        }
    }

    fn drop_object(&mut self, kind: ObjectKind, name: &[Name], force: bool) -> Result<Option<DropObject>> {
        let wrong = |is: &str, use_instead: &str| {
            Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{}\" is not {is}", full(name)))
                .hint(format!("Use DROP {use_instead}.")))
        };
        Ok(match kind {
            ObjectKind::Collation => self.find_collation(name)?.map(DropObject::Collation),
            ObjectKind::Schema => Some(DropObject::Schema(full(name))),
            ObjectKind::Database => Some(DropObject::Database { name: full(name), force }),
            ObjectKind::Role => Some(DropObject::Role(full(name))),
            ObjectKind::Table | ObjectKind::View | ObjectKind::MaterializedView => {
                let is = &format!("a {}", object_word(kind));
                match self.find_table(name)? {
                    Some(table) => {
                        let found = match (&table.kind, &table.materialized) {
                            (RelationKind::Virtual, _) => return Err(system_catalog(&table.name)),
                            (RelationKind::View { .. }, _) => ObjectKind::View,
                            (_, Some(_)) => ObjectKind::MaterializedView,
                            _ => ObjectKind::Table,
                        };
                        if found != kind {
                            let word = object_word(found);
                            return wrong(is, &format!("{} to remove a {word}", word.to_ascii_uppercase()));
                        }
                        Some(if kind == ObjectKind::View {
                            DropObject::View(table)
                        } else {
                            DropObject::Table(table)
                        })
                    }
                    None if self.find_sequence(name)?.is_some() => {
                        return wrong(is, "SEQUENCE to remove a sequence");
                    }
                    None if self.find_index(name)?.is_some() => return wrong(is, "INDEX to remove an index"),
                    None => None,
                }
            }
            ObjectKind::Index => match self.find_index(name)? {
                Some((table, index)) => Some(DropObject::Index(table, index)),
                None if self.find_table(name)?.is_some() => {
                    return wrong("an index", "TABLE to remove a table");
                }
                None => None,
            },
            ObjectKind::Sequence => match self.find_sequence(name)? {
                Some(sequence) => Some(DropObject::Sequence(sequence)),
                None if self.find_table(name)?.is_some() => {
                    return wrong("a sequence", "TABLE to remove a table");
                }
                None => None,
            },
            ObjectKind::Type | ObjectKind::Domain => self.type_to_drop(name, kind)?.map(DropObject::Type),
        })
    }
}

fn object_word(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::Table => "table",
        ObjectKind::View => "view",
        ObjectKind::MaterializedView => "materialized view",
        ObjectKind::Index => "index",
        ObjectKind::Sequence => "sequence",
        ObjectKind::Type | ObjectKind::Domain => "type",
        ObjectKind::Schema => "schema",
        ObjectKind::Collation => "collation",
        ObjectKind::Database => "database",
        ObjectKind::Role => "role",
    }
}
