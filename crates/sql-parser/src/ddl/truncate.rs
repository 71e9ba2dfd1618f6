//! TRUNCATE.

use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn truncate(&mut self) -> Result<Statement> {
        self.expect(K::TRUNCATE)?;
        self.eat(K::TABLE);
        let tables = self.list(Self::relation_name)?;
        let restart_identity = self.eat_all(&[K::RESTART, K::IDENTITY]);
        if !restart_identity {
            self.eat_all(&[K::CONTINUE, K::IDENTITY]);
        }
        let cascade = self.cascade();
        Ok(Statement::Truncate { tables, restart_identity, cascade })
    }
}
