//! The worker for the jobs of online schema changes. [`exec_builds`] has the steps.
//!
//! The job copies the rows, and then waits until its session decides it. If that session is gone, a statement that was a
//! transaction of its own runs again in a session of the job, unless it converts values (S12). Any other job fails.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ::jobs::{Error, Outcome, PieceRun, Result, Run, Standing, Worker, decode};
use bytes::Bytes;
use catalog::backup::Unpublished;
use catalog::{Descriptor, DescriptorId, encoding};
use datum::error::sqlstate;
use exec_builds::{BuildContext, pieces, stages};
use exec_state::basics::error::corrupt;
use exec_state::node::Node;
use exec_state::session::builds::OwnedJob;
use exec_state::session::builds::records::Details;
use exec_state::transaction::{ReadsAt, Tx};
use proto::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use crate::routines::Languages;
use crate::session::{NullSink, Session};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A statement is taken over when its session has been silent for this long. If that is wrong, one of the two wins.
const TAKE_OVER_AFTER: Duration = Duration::from_secs(6);
/// The job of a block fails when its session has been silent for this long. If that is wrong, its work is lost.
const FAIL_AFTER: Duration = Duration::from_secs(20);

/// The kind of job for schema changes. The node's sessions start such jobs from now on.
pub fn worker(node: &Arc<Node>) -> (&'static str, Arc<dyn Worker>) {
    node.runs_builds.store(true, Ordering::Relaxed);
    (exec_builds::KIND, Arc::new(BuildWorker(node.clone())))
}

struct BuildWorker(Arc<Node>);

impl Worker for BuildWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let details: Arc<Details> = Arc::new(decode(job.details())?);
            if !self.is_committed(job).await? {
                let working = async {
                    self.reserve(job, &details).await?;
                    let context = BuildContext::open(&self.0, details.clone(), &Languages).await?;
                    context.limited(stages::copy(&context, job)).await?;
                    drop(context);
                    self.committed(job).await
                };
                let ended = tokio::select! {
                    biased;
                    ended = working => ended,
                    ended = self.take_over(job, &details) => ended,
                };
                if !self.is_committed(job).await? {
                    let message = "the catalog has changed since the statement began";
                    let changed = datum::Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
                    return Err(ended.err().unwrap_or(Error::Failed(changed)));
                }
            }
            self.release(job, &details, false).await.map(|()| Outcome::default())
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move {
            let context = BuildContext::open(&self.0, Arc::new(decode(piece.details())?), &Languages).await?;
            context.limited(pieces::run(&context, piece)).await
        })
    }

    fn revert<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.release(job, &decode(job.details())?, true).await })
    }
}

impl BuildWorker {
    async fn is_committed(&self, job: &Run) -> Result<bool> {
        Ok(self.0.durable_jobs.standing(job.id()).await? == Standing::Committed)
    }

    /// Waits until a session has published the build.
    async fn committed(&self, job: &Run) -> Result<()> {
        let mut changes = self.0.durable_jobs.changes();
        while self.is_committed(job).await != Ok(true) {
            drop(timeout(LOOK_EVERY, changes.changed()).await);
        }
        Ok(())
    }

