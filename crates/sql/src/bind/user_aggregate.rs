//! Aggregates that users have created.
//!
//! A call is bound as `array_agg` of the rows of its arguments, with the call's DISTINCT, ORDER BY, FILTER and OVER. The
//! aggregate is then a routine over that array, which applies the transition function to each row.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{
    Aggregate, CatalogView, DescriptorId, Language, Mode, Polymorphic, RoutineDescriptor, RoutineKind,
    RoutineType, SupportFunction,
};
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use sql_eval::collation::calls;
use sql_eval::{Expr, routine};

use super::Binder;
use super::coerce::{Candidate, Choice, choose};
use super::ddl::{full, invalid_definition};
use super::domain_overloads::has_domain;
use super::duplicates::duplicated_extension;
use super::errors::no_function;
use super::from::without_position;
use super::routine_call::written_signature;
use super::routine_overloads::{Overload, PolymorphicTypes, overloads};
use crate::BindContext;
use crate::parse::ast::{self, Arg, ExprKind, FunctionCall, NO_POS, Name, Pos};
use crate::statement::CreateRoutine;

/// The parts of an aggregate as expressions. The first parameter is the state, and the arguments follow.
pub struct AggregateSteps {
    /// The first state.
    pub initial: Expr,
    /// The next state.
    pub transition: Expr,
    /// Rows with a NULL argument are skipped, and the first row gives the state if there is none.
    pub is_strict: bool,
    /// The result.
    pub finish: Expr,
}

/// Binds the parts of an aggregate for arguments of these types and this collation.
///
/// # Errors
/// 42883 if its functions do not take these types.
pub fn bind_aggregate(
    routine: &RoutineDescriptor,
    types: &[Type],
    collation: Option<Collation>,
    catalog: &dyn CatalogView,
    context: &BindContext<'_>,
) -> Result<AggregateSteps> {
    let aggregate = routine.aggregate.as_ref().ok_or_else(|| Error::internal("a routine is no aggregate"))?;
    let name = |function: &SupportFunction| {
        let text = match function.oid >= catalog::FIRST_USER_ID {
            true => crate::stored_routine_name(DescriptorId(function.oid)),
            false => crate::deparse::quote_identifier(&function.name),
        };
        crate::parse::parser::Parser::new(&text)?.col_label().map(|name| vec![name])
    };
    let (transition, finish) =
        (name(&aggregate.transition)?, aggregate.finish.as_ref().map(name).transpose()?);
    let mut binder = Binder::new(catalog, context, Arc::from(""));
    binder.stored_text = true;
    binder.path = Some(binder.policy_path());
    let steps = binder
        .aggregate_steps(routine, aggregate, (transition.as_slice(), finish.as_deref()), types)
        .map_err(without_position)?;
    binder.names_collation |= collation.is_some();
    let transition = binder.evaluated(with_collated_parameters(&steps.transition, collation), [])?;
    let finish = binder.evaluated(with_collated_parameters(&steps.finish, collation), [])?;
    Ok(AggregateSteps { transition, finish, ..steps })
}

fn with_collated_parameters(step: &Expr, collation: Option<Collation>) -> Expr {
    match (step, collation) {
        (Expr::Param(_, ty), Some(own)) if ty.is_collatable() => calls::collated(step.clone(), own, false),
        _ => step.map_children(&mut |part| with_collated_parameters(part, collation)),
    }
}

fn named(text: &str, pos: Pos) -> Name {
    Name { text: text.into(), pos }
}

/// The function that an expression calls.
fn support_function(call: &Expr) -> Result<SupportFunction> {
    match (call, routine::called(call)) {
        (_, Some(oid)) => Ok(SupportFunction { oid, name: String::new() }),
        (Expr::Call { function, .. }, _) => {
            Ok(SupportFunction { oid: function.oid, name: function.name.to_owned() })
        }
        _ => Err(Error::unsupported("a cast as the function of an aggregate")),
    }
}

