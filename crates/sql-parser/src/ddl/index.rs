//! CREATE INDEX.

use datum::Result;

use crate::ast::*;
use crate::expr::expr;
use crate::keywords::{Class, K};
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_index(&mut self) -> Result<Statement> {
        let unique = self.eat(K::UNIQUE);
        self.expect(K::INDEX)?;
        let concurrently = self.eat(K::CONCURRENTLY);
        let if_not_exists = self.if_not_exists();
        let name = if self.is(K::ON) { None } else { Some(self.col_id()?) };
        if if_not_exists && name.is_none() {
            return Err(self.error());
        }
        self.expect(K::ON)?;
        let (table, only) = self.relation_name()?;
        let method = if self.eat(K::USING) { Some(self.col_id()?) } else { None };
        let keys = self.paren_list(Self::index_element)?;
        let include = if self.eat(K::INCLUDE) { self.name_list()? } else { Vec::new() };
        let nulls_not_distinct = self.nulls_not_distinct();
        let (buckets, parameters) = self.buckets_and_parameters()?;
        if self.eat(K::TABLESPACE) {
            self.col_id()?;
        }
        let predicate = if self.eat(K::WHERE) { Some(self.expr()?) } else { None };
        Ok(Statement::CreateIndex(Box::new(CreateIndex {
            name,
            unique,
            nulls_not_distinct,
            concurrently,
            if_not_exists,
            table,
            only,
            method,
            keys,
            buckets,
            parameters,
            include,
            predicate,
        })))
    }

    /// A column, a call or an expression in parentheses, with collation, operator class and order.
    pub(crate) fn index_element(&mut self) -> Result<IndexElement> {
        let pos = self.pos();
        let mut key = if self.eat_punct(b'(') {
            let inner = self.expr()?;
            self.expect_punct(b')')?;
            inner
        } else {
            let after = self.peek_at(1).tok;
            if matches!(after, Tok::Punct(b'(') | Tok::Punct(b'.')) || self.kw().class() == Class::Reserved {
                self.primary()?
            } else {
                let name = self.col_id()?;
                expr(ExprKind::Column(vec![name]), pos)
            }
        };
        if self.eat(K::COLLATE) {
            key = expr(ExprKind::Collate(Box::new(key), self.qname()?), pos);
        }
        let (mut opclass, mut options) = (None, Vec::new());
        if matches!(self.peek().tok, Tok::Word | Tok::Quoted)
            && !matches!(self.kw(), K::ASC | K::DESC | K::NULLS)
            && self.kw().class() != Class::Reserved
        {
            opclass = Some(self.qname()?);
            if self.is_punct(b'(') {
                options = self.relation_options()?;
            }
        }
        let desc = if self.eat(K::DESC) {
            true
        } else {
            self.eat(K::ASC);
            false
        };
        let nulls_first = self.nulls_order()?;
        Ok(IndexElement { expr: key, opclass, options, desc, nulls_first })
    }
}