    /// Waits until the session is gone. Then runs its statement, if that is possible.
    async fn take_over(&self, job: &Run, details: &Arc<Details>) -> Result<()> {
        let (node, mut last, mut since) = (&self.0, None, Instant::now());
        // A session that has never learnt of its job may have told its client that the statement has failed.
        let may_go_on = |attended: Option<base::Timestamp>| details.origin.is_alone && attended.is_some();
        while since.elapsed() < if may_go_on(last) { TAKE_OVER_AFTER } else { FAIL_AFTER } {
            sleep(LOOK_EVERY).await;
            let asked = Instant::now();
            let attended = node.durable_jobs.attended(job.id()).await;
            // While this node cannot read, the session may be unable to write.
            if attended.as_ref().ok() != Some(&last) || asked.elapsed() > TAKE_OVER_AFTER / 2 {
                (last, since) = (attended.unwrap_or(last), Instant::now());
            }
        }
        if !may_go_on(last) {
            let message = "the session of the schema change is gone, or cannot reach the cluster";
            return Err(Error::Failed(datum::Error::new(sqlstate::SERIALIZATION_FAILURE, message)));
        }
        base::sometimes!("a job went on with the statement of a session that was gone");
        tracing::info!(job = job.id().0, "a schema change goes on without its session");
        let catalog = node.newest_catalog().await?;
        let mut session = Session::heir(
            node,
            &catalog,
            OwnedJob::new(&node.env, &node.durable_jobs, job.id(), details.clone(), true),
        )?;
        match session.simple(&details.origin.statement, &mut NullSink).await {
            Err(error) if error.code() == sqlstate::ADMIN_SHUTDOWN && node.is_draining() => {
                Err(Error::Interrupted(error))
            }
            // Its limit of the pause would be missed again.
            Err(error) if error.code() == sqlstate::LOCK_NOT_AVAILABLE => Err(Error::Failed(error)),
            done => Ok(done.map(drop)?),
        }
    }

    /// Gives the targets their zones, and tells backups of them (B11).
    async fn reserve(&self, job: &Run, details: &Details) -> Result<()> {
        let reservation = reservation(details)?;
        if reservation.is_none() && details.target_ids.is_empty() {
            return Ok(());
        }
        let mut tx = self.begin(job).await?;
        if let Some((id, reservation)) = reservation
            && tx.catalog.get(id).is_none()
        {
            tx.put_descriptor(id, reservation)?;
        }
        if let Some(id) = details.target_ids.first() {
            let targets = Unpublished {
                databases: vec![DescriptorId(details.origin.database)],
                tables: details.tables.iter().copied().map(DescriptorId).collect(),
                indexes: details.steps.iter().flat_map(|step| &step.targets).cloned().collect(),
            };
            tx.announce_unpublished(&self.0, *id, &targets)?;
        }
        self.commit(tx).await
    }

    /// Removes the zones of the targets, and hands these to the collector of dropped rows if they are not published (J2).
    async fn release(&self, job: &Run, details: &Details, discards: bool) -> Result<()> {
        let reservation = reservation(details)?;
        if !discards && reservation.is_none() && details.target_ids.is_empty() {
            return Ok(());
        }
        let mut tx = self.begin(job).await?;
        if discards {
            let targets = details.steps.iter().flat_map(|step| &step.targets);
            tx.effects.discarded.extend(targets.flat_map(catalog::TableSpans::within));
        }
        details.target_ids.first().map_or(Ok(()), |id| tx.end_unpublished(*id))?;
        reservation.into_iter().try_for_each(|(id, _)| tx.remove(id))?;
        self.commit(tx).await?;
        self.0.garbage.notify_one();
        Ok(())
    }

    /// A transaction that commits only while the job has its claim (J1).
    async fn begin(&self, job: &Run) -> Result<Tx> {
        let memory = self.0.memory.child("schema change", self.0.config.session_bytes_max);
        let mut tx = Tx::begin(&self.0.catalog, &memory, None, ReadsAt::Now)
            .await
            .map_err(|error| in_present(error.into()))?;
        job.hold_in(tx.system_keys()).await.map_err(|error| in_present(error.into()))?;
        Ok(tx)
    }

    async fn commit(&self, tx: Tx) -> Result<()> {
        tx.commit(&self.0).await.map(drop).map_err(|error| in_present(error.into()))
    }
}

/// A transaction that reads the present has a snapshot that is too old only after a long wait. It is tried again.
fn in_present(error: Error) -> Error {
    match error {
        Error::Failed(error) if error.code() == sqlstate::SNAPSHOT_TOO_OLD => Error::Interrupted(error),
        error => error,
    }
}

fn reservation(details: &Details) -> datum::Result<Option<(DescriptorId, Descriptor)>> {
    match details.reservation.as_deref().map(encoding::decode).transpose()? {
        Some(Descriptor::Reservation(found)) => Ok(Some((found.id, Descriptor::Reservation(found)))),
        Some(_) => Err(corrupt("a schema change has a reservation of another kind")),
        None => Ok(None),
    }
}
