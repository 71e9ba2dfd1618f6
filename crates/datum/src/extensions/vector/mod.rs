//! The types of pgvector: `vector` and `halfvec` ([`dense`]), and `sparsevec` ([`sparse`]).
//!
//! This file has their definitions and casts. All elements are finite.

pub mod dense;
pub mod element;
pub mod sparse;

use self::element::{Element, Half, Single};
use crate::builtin::{Builtin, Cast, Definition, Modifier, Order, facts};
use crate::cast::CastContext::{self, Assignment, Implicit};
use crate::error::{Error, Result, invalid, sqlstate};
use crate::settings::FormatSettings;
use crate::types::TypeFacts;
use crate::{ColumnType, Datum, Type, get};

/// `vector`
pub const VECTOR_TYPE: Type = Type::Builtin(Builtin::Vector);
/// `halfvec`
pub const HALFVEC_TYPE: Type = Type::Builtin(Builtin::Halfvec);
/// `sparsevec`
pub const SPARSEVEC_TYPE: Type = Type::Builtin(Builtin::Sparsevec);

/// The most elements that a value stores.
const ELEMENTS_MAX: usize = 16_000;
const SPARSE_DIMENSIONS_MAX: usize = 1_000_000_000;

pub(crate) static VECTOR: Definition = Definition {
    operator_class: Some((15_193, 15_192, "vector_ops", "vector_ops")),
    casts: &[
        cast(Type::Array(&Type::Int4), VECTOR_TYPE, Assignment),
        cast(Type::Array(&Type::Float4), VECTOR_TYPE, Assignment),
        cast(Type::Array(&Type::Float8), VECTOR_TYPE, Assignment),
        cast(Type::Array(&Type::Numeric), VECTOR_TYPE, Assignment),
        cast(VECTOR_TYPE, Type::Array(&Type::Float4), Implicit),
        cast(VECTOR_TYPE, HALFVEC_TYPE, Implicit),
        cast(VECTOR_TYPE, SPARSEVEC_TYPE, Implicit),
    ],
    ..dense_type::<Single>("vector", 15_194, ["vector_in", "vector_out", "vector_recv", "vector_send"])
};

pub(crate) static HALFVEC: Definition = Definition {
    operator_class: Some((15_191, 15_190, "halfvec_ops", "halfvec_ops")),
    casts: &[
        cast(Type::Array(&Type::Int4), HALFVEC_TYPE, Assignment),
        cast(Type::Array(&Type::Float4), HALFVEC_TYPE, Assignment),
        cast(Type::Array(&Type::Float8), HALFVEC_TYPE, Assignment),
        cast(Type::Array(&Type::Numeric), HALFVEC_TYPE, Assignment),
        cast(HALFVEC_TYPE, Type::Array(&Type::Float4), Assignment),
        cast(HALFVEC_TYPE, VECTOR_TYPE, Assignment),
        cast(HALFVEC_TYPE, SPARSEVEC_TYPE, Implicit),
    ],
    ..dense_type::<Half>("halfvec", 15_196, ["halfvec_in", "halfvec_out", "halfvec_recv", "halfvec_send"])
};

pub(crate) static SPARSEVEC: Definition = Definition {
    order: Order::Bytes,
    operator_class: Some((15_189, 15_188, "sparsevec_ops", "sparsevec_ops")),
    modifier: Some(Modifier {
        parse: |numbers| parse_modifier(Builtin::Sparsevec, numbers),
        apply: |bytes, expected, _| {
            expect_dimensions(expected as usize, sparse::Sparse::unpack(bytes)?.dimensions)?;
            Ok(bytes.to_vec())
        },
    }),
    casts: &[
        cast(Type::Array(&Type::Int4), SPARSEVEC_TYPE, Assignment),
        cast(Type::Array(&Type::Float4), SPARSEVEC_TYPE, Assignment),
        cast(Type::Array(&Type::Float8), SPARSEVEC_TYPE, Assignment),
        cast(Type::Array(&Type::Numeric), SPARSEVEC_TYPE, Assignment),
        cast(SPARSEVEC_TYPE, VECTOR_TYPE, Assignment),
        cast(SPARSEVEC_TYPE, HALFVEC_TYPE, Assignment),
    ],
    ..Definition::new(
        type_facts(
            Builtin::Sparsevec,
            "sparsevec",
            15_198,
            ["sparsevec_in", "sparsevec_out", "sparsevec_recv", "sparsevec_send"],
        ),
        sparse::input,
        sparse::output,
        sparse::receive,
        sparse::send,
    )
};

