//! OPEN, FETCH and MOVE.

use datum::error::sqlstate;
use datum::{Error, Result, Type};
use sql::parse::ast::Pos;
use sql::statement::FetchDirection;

use super::compiler::{Compiler, syntax};
use super::program::*;

impl Compiler<'_> {
    /// The name of a cursor variable.
    pub fn cursor(&mut self) -> Result<VariableId> {
        let pos = self.p.pos();
        let Some(target) = self.try_target()? else { return Err(self.unknown_variable()) };
        let variable = &self.variables[target.variable];
        let message = if target.field.is_some() || variable.ty.ty.is_row() || self.p.is_punct(b'[') {
            "cursor variable must be a simple variable".to_owned()
        } else if variable.ty.ty != Type::RefCursor {
            format!("variable \"{}\" must be of type cursor or refcursor", variable.name)
        } else {
            return Ok(target.variable);
        };
        Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos as usize))
    }

    /// SCROLL or NO SCROLL, if it follows.
    pub fn scroll(&mut self) -> Option<bool> {
        if self.is("no") && self.is_at(1, "scroll") {
            self.p.i += 2;
            return Some(false);
        }
        self.eat("scroll").then_some(true)
    }

    /// What follows OPEN.
    pub fn open(&mut self) -> Result<Action> {
        let cursor = self.cursor()?;
        if self.variables[cursor].cursor.is_some() {
            return Ok(Action::OpenBound { cursor, args: self.cursor_arguments(cursor)? });
        }
        let scroll = self.scroll();
        if !self.eat("for") {
            return Err(self.near("syntax error, expected \"FOR\""));
        }
        let mut query = self.static_or_dynamic(";")?;
        if let super::Query::Static(sql) = &mut query {
            sql.parsed.is_cursor = true;
        }
        Ok(Action::Open { cursor, scroll, query })
    }

    /// The arguments of a bound cursor, by position or by name.
    pub fn cursor_arguments(&mut self, cursor: VariableId) -> Result<Vec<(VariableId, Sql)>> {
        let variable = &self.variables[cursor];
        let name = variable.name.clone();
        let params = variable.cursor.as_ref().map(|cursor| cursor.args.clone()).unwrap_or_default();
        match (params.is_empty(), self.p.is_punct(b'(')) {
            (true, false) => return Ok(Vec::new()),
            (true, true) => return Err(syntax(format!("cursor \"{name}\" has no arguments"), self.p.pos())),
            (false, false) => return Err(syntax(format!("cursor \"{name}\" has arguments"), self.p.pos())),
            (false, true) => self.p.next(),
        };
        let mut args: Vec<(VariableId, Sql)> = Vec::new();
        for (at, by_position) in params.iter().enumerate() {
            let pos = self.p.pos();
            let param = match self.argument_name()? {
                None => *by_position,
                Some(wanted) => {
                    *params.iter().find(|id| self.variables[**id].name == wanted).ok_or_else(|| {
                        syntax(format!("cursor \"{name}\" has no argument named \"{wanted}\""), pos)
                    })?
                }
            };
            if args.iter().any(|(given, _)| *given == param) {
                let param = &self.variables[param].name;
                let message =
                    format!("value for parameter \"{param}\" of cursor \"{name}\" specified more than once");
                return Err(syntax(message, pos));
            }
            args.push((param, self.expression(&[")", ","])?));
            let pos = self.p.pos();
            let is_closed = self.p.is_punct(b')');
            if is_closed != (at + 1 == params.len()) {
                let what = if is_closed { "not enough" } else { "too many" };
                return Err(syntax(format!("{what} arguments for cursor \"{name}\""), pos));
            }
            self.p.next();
        }
        Ok(args)
    }

    /// What follows FETCH or MOVE.
    pub fn fetch(&mut self, only_move: bool, pos: Pos) -> Result<Action> {
        let direction = self.direction()?;
        let cursor = self.cursor()?;
        if only_move {
            return Ok(Action::Fetch { cursor, direction, into: None });
        }
        self.expect("into")?;
        let into = Some(self.targets()?);
        if let Direction::Forward(_)
        | Direction::Backward(_)
        | Direction::Fixed(FetchDirection::Forward(None) | FetchDirection::Backward(None)) = direction
        {
            let message = "FETCH statement cannot return multiple rows";
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(pos as usize));
        }
        Ok(Action::Fetch { cursor, direction, into })
    }

    /// The direction, with FROM or IN.
    fn direction(&mut self) -> Result<Direction> {
        use FetchDirection::{Absolute, Backward, Forward};
        const ENDS: &[&str] = &["from", "in"];
        let start = self.p.i;
        let is_cursor = self.try_target()?.is_some() && (self.is("into") || self.p.is_punct(b';'));
        self.p.i = start;
        if is_cursor || self.eat("from") || self.eat("in") {
            return Ok(Direction::Fixed(Forward(Some(1))));
        }
        let fixed = [
            ("next", Forward(Some(1))),
            ("prior", Backward(Some(1))),
            ("first", Absolute(1)),
            ("last", Absolute(-1)),
            ("all", Forward(None)),
        ];
        let direction = if let Some(fixed) = self.choice(&fixed) {
            Direction::Fixed(fixed)
        } else if self.eat("absolute") {
            Direction::Absolute(self.expression(ENDS)?)
        } else if self.eat("relative") {
            Direction::Relative(self.expression(ENDS)?)
        } else {
            let back = self.choice(&[("forward", false), ("backward", true)]) == Some(true);
            let fixed = |count| Direction::Fixed(if back { Backward(count) } else { Forward(count) });
            if self.is_any(ENDS) {
                fixed(Some(1))
            } else if self.eat("all") {
                fixed(None)
            } else if back {
                Direction::Backward(self.expression(ENDS)?)
            } else {
                Direction::Forward(self.expression(ENDS)?)
            }
        };
        if self.eat("from") || self.eat("in") { Ok(direction) } else { Err(self.near("expected FROM or IN")) }
    }
}
