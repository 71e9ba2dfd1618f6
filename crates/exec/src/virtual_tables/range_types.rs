//! pg_range, and what pg_type and pg_opclass say about range types.

use catalog::system_tables::pg_catalog::PG_RANGE;
use datum::builtin::range::{FAMILIES, family};
use datum::{Batch, Datum, Result, Type};

use super::rows::Rows;
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_RANGE, pg_range)];

/// The B-tree operator class of all range types: OID, family, name, input type.
pub(super) const RANGE_CLASS: (u32, u32, &str, u32) = (10076, 3901, "range_ops", 3831);
/// The same for multirange types.
pub(super) const MULTIRANGE_CLASS: (u32, u32, &str, u32) = (10080, 4199, "multirange_ops", 4537);

/// The typtype and the operator class of a range or multirange type.
pub(super) fn kind(ty: Type) -> Option<(&'static str, u32)> {
    let is_range = Type::Builtin(family(ty)?.range) == ty;
    Some(if is_range { ("r", RANGE_CLASS.0) } else { ("m", MULTIRANGE_CLASS.0) })
}

fn pg_range(_: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_RANGE);
    for family in FAMILIES {
        rows.push([
            ("rngtypid", Datum::Oid(Type::Builtin(family.range).oid())),
            ("rngsubtype", Datum::Oid(family.element.oid())),
            ("rngmultitypid", Datum::Oid(Type::Builtin(family.multirange).oid())),
            ("rngsubopc", Datum::Oid(super::types::operator_class(family.element))),
        ]);
    }
    Ok(rows.done())
}
