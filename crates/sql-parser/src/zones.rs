//! Statements about zones, with CockroachDB's syntax: `ALTER TABLE t CONFIGURE ZONE …`, `SHOW ZONE CONFIGURATION …`.

use datum::Result;

use super::ast::{Statement, ZoneOf};
use super::keywords::K;
use super::parser::Parser;
use crate::clause::ZoneChange;

impl Parser<'_> {
    pub(super) fn is_configure_zone(&self) -> bool {
        self.is_word(0, "configure") && self.is_word(1, "zone")
    }

    /// CONFIGURE ZONE {DISCARD | USING DEFAULT | USING name = {value | COPY FROM PARENT}, …}
    pub(super) fn configure_zone(&mut self, of: ZoneOf) -> Result<Statement> {
        if !self.is_configure_zone() {
            return Err(self.error());
        }
        self.next();
        self.next();
        if self.eat(K::DISCARD) || self.eat_all(&[K::USING, K::DEFAULT]) {
            return Ok(Statement::ConfigureZone { of, change: ZoneChange::Discard });
        }
        self.expect(K::USING)?;
        let settings = self.list(|p| {
            let name = p.option_name()?;
            if !p.eat_op("=") {
                return Err(p.error());
            }
            if p.is(K::COPY) && p.kw_at(1) == K::FROM && p.is_word(2, "parent") {
                (0..3).for_each(|_| _ = p.next());
                return Ok((name, None));
            }
            Ok((name, Some(p.option_value()?)))
        })?;
        Ok(Statement::ConfigureZone { of, change: ZoneChange::Set(settings) })
    }

    /// Behind `RANGE`: default or system.
    pub(super) fn named_zone(&mut self) -> Result<ZoneOf> {
        Ok(ZoneOf::Range(self.col_label()?))
    }

    /// Behind `SHOW`: [ALL] ZONE CONFIGURATIONS, or ZONE CONFIGURATION {FROM | FOR} an object.
    pub(super) fn show_zone(&mut self) -> Result<Option<Statement>> {
        let at = usize::from(self.is(K::ALL));
        let is_all = self.is_word(at + 1, "configurations");
        if !self.is_word(at, "zone") || !(is_all || (at == 0 && self.is_word(1, "configuration"))) {
            return Ok(None);
        }
        (0..at + 2).for_each(|_| _ = self.next());
        if is_all {
            return Ok(Some(Statement::ShowZone(None)));
        }
        if !self.eat(K::FOR) {
            self.expect(K::FROM)?;
        }
        let of = if self.eat(K::RANGE) {
            self.named_zone()?
        } else if self.eat(K::DATABASE) {
            ZoneOf::Database(self.col_id()?)
        } else {
            ZoneOf::Relation(self.table_or_index()?)
        };
        Ok(Some(Statement::ShowZone(Some(of))))
    }
}
