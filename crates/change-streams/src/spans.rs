//! Chooses the spans that a reader exports.
//!
//! Each span costs a request in each window. A span over several tables also returns what lies between their rows, which
//! is dropped. So a few tables get a span each, and many are joined where few others lie between them.
//! The tables of one group of shards share one export, whose filter chooses their rows at the leaseholders.

use std::collections::{BTreeMap, BTreeSet};

use base::Span;
use catalog::{IndexId, Place, ShardGroup, Snapshot, TableSpans};
use proto::ShardFilter;

base::threshold! {
    /// A stream of more tables than this reads neighbouring tables with one export.
    SEPARATE_MAX: usize = 8, Count "streams.separate_tables", drawn 1..=4;
    /// The most exports for one window of a stream of many tables.
    SPANS_MAX: usize = 32, Count "streams.spans", drawn 1..=4;
}

/// The keys of one export.
pub(crate) type ExportedKeys = (Span, Option<ShardFilter>);

/// Exports that cover these indexes.
pub(crate) fn covering(all: &BTreeSet<TableSpans>, catalog: &Snapshot) -> Vec<ExportedKeys> {
    let mut by_group: BTreeMap<Option<ShardGroup>, Vec<(u32, IndexId)>> = BTreeMap::new();
    for spans in all {
        by_group.entry(spans.group).or_default().extend(spans.index.map(|index| (spans.storage, index)));
    }
    let mut exports = Vec::new();
    for (group, indexes) in by_group {
        match group {
            Some(group) => exports.push((group.span(), Some(ShardFilter::new(indexes)))),
            None => exports.extend(outside_of_shards(&indexes, catalog).into_iter().map(|span| (span, None))),
        }
    }
    exports
}

/// Spans that cover these sorted indexes, which are named by their storage.
fn outside_of_shards(indexes: &[(u32, IndexId)], catalog: &Snapshot) -> Vec<Span> {
    let mut others = Vec::new();
    if indexes.len() > SEPARATE_MAX.get() {
        let tables = catalog.databases().flat_map(|database| catalog.tables(database.id));
        let stored = tables.filter(|table| !table.indexes.is_empty() && !table.is_partitioned());
        others.extend(stored.map(|table| table.storage_id));
        others.sort_unstable();
    }
    joined(indexes, &others)
}

fn joined(indexes: &[(u32, IndexId)], storages: &[u32]) -> Vec<Span> {
    // For each index but the first: how many other tables lie just before it, and its position.
    let mut gaps: Vec<(usize, usize)> = Vec::new();
    for (at, pair) in indexes.windows(2).enumerate() {
        let after = storages.partition_point(|storage| *storage <= pair[0].0);
        gaps.push((storages.partition_point(|storage| *storage < pair[1].0).saturating_sub(after), at + 1));
    }
    if indexes.len() > SEPARATE_MAX.get() {
        gaps.retain(|(tables, _)| *tables > 0);
        gaps.sort_unstable_by(|a, b| b.cmp(a));
        gaps.truncate(SPANS_MAX.get() - 1);
    }
    let starts: BTreeSet<usize> = gaps.into_iter().map(|(_, at)| at).collect();
    let mut spans: Vec<Span> = Vec::new();
    for (at, (storage, index)) in indexes.iter().enumerate() {
        let span = Span::prefix(Place::Unsharded.prefix(*storage, Some(*index)));
        match spans.last_mut() {
            Some(last) if !starts.contains(&at) => last.end = span.end,
            _ => spans.push(span),
        }
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(watched: impl Iterator<Item = u32>) -> usize {
        let indexes: Vec<(u32, IndexId)> = watched.map(|storage| (storage, 1)).collect();
        let spans = joined(&indexes, &(0..1000).collect::<Vec<_>>());
        for (storage, index) in indexes {
            assert!(spans.iter().any(|span| span.contains_span(&catalog::keys::index_span(storage, index))));
        }
        spans.len()
    }

    #[test]
    fn the_number_of_requests_does_not_grow_with_the_tables() {
        assert_eq!(count(0..0), 0);
        assert_eq!(count(0..5), 5);
        assert_eq!(count(0..1000), 1);
        assert_eq!(count((0..400).chain(600..1000)), 2);
        assert_eq!(count((0..1000).step_by(2)), SPANS_MAX.get());
    }
}
