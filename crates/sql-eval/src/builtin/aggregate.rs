//! The aggregates of these types, other than `min` and `max`.

use datum::Datum;
use datum::answer::Answer;
use datum::builtin::{Builtin, bit};
use datum::error::Result;

use super::{money, range, xml};
use crate::aggregate::AggregateKind;
use crate::extensions::vector;

/// Adds a value to the result so far: `bit_and`, `bit_or`, `bit_xor`, `sum` and `range_intersect_agg`.
pub(crate) fn combine(kind: AggregateKind, so_far: &Datum, value: &Datum) -> Result<Datum> {
    let bitwise = |name, operation| {
        crate::builtin::bit::pairwise(bit::bits(so_far)?, bit::bits(value)?, name, operation).answer()
    };
    match (kind, value) {
        (AggregateKind::BitAnd, _) => bitwise("AND", |a, b| a & b),
        (AggregateKind::BitOr, _) => bitwise("OR", |a, b| a | b),
        (AggregateKind::BitXor, _) => bitwise("XOR", |a, b| a ^ b),
        (_, Datum::Packed(Builtin::Money, _)) => money::sum(so_far, value),
        (_, Datum::Packed(Builtin::Vector | Builtin::Halfvec, _)) => vector::arithmetic::sum(so_far, value),
        _ => range::functions::intersection_of(so_far, value),
    }
}

/// The result of `range_agg` or `xmlagg` for all its values.
pub(crate) fn collect(values: &[Datum]) -> Result<Datum> {
    let values: Vec<Datum> = values.iter().filter(|value| !value.is_null()).cloned().collect();
    match values.first() {
        Some(Datum::Packed(Builtin::Xml, _)) => xml::concatenated(&values),
        _ => range::functions::union_of(&values),
    }
}
