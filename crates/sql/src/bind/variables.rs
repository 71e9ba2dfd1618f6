//! [`Variables`]: the names of a routine's parameters and variables in its statements.
//!
//! A variable becomes a parameter of the statement, so one plan serves all of its values. Views, policies and the
//! expressions that tables store never see variables.

use std::borrow::Cow;

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::Expr;

use super::Binder;
use super::coerce::{Coercion, can_coerce};
use crate::parse::ast::{self, ExprKind, Indirection, Name, Pos};

/// Which one is meant if a name matches both a variable and a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VariableConflict {
    /// Neither: the name is ambiguous (42702).
    #[default]
    Error,
    /// The variable.
    UseVariable,
    /// The column.
    UseColumn,
}

/// The variables that a statement can read.
pub trait Variables {
    /// The value of `a`, `a.b` or `a.b.c`, as an expression over [`Expr::Param`]. `$1` comes as the name `$1`.
    ///
    /// # Errors
    /// If the name begins with a record that has no such field. The binder reports it unless a column has the name.
    fn lookup(&self, name: &[&str]) -> Result<Option<Expr>>;

    /// The rule for names that also match a column.
    fn conflict(&self) -> VariableConflict;

    /// The declared type of a parameter that [`Variables::lookup`] has returned. It can be a domain.
    fn declared(&self, _param: u32) -> Option<ColumnType> {
        None
    }
}

