//! The bodies of routines in the language SQL: their statements, the names of their parameters, and their results.

use std::ops::Range;
use std::sync::Arc;

use catalog::{CatalogView, ColumnId, DescriptorId, RoutineDescriptor, RoutineKind};
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::collation::calls;

use super::Binder;
use super::coerce::Coercion;
use super::ddl::invalid_definition;
use super::definition::Definition;
use super::variables::{VariableConflict, Variables};
use super::view_text::{Mentions, ViewText};
use crate::BindContext;
use crate::parse::Parsed;
use crate::parse::ast::NO_POS;
use crate::statement::StatementKind;

/// The statements of a routine in the language SQL.
///
/// # Errors
/// Those of parsing.
pub fn parse_body(routine: &RoutineDescriptor) -> Result<Vec<Parsed>> {
    match routine.has_standard_body {
        true => crate::parse::parse_standard_body(&routine.body),
        false => crate::parse(&routine.body),
    }
}

/// The columns of tables and views in a standard body.
#[derive(Default)]
pub struct BodyColumns {
    /// Those that it names or writes. A whole row needs none of them.
    pub used: Vec<(DescriptorId, ColumnId)>,
    /// What each name of a column means, as in [`crate::ViewText::meanings`].
    pub meanings: Vec<Option<(DescriptorId, ColumnId)>>,
    /// The constraints that it relies on, as in [`crate::ViewText::constraints`].
    pub constraints: std::collections::BTreeSet<DescriptorId>,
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
    if !routine.has_standard_body {
        return Ok(BodyColumns::default());
    }
    let (text, mut used) = bind_stored_body(routine, Definition::of_body(routine), catalog, context)?;
    used.extend(text.columns());
    Ok(BodyColumns { used, meanings: text.meanings(), constraints: text.constraints().clone() })
}

/// Binds a standard body to find its names.
///
/// # Errors
/// Those of parsing and binding.
pub fn body_text<'t>(
    routine: &'t RoutineDescriptor,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<ViewText<'t>> {
    bind_stored_body(routine, Definition::of_body(routine), catalog, context).map(|it| it.0)
}

/// The names in a standard body of the catalog, and the columns that it writes.
pub(super) fn bind_stored_body<'t>(
    routine: &'t RoutineDescriptor,
    definition: Definition,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<(ViewText<'t>, Vec<(DescriptorId, ColumnId)>)> {
    let body =
        bind_body(routine, &parse_body(routine)?, Some(Box::new(definition)), false, catalog, context)?;
    Ok((ViewText { text: &routine.body, mentions: body.mentions }, body.written))
}

/// What the statements of a standard body name and need.
#[derive(Default)]
struct BoundBody {
    mentions: Box<Mentions>,
    written: Vec<(DescriptorId, ColumnId)>,
    depends_on: Vec<DescriptorId>,
}

