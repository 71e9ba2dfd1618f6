//! Jobs that change in a transaction of the caller, together with the object that they work for.
//!
//! Call [`Jobs::announce`] once that transaction has ended.

use base::Timestamp;
use proto::BoxFuture;
use txn::{GetOptions, OwnWrites, Transaction};

use crate::control::{self, Action};
use crate::records::{self, Claim, Job, JobId, LiveRecords, ScheduleId, decode, encode};
use crate::schedules::NewSchedule;
use crate::status::{JobStatus, no_job};
use crate::worker::NewJob;
use crate::{Jobs, keys};

impl Jobs {
    /// [`Jobs::submit`] in a transaction.
    pub fn submit_in<'a>(
        &'a self,
        txn: &'a mut Transaction,
        job: NewJob,
        user: &'a str,
    ) -> BoxFuture<'a, txn::Result<JobId>> {
        Box::pin(async move {
            let now = self.now().await?;
            control::create(txn, &job, user, None, now).await
        })
    }

    /// Creates a schedule in a transaction, with a protection from its start (J4). Its name must be free.
    pub fn create_schedule_in<'a>(
        &'a self,
        txn: &'a mut Transaction,
        new: NewSchedule,
        protected: Timestamp,
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            let mut schedule = new.record(ScheduleId(records::next_id(txn).await?), self.now().await?);
            schedule.protected = Some(protected);
            txn.put(keys::schedule(schedule.id), encode(&schedule))
        })
    }

    /// [`Jobs::control`] in a transaction. `why` is shown while the job is paused.
    pub fn control_in<'a>(
        &'a self,
        txn: &'a mut Transaction,
        id: JobId,
        action: Action,
        why: Option<&'a str>,
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            let now = self.now().await?;
            // So that it sees what the transaction has done to the job.
            txn.begin_statement()?;
            control::change(txn, id, action, why, now).await
        })
    }

    /// Takes the claim from a job, so that its runner commits nothing more (J1) and a new attempt begins. Its pieces go
    /// on. The job gets this description and this user.
    pub fn restart_in<'a>(
        &'a self,
        txn: &'a mut Transaction,
        id: JobId,
        description: String,
        user: String,
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            txn.begin_statement()?;
            let job: Job = records::get(txn, keys::job(id)).await?.ok_or_else(|| no_job(id))?;
            txn.put(keys::job(id), encode(&Job { description, user, claim: Claim::default(), ..job }))
        })
    }

    /// A job that has not ended, without the progress of its pieces. `untracked`: see [`GetOptions::untracked`].
    pub fn status_in<'a>(
        &'a self,
        txn: &'a mut Transaction,
        id: JobId,
        untracked: bool,
    ) -> BoxFuture<'a, txn::Result<Option<JobStatus>>> {
        Box::pin(async move {
            let options = GetOptions { own_writes: OwnWrites::All, untracked, ..GetOptions::default() };
            let stored = txn.get_with(&[keys::job(id)], options).await?.pop().flatten();
            let job = stored.map(|bytes| decode::<Job>(&bytes)).transpose().map_err(txn::Error::User)?;
            Ok(job.map(|job| job.status(&LiveRecords::default())))
        })
    }
}
