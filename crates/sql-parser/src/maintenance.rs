//! LOCK TABLE; options and tables of ANALYZE and VACUUM.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::TableLockMode;

impl Parser<'_> {
    pub(super) fn lock(&mut self) -> Result<Statement> {
        self.expect(K::LOCK)?;
        self.eat(K::TABLE);
        let tables = self.list(|p| Ok(p.relation_name()?.0))?;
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

    /// `(option, …)`; whether ANALYZE is among them.
    pub(super) fn vacuum_options(&mut self) -> Result<bool> {
        let mut analyze = false;
        if self.is_punct(b'(') {
            self.paren_list(|p| {
                let is_analyze = p.is(K::ANALYZE) || p.is(K::ANALYSE);
                p.col_label()?;
                let mut on = true;
                if !matches!(p.peek().tok, Tok::Punct(b',') | Tok::Punct(b')')) {
                    let value = if p.eat(K::ON) { "on".to_owned() } else { p.option_value()? };
                    on = !matches!(value.as_str(), "off" | "false" | "0");
                }
                analyze |= is_analyze && on;
                Ok(())
            })?;
        }
        Ok(analyze)
    }

    pub(super) fn vacuum_tables(&mut self) -> Result<Vec<QName>> {
        if matches!(self.peek().tok, Tok::End | Tok::Punct(b';')) {
            return Ok(Vec::new());
        }
        self.list(|p| {
            let (name, _) = p.relation_name()?;
            p.opt_name_list()?;
            Ok(name)
        })
    }
}
