//! CREATE, ALTER, DROP and COMMENT of operators, casts, event triggers, statistics objects, and the objects of text search.

use catalog::{AuxiliaryKind, CastMethod, TriggerMode};
use datum::cast::CastContext;
use datum::error::sqlstate;
use datum::{Error, Result};

use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

pub(super) fn statement(object: AuxiliaryName, action: AuxiliaryAction) -> Result<Statement> {
    Ok(Statement::Auxiliary(Box::new(AuxiliaryStatement { object, action })))
}

impl Parser<'_> {
    /// Reads the words for a kind of auxiliary object, if they come next. The other functions begin after them.
    pub(super) fn auxiliary_kind(&mut self) -> Option<AuxiliaryKind> {
        let (kind, words) = match (self.kw(), self.kw_at(1), self.kw_at(2)) {
            (K::OPERATOR, K::CLASS | K::FAMILY, _) if !self.is_punct_at(2, b'.') => return None,
            (K::OPERATOR, ..) => (AuxiliaryKind::Operator, 1),
            (K::CAST, ..) => (AuxiliaryKind::Cast, 1),
            (K::STATISTICS, ..) => (AuxiliaryKind::Statistics, 1),
            (K::EVENT, K::TRIGGER, _) => (AuxiliaryKind::EventTrigger, 2),
            (K::TEXT, K::SEARCH, K::CONFIGURATION) => (AuxiliaryKind::Configuration, 3),
            (K::TEXT, K::SEARCH, K::DICTIONARY) => (AuxiliaryKind::Dictionary, 3),
            _ => return None,
        };
        self.i += words;
        Some(kind)
    }

    pub(super) fn create_auxiliary(&mut self, kind: AuxiliaryKind) -> Result<Statement> {
        if kind == AuxiliaryKind::Operator {
            return self.create_operator();
        }
        if kind == AuxiliaryKind::Statistics {
            return self.create_statistics();
        }
        let object = self.auxiliary_name(kind)?;
        let action = match kind {
            AuxiliaryKind::Cast => self.cast_definition()?,
            AuxiliaryKind::EventTrigger => self.event_trigger_definition()?,
            _ => AuxiliaryAction::Create(self.paren_list(Self::definition_option)?),
        };
        statement(object, action)
    }

    pub(super) fn alter_auxiliary(&mut self, kind: AuxiliaryKind) -> Result<Statement> {
        let if_exists = kind == AuxiliaryKind::Statistics && self.if_exists();
        let object = self.auxiliary_name(kind)?;
        let action = match (kind, self.kw()) {
            _ if if_exists => self.statistics_target(true)?,
            (AuxiliaryKind::Cast, _) | (AuxiliaryKind::Operator, K::RENAME) => return Err(self.error()),
            (_, K::RENAME | K::OWNER) => AuxiliaryAction::Move(self.simple_alter()?),
            (AuxiliaryKind::EventTrigger, _) => AuxiliaryAction::Enable(self.event_trigger_mode()?),
            _ if self.eat_all(&[K::SET, K::SCHEMA]) => {
                AuxiliaryAction::Move(AlterAction::SetSchema(self.col_id()?))
            }
            (AuxiliaryKind::Configuration, _) => self.mapping_change()?,
            (AuxiliaryKind::Statistics, _) => self.statistics_target(false)?,
            _ => {
                if kind == AuxiliaryKind::Operator {
                    self.expect(K::SET)?;
                }
                AuxiliaryAction::Set(self.paren_list(Self::definition_option)?)
            }
        };
        statement(object, action)
    }

    pub(super) fn drop_auxiliaries(&mut self, kind: AuxiliaryKind) -> Result<Statement> {
        let if_exists = self.if_exists();
        let object = self.auxiliary_name(kind)?;
        let others = if self.eat_punct(b',') { self.list(|p| p.auxiliary_name(kind))? } else { Vec::new() };
        statement(object, AuxiliaryAction::Drop { others, if_exists, cascade: self.cascade() })
    }

    pub(super) fn comment_on_auxiliary(&mut self, kind: AuxiliaryKind) -> Result<Statement> {
        let object = self.auxiliary_name(kind)?;
        self.expect(K::IS)?;
        let text = if self.eat(K::NULL) { None } else { Some(self.string()?) };
        statement(object, AuxiliaryAction::Comment(text))
    }

    fn auxiliary_name(&mut self, kind: AuxiliaryKind) -> Result<AuxiliaryName> {
        let name = match kind {
            AuxiliaryKind::Operator => self.operator_symbol()?,
            AuxiliaryKind::Cast => Vec::new(),
            AuxiliaryKind::EventTrigger => vec![self.col_id()?],
            AuxiliaryKind::Configuration | AuxiliaryKind::Dictionary | AuxiliaryKind::Statistics => {
                self.qname()?
            }
        };
        let mut types = Vec::new();
        if kind.is_implicit() {
            self.expect_punct(b'(')?;
            if kind == AuxiliaryKind::Cast || !self.eat(K::NONE) {
                types.push(self.declared_type()?);
            }
            match kind {
                AuxiliaryKind::Cast => self.expect(K::AS)?,
                _ if self.is_punct(b')') => {
                    return Err(Error::new(sqlstate::SYNTAX_ERROR, "missing argument")
                        .hint("Use NONE to denote the missing argument of a unary operator.")
                        .at(self.pos() as usize));
                }
                _ => self.expect_punct(b',')?,
            }
            types.push(self.declared_type()?);
            self.expect_punct(b')')?;
        }
        Ok(AuxiliaryName { kind, name, types })
    }

    /// `+` or `schema.+`
    fn operator_symbol(&mut self) -> Result<QName> {
        let mut name = Vec::new();
        while self.peek().tok != Tok::Op {
            name.push(self.col_id()?);
            self.expect_punct(b'.')?;
        }
        if self.is_op("=>") {
            return Err(self.error());
        }
        let op = self.operator()?;
        name.push(Name { text: op.symbol, pos: op.pos });
        Ok(name)
    }

    fn definition_option(&mut self) -> Result<DefinitionOption> {
        let name = self.col_label()?.text.to_string();
        if !self.eat_op("=") {
            return Ok((name, Vec::new()));
        }
        let pos = self.pos();
        let value = if self.is(K::OPERATOR) && self.is_punct_at(1, b'(') {
            self.i += 2;
            let symbol = self.operator_symbol()?;
            self.expect_punct(b')')?;
            symbol
        } else if self.peek().tok == Tok::Op {
            self.operator_symbol()?
        } else if self.is_punct_at(1, b'.') {
            self.qname()?
        } else {
            vec![Name { text: self.option_value()?.into(), pos }]
        };
        Ok((name, value))
    }

    fn create_operator(&mut self) -> Result<Statement> {
        let name = self.operator_symbol()?;
        let (mut operands, mut options) = ([None, None], Vec::new());
        self.paren_list(|p| {
            match ["leftarg", "rightarg"].iter().position(|word| p.is_word(0, word)) {
                Some(side) if p.text(p.peek_at(1)) == "=" => {
                    p.i += 2;
                    operands[side] = Some(p.declared_type()?);
                }
                _ => options.push(p.definition_option()?),
            }
            Ok(())
        })?;
        if matches!(operands, [Some(_), None]) {
            let message = "operator right argument type must be specified";
            return Err(Error::new(sqlstate::INVALID_FUNCTION_DEFINITION, message)
                .detail("Postfix operators are not supported."));
        }
        let types = operands.into_iter().flatten().collect();
        statement(
            AuxiliaryName { kind: AuxiliaryKind::Operator, name, types },
            AuxiliaryAction::Create(options),
        )
    }

    fn cast_definition(&mut self) -> Result<AuxiliaryAction> {
        let method = if self.eat_all(&[K::WITHOUT, K::FUNCTION]) {
            CastMethod::Binary
        } else if self.eat_all(&[K::WITH, K::INOUT]) {
            CastMethod::InOut
        } else {
            self.expect(K::WITH)?;
            self.expect(K::FUNCTION)?;
            CastMethod::Function(self.routine_name(K::FUNCTION)?)
        };
        let context = if self.eat_all(&[K::AS, K::IMPLICIT]) {
            CastContext::Implicit
        } else if self.eat_all(&[K::AS, K::ASSIGNMENT]) {
            CastContext::Assignment
        } else {
            CastContext::Explicit
        };
        Ok(AuxiliaryAction::CreateCast(method, context))
    }

    fn event_trigger_definition(&mut self) -> Result<AuxiliaryAction> {
        self.expect(K::ON)?;
        let event = self.col_label()?;
        let mut filters = Vec::new();
        while self.eat(if filters.is_empty() { K::WHEN } else { K::AND }) {
            let variable = self.col_id()?;
            self.expect(K::IN)?;
            filters.push((variable, self.paren_list(Self::string)?));
        }
        self.expect(K::EXECUTE)?;
        if !self.eat(K::PROCEDURE) {
            self.expect(K::FUNCTION)?;
        }
        let function = self.function_name()?;
        self.expect_punct(b'(')?;
        self.expect_punct(b')')?;
        Ok(AuxiliaryAction::CreateEventTrigger { event, filters, function })
    }

    fn event_trigger_mode(&mut self) -> Result<TriggerMode> {
        if self.eat(K::DISABLE) {
            return Ok(TriggerMode::Disabled);
        }
        self.expect(K::ENABLE)?;
        if self.eat(K::REPLICA) {
            return Ok(TriggerMode::Replica);
        }
        Ok(if self.eat(K::ALWAYS) { TriggerMode::Always } else { TriggerMode::Origin })
    }

    fn mapping_change(&mut self) -> Result<AuxiliaryAction> {
        if !matches!(self.kw(), K::ADD | K::ALTER | K::DROP) {
            return Err(self.error());
        }
        let verb = self.next().kw;
        self.expect(K::MAPPING)?;
        let if_exists = verb == K::DROP && self.if_exists();
        let mut kinds = Vec::new();
        if verb != K::ALTER || !self.is(K::REPLACE) {
            self.expect(K::FOR)?;
            kinds = self.list(Self::col_id)?;
        }
        let change = if verb == K::DROP {
            MappingChange::Drop { if_exists }
        } else if verb == K::ALTER && self.eat(K::REPLACE) {
            let old = self.qname()?;
            self.expect(K::WITH)?;
            MappingChange::Replace { old, new: self.qname()? }
        } else {
            self.expect(K::WITH)?;
            let dictionaries = self.qname_list()?;
            if verb == K::ADD { MappingChange::Add(dictionaries) } else { MappingChange::Set(dictionaries) }
        };
        Ok(AuxiliaryAction::Mapping(kinds, change))
    }
}
