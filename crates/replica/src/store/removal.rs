//! Removes replicas that were replaced while this node was away.
//!
//! ```text
//!   no leader ──► a leaseholder: "no member" ──► closed ──► asked again: "no member" ──► data deleted ──► log deleted
//!                                                  └─ any other answer ──► opened again
//! ```
//!
//! A closed replica acknowledges nothing. So if the range adds this node again after the second answer, it does not
//! depend on anything that the old replica had. The vote stays on disk: it binds the node even without the data.
//! Members with an old membership may still rely on the deleted log. So without its log the replica votes for no
//! candidate until it has a snapshot.

use base::{GroupId, Key, NodeId, Span};
use proto::RangeDescriptor;
use storage::keys::{self, RaftState, RangeState};
use storage::{CursorOptions, Engine, Engines, Error, Space, WriteBatch};
use tokio::sync::oneshot;

use super::{OpenError, Store};
use crate::missing_spans;
use crate::raft::{DataSpan, range_spans};

/// The format of the mark "the log of this removed replica must still be deleted".
pub(super) const MARK: &[u8] = &[1];

/// The descriptor of a range that is not known here.
pub(super) fn empty_descriptor(group: GroupId) -> RangeDescriptor {
    let span = Span::new(Key::MIN, Key::MIN);
    RangeDescriptor { id: group, span, replicas: Vec::new(), generation: 0, raft_group: None }
}

impl Store {
    /// Ranges whose replicas here have had no leader for longer than an election takes. Their other members may have
    /// removed this node, and would not tell it.
    pub fn leaderless(&self) -> Vec<GroupId> {
        self.0.all_that(|replica| replica.is_expired()).iter().map(|replica| replica.id()).collect()
    }

    /// [`Store::leaderless`], and the ranges that are led here without a quorum. A leader that was isolated learns of no
    /// later term if the other replicas have been merged or moved away.
    pub fn possibly_outdated(&self) -> Vec<GroupId> {
        let found = self.0.all_that(|replica| replica.is_expired() || replica.has_lost_quorum());
        found.iter().map(|replica| replica.id()).collect()
    }

    /// There is a sign that the replica of `group` here is outdated. If the group is quiescent, the replica would wait
    /// minutes for a heartbeat; now it asks for votes. A leader that still has it as a member answers with a heartbeat.
    /// Otherwise it becomes [`Store::possibly_outdated`]. So does a quiescent leader that gets no answers.
    pub fn doubt_leader(&self, group: GroupId) {
        if let Some(replica) = self.0.get(group) {
            replica.doubt_leader();
        }
    }

    /// Those of `ranges` that are led here and of which `node` is no member any more.
    pub async fn without(&self, node: NodeId, ranges: &[GroupId]) -> Vec<GroupId> {
        let replicas = ranges.iter().filter_map(|range| self.0.get(*range));
        let asked =
            replicas.map(|replica| async move { (replica.id(), replica.confirms_removal(node).await) });
        let answers = futures::future::join_all(asked).await;
        answers.into_iter().filter(|(_, removed)| *removed).map(|(range, _)| range).collect()
    }

    /// Deletes the replica of a range that has removed this node. `confirmed` asks the leaseholder whether it has; it
    /// is polled only once the replica acknowledges nothing any more. Returns whether the replica was deleted. If not,
    /// it is open again.
    ///
    /// # Errors
    /// If an engine fails, or the replica cannot be opened again.
    pub async fn remove(
        &self,
        group: GroupId,
        confirmed: impl Future<Output = bool>,
    ) -> Result<bool, OpenError> {
        let _lock = self.0.locks.lock(group).await;
        let Some(replica) = self.0.get(group) else { return Ok(false) };
        // An entry that it was still applying may be a split, or write after the deletion.
        replica.stop("its replica on this node may have been replaced").await;
        let known = replica.known_descriptor().map_err(|e| OpenError::Corrupt(e.to_string()))?;
        let descriptor = known.unwrap_or_else(|| empty_descriptor(group));
        let removed = confirmed.await && self.delete(&descriptor).await?;
        self.0.forget(group);
        if !removed {
            self.add(descriptor).await?;
        }
        Ok(removed)
    }

