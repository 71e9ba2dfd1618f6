//! Calls: operators, functions, aggregates, window functions and set-returning functions, with PostgreSQL's choice
//! of overloads and its messages.

use base::version::Inactive;
use datum::builtin::aclitem::{TEXTS, is_older_list};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, Function};

use super::Binder;
use super::coerce::{Candidate, Choice, Coercion, can_coerce, resolve_polymorphic, result_type};
use super::errors::no_function;
use super::set_functions::{CHECK_ROUTINE, set_functions};
use crate::logical::{same_expr, volatile};
use crate::parse::ast::{self, FunctionCall, OpName, Pos};

pub(super) const CAST_HINT: &str = "You might need to add explicit type casts.";

impl Binder<'_> {
    /// The function behind an operator for these operand types, and the types that it takes.
    pub(crate) fn choose_operator(
        &mut self,
        op: &OpName,
        types: &[Type],
    ) -> Result<(&'static Function, Vec<Type>)> {
        let all = function::operators(&op.symbol);
        let candidates: Vec<Candidate<'_>> = all
            .iter()
            .enumerate()
            .filter(|(_, o)| {
                o.function.args.len() == types.len() && self.sees_operator(o, op.schema.as_deref(), types)
            })
            .map(|(index, o)| Candidate { args: o.function.args, variadic: false, index })
            .collect();
        match self.choose(&candidates, types, true) {
            Choice::One(index) => {
                let function = all[index].function;
                self.use_operator(&all[index], op);
                let resolved = resolve_polymorphic(function.args, types)
                    .ok_or_else(|| Error::internal("the chosen operator does not accept the operands"))?;
                Ok((function, resolved))
            }
            Choice::Several => Err(ambiguous_operator(op, types)),
            Choice::None => Err(no_operator(op, types)),
        }
    }

    pub(super) fn built_in_operator(&mut self, op: &OpName, args: Vec<(Expr, Pos)>) -> Result<Expr> {
        let types: Vec<Type> = args.iter().map(|(e, _)| e.ty()).collect();
        let (function, wanted) = self.choose_operator(op, &types)?;
        let mut out = Vec::with_capacity(args.len());
        for ((expr, pos), ty) in args.into_iter().zip(&wanted) {
            out.push(self.coerce(expr, pos, *ty)?);
        }
        let ty = result_type(function.ret, function.args, &wanted);
        let call = self.with_semantics(Expr::Call { function, args: out, ty });
        Ok(self.by_order_keys(self.ignoring_padding(call)))
    }

    /// A function of pg_catalog that SQL has a syntax of its own for.
    pub(crate) fn function_by_name(&mut self, name: &str, args: Vec<(Expr, Pos)>, pos: Pos) -> Result<Expr> {
        match self.scalar_call(name, args, false, pos)? {
            Some(found) => Ok(found),
            None => {
                Err(Error::new(sqlstate::UNDEFINED_FUNCTION, format!("function {name}() does not exist"))
                    .at(pos as usize))
            }
        }
    }

    /// The built-in functions of a name that return one value.
    pub(super) fn scalar_functions(name: &str) -> &'static [Function] {
        let mut all = function::functions(name);
        if all.is_empty() {
            all = crate::bind::system_time::functions(name);
        }
        if all.is_empty() {
            all = super::extension::functions(name);
        }
        if all.is_empty() {
            all = super::replication::functions(name);
        }
        if all.is_empty() {
            all = super::exactly_once::functions(name);
        }
        if all.is_empty() {
            all = super::plan_pins::functions(name);
        }
        all
    }

    /// `None` if there is no function of that name.
    pub(super) fn scalar_call(
        &mut self,
        name: &str,
        args: Vec<(Expr, Pos)>,
        variadic: bool,
        pos: Pos,
    ) -> Result<Option<Expr>> {
        let all = Self::scalar_functions(name);
        if all.is_empty() || sql_eval::sql_json::is_internal(name) {
            return Ok(None);
        }
        let types: Vec<Type> = args.iter().map(|(e, _)| e.ty()).collect();
        if variadic {
            return self.variadic_array_call(name, args, pos).map(Some);
        }
        let candidates: Vec<Candidate<'_>> = all
            .iter()
            .enumerate()
            .filter(|(_, f)| self.sees_function(f.oid))
            .map(|(index, f)| Candidate { args: f.args, variadic: f.variadic, index })
            .collect();
        match self.choose(&candidates, &types, false) {
            Choice::One(index) => {
                let function = super::members::called_by_name(&all[index]);
                self.use_member(function.oid, Some((pos, pos)));
                let wanted = resolve_polymorphic(function.args, &types)
                    .ok_or_else(|| Error::internal("the chosen function does not accept the arguments"))?;
                let mut out = Vec::with_capacity(args.len());
                for ((expr, at), ty) in args.into_iter().zip(&wanted) {
                    out.push(self.coerce(expr, at, *ty)?);
                }
                self.add_search_definitions(function, &mut out)?;
                self.refuse_json_cast(function.name, &out)?;
                let ty = result_type(function.ret, function.args, &wanted);
                let call =
                    self.with_shown_result(self.with_semantics(Expr::Call { function, args: out, ty }))?;
                Ok(Some(self.by_order_keys(self.ignoring_padding(call))))
            }
            Choice::Several => Err(Error::new(
                sqlstate::AMBIGUOUS_FUNCTION,
                format!("function {} is not unique", signature(name, &types)),
            )
            .hint(format!("Could not choose a best candidate function. {CAST_HINT}"))
            .at(pos as usize)),
            Choice::None => Ok(None),
        }
    }

    /// `f(VARIADIC array)`. The elements of an ARRAY constructor become the arguments.
    fn variadic_array_call(&mut self, name: &str, mut args: Vec<(Expr, Pos)>, pos: Pos) -> Result<Expr> {
        let Some((last, at)) = args.pop() else {
            return Err(Error::internal("VARIADIC without an argument"));
        };
        let Expr::Array(items, _) = last else {
            args.push((last, at));
            return self.spread_call(name, args, pos);
        };
        args.extend(items.into_iter().map(|e| (e, at)));
        self.function_by_name(name, args, pos)
    }

    /// A call of what its name finds.
    pub(super) fn named_call(&mut self, call: &FunctionCall, pos: Pos) -> Result<Expr> {
        let (schema, name) = match call.name.as_slice() {
            [name] => (None, name),
            [schema, name] | [_, schema, name] => (Some(schema), name),
            _ => return Err(Error::new(sqlstate::SYNTAX_ERROR, "improper qualified name").at(pos as usize)),
        };
        if let Some(found) = self.member_call(call)? {
            return Ok(found);
        }
        let known_schema = self.is_member_set_function(&call.name)?
            || self.is_member_aggregate(&call.name)
            || schema.is_none_or(|s| s.text == "pg_catalog" || s.text == "information_schema");
        // A built-in aggregate is tried before the user's functions of its name.
        let may_aggregate = known_schema
            && !(function::aggregates(name).is_empty() && function::window_functions(name).is_empty())
            && !self.prefers_routines(call)?;
        if let Some(found) = self.user_aggregate(call, may_aggregate, pos)? {
            return Ok(found);
        }
        let is_built_in = known_schema && (may_aggregate || !function::functions(name).is_empty());
        if !is_built_in && let Some(found) = self.range_constructor(call)? {
            return Ok(found);
        }
        if !may_aggregate && let Some(found) = self.routine_value(call, pos)? {
            return Ok(found);
        }
        if let Some(call) = self.without_names(call, pos)? {
            return self.call(&call, pos);
        }
        if let Some(found) = self.populate_value(call, pos)? {
            return Ok(found);
        }
        if known_schema {
            let name = name.text.as_str();
            let is_window = !function::window_functions(name).is_empty();
            let is_aggregate = !function::aggregates(name).is_empty();
            // With arguments, `rank` and its like are aggregates.
            if is_window
                && call.over.is_none()
                && (!is_aggregate || call.args.is_empty())
                && call.within_group.is_none()
            {
                return Err(Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("window function {name} requires an OVER clause"),
                )
                .at(pos as usize));
            }
            if let Some(over) = &call.over {
                if is_window || is_aggregate {
                    return self.window_call(call, over, name, pos);
                }
                if !function::functions(name).is_empty() {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!(
                            "OVER specified, but {name} is not a window function nor an aggregate function"
                        ),
                    )
                    .at(pos as usize));
                }
            } else if is_aggregate && let Some(found) = self.aggregate_call(call, name, pos)? {
                return Ok(found);
            }
            if may_aggregate && let Some(found) = self.routine_value(call, pos)? {
                return Ok(found);
            }
            let refused = |what: &str| {
                Err(Error::new(
                    sqlstate::WRONG_OBJECT_TYPE,
                    format!("{what} specified, but {name} is not an aggregate function"),
                )
                .at(pos as usize))
            };
            let mut args = Vec::with_capacity(call.args.len());
            for arg in &call.args {
                args.push((self.expr(&arg.value)?, arg.value.pos));
            }
            let types: Vec<Type> = args.iter().map(|(e, _)| e.ty()).collect();
            if let ("pg_typeof", [(value, _)]) = (name, args.as_slice())
                && let Some(oid) = self.domain_oid(value)
            {
                return Ok(Expr::Const(Datum::Oid(oid), Type::RegType));
            }
            // A literal without a type has no collation.
            if let ("pg_collation_for", [(Expr::Const(_, Type::Unknown), _)]) = (name, args.as_slice()) {
                return Ok(null_of(Type::Text));
            }
            let exists = !function::functions(name).is_empty();
            if exists {
                if call.star {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        format!("{name}(*) specified, but {name} is not an aggregate function"),
                    )
                    .at(pos as usize));
                }
                if call.distinct {
                    return refused("DISTINCT");
                }
                if call.filter.is_some() {
                    return refused("FILTER");
                }
                if call.within_group.is_some() {
                    return refused("WITHIN GROUP");
                }
                if !call.order_by.is_empty() {
                    return refused("ORDER BY");
                }
            }
            // `int4('5')` is a literal of that type, even if there are functions of the name.
            if let ([(arg, at)], Some(ty)) = (args.as_slice(), Type::from_name(name))
                && matches!(arg, Expr::Const(_, Type::Unknown))
                && let Some(found) =
                    self.try_coerce(arg.clone(), *at, ColumnType::plain(ty), Coercion::Explicit)?
            {
                return Ok(found);
            }
            // So is `cube('(1, 2)')`.
            if name == datum::extensions::CUBE.name
                && matches!(args.as_slice(), [(Expr::Const(_, Type::Unknown), _)])
                && let Some(found) = self.cast_by_call(call, &args)?
            {
                return Ok(found);
            }
            if let Some(found) = self.scalar_call(name, args.clone(), call.variadic, pos)? {
                return Ok(found);
            }
            if !set_functions(name).is_empty()
                && let Some((function, wanted)) = self.choose_set_function(name, &types, pos)?
            {
                if let Err(error) = super::routine_call::refuse_aggregate_clauses(call) {
                    self.refuse_mistake(error.at(pos as usize))?;
                }
                return self.set_call(function, args, wanted, pos);
            }
            // `name(row)` is `(row).name`.
            if let ([(row, _)], [field]) = (args.as_slice(), call.name.as_slice())
                && row.ty().composite().is_some_and(|composite| composite.position(name).is_some())
            {
                return self.field(row.clone(), field, pos);
            }
            if let Some(found) = self.cast_by_call(call, &args)? {
                return Ok(found);
            }
            return Err(no_function(&signature(&full_name(call), &types)).at(pos as usize));
        }
        let mut args = Vec::new();
        for arg in &call.args {
            args.push((self.expr(&arg.value)?, arg.value.pos));
        }
        let types: Vec<Type> = args.iter().map(|(arg, _)| arg.ty()).collect();
        self.cast_by_call(call, &args)?
            .ok_or_else(|| no_function(&signature(&full_name(call), &types)).at(pos as usize))
    }

    /// The set-returning function for these types, and the types it takes.
    pub(crate) fn choose_set_function(
        &mut self,
        name: &str,
        types: &[Type],
        pos: Pos,
    ) -> Result<Option<(&'static function::SetFunction, Vec<Type>)>> {
        if sql_eval::sql_json::is_internal(name) {
            return Ok(None);
        }
        let all = set_functions(name);
        // The function also reads the texts that stand for access control lists.
        if let ("aclexplode", [list]) = (name, types)
            && !self.has_catalog_types()
            && can_coerce(*list, TEXTS, Coercion::Implicit)
        {
            return Ok(all.first().map(|function| (function, vec![TEXTS])));
        }
        let candidates: Vec<Candidate<'_>> = all
            .iter()
            .enumerate()
            .filter(|(_, f)| self.has_function(f.oid))
            .map(|(index, f)| Candidate { args: f.args, variadic: f.variadic, index })
            .collect();
        match self.choose(&candidates, types, false) {
            // A node of 0.5.0 could not bind the definition.
            Choice::One(_) if name == CHECK_ROUTINE && self.is_before_version_9 && self.is_noting() => {
                let message = format!("a definition that calls {name} needs cluster version 9");
                Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message).hint(Inactive::HINT))
            }
            Choice::One(index) => {
                Ok(resolve_polymorphic(all[index].args, types).map(|wanted| (&all[index], wanted)))
            }
            Choice::Several => Err(Error::new(
                sqlstate::AMBIGUOUS_FUNCTION,
                format!("function {} is not unique", signature(name, types)),
            )
            .hint(format!("Could not choose a best candidate function. {CAST_HINT}"))
            .at(pos as usize)),
            Choice::None => Ok(None),
        }
    }

    /// Converts the arguments to the types from [`Binder::choose_set_function`], and then to the declared ones.
    pub(super) fn set_arguments(
        &mut self,
        function: &function::SetFunction,
        args: Vec<(Expr, Pos)>,
        wanted: &[Type],
    ) -> Result<Vec<Expr>> {
        let mut out = Vec::with_capacity(args.len());
        for (place, ((expr, at), ty)) in args.into_iter().zip(wanted).enumerate() {
            let value = self.coerce(expr, at, *ty)?;
            out.push(match function.args.get(place) {
                // No definition stores this cast, and no other node evaluates it.
                Some(function::ArgType::Exact(declared)) if is_older_list(*ty, *declared) => {
                    Expr::Cast { expr: Box::new(value), to: ColumnType::plain(*declared), explicit: true }
                }
                _ => value,
            });
        }
        Ok(out)
    }

    /// Returns 0A000 if the clause cannot have a set-returning function.
    pub(super) fn check_set_allowed(&mut self, pos: Pos) -> Result<()> {
        let level = self.level();
        if !level.clause.sets() || level.in_aggregate || level.in_window {
            let place = if level.in_aggregate { "aggregate function calls" } else { level.clause.name() };
            let message = if level.in_aggregate {
                "aggregate function calls cannot contain set-returning function calls".to_owned()
            } else {
                format!("set-returning functions are not allowed in {place}")
            };
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).at(pos as usize));
        }
        Ok(())
    }

    /// A set-returning function in a select list.
    pub(super) fn set_call(
        &mut self,
        function: &'static function::SetFunction,
        args: Vec<(Expr, Pos)>,
        wanted: Vec<Type>,
        pos: Pos,
    ) -> Result<Expr> {
        self.check_set_allowed(pos)?;
        let out = self.set_arguments(function, args, &wanted)?;
        let columns: Vec<Type> =
            function.columns.iter().map(|(_, ret)| result_type(*ret, function.args, &wanted)).collect();
        let ty = match columns.as_slice() {
            [only] => *only,
            _ => Type::Record,
        };
        // The same call again is the same column, so that it can be grouped by.
        let same = self.level().sets.iter().find(|(_, name, args, _)| {
            *name == function.name
                && args.len() == out.len()
                && args.iter().zip(&out).all(|(a, b)| same_expr(a, b) && !volatile(a))
        });
        if let Some(id) = same.map(|call| call.0) {
            return Ok(self.column(id));
        }
        let id = self.new_col(function.name, self.set_result(function.name, &out, ty.into()));
        if columns.len() > 1 {
            let fields = function.columns.iter().zip(&columns).map(|((name, _), ty)| ((*name).into(), *ty));
            self.cols[id as usize].fields = Some(fields.collect());
        }
        self.level().sets.push((id, function.name, out, ty));
        Ok(self.column(id))
    }
}