impl Binder<'_> {
    pub(crate) fn create_aggregate(&mut self, create: &ast::CreateAggregate) -> Result<CreateRoutine> {
        let name = self.new_name(&create.name, false).map_err(without_position)?;
        let missing = |what: &str| invalid_definition(format!("aggregate {what} must be specified"));
        let state = create.state.as_ref().ok_or_else(|| missing("stype"))?;
        let transition = create.transition.as_deref().ok_or_else(|| missing("sfunc"))?;
        let mut routine = RoutineDescriptor::new(&name.name, Language::Sql, "");
        routine.kind = RoutineKind::Aggregate;
        let mut notices = Vec::new();
        for param in create.params.as_ref().ok_or_else(|| missing("input type"))? {
            if param.mode.is_some_and(|mode| mode != Mode::In) || param.default.is_some() {
                return Err(Error::unsupported("an aggregate with a default, or with a mode other than IN"));
            }
            let param = self.parameter(param, &routine, &mut notices)?;
            routine.params.push(param);
        }
        let unknown = SupportFunction { oid: 0, name: String::new() };
        let mut aggregate = Aggregate {
            state: self.declared_type(state, &mut notices)?,
            initial: create.initial.clone(),
            transition: unknown,
            finish: None,
            finish_extra: create.finish_extra,
        };
        if routine
            .params
            .iter()
            .any(|param| matches!(param.ty, RoutineType::Polymorphic(own) if own.is_range()))
        {
            return Err(Error::unsupported("an aggregate for anyrange or anymultirange"));
        }
        // The functions of a polymorphic aggregate must take any type. Two types that have nothing in common show that.
        let mut results = Vec::new();
        let mut declared_result = None;
        // The choice among overloads needs the domains of the state and of the arguments.
        let inputs = [aggregate.state].into_iter().chain(routine.params.iter().map(|param| param.ty));
        let domain = |(at, ty): (u32, RoutineType)| {
            ty.declared().filter(|own| own.named_domain().is_some()).map(|own| (at, own.typmod))
        };
        self.param_domains = (0..).zip(inputs).filter_map(domain).collect();
        for sample in [Type::Uuid, Type::Bool] {
            let ty = |param: &catalog::Parameter| match param.ty {
                RoutineType::Polymorphic(which) if which.is_array() => sample.array_of().unwrap_or(sample),
                declared => declared.exact().unwrap_or(sample),
            };
            let types: Vec<Type> = routine.params.iter().map(ty).collect();
            let steps =
                self.aggregate_steps(&routine, &aggregate, (transition, create.finish.as_deref()), &types);
            let steps = steps.map_err(without_position)?;
            aggregate.transition = support_function(&steps.transition)?;
            aggregate.finish = create.finish.as_ref().map(|_| support_function(&steps.finish)).transpose()?;
            let calls = [&steps.transition, &steps.finish];
            let is_volatile = calls.iter().any(|call| call.volatility() == Volatility::Volatile);
            routine.volatility = if is_volatile { Volatility::Volatile } else { Volatility::Stable };
            results.push(steps.finish.ty());
            let finish = routine::called(&steps.finish).map(DescriptorId);
            declared_result = finish.and_then(|id| self.catalog.routine_by_id(id)?.returns.declared());
        }
        let is_compatible = routine
            .params
            .iter()
            .any(|param| matches!(param.ty, RoutineType::Polymorphic(own) if own.is_compatible()));
        routine.returns = match (results.as_slice(), is_compatible) {
            _ if create.finish.is_none() => aggregate.state,
            ([one, other], _) if one == other => {
                declared_result.map_or_else(|| RoutineType::of(*one), RoutineType::Exact)
            }
            ([Type::Array(_), _], false) => RoutineType::Polymorphic(Polymorphic::Array),
            ([Type::Array(_), _], true) => RoutineType::Polymorphic(Polymorphic::CompatibleArray),
            (_, false) => RoutineType::Polymorphic(Polymorphic::Element),
            (_, true) => RoutineType::Polymorphic(Polymorphic::Compatible),
        };
        routine.depends_on = self.depends.iter().map(|(id, _)| *id).collect();
        if let Some(rights) = self.catalog.rights() {
            let mut called =
                routine.depends_on.iter().filter(|id| self.catalog.routine_by_id(**id).is_some());
            called.try_for_each(|id| rights.require(*id, Privileges::EXECUTE))?;
            let mut steps = aggregate.finish.iter().chain([&aggregate.transition]);
            steps.try_for_each(|step| rights.require_function(step.oid))?;
        }
        routine.aggregate = Some(aggregate);
        Ok(CreateRoutine { name, or_replace: create.or_replace, routine, notices })
    }

    fn aggregate_steps(
        &mut self,
        routine: &RoutineDescriptor,
        aggregate: &Aggregate,
        (transition, finish): (&[Name], Option<&[Name]>),
        types: &[Type],
    ) -> Result<AggregateSteps> {
        let known: Vec<Option<Type>> = types.iter().copied().map(Some).collect();
        let state = routine.resolve(aggregate.state, &known).ok_or_else(|| {
            invalid_definition("cannot determine transition data type").detail(format!(
                "A result of type {} requires at least one input of type anyelement, anyarray, anynonarray, anyenum, anyrange, or anymultirange.",
                aggregate.state
            ))
        })?;
        self.params = [Some(state)].into_iter().chain(known).collect();
        let next = self.support_call(transition, types.len() + 1)?;
        if next.ty() != state {
            let message =
                format!("return type of transition function {} is not {}", full(transition), aggregate.state);
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
        }
        let is_strict = match (&next, routine::called(&next)) {
            (_, Some(id)) => self.catalog.routine_by_id(DescriptorId(id)).is_some_and(|callee| callee.strict),
            (Expr::Call { function, .. }, _) => function.strict,
            _ => false,
        };
        if is_strict && aggregate.initial.is_none() && types.first() != Some(&state) {
            return Err(invalid_definition(
                "must not omit initial value when transition function is strict and transition type is not compatible with input type",
            ));
        }
        let initial = match &aggregate.initial {
            Some(text) => self.literal(text, state.into(), false)?,
            None => Expr::Const(Datum::Null, state),
        };
        let finish = match finish {
            Some(name) => {
                self.support_call(name, if aggregate.finish_extra { types.len() + 1 } else { 1 })?
            }
            None => Expr::Param(0, state),
        };
        Ok(AggregateSteps { initial, transition: next, is_strict, finish })
    }

    /// A function of the first parameters of the statement.
    fn support_call(&mut self, name: &[Name], count: usize) -> Result<Expr> {
        let arg =
            |number| Arg { name: None, value: ast::Expr { kind: ExprKind::Param(number), pos: NO_POS } };
        let call = FunctionCall::new(name.to_vec(), (1..).take(count).map(arg).collect());
        // This clause allows neither aggregates nor sets.
        self.in_clause(super::scope::Clause::Default, |binder| binder.call(&call, NO_POS))
    }

    /// A call of a user's aggregate. `None` if there is none of this name and this number of arguments.
    pub(super) fn user_aggregate(
        &mut self,
        call: &FunctionCall,
        is_built_in: bool,
        pos: Pos,
    ) -> Result<Option<Expr>> {
        let mut routines = self.routines_named(&call.name)?;
        routines.retain(|routine| routine.aggregate.is_some() && routine.params.len() == call.args.len());
        if self.own_definition().is_none() {
            routines.retain(|routine| duplicated_extension(routine, self.catalog).is_none());
        }
        let Some(last) = call.name.last().filter(|_| !routines.is_empty()) else { return Ok(None) };
        if is_built_in {
            let built_in =
                FunctionCall { name: vec![named("pg_catalog", pos), last.clone()], ..call.clone() };
            match self.call(&built_in, pos) {
                Err(error) if error.code() == sqlstate::UNDEFINED_FUNCTION => {}
                Ok(found) if self.is_recent_aggregate(&found) && self.has_preceding_routines(call)? => {}
                found => return found.map(Some),
            }
        }
        if call.within_group.is_some() || call.args.iter().any(|arg| arg.name.is_some()) {
            return Err(
                Error::unsupported("WITHIN GROUP or a named argument for this aggregate").at(pos as usize)
            );
        }
        let (rows, mut values) = self.collected_rows(call, pos)?;
        for (value, arg) in values.iter_mut().zip(&call.args) {
            if matches!(arg.value.kind, ExprKind::String(_) | ExprKind::Null) {
                *value = Expr::Const(Datum::Null, Type::Unknown);
            }
        }
        let types: Vec<Type> = values.iter().map(Expr::ty).collect();
        let overloads = overloads(&routines, call, &types);
        let params: Vec<_> = overloads.iter().map(Overload::arg_types).collect();
        let candidates =
            params.iter().enumerate().map(|(index, args)| Candidate { args, variadic: false, index });
        let unknown = || no_function(&written_signature(call, &types)).at(pos as usize);
        let candidates: Vec<Candidate<'_>> = candidates.collect();
        let choice = if self.keeps_domains()
            && overloads.iter().any(|overload| has_domain(&overload.declared))
        {
            let values: Vec<&Expr> = values.iter().collect();
            self.choose_declared(&candidates, &|at| Some(&overloads.get(at)?.declared[..]), &values, false)
        } else {
            choose(&candidates, &types, false)
        };
        let Choice::One(index) = choice else { return Err(unknown()) };
        let Overload { routine: callee, declared, .. } = &overloads[index];
        self.note_routine(callee, call)?;
        self.note_routine_call(call, callee.id, declared, &types);
        let resolved =
            PolymorphicTypes::of(declared.iter().copied().zip(types.iter().copied())).ok_or_else(unknown)?;
        // The first arguments only carry the types.
        let typed = declared.iter().map(|ty| Some(Expr::Const(Datum::Null, resolved.ty(*ty)?)));
        let args: Option<Vec<Expr>> = typed.chain([Some(rows)]).collect();
        let (args, result) = args.zip(resolved.ty(callee.returns)).ok_or_else(unknown)?;
        let args = routine::arguments(callee.id.0, &callee.name, (Datum::Null, result), args);
        // The state has the base type, so nothing else has checked a result that is the state.
        let domain = callee.returns.declared().filter(|ty| ty.named_domain().is_some());
        Ok(Some(self.as_domain(routine::call(callee.volatility, args), domain)))
    }

    /// The arguments of the aggregate or window function that gives this value.
    pub(super) fn aggregate_arguments(&self, value: &Expr) -> Option<&[Expr]> {
        let is_it = |id: &u32| matches!(value, Expr::Column(own, _) if own == id);
        let args = self.levels.iter().find_map(|level| {
            let grouped = level.aggs.calls.iter().find(|call| is_it(&call.0)).map(|call| &call.1.args);
            let mut windows = level.windows.iter().flat_map(|group| &group.calls);
            grouped.or_else(|| windows.find(|call| is_it(&call.0)).map(|call| &call.1.args))
        });
        args.map(Vec::as_slice)
    }

    /// `array_agg` of the rows of a call's arguments, and these arguments.
    fn collected_rows(&mut self, call: &FunctionCall, pos: Pos) -> Result<(Expr, Vec<Expr>)> {
        let row = ExprKind::Row(call.args.iter().map(|arg| arg.value.clone()).collect());
        let collect = FunctionCall {
            name: vec![named("pg_catalog", pos), named("array_agg", pos)],
            args: vec![Arg { name: None, value: ast::Expr { kind: row, pos } }],
            star: false,
            ..call.clone()
        };
        let rows = self.call(&collect, pos)?;
        match self.aggregate_arguments(&rows) {
            Some([Expr::Row(items, _)]) if items.len() == call.args.len() => {
                let values = items.clone();
                Ok((rows, values))
            }
            _ => Err(Error::unsupported("* among the arguments of a user's aggregate").at(pos as usize)),
        }
    }
}
