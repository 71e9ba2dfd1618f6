//! The bodies of routines in the language SQL: their statements, the names of their parameters, and their results.

use std::ops::Range;
use std::sync::Arc;

use catalog::{CatalogView, RoutineDescriptor, RoutineKind};
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::collation::calls;

use super::Binder;
use super::coerce::Coercion;
use super::ddl::invalid_definition;
use super::variables::{VariableConflict, Variables};
use crate::BindContext;
use crate::deparse::qualified;
use crate::parse::Parsed;
use crate::parse::ast::NO_POS;
use crate::parse::parser::Parser;
use crate::statement::StatementKind;

/// The statements of a routine in the language SQL.
///
/// # Errors
/// Those of parsing.
pub fn parse_body(routine: &RoutineDescriptor) -> Result<Vec<Parsed>> {
    match routine.has_standard_body {
        true => Parser::new(&routine.body)?.standard_body(),
        false => crate::parse(&routine.body),
    }
}

/// The columns of tables and views in a standard body.
#[derive(Default)]
pub struct BodyColumns {
    /// Those that it reads or writes, also as parts of whole rows.
    pub used: Vec<(catalog::DescriptorId, catalog::ColumnId)>,
    /// What each name of a column means, as in [`crate::ViewText::meanings`].
    pub meanings: Vec<Option<(catalog::DescriptorId, catalog::ColumnId)>>,
    /// The constraints that it relies on, as in [`crate::ViewText::constraints`].
    pub constraints: std::collections::BTreeSet<catalog::DescriptorId>,
}

/// Binds a standard body to find its columns.
///
/// # Errors
/// Those of parsing and binding.
pub fn columns_in_body(
    routine: &RoutineDescriptor,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<BodyColumns> {
    let types: Option<Vec<Type>> = routine.params.iter().map(|param| param.ty.exact()).collect();
    let Some(types) = types.filter(|_| routine.has_standard_body) else { return Ok(BodyColumns::default()) };
    let parameters = RoutineParameters::new(routine, &types);
    let hints = parameters.types();
    let context = BindContext { params: &hints, ..*context };
    let mut found = BodyColumns::default();
    for parsed in &parse_body(routine)? {
        let mut binder = Binder::new(catalog, &context, Arc::from(routine.body.as_str()));
        binder.routine.variables = Some(&parameters);
        binder.mentions = Some(Box::default());
        if let super::Bound::Query(query, _) = binder.bind_statement(&parsed.statement, parsed)? {
            found.used.extend(query.reads.iter().copied());
        }
        for used in &binder.uses.tables {
            let columns = used.on_columns.iter().flat_map(|(_, columns)| columns);
            found.used.extend(columns.map(|column| (used.table, *column)));
        }
        found.meanings.extend(binder.mentions.iter().flat_map(|mentions| mentions.meanings()));
        found.constraints.extend(binder.mentions.iter().flat_map(|mentions| &mentions.constraints));
    }
    Ok(found)
}

/// The input parameters of a routine, as the parameters of its statements.
pub struct RoutineParameters<'a> {
    routine: &'a str,
    inputs: Vec<(&'a str, Type)>,
    params: &'a [catalog::Parameter],
    collation: Option<Collation>,
}

impl<'a> RoutineParameters<'a> {
    /// `types` has the type of each parameter of the routine.
    pub fn new(routine: &'a RoutineDescriptor, types: &[Type]) -> RoutineParameters<'a> {
        let inputs = routine.params.iter().zip(types).filter(|(param, _)| param.mode.is_input());
        RoutineParameters {
            routine: &routine.name,
            params: &routine.params,
            inputs: inputs.map(|(param, ty)| (&*param.name, *ty)).collect(),
            collation: None,
        }
    }

    /// Gives them the collation of a call's arguments.
    pub fn collated(self, collation: Option<Collation>) -> RoutineParameters<'a> {
        RoutineParameters { collation, ..self }
    }

    /// The types of the statements' parameters.
    pub fn types(&self) -> Vec<Option<Type>> {
        self.inputs.iter().map(|(_, ty)| Some(*ty)).collect()
    }

    fn at(&self, index: usize) -> Option<Expr> {
        let ty = self.inputs.get(index)?.1;
        let param = Expr::Param(index as u32, ty);
        Some(match self.collation.filter(|_| ty.is_collatable()) {
            Some(collation) => calls::collated(param, collation, false),
            None => param,
        })
    }

    fn field(&self, name: &str, field: &str) -> Option<Expr> {
        let row = self.named(name)?;
        let composite = row.ty().composite()?;
        let at = composite.position(field)?;
        Some(Expr::Field(Box::new(row), at as u32, composite.fields().get(at)?.ty.ty))
    }

    fn named(&self, name: &str) -> Option<Expr> {
        self.at(self.inputs.iter().position(|(known, _)| *known == name)?)
    }
}

impl Variables for RoutineParameters<'_> {
    fn lookup(&self, name: &[&str]) -> Result<Option<Expr>> {
        Ok(match name {
            [name] => match name.strip_prefix('$').and_then(|digits| digits.parse::<usize>().ok()) {
                Some(number) => Some(self.at(number.wrapping_sub(1)).ok_or_else(|| {
                    Error::new(sqlstate::UNDEFINED_PARAMETER, format!("there is no parameter {name}"))
                })?),
                None => self.named(name),
            },
            [routine, name] if *routine == self.routine && self.named(name).is_some() => self.named(name),
            [routine, name, field] if *routine == self.routine => self.field(name, field),
            [name, field] => self.field(name, field),
            _ => None,
        })
    }

    fn declared(&self, param: u32) -> Option<ColumnType> {
        self.params.iter().filter(|it| it.mode.is_input()).nth(param as usize)?.ty.declared()
    }

    fn conflict(&self) -> VariableConflict {
        VariableConflict::UseColumn
    }
}

