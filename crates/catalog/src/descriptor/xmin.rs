//! The system column xmin: the low 32 bits of the id of the transaction that has written a row.
//!
//! It follows the columns in the row's value, under an id that no other column has. Stored descriptors do not contain it,
//! so only the statements that name it decode it. Only the mark of a [reinserted](is_reinserted) row comes after it.

use std::sync::Arc;

use datum::row::ValueColumn;
use datum::{Datum, RowLayout, Type};

use super::{ColumnDescriptor, ColumnId, TableDescriptor};

/// The name of the column.
pub const XMIN: &str = "xmin";

/// Its id in stored rows.
pub const XMIN_ID: ColumnId = 1 << 24;

/// Its value in rows that were written without it. PostgreSQL has this id for frozen rows.
pub const FROZEN_XMIN: u32 = 2;

/// Whether the transaction that has inserted this value had deleted a row with the same key. An update drops the mark.
pub fn is_reinserted(value: &[u8]) -> bool {
    datum::row::has_entry(value, XMIN_ID + 1)
}

/// A value that ends with xmin, with the mark of [`is_reinserted`]. Since cluster version 7.
pub fn reinserted(value: &[u8]) -> Vec<u8> {
    let mut marked = value.to_vec();
    datum::row::append_null(&mut marked);
    marked
}

impl TableDescriptor {
    /// Whether this is a descriptor that [`TableDescriptor::with_xmin`] has made.
    pub fn has_xmin(&self) -> bool {
        self.columns.last().is_some_and(|column| column.id == XMIN_ID)
    }

    /// The table with xmin as a last, hidden column. Such a descriptor is only for scans, and is never stored.
    pub fn with_xmin(&self) -> Arc<TableDescriptor> {
        let mut table = self.clone();
        let column = ColumnDescriptor::hidden(XMIN_ID, XMIN, Type::Xid.into());
        table.columns.push(ColumnDescriptor { missing: Datum::Oid(FROZEN_XMIN), ..column });
        Arc::new(table)
    }
}

/// The layout of a primary index, with xmin as one more column.
pub(crate) fn layout_with_xmin(primary: &RowLayout) -> RowLayout {
    let mut layout = primary.clone();
    let missing = Datum::Oid(FROZEN_XMIN);
    layout.value.push(ValueColumn { ordinal: layout.width, id: XMIN_ID, ty: Type::Xid, missing });
    layout.width += 1;
    layout
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_the_same_with_and_without_xmin() {
        let value = vec![ValueColumn { ordinal: 0, id: 1, ty: Type::Int4, missing: Datum::Null }];
        let prefix = bytes::Bytes::new();
        let plain = RowLayout {
            prefix,
            shards: None,
            buckets: None,
            key: Vec::new(),
            unique_prefix: None,
            value,
            width: 1,
        };
        let versioned = layout_with_xmin(&plain);
        let decoded = |layout: &RowLayout, value: &[u8]| {
            let mut row = Vec::new();
            layout.decoder(None).decode(&[], value, &mut row).unwrap();
            row
        };
        let mut bytes = plain.encode_value(&[Datum::Int4(5)]).unwrap();
        assert_eq!(decoded(&versioned, &bytes), [Datum::Int4(5), Datum::Oid(FROZEN_XMIN)]);
        let length = bytes.len();
        plain.append_to_value(XMIN_ID, &Datum::Oid(9), &mut bytes);
        assert_eq!((bytes[length] >> 3, &bytes[length + 1..]), (31, &[255, 255, 63, 18][..]));
        assert_eq!(bytes, versioned.encode_value(&[Datum::Int4(5), Datum::Oid(9)]).unwrap());
        assert_eq!(decoded(&plain, &bytes), [Datum::Int4(5)]);
        let marked = reinserted(&bytes);
        assert_eq!(marked[bytes.len()..], [8]);
        assert!(is_reinserted(&marked) && !is_reinserted(&bytes) && !is_reinserted(&bytes[..length]));
        assert_eq!(decoded(&versioned, &marked), [Datum::Int4(5), Datum::Oid(9)]);
    }
}
