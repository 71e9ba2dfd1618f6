//! [`AppliedState`]: which keys and timestamps the applied data of a replica can serve, in memory (FR4).
//!
//! ```text
//!   applier:   begin_change ── writes a descriptor, a GC threshold or a snapshot ── end_change
//!   read:      epoch, bounds ── takes a value or a snapshot of the engine ── the same epoch?
//! ```
//!
//! A read that overlaps a change takes the bounds from its own snapshot of the engine. So the copy changes only costs.

use std::sync::Arc;

use base::GroupId;
use parking_lot::Mutex;
use proto::wire::Durable as _;
use proto::{KvError, RangeDescriptor};
use storage::keys::{RangeState, range_state_key};
use storage::{Engine, Op, Snapshot, Space};

use crate::planted::{self, Bug};
use crate::served_span::ServedSpan;
use crate::state::Thresholds;

/// The applied data of one replica, for reads without a leaseholder.
pub struct AppliedState {
    /// Its Raft group.
    pub group: GroupId,
    pub(crate) data: Arc<dyn Engine>,
    /// The keys of the descriptor and of the GC threshold.
    watched: [Vec<u8>; 2],
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// Rises at the beginning and at the end of each change.
    epoch: u64,
    /// The changes in progress.
    changes: u32,
    /// Filled by the first read after a change, so a replica that serves no reads has none.
    bounds: Option<Arc<Bounds>>,
}

/// What may be read.
pub(crate) struct Bounds {
    pub served_span: ServedSpan,
    /// Only the GC threshold is kept up to date.
    pub thresholds: Thresholds,
}

impl AppliedState {
    /// The state of `group` in this engine.
    pub fn new(group: GroupId, data: Arc<dyn Engine>) -> AppliedState {
        let watched = [RangeState::Descriptor, RangeState::GcThreshold];
        let watched = watched.map(|state| range_state_key(group, state));
        AppliedState { group, data, watched, cache: Mutex::default() }
    }

    /// Whether this operation must be written between [`AppliedState::begin_change`] and [`AppliedState::end_change`].
    #[inline]
    pub fn is_changed_by(&self, op: Op<'_>) -> bool {
        let mut watched = self.watched.iter().map(Vec::as_slice);
        match op {
            Op::Put { space: Space::Local, key, .. } | Op::Delete { space: Space::Local, key } => {
                watched.any(|watched| watched == key)
            }
            Op::DeleteRange { space: Space::Local, start, end } => {
                watched.any(|watched| start <= watched && watched < end)
            }
            _ => false,
        }
    }

    /// Call it before the descriptor or the GC threshold is written, a snapshot is installed, or the replica is deleted. A
    /// change that fails is never ended.
    pub fn begin_change(&self) {
        if planted::on(Bug::AppliedStateOutlivesChange) {
            return;
        }
        let mut cache = self.cache.lock();
        *cache = Cache { epoch: cache.epoch + 1, changes: cache.changes.saturating_add(1), bounds: None };
    }

    /// Call it when the change is in the engine.
    pub fn end_change(&self) {
        let mut cache = self.cache.lock();
        cache.epoch += 1;
        cache.changes = cache.changes.saturating_sub(1);
    }

    /// A snapshot of the engine, with the bounds of that moment.
    ///
    /// # Errors
    /// `RangeChanged` if the replica has no data, or a snapshot is being installed.
    pub(crate) fn snapshot(&self) -> Result<(Arc<Bounds>, Arc<dyn Snapshot>), KvError> {
        let (epoch, known) = self.known();
        let snapshot = self.data.snapshot().map_err(|e| e.into_kv(self.group))?;
        if let Some(bounds) = known.filter(|_| self.is_at(epoch)) {
            return Ok((bounds, snapshot));
        }
        let bounds = Arc::new(Bounds::load(self.group, &*snapshot)?);
        let mut cache = self.cache.lock();
        if cache.epoch == epoch && cache.changes == 0 {
            cache.bounds = Some(bounds.clone());
        }
        Ok((bounds, snapshot))
    }

    /// The epoch, and the bounds if they are in memory. They hold for what is read until [`AppliedState::is_at`] fails.
    pub(crate) fn known(&self) -> (u64, Option<Arc<Bounds>>) {
        let cache = self.cache.lock();
        (cache.epoch, cache.bounds.clone())
    }

