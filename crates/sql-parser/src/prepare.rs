//! PREPARE and EXECUTE.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

impl Parser<'_> {
    pub(super) fn prepare(&mut self) -> Result<Statement> {
        self.expect(K::PREPARE)?;
        if self.is(K::TRANSACTION)
            && !matches!(self.peek_at(1).tok, Tok::Punct(b'('))
            && self.kw_at(1) != K::AS
        {
            return self.refuse("PREPARE TRANSACTION");
        }
        let name = self.col_id()?;
        let types = if self.is_punct(b'(') { self.paren_list(Self::type_name)? } else { Vec::new() };
        self.expect(K::AS)?;
        let pos = self.peek();
        let statement = self.statement()?;
        match statement {
            Statement::Query(_)
            | Statement::Insert(_)
            | Statement::Update(_)
            | Statement::Delete(_)
            | Statement::Merge(_) => {}
            _ => return Err(self.error_at(pos)),
        }
        Ok(Statement::Prepare { name, types, statement: Box::new(statement) })
    }

    /// `EXECUTE name (arguments)`
    pub(crate) fn execute(&mut self) -> Result<(Name, Vec<Expr>)> {
        self.expect(K::EXECUTE)?;
        let name = self.col_id()?;
        let args = if self.is_punct(b'(') { self.paren_list(Self::expr)? } else { Vec::new() };
        Ok((name, args))
    }
}
