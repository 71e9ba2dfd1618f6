//! [`Newest`]: all readers between two writes share one snapshot, and so its idle cursors.
//!
//! So a short read mostly needs neither a new snapshot nor a new cursor.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::cursor::RocksSnapshot;
use crate::engine::Shared;

/// The last snapshot, and a sequence number of RocksDB that it contains.
#[derive(Default)]
pub(crate) struct Newest(Mutex<Option<(u64, Arc<RocksSnapshot>)>>);

impl Newest {
    /// A snapshot with all writes that have returned.
    pub fn snapshot(&self, shared: &Arc<Shared>) -> Arc<RocksSnapshot> {
        // Before the snapshot is taken. Otherwise it could count for a write that it lacks.
        let sequence = shared.db.latest_sequence_number();
        if let Some((contains, snapshot)) = &*self.0.lock()
            && *contains >= sequence
        {
            return snapshot.clone();
        }
        let snapshot = Arc::new(RocksSnapshot::new(shared.clone()));
        let older = self.0.lock().replace((sequence, snapshot.clone()));
        // After the lock is released.
        drop(older);
        snapshot
    }

    /// Drops the snapshot. Its cursors keep memtables and files alive that RocksDB may have replaced.
    pub fn release(&self) {
        let snapshot = self.0.lock().take();
        drop(snapshot);
    }
}