impl<'a> Binder<'a> {
    fn visible_variables(&self) -> Option<&'a dyn Variables> {
        self.routine.variables.filter(|_| !self.levels.iter().any(|level| level.opaque))
    }

    /// The variable of this name, in a place where no column can be meant.
    pub(crate) fn variable_named(&self, name: &[Name]) -> Result<Option<Expr>> {
        let parts: Vec<&str> = name.iter().map(|part| part.text.as_str()).collect();
        self.visible_variables().map_or(Ok(None), |variables| variables.lookup(&parts))
    }

    /// The variable that a column reference or `name.*` means. `None` if it means a column or a table, or nothing.
    pub(crate) fn variable(&mut self, name: &[Name], is_star: bool, pos: Pos) -> Result<Option<Expr>> {
        let Some(variables) = self.visible_variables() else { return Ok(None) };
        let parts: Vec<&str> = name.iter().map(|part| part.text.as_str()).collect();
        let found = match variables.lookup(&parts) {
            Ok(Some(value)) if is_star && !is_row(self, &value) => return Ok(None),
            Ok(Some(value)) => Ok(value),
            Ok(None) => return Ok(None),
            Err(error) => Err(error),
        };
        if variables.conflict() == VariableConflict::UseVariable && found.is_ok() {
            return found.map(Some);
        }
        let seen = self.seen.len();
        let column = match is_star {
            true => self.resolve_star(name, pos).map(drop),
            false => self.resolve(name, pos).map(drop),
        };
        self.seen.truncate(seen);
        match column {
            Ok(()) if found.is_ok() && variables.conflict() == VariableConflict::Error => {
                let shown = parts.join(".") + if is_star { ".*" } else { "" };
                Err(Error::new(
                    sqlstate::AMBIGUOUS_COLUMN,
                    format!("column reference \"{shown}\" is ambiguous"),
                )
                .detail("It could refer to either a PL/pgSQL variable or a table column.")
                .at(pos as usize))
            }
            Ok(()) => Ok(None),
            Err(error) if error.code() == sqlstate::AMBIGUOUS_COLUMN => Err(error),
            Err(_) => found.map(Some),
        }
    }

    /// The value of an expression that is only the name of a variable.
    pub(crate) fn variable_value(&mut self, e: &ast::Expr) -> Result<Option<Expr>> {
        match &e.kind {
            ExprKind::Column(name) => self.variable(name, false, e.pos),
            ExprKind::Star(name) if !name.is_empty() => self.variable(name, true, e.pos),
            ExprKind::Param(n) => match self.visible_variables() {
                Some(variables) => {
                    variables.lookup(&[&format!("${n}")]).map_err(|error| error.at(e.pos as usize))
                }
                None => Ok(None),
            },
            _ => Ok(None),
        }
    }

    /// The value of a variable after an assignment to an element or a field of it.
    pub(crate) fn variable_with_part(&mut self, part: &ast::Expr, value: &ast::Expr) -> Result<Expr> {
        let (mut base, mut path) = (part, Vec::new());
        let name = loop {
            let (inner, step) = match &base.kind {
                ExprKind::Subscript(inner, subscripts) => {
                    (inner, Indirection::Subscripts(subscripts.clone()))
                }
                ExprKind::Field(inner, field) => (inner, Indirection::Field(field.clone())),
                ExprKind::Column(name) => break name,
                _ => return Err(Error::internal("an assignment has no variable")),
            };
            base = inner;
            path.push(step);
        };
        path.reverse();
        let whole =
            self.variable_named(name)?.ok_or_else(|| Error::internal("an assignment has no variable"))?;
        let (ty, name) = (ColumnType::plain(whole.ty()), name.last().map_or("", |last| last.text.as_str()));
        let (to, _) = self.part_type(ty, name, &path, part.pos)?;
        let mut bound = self.expr(value)?;
        // Without an assignment cast, PL/pgSQL converts through text.
        if !can_coerce(bound.ty(), to.ty, Coercion::Assignment) {
            for to in [Type::Text, to.ty] {
                bound = Expr::Cast { expr: Box::new(bound), to: to.into(), explicit: false };
            }
        }
        self.assign_part(whole, ty, name, &path, bound, value.pos)
    }

    /// One reference for each field, if the expression is `name.*` or `(name).*` of a record variable.
    pub(crate) fn variable_fields(&mut self, e: &ast::Expr) -> Result<Option<Vec<ast::Expr>>> {
        if self.routine.variables.is_none() {
            return Ok(None);
        }
        let record = match &e.kind {
            ExprKind::Star(_) => e,
            ExprKind::FieldStar(inner) => &**inner,
            _ => return Ok(None),
        };
        let Some(value) = self.variable_value(record)? else { return Ok(None) };
        let Some(fields) = self.fields_of(&value) else {
            let message = "record type has not been registered";
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
        };
        self.note_field_star(e.pos, fields.iter().map(|(name, _)| name));
        let field = |name: &smol_str::SmolStr| {
            let name = Name { text: name.clone(), pos: e.pos };
            ast::Expr { kind: ExprKind::Field(Box::new(record.clone()), name), pos: e.pos }
        };
        Ok(Some(fields.iter().map(|(name, _)| field(name)).collect()))
    }

    /// A list of expressions, with the fields of record variables in place of `name.*`.
    pub(crate) fn with_variable_fields<'e>(&mut self, list: &'e [ast::Expr]) -> Result<Cow<'e, [ast::Expr]>> {
        if self.routine.variables.is_none() {
            return Ok(Cow::Borrowed(list));
        }
        let mut out = Vec::with_capacity(list.len());
        for e in list {
            match self.variable_fields(e)? {
                Some(fields) => out.extend(fields),
                None => out.push(e.clone()),
            }
        }
        Ok(Cow::Owned(out))
    }

    /// The same for the rows of VALUES.
    pub(crate) fn rows_with_variable_fields<'e>(
        &mut self,
        rows: &'e [Vec<ast::Expr>],
    ) -> Result<Cow<'e, [Vec<ast::Expr>]>> {
        if self.routine.variables.is_none() {
            return Ok(Cow::Borrowed(rows));
        }
        let rows = rows.iter().map(|row| self.with_variable_fields(row).map(Cow::into_owned));
        rows.collect::<Result<Vec<_>>>().map(Cow::Owned)
    }
}

fn is_row(binder: &Binder<'_>, value: &Expr) -> bool {
    value.ty() == Type::Record || binder.fields_of(value).is_some()
}
