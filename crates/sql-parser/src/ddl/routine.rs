//! CREATE, ALTER, DROP and COMMENT ON of functions and procedures; CALL and DO.

use std::sync::Arc;

use catalog::{Mode, RoutineKind};
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Error, Result};

use crate::Parsed;
use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

fn statement(routine: RoutineStatement) -> Result<Statement> {
    Ok(Statement::Routine(Box::new(routine)))
}

pub(super) fn kind_of(word: K) -> Option<RoutineKind> {
    match word {
        K::FUNCTION => Some(RoutineKind::Function),
        K::PROCEDURE => Some(RoutineKind::Procedure),
        K::AGGREGATE => Some(RoutineKind::Aggregate),
        _ => None,
    }
}

impl Parser<'_> {
    /// From FUNCTION or PROCEDURE on.
    pub(super) fn create_routine(&mut self, or_replace: bool) -> Result<Statement> {
        let kind = kind_of(self.next().kw).unwrap_or(RoutineKind::Function);
        let name = self.function_name()?;
        let mut params = self.routine_parameters()?;
        let mut returns = None;
        if kind == RoutineKind::Function && self.kw_at(1) != K::NULL && self.eat(K::RETURNS) {
            if self.eat(K::TABLE) {
                if params.iter().any(|param| param.mode.is_some_and(Mode::is_output)) {
                    let message = "OUT and INOUT arguments aren't allowed in TABLE functions";
                    return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
                }
                params.extend(self.paren_list(|p| {
                    let name = Some(p.type_function_name()?);
                    Ok(RoutineParameter {
                        mode: Some(Mode::Table),
                        name,
                        ty: p.declared_type()?,
                        default: None,
                    })
                })?);
            } else {
                returns = Some(self.declared_type()?);
            }
        }
        let options = self.routine_options()?;
        let start = self.pos() as usize;
        let standard_body = match self.kw() {
            K::RETURN | K::BEGIN => {
                let statements = self.standard_body()?;
                Some((start..self.last_end() as usize, statements))
            }
            _ => None,
        };
        let create = CreateRoutine { kind, or_replace, name, params, returns, options, standard_body };
        statement(RoutineStatement::Create(create))
    }

    /// `RETURN expression` or `BEGIN ATOMIC … END`. RETURN is read as SELECT.
    pub fn standard_body(&mut self) -> Result<Vec<Parsed>> {
        let source: Arc<str> = self.src.into();
        let mut statements = Vec::new();
        if self.is(K::RETURN) {
            statements.push(self.body_statement(&source)?);
        } else {
            self.expect(K::BEGIN)?;
            self.expect(K::ATOMIC)?;
            while !self.eat(K::END) {
                if !self.is_punct(b';') {
                    statements.push(self.body_statement(&source)?);
                }
                self.expect_punct(b';')?;
            }
        }
        // They are parameters of the routine, and not of the statement that creates it.
        self.max_param = 0;
        Ok(statements)
    }

    fn body_statement(&mut self, source: &Arc<str>) -> Result<Parsed> {
        let (first, start) = (self.i, self.pos() as usize);
        if self.is(K::CREATE) {
            let message = "CREATE is not yet supported in unquoted SQL function body";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        if self.eat(K::RETURN) {
            self.expr()?;
            if !matches!(self.peek().tok, Tok::End | Tok::Punct(b';')) {
                return Err(self.error());
            }
            self.i = first;
            if let Some(token) = self.toks.get_mut(first) {
                token.kw = K::SELECT;
            }
        }
        let statement = self.nested(Self::statement)?;
        Ok(Parsed::new(statement, source.clone(), start, self.last_end() as usize, self.max_param))
    }

    pub(super) fn function_name(&mut self) -> Result<QName> {
        if self.is_punct_at(1, b'.') { self.qname() } else { Ok(vec![self.type_function_name()?]) }
    }

    fn routine_parameters(&mut self) -> Result<Vec<RoutineParameter>> {
        if self.is_punct(b'(') && self.is_punct_at(1, b')') {
            self.i += 2;
            return Ok(Vec::new());
        }
        self.paren_list(Self::routine_parameter)
    }

    pub(super) fn routine_parameter(&mut self) -> Result<RoutineParameter> {
        let mut mode = self.parameter_mode();
        let start = self.i;
        let is_complete = |p: &Self| p.is_punct(b',') || p.is_punct(b')') || p.is(K::DEFAULT) || p.is_op("=");
        // Only the token after it tells whether the first word is the name or the type.
        let (name, ty) = match self.declared_type() {
            Ok(ty) if is_complete(self) => (None, ty),
            _ => {
                self.i = start;
                let name = self.type_function_name()?;
                mode = mode.or_else(|| self.parameter_mode());
                (Some(name), self.declared_type()?)
            }
        };
        let default = if self.eat(K::DEFAULT) || self.eat_op("=") { Some(self.expr()?) } else { None };
        Ok(RoutineParameter { mode, name, ty, default })
    }

    fn parameter_mode(&mut self) -> Option<Mode> {
        if self.eat_all(&[K::IN, K::OUT]) {
            return Some(Mode::InOut);
        }
        let modes =
            [(K::IN, Mode::In), (K::OUT, Mode::Out), (K::INOUT, Mode::InOut), (K::VARIADIC, Mode::Variadic)];
        modes.into_iter().find(|(word, _)| self.eat(*word)).map(|(_, mode)| mode)
    }

    pub(super) fn declared_type(&mut self) -> Result<DeclaredType> {
        let (start, pos) = (self.i, self.pos());
        let setof = self.eat(K::SETOF);
        if self.is_punct_at(1, b'.')
            && let Ok(name) = self.qname()
            && self.eat_op("%")
        {
            self.expect(K::TYPE)?;
            let name = TypeName {
                name,
                modifiers: Vec::new(),
                interval_fields: -1,
                array: false,
                setof,
                collation: None,
                pos,
            };
            return Ok(DeclaredType { name, of_column: true });
        }
        self.i = start;
        Ok(DeclaredType { name: self.type_name()?, of_column: false })
    }

    fn routine_options(&mut self) -> Result<Vec<(RoutineOption, Pos)>> {
        let mut options = Vec::new();
        loop {
            let pos = self.pos();
            match self.routine_option()? {
                Some(option) => options.push((option, pos)),
                None => return Ok(options),
            }
        }
    }

    fn routine_option(&mut self) -> Result<Option<RoutineOption>> {
        use RoutineOption as O;
        if self.is(K::EXTERNAL) && self.kw_at(1) == K::SECURITY {
            self.next();
        }
        let fixed: [(&[K], O); 11] = [
            (&[K::IMMUTABLE], O::Volatility(Volatility::Immutable)),
            (&[K::STABLE], O::Volatility(Volatility::Stable)),
            (&[K::VOLATILE], O::Volatility(Volatility::Volatile)),
            (&[K::STRICT], O::Strict(true)),
            (&[K::RETURNS, K::NULL, K::ON, K::NULL, K::INPUT], O::Strict(true)),
            (&[K::CALLED, K::ON, K::NULL, K::INPUT], O::Strict(false)),
            (&[K::SECURITY, K::DEFINER], O::Definer(true)),
            (&[K::SECURITY, K::INVOKER], O::Definer(false)),
            (&[K::LEAKPROOF], O::Leakproof(true)),
            (&[K::NOT, K::LEAKPROOF], O::Leakproof(false)),
            (&[K::RESET, K::ALL], O::ResetAll),
        ];
        if let Some((_, option)) = fixed.into_iter().find(|(words, _)| self.eat_all(words)) {
            return Ok(Some(option));
        }
        let start = self.i;
        Ok(Some(match self.next().kw {
            K::LANGUAGE => O::Language(self.option_value()?),
            K::AS => O::Body(self.list(Self::string)?),
            K::PARALLEL => O::Parallel(self.col_id()?.text.to_string()),
            K::COST => O::Cost(self.option_value()?),
            K::ROWS => O::Rows(self.option_value()?),
            K::RESET => O::Set(self.setting_name()?, None),
            K::SET => match self.setting_name() {
                Ok(name) if self.eat_all(&[K::FROM, K::CURRENT]) => O::SetFromCurrent(name),
                _ => {
                    self.i = start + 1;
                    let (name, values) = self.setting_assignment()?;
                    O::Set(name, values)
                }
            },
            K::WINDOW => O::Unsupported("a window function in this language"),
            K::SUPPORT => self.qname().map(|_| O::Unsupported("SUPPORT"))?,
            K::TRANSFORM => return Err(Error::unsupported("TRANSFORM")),
            _ => {
                self.i = start;
                return Ok(None);
            }
        }))
    }

    /// The name of an existing routine. `word` is FUNCTION, PROCEDURE or ROUTINE.
    pub fn routine_name(&mut self, word: K) -> Result<RoutineName> {
        let name = if self.is_punct_at(1, b'(') { self.function_name()? } else { self.qname()? };
        let params = match word {
            K::AGGREGATE => Some(self.aggregate_parameters()?),
            _ if self.is_punct(b'(') => Some(self.routine_parameters()?),
            _ => None,
        };
        Ok(RoutineName { kind: kind_of(word), name, params })
    }

    /// After ALTER and `word`.
    pub(super) fn alter_routine(&mut self, word: K) -> Result<Statement> {
        let name = self.routine_name(word)?;
        if matches!(self.kw(), K::RENAME | K::OWNER) {
            return statement(RoutineStatement::Move(name, self.simple_alter()?));
        }
        if self.is(K::SET)
            && self.kw_at(1) == K::SCHEMA
            && matches!(self.peek_at(2).tok, Tok::Word | Tok::Quoted)
        {
            self.i += 2;
            return statement(RoutineStatement::Move(name, AlterAction::SetSchema(self.col_id()?)));
        }
        if matches!(self.kw(), K::DEPENDS | K::NO) {
            return self.refuse("DEPENDS ON EXTENSION");
        }
        if word == K::AGGREGATE || matches!(self.kw(), K::AS | K::LANGUAGE) {
            return Err(self.error());
        }
        let options = self.routine_options()?;
        if options.is_empty() {
            return Err(self.error());
        }
        self.eat(K::RESTRICT);
        statement(RoutineStatement::Alter(name, options))
    }

    /// After DROP.
    pub(super) fn drop_routines(&mut self) -> Result<Statement> {
        let word = self.next().kw;
        let if_exists = self.if_exists();
        let names = self.list(|p| p.routine_name(word))?;
        statement(RoutineStatement::Drop { names, if_exists, cascade: self.cascade() })
    }

    /// After COMMENT ON and `word`.
    pub(super) fn comment_on_routine(&mut self, word: K) -> Result<Statement> {
        let name = self.routine_name(word)?;
        self.expect(K::IS)?;
        let text = if self.eat(K::NULL) { None } else { Some(self.string()?) };
        statement(RoutineStatement::Comment(name, text))
    }

    pub(crate) fn call_statement(&mut self) -> Result<Statement> {
        self.expect(K::CALL)?;
        let pos = self.pos();
        let name = self.function_name()?;
        match &self.function_call(name, pos)?.kind {
            ExprKind::Function(call) => statement(RoutineStatement::Call((**call).clone(), pos)),
            _ => Err(self.error()),
        }
    }

    pub(crate) fn do_statement(&mut self) -> Result<Statement> {
        self.expect(K::DO)?;
        let (mut language, mut body) = (None, None);
        while self.is_string() || self.is(K::LANGUAGE) {
            let pos = self.pos();
            let before = match self.eat(K::LANGUAGE) {
                true => language.replace(self.option_value()?),
                false => body.replace(self.string()?),
            };
            if before.is_some() {
                return Err(
                    Error::new(sqlstate::SYNTAX_ERROR, "conflicting or redundant options").at(pos as usize)
                );
            }
        }
        match body {
            Some(body) => statement(RoutineStatement::Do { language, body }),
            None if language.is_some() => Err(Error::new(sqlstate::SYNTAX_ERROR, "no inline code specified")),
            None => Err(self.error()),
        }
    }
}
