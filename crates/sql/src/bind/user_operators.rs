//! The operators that users have created. Each becomes a call of its function.
//!
//! Checks, defaults and indexes store that call. Views, policies and standard bodies store the operator with its schema.
//! In stored text, an operator without a schema is always built in. So a new operator cannot change what is stored.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{AuxiliaryDescriptor, AuxiliaryKind, DescriptorId, RoutineType, system};
use datum::error::sqlstate;
use datum::volatility::Volatility;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, ArgType};

use super::Binder;
use super::coerce::{Candidate, Choice};
use super::domain_overloads::{has_domain, with_domain};
use super::duplicates::extension_with_auxiliary;
use super::routine_overloads::PolymorphicTypes;
use super::scope::PendingSubquery;
use crate::deparse::quote_identifier;
use crate::logical::{ApplyUse, Rel};
use crate::parse::ast::{NO_POS, OpName, Pos};

/// The index that all built-in candidates have.
const BUILT_IN: usize = usize::MAX;

impl Binder<'_> {
    /// An operator that stands in the text, between its operands or before one.
    pub(super) fn written_operator(&mut self, op: &OpName, args: Vec<(Expr, Pos)>) -> Result<Expr> {
        match self.user_operator(op, args.iter().map(|(arg, _)| arg))? {
            Some(operator) => self.apply_written(&operator, op, args),
            None => self.built_in_operator(op, args),
        }
    }

    /// An operator that IN, BETWEEN, CASE or another construct stands for.
    pub(crate) fn operator_call(&mut self, op: &OpName, args: Vec<(Expr, Pos)>) -> Result<Expr> {
        let Some(operator) = self.user_operator(op, args.iter().map(|(arg, _)| arg))? else {
            return self.built_in_operator(op, args);
        };
        if self.mentions.is_some() {
            return Err(Error::unsupported("an implicit use of a user's operator in a stored query")
                .hint(format!("Write the operator {} between two values.", op.symbol))
                .at(op.pos as usize));
        }
        let test = self.call_by_oid(operator.function().unwrap_or_default(), args)?;
        self.coerce_bool(test, op.pos, "this construct")
    }

    /// The user's operator for these operands, unless a built-in one fits better.
    pub(super) fn user_operator<'e>(
        &self,
        op: &OpName,
        operands: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Option<Arc<AuxiliaryDescriptor>>> {
        let named = self.catalog.auxiliaries(AuxiliaryKind::Operator, Some(op.symbol.as_str()));
        if named.is_empty() {
            return Ok(None);
        }
        let operands: Vec<&Expr> = operands.into_iter().collect();
        self.best_operator(op, &self.operators_in_definition(named, op, &operands), &operands)
    }

    /// `left op ANY (array)` as a subquery over the elements. `None` if the operator is not a user's.
    pub(super) fn user_operator_over_array(
        &mut self,
        left: (&Expr, Pos),
        op: &OpName,
        all: bool,
        array: (&Expr, Pos),
    ) -> Result<Option<Expr>> {
        let element = array.0.ty().element();
        let declared = self.column_type(array.0).element().filter(|_| self.keeps_domains());
        let sample = with_domain(Expr::Const(Datum::Null, element.unwrap_or(Type::Unknown)), declared);
        let Some(operator) = self.user_operator(op, [left.0, &sample])? else { return Ok(None) };
        if let Some(clause) = self.level().clause.no_subquery() {
            return Err(Error::unsupported(format!("ANY or ALL with a user's operator in {clause}"))
                .at(op.pos as usize));
        }
        // The subquery would evaluate the left operand for each element, and the array twice.
        if [left.0, array.0].iter().any(|operand| operand.volatility() == Volatility::Volatile) {
            self.refuse_mistake(
                Error::unsupported("ANY or ALL with a user's operator and a volatile operand")
                    .hint("Compute the operand in a subquery in FROM.")
                    .at(op.pos as usize),
            )?;
        }
        let element = element.or_else(|| operator.types().last()?.exact()).unwrap_or(left.0.ty());
        let no_array = || {
            Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("could not find array type for data type {element}"),
            )
        };
        let array = self.coerce(array.0.clone(), array.1, element.array_of().ok_or_else(no_array)?)?;
        let item = self.new_col("unnest", declared.unwrap_or(element.into()));
        let args = vec![(left.0.clone(), left.1), (self.column(item), NO_POS)];
        let test = self.apply_written(&operator, op, args)?;
        let test = self.coerce_bool(test, op.pos, "ANY or ALL")?;
        let inner = Rel::Functions {
            calls: vec![("unnest", vec![array.clone()], vec![element])],
            ordinality: false,
            cols: vec![item],
        };
        let out = self.new_col("?column?", ColumnType::plain(Type::Bool));
        self.level().pending.push(PendingSubquery { inner, kind: ApplyUse::Any { out, test, all } });
        let whens = vec![(Expr::IsNull(Box::new(array)), Expr::Const(Datum::Null, Type::Bool))];
        Ok(Some(Expr::Case { whens, otherwise: Some(Box::new(self.column(out))), ty: Type::Bool }))
    }

    /// IS DISTINCT FROM with a user's `=`, which sees only values that are not NULL.
    pub(super) fn distinct_by_user_operator(
        &mut self,
        op: &OpName,
        mut args: [(Expr, Pos); 2],
    ) -> Result<Expr> {
        let operand = (!self.may_copy([&args[0].0, &args[1].0])).then(|| self.pair_operand(&mut args));
        // Unlike IS NULL, this does not look into a row.
        let mut nulls = Vec::new();
        for (arg, _) in &args {
            let left = Box::new(self.resolve_unknown(arg.clone())?);
            nulls.push(Expr::IsDistinct {
                right: Box::new(Expr::Const(Datum::Null, left.ty())),
                left,
                negated: true,
            });
        }
        let mut whens =
            vec![(Expr::And(nulls.clone()), Expr::bool(false)), (Expr::Or(nulls), Expr::bool(true))];
        let differs = Expr::Not(Box::new(self.operator_call(op, args.into())?));
        let Some(operand) = operand else {
            return Ok(Expr::Case { whens, otherwise: Some(Box::new(differs)), ty: Type::Bool });
        };
        // Only the conditions get the operand.
        whens.push((differs, Expr::bool(true)));
        Ok(operand.case(whens, Some(Box::new(Expr::bool(false))), Type::Bool))
    }

    /// A call of the user's or built-in function behind an operator or a cast.
    pub(super) fn call_by_oid(&mut self, oid: u32, args: Vec<(Expr, Pos)>) -> Result<Expr> {
        if let Some(routine) = self.catalog.routine_by_id(DescriptorId(oid)) {
            return self.call_by_position(routine, args);
        }
        let function = function::function_by_oid(oid).filter(|function| function.args.len() == args.len());
        let function = function.ok_or_else(|| {
            Error::new(sqlstate::UNDEFINED_FUNCTION, format!("function with OID {oid} does not exist"))
        })?;
        let mut coerced = Vec::with_capacity(args.len());
        for ((arg, pos), param) in args.into_iter().zip(function.args) {
            coerced.push(if let ArgType::Exact(ty) = param { self.coerce(arg, pos, *ty)? } else { arg });
        }
        self.add_search_definitions(function, &mut coerced)?;

        Ok(self.with_semantics(Expr::call(function, coerced)))
    }

    fn apply_written(
        &mut self,
        operator: &AuxiliaryDescriptor,
        op: &OpName,
        args: Vec<(Expr, Pos)>,
    ) -> Result<Expr> {
        self.depend_on_type(operator.id);
        self.note_operands(operator, op.pos, &args);
        if let Some(schema) = operator.schema.and_then(|id| self.catalog.schema_by_id(id)) {
            self.note_operator(
                operator.id,
                op.pos,
                format!("OPERATOR({}.{})", quote_identifier(&schema.name), op.symbol),
            );
        }
        self.call_by_oid(operator.function().unwrap_or_default(), args)
    }

    /// The schemas in which an operator is looked for.
    fn operator_path(&self, op: &OpName) -> Result<Vec<DescriptorId>> {
        // The system binds stored text without rights, or with a path of its own.
        let author = self.catalog.rights().filter(|_| !self.stored_text && self.path.is_none());
        let Some(name) = &op.schema else {
            return Ok(self
                .search_path()
                .iter()
                .filter(|_| author.is_some())
                .map(|schema| schema.id)
                .collect());
        };
        let Some(schema) = self.catalog.schema(name) else { return Ok(Vec::new()) };
        author.map_or(Ok(()), |rights| rights.require(schema.id, Privileges::USAGE))?;
        Ok(vec![schema.id])
    }

    pub(super) fn best_operator(
        &self,
        op: &OpName,
        named: &[Arc<AuxiliaryDescriptor>],
        operands: &[&Expr],
    ) -> Result<Option<Arc<AuxiliaryDescriptor>>> {
        let types: Vec<Type> = operands.iter().map(|operand| operand.ty()).collect();
        let path = self.operator_path(op)?;
        let place = |schema: Option<DescriptorId>| path.iter().position(|own| Some(*own) == schema);
        let mut own: Vec<&Arc<AuxiliaryDescriptor>> =
            named.iter().filter(|it| place(it.schema).is_some()).collect();
        own.retain(|it| {
            it.types().len() == types.len()
                && PolymorphicTypes::of(it.types().iter().copied().zip(types.iter().copied())).is_some()
        });
        own.sort_by_key(|it| place(it.schema));
        let param = |ty: &RoutineType| ty.exact().map_or(ArgType::Any, ArgType::Exact);
        let params: Vec<Vec<ArgType>> = own.iter().map(|it| it.types().iter().map(param).collect()).collect();
        let built_in = function::operators(&op.symbol)
            .iter()
            .filter(|it| self.sees_operator(it, op.schema.as_deref(), &types));
        let mut all: Vec<Candidate<'_>> = built_in
            .map(|it| Candidate { args: it.function.args, variadic: false, index: BUILT_IN })
            .collect();
        // Of two operators with the same operands, the first in the path counts.
        for (index, args) in params.iter().map(Vec::as_slice).enumerate() {
            let is_same = |other: &Candidate<'_>| match own.get(other.index) {
                Some(earlier) => earlier.types() == own[index].types(),
                None => other.args == args && !has_domain(own[index].types()),
            };
            let extension =
                extension_with_auxiliary(own[index]).and_then(|it| self.catalog.extension(it.name));
            let of_member = extension.and_then(|it| place(Some(it.schema)));
            let of_own = place(own[index].schema);
            if of_own < place(Some(system::PG_CATALOG)) && (of_member.is_none() || of_own < of_member) {
                all.retain(|other| other.index != BUILT_IN || !is_same(other));
            }
            if !all.iter().any(is_same) {
                all.push(Candidate { args, variadic: false, index });
            }
        }
        match self.choose_declared(&all, &|index| Some(own.get(index)?.types()), operands, true) {
            Choice::One(index) => Ok(own.get(index).map(|it| Arc::clone(it))),
            Choice::Several if !own.is_empty() => Err(super::call::ambiguous_operator(op, &types)),
            _ => Ok(None),
        }
    }
}
