//! [`RangeLocks`]: one task at a time opens, stops or deletes the replica of a range.
//!
//! A task that holds the lock of a range may wait until the range applies no more entries. Applying a merge takes the lock
//! of the next range. So locks are taken in key order, and there is no deadlock.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::GroupId;
use tokio::sync::watch;

/// A lock for each range, held while its replica is opened, stopped or deleted.
#[derive(Default)]
pub(crate) struct RangeLocks(Arc<watch::Sender<BTreeSet<GroupId>>>);

/// The lock of one range, until this is dropped.
pub(crate) struct RangeLock(Arc<watch::Sender<BTreeSet<GroupId>>>, GroupId);

impl RangeLocks {
    /// Waits for the lock of a range.
    pub(crate) async fn lock(&self, group: GroupId) -> RangeLock {
        let mut held = self.0.subscribe();
        while !self.0.send_if_modified(|held| held.insert(group)) {
            // `self` owns the sender, so this never fails.
            drop(held.wait_for(|held| !held.contains(&group)).await);
        }
        RangeLock(self.0.clone(), group)
    }
}

impl Drop for RangeLock {
    fn drop(&mut self) {
        self.0.send_if_modified(|held| held.remove(&self.1));
    }
}
