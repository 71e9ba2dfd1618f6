//! Reads and changes the records of slots.
//!
//! What time or others have done to a slot is not stored at once: its owner is gone, it has expired, its database was
//! dropped. Each read derives that from the record ([`Service::review`]), and the next change stores it.

use std::sync::Arc;
use std::time::Duration;

use base::backoff::Backoff;
use base::{Span, Timestamp};
use catalog::{DescriptorId, Snapshot, keys};
use datum::Result;
use jobs::Protection;
use txn::{FailureKind, RetryPause, RetryPolicy, ScanOptions, TxnOptions};

use crate::record::{Loss, Slot};
use crate::{Service, to_sql};

/// An owner that has not written for so long is gone if its node cannot be reached.
const UNREACHABLE_MAX: Duration = Duration::from_secs(3);
/// Otherwise another session may take its slot after this time, and it is gone after the next one.
const SILENT_AFTER: Duration = Duration::from_secs(5);
const SILENT_MAX: Duration = Duration::from_secs(60);

const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: Some(30),
    also_after: &[FailureKind::SnapshotTooOld, FailureKind::UnknownOutcome],
    pause: RetryPause::Growing(Backoff { first: Duration::from_millis(5), max: Duration::from_millis(80) }),
};

/// A time after the records were read, and its catalog.
pub(crate) struct Moment {
    pub now: Timestamp,
    pub catalog: Arc<Snapshot>,
}

/// What is known of the owner of a slot. A wrong guess ends a stream, and does no other harm (P1).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Presence {
    Present,
    /// It will soon be present or gone.
    Unreachable,
    /// It may only be waiting for a quorum, so it keeps the slot unless another session wants it.
    Silent,
    /// Also if there is none.
    Gone,
}

impl Service {
    /// The slots that exist, by name.
    pub(crate) async fn slots(&self) -> Result<(Vec<Slot>, Moment)> {
        let (stored, at) = (self.stored().await?, self.moment().await?);
        Ok((stored.into_iter().filter_map(|slot| self.review(slot, &at)).collect(), at))
    }

    /// All records as they are stored.
    pub(crate) async fn stored(&self) -> Result<Vec<Slot>> {
        let mut slots: Vec<Slot> = Vec::new();
        let options = TxnOptions { read_only: true, ..TxnOptions::default() };
        let reading = self.node.coordinator.run(options, |txn| {
            let all = Span::prefix(keys::replication_slot(""));
            Box::pin(async move { txn.scan_all(all, ScanOptions::default()).await })
        });
        for (_, record) in reading.await.map_err(to_sql)? {
            slots.push(jobs::decode(&record)?);
        }
        Ok(slots)
    }

    /// Creates, changes or drops a slot, together with its protection (P4). `change` runs again after a conflict, and
    /// also after a commit with an unknown outcome.
    pub(crate) async fn update<T: Send>(
        &self,
        name: &str,
        change: impl Fn(&mut Option<Slot>, &Moment) -> Result<T> + Send + Sync,
    ) -> Result<T> {
        let mut attempts = self.node.coordinator.attempts(RETRIES);
        let mut unknown = None;
        loop {
            let error = match self.update_once(name, &change).await {
                Ok(result) => return Ok(result),
                Err(error) => error,
            };
            let failure = FailureKind::from(&error);
            if failure == FailureKind::UnknownOutcome {
                unknown = Some(error.clone());
            }
            if !attempts.retry_after(failure).await {
                // A later failure does not show that the earlier commit has had no effect.
                return Err(unknown.unwrap_or(error));
            }
        }
    }

    async fn update_once<T: Send>(
        &self,
        name: &str,
        change: &(impl Fn(&mut Option<Slot>, &Moment) -> Result<T> + Send + Sync),
    ) -> Result<T> {
        let key = keys::replication_slot(name);
        let mut txn = self.node.coordinator.wait_begin(TxnOptions::default()).await.map_err(to_sql)?;
        txn.begin_statement().map_err(to_sql)?;
        let record = txn.get(std::slice::from_ref(&key), None).await.map_err(to_sql)?.pop().flatten();
        let stored = record.map(|record| jobs::decode::<Slot>(&record)).transpose()?;
        let at = self.moment().await?;
        let mut slot = stored.clone().and_then(|slot| self.review(slot, &at));
        let result = change(&mut slot, &at)?;
        if slot != stored {
            match &slot {
                Some(slot) => txn.put(key, jobs::encode(slot)).map_err(to_sql)?,
                None => txn.delete(key).map_err(to_sql)?,
            }
            let protection = slot.as_ref().and_then(Slot::protection);
            if protection != stored.as_ref().and_then(Slot::protection) {
                Protection::store(&mut txn, &format!("slot {name}"), protection).map_err(to_sql)?;
            }
        }
        txn.commit().await.map_err(to_sql)?;
        let loss_of = |slot: &Option<Slot>| slot.as_ref().and_then(|slot| slot.loss);
        if let (None, Some(loss)) = (loss_of(&stored), loss_of(&slot)) {
            tracing::warn!(slot = name, why = loss.reason(), "a replication slot is lost");
        }
        if slot.is_some() != stored.is_some() || loss_of(&stored) != loss_of(&slot) {
            self.changed.notify_one();
        }
        Ok(result)
    }

    pub(crate) async fn moment(&self) -> Result<Moment> {
        let now = self.now().await?;
        Ok(Moment { now, catalog: self.node.catalog_at(now).await? })
    }

    /// A stored slot as it is now. `None` if it does not exist any more.
    pub(crate) fn review(&self, mut slot: Slot, at: &Moment) -> Option<Slot> {
        // The database was there before the slot.
        let is_orphan = slot.created.snapshot() <= at.now
            && at.catalog.database_by_id(DescriptorId(slot.database)).is_none();
        if self.presence(&slot, at.now) == Presence::Gone {
            slot.owner = None;
        }
        if is_orphan || (slot.is_temporary && slot.owner.is_none()) {
            return None;
        }
        slot.snapshot_until = slot.snapshot_until.filter(|until| *until > at.now);
        if slot.system != self.system {
            slot.loss.get_or_insert(Loss::Repair);
        }
        // A stream goes on without protection. It has the slot back when its client confirms.
        if slot.expires_at() <= at.now && slot.sender().is_none() {
            slot.loss.get_or_insert(Loss::Expired);
        }
        Some(slot)
    }

    pub(crate) fn presence(&self, slot: &Slot, now: Timestamp) -> Presence {
        let Some(owner) = &slot.owner else { return Presence::Gone };
        if owner.node == self.node.coordinator.node() {
            return if self.epochs.lock().contains(&owner.epoch) {
                Presence::Present
            } else {
                Presence::Gone
            };
        }
        let is_silent_for = |time: Duration| owner.renewed_at.add(time) <= now;
        if self.peers.has_ended(owner.node, owner.process) || is_silent_for(SILENT_MAX) {
            Presence::Gone
        } else if !self.peers.reachable().contains(&owner.node) {
            if is_silent_for(UNREACHABLE_MAX) { Presence::Gone } else { Presence::Unreachable }
        } else if is_silent_for(SILENT_AFTER) && !slot.is_temporary {
            Presence::Silent
        } else {
            Presence::Present
        }
    }

    /// The process id of the session that uses a slot.
    pub(crate) fn active_pid(&self, slot: &Slot, now: Timestamp) -> Option<i32> {
        let is_active = matches!(self.presence(slot, now), Presence::Present | Presence::Unreachable);
        slot.owner.as_ref().filter(|_| is_active).map(|owner| owner.pid)
    }
}
