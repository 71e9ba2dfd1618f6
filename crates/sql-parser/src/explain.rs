//! EXPLAIN.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

impl Parser<'_> {
    pub(super) fn explain(&mut self) -> Result<Statement> {
        self.expect(K::EXPLAIN)?;
        let mut options = Vec::new();
        if self.is_punct(b'(') && !self.group_is_query(0) {
            options = self.paren_list(|p| {
                let t = p.peek();
                let name = if p.eat(K::ANALYZE) || p.eat(K::ANALYSE) {
                    "analyze".to_owned()
                } else {
                    p.col_label()?.text.to_string()
                };
                let value = if matches!(p.peek().tok, Tok::Punct(b',') | Tok::Punct(b')')) {
                    None
                } else if p.eat(K::ON) {
                    Some("on".to_owned())
                } else {
                    Some(p.option_value()?)
                };
                Ok((name, value, t.pos))
            })?;
        } else {
            let pos = self.pos();
            if self.eat(K::ANALYZE) || self.eat(K::ANALYSE) {
                options.push(("analyze".to_owned(), None, pos));
            }
            if self.eat(K::VERBOSE) {
                options.push(("verbose".to_owned(), None, pos));
            }
        }
        let t = self.peek();
        let statement = self.statement()?;
        match statement {
            Statement::Query(_)
            | Statement::Insert(_)
            | Statement::Update(_)
            | Statement::Delete(_)
            | Statement::Merge(_)
            | Statement::CreateTableAs(_)
            | Statement::CreateMaterializedView(_)
            | Statement::Declare { .. }
            | Statement::Execute { .. }
            | Statement::Unsupported(_) => {}
            _ => return Err(self.error_at(t)),
        }
        Ok(Statement::Explain(Explain { options, statement: Box::new(statement), statement_pos: t.pos }))
    }
}

impl Explain {
    /// Whether it has the option GENERIC_PLAN, with which parameters need no values.
    pub(crate) fn is_generic(&self) -> bool {
        let option = self.options.iter().rfind(|(name, ..)| name == "generic_plan");
        option.is_some_and(|(_, value, _)| matches!(value.as_deref(), None | Some("true" | "on" | "1")))
    }
}
