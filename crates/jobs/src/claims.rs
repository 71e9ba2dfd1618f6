//! Taking, checking and giving back the claim of a task (J1).

use std::time::Duration;

use base::Timestamp;
use base::backoff::Backoff;
use txn::Transaction;

use crate::error::{Error, replaced};
use crate::keys;
use crate::planted::{self, Bug};
use crate::records::{self, Claim, Holder, Job, JobId, Piece};

/// Errors from outside of the cluster fail a task when there are so many in a row, and they have lasted for this share of
/// the time that its job had run. So a new job fails soon, and a long one outlasts an outage.
const EXTERNAL_FAILURES_MIN: u32 = 3;
const OUTAGE_SHARE: u64 = 4;
const OUTAGE_MAX: Duration = Duration::from_secs(1_800);
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(8);
/// The next jobs of a schedule wait for a routine one, so its pause would add to each outage.
const ROUTINE_PAUSE_MAX: Duration = Duration::from_secs(1);

impl Claim {
    fn is_held_by(&self, holder: Holder) -> bool {
        self.holder == Some(holder) || planted::on(Bug::JobIgnoresClaim)
    }

    /// A takeover counts as a failure of the earlier attempt.
    pub(crate) fn take(&mut self, holder: Holder) {
        if self.holder.replace(holder).is_some() {
            self.failures = self.failures.saturating_add(1);
        }
    }

    /// The task has made progress.
    pub(crate) fn forget_failures(&mut self) {
        *self = Claim { holder: self.holder, ..Claim::default() };
    }

    /// Gives the claim back after an error. Returns the error if the task is not tried again.
    pub(crate) fn release<'a>(
        &mut self,
        error: &'a Error,
        created: Timestamp,
        is_routine: bool,
        now: Timestamp,
    ) -> Option<&'a datum::Error> {
        let (count, since) = self.external_failures.unwrap_or((0, now));
        let patience =
            Duration::from_nanos(since.wall.saturating_sub(created.wall) / OUTAGE_SHARE).min(OUTAGE_MAX);
        let cause = match error {
            Error::Replaced => None,
            Error::Interrupted(cause) => Some(cause),
            Error::External(cause) if count + 1 < EXTERNAL_FAILURES_MIN || now < since.add(patience) => {
                self.external_failures = Some((count + 1, since));
                Some(cause)
            }
            Error::External(cause) | Error::Failed(cause) => {
                *self = Claim::default();
                return Some(cause);
            }
        };
        self.holder = None;
        let max = if is_routine { ROUTINE_PAUSE_MAX } else { PAUSE_MAX };
        self.not_before = now.add(Backoff { first: PAUSE_MIN, max }.pause(self.failures));
        self.failures = self.failures.saturating_add(1);
        self.last_error = cause.map(|cause| cause.fields().message.clone());
        None
    }
}

/// The record of a job that `holder` has claimed. The transaction cannot commit once that is no longer true.
pub(crate) async fn held_job(txn: &mut Transaction, id: JobId, holder: Holder) -> txn::Result<Job> {
    let job: Option<Job> = records::get(txn, keys::job(id)).await?;
    job.filter(|job| job.claim.is_held_by(holder)).ok_or_else(replaced)
}

/// The same for a piece.
pub(crate) async fn held_piece(
    txn: &mut Transaction,
    (id, number): (JobId, u32),
    holder: Holder,
) -> txn::Result<Piece> {
    let piece: Option<Piece> = records::get(txn, keys::piece(id, number)).await?;
    piece.filter(|piece| piece.claim.is_held_by(holder)).ok_or_else(replaced)
}
