//! SET in all its forms, and names and values of settings.

use datum::{Error, Result};

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;
use crate::clause::TransactionModes;

impl Parser<'_> {
    pub(super) fn set(&mut self) -> Result<Statement> {
        self.expect(K::SET)?;
        if self.eat(K::CONSTRAINTS) {
            let names = if self.eat(K::ALL) { None } else { Some(self.qname_list()?) };
            let deferred = self.eat(K::DEFERRED);
            if !deferred {
                self.expect(K::IMMEDIATE)?;
            }
            return Ok(Statement::SetConstraints { names, deferred });
        }
        if self.is(K::TRANSACTION) && !self.is_assignment_at(1) {
            self.next();
            if self.eat(K::SNAPSHOT) {
                let modes =
                    TransactionModes { snapshot: Some(self.string()?), ..TransactionModes::default() };
                return Ok(Statement::SetTransaction { session: false, modes, system_time: None });
            }
            let (modes, system_time) = self.transaction_modes()?;
            return Ok(Statement::SetTransaction { session: false, modes, system_time });
        }
        if self.eat_all(&[K::SESSION, K::CHARACTERISTICS, K::AS, K::TRANSACTION]) {
            let at = self.peek();
            let (modes, system_time) = self.transaction_modes()?;
            if system_time.is_some() {
                return Err(Error::unsupported("AS OF SYSTEM TIME for all transactions of a session")
                    .hint("SET default_transaction_use_follower_reads = on lets them read a little in the past.")
                    .at(at.pos as usize));
            }
            return Ok(Statement::SetTransaction { session: true, modes, system_time });
        }
        let mut local = false;
        if self.is(K::LOCAL) && !self.is_assignment_at(1) {
            self.next();
            local = true;
        } else if self.is(K::SESSION) && !self.is_assignment_at(1) && self.kw_at(1) != K::AUTHORIZATION {
            self.next();
        }
        let (name, value) = self.setting_assignment()?;
        Ok(Statement::Set { name, value, local })
    }

    pub(crate) fn setting_name(&mut self) -> Result<String> {
        if self.eat_all(&[K::TIME, K::ZONE]) {
            return Ok("timezone".into());
        }
        if self.eat_all(&[K::TRANSACTION, K::ISOLATION, K::LEVEL]) {
            return Ok("transaction_isolation".into());
        }
        if self.eat_all(&[K::SESSION, K::AUTHORIZATION]) {
            return Ok("session_authorization".into());
        }
        let mut name = self.col_id()?.text.to_string();
        while self.eat_punct(b'.') {
            name.push('.');
            name.push_str(&self.col_id()?);
        }
        Ok(unicode::to_lowercase(&name))
    }

    /// After SET [LOCAL]: `name = value, …`, TIME ZONE, NAMES, SCHEMA, ROLE … `None` = DEFAULT.
    pub(crate) fn setting_assignment(&mut self) -> Result<(String, Option<Vec<String>>)> {
        if self.eat_all(&[K::TIME, K::ZONE]) {
            if self.eat(K::LOCAL) || self.eat(K::DEFAULT) {
                return Ok(("timezone".into(), None));
            }
            if self.eat(K::INTERVAL) {
                let value = self.string()?;
                // HOUR alone cuts off the minutes.
                let fields = if self.is(K::HOUR) && self.kw_at(1) != K::TO { 1 } else { 3 };
                while matches!(self.kw(), K::HOUR | K::MINUTE | K::TO) {
                    self.next();
                }
                // In SET TIME ZONE INTERVAL, `-08:00` is west of UTC. In names of time zones, it is east.
                let (sign, digits) = match value.trim() {
                    v if v.starts_with('-') => (-1.0, &v[1..]),
                    v => (1.0, v.trim_start_matches('+')),
                };
                let mut hours = 0.0;
                for (part, unit) in digits.split(':').zip([1.0, 60.0, 3600.0]).take(fields) {
                    let part: f64 = part.trim().parse().map_err(|_| self.error())?;
                    hours += part / unit;
                }
                return Ok(("timezone".into(), Some(vec![(sign * hours).to_string()])));
            }
            return Ok(("timezone".into(), Some(vec![self.setting_value()?])));
        }
        if self.eat(K::NAMES) {
            if self.eat(K::DEFAULT) || !self.is_string() {
                return Ok(("client_encoding".into(), None));
            }
            return Ok(("client_encoding".into(), Some(vec![self.string()?])));
        }
        if self.eat(K::SCHEMA) {
            return Ok(("search_path".into(), Some(vec![self.string()?])));
        }
        if self.is(K::ROLE) && !self.is_assignment_at(1) {
            self.next();
            let value = if self.is_string() { self.string()? } else { self.col_label()?.text.to_string() };
            return Ok(("role".into(), Some(vec![value])));
        }
        if self.eat_all(&[K::SESSION, K::AUTHORIZATION]) {
            if self.eat(K::DEFAULT) {
                return Ok(("session_authorization".into(), None));
            }
            let value = if self.is_string() { self.string()? } else { self.col_id()?.text.to_string() };
            return Ok(("session_authorization".into(), Some(vec![value])));
        }
        if self.eat_all(&[K::XML, K::OPTION]) {
            return Ok(("xmloption".into(), Some(vec![self.setting_value()?])));
        }
        let name = self.setting_name()?;
        if !self.eat(K::TO) && !self.eat_op("=") {
            if self.eat_all(&[K::FROM, K::CURRENT]) {
                return Err(Error::unsupported("SET … FROM CURRENT"));
            }
            return Err(self.error());
        }
        if self.eat(K::DEFAULT) {
            return Ok((name, None));
        }
        Ok((name, Some(self.list(Self::setting_value)?)))
    }

    fn is_assignment_at(&self, n: usize) -> bool {
        let t = self.peek_at(n);
        t.kw == K::TO || (t.tok == Tok::Op && self.text(t) == "=")
    }

    fn setting_value(&mut self) -> Result<String> {
        self.option_value()
    }
}
