//! [`CheckSnapshots`]: the data of ranges as they were at the log entry of a consistency check.
//!
//! The state machine only takes a snapshot of the engine, which costs microseconds. The snapshot is read later, if the
//! leaseholder asks for checksums ([`crate::checksum`]). A snapshot keeps old files alive, so one that is not used is
//! dropped soon. This happens to those of entries that are applied again after a restart.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use proto::RangeDescriptor;
use proto::wire::replication::Applied;
use storage::{Engine, Snapshot};
use tokio::sync::watch;

/// A snapshot is dropped after this many calls of [`CheckSnapshots::age`] without a use.
const AGE_MAX: u32 = 30;
/// More snapshots replace the one that was not used for the longest time.
const SNAPSHOTS_MAX: usize = 256;

/// Identifies one consistency check of one range. Drawn at random.
pub type CheckId = NonZeroU64;

/// The log entry of a consistency check.
#[derive(Clone, Debug)]
pub struct CheckMarker {
    /// The id of the check.
    pub id: CheckId,
    /// The index of the entry.
    pub index: u64,
    /// The range at that entry.
    pub descriptor: RangeDescriptor,
    /// Its voters were being changed (joint consensus).
    pub changing: bool,
}

/// A replica at the entry of a check.
#[derive(Clone)]
pub(crate) struct CheckSnapshot {
    pub(crate) marker: CheckMarker,
    pub(crate) data: Arc<dyn Snapshot>,
    age: u32,
}

/// The engine snapshots that were taken for consistency checks, by the id of the check.
#[derive(Default)]
pub(crate) struct CheckSnapshots {
    held: watch::Sender<BTreeMap<CheckId, CheckSnapshot>>,
    /// How many entries of checks were applied, and how many of them are known to be durable.
    applied: AtomicU64,
    durable: AtomicU64,
}

impl CheckSnapshots {
    /// The entry of a check has just been applied, and no later one.
    pub(crate) fn take(
        &self,
        id: CheckId,
        descriptor: &RangeDescriptor,
        applied: &Applied,
        data: &dyn Engine,
    ) {
        self.applied.fetch_add(1, Ordering::SeqCst);
        // Without a snapshot, the checksum of this replica stays unknown.
        let (Some(last), Ok(data)) = (applied.last, data.snapshot()) else { return };
        let changing = applied.membership.configs.len() > 1;
        let marker = CheckMarker { id, index: last.index, descriptor: descriptor.clone(), changing };
        self.held.send_modify(|all| {
            if all.len() >= SNAPSHOTS_MAX
                && let Some(oldest) = all.iter().max_by_key(|(_, held)| held.age).map(|(id, _)| *id)
            {
                all.remove(&oldest);
            }
            all.entry(id).or_insert(CheckSnapshot { marker, data, age: 0 });
        });
    }

    /// IN5: makes sure that no crash replays the checks so far. A replayed one would see blocks of later entries.
    pub(crate) fn make_durable(&self, data: &dyn Engine) -> storage::Result<()> {
        let applied = self.applied.load(Ordering::SeqCst);
        if self.durable.load(Ordering::SeqCst) < applied {
            data.sync()?;
            self.durable.fetch_max(applied, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Waits until the entry of a check is applied here. That may never happen.
    pub(crate) async fn wait_for(&self, id: CheckId) -> CheckSnapshot {
        let mut changes = self.held.subscribe();
        loop {
            let mut found = None;
            self.held.send_if_modified(|all| {
                found = all.get_mut(&id).map(|held| {
                    held.age = 0;
                    held.clone()
                });
                false
            });
            if let Some(found) = found {
                return found;
            }
            // `self` holds the sender, so this never fails.
            drop(changes.changed().await);
        }
    }

    /// The check is over.
    pub(crate) fn release(&self, id: CheckId) {
        self.held.send_modify(|all| drop(all.remove(&id)));
    }

    /// Call this about once a second.
    pub(crate) fn age(&self) {
        self.held.send_if_modified(|all| {
            all.retain(|_, held| {
                held.age += 1;
                held.age <= AGE_MAX
            });
            false
        });
    }

    /// The store closes.
    pub(crate) fn clear(&self) {
        self.held.send_modify(BTreeMap::clear);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use storage::MemEngine;

    use super::*;
    use crate::raft::beginning;
    use crate::testing::descriptor;

    #[test]
    fn snapshots_that_are_not_used_are_dropped() {
        let (all, range, data) = (CheckSnapshots::default(), descriptor(&[1]), MemEngine::new());
        let id = |n: usize| CheckId::new(n as u64).unwrap();
        let has = |n| all.wait_for(id(n)).now_or_never().is_some();
        for n in 1..=2 * SNAPSHOTS_MAX {
            all.take(id(n), &range, &beginning(&range), &data);
        }
        assert_eq!(all.held.borrow().len(), SNAPSHOTS_MAX);
        for _ in 0..=AGE_MAX {
            all.age();
            assert!(has(1));
        }
        assert_eq!(all.held.borrow().len(), 1);
        all.release(id(1));
        assert!(!has(1));
    }
}
