//! CREATE POLICY, ALTER POLICY and DROP POLICY.

use std::ops::Range;

use catalog::access::Privileges;
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::{Expr, Name, Policy, QName, Statement};
use crate::clause::PolicyAction;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// After CREATE POLICY.
    pub(super) fn create_policy(&mut self) -> Result<Statement> {
        let named = self.policy_name()?;
        let mut permissive = true;
        if self.eat(K::AS) {
            let word = self.col_label()?;
            permissive = &*word == "permissive";
            if !permissive && &*word != "restrictive" {
                let message = format!("unrecognized row security option \"{}\"", word.text);
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message)
                    .hint("Only PERMISSIVE or RESTRICTIVE policies are supported currently.")
                    .at(word.pos as usize));
            }
        }
        let mut command = None;
        if self.eat(K::FOR) && !self.eat(K::ALL) {
            if !matches!(self.kw(), K::SELECT | K::INSERT | K::UPDATE | K::DELETE) {
                return Err(self.error());
            }
            command = Privileges::named(self.next().kw.text());
        }
        self.policy_rest(named, PolicyAction::Create { permissive, command })
    }

    /// After ALTER POLICY.
    pub(super) fn alter_policy(&mut self) -> Result<Statement> {
        let named = self.policy_name()?;
        if self.eat_all(&[K::RENAME, K::TO]) {
            return Ok(plain(named, PolicyAction::Rename(self.col_id()?.text.to_string())));
        }
        self.policy_rest(named, PolicyAction::Alter)
    }

    /// After DROP POLICY.
    pub(super) fn drop_policy(&mut self) -> Result<Statement> {
        let if_exists = self.if_exists();
        let named = self.policy_name()?;
        self.cascade();
        Ok(plain(named, PolicyAction::Drop { if_exists }))
    }

    fn policy_name(&mut self) -> Result<(Name, QName)> {
        let name = self.col_id()?;
        self.expect(K::ON)?;
        Ok((name, self.qname()?))
    }

    fn policy_rest(&mut self, (name, table): (Name, QName), action: PolicyAction) -> Result<Statement> {
        let roles = if self.eat(K::TO) { self.list(Self::role)? } else { Vec::new() };
        let conditions = [self.policy_condition(&[K::USING])?, self.policy_condition(&[K::WITH, K::CHECK])?];
        Ok(Statement::Policy(Box::new(Policy { name, table, action, roles, conditions })))
    }

    fn policy_condition(&mut self, words: &[K]) -> Result<Option<(Expr, Range<usize>)>> {
        if !self.eat_all(words) {
            return Ok(None);
        }
        self.expect_punct(b'(')?;
        let (start, condition) = (self.pos() as usize, self.expr()?);
        let end = self.last_end() as usize;
        self.expect_punct(b')')?;
        Ok(Some((condition, start..end)))
    }
}

fn plain((name, table): (Name, QName), action: PolicyAction) -> Statement {
    Statement::Policy(Box::new(Policy { name, table, action, roles: Vec::new(), conditions: [None, None] }))
}
