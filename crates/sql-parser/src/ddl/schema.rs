//! CREATE SCHEMA.

use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_schema(&mut self) -> Result<Statement> {
        let if_not_exists = self.if_not_exists();
        let name = if self.is(K::AUTHORIZATION) { None } else { Some(self.col_id()?) };
        let owner = if self.eat(K::AUTHORIZATION) { Some(self.role()?) } else { None };
        let mut elements = Vec::new();
        while matches!(self.kw(), K::CREATE | K::GRANT) {
            let start = self.pos() as usize;
            let element = self.statement()?;
            elements.push((element, start..self.last_end() as usize));
        }
        Ok(Statement::CreateSchema { name, if_not_exists, owner, elements })
    }
}
