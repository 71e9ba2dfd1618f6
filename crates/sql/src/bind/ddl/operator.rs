//! CREATE OPERATOR and ALTER OPERATOR … SET.

use catalog::{Auxiliary, ESTIMATORS, OperatorDefinition, OperatorHints, RoutineKind, RoutineType, system};
use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::function::{self, ArgType, Function, ReturnType};

use super::{full, invalid_definition};
use crate::bind::Binder;
use crate::bind::duplicates::duplicated_extension;
use crate::parse::ast::{AuxiliaryName, DefinitionOption, Name};

impl Binder<'_> {
    pub(super) fn new_operator(
        &mut self,
        name: &AuxiliaryName,
        options: &[DefinitionOption],
    ) -> Result<Auxiliary> {
        let is_function = |option: &&DefinitionOption| matches!(option.0.as_str(), "function" | "procedure");
        let (_, function) = options
            .iter()
            .rfind(is_function)
            .ok_or_else(|| invalid_definition("operator function must be specified"))?;
        if name.types.iter().any(|ty| ty.name.setof) {
            return Err(invalid_definition("SETOF type not allowed for operator argument"));
        }
        let operands = self.auxiliary_types(name)?;
        if operands.is_empty() {
            return Err(invalid_definition("operator argument types must be specified"));
        }
        let (function, result) = self.function_taking(function, &operands)?;
        let mut hints = OperatorHints::default();
        for option in options.iter().filter(|option| !is_function(option)) {
            self.set_operator_hint(&mut hints, option)?;
        }
        if operands.len() == 1 && hints.commutator.is_some() {
            return Err(invalid_definition("only binary operators can have commutators"));
        }
        let of_conditions = [
            (hints.negator.is_some(), "have negators"),
            (hints.restrict != 0, "have restriction selectivity"),
            (hints.join != 0, "have join selectivity"),
            (hints.merges, "merge join"),
            (hints.hashes, "hash"),
        ];
        if let Some((_, what)) = of_conditions.iter().find(|(is_set, _)| *is_set)
            && result.exact() != Some(datum::Type::Bool)
        {
            return Err(invalid_definition(format!("only boolean operators can {what}")));
        }

        Ok(Auxiliary::Operator(OperatorDefinition { operands, function, hints }))
    }

    pub(super) fn set_operator_hint(
        &self,
        hints: &mut OperatorHints,
        (name, value): &DefinitionOption,
    ) -> Result<()> {
        let word = value.last().map_or("", |last| last.text.as_str());
        let other = || -> Result<_> {
            let is_built_in = matches!(value.as_slice(), [schema, _] if schema.text == "pg_catalog");
            let schema = if is_built_in { system::PG_CATALOG } else { self.new_name(value, false)?.schema };
            Ok(Some((schema, word.to_owned())))
        };
        let estimator = |is_join: bool| match ESTIMATORS
            .iter()
            .find(|(known, _)| *known == word && known.ends_with("joinsel") == is_join)
        {
            Some((_, oid)) => Ok(*oid),
            None if matches!(word, "" | "none") => Ok(0),
            None => Err(Error::new(
                sqlstate::UNDEFINED_FUNCTION,
                format!("{name} estimator {word} does not exist"),
            )),
        };
        let is_on = !matches!(word, "false" | "off" | "0");
        match name.as_str() {
            "commutator" => hints.commutator = other()?,
            "negator" => hints.negator = other()?,
            "restrict" => hints.restrict = estimator(false)?,
            "join" => hints.join = estimator(true)?,
            "hashes" => hints.hashes = is_on,
            "merges" | "sort1" | "sort2" | "ltcmp" | "gtcmp" => hints.merges = is_on,
            _ => {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("operator attribute \"{name}\" not recognized"),
                ));
            }
        }
        Ok(())
    }

    /// The OID and the result of the user's or built-in function that takes exactly these types.
    pub(super) fn function_taking(&self, name: &[Name], types: &[RoutineType]) -> Result<(u32, RoutineType)> {
        let (schema, last) = self.split_name(name)?;
        let routines = self.routines_named(name)?.into_iter();
        let mut routines = routines.filter(|it| duplicated_extension(it, self.catalog).is_none());
        if let Some(routine) =
            routines.find(|it| it.inputs().map(|param| param.ty.oid()).eq(types.iter().map(|ty| ty.oid())))
        {
            if routine.kind != RoutineKind::Function || routine.set {
                return Err(invalid_definition(format!(
                    "{} is not a function that returns one value",
                    routine.signature()
                )));
            }
            return Ok((routine.id.0, routine.returns));
        }
        let is_meant = |it: &&Function| {
            let is_found = match datum::extensions::of_member(it.oid) {
                Some(_) => self.has_function(it.oid),
                None => schema.is_none_or(|schema| schema.text == "pg_catalog"),
            };
            let wanted = types.iter().map(|ty| ty.exact().map(ArgType::Exact));
            is_found && it.oid != 0 && !it.variadic && it.args.iter().copied().map(Some).eq(wanted)
        };
        match function::functions(&last.text).iter().find(is_meant) {
            Some(Function { oid, ret: ReturnType::Exact(ty), .. }) => Ok((*oid, RoutineType::of(*ty))),
            _ => {
                let shown: Vec<String> = types.iter().map(ToString::to_string).collect();
                let message = format!("function {}({}) does not exist", full(name), shown.join(", "));
                Err(Error::new(sqlstate::UNDEFINED_FUNCTION, message))
            }
        }
    }
}
