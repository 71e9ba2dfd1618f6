//! The job of a subscription: it copies the tables that lack their copy, and then follows the stream, without end.
//!
//! An attempt ends at its first failure that is not a conflict. The next one has a new claim, which settles a commit
//! with an unknown outcome, and goes on from the stored progress (U2).

mod copy;
mod failure;
mod follow;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use catalog::DescriptorId;
use catalog::streams::Lsn;
use datum::Error;
use datum::error::sqlstate;
use exec::{Node, ReplicaSession};
use jobs::{Action, Outcome, PieceRun, Run};
use proto::BoxFuture;
use tokio::time::Instant;

use self::failure::Failure;
use crate::planted::{self, Bug};
use crate::records::{self, LastError, Progress, Step, Subscription, Tables};
use crate::remote::{Remote, could_not};
use crate::rows::Plans;
use crate::{Service, present_catalog};

/// The least time for which the stream runs before copies that have failed are tried again.
const COPY_AGAIN_AFTER: Duration = Duration::from_secs(5);

/// The details of its job are the id of the subscription.
pub(crate) struct SubscriptionJob(pub Arc<Service>);

impl jobs::Worker for SubscriptionJob {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, jobs::Result<Outcome>> {
        Box::pin(async move {
            let loaded = Worker::load(&self.0, job).await;
            let loaded = loaded.map_err(|error| Failure::from(error).for_job())?;
            let Some(mut worker) = loaded else { return Ok(Outcome::default()) };
            let Err(failure) = worker.work().await;
            Err(worker.give_up(failure).await)
        })
    }

    fn run_piece<'a>(&'a self, _: &'a PieceRun) -> BoxFuture<'a, jobs::Result<Bytes>> {
        Box::pin(async { Err(Error::internal("the job of a subscription has no pieces").into()) })
    }

    /// The rows and the slot stay, so that a new job can go on.
    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, jobs::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// One attempt of the job. Its copies of the records stay true, because each statement that changes them ends it.
struct Worker<'a> {
    service: &'a Service,
    node: &'a Node,
    job: &'a Run,
    subscription: Subscription,
    progress: Progress,
    tables: Tables,
    session: ReplicaSession,
    plans: Plans,
    has_advanced: bool,
    /// The commit of a transaction whose net changes have failed. Its changes are applied one by one, because a check
    /// may read other rows.
    ordered_lsn: Option<Lsn>,
}

