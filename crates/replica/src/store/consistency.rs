//! What a node does for the consistency check of a range. The leaseholder compares the results and decides.
//!
//! ```text
//!   leaseholder   marker in the log ──► asks each replica for checksums ──► compares ──► quarantines the minority
//!   each replica  applies the marker, takes a snapshot ──► reads the snapshot, one chunk for each question
//! ```

use std::time::Duration;

use base::{GroupId, NodeId};
use proto::KvError;

use super::Store;
use crate::check_snapshots::{CheckId, CheckMarker};
use crate::checksum::{self, CheckError, Chunk, Position};
use crate::replica::Replica;

/// How far a follower may lag behind its leader to take part in a check.
const MARKER_WITHIN: Duration = Duration::from_secs(5);

impl Store {
    /// The ids of the ranges that this node leads. Reads no engine.
    pub fn led_ids(&self) -> Vec<GroupId> {
        self.0.all_that(Replica::is_leading).iter().map(|replica| replica.id()).collect()
    }

    /// Begins a check of a range that is led here.
    ///
    /// # Errors
    /// If this node does not lead the range, or has no quorum.
    pub async fn begin_check(&self, group: GroupId, id: CheckId) -> Result<CheckMarker, KvError> {
        let replica = self.0.get(group).ok_or(KvError::RangeChanged { newer: Vec::new() })?;
        replica.begin_check(id).await
    }

    /// The checksum of one chunk of a replica, as it was at the marker of a check.
    ///
    /// # Errors
    /// If the replica does not apply the marker soon, or cannot be read.
    pub async fn checksum(
        &self,
        id: CheckId,
        from: Position,
        with_entries: bool,
    ) -> Result<Chunk, CheckError> {
        let held = tokio::time::timeout(MARKER_WITHIN, self.0.shared.check_snapshots.wait_for(id)).await;
        let held =
            held.map_err(|_| CheckError::Unknown("it has not applied the entry of the check".to_owned()))?;
        let reading = move || checksum::chunk(&*held.data, &held.marker.descriptor, &from, with_entries);
        Ok(self.0.shared.env.run_blocking(reading).await?)
    }

    /// Drops the snapshot of a check.
    pub fn end_check(&self, id: CheckId) {
        self.0.shared.check_snapshots.release(id);
    }

    /// Quarantines a replica that differs from the majority, so that it is rebuilt. If it leads, `successor` takes over.
    ///
    /// # Errors
    /// If the replica is the only voter, or the quarantine cannot be stored.
    pub async fn quarantine_differing(&self, group: GroupId, successor: NodeId) -> Result<(), String> {
        let Some(replica) = self.0.get(group) else { return Ok(()) };
        if replica.is_sole_voter() {
            return Err("it is the only voter".to_owned());
        }
        let store = self.clone();
        // In a task of its own, because the caller may stop waiting.
        let quarantining = self.0.shared.env.spawn("quarantine", async move {
            // A transfer is faster than an election.
            let transferring = replica.transfer_leadership(successor);
            let _timeout = tokio::time::timeout(store.0.shared.config.lease * 3, transferring).await;
            let quarantined = store.quarantine(group).await;
            store.tell_leaders();
            quarantined.map_err(|error| error.to_string())
        });
        quarantining.await.map_err(|error| error.to_string())?
    }
}
