//! Cursors: DECLARE, FETCH, MOVE.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::FetchDirection;

impl Parser<'_> {
    pub(super) fn declare(&mut self) -> Result<Statement> {
        self.expect(K::DECLARE)?;
        let name = self.col_id()?;
        let (mut binary, mut scroll, mut hold) = (false, None, false);
        loop {
            match self.kw() {
                K::BINARY => binary = true,
                K::INSENSITIVE | K::ASENSITIVE => {}
                K::SCROLL => scroll = Some(true),
                K::NO if self.kw_at(1) == K::SCROLL => {
                    self.next();
                    scroll = Some(false);
                }
                _ => break,
            }
            self.next();
        }
        self.expect(K::CURSOR)?;
        if self.eat_all(&[K::WITH, K::HOLD]) {
            hold = true;
        } else {
            self.eat_all(&[K::WITHOUT, K::HOLD]);
        }
        self.expect(K::FOR)?;
        let query = Box::new(self.query()?);
        Ok(Statement::Declare { name, binary, scroll, hold, query })
    }

    pub(super) fn fetch(&mut self) -> Result<Statement> {
        let only_move = self.next().kw == K::MOVE;
        let number = |p: &Self| p.peek().tok == Tok::Integer || p.is_op("-") || p.is_op("+");
        // A word such as NEXT may be the cursor's own name if nothing follows.
        let alone = matches!(self.peek_at(1).tok, Tok::End | Tok::Punct(b';'));
        let mut direction = FetchDirection::Forward(Some(1));
        if !alone {
            let t = self.peek();
            let mut found = true;
            match t.kw {
                K::NEXT => direction = FetchDirection::Forward(Some(1)),
                K::PRIOR => direction = FetchDirection::Backward(Some(1)),
                K::FIRST => direction = FetchDirection::Absolute(1),
                K::LAST => direction = FetchDirection::Absolute(-1),
                K::ALL => direction = FetchDirection::Forward(None),
                K::ABSOLUTE | K::RELATIVE => {
                    self.next();
                    let n = self.signed_integer()?;
                    self.i -= 1;
                    direction = if t.kw == K::ABSOLUTE {
                        FetchDirection::Absolute(n)
                    } else {
                        FetchDirection::Relative(n)
                    };
                }
                K::FORWARD | K::BACKWARD => {
                    self.next();
                    let count = if self.eat(K::ALL) {
                        None
                    } else if number(self) {
                        Some(self.signed_integer()?)
                    } else {
                        Some(1)
                    };
                    self.i -= 1;
                    direction = if t.kw == K::FORWARD {
                        FetchDirection::Forward(count)
                    } else {
                        FetchDirection::Backward(count)
                    };
                }
                _ if number(self) => {
                    let n = self.signed_integer()?;
                    self.i -= 1;
                    direction = FetchDirection::Forward(Some(n));
                }
                _ => found = false,
            }
            if found {
                self.next();
            }
            if !self.eat(K::FROM) {
                self.eat(K::IN);
            }
        }
        Ok(Statement::Fetch { name: self.col_id()?, direction, only_move })
    }
}
