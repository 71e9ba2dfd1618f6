//! Which columns of a table can have values that lie [apart](datum::apart).
//!
//! The values of each such column are an index without a descriptor. So they are dropped with their column.

use datum::{Type, apart};
use sql_eval::Expr;

use super::{
    ColumnDescriptor, ColumnId, IndexDescriptor, IndexId, IndexKeyKind, IndexState, KeyRules, TableDescriptor,
};
use crate::layout;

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

    /// The positions of the columns that an index reads beside the primary key. `exprs` are its keys and its predicate.
    pub fn index_inputs<'e>(
        &self,
        index: &IndexDescriptor,
        exprs: impl Iterator<Item = &'e Expr>,
    ) -> Vec<usize> {
        let named = layout::key_columns(index).into_iter().chain(index.include.iter().copied());
        let read = exprs.flat_map(Expr::columns).map(|at| at as usize);
        named.filter_map(|id| self.column_ordinal(id)).chain(read).collect()
    }

    /// The positions of the columns whose large values the writer of a row does not need. `assigned` has the positions
    /// that an update assigns to, and is `None` for a deletion. `inputs` gives [`TableDescriptor::index_inputs`].
    pub fn carried_columns(
        &self,
        assigned: Option<&[usize]>,
        inputs: impl Fn(&IndexDescriptor) -> Option<Vec<usize>>,
    ) -> Vec<usize> {
        let is_in_foreign_key = |id: ColumnId| self.foreign_keys.iter().any(|key| key.columns.contains(&id));
        let mut carried: Vec<usize> =
            self.columns_apart().filter(|(_, it)| !is_in_foreign_key(it.id)).map(|(at, _)| at).collect();
        let is_assigned = |at: &usize| assigned.is_some_and(|all| all.contains(at));
        // A row with a new key needs copies of its values (LV2), and the key of a partition may read any column.
        if carried.is_empty()
            || self.is_tree()
            || (self.is_partition() && assigned.is_some())
            || layout::primary_key_ordinals(self).iter().any(is_assigned)
        {
            return Vec::new();
        }
        for index in self.indexes.iter().skip(1) {
            let Some(inputs) = inputs(index) else { return Vec::new() };
            let is_plain = !index.unique && !index.is_exclusion() && index.rules == KeyRules::default();
            let keeps_entries =
                assigned.is_some() && index.state == IndexState::Public && !inputs.iter().any(is_assigned);
            if !is_plain || !keeps_entries {
                carried.retain(|at| !inputs.contains(at));
            }
        }
        carried
    }
}