/// Without a definition, the body is new. Only then `is_before_version_9` counts.
fn bind_body(
    routine: &RoutineDescriptor,
    statements: &[Parsed],
    mut definition: Option<Box<Definition>>,
    is_before_version_9: bool,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<BoundBody> {
    let types: Option<Vec<Type>> = routine.params.iter().map(|param| param.ty.exact()).collect();
    let polymorphic = "SQL function with unquoted function body cannot have polymorphic arguments";
    let types = types.ok_or_else(|| invalid_definition(polymorphic))?;
    let parameters = RoutineParameters::new(routine, &types);
    let hints = parameters.types();
    let context = BindContext { params: &hints, ..*context };
    let (mut body, mut cols) = (BoundBody::default(), Vec::new());
    body.mentions.routine = Some(routine.id);
    for (at, parsed) in statements.iter().enumerate() {
        use StatementKind::{Delete, Insert, Merge, Select, Update};
        if !matches!(parsed.kind(), Select | Insert | Update | Delete | Merge) {
            let tag = parsed.kind().command_tag();
            let message = format!("{tag} is not yet supported in unquoted SQL function body");
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
        }
        let mut binder = Binder::new(catalog, &context, parsed.source.clone());
        binder.routine.variables = Some(&parameters);
        binder.is_before_version_9 = is_before_version_9;
        binder.path = definition.is_some().then(|| binder.policy_path());
        // The statements share one record of names, so their columns need different ids.
        (binder.mentions, binder.definition, binder.cols) = (Some(body.mentions), definition, cols);
        let super::Bound::Query(query, _) = binder.bind_statement(&parsed.statement, parsed)? else {
            return Err(Error::internal("a statement of a standard body has no query"));
        };
        if let Some(ty) = routine.returns.exact().filter(|_| at + 1 == statements.len()) {
            // The result may need a user's cast. Its errors are reported when the routine is checked or called.
            let column = |id| query.cols.get(id as usize).map(|col| (col.name.clone(), col.ty.ty));
            let actual: Vec<_> = query.rel.cols().into_iter().filter_map(column).collect();
            let columns = binder.result_columns(routine, &types, ty);
            drop(binder.result(ExpectedResult { routine, ty, columns: columns.as_deref() }, Some(&actual)));
        }
        body.depends_on.extend(query.depends.iter().chain(&binder.depends).map(|(id, _)| *id));
        for used in &binder.uses.tables {
            let columns = used.on_columns.iter().flat_map(|(_, columns)| columns);
            body.written.extend(columns.map(|column| (used.table, *column)));
        }
        (body.mentions, definition, cols) =
            (binder.mentions.unwrap_or_default(), binder.definition, query.cols);
    }
    Ok(body)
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
    let mut binder = Binder::new(catalog, context, Arc::from(""));
    if expected.routine.has_standard_body {
        binder.enter_body(expected.routine);
    }
    binder.result(expected, actual)
}

impl Binder<'_> {
    /// Makes this the binder for a statement of a standard body.
    pub(super) fn enter_body(&mut self, routine: &RoutineDescriptor) {
        self.path = Some(self.policy_path());
        self.definition = Some(Box::new(Definition::of_body(routine)));
    }

    /// Binds a body that is not a string, and gives the routine its text and its dependencies. The text names every
    /// object with its schema and has no `*`, so its meaning depends neither on the search path nor on new columns.
    pub(crate) fn standard_body(
        &mut self,
        routine: &mut RoutineDescriptor,
        bytes: Range<usize>,
        statements: &[Parsed],
    ) -> Result<()> {
        let BoundBody { mentions, depends_on, .. } =
            bind_body(routine, statements, None, self.is_before_version_9, self.catalog, self.ctx)?;
        let text = mentions.qualified(&self.source, bytes, &|id| self.name_to_store(id, &[]))?;
        routine.body = self.with_choices(text, mentions.choices());
        (routine.has_standard_body, routine.depends_on) = (true, depends_on);
        Ok(())
    }

    /// See [`bind_result`].
    fn result(&mut self, expected: ExpectedResult<'_>, actual: Option<&[(String, Type)]>) -> Result<Expr> {
        let ExpectedResult { routine, ty, columns } = expected;
        if ty == Type::Void {
            return Ok(Expr::Const(Datum::Null, ty));
        }
        let mismatch = |detail: String| {
            invalid_definition(format!("return type mismatch in function declared to return {ty}"))
                .detail(detail)
        };
        let no_rows = "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.";
        let actual = actual.ok_or_else(|| mismatch(no_rows.to_owned()))?;
        let mut coerce = |value: Expr, to: ColumnType| {
            let how = super::catalog_types::coercion_to_field(value.ty(), to.ty, Coercion::Assignment);
            self.try_coerce(value, NO_POS, to, how)
        };
        let mut values: Vec<Expr> =
            actual.iter().zip(0..).map(|((_, ty), at)| Expr::Param(at, *ty)).collect();
        if columns.is_none() && ty != Type::Record {
            let (Some(value), true) = (values.pop(), values.is_empty()) else {
                return Err(mismatch("Final statement must return exactly one column.".to_owned()));
            };
            let from = value.ty();
            return coerce(value, ty.into())?
                .ok_or_else(|| mismatch(format!("Actual return type is {from}.")));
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
            let wrong = || {
                mismatch(format!("Final statement returns {from} instead of {} at column {}.", to.ty, at + 1))
            };
            fields.push(coerce(value, to)?.ok_or_else(wrong)?);
        }
        if fields.len() < columns.len() {
            return Err(mismatch("Final statement returns too few columns.".to_owned()));
        }
        let row = Expr::Row(fields, Some(columns.iter().map(|(name, _)| name.into()).collect()));
        coerce(row, ty.into())?.ok_or_else(|| mismatch("Actual return type is record.".to_owned()))
    }
}
