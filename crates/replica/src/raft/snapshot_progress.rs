//! [`SnapshotsSent`]: the snapshots that a node is sending, for operators.

use std::collections::BTreeMap;

use base::{GroupId, NodeId};
use parking_lot::Mutex;

/// A snapshot on its way to another node.
#[derive(Clone, Copy, Debug)]
pub struct SnapshotProgress {
    /// The Raft group.
    pub range: GroupId,
    /// The receiver.
    pub to: NodeId,
    /// When it began, in nanoseconds since 1970.
    pub began: u64,
    /// The bytes that were sent so far.
    pub bytes: u64,
}

/// The snapshots of all replicas of a node, by their ids.
#[derive(Default)]
pub(crate) struct SnapshotsSent(Mutex<BTreeMap<u64, SnapshotProgress>>);

/// Lists a snapshot until it is dropped.
pub(super) struct Listed<'a> {
    all: &'a SnapshotsSent,
    id: u64,
}

impl SnapshotsSent {
    pub(super) fn begin(&self, id: u64, progress: SnapshotProgress) -> Listed<'_> {
        self.0.lock().insert(id, progress);
        Listed { all: self, id }
    }

    pub(crate) fn all(&self) -> Vec<SnapshotProgress> {
        self.0.lock().values().copied().collect()
    }
}

impl Listed<'_> {
    pub(super) fn sent(&self, bytes: usize) {
        if let Some(progress) = self.all.0.lock().get_mut(&self.id) {
            progress.bytes += bytes as u64;
        }
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.id);
    }
}
