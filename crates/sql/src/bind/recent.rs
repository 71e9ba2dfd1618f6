//! Calls of functions that are newer than version 0.3.0 ([`sql_eval::recent`]).
//!
//! Many applications for PostgreSQL 15 define a `uuidv7` or an `any_value` of their own. A call that fits such a
//! routine keeps its meaning, if the caller can trust its owner. Any other call gets the built-in function.

use datum::Result;
use datum::error::sqlstate;
use sql_eval::sql_json::Form;
use sql_eval::{Expr, function, recent};

use super::Binder;
use crate::parse::ast::{FunctionCall, JsonSyntax, Name, Pos};

impl Binder<'_> {
    /// A call as written.
    pub(crate) fn call(&mut self, call: &FunctionCall, pos: Pos) -> Result<Expr> {
        let bound = self.preferring(&call.name, pos, |binder| binder.any_call(call, pos))?;
        self.note_call(call);
        Ok(bound)
    }

    fn any_call(&mut self, call: &FunctionCall, pos: Pos) -> Result<Expr> {
        if let Some(syntax) = &call.json {
            return self.json_call(call, syntax, pos);
        }
        if let Some(form) = call.plain_json_form() {
            // `json(x)` has always been a cast.
            let bound = self.call_of_other(call, form == Form::Parse, pos)?;
            return bound.map_or_else(|| self.json_call(call, &JsonSyntax::of(form), pos), Ok);
        }
        if matches!(call.name.as_slice(), [name] if name.text == "merge_action")
            && call.args.is_empty()
            && call.is_plain()
        {
            return self.call_of_other(call, false, pos)?.map_or_else(|| self.merge_action(pos), Ok);
        }
        let name = match call.name.as_slice() {
            [name] if recent::overloads(name).any(recent::yields_to_routines) => name,
            _ => return self.named_call(call, pos),
        };
        let has_routines = !self.routines_named(&call.name)?.is_empty();
        if !has_routines && recent::overloads(name).all(recent::yields_to_routines) {
            self.note_recent_call(name.pos);
        }
        match self.named_call(call, pos) {
            Err(error) if has_routines && is_undefined_at(&error, pos) => {
                let name = vec![Name { text: "pg_catalog".into(), pos }, name.clone()];
                let built_in = self.named_call(&FunctionCall { name, ..call.clone() }, pos);
                built_in.map_err(|other| if is_undefined_at(&other, pos) { error } else { other })
            }
            bound => bound,
        }
    }

    /// A call that looks like newer syntax, if a user's routine takes it. `is_older`: or an older built-in function.
    fn call_of_other(&mut self, call: &FunctionCall, is_older: bool, pos: Pos) -> Result<Option<Expr>> {
        if !is_older && !self.has_preceding_routines(call)? {
            return Ok(None);
        }
        match self.named_call(call, pos) {
            Err(error) if is_undefined_at(&error, pos) => Ok(None),
            bound => bound.map(Some),
        }
    }

    /// Whether a user's routine has the name of a call, and only recent built-in functions have it too.
    pub(super) fn prefers_routines(&self, call: &FunctionCall) -> Result<bool> {
        let [name] = call.name.as_slice() else { return Ok(false) };
        let is_recent = recent::overloads(name).all(recent::yields_to_routines)
            && function::window_functions(name).is_empty();
        Ok(is_recent && self.has_preceding_routines(call)?)
    }

    /// Whether users' routines have the name of a call, and may come before a recent built-in function. Their owners
    /// must not gain rights by that. The owner of the database can set the search path anyway.
    pub(super) fn has_preceding_routines(&self, call: &FunctionCall) -> Result<bool> {
        let routines = self.routines_named(&call.name)?;
        let Some(rights) = self.catalog.rights().filter(|_| self.own_definition().is_none()) else {
            return Ok(!routines.is_empty());
        };
        let is_trusted = |routine: &catalog::RoutineDescriptor| {
            let mut roles =
                rights.object(routine.database).map(|it| it.owner).into_iter().chain([rights.user.role.id]);
            roles.any(|role| rights.owner_has_role(routine.id, role))
        };
        Ok(!routines.is_empty() && routines.iter().all(|routine| is_trusted(routine)))
    }

    /// Whether a value is the result of a recent aggregate, such as `max(bytea)`.
    pub(super) fn is_recent_aggregate(&self, value: &Expr) -> bool {
        let Expr::Column(id, _) = value else { return false };
        let mut calls = self.levels.iter().flat_map(|level| &level.aggs.calls);
        calls.any(|call| call.0 == *id && recent::yields_to_routines(call.1.function.oid))
    }
}

/// Whether an error says that the function at this position does not exist, and not one in its arguments.
fn is_undefined_at(error: &datum::Error, pos: Pos) -> bool {
    error.code() == sqlstate::UNDEFINED_FUNCTION && error.fields().position == Some(pos as usize)
}