/// What a call of a routine must return.
#[derive(Clone, Copy)]
pub struct ExpectedResult<'a> {
    /// The routine.
    pub routine: &'a RoutineDescriptor,
    /// The type of its result, with a polymorphic one resolved.
    pub ty: Type,
    /// The columns of the result, if it is a row and they are known.
    pub columns: Option<&'a [(String, ColumnType)]>,
}

/// The columns of a routine's result, if it is a row of known ones. `types` has the type of each parameter.
pub fn result_columns(
    routine: &RoutineDescriptor,
    types: &[Type],
    result: Type,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Option<Vec<(String, ColumnType)>> {
    Binder::new(catalog, context, Arc::from("")).result_columns(routine, types, result)
}

/// The routine's result as an expression over a row of its last statement, whose columns are the parameters. `actual`
/// is `None` if that statement returns no rows.
///
/// # Errors
/// 42P13 if the columns do not fit.
pub fn bind_result(
    expected: ExpectedResult<'_>,
    actual: Option<&[(String, Type)]>,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<Expr> {
    let ExpectedResult { routine, ty, columns } = expected;
    if ty == Type::Void {
        return Ok(Expr::Const(Datum::Null, ty));
    }
    let mismatch = |detail: String| {
        invalid_definition(format!("return type mismatch in function declared to return {ty}")).detail(detail)
    };
    let no_rows = "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.";
    let actual = actual.ok_or_else(|| mismatch(no_rows.to_owned()))?;
    let mut binder = Binder::new(catalog, context, Arc::from(""));
    let mut coerce = |value: Expr, to: ColumnType| binder.try_coerce(value, NO_POS, to, Coercion::Assignment);
    let mut values: Vec<Expr> = actual.iter().zip(0..).map(|((_, ty), at)| Expr::Param(at, *ty)).collect();
    if columns.is_none() && ty != Type::Record {
        let (Some(value), true) = (values.pop(), values.is_empty()) else {
            return Err(mismatch("Final statement must return exactly one column.".to_owned()));
        };
        let from = value.ty();
        return coerce(value, ty.into())?.ok_or_else(|| mismatch(format!("Actual return type is {from}.")));
    }
    // One column that is the whole row.
    if let ([only], RoutineKind::Function) = (values.as_slice(), routine.kind)
        && only.ty().is_row()
        && let Some(whole) = coerce(only.clone(), ty.into())?
    {
        return Ok(whole);
    }
    let Some(columns) = columns else {
        return Ok(Expr::Row(values, Some(actual.iter().map(|(name, _)| name.into()).collect())));
    };
    let mut fields = Vec::with_capacity(columns.len());
    for (at, value) in values.into_iter().enumerate() {
        let too_many = || mismatch("Final statement returns too many columns.".to_owned());
        let (from, to) = (value.ty(), columns.get(at).ok_or_else(too_many)?.1);
        let wrong =
            || mismatch(format!("Final statement returns {from} instead of {} at column {}.", to.ty, at + 1));
        fields.push(coerce(value, to)?.ok_or_else(wrong)?);
    }
    if fields.len() < columns.len() {
        return Err(mismatch("Final statement returns too few columns.".to_owned()));
    }
    let row = Expr::Row(fields, Some(columns.iter().map(|(name, _)| name.into()).collect()));
    coerce(row, ty.into())?.ok_or_else(|| mismatch("Actual return type is record.".to_owned()))
}

impl Binder<'_> {
    /// Binds a body that is not a string, and gives the routine its text and its dependencies. The text names every
    /// object with its schema and has no `*`, so its meaning depends neither on the search path nor on new columns.
    pub(crate) fn standard_body(
        &mut self,
        routine: &mut RoutineDescriptor,
        bytes: Range<usize>,
        statements: &[Parsed],
    ) -> Result<()> {
        let types: Option<Vec<Type>> = routine.params.iter().map(|param| param.ty.exact()).collect();
        let polymorphic = "SQL function with unquoted function body cannot have polymorphic arguments";
        let types = types.ok_or_else(|| invalid_definition(polymorphic))?;
        let parameters = RoutineParameters::new(routine, &types);
        let hints = parameters.types();
        let context = BindContext { params: &hints, ..*self.ctx };
        let with_schema = |id| {
            let object = self.catalog.rights()?.object(id).filter(|object| object.database.is_some())?;
            Some(qualified(&self.catalog.schema_by_id(object.schema?)?.name, object.name))
        };
        let (mut text, mut done, mut depends_on) = (String::new(), bytes.start, Vec::new());
        for parsed in statements {
            use StatementKind::{Delete, Insert, Merge, Select, Update};
            if !matches!(parsed.kind(), Select | Insert | Update | Delete | Merge) {
                let tag = parsed.kind().command_tag();
                let message = format!("{tag} is not yet supported in unquoted SQL function body");
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
            }
            let mut binder = Binder::new(self.catalog, &context, self.source.clone());
            binder.routine.variables = Some(&parameters);
            binder.mentions = Some(Box::default());
            if let super::Bound::Query(query, _) = binder.bind_statement(&parsed.statement, parsed)? {
                depends_on.extend(query.depends.iter().map(|(id, _)| *id));
            }
            text.push_str(self.source.get(done..parsed.start).unwrap_or_default());
            let mentions = binder.mentions.take().unwrap_or_default();
            text.push_str(&mentions.qualified(&self.source, parsed.start..parsed.end, &with_schema)?);
            done = parsed.end;
        }
        text.push_str(self.source.get(done..bytes.end).unwrap_or_default());
        (routine.body, routine.has_standard_body, routine.depends_on) = (text, true, depends_on);
        Ok(())
    }
}
