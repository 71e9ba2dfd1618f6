//! Options of sequences and identity columns.

use datum::Result;

use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn sequence_options(&mut self) -> Result<Vec<SeqOption>> {
        let mut out = Vec::new();
        while let Some(option) = self.sequence_option()? {
            out.push(option);
        }
        Ok(out)
    }

    pub(super) fn sequence_option(&mut self) -> Result<Option<SeqOption>> {
        Ok(Some(match self.kw() {
            K::AS => {
                self.next();
                SeqOption::As(self.type_name()?)
            }
            K::START => {
                self.next();
                self.eat(K::WITH);
                SeqOption::Start(self.signed_integer()?)
            }
            K::INCREMENT => {
                self.next();
                self.eat(K::BY);
                SeqOption::Increment(self.signed_integer()?)
            }
            K::MINVALUE => {
                self.next();
                SeqOption::Min(Some(self.signed_integer()?))
            }
            K::MAXVALUE => {
                self.next();
                SeqOption::Max(Some(self.signed_integer()?))
            }
            K::CACHE => {
                self.next();
                SeqOption::Cache(self.signed_integer()?)
            }
            K::CYCLE => {
                self.next();
                SeqOption::Cycle(true)
            }
            K::ORDER => {
                self.next();
                SeqOption::Order(true)
            }
            K::NO => {
                self.next();
                match self.next().kw {
                    K::MINVALUE => SeqOption::Min(None),
                    K::MAXVALUE => SeqOption::Max(None),
                    K::CYCLE => SeqOption::Cycle(false),
                    K::ORDER => SeqOption::Order(false),
                    _ => {
                        self.i -= 1;
                        return Err(self.error());
                    }
                }
            }
            K::RESTART => {
                self.next();
                let with = self.eat(K::WITH);
                let number = matches!(self.peek().tok, Tok::Integer) || self.is_op("-") || self.is_op("+");
                SeqOption::Restart(if with || number { Some(self.signed_integer()?) } else { None })
            }
            K::OWNED => {
                self.next();
                self.expect(K::BY)?;
                if self.eat(K::NONE) {
                    SeqOption::OwnedBy(Vec::new())
                } else {
                    SeqOption::OwnedBy(self.qname()?)
                }
            }
            K::SEQUENCE if self.kw_at(1) == K::NAME => {
                self.i += 2;
                SeqOption::Name(self.qname()?)
            }
            K::LOGGED | K::UNLOGGED => {
                self.next();
                SeqOption::Other
            }
            _ => return Ok(None),
        }))
    }
}
