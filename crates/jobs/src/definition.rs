//! [`Definition`]: what a statement can change in a paused job.

use bytes::Bytes;
use datum::error::sqlstate;
use proto::BoxFuture;
use txn::Transaction;

use crate::error::refused;
use crate::records::{self, Job, JobId, Phase, encode};
use crate::status::no_job;
use crate::{Jobs, keys};

/// What the next attempt of a job will start from.
#[derive(PartialEq, Eq)]
pub struct Definition {
    /// Its statement, without secrets.
    pub description: String,
    /// For [`crate::Run::details`].
    pub details: Bytes,
    /// For [`crate::Run::checkpoint`].
    pub checkpoint: Option<Bytes>,
}

impl Jobs {
    /// The definition of a job. It fails with 55000 unless the job is paused.
    pub fn definition(&self, id: JobId) -> BoxFuture<'_, txn::Result<Definition>> {
        Box::pin(async move {
            let (_, definition) = self.transact(&id, |txn, id| Box::pin(read_paused(txn, *id))).await?;
            Ok(definition)
        })
    }

    /// Replaces the definition of a paused job, provided that it is still `old`.
    pub fn redefine(&self, id: JobId, old: Definition, new: Definition) -> BoxFuture<'_, txn::Result<()>> {
        Box::pin(async move {
            let context = (id, old, new);
            let replaced =
                self.transact(&context, |txn, (id, old, new)| Box::pin(replace(txn, *id, old, new))).await;
            self.wake_all().await;
            replaced
        })
    }
}

async fn read_paused(txn: &mut Transaction, id: JobId) -> txn::Result<(Job, Definition)> {
    let job: Job = match records::get(txn, keys::job(id)).await? {
        Some(job) => job,
        None => records::get(txn, keys::ended(id)).await?.ok_or_else(|| no_job(id))?,
    };
    if job.phase != Phase::Paused {
        let message = format!("job {} is not paused: its status is {}", id.0, job.state().name());
        return Err(refused(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
    }
    let mut values = txn.get(&[keys::details(id), keys::checkpoint(id)], None).await?.into_iter();
    let definition = Definition {
        description: job.description.clone(),
        details: values.next().flatten().unwrap_or_default(),
        checkpoint: values.next().flatten(),
    };
    Ok((job, definition))
}

async fn replace(txn: &mut Transaction, id: JobId, old: &Definition, new: &Definition) -> txn::Result<()> {
    let (job, present) = read_paused(txn, id).await?;
    if present != *old && present != *new {
        let message = format!("job {} was changed by another session", id.0);
        return Err(refused(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
    }
    txn.put(keys::job(id), encode(&Job { description: new.description.clone(), ..job }))?;
    txn.put(keys::details(id), new.details.clone())?;
    match &new.checkpoint {
        Some(checkpoint) => txn.put(keys::checkpoint(id), checkpoint.clone()),
        None => txn.delete(keys::checkpoint(id)),
    }
}
