//! Which descriptors a node of version 0.2.0 cannot decode. They must wait for cluster version 6.
//!
//! The lists name what is old. So a new kind of descriptor, a new section or a new type needs no change here.

use datum::Result;
use sql_eval::released;

use super::first_release::types_of;
use super::reader::Reader;
use super::writer::Writer;
use super::{VERSION, encode};
use crate::descriptor::Descriptor;

const KINDS: [u8; 21] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 22, 23, 26, 27, 28];
const SECTIONS: [u8; 10] = [1, 2, 3, 4, 10, 11, 12, 13, 14, 25];

/// What version 0.2.0 lacks of a descriptor, as users call it. The binder checks the expressions in it.
pub fn unknown_to_second_release(descriptor: &Descriptor) -> Result<Option<&'static str>> {
    if encode(descriptor)?.get(1).is_some_and(|kind| !KINDS.contains(kind)) {
        return Ok(Some("this kind of object"));
    }
    let Descriptor::Table(table) = descriptor else { return Ok(None) };
    if !types_of(table).all(|ty| released::has_type(ty.ty)) {
        return Ok(Some("a column of this type"));
    }
    if table.indexes.iter().any(|index| index.is_inverted() && index.has_new_terms(table)) {
        return Ok(Some("an index with entries for ranges or networks"));
    }
    let mut sections = Writer::new(VERSION);
    sections.sections(table)?;
    let bytes = sections.done();
    let mut reader = Reader::new(&bytes);
    reader.byte()?;
    reader.sections((**table).clone())?;
    Ok(reader.section_tags.iter().any(|tag| !SECTIONS.contains(tag)).then_some("this feature of a table"))
}
