//! [`IncomingSnapshots`]: the key spans of snapshots that are being installed.

use std::sync::Arc;

use base::GroupId;
use parking_lot::Mutex;
use proto::RangeDescriptor;

/// Ranges whose snapshots are being installed. Until then no descriptor names their keys, but these keys are neither
/// missing nor free: a second snapshot over the same keys would destroy both.
#[derive(Clone, Default)]
pub(crate) struct IncomingSnapshots(Arc<Mutex<Vec<RangeDescriptor>>>);

/// Reserves the keys of a snapshot until it is dropped.
pub(crate) struct Claim(IncomingSnapshots, GroupId);

impl IncomingSnapshots {
    /// `None` if another snapshot has claimed some of the keys.
    pub(crate) fn claim(&self, range: &RangeDescriptor) -> Option<Claim> {
        let mut incoming_snapshots = self.0.lock();
        if incoming_snapshots.iter().any(|other| other.shares_keys(range)) {
            return None;
        }
        incoming_snapshots.push(range.clone());
        Some(Claim(self.clone(), range.id))
    }

    /// The claimed ranges without this one.
    pub(crate) fn others(&self, than: GroupId) -> Vec<RangeDescriptor> {
        self.0.lock().iter().filter(|range| range.id != than).cloned().collect()
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.0.0.lock().retain(|range| range.id != self.1);
    }
}