    /// Deletes a log whose range was lost. With it go the acknowledged entries, so the next replica votes for no
    /// candidate before it has a snapshot.
    pub(super) async fn forget_log(&self, group: GroupId) -> Result<(), OpenError> {
        let (start, end) = keys::entry_span(group, 0, u64::MAX);
        let mut cursor =
            self.0.shared.engines.log.snapshot()?.cursor(Space::Log, CursorOptions::within(start, end))?;
        if cursor.seek_to_first()? {
            tracing::info!(range = %group, "deleting a log whose range was lost in a crash");
            base::sometimes!("the log of a range that was lost in a crash was deleted");
            self.delete_log(group).await?;
        }
        Ok(())
    }

    async fn delete_log(&self, group: GroupId) -> Result<(), Error> {
        let (done, written) = oneshot::channel();
        let tell = Box::new(move |result: &Result<(), String>| drop(done.send(result.clone())));
        self.0.writer.enqueue(true, |batch| delete_log(group, batch), Some(tell));
        match written.await {
            Ok(Err(why)) => Err(Error::Io(why)),
            // Without an answer, the node is stopping.
            _ => Ok(()),
        }
    }

    /// Deletes a replica. `false` if the disk is full.
    pub(super) async fn delete(&self, range: &RangeDescriptor) -> Result<bool, OpenError> {
        let (shared, id) = (&self.0.shared, range.id);
        // A half-removed replica must neither be opened nor be created anew. The next start finishes the removal.
        let failed = |error: OpenError| {
            shared.fail(&format!("cannot remove the replica of {id}: {error}"));
            error
        };
        let (data, deleted) = (shared.engines.data.clone(), range.clone());
        let had = missing_spans::with_skipped(&*data, range).unwrap_or_else(|_| range.key_set());
        let deleting = move || match delete_data(&*data, &deleted) {
            Err(Error::DiskFull) if !is_marked(&*data, id)? => Ok(false),
            result => result.map(|()| true),
        };
        if !shared.env.run_blocking(deleting).await.map_err(|error| failed(error.into()))? {
            return Ok(false);
        }
        self.finish_removal(id).await.map_err(|error| failed(error.into()))?;
        if !had.is_empty() {
            self.0.deleted.lock().add(had);
        }
        shared.pending_splits.lost();
        base::sometimes!("a replica that was replaced was deleted");
        Ok(true)
    }

    /// Deletes the log of a replica whose [`remove_state`] is durable.
    pub(super) async fn finish_removal(&self, group: GroupId) -> Result<(), Error> {
        // After the writes that the replica has left in the writer's queue.
        self.delete_log(group).await?;
        let data = self.0.shared.engines.data.clone();
        self.0.shared.env.run_blocking(move || unmark(&*data, group)).await
    }
}

/// Deletes the data of a replica. Durable when it returns: splits that are applied again after a crash must not bring
/// the range back.
fn delete_data(data: &dyn Engine, range: &RangeDescriptor) -> Result<(), Error> {
    let mut batch = WriteBatch::new();
    for DataSpan { space, start, end, .. } in range_spans(range.id, range.spans()) {
        batch.delete_range(space, &start, &end);
    }
    remove_state(range.id, &mut batch);
    // It frees space.
    data.write_reserved(&batch, true)
}

/// Deletes what is stored by the id of a range, and marks that its log must still be deleted.
pub(crate) fn remove_state(group: GroupId, batch: &mut WriteBatch) {
    for (start, end) in [keys::range_span(group), keys::staged_span(group)] {
        batch.delete_range(Space::Local, &start, &end);
    }
    batch.put(Space::Local, &keys::range_state_key(group, RangeState::Removed), MARK);
    missing_spans::mark_all_missing(batch);
}

