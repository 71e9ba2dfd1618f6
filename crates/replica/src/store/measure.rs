//! What SQL and the console show of the replicas of a node: the sizes of their data, and their row locks.

use base::{GroupId, RangeId, Span};
use proto::{KvError, RowLockStatus};
use storage::{Space, keys, size};

use super::Store;
use crate::replica::Replica;

/// A node reports at most this many row locks that nobody waits for.
const UNCONTESTED_LOCKS_MAX: usize = 10_000;

impl Store {
    /// The sizes of spans of a range before compression.
    ///
    /// # Errors
    /// If the engine cannot be read, or this node has no replica of the range.
    pub async fn uncompressed_sizes(&self, group: GroupId, spans: Vec<Span>) -> Result<Vec<u64>, KvError> {
        self.0.get(group).ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        let data = self.0.shared.engines.data.clone();
        let measure = move || -> storage::Result<Vec<u64>> {
            spans.iter().map(|span| size::uncompressed(&*data, span)).collect()
        };
        self.0.shared.env.run_blocking(measure).await.map_err(|e| e.into_kv(group))
    }

    /// For each range that this node leads, the bytes that [`Store::size`] does not count because they are in no file
    /// yet. A range that cannot be read is left out.
    pub async fn unflushed_sizes(&self) -> Vec<(RangeId, u64)> {
        let (data, led) = (self.0.shared.engines.data.clone(), self.led_ranges().unwrap_or_default());
        let measure = move || {
            let sizes = led.iter().flat_map(proto::RangeDescriptor::each_range).filter_map(|range| {
                let (start, end) = keys::mvcc_span(&range.span);
                Some((range.range_id(), data.unflushed_size(Space::Mvcc, &start, &end).ok()?))
            });
            sizes.collect::<Vec<_>>()
        };
        self.0.shared.env.run_blocking(measure).await
    }

    /// The row locks in the ranges that this node leads: all that are waited for, and a limited number of the others.
    pub fn row_locks(&self) -> Vec<RowLockStatus> {
        let (mut room, mut locks) = (UNCONTESTED_LOCKS_MAX, Vec::new());
        for replica in self.0.all_that(Replica::is_leading) {
            replica.report_locks(&mut room, &mut locks);
        }
        locks
    }
}