pub(super) fn no_operator(op: &OpName, types: &[Type]) -> Error {
    let message = format!("operator does not exist: {}", operator_signature(op, types));
    Error::new(sqlstate::UNDEFINED_FUNCTION, message)
        .hint(format!("No operator matches the given name and argument types. {CAST_HINT}"))
        .at(op.pos as usize)
}

pub(super) fn ambiguous_operator(op: &OpName, types: &[Type]) -> Error {
    Error::new(
        sqlstate::AMBIGUOUS_FUNCTION,
        format!("operator is not unique: {}", operator_signature(op, types)),
    )
    .hint(format!("Could not choose a best candidate operator. {CAST_HINT}"))
    .at(op.pos as usize)
}

/// `integer + text`
fn operator_signature(op: &OpName, types: &[Type]) -> String {
    let symbol = match &op.schema {
        Some(schema) => format!("{schema}.{}", op.symbol),
        None => op.symbol.to_string(),
    };
    match types {
        [right] => format!("{symbol} {right}"),
        [left, right] => format!("{left} {symbol} {right}"),
        _ => symbol,
    }
}

pub(super) fn full_name(call: &FunctionCall) -> String {
    let parts: Vec<&str> = call.name.iter().map(|n| n.text.as_str()).collect();
    parts.join(".")
}

/// `f(integer, unknown)`
pub(super) fn signature(name: &str, types: &[Type]) -> String {
    let types: Vec<String> = types.iter().map(ToString::to_string).collect();
    format!("{name}({})", types.join(", "))
}

/// Whether a constant integer literal, for positions in ORDER BY and GROUP BY.
pub(crate) fn integer_literal(e: &ast::Expr) -> Option<i64> {
    match &e.kind {
        ast::ExprKind::Integer(text) => text.parse().ok(),
        _ => None,
    }
}

/// A constant of a type, for the binder's own use.
pub(crate) fn null_of(ty: Type) -> Expr {
    Expr::Const(Datum::Null, ty)
}
