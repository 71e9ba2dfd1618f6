//! COPY, with options in parentheses and in the older syntax.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

impl Parser<'_> {
    pub(super) fn copy(&mut self) -> Result<Statement> {
        let pos = self.pos();
        self.expect(K::COPY)?;
        let mut copy = Copy {
            table: None,
            columns: Vec::new(),
            query: None,
            from: false,
            file: None,
            is_program: false,
            options: Vec::new(),
            filter: None,
            pos,
        };
        if self.eat(K::BINARY) {
            copy.options.push(("format".into(), CopyValue::Text("binary".into()), pos));
        }
        if self.is_punct(b'(') {
            self.next();
            let statement = self.nested(|p| p.statement())?;
            if !matches!(
                statement,
                Statement::Query(_)
                    | Statement::Insert(_)
                    | Statement::Update(_)
                    | Statement::Delete(_)
                    | Statement::Merge(_)
            ) {
                return Err(self.error());
            }
            self.expect_punct(b')')?;
            copy.query = Some(Box::new(statement));
            self.expect(K::TO)?;
        } else {
            copy.table = Some(self.relation_name()?.0);
            copy.columns = self.opt_name_list()?;
            if self.eat(K::FROM) {
                copy.from = true;
            } else {
                self.expect(K::TO)?;
            }
        }
        copy.is_program = self.eat(K::PROGRAM);
        if copy.is_program || self.is_string() {
            copy.file = Some(self.string()?);
        } else if !(self.eat(K::STDIN) || self.eat(K::STDOUT)) {
            return Err(self.error());
        }
        let with = self.eat(K::WITH);
        if self.is_punct(b'(') {
            let more = self.paren_list(|p| {
                let pos = p.pos();
                let name = p.col_label()?.text.to_string();
                let value = if matches!(p.peek().tok, Tok::Punct(b',') | Tok::Punct(b')')) {
                    CopyValue::None
                } else if p.is_punct(b'(') {
                    CopyValue::Columns(p.name_list()?)
                } else if p.eat_op("*") {
                    CopyValue::Star
                } else {
                    CopyValue::Text(p.option_value()?)
                };
                Ok((name, value, pos))
            })?;
            copy.options.extend(more);
        } else {
            // The older syntax, without parentheses.
            let before = self.i;
            self.old_copy_options(&mut copy)?;
            if !with && self.is(K::WITH) {
                self.next();
                self.old_copy_options(&mut copy)?;
            }
            if with && self.i == before {
                return Err(self.error());
            }
        }
        if copy.from && self.eat(K::WHERE) {
            copy.filter = Some(self.expr()?);
        }
        Ok(Statement::Copy(Box::new(copy)))
    }

    /// Options of COPY in the older syntax.
    fn old_copy_options(&mut self, copy: &mut Copy) -> Result<()> {
        loop {
            let pos = self.pos();
            match self.kw() {
                K::BINARY => {
                    self.next();
                    copy.options.push(("format".into(), CopyValue::Text("binary".into()), pos));
                }
                K::CSV => {
                    self.next();
                    copy.options.push(("format".into(), CopyValue::Text("csv".into()), pos));
                }
                K::HEADER => {
                    self.next();
                    copy.options.push(("header".into(), CopyValue::None, pos));
                }
                K::FREEZE => {
                    self.next();
                    copy.options.push(("freeze".into(), CopyValue::None, pos));
                }
                k @ (K::DELIMITER | K::DELIMITERS | K::NULL | K::QUOTE | K::ESCAPE | K::ENCODING) => {
                    self.next();
                    self.eat(K::AS);
                    let name = if k == K::DELIMITERS { "delimiter" } else { k.text() };
                    let value = self.string()?;
                    copy.options.push((name.into(), CopyValue::Text(value), pos));
                }
                K::USING if self.kw_at(1) == K::DELIMITERS => {
                    self.i += 2;
                    let value = self.string()?;
                    copy.options.push(("delimiter".into(), CopyValue::Text(value), pos));
                }
                K::FORCE => {
                    self.next();
                    let name = if self.eat(K::QUOTE) {
                        "force_quote"
                    } else if self.eat_all(&[K::NOT, K::NULL]) {
                        "force_not_null"
                    } else {
                        self.expect(K::NULL)?;
                        "force_null"
                    };
                    let value = if self.eat_op("*") {
                        CopyValue::Star
                    } else {
                        CopyValue::Columns(self.list(Self::col_id)?)
                    };
                    copy.options.push((name.into(), value, pos));
                }
                _ => return Ok(()),
            }
        }
    }
}
