//! Users' routines and operators that have the name and the parameters of a member of an extension.
//!
//! One schema cannot have both, but releases up to 0.5.0 allowed it. Such a *duplicate* stays in the catalog until it is
//! renamed or dropped. No new call finds it, and a stored call runs it only with rights that its owner has anyway.
//! The same holds for a stored call of a routine that takes a member's arguments through its defaults or VARIADIC.

use catalog::{
    AuxiliaryDescriptor, AuxiliaryKind, CatalogView, Mode, Polymorphic, RoutineDescriptor, RoutineType,
};
use datum::error::sqlstate;
use datum::extensions::{self, Extension};
use datum::{Error, Result};
use sql_eval::function::{self, ArgType};

use super::Binder;
use super::extension::{EXTENSION_FUNCTIONS, RESET_STATEMENTS};
use super::routine_overloads::{Overload, element_of};

/// The extension that has a function or an aggregate with the name and the inputs of this routine.
pub fn extension_with_routine(routine: &RoutineDescriptor) -> Option<&'static Extension> {
    with_function(&routine.name, routine.inputs().map(|param| param.ty).collect::<Vec<_>>().as_slice())
}

/// The extension that has an operator or a dictionary like this one.
pub fn extension_with_auxiliary(object: &AuxiliaryDescriptor) -> Option<&'static Extension> {
    match object.kind() {
        AuxiliaryKind::Operator => {
            let mut same = function::operators(&object.name)
                .iter()
                .filter(|operator| takes(operator.function.args, object.types()));
            same.find_map(|operator| extensions::of_member(operator.oid))
        }
        AuxiliaryKind::Dictionary if object.name == "unaccent" => extensions::named("unaccent"),
        _ => None,
    }
}

/// Checks that a call cannot lend the rights of the current user to the owner of a duplicate. The author of a stored
/// call may have meant the member. `is_doubtful`: see [`sql_eval::routine::Mark::Doubtful`].
///
/// # Errors
/// 42723.
pub fn check_duplicate_call(
    routine: &RoutineDescriptor,
    is_doubtful: bool,
    catalog: &dyn CatalogView,
) -> Result<()> {
    let hidden = match is_doubtful {
        true => hidden_extensions(routine).find(|extension| is_beside(routine, extension, catalog)),
        false => None,
    };
    let Some(extension) = hidden.or_else(|| duplicated_extension(routine, catalog)) else { return Ok(()) };
    let Some(rights) = catalog.rights() else { return Ok(()) };
    if rights.owner_has_role(routine.id, rights.user.role.id) {
        return Ok(());
    }
    let message = format!(
        "function {} of role \"{}\" duplicates a function of extension \"{}\"",
        routine.signature(),
        routine.owner,
        extension.name
    );
    Err(Error::new(sqlstate::DUPLICATE_FUNCTION, message)
        .hint("Drop it, or rename it if you trust its owner: stored calls follow the new name."))
}

/// The extension whose member a routine duplicates.
pub(super) fn duplicated_extension(
    routine: &RoutineDescriptor,
    catalog: &dyn CatalogView,
) -> Option<&'static Extension> {
    // Most names fail here, before the inputs are collected.
    members_named(&routine.name).next()?;
    extension_with_routine(routine).filter(|extension| is_beside(routine, extension, catalog))
}

fn is_beside(routine: &RoutineDescriptor, extension: &Extension, catalog: &dyn CatalogView) -> bool {
    catalog.extension(extension.name).is_some_and(|it| it.schema == routine.schema)
}

/// The extensions with a member whose arguments the routine takes too, with its defaults or as VARIADIC ones.
fn hidden_extensions(routine: &RoutineDescriptor) -> impl Iterator<Item = &'static Extension> {
    let fits = move |params: &[ArgType]| {
        let inputs: Vec<_> = routine.inputs().collect();
        let variadic = inputs.last().filter(|last| last.mode == Mode::Variadic);
        let type_at = |at: usize| match variadic {
            Some(last) if at + 1 >= inputs.len() => element_of(last.ty),
            _ => inputs.get(at).map(|param| param.ty),
        };
        let types: Option<Vec<RoutineType>> = (0..params.len()).map(type_at).collect();
        inputs.iter().skip(params.len()).all(|param| param.default.is_some())
            && types.is_some_and(|types| takes(params, &types))
    };
    members_named(&routine.name).filter(move |(_, params)| fits(params)).map(|(extension, _)| extension)
}

impl Binder<'_> {
    /// Whether version 0.5.0 may have chosen this routine for a call of a member. `has_id`: the text names it by its id,
    /// and then no longer tells which arguments its author has written.
    pub(super) fn is_doubtful(&self, overload: &Overload, has_id: bool) -> bool {
        // A marked call differs from that in a query, so an index on it would serve none.
        let is_there = |extension: &'static Extension| is_beside(&overload.routine, extension, self.catalog);
        match has_id {
            true => hidden_extensions(&overload.routine).any(is_there),
            false => {
                self.own_definition().is_some()
                    && with_function(&overload.routine.name, &overload.declared).is_some_and(is_there)
            }
        }
    }

    /// Whether a member in the routine's schema takes the same arguments, which the routine may owe to its defaults or
    /// to VARIADIC. A stored definition keeps the routine that it was created with.
    pub(super) fn yields_to_member(&self, overload: &Overload) -> bool {
        let routine = &overload.routine;
        let found = with_function(&routine.name, &overload.declared)
            .and_then(|extension| self.catalog.extension(extension.name))
            .filter(|found| found.schema == routine.schema);
        found.is_some_and(|found| {
            self.own_definition().is_none()
                || (self.finds_extension(found.id) && extension_with_routine(routine).is_none())
        })
    }
}

fn with_function(name: &str, types: &[RoutineType]) -> Option<&'static Extension> {
    members_named(name).find(|(_, params)| takes(params, types)).map(|(extension, _)| extension)
}

/// The functions and aggregates of all extensions that have this name, with their parameters.
fn members_named(name: &str) -> impl Iterator<Item = (&'static Extension, &'static [ArgType])> {
    let scalars = function::functions(name).iter().map(|it| (it.oid, it.args));
    let sets = function::set_functions(name).iter().map(|it| (it.oid, it.args));
    let aggregates = function::aggregates(name).iter().map(|it| (it.oid, it.args));
    let registered = scalars.chain(sets).chain(aggregates);
    let reset = (name == RESET_STATEMENTS).then(|| extensions::named("pg_stat_statements")).flatten();
    registered
        .filter_map(|(oid, params)| Some((extensions::of_member(oid)?, params)))
        .chain(reset.map(|extension| (extension, EXTENSION_FUNCTIONS[0].args)))
}

pub(super) fn takes(params: &[ArgType], types: &[RoutineType]) -> bool {
    let is_same = |(param, ty): (&ArgType, &RoutineType)| match param {
        ArgType::Exact(own) => own.oid() == ty.oid(),
        ArgType::AnyElement => ty.oid() == Polymorphic::Element as u32,
        ArgType::AnyArray => ty.oid() == Polymorphic::Array as u32,
        _ => false,
    };
    params.len() == types.len() && params.iter().zip(types).all(is_same)
}
