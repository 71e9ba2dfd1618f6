//! Branches, loops and labels.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql::parse::ast::{Name, Pos};
use sql::parse::lexer::Tok;

use super::compiler::{Compiler, syntax};
use super::names::Meaning;
use super::program::*;

impl Compiler<'_> {
    /// `<<label>>`, if it follows.
    pub fn label(&mut self) -> Result<Option<Name>> {
        if !self.p.eat_op("<<") {
            return Ok(None);
        }
        let name = self.identifier()?;
        if self.p.eat_op(">>") { Ok(Some(name)) } else { Err(self.p.error()) }
    }

    /// The optional label after END. It must repeat the first one.
    pub fn end_label(&mut self, first: Option<&Name>) -> Result<()> {
        if matches!(self.p.peek().tok, Tok::Punct(b';') | Tok::End) {
            return Ok(());
        }
        let Name { text, pos } = self.identifier()?;
        match first {
            Some(first) if first.text == text => Ok(()),
            Some(first) => Err(syntax(
                format!("end label \"{text}\" differs from block's label \"{}\"", first.text),
                pos,
            )),
            None => Err(syntax(format!("end label \"{text}\" specified for unlabeled block"), pos)),
        }
    }

    /// What follows IF.
    pub fn if_statement(&mut self) -> Result<Action> {
        let mut branches = Vec::new();
        while branches.is_empty() || self.eat("elsif") || self.eat("elseif") {
            let condition = self.expression(&["then"])?;
            self.expect("then")?;
            branches.push((condition, self.statements()?));
        }
        let otherwise = if self.eat("else") { self.statements()? } else { Vec::new() };
        self.expect("end")?;
        self.expect("if")?;
        Ok(Action::If { branches, otherwise })
    }

    /// What follows CASE.
    pub fn case_statement(&mut self) -> Result<Action> {
        let outer = self.scope;
        let name = format!("__Case__Variable_{}__", self.variables.len());
        let mut operand = None;
        if !self.is("when") {
            let value = self.expression(&["when"])?;
            operand = Some((self.add_variable(&name, Type::Unknown.into())?, value));
        }
        let mut branches = Vec::new();
        while branches.is_empty() || self.is("when") {
            self.expect("when")?;
            let condition = match operand {
                Some(_) => self.case_condition(&name)?,
                None => self.expression(&["then"])?,
            };
            self.expect("then")?;
            branches.push((condition, self.statements()?));
        }
        let otherwise = if self.eat("else") { Some(self.statements()?) } else { None };
        self.expect("end")?;
        self.expect("case")?;
        self.scope = outer;
        Ok(Action::Case(Case { operand, branches, otherwise }))
    }

    /// LOOP, WHILE, FOR and FOREACH.
    pub fn loop_statement(&mut self, name: Option<Name>) -> Result<Action> {
        let outer = self.scope;
        let label = self.add_name(name.as_deref().unwrap_or_default(), Meaning::Loop)?;
        let over = if self.eat("while") {
            Iteration::While(self.expression(&["loop"])?)
        } else if self.eat("for") {
            self.for_iteration()?
        } else if self.eat("foreach") {
            self.array_iteration()?
        } else {
            Iteration::Forever
        };
        self.expect("loop")?;
        let body = self.statements()?;
        self.expect("end")?;
        self.expect("loop")?;
        self.end_label(name.as_ref())?;
        self.scope = outer;
        Ok(Action::Loop(Box::new(Loop { label, over, body })))
    }

    /// What stands between FOR and LOOP. What follows IN decides whether the name before it is a new variable.
    fn for_iteration(&mut self) -> Result<Iteration> {
        let (first, pos) = (self.p.i, self.p.pos());
        let path = self.path()?;
        let is_single = path.len() == 1 && self.is("in");
        if !is_single {
            self.p.i = first;
            self.targets()?;
        }
        self.expect("in")?;
        let new_name = |what: &str| match path.first() {
            Some(name) if is_single => Ok(name),
            _ => Err(syntax(format!("{what} FOR loop must have only one target variable"), pos)),
        };
        let source = self.p.i;
        if let Some(Target { variable: cursor, field: None }) = self.try_target()?
            && self.variables[cursor].ty.ty == Type::RefCursor
        {
            if self.variables[cursor].cursor.is_none() {
                return Err(syntax(
                    "cursor FOR loop must use a bound cursor variable",
                    self.p.toks[source].pos,
                ));
            }
            let args = self.cursor_arguments(cursor)?;
            let record = self.add_variable(new_name("cursor")?, Type::Record.into())?;
            return Ok(Iteration::Cursor { record, cursor, args });
        }
        self.p.i = source;
        if !self.is("execute") {
            let reverse = self.eat("reverse");
            let start = self.p.i;
            self.text_until(&["loop", ".."], Form::Expression)?;
            let is_range = self.p.peek().tok == Tok::DotDot;
            self.p.i = start;
            if is_range {
                return self.integer_iteration(new_name("integer")?, reverse);
            }
            if reverse {
                return Err(syntax("cannot specify REVERSE in query FOR loop", self.p.toks[source].pos));
            }
        }
        if is_single && self.find(&path).is_none() {
            let message =
                "loop variable of loop over rows must be a record variable or list of scalar variables";
            let code = if self.is("execute") { sqlstate::DATATYPE_MISMATCH } else { sqlstate::SYNTAX_ERROR };
            return Err(Error::new(code, message).at(pos as usize));
        }
        self.p.i = first;
        let targets = self.targets()?;
        self.p.i = source;
        Ok(Iteration::Rows { targets, query: self.static_or_dynamic("loop")? })
    }

    /// `from .. to [BY step]`
    fn integer_iteration(&mut self, name: &str, reverse: bool) -> Result<Iteration> {
        let from = self.expression(&[".."])?;
        self.p.next();
        let to = self.expression(&["loop", "by"])?;
        let step = if self.eat("by") { Some(self.expression(&["loop"])?) } else { None };
        let variable = self.add_variable(name, Type::Int4.into())?;
        Ok(Iteration::Integers { variable, from, to, step, reverse })
    }

    /// `targets [SLICE n] IN ARRAY expression`
    fn array_iteration(&mut self) -> Result<Iteration> {
        let (start, pos) = (self.p.i, self.p.pos());
        if self.try_target()?.is_none() {
            return Err(syntax(
                "loop variable of FOREACH must be a known variable or list of variables",
                pos,
            ));
        }
        self.p.i = start;
        let targets = self.targets()?;
        let mut slice = 0;
        if self.eat("slice") {
            slice = self.p.text(self.p.peek()).parse().map_err(|_| self.p.error())?;
            self.p.next();
        }
        self.expect("in")?;
        self.expect("array")?;
        Ok(Iteration::Array { targets, slice, array: self.expression(&["loop"])? })
    }

    /// What follows EXIT or CONTINUE.
    pub fn exit(&mut self, is_continue: bool, pos: Pos) -> Result<Action> {
        let name = if self.is("when") || self.p.is_punct(b';') { None } else { Some(self.identifier()?) };
        let label = match (self.names.label(self.scope, name.as_deref()), &name) {
            (Some((_, Meaning::Block)), Some(Name { text, pos })) if is_continue => {
                return Err(syntax(format!("block label \"{text}\" cannot be used in CONTINUE"), *pos));
            }
            (Some((label, _)), _) => label,
            (None, Some(Name { text, pos })) => {
                let message = format!(
                    "there is no label \"{text}\" attached to any block or loop enclosing this statement"
                );
                return Err(syntax(message, *pos));
            }
            (None, None) if is_continue => return Err(syntax("CONTINUE cannot be used outside a loop", pos)),
            (None, None) => {
                return Err(syntax("EXIT cannot be used outside a loop, unless it has a label", pos));
            }
        };
        let when = if self.eat("when") { Some(self.expression(&[";"])?) } else { None };
        Ok(Action::Exit { label, is_continue, when })
    }
}
