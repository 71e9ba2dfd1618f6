//! CREATE COLLATION, ALTER COLLATION, and the COLLATE after a type.

use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::lexer::{Tok, Token};
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_collation(&mut self) -> Result<Statement> {
        self.expect(K::COLLATION)?;
        let (if_not_exists, name) = (self.if_not_exists(), self.qname()?);
        let pos = self.pos();
        let options = match self.eat(K::FROM) {
            true => vec![CollationOption::From(self.qname()?, pos)],
            false => self.paren_list(|p| p.collation_option())?,
        };
        Ok(Statement::CreateCollation { name, if_not_exists, options })
    }

    fn collation_option(&mut self) -> Result<CollationOption> {
        let name = self.col_label()?;
        Ok(match self.eat_op("=") {
            true if name.text == "from" => CollationOption::From(self.qname()?, name.pos),
            true => CollationOption::Value(name, self.option_value()?),
            false => CollationOption::Value(name, "true".to_owned()),
        })
    }

    pub(super) fn alter_collation(&mut self) -> Result<Statement> {
        let (name, change) = (self.qname()?, self.type_name_change()?);
        if change.is_none() {
            self.expect(K::REFRESH)?;
            self.expect(K::VERSION)?;
        }
        Ok(Statement::AlterCollation { name, change })
    }

    /// The expression after DEFAULT. A COLLATE at its end belongs to the column, and is left to the caller.
    pub(super) fn column_default(&mut self) -> Result<Expr> {
        let start = self.i;
        let value = self.b_expr()?;
        let is_collate = |token: &Token| token.kw == K::COLLATE;
        let at = match self.toks.get(start..self.i).unwrap_or_default() {
            [.., word, _] if is_collate(word) => self.i - 2,
            [.., word, _, dot, _] if is_collate(word) && matches!(dot.tok, Tok::Punct(b'.')) => self.i - 4,
            _ => return Ok(value),
        };
        // An expression ends before a plain word.
        (self.i, self.toks[at].kw) = (start, K::IDENT);
        let value = self.b_expr();
        self.toks[at].kw = K::COLLATE;
        value
    }

    /// `type [COLLATE name]`
    pub(crate) fn collated_type_name(&mut self) -> Result<TypeName> {
        let mut ty = self.type_name()?;
        if self.eat(K::COLLATE) {
            ty.collation = Some(self.qname()?);
        }
        Ok(ty)
    }
}
