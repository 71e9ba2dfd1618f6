//! CREATE, ALTER, DROP and COMMENT ON TRIGGER; ENABLE and DISABLE TRIGGER.

use catalog::{TriggerEvent, TriggerMode, TriggerTiming};
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::clause::{TriggerAction, Triggers};
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    /// After CREATE [OR REPLACE].
    pub(super) fn create_trigger(&mut self, or_replace: bool) -> Result<Statement> {
        let is_constraint = self.eat(K::CONSTRAINT);
        self.expect(K::TRIGGER)?;
        let name = self.col_id()?;
        let timing = if !is_constraint && self.eat(K::BEFORE) {
            TriggerTiming::Before
        } else if !is_constraint && self.eat_all(&[K::INSTEAD, K::OF]) {
            TriggerTiming::InsteadOf
        } else {
            self.expect(K::AFTER)?;
            TriggerTiming::After
        };
        let (events, columns) = self.trigger_events()?;
        self.expect(K::ON)?;
        let table = self.qname()?;
        let (mut constraint, mut transitions, mut for_each_row) = (None, Vec::new(), is_constraint);
        if is_constraint {
            let from = if self.eat(K::FROM) { Some(self.qname()?) } else { None };
            let pos = self.pos();
            let attributes = self.constraint_attributes()?.unwrap_or_default();
            super::constraint::check_attributes("TRIGGER", &attributes, pos)?;
            constraint = Some((from, attributes));
            [K::FOR, K::EACH, K::ROW].into_iter().try_for_each(|word| self.expect(word))?;
        } else {
            if self.eat(K::REFERENCING) {
                transitions = self.transitions()?;
            }
            if self.eat(K::FOR) {
                self.eat(K::EACH);
                for_each_row = self.eat(K::ROW);
                if !for_each_row {
                    self.expect(K::STATEMENT)?;
                }
            }
        }
        let mut when = None;
        if self.eat(K::WHEN) {
            self.expect_punct(b'(')?;
            when = Some(self.expr()?);
            self.expect_punct(b')')?;
        }
        self.expect(K::EXECUTE)?;
        if !self.eat(K::PROCEDURE) {
            self.expect(K::FUNCTION)?;
        }
        let function = self.qname()?;
        self.expect_punct(b'(')?;
        let args = if self.is_punct(b')') { Vec::new() } else { self.list(Self::trigger_argument)? };
        self.expect_punct(b')')?;
        if or_replace && is_constraint {
            return Err(Error::unsupported("CREATE OR REPLACE CONSTRAINT TRIGGER"));
        }
        let definition = TriggerDefinition {
            timing,
            events,
            columns,
            constraint,
            transitions,
            for_each_row,
            when,
            function,
            args,
        };
        let action = TriggerAction::Create { definition, or_replace };
        Ok(Statement::Trigger(Box::new(Trigger { name, table, action })))
    }

    /// After ALTER TRIGGER.
    pub(super) fn alter_trigger(&mut self) -> Result<Statement> {
        let (name, table) = self.trigger_name()?;
        if matches!(self.kw(), K::NO | K::DEPENDS) {
            return self.refuse("ALTER TRIGGER … DEPENDS ON EXTENSION");
        }
        self.expect(K::RENAME)?;
        self.expect(K::TO)?;
        let action = TriggerAction::Rename(self.col_id()?.text.to_string());
        Ok(Statement::Trigger(Box::new(Trigger { name, table, action })))
    }

    /// After DROP TRIGGER.
    pub(super) fn drop_trigger(&mut self) -> Result<Statement> {
        let action = TriggerAction::Drop { if_exists: self.if_exists() };
        let (name, table) = self.trigger_name()?;
        self.cascade();
        Ok(Statement::Trigger(Box::new(Trigger { name, table, action })))
    }

    /// After COMMENT ON TRIGGER.
    pub(super) fn comment_on_trigger(&mut self) -> Result<Statement> {
        let (name, table) = self.trigger_name()?;
        self.expect(K::IS)?;
        let action = TriggerAction::Comment(if self.eat(K::NULL) { None } else { Some(self.string()?) });
        Ok(Statement::Trigger(Box::new(Trigger { name, table, action })))
    }

    /// After ENABLE or DISABLE in ALTER TABLE.
    pub(super) fn enable_triggers(&mut self, enable: bool) -> Result<AlterAction> {
        let mode = match enable {
            false => TriggerMode::Disabled,
            true if self.eat(K::ALWAYS) => TriggerMode::Always,
            true if self.eat(K::REPLICA) => TriggerMode::Replica,
            true => TriggerMode::Origin,
        };
        if self.eat(K::RULE) {
            // There are no rules to enable or disable.
            self.col_id()?;
            return Ok(AlterAction::Nothing);
        }
        self.expect(K::TRIGGER)?;
        let takes_all = matches!(mode, TriggerMode::Disabled | TriggerMode::Origin);
        let which = if takes_all && self.eat(K::ALL) {
            Triggers::All
        } else if takes_all && self.eat(K::USER) {
            Triggers::User
        } else {
            Triggers::Named(self.col_id()?.text.to_string())
        };
        Ok(AlterAction::EnableTriggers(which, mode))
    }

    fn trigger_name(&mut self) -> Result<(Name, QName)> {
        let name = self.col_id()?;
        self.expect(K::ON)?;
        Ok((name, self.qname()?))
    }

    /// The events, and the columns of UPDATE OF.
    fn trigger_events(&mut self) -> Result<(Vec<TriggerEvent>, Vec<Name>)> {
        let (mut events, mut columns) = (Vec::new(), Vec::new());
        loop {
            let t = self.next();
            let event = match t.kw {
                K::INSERT => TriggerEvent::Insert,
                K::DELETE => TriggerEvent::Delete,
                K::UPDATE => TriggerEvent::Update,
                K::TRUNCATE => TriggerEvent::Truncate,
                _ => return Err(self.error_at(t)),
            };
            if event == TriggerEvent::Update && self.eat(K::OF) {
                columns = self.list(Self::col_id)?;
            }
            if events.contains(&event) {
                let at = if event == TriggerEvent::Update { self.peek() } else { t };
                let message = format!("duplicate trigger events specified at or near \"{}\"", self.text(at));
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(at.pos as usize));
            }
            events.push(event);
            if !self.eat(K::OR) {
                events.sort_unstable();
                return Ok((events, columns));
            }
        }
    }

    /// After REFERENCING.
    fn transitions(&mut self) -> Result<Vec<Transition>> {
        let mut out = Vec::new();
        while out.is_empty() || matches!(self.kw(), K::OLD | K::NEW) {
            let is_new = self.eat(K::NEW);
            if !is_new {
                self.expect(K::OLD)?;
            }
            let is_table = self.eat(K::TABLE);
            if !is_table {
                self.expect(K::ROW)?;
            }
            self.eat(K::AS);
            out.push(Transition { is_new, is_table, name: self.col_id()? });
        }
        Ok(out)
    }

    /// A string, a number or a word.
    fn trigger_argument(&mut self) -> Result<String> {
        if self.is_string() {
            return self.string();
        }
        let t = self.peek();
        if !matches!(t.tok, Tok::Integer | Tok::Decimal) {
            return Ok(self.col_label()?.text.to_string());
        }
        self.next();
        Ok(self.text(t).parse::<i32>().map_or_else(|_| self.text(t).to_owned(), |number| number.to_string()))
    }
}