impl<'a> Worker<'a> {
    /// `None` if the subscription is gone.
    async fn load(service: &'a Service, job: &'a Run) -> jobs::Result<Option<Worker<'a>>> {
        let (node, id) = (&service.node, jobs::decode::<u32>(job.details())?);
        let reading = node.durable_jobs.transact(&id, |txn, &id| {
            Box::pin(async move {
                let Some(subscription) = records::subscription(txn, id).await? else { return Ok(None) };
                let progress = records::progress(txn, id, false).await?;
                Ok(Some((subscription, progress, records::tables(txn, id).await?)))
            })
        });
        let Some((subscription, progress, tables)) = reading.await? else { return Ok(None) };
        let (database, owner) = (DescriptorId(subscription.database), DescriptorId(subscription.owner));
        let catalog = present_catalog(node).await?;
        let (session, plans) =
            (ReplicaSession::open(node, &catalog, database, owner)?.with_origin(id), Plans::default());
        if subscription.newer.runs_as_owner {
            session.keep_role();
        }
        Ok(Some(Worker {
            service,
            node,
            job,
            subscription,
            progress,
            tables,
            session,
            plans,
            has_advanced: false,
            ordered_lsn: None,
        }))
    }

    async fn work(&mut self) -> Result<!, Failure> {
        loop {
            let began = Instant::now();
            self.copy_new_tables().await?;
            // The other tables get at least as much time as the failed copies take.
            let until =
                (!self.has_all_copies()).then(|| Instant::now() + began.elapsed().max(COPY_AGAIN_AFTER));
            self.follow(until).await?;
        }
    }

    fn has_all_copies(&self) -> bool {
        self.tables.values().all(|state| state.snapshot().is_some())
    }

    /// A connection to the publisher, and the name of the slot there.
    async fn connect(&mut self) -> Result<(Remote, String), Failure> {
        let Some(slot) = self.subscription.slot.clone() else {
            let message = "subscription has no replication slot set";
            return Err(Failure::Publisher(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message)));
        };
        let catalog = present_catalog(self.node).await?;
        match Remote::connect(self.node, &catalog, &self.subscription).await {
            Ok(remote) => Ok((remote, slot)),
            Err(error) => Err(Failure::Publisher(could_not("connect to the publisher", error))),
        }
    }

    /// Commits the session's transaction together with this progress (U1), if the attempt still has its claim (U2).
    async fn commit(&mut self, mut progress: Progress) -> Result<(), Failure> {
        let (lsn, has_all_copies) = (progress.lsn, self.has_all_copies());
        progress.error.take_if(|error| match error.step {
            Step::Copy => has_all_copies,
            Step::Apply(commit_lsn) => lsn > commit_lsn,
            Step::Other => true,
        });
        let txn = self.session.txn()?;
        if !planted::on(Bug::ApplyWithoutClaim) {
            self.job.hold_in(txn).await?;
        }
        records::put_progress(txn, self.subscription.id, &progress)?;
        let has_passed_skip = (1..lsn).contains(&self.subscription.skip_lsn);
        if has_passed_skip {
            records::put_subscription(txn, &Subscription { skip_lsn: 0, ..self.subscription.clone() })?;
        }
        self.session.commit().await?;
        // Nothing may fail from here on: the caller would repeat what has committed.
        self.progress = progress;
        if has_passed_skip {
            self.subscription.skip_lsn = 0;
        }
        if self.progress.error.is_none() && !std::mem::replace(&mut self.has_advanced, true) {
            // It makes the job forget its failures, and with them its long pauses.
            drop(self.job.save(Bytes::new()).await);
        }
        Ok(())
    }

    /// Ends the attempt.
    async fn give_up(&mut self, failure: Failure) -> jobs::Error {
        self.session.rollback();
        match self.note(&failure).await {
            Err(Failure::Replaced) => jobs::Error::Replaced,
            _ => failure.for_job(),
        }
    }

    /// Stores a failure for the user. `Replaced` if that has disabled the subscription.
    async fn note(&mut self, failure: &Failure) -> Result<(), Failure> {
        let Some((error, step)) = failure.cause() else { return Err(Failure::Replaced) };
        let last = LastError { text: failure::described(error), at: self.node.now(), step };
        let (name, message) = (&self.subscription.name, failure.message());
        if self.progress.error.as_ref().is_none_or(|earlier| earlier.text != last.text) {
            tracing::warn!(subscription = %name, error = %message, "a subscription has met an error");
        }
        self.service.metrics.errors.inc();
        let disables = self.subscription.disables_on_error && failure.is_about_data();
        let why = disables.then(|| format!("disabled after: {message}"));
        let context = (self.node, self.job, self.subscription.id, last, why);
        let storing = self.node.durable_jobs.transact(&context, |txn, (node, job, id, last, why)| {
            Box::pin(async move {
                job.hold_in(txn).await?;
                // After an unknown commit, the stored position may be ahead of the worker's.
                let mut progress = records::progress(txn, *id, false).await?;
                progress.copy_errors += u64::from(last.step == Step::Copy);
                progress.apply_errors += u64::from(matches!(last.step, Step::Apply(_)));
                progress.error = Some(last.clone());
                records::put_progress(txn, *id, &progress)?;
                if why.is_some() {
                    node.durable_jobs.control_in(txn, job.id(), Action::Pause, why.as_deref()).await?;
                }
                Ok(progress)
            })
        });
        self.progress = storing.await?;
        if disables { Err(Failure::Replaced) } else { Ok(()) }
    }
}