const fn type_facts(ty: Builtin, name: &'static str, oid: u32, functions: [&'static str; 4]) -> TypeFacts {
    TypeFacts { storage: 'e', ..facts(ty, name, oid, oid + 1, 'U', functions) }
}

const fn dense_type<E: Element>(name: &'static str, oid: u32, functions: [&'static str; 4]) -> Definition {
    Definition {
        order: Order::Keyed,
        modifier: Some(Modifier { parse: dense::modifier::<E>, apply: dense::apply_modifier::<E> }),
        ..Definition::new(
            type_facts(E::TYPE, name, oid, functions),
            dense::input::<E>,
            dense::output::<E>,
            dense::receive::<E>,
            dense::send::<E>,
        )
    }
}

const fn cast(from: Type, to: Type, context: CastContext) -> Cast {
    Cast { from, to, context, convert }
}

/// Converts among the three types and arrays of numbers. The caller applies the modifier.
fn convert(value: &Datum, to: ColumnType, _: &FormatSettings) -> Result<Datum> {
    let Type::Builtin(target) = to.ty else {
        let items: Vec<Datum> = dense::elements(value)?.into_iter().map(Datum::Float4).collect();
        return Ok(Datum::array(Type::Float4, items));
    };
    let elements = match value {
        Datum::Array(_) => array_elements(value)?,
        Datum::Packed(Builtin::Sparsevec, _) => sparse::Sparse::of(value)?.to_dense(target)?,
        _ => dense::elements(value)?,
    };
    match target {
        Builtin::Sparsevec => {
            let entries = (0..).zip(elements.iter().copied()).collect();
            sparse::Sparse { dimensions: elements.len(), entries }.value()
        }
        _ => dense::value(target, &elements),
    }
}

fn array_elements(value: &Datum) -> Result<Vec<f32>> {
    let array = get::arr(value)?;
    if !array.inner.is_empty() {
        return Err(bad_data("array must be 1-D"));
    }
    let element = |item: &Datum| match item {
        Datum::Null => Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "array must not contain nulls")),
        Datum::Int4(number) => Ok(*number as f32),
        Datum::Numeric(number) => number.to_f32(),
        other => get::f8(other).map(|number| number as f32),
    };
    array.items.iter().map(element).collect()
}

fn type_name(ty: Builtin) -> &'static str {
    ty.definition().facts.name
}

fn dimensions_max(ty: Builtin) -> usize {
    if ty == Builtin::Sparsevec { SPARSE_DIMENSIONS_MAX } else { ELEMENTS_MAX }
}

fn parse_modifier(ty: Builtin, numbers: &[i32]) -> Result<i32> {
    let (name, max) = (type_name(ty), dimensions_max(ty));
    match *numbers {
        [count] if count < 1 => Err(invalid(format!("dimensions for type {name} must be at least 1"))),
        [count] if count as usize > max => {
            Err(invalid(format!("dimensions for type {name} cannot exceed {max}")))
        }
        [count] => Ok(count),
        _ => Err(invalid("invalid type modifier")),
    }
}

/// Checks that a value of this type can have so many dimensions.
fn check_dimensions(ty: Builtin, count: usize) -> Result<()> {
    if count == 0 {
        return Err(bad_data(format!("{} must have at least 1 dimension", type_name(ty))));
    }
    if count > dimensions_max(ty) {
        let message = format!("{} cannot have more than {} dimensions", type_name(ty), dimensions_max(ty));
        return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok(())
}

/// Checks the dimensions of a value against those of its column or its aggregate.
pub fn expect_dimensions(expected: usize, found: usize) -> Result<()> {
    if expected == found {
        return Ok(());
    }
    Err(bad_data(format!("expected {expected} dimensions, not {found}")))
}

/// Checks that the operands of an operator have the same dimensions.
pub fn check_same_dimensions(ty: Builtin, left: usize, right: usize) -> Result<()> {
    if left == right {
        return Ok(());
    }
    Err(bad_data(format!("different {} dimensions {left} and {right}", type_name(ty))))
}

/// Checks the reserved field of a binary format.
fn check_unused(unused: i32) -> Result<()> {
    if unused == 0 { Ok(()) } else { Err(bad_data(format!("expected unused to be 0, not {unused}"))) }
}

#[cold]
fn bad_data(message: impl Into<String>) -> Error {
    Error::new(sqlstate::DATA_EXCEPTION, message)
}
