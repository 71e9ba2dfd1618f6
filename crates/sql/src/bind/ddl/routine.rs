//! CREATE, ALTER, DROP and COMMENT ON of functions and procedures.

use std::sync::Arc;

use catalog::{DescriptorId, Language, Mode, Parameter, RoutineDescriptor, RoutineKind, RoutineType};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use super::routine_options::{apply_options, language_named};
use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::bind::from::without_position;
use crate::bind::scope::Clause;
use crate::parse::ast::{self, DeclaredType, RoutineOption, RoutineStatement};
use crate::statement::{CommentObject, CreateRoutine, Drop, DropObject, Statement};

const PARAMETERS_MAX: usize = 100;

/// The error 42P13.
pub(crate) fn invalid_definition(message: impl Into<String>) -> Error {
    Error::new("42P13", message)
}

impl Binder<'_> {
    pub(crate) fn routine_statement(&mut self, statement: &RoutineStatement) -> Result<Statement> {
        Ok(match statement {
            RoutineStatement::Create(create) => {
                Statement::CreateRoutine(Box::new(self.create_routine(create)?))
            }
            RoutineStatement::CreateAggregate(create) => {
                Statement::CreateRoutine(Box::new(self.create_aggregate(create)?))
            }
            RoutineStatement::Alter(name, options) => {
                let mut routine = match self.routine(name) {
                    Err(error) if error.code() == sqlstate::UNDEFINED_FUNCTION => {
                        return self.alter_member(name, options)?.ok_or(error);
                    }
                    found => (*found?).clone(),
                };
                if routine.aggregate.is_some() {
                    let message = format!("\"{}\" is an aggregate function", routine.name);
                    return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, message));
                }
                apply_options(&mut routine, options, self.ctx.session)?;
                Statement::AlterRoutine(Box::new(routine))
            }
            RoutineStatement::Move(name, action) => {
                let routine = self.routine(name)?;
                let change =
                    self.name_change(action)?.ok_or_else(|| Error::internal("not a change of a name"))?;
                Statement::AlterRoutineName { routine, change }
            }
            RoutineStatement::Drop { names, if_exists, cascade } => {
                let mut drop = Drop {
                    objects: Vec::new(),
                    if_exists: *if_exists,
                    skipped: Vec::new(),
                    cascade: *cascade,
                    concurrently: false,
                };
                for name in names {
                    match self.routine(name) {
                        Ok(routine) => drop.objects.push(DropObject::Routine(routine)),
                        Err(error) if *if_exists => drop.skipped.push(self.skipping(name, error)?),
                        Err(error) => return Err(error),
                    }
                }
                Statement::Drop(Box::new(drop))
            }
            RoutineStatement::Comment(name, text) => {
                Statement::Comment { object: CommentObject::Routine(self.routine(name)?), text: text.clone() }
            }
            RoutineStatement::Call(call, pos) => Statement::Call(Box::new(self.procedure_call(call, *pos)?)),
            RoutineStatement::Do { language, body } => {
                let language = language_named(language.as_deref().unwrap_or("plpgsql"))?;
                if language == Language::Sql {
                    let message = "language \"sql\" does not support inline code execution";
                    return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
                }
                Statement::Do(Arc::new(RoutineDescriptor::new("inline_code_block", language, body)))
            }
        })
    }

    fn create_routine(&mut self, create: &ast::CreateRoutine) -> Result<CreateRoutine> {
        let name = self.new_name(&create.name, false).map_err(without_position)?;
        if crate::deparse::id_in_name(&name.name).is_some() {
            return Err(Error::new(
                sqlstate::RESERVED_NAME,
                format!("routine name \"{}\" is reserved", name.name),
            ));
        }
        let mut routine = RoutineDescriptor::new(&name.name, Language::Sql, "");
        routine.kind = create.kind;
        let mut notices = Vec::new();
        for param in &create.params {
            let param = self.parameter(param, &routine, &mut notices)?;
            routine.params.push(param);
        }
        self.declare_result(create, &mut routine, &mut notices)?;
        routine.rows = if routine.set { 1000.0 } else { 0.0 };
        apply_options(&mut routine, &create.options, self.ctx.session)?;
        let has =
            |wanted: fn(&RoutineOption) -> bool| create.options.iter().any(|(option, _)| wanted(option));
        if create.standard_body.is_none() && !has(|option| matches!(option, RoutineOption::Language(_))) {
            return Err(invalid_definition("no language specified"));
        }
        match (&create.standard_body, has(|option| matches!(option, RoutineOption::Body(_)))) {
            (None, false) => return Err(invalid_definition("no function body specified")),
            (None, true) => {}
            (Some(_), true) => return Err(invalid_definition("duplicate function body specified")),
            (Some(_), _) if routine.language != Language::Sql => {
                return Err(invalid_definition("inline SQL function body only valid for language SQL"));
            }
            (Some((bytes, statements)), _) => self.standard_body(&mut routine, bytes.clone(), statements)?,
        }
        if routine.language == Language::Sql && routine.returns.is_trigger() {
            return Err(invalid_definition(format!("SQL functions cannot return type {}", routine.returns)));
        }
        if routine.returns == RoutineType::EventTrigger && !routine.params.is_empty() {
            return Err(invalid_definition("event trigger functions cannot have declared arguments"));
        }
        routine.depends_on.extend(self.depends.iter().map(|(id, _)| *id));
        routine.depends_on.retain(|id| id.0 >= catalog::FIRST_USER_ID);
        routine.depends_on.sort_unstable();
        routine.depends_on.dedup();
        Ok(CreateRoutine { name, or_replace: create.or_replace, routine, notices })
    }

    /// The next parameter of a routine.
    pub(crate) fn parameter(
        &mut self,
        param: &ast::RoutineParameter,
        routine: &RoutineDescriptor,
        notices: &mut Vec<String>,
    ) -> Result<Parameter> {
        let refuse = |message: &str| Err(invalid_definition(message));
        let (mode, earlier) = (param.mode.unwrap_or(Mode::In), &routine.params);
        let is_procedure = routine.kind == RoutineKind::Procedure;
        if earlier.len() >= PARAMETERS_MAX && (mode.is_input() || earlier.len() >= 1600) {
            let message = format!("functions cannot have more than {PARAMETERS_MAX} arguments");
            return Err(Error::new(sqlstate::TOO_MANY_ARGUMENTS, message));
        }
        let ty = self.declared_type(&param.ty, notices).map_err(unquoted)?;
        if param.ty.name.setof {
            return refuse(&format!("{}s cannot accept set arguments", routine.kind.noun()));
        }
        if ty.is_trigger() || ty.exact() == Some(Type::Void) {
            return refuse(&format!("{}s cannot have arguments of type {ty}", routine.kind.noun()));
        }
        if earlier.iter().any(|other| other.mode == Mode::Variadic) {
            if mode.is_input() {
                return refuse("VARIADIC parameter must be the last input parameter");
            } else if is_procedure {
                return refuse("VARIADIC parameter must be the last parameter");
            }
        }
        let is_array = match ty {
            RoutineType::Polymorphic(which) => which.is_array(),
            _ => matches!(ty.exact(), Some(Type::Array(_))),
        };
        if mode == Mode::Variadic && !is_array {
            return refuse("VARIADIC parameter must be an array");
        }
        let name = param.name.as_ref().map_or_else(String::new, |name| name.text.to_string());
        let clashes =
            |other: Mode| other.is_input() && mode.is_input() || other.is_output() && mode.is_output();
        if !name.is_empty() && earlier.iter().any(|other| other.name == name && clashes(other.mode)) {
            return refuse(&format!("parameter name \"{name}\" used more than once"));
        }
        let follows_default = earlier.iter().any(|other| other.default.is_some());
        let default = match &param.default {
            Some(_) if !mode.is_input() => return refuse("only input parameters can have default values"),
            Some(default) => Some(self.parameter_default(default, ty)?),
            None if follows_default && mode.is_input() => {
                return refuse("input parameters after one with a default value must also have defaults");
            }
            None if follows_default && is_procedure => {
                return refuse("procedure OUT parameters cannot appear after one with a default value");
            }
            None => None,
        };
        Ok(Parameter { name, mode, ty, default })
    }

    /// The text that the catalog keeps for a default.
    fn parameter_default(&mut self, default: &ast::Expr, ty: RoutineType) -> Result<String> {
        let mut value = self.in_clause(Clause::Default, |binder| binder.expr(default))?;
        if let Some(ty) = ty.exact() {
            let from = value.ty();
            let message = || format!("argument of DEFAULT must be type {ty}, not type {from}");
            let coerced =
                self.try_coerce(value.clone(), default.pos, ColumnType::plain(ty), Coercion::Assignment)?;
            let coerced = coerced
                .ok_or_else(|| Error::new(sqlstate::DATATYPE_MISMATCH, message()).at(default.pos as usize))?;
            // The text omits a cast that the user did not write. A literal is shown with its type.
            if from == Type::Unknown || self.user_cast(from, ty, Coercion::Assignment).is_some() {
                value = coerced;
            }
        }
        Ok(datum::semantics::unmarked(&self.bound_text(value, &[])?.text).to_owned())
    }

    /// Sets the result from RETURNS and the OUT parameters.
    fn declare_result(
        &mut self,
        create: &ast::CreateRoutine,
        routine: &mut RoutineDescriptor,
        notices: &mut Vec<String>,
    ) -> Result<()> {
        let outputs: Vec<RoutineType> = routine.outputs().map(|param| param.ty).collect();
        let required = match (outputs.as_slice(), routine.kind) {
            ([], RoutineKind::Function) => None,
            ([], RoutineKind::Procedure) => Some(RoutineType::of(Type::Void)),
            ([only], RoutineKind::Function) => Some(*only),
            _ => Some(RoutineType::of(Type::Record)),
        };
        let written = create.returns.as_ref().map(|ty| self.declared_type(ty, notices)).transpose()?;
        routine.returns = match (written, required) {
            (Some(written), Some(required)) if written.oid() != required.oid() => {
                let message = format!("function result type must be {required} because of OUT parameters");
                return Err(invalid_definition(message));
            }
            (Some(ty), _) | (_, Some(ty)) => ty,
            (None, None) => return Err(invalid_definition("function result type must be specified")),
        };
        routine.set = create.returns.as_ref().is_some_and(|ty| ty.name.setof)
            || routine.params.iter().any(|param| param.mode == Mode::Table);
        for ty in outputs.into_iter().chain([routine.returns]) {
            let RoutineType::Polymorphic(wanted) = ty else { continue };
            let tells = |param: &Parameter| matches!(param.ty, RoutineType::Polymorphic(own) if own.determines(wanted));
            if !routine.inputs().any(tells) {
                let inputs = match wanted.is_compatible() {
                    true => {
                        "anycompatible, anycompatiblearray, anycompatiblenonarray, anycompatiblerange, or anycompatiblemultirange"
                    }
                    false if wanted.is_range() => "anyrange or anymultirange",
                    false => "anyelement, anyarray, anynonarray, anyenum, anyrange, or anymultirange",
                };
                return Err(invalid_definition("cannot determine result data type")
                    .detail(format!("A result of type {ty} requires at least one input of type {inputs}.")));
            }
        }
        Ok(())
    }

    /// The type of a parameter or result. Its modifier has no effect.
    pub(crate) fn declared_type(
        &mut self,
        ty: &DeclaredType,
        notices: &mut Vec<String>,
    ) -> Result<RoutineType> {
        let parts = ty.name.name.as_slice();
        if let (true, [table @ .., column]) = (ty.of_column, parts) {
            let table = self
                .find_table(table)?
                .ok_or_else(|| without_position(crate::bind::missing_relation(table)))?;
            let found = table.columns.iter().find(|c| c.name == column.text.as_str() && !c.hidden);
            let found = found.ok_or_else(|| super::names::no_column(column, Some(&table.name)))?.ty;
            let found = self.shown_type(found).without_modifier();
            notices.push(format!(
                "type reference {}%TYPE converted to {}",
                super::full(parts),
                self.catalog.type_name(found)
            ));
            return Ok(RoutineType::Exact(found));
        }
        if let ([name], false) | ([_, name], false) = (parts, ty.name.array)
            && (parts.len() == 1 || parts[0].text == "pg_catalog")
        {
            if let Some((pseudo, _)) = RoutineType::PSEUDO.iter().find(|(_, known)| name.text == *known) {
                return Ok(*pseudo);
            }
            match name.text.as_str() {
                "void" => return Ok(RoutineType::of(Type::Void)),
                "anyrange"
                | "anymultirange"
                | "anycompatiblerange"
                | "anycompatiblemultirange"
                | "any"
                | "cstring"
                | "internal" => {
                    return Err(Error::unsupported(format!("type {} in a routine", name.text)));
                }
                _ => {}
            }
        }
        Ok(RoutineType::Exact(self.resolve_type(&ty.name).map_err(without_position)?.without_modifier()))
    }

    /// Records that the statement calls a routine, so that DROP finds it.
    pub(crate) fn depend_on_routine(&mut self, id: DescriptorId) {
        if !self.depends.iter().any(|(known, _)| *known == id) {
            self.depends.push((id, 0));
        }
    }
}

/// PostgreSQL does not quote the missing type of a parameter.
fn unquoted(mut error: Error) -> Error {
    if error.code() == sqlstate::UNDEFINED_OBJECT {
        error.fields_mut().message.retain(|c| c != '"');
    }
    error
}
