//! Calls of the functions and procedures that users have created: in expressions, in FROM, and by CALL.

use std::sync::Arc;

use catalog::{DescriptorId, RoutineDescriptor, RoutineKind, RoutineType, system};
use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::{Expr, function, routine};

use super::Binder;
use super::call::{CAST_HINT, full_name};
use super::coerce::{Candidate, Choice, Coercion};
use super::errors::no_function;
use super::from::without_position;
use super::routine_overloads::{Overload, PolymorphicTypes, overloads};
use super::scope::{Clause, Level};
use super::set_functions::set_functions;
use crate::deparse::stored_id;
use crate::effects::with_volatility;
use crate::logical::{same_expr, volatile};
use crate::parse::ast::{FunctionCall, NO_POS, Name, Pos, TypeName};
use crate::parse::keywords::{Class, K};
use crate::statement::Call;

type Columns = Vec<(String, ColumnType)>;
type Arguments = Vec<(Expr, Pos)>;
/// A function in FROM: its name, its arguments and the types of its columns.
type TableCall = (&'static str, Vec<Expr>, Vec<Type>);

/// A routine with one argument for each parameter that takes one.
struct RoutineApplication {
    routine: Arc<RoutineDescriptor>,
    args: Vec<Expr>,
    result: Type,
    /// The domain of a polymorphic result. The routine itself works on the base type.
    domain: Option<ColumnType>,
    /// Those of a result that is a row, if they are known.
    columns: Option<Columns>,
    semantics: Semantics,
    /// See [`routine::Mark::Doubtful`].
    is_doubtful: bool,
}

enum Callee {
    Routine(RoutineApplication),
    /// A built-in function of the same name fits better.
    BuiltIn(Expr),
    /// The same for one that returns a set.
    BuiltInSet(&'static function::SetFunction, Arguments, Vec<Type>),
}

impl RoutineApplication {
    /// The arguments with the header of [`sql_eval::routine`].
    fn arguments(self) -> Vec<Expr> {
        let expected = self.columns.map_or(Datum::Null, |columns| {
            let (names, types) =
                (columns.iter().map(|(name, _)| name.into()), columns.iter().map(|(_, ty)| ty.ty));
            Datum::named_record(
                columns.iter().map(|(_, ty)| Datum::Int4(ty.typmod)).collect(),
                types.collect(),
                Some(names.collect()),
            )
        });
        let mut args =
            routine::arguments(self.routine.id.0, &self.routine.name, (expected, self.result), self.args);
        routine::set_semantics(&mut args, self.semantics);
        if self.is_doubtful {
            routine::Mark::Doubtful.set(&mut args);
        }
        args
    }
}

/// The names and types of the fields, if the expression calls a routine that returns a row of known columns.
pub(super) fn result_fields(args: &[Expr]) -> Option<Arc<[(smol_str::SmolStr, Type)]>> {
    let Some(Expr::Const(Datum::Record(row), _)) = args.get(routine::HEADER - 1) else { return None };
    Some(row.types.iter().enumerate().map(|(at, ty)| (row.name(at), *ty)).collect())
}

/// `f(integer, b => text)`
pub(super) fn written_signature(call: &FunctionCall, types: &[Type]) -> String {
    let args = call.args.iter().zip(types).map(|(arg, ty)| match &arg.name {
        Some(name) => format!("{} => {ty}", name.text),
        None => ty.to_string(),
    });
    format!("{}({})", full_name(call), args.collect::<Vec<_>>().join(", "))
}

impl Binder<'_> {
    /// A call in an expression. `None` if no user has created a routine of this name.
    pub(super) fn routine_value(&mut self, call: &FunctionCall, pos: Pos) -> Result<Option<Expr>> {
        let applied = match self.choose_routine(call, RoutineKind::Function, pos)? {
            None => return Ok(None),
            Some(Callee::BuiltIn(value)) => return Ok(Some(value)),
            Some(Callee::BuiltInSet(set, args, wanted)) => {
                return self.set_call(set, args, wanted, pos).map(Some);
            }
            Some(Callee::Routine(applied)) => applied,
        };
        let (callee, ty) = (applied.routine.clone(), applied.result);
        let domain = applied.domain;
        let args = applied.arguments();
        if !callee.set {
            return Ok(Some(self.as_domain(routine::call(callee.volatility, args), domain)));
        }
        self.check_set_allowed(pos)?;
        let args = with_volatility(args, callee.volatility);
        // The same call again is the same column, so that it can be grouped by.
        let is_same = |other: &[Expr]| {
            other.len() == args.len() && other.iter().zip(&args).all(|(a, b)| same_expr(a, b) && !volatile(a))
        };
        let same = self.level().sets.iter().find(|set| set.1 == routine::NAME && is_same(&set.2));
        if let Some(id) = same.map(|set| set.0) {
            return Ok(Some(self.as_domain(self.column(id), domain)));
        }
        let id = self.new_col(&callee.name, self.routine_result(&args, ty));
        self.cols[id as usize].fields = result_fields(&args);
        self.level().sets.push((id, routine::NAME, args, ty));
        Ok(Some(self.as_domain(self.column(id), domain)))
    }

    /// A call of a function that returns one value, with an argument for each of its inputs.
    pub(super) fn call_by_position(
        &mut self,
        callee: Arc<RoutineDescriptor>,
        args: Arguments,
    ) -> Result<Expr> {
        self.depend_on_routine(callee.id);
        let inputs = callee.params.iter().enumerate().filter(|(_, param)| param.mode.is_input());
        let (places, declared) = inputs.map(|(place, param)| (place, param.ty)).unzip();
        let volatility = callee.volatility;
        let applied = self.apply(
            Overload { routine: callee, places, declared, collects: false, is_ambiguous: false },
            args,
        )?;
        let domain = applied.domain;
        Ok(self.as_domain(routine::call(volatility, applied.arguments()), domain))
    }

    /// A call in FROM, and the names of its columns. `None` if no user has created a routine of this name.
    pub(super) fn routine_in_from(
        &mut self,
        call: &FunctionCall,
        definitions: &[(Name, TypeName)],
        pos: Pos,
    ) -> Result<Option<(TableCall, Vec<String>)>> {
        let name = call.name.last().map_or_else(String::new, |name| name.text.to_string());
        let mut applied = match self.choose_routine(call, RoutineKind::Function, pos)? {
            None => return Ok(None),
            Some(Callee::BuiltIn(value)) => {
                let ty = value.ty();
                return Ok(Some((("", vec![value], vec![ty]), vec![name])));
            }
            Some(Callee::BuiltInSet(set, args, _)) => {
                let (mut calls, mut names) = (Vec::new(), Vec::new());
                if !definitions.is_empty() {
                    return Err(Error::unsupported(
                        "a column definition list for an overloaded built-in function",
                    ));
                }
                self.set_function_in_from(set.name, args, &[], pos, &mut calls, &mut names)?;
                return Ok(calls.pop().zip(names.pop()));
            }
            Some(Callee::Routine(applied)) => applied,
        };
        let problem =
            match (applied.result == Type::Record, applied.columns.is_some(), definitions.is_empty()) {
                (true, false, true) => "is required for functions returning \"record\"",
                (true, true, false) => "is redundant for a function with OUT parameters",
                (false, true, false) => "is redundant for a function returning a named composite type",
                (false, false, false) => "is only allowed for functions returning \"record\"",
                _ => "",
            };
        if !problem.is_empty() {
            let message = format!("a column definition list {problem}");
            let pos = definitions.first().map_or(pos, |(name, _)| name.pos);
            return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(pos as usize));
        }
        if !definitions.is_empty() {
            let columns = definitions.iter().map(|(name, ty)| Ok((name.text.to_string(), self.type_of(ty)?)));
            applied.columns = Some(columns.collect::<Result<Columns>>()?);
        }
        let (names, types) = match &applied.columns {
            Some(columns) => columns.iter().map(|(name, ty)| (name.clone(), ty.ty)).unzip(),
            None => {
                let own =
                    applied.routine.outputs().map(|param| param.name.clone()).find(|name| !name.is_empty());
                (vec![own.unwrap_or(name)], vec![applied.result])
            }
        };
        let volatility = applied.routine.volatility;
        if let Some(domain) = applied.domain.filter(|_| !applied.routine.set && applied.columns.is_none()) {
            let value = self.as_domain(routine::call(volatility, applied.arguments()), Some(domain));
            return Ok(Some((("", vec![value], types), names)));
        }
        Ok(Some(((routine::NAME, with_volatility(applied.arguments(), volatility), types), names)))
    }

    /// CALL.
    pub(super) fn procedure_call(&mut self, call: &FunctionCall, pos: Pos) -> Result<Call> {
        let chosen = self
            .in_clause(Clause::Execute, |binder| binder.choose_routine(call, RoutineKind::Procedure, pos));
        let chosen = chosen.map_err(|mut error| {
            let message = &mut error.fields_mut().message;
            *message = message.replace("EXECUTE parameter", "CALL argument");
            error
        })?;
        let Some(Callee::Routine(applied)) = chosen else {
            return Err(Error::internal("CALL has found no procedure and no error"));
        };
        let mut params = Vec::with_capacity(self.params.len());
        for (at, ty) in self.params.iter().enumerate() {
            let unknown = format!("could not determine data type of parameter ${}", at + 1);
            params.push(ty.ok_or_else(|| Error::new(sqlstate::INDETERMINATE_DATATYPE, unknown))?);
        }
        let (routine, columns) = (applied.routine.clone(), applied.columns.clone());
        let mut args = applied.arguments();
        self.collate_call(&mut args)?;
        self.note_past_arguments(&args);
        Ok(Call { routine, args, columns, params })
    }

    fn choose_routine(&mut self, call: &FunctionCall, kind: RoutineKind, pos: Pos) -> Result<Option<Callee>> {
        let stored = stored_id(&call.name).filter(|_| self.stored_text || self.path.is_some());
        let mut routines: Vec<Arc<RoutineDescriptor>> = match stored {
            Some(id) => self.catalog.routine_by_id(id).into_iter().collect(),
            None => self.routines_named(&call.name)?,
        };
        if (routines.is_empty() || (stored.is_none() && self.own_definition().is_none()))
            && let Some((name, schema)) = call.name.split_last()
            && schema.last().is_none_or(|schema| schema.text == "pg_catalog")
            && let Some(built_in) = catalog::builtin_routines::named(&name.text)
        {
            let path = self.search_path();
            let place = |schema: DescriptorId| path.iter().position(|other| other.id == schema);
            let earlier = routines.partition_point(|it| place(it.schema) < place(system::PG_CATALOG));
            routines.insert(earlier, built_in.clone());
        }
        if routines.is_empty() && kind == RoutineKind::Function {
            return Ok(None);
        }
        super::named_arguments::check_names(call)?;
        let mut args = Vec::with_capacity(call.args.len());
        for arg in &call.args {
            args.push((self.expr(&arg.value)?, arg.value.pos));
        }
        let types: Vec<Type> = args.iter().map(|(arg, _)| arg.ty()).collect();
        // A stored call has the array of a VARIADIC parameter.
        let as_stored = stored.map(|_| FunctionCall { variadic: true, ..call.clone() });
        let mut overloads = overloads(&routines, as_stored.as_ref().unwrap_or(call), &types);
        if stored.is_none() && kind == RoutineKind::Function && call.args.iter().all(|it| it.name.is_none()) {
            let count = overloads.len();
            overloads.retain(|overload| !self.yields_to_member(overload));
            if overloads.is_empty() && count > 0 {
                return Ok(None);
            }
        }
        let params: Vec<_> = overloads.iter().map(Overload::arg_types).collect();
        let own = params.iter().enumerate().map(|(index, args)| Candidate { args, variadic: false, index });
        let own: Vec<Candidate<'_>> = own.collect();
        if kind == RoutineKind::Function
            && let Some(built_in) = self.better_built_in(call, &own, &overloads, &args, pos)?
        {
            return Ok(Some(built_in));
        }
        let (noun, shown) = (kind.noun(), written_signature(call, &types));
        let overload = match self.choose_overload(&own, &overloads, &args) {
            Choice::One(index) if !overloads[index].is_ambiguous => overloads.swap_remove(index),
            Choice::None if kind == RoutineKind::Function => {
                let cast =
                    self.cast_by_call(call, &args)?.ok_or_else(|| no_function(&shown).at(pos as usize))?;
                return Ok(Some(Callee::BuiltIn(cast)));
            }
            Choice::None if matches!(call.name.as_slice(), [name] if is_built_in(name)) => {
                return Err(not_a_procedure(&shown).at(pos as usize));
            }
            Choice::None => {
                return Err(Error::new(
                    sqlstate::UNDEFINED_FUNCTION,
                    format!("procedure {shown} does not exist"),
                )
                .hint(format!("No procedure matches the given name and argument types. {CAST_HINT}"))
                .at(pos as usize));
            }
            _ => {
                return Err(Error::new(
                    sqlstate::AMBIGUOUS_FUNCTION,
                    format!("{noun} {shown} is not unique"),
                )
                .hint(format!("Could not choose a best candidate {noun}. {CAST_HINT}"))
                .at(pos as usize));
            }
        };
        check_form(call, &overload.routine, kind, &shown).map_err(|error| error.at(pos as usize))?;
        self.note_routine(&overload.routine, call)?;
        self.note_routine_call(call, overload.routine.id, &overload.declared, &types);
        let is_doubtful = self.is_doubtful(&overload, stored.is_some());
        Ok(Some(Callee::Routine(RoutineApplication { is_doubtful, ..self.apply(overload, args)? })))
    }

    fn choose_overload(
        &self,
        candidates: &[Candidate<'_>],
        overloads: &[Overload],
        args: &Arguments,
    ) -> Choice {
        let args: Vec<&Expr> = args.iter().map(|(arg, _)| arg).collect();
        self.choose_declared(candidates, &|index| Some(&overloads.get(index)?.declared[..]), &args, false)
    }

    /// The call of a built-in function of the same name, if that fits better than the user's.
    fn better_built_in(
        &mut self,
        call: &FunctionCall,
        own: &[Candidate<'_>],
        overloads: &[Overload],
        args: &Arguments,
        pos: Pos,
    ) -> Result<Option<Callee>> {
        let [name] = call.name.as_slice() else { return Ok(None) };
        if call.args.iter().any(|arg| arg.name.is_some()) {
            return Ok(None);
        }
        let types: Vec<Type> = args.iter().map(|(arg, _)| arg.ty()).collect();
        let has_own =
            !matches!(self.choose(own, &types, false), Choice::None) && self.has_preceding_routines(call)?;
        let competes =
            |oid: u32| self.sees_function(oid) && !(has_own && sql_eval::recent::yields_to_routines(oid));
        // Up to 0.5.0 only those of the registry competed, and a stored definition keeps its meaning.
        let scalars = match self.own_definition() {
            Some(_) => function::functions(name),
            None => Self::scalar_functions(name),
        };
        // `user` and `current_date` are only syntax in PostgreSQL, so they hide no routine with such a name.
        let is_syntax = |oid: u32| oid == 0 && K::find(name).class() == Class::Reserved;
        let scalars = scalars.iter().filter(|f| competes(f.oid) && !is_syntax(f.oid));
        let scalars = scalars.map(|f| (f.args, f.variadic));
        let sets = set_functions(name).iter().filter(|f| competes(f.oid)).map(|f| (f.args, f.variadic));
        let built_in =
            scalars.chain(sets).map(|(args, variadic)| Candidate { args, variadic, index: usize::MAX });
        let mut built_in: Vec<Candidate<'_>> = built_in.collect();
        if built_in.is_empty() {
            return Ok(None);
        }
        // Of two functions with the same parameters, the first in the search path counts.
        let path = self.search_path();
        let place = |schema: DescriptorId| path.iter().position(|other| other.id == schema);
        let mut all = Vec::new();
        for (candidate, overload) in own.iter().zip(overloads) {
            if super::domain_overloads::has_domain(&overload.declared) {
                all.push(*candidate);
                continue;
            }
            // Only a stored definition still has a routine in the schema of a member like it.
            let home = self.member_schema(name, candidate.args).unwrap_or(system::PG_CATALOG);
            let is_beside_member = home != system::PG_CATALOG && overload.routine.schema == home;
            if is_beside_member || place(overload.routine.schema) < place(home) {
                built_in.retain(|other| other.args != candidate.args);
            }
            all.extend(built_in.iter().all(|other| other.args != candidate.args).then_some(*candidate));
        }
        all.extend(built_in);
        if matches!(self.choose_overload(&all, overloads, args), Choice::One(index) if index != usize::MAX) {
            return Ok(None);
        }
        if let Some(value) = self.scalar_call(name, args.clone(), call.variadic, pos)? {
            return Ok(Some(Callee::BuiltIn(value)));
        }
        let set = self.choose_set_function(name, &types, pos)?;
        Ok(set.map(|(set, wanted)| Callee::BuiltInSet(set, args.clone(), wanted)))
    }

    pub(super) fn note_routine(&mut self, callee: &RoutineDescriptor, call: &FunctionCall) -> Result<()> {
        let is_temporary = self.catalog.temporary_schema().is_some_and(|own| own.id == callee.schema);
        let clause = self.level().clause;
        let is_stored = clause.no_subquery().is_some() && !matches!(clause, Clause::Execute | Clause::Using);
        if is_temporary && (self.mentions.is_some() || is_stored) {
            return Err(Error::unsupported("a temporary function in the definition of another object"));
        }
        self.note_object(callee.id, &call.name, false);
        self.depend_on_routine(callee.id);
        Ok(())
    }

    /// Orders the arguments, adds the defaults, and converts all of them.
    fn apply(&mut self, overload: Overload, args: Arguments) -> Result<RoutineApplication> {
        let Overload { routine: callee, mut places, mut declared, collects, .. } = overload;
        let (mut args, written) = (args, places.len());
        for (place, param) in callee.params.iter().enumerate() {
            if let Some(text) = param.default.as_ref().filter(|_| !places.contains(&place)) {
                args.push((self.default_argument(text)?, NO_POS));
                places.push(place);
                declared.push(param.ty);
            }
        }
        let mismatch = |message: &str| Error::new(sqlstate::DATATYPE_MISMATCH, message);
        let resolved =
            PolymorphicTypes::of(declared.iter().copied().zip(args.iter().map(|(arg, _)| arg.ty())));
        let resolved =
            resolved.ok_or_else(|| mismatch("arguments declared \"anyelement\" are not all alike"))?;
        let resolve = |ty: RoutineType| {
            let unknown = "could not determine polymorphic type because input has type unknown";
            resolved.ty(ty).ok_or_else(|| mismatch(unknown))
        };
        let domain =
            self.result_domain(&callee, declared.iter().copied().zip(args.iter().map(|(arg, _)| arg)));
        let mut values: Vec<Vec<Expr>> = vec![Vec::new(); callee.params.len()];
        for (at, (((arg, pos), place), ty)) in args.into_iter().zip(places).zip(declared).enumerate() {
            let (from, to) = (arg.ty(), resolve(ty)?);
            let how = if at < written { Coercion::Implicit } else { Coercion::Assignment };
            let value = self.try_coerce(arg, pos, ty.declared().unwrap_or(to.into()), how)?;
            let cannot = || Error::new(sqlstate::CANNOT_COERCE, format!("cannot cast type {from} to {to}"));
            values[place].push(value.ok_or_else(cannot)?);
        }
        let mut args = Vec::with_capacity(values.len());
        for (param, values) in callee.params.iter().zip(values) {
            match resolve(param.ty)? {
                Type::Array(element) if collects && param.mode == catalog::Mode::Variadic => {
                    args.push(Expr::Array(values, element));
                }
                // CALL does not evaluate the argument of an OUT parameter.
                ty if !param.mode.is_input() => {
                    args.extend(values.iter().map(|_| Expr::Const(Datum::Null, ty)))
                }
                _ => args.extend(values),
            }
        }
        let result = resolve(callee.returns)?;
        let types = callee.params.iter().map(|param| resolve(param.ty)).collect::<Result<Vec<Type>>>()?;
        let columns = self.result_columns(&callee, &types, result);
        Ok(RoutineApplication {
            semantics: self.semantics_of(&callee),
            routine: callee,
            args,
            result,
            domain,
            columns,
            is_doubtful: false,
        })
    }

    /// The columns of a routine's result, if it is a row of known ones. `types` has the type of each parameter.
    pub(super) fn result_columns(
        &self,
        callee: &RoutineDescriptor,
        types: &[Type],
        result: Type,
    ) -> Option<Columns> {
        let outputs = callee.params.iter().zip(types).filter(|(param, _)| param.mode.is_output());
        let outputs = outputs.zip(1..).map(|((param, ty), number)| {
            let name = if param.name.is_empty() { format!("column{number}") } else { param.name.clone() };
            (name, ColumnType::plain(*ty))
        });
        let outputs: Columns = outputs.collect();
        if result == Type::Record && (outputs.len() > 1 || callee.kind == RoutineKind::Procedure) {
            return Some(outputs);
        }
        let fields = result.composite()?.fields();
        Some(fields.iter().map(|field| (field.name.to_string(), field.ty)).collect())
    }

    fn default_argument(&mut self, text: &str) -> Result<Expr> {
        // Defaults can call each other's functions in a circle.
        if self.levels.iter().filter(|level| level.clause == Clause::Default).count() > 16 {
            return Err(crate::stack::too_deep());
        }
        let parsed = crate::parse::parse_expr(text).map_err(without_position)?;
        self.levels.push(Level { clause: Clause::Default, opaque: true, ..Level::new() });
        let before = std::mem::replace(&mut self.stored_text, true);
        let value = self.expr(&parsed);
        self.stored_text = before;
        self.levels.pop();
        value.map_err(without_position)
    }
}

fn is_built_in(name: &str) -> bool {
    !function::functions(name).is_empty() || !function::aggregates(name).is_empty()
}

fn not_a_procedure(shown: &str) -> Error {
    Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("{shown} is not a procedure"))
        .hint("To call a function, use SELECT.")
}

/// Returns 42809 if a routine is called as one of another kind, or as an aggregate.
fn check_form(call: &FunctionCall, callee: &RoutineDescriptor, kind: RoutineKind, shown: &str) -> Result<()> {
    let wrong = |message: String| Error::new(sqlstate::WRONG_OBJECT_TYPE, message);
    match (kind, callee.kind) {
        (RoutineKind::Function, RoutineKind::Procedure) => {
            return Err(wrong(format!("{shown} is a procedure")).hint("To call a procedure, use CALL."));
        }
        (RoutineKind::Function, RoutineKind::Aggregate) => {
            let message = "aggregate functions are not allowed in functions in FROM";
            return Err(Error::new(sqlstate::GROUPING_ERROR, message));
        }
        (RoutineKind::Procedure, RoutineKind::Function | RoutineKind::Aggregate) => {
            return Err(not_a_procedure(shown));
        }
        _ => {}
    }
    refuse_aggregate_clauses(call)
}

/// Returns 42809 if a call has a clause that only aggregates and window functions take.
pub(super) fn refuse_aggregate_clauses(call: &FunctionCall) -> Result<()> {
    let wrong = |message: String| Error::new(sqlstate::WRONG_OBJECT_TYPE, message);
    let name = full_name(call);
    if call.over.is_some() {
        return Err(wrong(format!(
            "OVER specified, but {name} is not a window function nor an aggregate function"
        )));
    }
    let clauses = [
        (call.star, format!("{name}(*)")),
        (call.distinct, "DISTINCT".to_owned()),
        (call.within_group.is_some(), "WITHIN GROUP".to_owned()),
        (!call.order_by.is_empty(), "ORDER BY".to_owned()),
        (call.filter.is_some(), "FILTER".to_owned()),
    ];
    match clauses.into_iter().find(|(is_written, _)| *is_written) {
        Some((_, what)) => Err(wrong(format!("{what} specified, but {name} is not an aggregate function"))),
        None => Ok(()),
    }
}
