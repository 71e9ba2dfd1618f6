//! Which descriptors a node of the first release cannot decode. They must wait for the end of an upgrade.

use datum::{ColumnType, Result, Type};

use super::writer::Writer;
use super::{VERSION, encode};
use crate::descriptor::{Descriptor, IndexKeyKind, TableDescriptor};

/// The last kind of descriptor before functions and the other additions to SQL.
const LAST_KIND: u8 = 15;

/// The OIDs of the built-in types of the first release.
const TYPES: [u32; 41] = [
    16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 28, 30, 114, 194, 700, 701, 705, 1042, 1043, 1082, 1083,
    1114, 1184, 1186, 1266, 1700, 2202, 2203, 2204, 2205, 2206, 2249, 2278, 2950, 3734, 3769, 3802, 4089,
    4096, 4191,
];

/// What the first release lacks of a descriptor, as users call it. Roles, privileges, zones and hash-sharded indexes
/// are checked where they are created.
pub fn unknown_to_first_release(descriptor: &Descriptor) -> Result<Option<&'static str>> {
    if encode(descriptor)?.get(1).is_some_and(|kind| *kind > LAST_KIND) {
        return Ok(Some("this kind of object"));
    }
    let Descriptor::Table(table) = descriptor else { return Ok(None) };
    if !types_of(table).all(is_known) {
        return Ok(Some("a column of this type"));
    }
    let mut sections = Writer::new(VERSION);
    sections.sections(table)?;
    Ok((sections.done().len() > 1).then_some("this feature of a table"))
}

pub(super) fn types_of(table: &TableDescriptor) -> impl Iterator<Item = ColumnType> {
    let keys = table.indexes.iter().flat_map(|index| &index.keys).filter_map(|key| match key.what {
        IndexKeyKind::Expression(_, ty) => Some(ty),
        IndexKeyKind::Column(_) => None,
    });
    table.columns.iter().map(|column| column.ty).chain(keys)
}

fn is_known(ty: ColumnType) -> bool {
    let element = ty.ty.innermost();
    ty.named_domain().is_none() && (matches!(element, Type::Enum(_)) || TYPES.contains(&element.oid()))
}
