//! LOCK TABLE, REINDEX and CLUSTER; options and tables of ANALYZE and VACUUM.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::TableLockMode;

impl Parser<'_> {
    pub(super) fn lock(&mut self) -> Result<Statement> {
        self.expect(K::LOCK)?;
        self.eat(K::TABLE);
        let tables = self.list(|p| p.relation_name())?;
        let mut mode = TableLockMode::AccessExclusive;
        if self.eat(K::IN) {
            mode = if self.eat_all(&[K::ACCESS, K::SHARE]) {
                TableLockMode::AccessShare
            } else if self.eat_all(&[K::ROW, K::SHARE]) {
                TableLockMode::RowShare
            } else if self.eat_all(&[K::ROW, K::EXCLUSIVE]) {
                TableLockMode::RowExclusive
            } else if self.eat_all(&[K::SHARE, K::UPDATE, K::EXCLUSIVE]) {
                TableLockMode::ShareUpdateExclusive
            } else if self.eat_all(&[K::SHARE, K::ROW, K::EXCLUSIVE]) {
                TableLockMode::ShareRowExclusive
            } else if self.eat(K::SHARE) {
                TableLockMode::Share
            } else if self.eat(K::EXCLUSIVE) {
                TableLockMode::Exclusive
            } else if self.eat_all(&[K::ACCESS, K::EXCLUSIVE]) {
                TableLockMode::AccessExclusive
            } else {
                return Err(self.error());
            };
            self.expect(K::MODE)?;
        }
        let nowait = self.eat(K::NOWAIT);
        Ok(Statement::Lock { tables, mode, nowait })
    }

    /// `(option, …)` of VACUUM or ANALYZE; whether ANALYZE and SKIP_LOCKED are among them.
    pub(super) fn vacuum_options(&mut self, statement: &str) -> Result<(bool, bool)> {
        let (mut analyze, mut skip_locked) = (false, false);
        for (name, value) in self.utility_options()? {
            let value = value.as_deref();
            match name.text.as_str() {
                "skip_locked" => skip_locked = flag(&name, value)?,
                "verbose" => _ = flag(&name, value)?,
                "buffer_usage_limit" => _ = value.ok_or_else(|| needs(&name, "a parameter"))?,
                _ if statement != "VACUUM" => return Err(unknown_option(statement, &name)),
                "analyze" | "analyse" => analyze = flag(&name, value)?,
                "index_cleanup" if value.is_some_and(|value| value.eq_ignore_ascii_case("auto")) => {}
                "parallel"
                    if value.and_then(|value| value.parse::<u16>().ok()).is_some_and(|n| n <= 1024) => {}
                "parallel" => return Err(needs(&name, "a value between 0 and 1024")),
                "disable_page_skipping"
                | "freeze"
                | "full"
                | "index_cleanup"
                | "only_database_stats"
                | "process_main"
                | "process_toast"
                | "skip_database_stats"
                | "truncate" => _ = flag(&name, value)?,
                _ => return Err(unknown_option(statement, &name)),
            }
        }
        Ok((analyze, skip_locked))
    }

    pub(super) fn vacuum_tables(&mut self, skip_locked: bool) -> Result<Vec<MaintainedTable>> {
        if self.is_at_end() {
            return Ok(Vec::new());
        }
        self.list(|p| {
            Ok(MaintainedTable { name: p.relation_name()?.0, columns: p.opt_name_list()?, skip_locked })
        })
    }

    pub(super) fn reindex(&mut self) -> Result<Statement> {
        self.expect(K::REINDEX)?;
        let (mut concurrently, mut verbose, mut tablespace) = (false, false, None);
        for (name, value) in self.utility_options()? {
            match name.text.as_str() {
                "concurrently" => concurrently = flag(&name, value.as_deref())?,
                "verbose" => verbose = flag(&name, value.as_deref())?,
                "tablespace" => tablespace = Some(value.ok_or_else(|| needs(&name, "a parameter"))?),
                _ => return Err(unknown_option("REINDEX", &name)),
            }
        }
        let kind = self.kw();
        if !matches!(kind, K::INDEX | K::TABLE | K::SCHEMA | K::DATABASE | K::SYSTEM) {
            return Err(self.error());
        }
        self.next();
        concurrently |= self.eat(K::CONCURRENTLY);
        let target = match kind {
            K::INDEX => ReindexTarget::Index(self.qname()?),
            K::TABLE => ReindexTarget::Table(self.qname()?),
            K::SCHEMA => ReindexTarget::Schema(self.col_id()?),
            K::DATABASE => ReindexTarget::Database(self.try_col_id()?),
            _ => ReindexTarget::System(self.try_col_id()?),
        };
        Ok(Statement::Reindex(Reindex { target, concurrently, verbose, tablespace }))
    }

    pub(super) fn cluster(&mut self) -> Result<Statement> {
        self.expect(K::CLUSTER)?;
        if let Some((name, _)) = self.utility_options()?.iter().find(|(name, _)| name.text != "verbose") {
            return Err(unknown_option("CLUSTER", name));
        }
        self.eat(K::VERBOSE);
        if self.is_at_end() {
            return Ok(Statement::Cluster(None));
        }
        let mut first = self.qname()?;
        if first.len() == 1 && self.eat(K::ON) {
            return Ok(Statement::Cluster(Some((self.qname()?, first.pop()))));
        }
        let index = if self.eat(K::USING) { Some(self.col_id()?) } else { None };
        Ok(Statement::Cluster(Some((first, index))))
    }

    /// `(name [value], …)`, if it is there.
    fn utility_options(&mut self) -> Result<Vec<(Name, Option<String>)>> {
        if !self.is_punct(b'(') {
            return Ok(Vec::new());
        }
        self.paren_list(|p| {
            let name = p.col_label()?;
            let has_value = !matches!(p.peek().tok, Tok::Punct(b',' | b')'));
            Ok((name, if has_value { Some(p.option_value()?) } else { None }))
        })
    }

    fn is_at_end(&self) -> bool {
        matches!(self.peek().tok, Tok::End | Tok::Punct(b';'))
    }
}

/// The value of a Boolean option.
fn flag(name: &Name, value: Option<&str>) -> Result<bool> {
    match value.map(str::to_ascii_lowercase).as_deref() {
        None | Some("true" | "on" | "1") => Ok(true),
        Some("false" | "off" | "0") => Ok(false),
        Some(_) => Err(needs(name, "a Boolean value")),
    }
}

fn needs(option: &Name, what: &str) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, format!("{} requires {what}", option.text))
}

fn unknown_option(statement: &str, name: &Name) -> Error {
    let message = format!("unrecognized {statement} option \"{}\"", name.text);
    Error::new(sqlstate::SYNTAX_ERROR, message).at(name.pos as usize)
}
