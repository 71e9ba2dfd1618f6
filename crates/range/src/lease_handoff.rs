//! [`HandoffState`]: state that a leaseholder keeps in memory, and passes on to the next leaseholder or to a range
//! that is split off.
//!
//! ```text
//!   parent range, led by this node          child range, its first incarnation here
//!     reads up to 17          ─── mark ───►  accepts writes above 17, at once    (T7)
//!     row locks at or above m ─── locks ──►  held there too
//!     "t1 is over" ◄───────── release ─────► "t1 is over"
//! ```
//!
//! A leaseholder that transfers its range writes the same state into the log, for the next leaseholder.
//!
//! Only the first leader of a child range may use the state from the parent: after any other leader the mark is too
//! low. A leaseholder without hand-off state waits until the low-water mark of its new incarnation has passed, and
//! starts without locks. That costs conflicts, and never correctness.

use std::sync::{Arc, Weak};

use base::map::HashMap;
use base::{GroupId, Key, Timestamp, TxnId};
use parking_lot::Mutex;
use proto::wire::replication::{HeldLock, TransferState};
use proto::{Grant, TxnRef};

use crate::lock_table::{LockTable, PackedLocks};

/// Row locks by key.
pub(crate) type Locks = Vec<(Key, Vec<(TxnRef, Grant)>)>;

/// What one leaseholder passes on to the next.
#[derive(Debug)]
pub struct HandoffState {
    /// `None` if it comes from an earlier leaseholder of the same Raft group.
    parent: Option<GroupId>,
    mark: Timestamp,
    locks: Locks,
    packed: Vec<PackedLocks>,
}

impl HandoffState {
    pub(crate) fn new(
        parent: GroupId,
        mark: Timestamp,
        locks: Locks,
        packed: Vec<PackedLocks>,
    ) -> HandoffState {
        HandoffState { parent: Some(parent), mark, locks, packed }
    }

    /// The state that an earlier leaseholder of the same range has written into the log.
    pub fn from_transfer(state: &TransferState) -> HandoffState {
        let lock = |lock: &HeldLock| (lock.key.clone(), vec![(lock.txn.clone(), lock.grant)]);
        let locks = state.locks.iter().map(lock).collect();
        HandoffState { parent: None, mark: state.mark, locks, packed: Vec::new() }
    }

    /// At or above the timestamp of every read in the span before this incarnation.
    pub fn mark(&self) -> Timestamp {
        self.mark
    }
}

/// The hand-off states on one node that no leaseholder has taken yet, by range. Shared by all ranges of the node.
#[derive(Default)]
pub struct HandoffStates {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    states: HashMap<GroupId, HandoffState>,
    /// The lock table of each Raft group's latest incarnation here.
    tables: HashMap<GroupId, Weak<LockTable>>,
}

impl HandoffStates {
    /// No states yet.
    pub fn new() -> HandoffStates {
        HandoffStates::default()
    }

    /// An incarnation begins, with the hand-off state that it has received, if any.
    pub(crate) fn begin(&self, group: GroupId, table: &Arc<LockTable>, handoff: Option<HandoffState>) {
        if let Some(handoff) = handoff {
            table.take_over(handoff.parent, handoff.locks, handoff.packed);
        }
        let mut inner = self.inner.lock();
        inner.tables.retain(|_, table| table.strong_count() > 0);
        inner.tables.insert(group, Arc::downgrade(table));
    }

    pub(crate) fn put(&self, child: GroupId, handoff: HandoffState) {
        self.inner.lock().states.insert(child, handoff);
    }

    /// Takes the state that the parent has passed on to a new range. The caller gives it to
    /// [`crate::Leaseholder::new`]. If another node has led the range before, the caller drops it.
    pub fn take(&self, group: GroupId) -> Option<HandoffState> {
        self.inner.lock().states.remove(&group)
    }

    /// The parent of a new range whose hand-off state was not taken yet.
    pub fn parent(&self, group: GroupId) -> Option<GroupId> {
        self.inner.lock().states.get(&group).and_then(|handoff| handoff.parent)
    }

    /// A transaction has released its locks in a Raft group that `group` was split off from, or that was split off from
    /// `group`.
    pub(crate) fn release(&self, group: GroupId, txn: TxnId) {
        let table = {
            let mut inner = self.inner.lock();
            if let Some(handoff) = inner.states.get_mut(&group) {
                handoff.locks.iter_mut().for_each(|(_, held)| held.retain(|(owner, _)| owner.id != txn));
                handoff.packed.retain(|locks| locks.txn.id != txn);
            }
            inner.tables.get(&group).and_then(Weak::upgrade)
        };
        if let Some(table) = table {
            table.release_txn(txn);
        }
    }

    /// As [`HandoffStates::release`], for a transaction that has passed its locks to a new id (K3b).
    pub(crate) fn pass(&self, group: GroupId, from: TxnId, to: &TxnRef) {
        let table = {
            let mut inner = self.inner.lock();
            if let Some(handoff) = inner.states.get_mut(&group) {
                let queued = handoff.locks.iter_mut().flat_map(|(_, held)| held).map(|(owner, _)| owner);
                let packed = handoff.packed.iter_mut().map(|locks| &mut locks.txn);
                for owner in queued.chain(packed).filter(|owner| owner.id == from) {
                    owner.clone_from(to);
                }
            }
            inner.tables.get(&group).and_then(Weak::upgrade)
        };
        if let Some(table) = table {
            table.pass(from, to);
        }
    }
}
