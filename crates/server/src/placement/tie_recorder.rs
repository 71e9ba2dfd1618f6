//! [`TieRecorder`]: which ranges the transactions of this gateway use together, and how often.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use base::{GroupId, Key};
use parking_lot::Mutex;
use placement_planner::alignment::index_prefix;
use placement_planner::ties::{RANGES_MAX, Ties};
use tokio::time::Instant;
use txn::Coordinator;

/// The keys of so many of the last transactions are kept, up to [`RANGES_MAX`] of each.
const FOOTPRINTS_MAX: usize = 64;
/// The router nearly always knows the ranges. If it must search for longer, the rest of the sample is dropped.
const FOUND_WITHIN: Duration = Duration::from_millis(200);

/// The ties of this gateway. It keeps them itself, so a new planner knows them at once.
pub struct TieRecorder {
    ties: Mutex<(Instant, Ties)>,
    footprints: Mutex<VecDeque<Vec<Key>>>,
}

impl Default for TieRecorder {
    fn default() -> TieRecorder {
        TieRecorder { ties: Mutex::new((Instant::now(), Ties::default())), footprints: Mutex::default() }
    }
}

impl TieRecorder {
    /// The ties now, with the transactions since the last call.
    pub async fn report(&self, coordinator: &Coordinator) -> Ties {
        let (sample, first_row) = (coordinator.take_footprints(), exec::first_row_key());
        self.keep(&sample.footprints);
        let mut found: Vec<BTreeSet<GroupId>> = Vec::new();
        let finding = async {
            for mut keys in sample.footprints {
                // All transactions depend on the catalog, and nodes have it in their caches.
                keys.retain(|key| *key >= first_row);
                if let Ok(pieces) = coordinator.partition().pieces(&keys, false).await {
                    // The pieces of the router are Raft groups.
                    found.push(pieces.into_iter().map(|piece| GroupId(piece.0)).collect());
                }
            }
        };
        if tokio::time::timeout(FOUND_WITHIN, finding).await.is_err() {
            tracing::debug!("the ranges of some sampled transactions were not found in time");
        }
        let (since, ties) = &mut *self.ties.lock();
        ties.update(&found, sample.transactions, since.elapsed());
        *since = Instant::now();
        ties.clone()
    }

    /// The first key in each index, for the last reported transactions that have used several.
    pub fn footprints(&self) -> Vec<Vec<Key>> {
        self.footprints.lock().iter().cloned().collect()
    }

    fn keep(&self, footprints: &[Vec<Key>]) {
        let kept = &mut *self.footprints.lock();
        for keys in footprints {
            let firsts = keys.chunk_by(|a, b| index_prefix(a) == index_prefix(b)).map(|run| &run[0]);
            let firsts: Vec<Key> =
                firsts.filter(|key| index_prefix(key).is_some()).take(RANGES_MAX).cloned().collect();
            kept.extend((firsts.len() > 1).then_some(firsts));
        }
        kept.drain(..kept.len().saturating_sub(FOOTPRINTS_MAX));
    }
}
