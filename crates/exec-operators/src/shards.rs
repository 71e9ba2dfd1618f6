//! What the scans of indexes in shards have in common (docs/internals/shard-reads.md).

mod merge;

use base::{Key, Span};
use catalog::Place;
use sql::plan::Scan;
use txn::ScanOptions;

pub(crate) use self::merge::ShardMerge;
use super::Cx;

base::threshold! {
    /// For tests: scans merge their shards even if no order is asked for. Rows then come as they would without a
    /// distribution column.
    MERGES_ALL: bool = false, Switch "test.merge_all_shard_scans", pinned false..=true;
}

/// Whether a scan must merge the rows of several shards, or of several parts of its index.
pub(super) fn is_merged(scan: &Scan) -> bool {
    scan.merged_keys > 0 || scan.merges_shards() || (MERGES_ALL.get() && scan.shard_count().is_some())
}

/// The shard of a key; 0 outside of shards.
pub(super) fn shard_of(key: &Key) -> u16 {
    match Place::of(key.as_bytes()) {
        Some((Place::Shard(_, shard), _)) => shard,
        _ => 0,
    }
}

/// Whether sorted spans lie in more than one shard.
pub(super) fn are_spread(spans: &[Span]) -> bool {
    matches!(spans, [first, .., last] if shard_of(&first.start) != shard_of(&last.start))
}

/// A key without its shard. These bytes have the order of the index.
pub(super) fn in_index(key: &Key) -> &[u8] {
    Place::of(key.as_bytes()).map_or(key.as_bytes(), |(_, rest)| rest)
}

/// Puts the primary keys that a scan reads into its order, if they lie in shards.
pub(super) fn sort_keys(scan: &Scan, keys: &mut [Key]) {
    let has_regions = scan.table.region_column().is_some() && !scan.finds_homes();
    if (has_regions || scan.table.sharding.is_some()) && (scan.ordered || MERGES_ALL.get()) {
        keys.sort_unstable_by(|a, b| in_index(a).cmp(in_index(b)));
    }
}

/// The place of a shard in an order in which neighbours are far apart, so that they mostly lie at different nodes.
pub(super) fn scattered(shard: u16) -> u16 {
    shard.reverse_bits()
}

/// Whether scans read this key now. See [`super::StatementState::only_shards`].
pub(super) fn is_read(key: &Key, cx: &Cx<'_>) -> bool {
    cx.state.only_shards.as_ref().is_none_or(|shards| match Place::of(key.as_bytes()) {
        Some((Place::Shard(_, shard), _)) => shards.contains(&shard),
        _ => true,
    })
}

/// A locking scan needs a request for each span. So one batch first finds the spans at other nodes that have no row to
/// lock. If `span` is one of them, it now counts as read, and this returns how many rows were examined.
pub(super) async fn pass_if_empty(
    span: &Span,
    later: &[Span],
    options: &ScanOptions,
    cx: &mut Cx<'_>,
) -> Option<u64> {
    let first_row = ScanOptions { lock: None, row_limit: 0, first_rows: 1, ..options.clone() };
    if cx.tx.is_far(&span.start, &span.end) {
        cx.tx.read_first_pages(span, later, &first_row).await;
    }
    cx.tx.pass_if_empty(span, &first_row)
}
