//! The name of a type, called like a function: `inet(host(address))` is a cast, if no function of that name fits.

use datum::error::sqlstate;
use datum::{ColumnType, Result, Type, cast};
use sql_eval::Expr;

use super::Binder;
use super::coerce::Coercion;
use super::definition::Definition;
use crate::parse::ast::{FunctionCall, NO_POS, Pos, TypeName};

impl Binder<'_> {
    /// `None` if the call names no type, or no cast leads there from its only argument.
    pub(super) fn cast_by_call(&mut self, call: &FunctionCall, args: &[(Expr, Pos)]) -> Result<Option<Expr>> {
        let ([(arg, pos)], Some(last)) = (args, call.name.last()) else { return Ok(None) };
        let from = arg.ty();
        let is_built_in = call.name.len() == 1 || call.name[0].text == "pg_catalog";
        // Such a cast mostly is a function of this name in PostgreSQL.
        let direct = Type::from_name(&last.text).filter(|to| {
            let converts = cast::find(from, *to).is_some_and(|it| !it.through_text || to.category() == 'S');
            is_built_in && (from == Type::Unknown || from == *to || converts)
        });
        if let Some(to) = direct {
            return self.try_coerce(arg.clone(), *pos, to.into(), Coercion::Explicit);
        }
        let Some(to) = self.called_type(call)?.filter(|to| needs_no_function(from, to.ty)) else {
            return Ok(None);
        };
        let found = self.try_coerce(arg.clone(), *pos, to, Coercion::Explicit)?;
        Ok(found.map(|found| self.with_semantics(found)))
    }

    fn called_type(&mut self, call: &FunctionCall) -> Result<Option<ColumnType>> {
        // No older definition has such a call, so a later type must not take the place of a routine there.
        if !call.is_plain() || self.own_definition().is_some_and(Definition::prefers_trusted) {
            return Ok(None);
        }
        let pos = call.name.first().map_or(NO_POS, |first| first.pos);
        let (name, modifiers) = (call.name.clone(), Vec::new());
        let ty = TypeName {
            name,
            modifiers,
            interval_fields: -1,
            array: false,
            setof: false,
            collation: None,
            pos,
        };
        match self.resolve_type(&ty) {
            Ok(found) => Ok(Some(found).filter(|ty| !ty.ty.is_row() || ty.domain().is_some())),
            Err(error)
                if matches!(
                    error.code(),
                    sqlstate::UNDEFINED_OBJECT | sqlstate::INVALID_TABLE_DEFINITION
                ) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

/// Whether a cast keeps the value as it is, or reads its text. A row is no text here, because `t.name` also means `name(t)`.
fn needs_no_function(from: Type, to: Type) -> bool {
    let is_text = |ty: Type| matches!(ty, Type::Text | Type::Varchar);
    let is_relabelled = is_text(from) && to.category() == 'S';
    from == Type::Unknown
        || from == to
        || cast::find(from, to).is_some_and(|it| (it.through_text || is_relabelled) && !from.is_row())
}
