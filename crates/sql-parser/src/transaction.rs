//! BEGIN, and the modes of transactions: isolation level, READ ONLY, AS OF SYSTEM TIME.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::{IsolationLevel, TransactionModes};

impl Parser<'_> {
    pub(super) fn work(&mut self) {
        if !self.eat(K::WORK) {
            self.eat(K::TRANSACTION);
        }
    }

    pub(super) fn chain(&mut self) -> Result<bool> {
        if !self.eat(K::AND) {
            return Ok(false);
        }
        let no = self.eat(K::NO);
        self.expect(K::CHAIN)?;
        Ok(!no)
    }

    pub(super) fn begin(&mut self) -> Result<Statement> {
        let start = self.next().kw == K::START;
        if start {
            self.expect(K::TRANSACTION)?;
        } else {
            self.work();
        }
        let (modes, system_time) = if matches!(self.peek().tok, Tok::End | Tok::Punct(b';')) {
            Default::default()
        } else {
            self.transaction_modes()?
        };
        Ok(Statement::Begin { modes, start, system_time })
    }

    /// Modes, and AS OF SYSTEM TIME if it is among them.
    pub(super) fn transaction_modes(&mut self) -> Result<(TransactionModes, Option<Box<Expr>>)> {
        let mut modes = TransactionModes::default();
        let mut system_time = None;
        loop {
            if self.eat_all(&[K::ISOLATION, K::LEVEL]) {
                modes.isolation = Some(if self.eat(K::SERIALIZABLE) {
                    IsolationLevel::Serializable
                } else if self.eat_all(&[K::REPEATABLE, K::READ]) {
                    IsolationLevel::RepeatableRead
                } else if self.eat_all(&[K::READ, K::COMMITTED]) {
                    IsolationLevel::ReadCommitted
                } else if self.eat_all(&[K::READ, K::UNCOMMITTED]) {
                    IsolationLevel::ReadUncommitted
                } else {
                    return Err(self.error());
                });
            } else if self.eat_all(&[K::READ, K::ONLY]) {
                modes.read_only = Some(true);
            } else if self.eat_all(&[K::READ, K::WRITE]) {
                modes.read_only = Some(false);
            } else if self.eat(K::DEFERRABLE) {
                modes.deferrable = Some(true);
            } else if self.eat_all(&[K::NOT, K::DEFERRABLE]) {
                modes.deferrable = Some(false);
            } else if system_time.is_none() && self.system_time_follows() {
                system_time = self.mode_system_time()?;
            } else {
                return Err(self.error());
            }
            self.eat_punct(b',');
            if !matches!(self.kw(), K::ISOLATION | K::READ | K::DEFERRABLE | K::NOT | K::AS) {
                return Ok((modes, system_time));
            }
        }
    }
}
