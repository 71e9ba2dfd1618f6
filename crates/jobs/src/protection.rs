//! How far jobs, schedules and others hold back garbage collection (J4 to J6).

use std::time::Duration;

use base::Timestamp;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::Transaction;

use crate::planted::{self, Bug};
use crate::records::{self, LiveRecords, encode};
use crate::{Jobs, keys};

/// A protection ends when the progress of its owner is overdue for this long (J6).
const OVERDUE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// History that is kept for something that is no job, such as a replication slot. The runners do not read these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protection {
    /// The oldest timestamp that can still be read.
    pub from: Timestamp,
    /// When the protection ends, unless it is stored again (J6).
    pub until: Timestamp,
}

impl Protection {
    /// Stores the protection of an owner, or removes it.
    ///
    /// # Errors
    /// If the transaction cannot write.
    pub fn store(txn: &mut Transaction, owner: &str, protection: Option<Protection>) -> txn::Result<()> {
        match protection {
            Some(protection) => txn.put(keys::protection(owner), encode(&protection)),
            None => txn.delete(keys::protection(owner)),
        }
    }
}

impl Jobs {
    /// The oldest timestamp that was protected at `at`. No range may raise its GC threshold above it.
    pub fn protected(&self, at: Timestamp) -> BoxFuture<'_, txn::Result<Option<Timestamp>>> {
        Box::pin(async move {
            if !self.coordinator.settings().temp_room.is_there() {
                // No job can advance or be cancelled on a full disk, and garbage collection is what frees it (J5).
                return Ok(None);
            }
            let mut txn = self.coordinator.read_at(at).await?;
            let of_jobs = LiveRecords::read(&mut txn).await?.protected(at);
            let others: Vec<Protection> = records::scan(&mut txn, keys::all_protections()).await?;
            let oldest = others.iter().filter(|it| it.until > at).map(|it| it.from).chain(of_jobs).min();
            Ok(oldest.filter(|_| !planted::on(Bug::GcIgnoresProtection)))
        })
    }
}

impl LiveRecords {
    pub(crate) fn protected(&self, now: Timestamp) -> Option<Timestamp> {
        let of_jobs = self.jobs.values().map(|job| (job.protected, job.progress_at));
        let of_schedules = self.schedules.iter().map(|schedule| (schedule.protected, schedule.owes_from()));
        of_jobs
            .chain(of_schedules)
            .filter(|(_, due)| due.add(OVERDUE_MAX) > now)
            .filter_map(|(at, _)| at)
            .min()
    }
}
