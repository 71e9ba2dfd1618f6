//! pg_range, and what pg_type and pg_opclass say about range types.

use std::sync::Arc;

use catalog::system_tables::pg_catalog::PG_RANGE;
use catalog::{CatalogView, TypeDescriptor};
use datum::builtin::range::{FAMILIES, family, is_range};
use datum::collation::C_OID;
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
    family(ty).map(|_| if is_range(ty) { ("r", RANGE_CLASS.0) } else { ("m", MULTIRANGE_CLASS.0) })
}

fn pg_range(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_RANGE);
    let snapshot = &ctx.catalog.snapshot;
    let is_range = |ty: &&Arc<TypeDescriptor>| ty.range().is_some_and(|range| !range.is_multirange);
    let users = ctx.objects.types().filter(is_range).filter_map(|ty| family(snapshot.type_of(ty)));
    let has_bytewise_default = ctx.catalog.default_collation().is_none_or(|own| own.is_bytewise());
    for family in FAMILIES.iter().copied().chain(users) {
        let collation = match family.range {
            Type::Range(range) if let Some(own) = range.definition().collation => own.oid(),
            // A dump must say that the type has the order of the bytes, if its database has another one.
            _ if family.element.is_collatable() && !has_bytewise_default => C_OID,
            _ => family.element.facts().collation,
        };
        rows.push([
            ("rngtypid", Datum::Oid(family.range.oid())),
            ("rngsubtype", Datum::Oid(family.element.oid())),
            ("rngmultitypid", Datum::Oid(family.multirange.oid())),
            ("rngcollation", Datum::Oid(collation)),
            ("rngsubopc", Datum::Oid(super::types::operator_class(family.element))),
        ]);
    }
    Ok(rows.done())
}
