//! Which columns of a table can have values that lie [apart](datum::apart).
//!
//! The values of each such column are an index without a descriptor. So they are dropped with their column.

use datum::{Type, apart};

use super::{ColumnDescriptor, ColumnId, IndexDescriptor, IndexId, IndexKeyKind, TableDescriptor};

/// Values of `varchar(n)` and `char(n)` up to this length always lie in their rows.
const SHORT_LENGTH_MAX: usize = 1000;

impl ColumnDescriptor {
    /// Whether its large values lie apart, unless it belongs to the primary key.
    pub fn may_lie_apart(&self) -> bool {
        let is_short = matches!(self.ty.ty, Type::Varchar | Type::Bpchar)
            && self.ty.length().is_some_and(|length| length <= SHORT_LENGTH_MAX);
        apart::fits_type(self.ty.ty) && !is_short
    }
}

impl TableDescriptor {
    /// The columns whose large values lie apart, with their positions. A view has none.
    pub fn columns_apart(&self) -> impl Iterator<Item = (usize, &ColumnDescriptor)> {
        self.columns.iter().enumerate().filter(|(_, column)| {
            let key = IndexKeyKind::Column(column.id);
            column.may_lie_apart()
                && self.indexes.first().is_some_and(|primary| primary.keys.iter().all(|it| it.what != key))
        })
    }

    /// Whether it is one of [`TableDescriptor::columns_apart`].
    pub fn may_store_apart(&self, column: ColumnId) -> bool {
        self.columns_apart().any(|(_, it)| it.id == column)
    }

    /// The indexes with the large values of its columns.
    pub fn value_indexes(&self) -> impl Iterator<Item = IndexId> {
        self.columns_apart().map(|(_, column)| apart::index_of(column.id))
    }

    /// Its indexes, and then [`TableDescriptor::value_indexes`].
    pub fn stored_indexes(&self) -> impl Iterator<Item = IndexId> {
        self.indexes.iter().map(|index| index.id).chain(self.value_indexes())
    }

    /// The ascending ids at which a zone may begin in its storage, each with the index whose zone that is. Large values
    /// lie among the secondary indexes, but have the zone of their rows.
    pub fn zone_starts(&self) -> Vec<(IndexId, &IndexDescriptor)> {
        let mut starts: Vec<_> = self.indexes.iter().map(|index| (index.id, index)).collect();
        let rows = self.indexes.first().filter(|_| self.value_indexes().next().is_some());
        starts.extend(rows.map(|rows| (apart::FIRST_INDEX, rows)));
        starts.sort_by_key(|(id, _)| *id);
        starts
    }
}
