//! Function calls, with FILTER and OVER, and definitions of windows.

use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::sql_json::Form;
use sql_eval::window::{FrameExclude, FrameUnit};

use super::expr;
use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    /// From the opening parenthesis to FILTER and OVER.
    pub(crate) fn function_call(&mut self, name: QName, pos: Pos) -> Result<Expr> {
        self.expect_punct(b'(')?;
        let mut call = FunctionCall::new(name, Vec::new());
        if self.query_follows() && call.json_form() == Some(Form::Array) {
            return self.json_array_query(pos);
        }
        if self.is_op("*") && self.is_punct_at(1, b')') {
            self.next();
            call.star = true;
        } else if !self.is_punct(b')') && !self.is(K::RETURNING) {
            if self.eat(K::DISTINCT) {
                call.distinct = true;
            } else {
                self.eat(K::ALL);
            }
            loop {
                let last = self.eat(K::VARIADIC);
                call.variadic |= last;
                let after = self.peek_at(1);
                let named = matches!(self.peek().tok, Tok::Word | Tok::Quoted)
                    && (after.tok == Tok::Assign || (after.tok == Tok::Op && self.text(after) == "=>"));
                let name = if named {
                    let name = self.type_function_name()?;
                    self.next();
                    Some(name)
                } else {
                    None
                };
                call.args.push(Arg { name, value: self.expr()? });
                if last || !self.eat_punct(b',') {
                    break;
                }
            }
            if self.is(K::ORDER) {
                call.order_by = self.order_by()?;
            }
        }
        if !self.is_punct(b')')
            && let Some(form) = call.json_form()
        {
            self.json_clauses(form, &mut call, pos)?;
        }
        self.expect_punct(b')')?;
        if self.is(K::WITHIN) {
            let at = self.next().pos;
            if !call.order_by.is_empty() {
                self.note_mistake(
                    sqlstate::SYNTAX_ERROR,
                    "cannot use multiple ORDER BY clauses with WITHIN GROUP",
                    at,
                );
            } else if call.distinct {
                self.note_mistake(sqlstate::SYNTAX_ERROR, "cannot use DISTINCT with WITHIN GROUP", at);
            }
            self.expect(K::GROUP)?;
            self.expect_punct(b'(')?;
            call.within_group = Some(self.order_by()?);
            self.expect_punct(b')')?;
        }
        if self.is(K::FILTER) && self.is_punct_at(1, b'(') {
            self.i += 2;
            self.expect(K::WHERE)?;
            call.filter = Some(Box::new(self.expr()?));
            self.expect_punct(b')')?;
        }
        if self.is(K::OVER) {
            self.next();
            let at = self.pos();
            call.over = Some(Box::new(if self.is_punct(b'(') {
                self.window_spec()?
            } else {
                let base = Some(self.col_id()?);
                WindowSpec {
                    base,
                    bare: true,
                    partition_by: Vec::new(),
                    order_by: Vec::new(),
                    frame: None,
                    pos: at,
                }
            }));
        }
        Ok(expr(ExprKind::Function(Box::new(call)), pos))
    }

    pub(crate) fn window_spec(&mut self) -> Result<WindowSpec> {
        let pos = self.pos();
        self.expect_punct(b'(')?;
        let base = if matches!(self.kw(), K::PARTITION | K::RANGE | K::ROWS | K::GROUPS) {
            None
        } else {
            self.try_col_id()?
        };
        let mut spec = WindowSpec {
            base,
            bare: false,
            partition_by: Vec::new(),
            order_by: Vec::new(),
            frame: None,
            pos,
        };
        if self.eat_all(&[K::PARTITION, K::BY]) {
            spec.partition_by = self.expr_list()?;
        }
        if self.is(K::ORDER) {
            spec.order_by = self.order_by()?;
        }
        let unit = match self.kw() {
            K::RANGE => Some(FrameUnit::Range),
            K::ROWS => Some(FrameUnit::Rows),
            K::GROUPS => Some(FrameUnit::Groups),
            _ => None,
        };
        if let Some(unit) = unit {
            let frame_pos = self.next().pos;
            let (start, end) = if self.eat(K::BETWEEN) {
                let start = self.frame_bound()?;
                self.expect(K::AND)?;
                (start, self.frame_bound()?)
            } else {
                (self.frame_bound()?, FrameBound::CurrentRow)
            };
            let bad = |m: &str| Err(Error::new(sqlstate::WINDOWING_ERROR, m).at(frame_pos as usize));
            match (&start, &end) {
                (FrameBound::UnboundedFollowing, _) => {
                    return bad("frame start cannot be UNBOUNDED FOLLOWING");
                }
                (_, FrameBound::UnboundedPreceding) => return bad("frame end cannot be UNBOUNDED PRECEDING"),
                (FrameBound::CurrentRow, FrameBound::Preceding(_)) => {
                    return bad("frame starting from current row cannot have preceding rows");
                }
                (FrameBound::Following(_), FrameBound::Preceding(_)) => {
                    return bad("frame starting from following row cannot have preceding rows");
                }
                (FrameBound::Following(_), FrameBound::CurrentRow) => {
                    return bad("frame starting from following row cannot end with current row");
                }
                _ => {}
            }
            let exclude = if self.eat(K::EXCLUDE) {
                if self.eat_all(&[K::CURRENT, K::ROW]) {
                    FrameExclude::CurrentRow
                } else if self.eat(K::GROUP) {
                    FrameExclude::Group
                } else if self.eat(K::TIES) {
                    FrameExclude::Ties
                } else if self.eat_all(&[K::NO, K::OTHERS]) {
                    FrameExclude::NoOthers
                } else {
                    return Err(self.error());
                }
            } else {
                FrameExclude::NoOthers
            };
            spec.frame = Some(FrameSpec { unit, start, end, exclude, pos: frame_pos });
        }
        self.expect_punct(b')')?;
        Ok(spec)
    }

    fn frame_bound(&mut self) -> Result<FrameBound> {
        if self.eat_all(&[K::UNBOUNDED, K::PRECEDING]) {
            return Ok(FrameBound::UnboundedPreceding);
        }
        if self.eat_all(&[K::UNBOUNDED, K::FOLLOWING]) {
            return Ok(FrameBound::UnboundedFollowing);
        }
        if self.eat_all(&[K::CURRENT, K::ROW]) {
            return Ok(FrameBound::CurrentRow);
        }
        let offset = Box::new(self.expr()?);
        if self.eat(K::PRECEDING) {
            Ok(FrameBound::Preceding(offset))
        } else if self.eat(K::FOLLOWING) {
            Ok(FrameBound::Following(offset))
        } else {
            Err(self.error())
        }
    }
}
