//! CREATE DOMAIN and ALTER DOMAIN.

use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::parser::Parser;

impl Parser<'_> {
    /// After CREATE.
    pub(super) fn create_domain(&mut self) -> Result<Statement> {
        self.expect(K::DOMAIN)?;
        let name = self.qname()?;
        self.eat(K::AS);
        let Some(own) = name.last().cloned() else { return Err(self.error()) };
        let definition = Box::new(TypeDefinition::Domain(self.column_def_after(own)?));
        Ok(Statement::DefineType { name, definition })
    }

    /// After ALTER DOMAIN.
    pub(super) fn alter_domain(&mut self) -> Result<Statement> {
        let name = self.qname()?;
        let change = if let Some(action) = self.type_name_change()? {
            AlterDomain::Name(action)
        } else if self.eat_all(&[K::SET, K::DEFAULT]) {
            AlterDomain::SetDefault(Some(self.expr()?))
        } else if self.eat_all(&[K::DROP, K::DEFAULT]) {
            AlterDomain::SetDefault(None)
        } else if self.eat_all(&[K::SET, K::NOT, K::NULL]) {
            AlterDomain::SetNotNull(true)
        } else if self.eat_all(&[K::DROP, K::NOT, K::NULL]) {
            AlterDomain::SetNotNull(false)
        } else if self.eat_all(&[K::DROP, K::CONSTRAINT]) {
            let if_exists = self.if_exists();
            let constraint = self.col_id()?;
            self.cascade();
            AlterDomain::DropConstraint(constraint, if_exists)
        } else if self.eat_all(&[K::RENAME, K::CONSTRAINT]) {
            let constraint = self.col_id()?;
            self.expect(K::TO)?;
            AlterDomain::RenameConstraint(constraint, self.col_id()?)
        } else if self.eat_all(&[K::VALIDATE, K::CONSTRAINT]) {
            AlterDomain::Validate(self.col_id()?)
        } else {
            self.expect(K::ADD)?;
            let constraint = if self.eat(K::CONSTRAINT) { Some(self.col_id()?) } else { None };
            if self.eat_all(&[K::NOT, K::NULL]) {
                return Ok(Statement::AlterDomain { name, change: Box::new(AlterDomain::SetNotNull(true)) });
            }
            self.expect(K::CHECK)?;
            self.expect_punct(b'(')?;
            let condition = self.expr()?;
            self.expect_punct(b')')?;
            AlterDomain::AddCheck(constraint, condition, self.eat_all(&[K::NOT, K::VALID]))
        };
        Ok(Statement::AlterDomain { name, change: Box::new(change) })
    }
}