fn is_marked(data: &dyn Engine, group: GroupId) -> Result<bool, Error> {
    Ok(data.get(Space::Local, &keys::range_state_key(group, RangeState::Removed))?.is_some())
}

/// Deletes the whole Raft state except the vote.
fn delete_log(group: GroupId, batch: &mut WriteBatch) {
    let (start, end) = keys::entry_span(group, 0, u64::MAX);
    batch.delete_range(Space::Log, &start, &end);
    for state in [RaftState::Committed, RaftState::Purged] {
        batch.delete(Space::Log, &keys::raft_state_key(group, state));
    }
}

/// Removes the mark. Durable when it returns: the range may get a new log here.
fn unmark(data: &dyn Engine, group: GroupId) -> Result<(), Error> {
    let mut batch = WriteBatch::new();
    batch.delete(Space::Local, &keys::range_state_key(group, RangeState::Removed));
    data.write_reserved(&batch, true)
}

/// Finishes removals that a crash interrupted. Call this before any replica is opened.
pub(super) fn resume(engines: &Engines) -> Result<(), Error> {
    let (start, end) = keys::all_ranges_span();
    let mut cursor = engines.data.snapshot()?.cursor(Space::Local, CursorOptions::within(start, end))?;
    let mut more = cursor.seek_to_first()?;
    while more {
        let (range, state) = keys::decode_range_state_key(cursor.key())?;
        if state == RangeState::Removed as u8 {
            if cursor.value() != MARK {
                return Err(Error::Corrupt(format!(
                    "the mark of the unfinished removal of {range} has an unknown format"
                )));
            }
            let mut batch = WriteBatch::new();
            delete_log(range, &mut batch);
            engines.log.write_reserved(&batch, true)?;
            unmark(&*engines.data, range)?;
        }
        more = cursor.next()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::testing::{Disks, R1, descriptor};

    fn engines(disks: &Disks) -> Engines {
        Engines { data: Arc::new(disks.data.clone()), log: Arc::new(disks.log.clone()) }
    }

    /// The next replica would use the rest of the log as its own.
    #[test]
    fn a_removal_that_a_crash_interrupts_is_finished_at_the_next_start() {
        let disks = Disks::default();
        let vote = keys::raft_state_key(R1, RaftState::Vote);
        let mut log = WriteBatch::new();
        for key in [keys::entry_key(R1, 1), keys::raft_state_key(R1, RaftState::Purged), vote.clone()] {
            log.put(Space::Log, &key, b"x");
        }
        disks.log.write_synced(&log).unwrap();
        let mut data = WriteBatch::new();
        data.put(Space::Local, &keys::range_state_key(R1, RangeState::Descriptor), b"x");
        data.put(Space::Mvcc, &keys::intent_key(b"k"), b"x");
        disks.data.write(&data).unwrap();

        delete_data(&disks.data, &descriptor(&[1])).unwrap();
        let disks = disks.crashed(false);
        let engines = engines(&disks);
        resume(&engines).unwrap();
        let left: Vec<_> = disks.log.dump(Space::Log).into_iter().map(|(key, _)| key.to_vec()).collect();
        assert_eq!(left, [vote]);
        assert!(disks.data.dump(Space::Mvcc).is_empty());
        let missing = keys::range_state_key(GroupId(0), RangeState::Overtaken);
        let left: Vec<_> = disks.data.dump(Space::Local).into_iter().map(|(key, _)| key.to_vec()).collect();
        assert_eq!(left, [missing]);

        let mut unknown = WriteBatch::new();
        unknown.put(Space::Local, &keys::range_state_key(R1, RangeState::Removed), &[2]);
        disks.data.write(&unknown).unwrap();
        assert!(matches!(resume(&engines), Err(Error::Corrupt(_))));
    }
}
