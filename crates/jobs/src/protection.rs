//! How far jobs and schedules hold back garbage collection (J4 to J6).

use std::time::Duration;

use base::Timestamp;
use proto::BoxFuture;
use txn::TxnOptions;

use crate::Jobs;
use crate::planted::{self, Bug};
use crate::records::LiveRecords;

/// A protection ends when the progress of its owner is overdue for this long (J6).
const OVERDUE_MAX: Duration = Duration::from_secs(24 * 3_600);

impl Jobs {
    /// The oldest timestamp that was protected at `at`. No range may raise its GC threshold above it.
    pub fn protected(&self, at: Timestamp) -> BoxFuture<'_, txn::Result<Option<Timestamp>>> {
        Box::pin(async move {
            if !self.coordinator.settings().temp_room.is_there() {
                // No job can advance or be cancelled on a full disk, and garbage collection is what frees it (J5).
                return Ok(None);
            }
            let options = TxnOptions { read_at: Some(at), ..TxnOptions::default() };
            let mut txn = self.coordinator.wait_begin(options).await?;
            txn.begin_statement()?;
            let oldest = LiveRecords::read(&mut txn).await?.protected(at);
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
