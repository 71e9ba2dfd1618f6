//! CREATE CAST.

use catalog::{Auxiliary, CastDefinition, CastMethod, RoutineType};
use datum::builtin::Builtin;
use datum::cast::{self, CastContext};
use datum::error::sqlstate;
use datum::{Error, Result, Type};

use crate::bind::Binder;
use crate::parse::ast::{AuxiliaryName, RoutineName};

fn invalid(message: &str) -> Error {
    Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message)
}

impl Binder<'_> {
    pub(super) fn new_cast(
        &mut self,
        name: &AuxiliaryName,
        method: &CastMethod<RoutineName>,
        context: CastContext,
        notices: &mut Vec<String>,
    ) -> Result<Auxiliary> {
        let types: [RoutineType; 2] =
            self.auxiliary_types(name)?.try_into().map_err(|_| Error::internal("a cast has two types"))?;
        let source = value_type(types[0], "source", notices)?;
        let target = value_type(types[1], "target", notices)?;
        if types[0].oid() == types[1].oid() {
            return Err(invalid("source data type and target data type are the same"));
        }
        // Other casts of arrays only follow from those of their elements.
        let may_be_listed = source.element().is_none()
            || (target.element().is_none() && datum::extensions::of_member(target.oid()).is_some());
        let is_listed = may_be_listed && cast::find(source, target).is_some_and(|it| !it.through_text);
        if is_listed && notices.is_empty() {
            let message = format!("cast from type {source} to type {target} already exists");
            return Err(Error::new(sqlstate::DUPLICATE_OBJECT, message));
        }
        let method = match method {
            CastMethod::Function(function) => {
                CastMethod::Function(self.cast_function(function, source, target)?)
            }
            CastMethod::InOut => CastMethod::InOut,
            CastMethod::Binary if holds_text(source) && holds_text(target) => CastMethod::Binary,
            CastMethod::Binary => {
                return Err(invalid("source and target data types are not physically compatible"));
            }
        };
        Ok(Auxiliary::Cast(CastDefinition { types, method, context }))
    }

    fn cast_function(&mut self, name: &RoutineName, source: Type, target: Type) -> Result<u32> {
        let inputs: Vec<RoutineType> = match &name.params {
            Some(params) => self.input_types(params)?,
            None => self.routine(name)?.inputs().map(|param| param.ty).collect(),
        };
        let (oid, result) = self.function_taking(&name.name, &inputs)?;
        let is_alike = |from: Type, to: Type| {
            cast::find(from, to).is_some_and(|it| it.binary_coercible && it.context == CastContext::Implicit)
        };
        let is_other = |at: usize, ty: Type| inputs.get(at).is_some_and(|own| own.exact() != Some(ty));
        Err(invalid(if !(1..=3).contains(&inputs.len()) {
            "cast function must take one to three arguments"
        } else if inputs[0].exact().is_some_and(|own| !is_alike(source, own)) {
            "argument of cast function must match or be binary-coercible from source data type"
        } else if is_other(1, Type::Int4) {
            "second argument of cast function must be type integer"
        } else if is_other(2, Type::Bool) {
            "third argument of cast function must be type boolean"
        } else if result.exact().is_none_or(|own| !is_alike(own, target)) {
            "return data type of cast function must match or be binary-coercible to target data type"
        } else {
            return Ok(oid);
        }))
    }
}

fn value_type(ty: RoutineType, side: &str, notices: &mut Vec<String>) -> Result<Type> {
    let declared = ty.declared().filter(|own| own.ty.category() != 'P');
    let declared = declared.ok_or_else(|| {
        Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("{side} data type {ty} is a pseudo-type"))
    })?;
    if declared.domain().is_some() {
        notices.push(format!("cast will be ignored because the {side} data type is a domain"));
    }
    Ok(declared.ty)
}

/// Whether PostgreSQL stores a value of this type as its text.
fn holds_text(ty: Type) -> bool {
    matches!(ty, Type::Text | Type::Varchar | Type::Json | Type::Builtin(Builtin::Xml | Builtin::Citext))
}
