//! Statements about ranges, which PostgreSQL does not have: `ALTER TABLE t SPLIT AT VALUES (…)`, `SHOW RANGES`. Their
//! words are not key words elsewhere.

use datum::Result;

use super::ast::{QName, RangesOf, Statement};
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

impl Parser<'_> {
    pub(super) fn is_word(&self, n: usize, word: &str) -> bool {
        let t = self.peek_at(n);
        t.tok == Tok::Word && self.text(t).eq_ignore_ascii_case(word)
    }

    /// Behind `ALTER TABLE t` or `ALTER INDEX i`: SPLIT AT VALUES.
    pub(crate) fn is_split_at(&self) -> bool {
        self.is_word(0, "split") && self.kw_at(1) == K::AT
    }

    pub(crate) fn split_at(&mut self, index: bool, name: QName) -> Result<Statement> {
        self.next();
        self.expect(K::AT)?;
        self.expect(K::VALUES)?;
        let values = self.list(|p| p.paren_list(Self::expr))?;
        Ok(Statement::SplitAt { of: RangesOf { index, name }, values })
    }

    /// Behind `SHOW`: RANGE LOG, or [HOT] RANGES [FROM {TABLE t | INDEX i}].
    pub(crate) fn show_ranges(&mut self) -> Result<Option<Statement>> {
        let ends = |p: &Self, n| matches!(p.peek_at(n).tok, Tok::End | Tok::Punct(b';'));
        if self.is_word(0, "range") && self.is_word(1, "log") && ends(self, 2) {
            self.next();
            self.next();
            return Ok(Some(Statement::ShowRangeLog));
        }
        let hot = self.is_word(0, "hot") && self.is_word(1, "ranges");
        let at = usize::from(hot);
        if !self.is_word(at, "ranges") || !(ends(self, at + 1) || self.kw_at(at + 1) == K::FROM) {
            return Ok(None);
        }
        for _ in 0..=at {
            self.next();
        }
        if !self.eat(K::FROM) {
            return Ok(Some(Statement::ShowRanges { of: None, hot }));
        }
        let index = self.eat(K::INDEX);
        if !index {
            self.expect(K::TABLE)?;
        }
        Ok(Some(Statement::ShowRanges { of: Some(RangesOf { index, name: self.qname()? }), hot }))
    }
}
