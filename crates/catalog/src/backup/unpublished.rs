//! [`Unpublished`]: indexes that a build, a restore or a load is filling.
//!
//! Backups have them from the start (B11). Otherwise the increment with their publication would have to copy them whole,
//! and all later increments would wait for it.

use base::Span;
use bytes::Bytes;
use datum::Result;

use super::{Contents, Part, PartKind, Scope};
use crate::{DescriptorId, TableSpans, encoding};

/// Indexes that are being filled. It is stored under [`crate::keys::unpublished`], since cluster version 9.
#[derive(Clone, Debug, PartialEq)]
pub struct Unpublished {
    /// The databases that will have them.
    pub databases: Vec<DescriptorId>,
    /// The tables that will have them. Empty for a restore.
    pub tables: Vec<DescriptorId>,
    /// The [hull](TableSpans::hull) of each. Its spans are those of the [`Part`]s that it will be.
    pub indexes: Vec<Span>,
}

impl Unpublished {
    /// Whether a backup with these contents will have all of them.
    pub fn belongs_to(&self, scope: &Scope, contents: &Contents) -> bool {
        let has_database = |id: &DescriptorId| contents.descriptors.contains(id);
        let has_rows = |id: &DescriptorId| contents.parts.iter().any(|part| part.kind == PartKind::Rows(*id));
        match scope {
            Scope::Cluster => true,
            Scope::Databases(_) => !self.databases.is_empty() && self.databases.iter().all(has_database),
            Scope::Tables(_) => !self.tables.is_empty() && self.tables.iter().all(has_rows),
        }
    }
}

/// The parts of the wanted ones of these stored records. A record may still name an index that was just published.
///
/// # Errors
/// XX001 if a record is invalid.
pub fn unpublished_parts(
    records: impl IntoIterator<Item = Bytes>,
    is_wanted: impl Fn(&Unpublished) -> bool,
) -> Result<Vec<Part>> {
    let mut spans = Vec::new();
    for bytes in records {
        let record = encoding::decode_unpublished(&bytes)?;
        if is_wanted(&record) {
            spans.extend(record.indexes.iter().flat_map(TableSpans::within));
        }
    }
    spans.sort();
    spans.dedup();
    Ok(spans.into_iter().map(|span| Part { span, kind: PartKind::Unpublished }).collect())
}

#[cfg(test)]
mod tests {
    use base::Key;

    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        let indexes = vec![Span::new(Key::new("a"), Key::new("b"))];
        let record = Unpublished { databases: vec![DescriptorId(5)], tables: vec![DescriptorId(7)], indexes };
        let bytes = b"\x01\x01\x05\x01\x07\x01\x01a\x01b";
        assert_eq!(encoding::encode_unpublished(&record), bytes);
        assert_eq!(encoding::decode_unpublished(bytes).unwrap(), record);
    }
}