    pub(crate) fn is_at(&self, epoch: u64) -> bool {
        self.cache.lock().epoch == epoch
    }
}

impl Bounds {
    fn load(group: GroupId, snapshot: &dyn Snapshot) -> Result<Bounds, KvError> {
        let failed = |e: storage::Error| e.into_kv(group);
        let get = |state| snapshot.get(Space::Local, &range_state_key(group, state)).map_err(failed);
        let is_installing = get(RangeState::Replication)?.is_some();
        let Some(descriptor) = get(RangeState::Descriptor)?.filter(|_| !is_installing) else {
            return Err(KvError::RangeChanged { newer: Vec::new() });
        };
        let descriptor = RangeDescriptor::decode(&descriptor).map_err(|e| KvError::Corrupt(e.to_string()))?;
        let thresholds = Thresholds::load(|key| snapshot.get(Space::Local, key), group).map_err(failed)?;
        Ok(Bounds { served_span: ServedSpan::new(descriptor), thresholds })
    }
}

#[cfg(test)]
mod tests {
    use base::{Key, Span, Timestamp};
    use storage::{MemEngine, WriteBatch};

    use super::*;
    use crate::state::put_threshold;

    const GROUP: GroupId = GroupId(1);

    fn put_descriptor(batch: &mut WriteBatch, end: Key) {
        let span = Span::new(Key::MIN, end);
        let descriptor =
            RangeDescriptor { id: GROUP, span, replicas: vec![], generation: 1, raft_group: None };
        batch.put(Space::Local, &range_state_key(GROUP, RangeState::Descriptor), &descriptor.encode());
    }

    /// Writes as the applier does.
    fn apply(state: &AppliedState, fill: impl FnOnce(&mut WriteBatch)) {
        let mut batch = WriteBatch::new();
        fill(&mut batch);
        assert!(batch.iter().any(|op| state.is_changed_by(op)));
        state.begin_change();
        state.data.write(&batch).unwrap();
        state.end_change();
    }

    fn whole() -> AppliedState {
        let state = AppliedState::new(GROUP, Arc::new(MemEngine::new()));
        apply(&state, |batch| put_descriptor(batch, Key::MAX));
        state
    }

    fn serves(state: &AppliedState) -> bool {
        state.snapshot().is_ok_and(|(bounds, _)| {
            bounds.served_span.covers([&Key::from(&b"k"[..])], [])
                && bounds.thresholds.check_gc(Span::all, Timestamp::new(5, 0)).is_ok()
        })
    }

    /// Whether the key is still served after a split, and after garbage collection.
    fn served_after_changes() -> [bool; 2] {
        let (split, collected) = (whole(), whole());
        assert!(serves(&split) && serves(&collected));
        assert!(split.known().1.is_some(), "the next read needs no stored state");
        apply(&split, |batch| put_descriptor(batch, Key::from(&b"c"[..])));
        apply(&collected, |batch| put_threshold(batch, GROUP, RangeState::GcThreshold, Timestamp::new(9, 0)));
        [serves(&split), serves(&collected)]
    }

    #[test]
    fn a_read_sees_lost_keys_and_a_new_gc_threshold() {
        assert_eq!(served_after_changes(), [false; 2]);
    }

    #[cfg(debug_assertions)]
    #[test]
    fn a_state_that_outlives_a_change_serves_what_is_gone() {
        let _planted = planted::plant(Bug::AppliedStateOutlivesChange);
        assert_eq!(served_after_changes(), [true; 2]);
    }

    #[test]
    fn a_snapshot_that_is_still_being_written_down_is_not_read() {
        let state = whole();
        assert!(serves(&state));
        let (epoch, _) = state.known();
        state.begin_change();
        assert!(!state.is_at(epoch));
        assert!(serves(&state), "nothing is written yet");
        let mark = range_state_key(GROUP, RangeState::Replication);
        let mut batch = WriteBatch::new();
        batch.put(Space::Local, &mark, b"some pieces are still to come");
        state.data.write(&batch).unwrap();
        assert!(matches!(state.snapshot(), Err(KvError::RangeChanged { .. })));
        batch.delete(Space::Local, &mark);
        state.data.write(&batch).unwrap();
        state.end_change();
        assert!(serves(&state));
    }
}
