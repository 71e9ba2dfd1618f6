//! [`Gathered`]: the left rows that a large lookup join reads in advance, so that one scan can find all their matches.
//!
//! ```text
//!   left rows, up to the limit of memory ──► their keys ──► a scan, if it pays ──► join these rows ──► next round
//! ```
//! After a round without a scan, the join reads its left rows batch by batch again.

use std::collections::VecDeque;
use std::sync::Arc;

use base::memory::Reservation;
use datum::{Datum, Result};
use sql::plan::{Demand, LookupSizes, Plan};

use super::key_scan::{KeyScan, KeySet};
use super::{Current, LookupJoin, Open};
use crate::held_error::HeldError;
use crate::key_filters::are_filters_full;
use crate::{BATCH_BYTES, Cx, batch_bytes};

/// The memory of a left row's key, beside its values.
const KEY_BYTES: usize = 48;
/// A join with a smaller table gathers only after it has seen many rows, whatever the estimates are.
const LARGE_TABLE_ROWS: f32 = 10_000.0;
/// Gathering costs little, and lookups often cost more than estimated.
const ESTIMATE_MARGIN: f64 = 2.0;

base::threshold! {
    /// A lookup join whose lookups cost this much considers a scan. The default is some thousand lookups, and the
    /// greatest value means never.
    COST_MIN: u32 = 12_000, Count "sql.key_scan_lookups_cost", drawn 0..=64;
}

/// Whether so many left rows are worth gathering.
pub(super) fn is_worthwhile(sizes: &LookupSizes, rows: f64) -> bool {
    let cost = rows * f64::from(sizes.lookup_cost);
    sizes.demand != Demand::Unknown && cost >= f64::from(COST_MIN.get()) && COST_MIN.get() < u32::MAX
}

/// Whether the estimates say so before the first row.
pub(super) fn is_expected(sizes: &LookupSizes, left: &Plan) -> bool {
    (LARGE_TABLE_ROWS..LookupSizes::UNKNOWN).contains(&sizes.table_rows)
        && is_worthwhile(sizes, left.rows * ESTIMATE_MARGIN)
}

/// The most memory of the left rows of a round with their estimated matches, and of the real matches.
pub(super) fn bytes_max(cx: &Cx<'_>) -> u64 {
    cx.state.hash_mem.max(BATCH_BYTES.get() as u64)
}

pub(super) struct Gathered {
    /// `None` if there is no further round.
    scan: Option<Arc<KeyScan>>,
    /// The scan that the current round has done without.
    unused: Option<Arc<KeyScan>>,
    has_scanned: bool,
    batches: VecDeque<Current>,
    /// What has followed these batches.
    error: HeldError,
    has_ended: bool,
    memory: Reservation,
}

impl Gathered {
    pub fn new(scan: Option<KeyScan>, cx: &Cx<'_>) -> Gathered {
        Gathered {
            scan: scan.map(Arc::new),
            unused: None,
            has_scanned: false,
            batches: VecDeque::new(),
            error: HeldError::default(),
            has_ended: false,
            memory: cx.state.memory.reservation(),
        }
    }

    /// The next batch of left rows. If a scan has found their matches, `open` has them.
    pub async fn next(
        &mut self,
        join: &mut LookupJoin<'_>,
        open: &mut Open,
        cx: &mut Cx<'_>,
    ) -> Result<Option<Current>> {
        loop {
            if let Some(current) = self.batches.pop_front() {
                return Ok(Some(current));
            }
            open.matches = None;
            if let Some(unused) = self.unused.take() {
                unused.note_lookups(open.counts, cx);
            }
            self.memory.clear();
            self.error.release()?;
            if self.has_ended {
                return Ok(None);
            }
            let Some(scan) = self.scan.take() else { return join.read_left(open, cx).await };
            let keys = self.gather(join, open, scan.key_bytes(), cx).await?;
            open.matches = KeyScan::run(&scan, keys, self.has_scanned, join.plan, cx).await?;
            self.has_scanned = open.matches.is_some();
            if self.has_scanned {
                self.scan = Some(scan);
            } else {
                self.unused = Some(scan);
            }
        }
    }

    /// Reads the left rows of a round. The matches of a key will probably need `match_bytes`.
    async fn gather(
        &mut self,
        join: &mut LookupJoin<'_>,
        open: &mut Open,
        match_bytes: u64,
        cx: &mut Cx<'_>,
    ) -> Result<KeySet> {
        let mut keys = KeySet::default();
        let key_bytes = KEY_BYTES + join.lookup.keys.len() * size_of::<Datum>();
        loop {
            let current = match join.read_left(open, cx).await {
                Ok(Some(current)) => current,
                Ok(None) => {
                    self.has_ended = true;
                    return Ok(keys);
                }
                // An earlier row may fail first, in this join or above it.
                Err(error) => return self.error.hold(error, self.batches.len(), cx).map(|()| keys),
            };
            let known = keys.count();
            keys.add_batch(&current.keys);
            let copies = current.keys.len() + keys.count() - known;
            let bytes = batch_bytes(&current.batch) + (copies * key_bytes) as u64;
            self.batches.push_back(current);
            let has_room = self.memory.is_half_free_after(bytes) && self.memory.grow(bytes).is_ok();
            let expected = match_bytes.saturating_mul(keys.count() as u64);
            let is_full = !has_room || are_filters_full(keys.count() * join.lookup.keys.len());
            if is_full || self.memory.bytes().saturating_add(expected) >= bytes_max(cx) {
                return Ok(keys);
            }
            cx.yield_point().await?;
        }
    }
}
