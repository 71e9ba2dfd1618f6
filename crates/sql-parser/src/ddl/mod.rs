//! CREATE and ALTER: which kind of object is meant, and options that several kinds share.
//! Each kind of object has a file of its own, named as in `bind::ddl`.

mod aggregate;
mod alter_table;
mod auxiliary;
mod collation;
mod column;
mod comment;
mod constraint;
mod create_table;
mod database;
mod domain;
mod drop;
mod extension;
mod grant;
mod index;
mod inheritance;
mod large_object;
mod materialized;
mod policy;
mod publication;
mod role;
mod routine;
mod schema;
mod sequence;
mod statistics;
mod subscription;
mod trigger;
mod truncate;
mod types;
mod view;

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{AlterDatabase, NameChange};

impl Parser<'_> {
    pub(crate) fn create(&mut self) -> Result<Statement> {
        self.expect(K::CREATE)?;
        if let Some(kind) = self.auxiliary_kind() {
            return self.create_auxiliary(kind);
        }
        let or_replace = self.eat_all(&[K::OR, K::REPLACE]);
        if matches!(self.kw(), K::GLOBAL | K::LOCAL) && matches!(self.kw_at(1), K::TEMP | K::TEMPORARY) {
            self.next();
        }
        let temporary = self.eat(K::TEMP) || self.eat(K::TEMPORARY);
        let options = if temporary { Vec::new() } else { self.unlogged() };
        let t = self.peek();
        let is_unlogged = !options.is_empty();
        match t.kw {
            K::VIEW | K::RECURSIVE if is_unlogged => Err(Error::new(
                sqlstate::SYNTAX_ERROR,
                "views cannot be unlogged because they do not have storage",
            )),
            K::MATERIALIZED if is_unlogged && !or_replace => {
                Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "materialized views cannot be unlogged"))
            }
            word if (temporary || is_unlogged)
                && !matches!(word, K::TABLE | K::SEQUENCE | K::VIEW | K::RECURSIVE) =>
            {
                Err(self.error())
            }
            K::VIEW | K::RECURSIVE => self.create_view(or_replace, temporary),
            K::FUNCTION | K::PROCEDURE => self.create_routine(or_replace),
            K::TRIGGER | K::CONSTRAINT => self.create_trigger(or_replace),
            K::RULE => self.refuse("CREATE RULE"),
            K::AGGREGATE => self.create_aggregate(or_replace),
            K::LANGUAGE | K::TRUSTED | K::PROCEDURAL => self.create_language(or_replace),
            _ if or_replace => Err(self.error()),
            K::TABLE => {
                self.next();
                self.create_table(temporary, options)
            }
            K::SEQUENCE => {
                self.next();
                let if_not_exists = self.if_not_exists();
                let name = self.qname()?;
                let options = self.sequence_options()?;
                Ok(Statement::CreateSequence { name, if_not_exists, temporary, options })
            }
            K::UNIQUE | K::INDEX => self.create_index(),
            K::SCHEMA => {
                self.next();
                self.create_schema()
            }
            K::DATABASE => {
                self.next();
                let name = self.col_id()?;
                self.eat(K::WITH);
                let options = self.database_options(true)?;
                if self.system_time_follows() {
                    return self.copy_database(name.text.to_string(), options);
                }
                Ok(Statement::CreateDatabase { name, options })
            }
            K::ROLE | K::USER | K::GROUP => {
                self.next();
                self.create_role(t.kw)
            }
            K::MATERIALIZED => self.create_materialized_view(),
            K::TYPE => {
                self.next();
                self.create_type()
            }
            K::SUBSCRIPTION => {
                self.next();
                self.create_subscription()
            }
            K::DOMAIN => self.create_domain(),
            K::EXTENSION => {
                self.next();
                self.create_extension()
            }
            K::COLLATION => self.create_collation(),
            K::OPERATOR => self.refuse("CREATE OPERATOR CLASS or FAMILY"),
            K::PUBLICATION => {
                self.next();
                self.create_publication()
            }
            K::POLICY => {
                self.next();
                self.create_policy()
            }
            K::TABLESPACE => self.refuse("CREATE TABLESPACE"),
            K::FOREIGN => self.refuse("CREATE FOREIGN TABLE"),
            K::SERVER => self.refuse("CREATE SERVER"),
            K::TEXT => self.refuse("CREATE TEXT SEARCH PARSER or TEMPLATE"),
            K::CONVERSION | K::DEFAULT => self.refuse("CREATE CONVERSION"),
            K::ACCESS => self.refuse("CREATE ACCESS METHOD"),
            K::TRANSFORM => self.refuse("CREATE TRANSFORM"),
            _ => Err(self.error()),
        }
    }

    pub(crate) fn alter(&mut self) -> Result<Statement> {
        self.expect(K::ALTER)?;
        if let Some(kind) = self.auxiliary_kind() {
            return self.alter_auxiliary(kind);
        }
        let t = self.next();
        match t.kw {
            K::TABLE | K::INDEX | K::VIEW | K::MATERIALIZED => {
                let kind = match t.kw {
                    K::TABLE => ObjectKind::Table,
                    K::INDEX => ObjectKind::Index,
                    K::MATERIALIZED => self.expect(K::VIEW).map(|_| ObjectKind::MaterializedView)?,
                    _ => ObjectKind::View,
                };
                if self.is(K::ALL) {
                    return self.refuse("ALTER … ALL IN TABLESPACE");
                }
                let if_exists = self.if_exists();
                let (name, only) = self.relation_name()?;
                if kind != ObjectKind::View
                    && !if_exists
                    && let Some(statement) = self.alter_ranges(kind == ObjectKind::Index, &name)?
                {
                    return Ok(statement);
                }
                let actions = self.alter_actions()?;
                Ok(Statement::AlterTable { kind, name, if_exists, actions, only })
            }
            K::SEQUENCE => {
                let if_exists = self.if_exists();
                let name = self.qname()?;
                let is_name_change = matches!(self.kw(), K::RENAME | K::OWNER)
                    || (self.is(K::SET) && matches!(self.kw_at(1), K::SCHEMA | K::LOGGED | K::UNLOGGED));
                if is_name_change {
                    let actions = self.alter_actions()?;
                    return Ok(Statement::AlterTable {
                        kind: ObjectKind::Sequence,
                        name,
                        if_exists,
                        actions,
                        only: false,
                    });
                }
                let options = self.sequence_options()?;
                if options.is_empty() {
                    return Err(self.error());
                }
                Ok(Statement::AlterSequence { name, if_exists, options })
            }
            K::SCHEMA => {
                let name = self.col_id()?;
                let change = self.simple_alter()?;
                Ok(Statement::AlterSchema { name, change })
            }
            K::RANGE => {
                let of = self.named_zone()?;
                self.configure_zone(of)
            }
            K::DATABASE => {
                let name = self.col_id()?;
                if self.is_configure_zone() {
                    return self.configure_zone(ZoneOf::Database(name));
                }
                if let Some(change) = self.region_change()? {
                    return Ok(Statement::AlterDatabase { name, change: AlterDatabase::Regions(change) });
                }
                let change = match self.kw() {
                    K::RENAME => {
                        self.next();
                        self.expect(K::TO)?;
                        AlterDatabase::Name(NameChange::Rename(self.col_id()?.text.to_string()))
                    }
                    K::OWNER => {
                        self.next();
                        self.expect(K::TO)?;
                        AlterDatabase::Name(NameChange::Owner(self.role()?.text.to_string()))
                    }
                    K::SET if self.kw_at(1) != K::TABLESPACE => {
                        self.next();
                        let (setting, value) = self.setting_assignment()?;
                        AlterDatabase::Set(Some(setting), value)
                    }
                    K::REFRESH => {
                        [K::REFRESH, K::COLLATION, K::VERSION]
                            .into_iter()
                            .try_for_each(|word| self.expect(word).map(drop))?;
                        AlterDatabase::Options(Vec::new())
                    }
                    K::RESET => {
                        self.next();
                        let setting = if self.eat(K::ALL) { None } else { Some(self.setting_name()?) };
                        AlterDatabase::Set(setting, None)
                    }
                    _ => {
                        if !self.eat(K::SET) {
                            self.eat(K::WITH);
                        }
                        AlterDatabase::Options(self.database_options(false)?)
                    }
                };
                Ok(Statement::AlterDatabase { name, change })
            }
            K::ROLE | K::USER | K::GROUP => self.alter_role(),
            K::DEFAULT => self.default_privileges(),
            K::POLICY => self.alter_policy(),
            K::PUBLICATION => self.alter_publication(),
            K::TRIGGER => self.alter_trigger(),
            K::EXTENSION => self.alter_extension(),
            K::LARGE => self.alter_large_object(),
            K::SUBSCRIPTION => self.alter_subscription(),
            K::SYSTEM => self.refuse("ALTER SYSTEM"),
            K::TYPE => self.alter_enum(),
            K::DOMAIN => self.alter_domain(),
            K::FUNCTION | K::PROCEDURE | K::ROUTINE | K::AGGREGATE => self.alter_routine(t.kw),
            K::COLLATION => self.alter_collation(),
            K::OPERATOR
            | K::CONVERSION
            | K::LANGUAGE
            | K::RULE
            | K::SERVER
            | K::TABLESPACE
            | K::TEXT
            | K::FOREIGN => self.refuse("this kind of ALTER"),
            _ => Err(self.error_at(t)),
        }
    }

    /// RENAME TO, OWNER TO.
    fn simple_alter(&mut self) -> Result<AlterAction> {
        if self.eat_all(&[K::RENAME, K::TO]) {
            return Ok(AlterAction::RenameTo(self.col_id()?));
        }
        self.expect(K::OWNER)?;
        self.expect(K::TO)?;
        Ok(AlterAction::OwnerTo(self.role()?))
    }

    /// Skips to the end of a statement that is known but not supported.
    pub(crate) fn refuse(&mut self, what: &'static str) -> Result<Statement> {
        while !matches!(self.peek().tok, Tok::End | Tok::Punct(b';')) {
            self.next();
        }
        Ok(Statement::Unsupported(what))
    }

    /// `(name = value, …)`
    pub(crate) fn relation_options(&mut self) -> Result<Vec<(String, String)>> {
        self.paren_list(|p| {
            let name = p.option_name()?;
            let value = if p.eat_op("=") { p.option_value()? } else { "true".to_owned() };
            // CockroachDB takes `'1 day'::interval` for these, and prints it with three colons.
            if catalog::is_ttl_option(&name) && p.peek().tok == Tok::Cast {
                p.next();
                p.eat_punct(b':');
                p.type_name()?;
            }
            Ok((name, value))
        })
    }

    /// Words with dots between them.
    pub(crate) fn option_name(&mut self) -> Result<String> {
        let mut name = self.col_label()?.text.to_string();
        while self.eat_punct(b'.') {
            name.push('.');
            name.push_str(&self.col_label()?);
        }
        Ok(name)
    }

    /// A word, a number or a string.
    pub(crate) fn option_value(&mut self) -> Result<String> {
        if self.is_string() {
            return self.string();
        }
        let mut out = String::new();
        if self.eat_op("-") {
            out.push('-');
        } else {
            self.eat_op("+");
        }
        let t = self.peek();
        match t.tok {
            Tok::Integer | Tok::Decimal => {
                self.next();
                out.push_str(&self.number_text(t));
                Ok(out)
            }
            _ if out.is_empty() => Ok(self.col_label()?.text.to_string()),
            _ => Err(self.error()),
        }
    }
}
