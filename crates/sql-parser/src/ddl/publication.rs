//! CREATE, ALTER, DROP and COMMENT ON PUBLICATION. Each function begins after the word PUBLICATION.

use catalog::PublishedActions;
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::{Name, Publication, PublicationTable, Statement};
use crate::clause::{NameChange, PublicationAction, PublicationOptions};
use crate::keywords::K;
use crate::parser::Parser;

/// The tables and the schemas of a list.
type Objects = (Vec<PublicationTable>, Vec<Option<Name>>);

impl Parser<'_> {
    pub(super) fn create_publication(&mut self) -> Result<Statement> {
        let name = self.col_id()?;
        let all_tables = self.eat_all(&[K::FOR, K::ALL, K::TABLES]);
        let objects =
            if !all_tables && self.eat(K::FOR) { self.publication_objects()? } else { Objects::default() };
        let options =
            if self.eat(K::WITH) { self.publication_options()? } else { PublicationOptions::default() };
        Ok(statement(vec![name], PublicationAction::Create { all_tables, options }, objects))
    }

    pub(super) fn alter_publication(&mut self) -> Result<Statement> {
        let (name, word) = (self.col_id()?, self.next());
        let action = match word.kw {
            K::SET if self.is_punct(b'(') => PublicationAction::Options(self.publication_options()?),
            K::SET => PublicationAction::Set,
            K::ADD => PublicationAction::Add,
            K::DROP => PublicationAction::Remove,
            K::RENAME => {
                self.expect(K::TO)?;
                PublicationAction::Name(NameChange::Rename(self.col_id()?.text.to_string()))
            }
            K::OWNER => {
                self.expect(K::TO)?;
                PublicationAction::Name(NameChange::Owner(self.role()?.text.to_string()))
            }
            _ => return Err(self.error_at(word)),
        };
        let has_list =
            matches!(action, PublicationAction::Set | PublicationAction::Add | PublicationAction::Remove);
        let objects = if has_list { self.publication_objects()? } else { Objects::default() };
        Ok(statement(vec![name], action, objects))
    }

    pub(super) fn drop_publication(&mut self) -> Result<Statement> {
        let (if_exists, names) = (self.if_exists(), self.list(Self::col_id)?);
        // Nothing depends on a publication.
        self.cascade();
        Ok(statement(names, PublicationAction::Drop { if_exists }, Objects::default()))
    }

    pub(super) fn comment_on_publication(&mut self) -> Result<Statement> {
        let name = self.col_id()?;
        self.expect(K::IS)?;
        let text = if self.eat(K::NULL) { None } else { Some(self.string()?) };
        Ok(statement(vec![name], PublicationAction::Comment(text), Objects::default()))
    }

    /// A name without TABLE or TABLES IN SCHEMA is of the same kind as the one before it.
    fn publication_objects(&mut self) -> Result<Objects> {
        let (mut tables, mut schemas) = Objects::default();
        let mut are_schemas = None;
        loop {
            let at = self.pos() as usize;
            if self.eat(K::TABLE) {
                are_schemas = Some(false);
            } else if self.eat_all(&[K::TABLES, K::IN, K::SCHEMA]) {
                are_schemas = Some(true);
            }
            let object = if self.eat(K::CURRENT_SCHEMA) { None } else { Some(self.publication_table()?) };
            match (are_schemas, object) {
                (Some(false), Some(table)) => tables.push(table),
                (Some(false), None) => return Err(invalid("invalid table name").at(at)),
                (Some(true), object) => {
                    schemas.push(object.map(as_schema).transpose().map_err(|error| error.at(at))?);
                }
                (None, _) => {
                    let detail = "One of TABLE or TABLES IN SCHEMA must be specified before a standalone table or schema name.";
                    return Err(invalid("invalid publication object list").detail(detail).at(at));
                }
            }
            if !self.eat_punct(b',') {
                return Ok((tables, schemas));
            }
        }
    }

    fn publication_table(&mut self) -> Result<PublicationTable> {
        let (name, only) = self.relation_name()?;
        let (columns, mut filter) = (self.opt_name_list()?, None);
        if self.eat(K::WHERE) {
            self.expect_punct(b'(')?;
            filter = Some(self.expr()?);
            self.expect_punct(b')')?;
        }
        Ok(PublicationTable { name, only, columns, filter })
    }

    fn publication_options(&mut self) -> Result<PublicationOptions> {
        let given = self.paren_list(|p| {
            let name = p.col_label()?;
            Ok((name, if p.eat_op("=") { Some(p.option_value()?) } else { None }))
        })?;
        let mut options = PublicationOptions::default();
        for (name, value) in given {
            let is_repeated = match name.text.as_str() {
                "publish" => {
                    let list = value.ok_or_else(|| invalid("publish requires a parameter"))?;
                    options.actions.replace(published_actions(&list)?).is_some()
                }
                "publish_via_partition_root" => {
                    let flag = value.as_deref().map_or(Some(true), catalog::option_flag);
                    let flag =
                        flag.ok_or_else(|| invalid("publish_via_partition_root requires a Boolean value"))?;
                    options.via_root.replace(flag).is_some()
                }
                "publish_generated_columns" => {
                    let value = value.unwrap_or_default();
                    let is_stored = value.eq_ignore_ascii_case("stored");
                    if !is_stored && !value.eq_ignore_ascii_case("none") {
                        let message =
                            format!("invalid value for publication parameter \"{}\": \"{value}\"", name.text);
                        return Err(invalid(message).detail("Valid values are \"none\" and \"stored\"."));
                    }
                    options.sends_generated.replace(is_stored).is_some()
                }
                other => return Err(invalid(format!("unrecognized publication parameter: \"{other}\""))),
            };
            if is_repeated {
                return Err(invalid("conflicting or redundant options").at(name.pos as usize));
            }
        }
        Ok(options)
    }
}

fn statement(names: Vec<Name>, action: PublicationAction, (tables, schemas): Objects) -> Statement {
    Statement::Publication(Box::new(Publication { names, action, tables, schemas }))
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}

fn as_schema(object: PublicationTable) -> Result<Name> {
    match object.name.as_slice() {
        _ if object.filter.is_some() => Err(invalid("WHERE clause not allowed for schema")),
        _ if !object.columns.is_empty() => Err(invalid("column specification not allowed for schema")),
        [name] if !object.only => Ok(name.clone()),
        _ => Err(invalid("invalid schema name")),
    }
}

/// The value of the option `publish`.
fn published_actions(list: &str) -> Result<PublishedActions> {
    let mut actions = PublishedActions::default();
    if list.trim().is_empty() {
        return Ok(actions);
    }
    for word in list.split(',') {
        match word.trim().trim_matches('"').to_ascii_lowercase().as_str() {
            "insert" => actions.insert = true,
            "update" => actions.update = true,
            "delete" => actions.delete = true,
            "truncate" => actions.truncate = true,
            "" => return Err(invalid("invalid list syntax in parameter \"publish\"")),
            other => {
                return Err(invalid(format!(
                    "unrecognized value for publication option \"publish\": \"{other}\""
                )));
            }
        }
    }
    Ok(actions)
}
