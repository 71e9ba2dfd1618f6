//! Divides keys into requests and pieces.

use backup_files::Layer;
use base::{Key, Span};
use catalog::{KeyOwner, ShardGroup, keys};
use datum::apart;
use jobs::{NewPiece, encode};
use proto::{RangeStatus, ShardFilter};

/// Each piece reads all small increments. So if there are many, there are few pieces.
const PIECES_MAX_WITH_PASSES: usize = 8;
/// The bytes of a system key that say what it is.
const SYSTEM_KIND_BYTES: usize = 3;

base::threshold! {
    /// The most pieces of a backup or restore. Each node reads the records of all pieces once a second.
    PIECES_MAX: usize = 256, Count "backup.pieces", drawn 1..=8;
}

/// Fewer spans that cover these sorted ones: one for each kind of system key, and at most `rows_max` for rows.
/// The large values of a table share one, because most columns have none.
pub fn hulls(spans: &[Span], rows_max: usize) -> Vec<Span> {
    let first_row = keys::first_row();
    let (system, rows) = spans.split_at(spans.partition_point(|span| span.start < first_row));
    let kinds = system.chunk_by(|a, b| {
        a.start.as_bytes().get(..SYSTEM_KIND_BYTES) == b.start.as_bytes().get(..SYSTEM_KIND_BYTES)
    });
    let rows: Vec<Span> = rows.chunk_by(are_values_of_one_table).filter_map(hull).collect();
    kinds.chain(rows.chunks(rows.len().div_ceil(rows_max).max(1))).filter_map(hull).collect()
}

/// The exports that cover these sorted parts of indexes: [`hulls`] outside of shards, and one for each group.
pub fn exports(spans: &[Span], rows_max: usize) -> Vec<(Span, Option<ShardFilter>)> {
    let group_of = |span: &Span| ShardGroup::of_key(&span.start);
    let index_of = |span: &Span| {
        KeyOwner::of(span.start.as_bytes()).and_then(|owner| Some((owner.storage, owner.index?)))
    };
    let (outside, inside) = spans.split_at(spans.partition_point(|span| group_of(span).is_none()));
    let mut exports: Vec<_> = hulls(outside, rows_max).into_iter().map(|span| (span, None)).collect();
    for group in inside.chunk_by(|a, b| group_of(a) == group_of(b)) {
        let filter = ShardFilter::new(group.iter().filter_map(index_of));
        exports.extend(hull(group).map(|span| (span, Some(filter))));
    }
    exports
}

/// Whether both spans have large values of the same storage, in the same place.
fn are_values_of_one_table(a: &Span, b: &Span) -> bool {
    let table_of = |span: &Span| {
        let owner = KeyOwner::of(span.start.as_bytes())?;
        apart::column_of(owner.index?).map(|_| (owner.place, owner.storage))
    };
    table_of(a).is_some_and(|table| table_of(b) == Some(table))
}

fn hull(spans: &[Span]) -> Option<Span> {
    Some(Span::new(spans.first()?.start.clone(), spans.last()?.end.clone()))
}

/// Whether one of these sorted spans overlaps another.
fn any_overlaps(spans: &[Span], other: &Span) -> bool {
    spans.get(spans.partition_point(|span| span.end <= other.start)).is_some_and(|span| span.overlaps(other))
}

fn piece(span: &Span, weight: u64) -> NewPiece {
    NewPiece { input: encode(span), weight, near: None }
}

/// Pieces that cover the keyspace, for reading these sorted spans near their leaseholders.
pub fn pieces_of_ranges(ranges: &[RangeStatus], spans: &[Span]) -> Vec<NewPiece> {
    let mut ranges: Vec<&RangeStatus> =
        ranges.iter().filter(|range| any_overlaps(spans, &range.descriptor.span)).collect();
    // The list is put together from several nodes, and may show ranges before and after a split.
    ranges.sort_by_key(|range| &range.descriptor.span.start);
    ranges.dedup_by_key(|range| &range.descriptor.span.start);
    let groups: Vec<&[&RangeStatus]> =
        ranges.chunks(ranges.len().div_ceil(PIECES_MAX.get()).max(1)).collect();
    let mut pieces = Vec::new();
    let mut start = Key::MIN;
    for (index, group) in groups.iter().enumerate() {
        let end = groups.get(index + 1).map_or(Key::MAX, |next| next[0].descriptor.span.start.clone());
        let span = Span::new(std::mem::replace(&mut start, end.clone()), end);
        let near = group.iter().max_by_key(|range| range.bytes).and_then(|range| range.leaseholder);
        pieces.push(NewPiece { near, ..piece(&span, group.iter().map(|range| range.bytes).sum()) });
    }
    if pieces.is_empty() { vec![piece(&Span::all(), 1)] } else { pieces }
}

