//! Composite types. A type is sent with its whole definition.

use base::encoding::DecodeError;

use super::value::take_type;
use super::{Decoded, Wire};
use crate::ColumnType;
use crate::composite::{CompositeDefinition, DEPTH_MAX, Field};

pub(super) fn put(definition: &CompositeDefinition, out: &mut Vec<u8>) {
    (definition.oid, definition.array_oid, definition.name.clone()).put(out);
    definition.shown.put(out);
    definition.fields.len().put(out);
    for field in definition.fields.iter() {
        (field.id, field.name.clone(), field.ty.typmod).put(out);
        field.ty.ty.put(out);
    }
    super::put_list::<u32>(&definition.field_oids, out);
}

/// `depth` is the number of types around this one. Each level of composite types can have an array type between.
pub(super) fn take(input: &mut &[u8], depth: usize) -> Decoded<CompositeDefinition> {
    if depth > 2 * DEPTH_MAX {
        return Err(DecodeError("a type is nested too deep"));
    }
    let (oid, array_oid, name) = Wire::take(input)?;
    let shown = Wire::take(input)?;
    let mut fields = Vec::new();
    for _ in 0..usize::take(input)? {
        let (id, name, typmod) = Wire::take(input)?;
        fields.push(Field { id, name, ty: ColumnType::with_typmod(take_type(input, depth + 1)?, typmod) });
    }
    let field_oids: Vec<u32> = Wire::take(input)?;
    Ok(CompositeDefinition {
        oid,
        array_oid,
        name,
        shown,
        fields: fields.into(),
        field_oids: field_oids.into(),
    })
}
