//! MERGE.

use datum::Result;

use super::ast::*;
use super::keywords::K;
use super::parser::Parser;

impl Parser<'_> {
    /// MERGE.
    pub(crate) fn merge(&mut self, with: Option<Box<With>>) -> Result<Merge> {
        self.expect(K::MERGE)?;
        self.expect(K::INTO)?;
        let (table, only) = self.relation_name()?;
        let alias = self.target_alias()?;
        self.expect(K::USING)?;
        let mut source = self.table_ref()?;
        self.name_subqueries(std::slice::from_mut(&mut source));
        self.expect(K::ON)?;
        let on = self.expr()?;
        let mut steps = vec![self.merge_step()?];
        while self.is(K::WHEN) {
            steps.push(self.merge_step()?);
        }
        let (returning, row_aliases) = self.returning()?;
        Ok(Merge { with, table, only, alias, source, on, steps, returning, row_aliases })
    }

    fn merge_step(&mut self) -> Result<MergeStep> {
        self.expect(K::WHEN)?;
        let mut rows = if self.eat(K::NOT) { MergeMatch::OnlySource } else { MergeMatch::Both };
        self.expect(K::MATCHED)?;
        if rows == MergeMatch::OnlySource && self.eat(K::BY) && !self.eat_words(&["target"]) {
            self.expect_word("source")?;
            rows = MergeMatch::OnlyTarget;
        }
        let has_target = rows != MergeMatch::OnlySource;
        let when = if self.eat(K::AND) { Some(self.expr()?) } else { None };
        self.expect(K::THEN)?;
        let action = if self.eat(K::DO) {
            self.expect(K::NOTHING)?;
            MergeAction::Nothing
        } else if has_target && self.eat(K::DELETE) {
            MergeAction::Delete
        } else if has_target && self.eat(K::UPDATE) {
            self.expect(K::SET)?;
            MergeAction::Update(self.set_clauses()?)
        } else if !has_target && self.eat(K::INSERT) {
            self.merge_insert()?
        } else {
            return Err(self.error());
        };
        Ok(MergeStep { rows, when, action })
    }

    fn merge_insert(&mut self) -> Result<MergeAction> {
        let columns = if self.is_punct(b'(') { self.paren_list(Self::target)? } else { Vec::new() };
        let overriding = self.overriding()?;
        let values = if columns.is_empty() && overriding.is_none() && self.eat_all(&[K::DEFAULT, K::VALUES]) {
            Vec::new()
        } else {
            self.expect(K::VALUES)?;
            self.paren_list(Self::expr)?
        };
        Ok(MergeAction::Insert { columns, overriding, values })
    }
}
