//! Which Raft groups have the [large values](datum::apart) of the rows of others. No I/O.
//!
//! Few transactions may use a value, so its range has no [tie](crate::ties) to that of its row. Its key shows the row.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, Span};
use catalog::{Descriptor, IndexId, KeyOwner, Snapshot};
use datum::apart;

use crate::plan::{RangeView, View};

/// For [`View::primary_indexes`]. It goes through the catalog only if they may be needed.
pub fn primary_indexes(view: &View, catalog: &Snapshot) -> BTreeMap<u32, IndexId> {
    let storages: BTreeSet<u32> = view.ranges.values().filter_map(storage_of_values).collect();
    if storages.is_empty() || !view.ranges.values().any(RangeView::is_in_use) {
        return BTreeMap::new();
    }
    let primary_index = |(_, descriptor): (_, &Descriptor)| match descriptor {
        Descriptor::Table(table) if storages.contains(&table.storage_id) => {
            Some((table.storage_id, table.indexes.first()?.id))
        }
        _ => None,
    };
    catalog.descriptors().filter_map(primary_index).collect()
}

/// Each group whose ranges all begin among large values, and then the group that has the row of its first value.
pub(crate) fn groups_with_rows(view: &View) -> Vec<[GroupId; 2]> {
    if view.primary_indexes.is_empty() {
        return Vec::new();
    }
    let mut starts: BTreeMap<Key, GroupId> = BTreeMap::new();
    for (id, range) in &view.ranges {
        starts.extend(range.spans().map(|span| (span.start.clone(), *id)));
    }
    let with_rows = |(values, range): (&GroupId, &RangeView)| {
        let primary_index = *view.primary_indexes.get(&storage_of_values(range)?)?;
        let row = apart::row_key(range.span.start.as_bytes(), primary_index);
        let (_, rows) = starts.range::<Key, _>(..=row).next_back()?;
        (rows != values).then_some([*values, *rows])
    };
    view.ranges.iter().filter_map(with_rows).collect()
}

/// The storage in which a group begins, if all its ranges begin among large values.
fn storage_of_values(group: &RangeView) -> Option<u32> {
    let has_values = |span: &Span| apart::column_of_key(span.start.as_bytes()).is_some();
    let owner = KeyOwner::of(group.span.start.as_bytes())?;
    group.spans().all(has_values).then_some(owner.storage)
}
