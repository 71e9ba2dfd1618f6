//! Finds the function or procedure that DDL names.

use std::sync::Arc;

use catalog::access::{ObjectKind, Privileges};
use catalog::{Mode, RoutineDescriptor, RoutineKind, RoutineType};
use datum::error::sqlstate;
use datum::{Error, Result};

use super::full;
use crate::bind::Binder;
use crate::bind::errors::missing_schema;
use crate::bind::from::without_position;
use crate::parse::ast::{DeclaredType, Name, QName, RoutineName, RoutineParameter, TypeName};
use crate::statement::GrantObjects;

impl Binder<'_> {
    /// The routines of a name, in the order of the search path. Temporary ones need their schema.
    pub(crate) fn routines_in_path(&self, name: &[Name]) -> Result<Vec<Arc<RoutineDescriptor>>> {
        if !self.catalog.has_routines() {
            return Ok(Vec::new());
        }
        let (schema, last) = self.split_name(name)?;
        let Some(written) = schema else {
            let path = self.search_path();
            let schemas = path.iter().filter(|schema| schema.temporary.is_none());
            return Ok(schemas.flat_map(|schema| self.catalog.routines(schema.id, last)).collect());
        };
        let Some(schema) = self.catalog.schema(written) else { return Ok(Vec::new()) };
        let found = self.catalog.routines(schema.id, last);
        let is_own = self.catalog.temporary_schema().is_some_and(|own| own.id == schema.id);
        if schema.temporary.is_some() {
            return Ok(if is_own { found } else { Vec::new() });
        }
        // The names in stored text were checked when it was written.
        if let Some(rights) = self.catalog.rights().filter(|_| self.path.is_none() && !found.is_empty()) {
            rights.require(schema.id, Privileges::USAGE).map_err(|error| error.at(written.pos as usize))?;
        }
        Ok(found)
    }

    /// The routine with this name and these parameters. Returns 42883 if there is none.
    pub(crate) fn routine(&mut self, name: &RoutineName) -> Result<Arc<RoutineDescriptor>> {
        let (text, noun) = (full(&name.name), name.kind.map_or("routine", RoutineKind::noun));
        if let [schema, _] = name.name.as_slice()
            && self.catalog.schema(schema).is_none()
        {
            return Err(missing_schema(&schema.text));
        }
        let mut found = self.routines_named(&name.name).map_err(without_position)?;
        let undefined = |message: String| Error::new(sqlstate::UNDEFINED_FUNCTION, message);
        let Some(params) = &name.params else {
            found.retain(|routine| name.kind.is_none_or(|kind| kind == routine.kind));
            let first = found.first().cloned();
            let first =
                first.ok_or_else(|| undefined(format!("could not find a {noun} named \"{text}\"")))?;
            if found.iter().any(|other| !other.has_inputs_of(&first)) {
                let message = format!("{noun} name \"{text}\" is not unique");
                return Err(Error::new(sqlstate::AMBIGUOUS_FUNCTION, message)
                    .hint(format!("Specify the argument list to select the {noun} unambiguously.")));
            }
            return Ok(first);
        };
        let types = self.input_types(params)?;
        let oids = || types.iter().map(|ty| ty.oid());
        let shown = types.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let by_inputs = found.iter().find(|routine| routine.inputs().map(|param| param.ty.oid()).eq(oids()));
        // The types of a procedure's OUT parameters may be listed too, if no mode is written.
        let by_all = found.iter().find(|routine| {
            routine.kind == RoutineKind::Procedure
                && params.iter().all(|param| param.mode.is_none())
                && routine.params.iter().map(|param| param.ty.oid()).eq(oids())
        });
        if by_inputs.zip(by_all).is_some_and(|(one, other)| one.id != other.id && one.schema == other.schema)
        {
            return Err(Error::new(
                sqlstate::AMBIGUOUS_FUNCTION,
                format!("{noun} name \"{text}\" is not unique"),
            ));
        }
        match by_inputs.or(by_all) {
            Some(routine) if name.kind.is_none_or(|kind| kind == routine.kind) => Ok(routine.clone()),
            Some(routine) if routine.aggregate.is_some() && name.kind == Some(RoutineKind::Function) => {
                Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("\"{text}\" is an aggregate function"))
                    .hint("Use DROP AGGREGATE to drop aggregate functions."))
            }
            Some(_) if name.kind == Some(RoutineKind::Aggregate) => Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("function {text}({shown}) is not an aggregate"),
            )),
            Some(_) => {
                Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("{text}({shown}) is not a {noun}")))
            }
            None => {
                let noun = name.kind.map_or("function", RoutineKind::noun);
                Err(undefined(format!("{noun} {text}({shown}) does not exist")))
            }
        }
    }

    pub(super) fn input_types(&mut self, params: &[RoutineParameter]) -> Result<Vec<RoutineType>> {
        let inputs = params.iter().filter(|param| param.mode.is_none_or(Mode::is_input));
        inputs.map(|param| self.declared_type(&param.ty, &mut Vec::new())).collect()
    }

    /// The notice of DROP IF EXISTS for the error of [`Binder::routine`], if that says that something is missing.
    pub(super) fn skipping(&self, name: &RoutineName, error: Error) -> Result<String> {
        match error.code() {
            sqlstate::UNDEFINED_FUNCTION => {
                let params =
                    name.params.iter().flatten().filter(|param| param.mode.is_none_or(Mode::is_input));
                let shown = |ty: &TypeName| full(&ty.name) + if ty.array { "[]" } else { "" };
                let types: Vec<String> = params.map(|param| shown(&param.ty.name)).collect();
                let noun = name.kind.map_or("routine", RoutineKind::noun);
                Ok(format!("{noun} {}({}) does not exist, skipping", full(&name.name), types.join(",")))
            }
            sqlstate::UNDEFINED_OBJECT | sqlstate::INVALID_SCHEMA_NAME => {
                Ok(format!("{}, skipping", error.fields().message))
            }
            _ => Err(error),
        }
    }

    /// The routines of GRANT and REVOKE. `None` if users have created none of these names.
    pub(super) fn granted_routines(
        &mut self,
        kind: Option<RoutineKind>,
        names: &[(QName, Option<Vec<TypeName>>)],
    ) -> Result<Option<GrantObjects>> {
        let mut is_users = false;
        for (name, _) in names {
            is_users |= !self.routines_named(name)?.is_empty();
        }
        if !is_users {
            return Ok(None);
        }
        let parameter = |ty: &TypeName| RoutineParameter {
            mode: None,
            name: None,
            ty: DeclaredType { name: ty.clone(), of_column: false },
            default: None,
        };
        let mut ids = Vec::with_capacity(names.len());
        for (name, types) in names {
            let params = types.as_ref().map(|types| types.iter().map(parameter).collect());
            let name = RoutineName { kind: None, name: name.clone(), params };
            let found = self.routine(&name)?;
            // ON FUNCTION takes aggregates too.
            let is_procedure = found.kind == RoutineKind::Procedure;
            let fits = kind.is_none_or(|kind| (kind == RoutineKind::Procedure) == is_procedure);
            ids.push(if fits { found.id } else { self.routine(&RoutineName { kind, ..name })?.id });
        }
        Ok(Some(GrantObjects::Named(ObjectKind::Function, ids)))
    }
}

/// The routine that a text such as `s.f(integer)` or `f` names, if a user has created it.
///
/// # Errors
/// 42725 if a name without parameters has overloads.
pub fn routine_of_text(
    text: &str,
    catalog: &dyn catalog::CatalogView,
) -> Result<Option<Arc<RoutineDescriptor>>> {
    use crate::parse::{keywords::K, lexer::Tok, parser::Parser};
    let Ok(mut parser) = Parser::new(text) else { return Ok(None) };
    let name = parser.routine_name(K::ROUTINE).ok().filter(|_| parser.peek().tok == Tok::End);
    let settings = datum::settings::default_settings();
    let context = crate::BindContext { params: &[], settings, session: &sql_eval::expr::NoSession, user: "" };
    match name.map(|name| Binder::new(catalog, &context, text.into()).routine(&name)) {
        Some(Err(error)) if error.code() == sqlstate::AMBIGUOUS_FUNCTION => {
            Err(Error::new(error.code(), format!("more than one function named \"{text}\"")))
        }
        Some(Err(error)) if error.code() == sqlstate::INSUFFICIENT_PRIVILEGE => {
            Err(crate::bind::from::without_position(error))
        }
        found => Ok(found.and_then(Result::ok)),
    }
}
