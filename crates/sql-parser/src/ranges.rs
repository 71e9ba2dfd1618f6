//! Statements about ranges, which PostgreSQL does not have: `ALTER TABLE t SPLIT AT VALUES (…)`, `SHOW RANGES`. Their
//! words are not key words elsewhere.

use datum::Result;

use super::ast::{QName, RangesOf, Statement, ZoneOf};
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

impl Parser<'_> {
    pub(super) fn is_word(&self, n: usize, word: &str) -> bool {
        let t = self.peek_at(n);
        t.tok == Tok::Word && self.text(t).eq_ignore_ascii_case(word)
    }

    /// Behind `ALTER TABLE t` or `ALTER INDEX i`: SPLIT AT, UNSPLIT or CONFIGURE ZONE, if one of them follows.
    pub(crate) fn alter_ranges(&mut self, index: bool, name: &QName) -> Result<Option<Statement>> {
        let of = self.ranges_of(index, name.clone())?;
        if self.is_configure_zone() {
            return self.configure_zone(ZoneOf::Relation(of)).map(Some);
        }
        let splits = self.is_word(0, "split") && self.kw_at(1) == K::AT;
        if !splits && !self.is_word(0, "unsplit") {
            return if of.table.is_some() { Err(self.error()) } else { Ok(None) };
        }
        self.next();
        if self.eat(K::ALL) {
            return Ok(Some(Statement::Unsplit { of, values: None }));
        }
        self.expect(K::AT)?;
        self.expect(K::VALUES)?;
        let values = self.list(|p| p.paren_list(Self::expr))?;
        Ok(Some(match splits {
            true => Statement::SplitAt { of, values },
            false => Statement::Unsplit { of, values: Some(values) },
        }))
    }

    /// Behind the name of a table or index. The name of an index may continue as `table@index`.
    fn ranges_of(&mut self, index: bool, mut name: QName) -> Result<RangesOf> {
        let mut table = None;
        if index && self.eat_op("@") {
            table = name.pop();
            name.push(self.col_id()?);
        }
        Ok(RangesOf { index, name, table })
    }

    /// TABLE t, or INDEX i.
    pub(super) fn table_or_index(&mut self) -> Result<RangesOf> {
        let index = self.eat(K::INDEX);
        if !index {
            self.expect(K::TABLE)?;
        }
        let name = self.qname()?;
        self.ranges_of(index, name)
    }

    /// Behind `SHOW`: RANGE LOG, or [HOT] RANGES [FROM {TABLE t | INDEX i}] [WITH DETAILS].
    pub(crate) fn show_ranges(&mut self) -> Result<Option<Statement>> {
        let ends = |p: &Self, n| matches!(p.peek_at(n).tok, Tok::End | Tok::Punct(b';'));
        if self.is_word(0, "range") && self.is_word(1, "log") && ends(self, 2) {
            self.next();
            self.next();
            return Ok(Some(Statement::ShowRangeLog));
        }
        let hot = self.is_word(0, "hot") && self.is_word(1, "ranges");
        let at = usize::from(hot);
        if !self.is_word(at, "ranges")
            || !(ends(self, at + 1) || self.kw_at(at + 1) == K::FROM || self.is_word(at + 1, "with"))
        {
            return Ok(None);
        }
        for _ in 0..=at {
            self.next();
        }
        let of = if self.eat(K::FROM) { Some(self.table_or_index()?) } else { None };
        Ok(Some(Statement::ShowRanges { of, hot, details: self.eat_words(&["with", "details"]) }))
    }
}