/// Pieces that cover these sorted spans, for reading them from the files of a path.
pub fn pieces_of_files(path: &[Layer], spans: &[Span], limits: &backup_files::Limits) -> Vec<NewPiece> {
    let span_of = |file: &backup_files::FileRef| Span::new(file.first.clone(), file.last.next());
    let files = path.iter().flat_map(|layer| layer.manifest.data_files());
    let mut wanted: Vec<(&Key, u64)> = files
        .filter(|file| any_overlaps(spans, &span_of(file)))
        .map(|file| (&file.first, file.bytes))
        .collect();
    wanted.sort();
    let count = if path.len() > limits.merge_runs { PIECES_MAX_WITH_PASSES } else { PIECES_MAX.get() };
    let total = wanted.iter().fold(0_u64, |total, (_, bytes)| total.saturating_add(*bytes));
    let piece_bytes = (total / count as u64).max(limits.file_bytes as u64 / 8);
    // A piece passes over keys that are not wanted, but not over a whole file of the full backup.
    let full: Vec<Span> =
        path.iter().take(1).flat_map(|layer| layer.manifest.data_files()).map(span_of).collect();
    let has_no_file = |a: &Span, b: &Span| {
        full.get(full.partition_point(|file| file.start < a.end)).is_none_or(|file| file.end > b.start)
    };
    let (mut pieces, mut wanted) = (Vec::new(), wanted.into_iter().peekable());
    for Span { mut start, end } in spans.chunk_by(has_no_file).filter_map(hull) {
        let mut weight = 0_u64;
        while let Some((first, bytes)) = wanted.next_if(|(first, _)| **first < end) {
            if weight >= piece_bytes && *first > start {
                let span = Span::new(std::mem::replace(&mut start, first.clone()), first.clone());
                pieces.push(piece(&span, std::mem::take(&mut weight)));
            }
            weight = weight.saturating_add(bytes);
        }
        pieces.push(piece(&Span::new(start, end), weight));
    }
    pieces
}

#[cfg(test)]
mod tests {
    use catalog::DescriptorId;

    use super::*;

    #[test]
    fn hulls_join_no_keys_of_different_kinds() {
        let ids = [1, 2, 3, 4, 5];
        let sequences = ids.map(|id| Span::point(keys::sequence(DescriptorId(id))));
        let statistics = ids.map(|id| Span::point(keys::statistics(DescriptorId(id))));
        let rows = ids.map(|id| keys::index_span(id, 1));
        let all = [sequences.clone(), statistics.clone(), rows.clone()].concat();
        let expected =
            [&sequences[..], &statistics, &rows[..3], &rows[3..]].map(|spans| hull(spans).unwrap());
        assert_eq!(hulls(&all, 2), expected);
        assert_eq!(hulls(&rows, usize::MAX), rows);
        assert_eq!(hulls(&[], 1), []);
    }

    #[test]
    fn the_large_values_of_a_table_are_one_span() {
        let values = |storage: u32, column: u32| keys::index_span(storage, apart::index_of(column));
        let all = [keys::index_span(7, 1), values(7, 2), values(7, 3), values(7, 9), values(8, 2)];
        assert_eq!(hulls(&all, usize::MAX), [all[0].clone(), hull(&all[1..4]).unwrap(), all[4].clone()]);
    }

    #[test]
    fn one_export_reads_exactly_the_chosen_indexes_of_a_group() {
        let group = ShardGroup { database: DescriptorId(7), number: 0, shard_count: 300 };
        let in_shard = |place: catalog::Place| {
            [(9, 1), (9, 255), (255, u32::MAX)]
                .map(|(storage, index)| Span::prefix(place.prefix(storage, Some(index))))
        };
        let parts: Vec<Span> = group.places().flat_map(in_shard).collect();
        let all = exports(&parts, 32);
        let [(span, Some(filter))] = &all[..] else { panic!("{all:?}") };
        for mut rest in [span.clone(), group.span()] {
            let mut found = Vec::new();
            while let Some(next) = filter.first_in(&rest) {
                assert!(filter.contains(&next.start) && !filter.contains(&next.end));
                rest.start = next.end.clone();
                found.push(next);
            }
            assert_eq!(found, parts);
        }
    }
}
