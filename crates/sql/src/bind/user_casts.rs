//! The casts that users have created. Each becomes a call of its function, or two casts through text.
//!
//! Checks, defaults and indexes store that result, and are bound without users' casts. So a new cast cannot change them.
//! Where a cast cannot be applied, a statement is refused. A stored definition is not: it may be older than the cast.

use std::sync::Arc;

use catalog::{Auxiliary, AuxiliaryDescriptor, AuxiliaryKind, CatalogView, DescriptorId};
use datum::builtin::Builtin;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::{Expr, function};

use super::Binder;
use super::coerce::{Candidate, Choice, Coercion, choose_with, common};
use crate::BindContext;

use crate::parse::ast::NO_POS;

impl Binder<'_> {
    /// The user's cast between two types, if it applies here.
    pub(crate) fn user_cast(&self, from: Type, to: Type, how: Coercion) -> Option<Arc<AuxiliaryDescriptor>> {
        if self.stored_text || from == to {
            return None;
        }
        self.catalog.auxiliaries(AuxiliaryKind::Cast, None).into_iter().find(|object| {
            match &object.definition {
                Auxiliary::Cast(cast) => {
                    cast.context >= how.context()
                        && cast.types.map(|ty| ty.oid()) == [from.oid(), to.oid()]
                        && self.finds_cast(object, from, to, how)
                }
                _ => false,
            }
        })
    }

    /// Chooses an overload. The implicit casts of users count only if none fits without them, so that a new cast does
    /// not make the query of a view ambiguous.
    pub(crate) fn choose(&self, candidates: &[Candidate<'_>], types: &[Type], operator: bool) -> Choice {
        self.choose_with_casts(candidates, types, operator, &|_, _| false)
    }

    /// The same where some parameters are domains: see [`choose_with`].
    pub(super) fn choose_with_casts(
        &self,
        candidates: &[Candidate<'_>],
        types: &[Type],
        operator: bool,
        is_domain: &dyn Fn(usize, usize) -> bool,
    ) -> Choice {
        let has_cast = |from, to| self.user_cast(from, to, Coercion::Implicit).is_some();
        match choose_with(candidates, types, operator, &|_, _| false, is_domain) {
            Choice::None => choose_with(candidates, types, operator, &has_cast, is_domain),
            found => found,
        }
    }

    /// The common type of two branches. As in PostgreSQL, a user's cast joins only types of one category.
    pub(crate) fn common_of(&self, a: Type, b: Type) -> Option<Type> {
        let target = |from: Type, to: Type| self.user_cast(from, to, Coercion::Implicit).map(|_| to);
        common(&[a, b])
            .or_else(|| target(b, a).or_else(|| target(a, b)).filter(|_| a.category() == b.category()))
    }

    /// Returns 0A000 for a cast of an array if a user's cast would have to convert its elements.
    pub(super) fn refuse_element_cast(&self, from: Type, to: Type, how: Coercion) -> Result<()> {
        match (from, to) {
            (Type::Array(source), Type::Array(target))
                if self.own_definition().is_none() && self.user_cast(*source, *target, how).is_some() =>
            {
                Err(Error::unsupported(format!("a user's cast for the elements of {from}"))
                    .hint("Cast each element: ARRAY(SELECT CAST(x AS type) FROM unnest(array) x)."))
            }
            _ => Ok(()),
        }
    }

    /// Returns 0A000 if this built-in function makes JSON of a value for which PostgreSQL would call a user's cast.
    pub(super) fn refuse_json_cast(&self, function: &str, args: &[Expr]) -> Result<()> {
        let makes_json = function.ends_with("to_json")
            || function == "to_jsonb"
            || function.starts_with("json") && (function.contains("_build_") || function.contains("_agg"));
        if !makes_json
            || self.own_definition().is_some()
            || self.catalog.auxiliaries(AuxiliaryKind::Cast, None).is_empty()
        {
            return Ok(());
        }
        let mut types = Vec::new();
        let mut values: Vec<&Expr> = args.iter().collect();
        while let Some(value) = values.pop() {
            match value {
                Expr::Row(fields, _) => values.extend(fields),
                other => match self.fields_of(other) {
                    Some(fields) => types.extend(fields.iter().map(|(_, ty)| *ty)),
                    None => types.push(other.ty()),
                },
            }
        }
        let has_cast = |ty: Type| {
            self.user_cast(ty, Type::Json, Coercion::Explicit).is_some_and(|it| it.function().is_some())
        };
        while let Some(ty) = types.pop() {
            match ty.innermost() {
                Type::Composite(row) => types.extend(row.fields().iter().map(|field| field.ty.ty)),
                own @ (Type::Enum(_) | Type::Range(_)) if has_cast(own) => {
                    return Err(Error::unsupported(format!(
                        "a user's cast from {own} to json in {function}"
                    ))
                    .hint("Cast the value to json first."));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Applies a result of [`Binder::user_cast`].
    pub(super) fn apply_user_cast(
        &mut self,
        cast: &AuxiliaryDescriptor,
        value: Expr,
        to: ColumnType,
        how: Coercion,
    ) -> Result<Expr> {
        self.depend_on_type(cast.id);
        self.note_unnamed(cast.id);
        let explicit = how == Coercion::Explicit;
        let converted = match cast.function() {
            Some(oid) => {
                let of_user =
                    self.catalog.routine_by_id(DescriptorId(oid)).map(|routine| routine.inputs().count());
                let count = of_user.or_else(|| Some(function::function_by_oid(oid)?.args.len())).unwrap_or(1);
                let args =
                    [value, Expr::Const(Datum::Int4(to.typmod.max(-1)), Type::Int4), Expr::bool(explicit)];
                self.call_by_oid(oid, args.into_iter().take(count).map(|arg| (arg, NO_POS)).collect())?
            }
            None => built_in_cast(output_text(value), Type::Text),
        };
        Ok(self.with_typmod(built_in_cast(converted, to.ty), to, explicit, how))
    }
}

/// The conversion of a value by a user's assignment cast, if there is one.
///
/// # Errors
/// Those of binding the call of its function.
pub fn bind_user_cast(
    value: &Datum,
    from: Type,
    to: Type,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Option<Expr>> {
    if catalog.auxiliaries(AuxiliaryKind::Cast, None).is_empty() {
        return Ok(None);
    }
    let mut binder = Binder::new(catalog, context, Arc::from(""));
    let Some(cast) = binder.user_cast(from, to, Coercion::Assignment) else { return Ok(None) };
    binder.apply_user_cast(&cast, Expr::Const(value.clone(), from), to.into(), Coercion::Assignment).map(Some)
}

fn built_in_cast(value: Expr, to: Type) -> Expr {
    if value.ty() == to { value } else { Expr::Cast { expr: Box::new(value), to: to.into(), explicit: true } }
}

/// Calls the output function of the few types whose cast to text gives another result.
fn output_text(value: Expr) -> Expr {
    let ty = value.ty();
    match (ty, function::functions(ty.facts().functions[1])) {
        (Type::Bool | Type::Bpchar | Type::Builtin(Builtin::Inet), [output]) => {
            Expr::call(output, vec![value])
        }
        _ => value,
    }
}
