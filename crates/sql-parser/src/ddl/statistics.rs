//! CREATE STATISTICS, and ALTER STATISTICS … SET STATISTICS.

use catalog::AuxiliaryKind;
use datum::Result;

use super::auxiliary::statement;
use crate::ast::*;
use crate::keywords::{Class, K};
use crate::parser::Parser;

impl Parser<'_> {
    pub(super) fn create_statistics(&mut self) -> Result<Statement> {
        let if_not_exists = self.if_not_exists();
        let has_name = if_not_exists || !(self.is(K::ON) || self.is_punct(b'('));
        let name = if has_name { self.qname()? } else { Vec::new() };
        let kinds = self.opt_name_list()?;
        self.expect(K::ON)?;
        let keys = self.list(Self::statistics_key)?;
        self.expect(K::FROM)?;
        let create = CreateStatistics { if_not_exists, kinds, keys, from: self.from_list()? };
        statement(
            AuxiliaryName { kind: AuxiliaryKind::Statistics, name, types: Vec::new() },
            AuxiliaryAction::CreateStatistics(Box::new(create)),
        )
    }

    pub(super) fn statistics_target(&mut self, if_exists: bool) -> Result<AuxiliaryAction> {
        self.expect(K::SET)?;
        self.expect(K::STATISTICS)?;
        let target = if self.eat(K::DEFAULT) { -1 } else { self.signed_integer()? };
        Ok(AuxiliaryAction::SetStatistics { target, if_exists })
    }

    /// A column, a call, or any expression in parentheses.
    fn statistics_key(&mut self) -> Result<StatisticsKey> {
        if self.eat_punct(b'(') {
            let inner = self.expr()?;
            self.expect_punct(b')')?;
            return Ok(StatisticsKey::Expression(inner));
        }
        if self.is_punct_at(1, b'(') || self.is_punct_at(1, b'.') || self.kw().class() == Class::Reserved {
            return Ok(StatisticsKey::Expression(self.primary()?));
        }
        Ok(StatisticsKey::Column(self.col_id()?))
    }
}
