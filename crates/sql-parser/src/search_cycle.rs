//! The clauses SEARCH and CYCLE of a common table expression.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::parser::Parser;

impl Parser<'_> {
    pub(super) fn search_clause(&mut self) -> Result<Option<Box<SearchClause>>> {
        let pos = self.pos();
        if !self.eat(K::SEARCH) {
            return Ok(None);
        }
        let is_breadth_first = self.eat(K::BREADTH);
        if !is_breadth_first {
            self.expect(K::DEPTH)?;
        }
        self.expect(K::FIRST)?;
        self.expect(K::BY)?;
        let by = self.list(Self::col_id)?;
        self.expect(K::SET)?;
        Ok(Some(Box::new(SearchClause { is_breadth_first, by, order: self.col_id()?, pos })))
    }

    pub(super) fn cycle_clause(&mut self) -> Result<Option<Box<CycleClause>>> {
        let pos = self.pos();
        if !self.eat(K::CYCLE) {
            return Ok(None);
        }
        let by = self.list(Self::col_id)?;
        self.expect(K::SET)?;
        let mark = self.col_id()?;
        let [mut to, mut default] =
            [true, false].map(|value| Expr { kind: ExprKind::Bool(value), pos: mark.pos });
        if self.eat(K::TO) {
            to = self.mark_value()?;
            self.expect(K::DEFAULT)?;
            default = self.mark_value()?;
        }
        self.expect(K::USING)?;
        Ok(Some(Box::new(CycleClause { by, mark, to, default, path: self.col_id()?, pos })))
    }

    /// A constant, with or without the name of its type.
    fn mark_value(&mut self) -> Result<Expr> {
        let (first, value) = (self.peek(), self.expr()?);
        let literal = if let ExprKind::Cast(inner, _) = &value.kind { &inner.kind } else { &value.kind };
        match literal {
            ExprKind::Null
            | ExprKind::Bool(_)
            | ExprKind::Integer(_)
            | ExprKind::Decimal(_)
            | ExprKind::String(_) => Ok(value),
            _ => Err(self.error_at(first)),
        }
    }
}
