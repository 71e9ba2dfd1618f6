//! The job of a restore.
//!
//! ```text
//!   reserve storage ─► pieces write rows there, and read them back ─► one transaction publishes all ─► validate keys
//!   (J2)               (B9)                                           (B10; no cancel from here on)
//! ```

pub(crate) mod piece;
pub(crate) mod writer;

use std::sync::Arc;

use backup_files::{Collection, Layer, Totals};
use bytes::Bytes;
use datum::error::sqlstate;
use exec::restore_options::Options;
use external_storage::Location;
use jobs::{Error, JobId, Outcome, PieceRun, Problem, Result, Run, Stage, Worker, decode, encode};
use proto::BoxFuture;
use restore::{Plan, Source};
use serde::{Deserialize, Serialize};

use crate::reading::PathEnds;
use crate::stored_key::StoredKey;
use crate::{Check, Service, Shared, Summary, spans};

const WRITING: u8 = 1;

/// The details of the job.
#[derive(Serialize, Deserialize)]
pub struct Details {
    pub location: Location,
    pub key: StoredKey,
    pub path: PathEnds,
    pub options: Options,
}

#[derive(Serialize, Deserialize)]
enum Checkpoint {
    Reserved(Plan),
    Published { plan: Plan, totals: Totals, warnings: Vec<Problem> },
    Abandoned,
}

/// The backup that is restored.
pub struct Input {
    collection: Collection,
    path: Vec<Layer>,
    source: Source,
}

pub struct RestoreWorker(pub Arc<Service>);

impl Worker for RestoreWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        attempt(async move {
            let (service, details): (_, Details) = (&self.0, decode(job.details())?);
            let (plan, totals, warnings) = match job.checkpoint().map(|bytes| decode(bytes)).transpose()? {
                Some(Checkpoint::Published { plan, totals, warnings }) => {
                    (plan, totals, warnings.iter().map(Into::into).collect())
                }
                Some(Checkpoint::Reserved(plan)) => service.restore_rows(job, &details, Some(plan)).await?,
                Some(Checkpoint::Abandoned) | None => service.restore_rows(job, &details, None).await?,
            };
            let warnings = match exec::restored_keys::validate(service.node(), &plan, warnings.clone())
                .await
                .map_err(Error::from)
            {
                Ok(remaining) => remaining,
                // The restore has happened. Its warnings say which keys are not valid yet.
                Err(Error::Failed(_) | Error::External(_)) => warnings,
                Err(error) => return Err(error),
            };
            Ok(Outcome {
                result: encode(&Summary { totals, moment: details.path.at, check: Check::Skipped }),
                warnings,
            })
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        attempt(async move {
            let details: Details = decode(piece.details())?;
            let Checkpoint::Reserved(plan) = decode(piece.job_checkpoint().map_or(&[][..], |bytes| bytes))?
            else {
                return Err(Error::Replaced);
            };
            let input = self.0.input(piece.job(), &details).await?;
            Ok(encode(&self.0.restore_piece(piece, &input, &plan, details.path.at).await?))
        })
    }

    fn revert<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<()>> {
        attempt(async move {
            match job.checkpoint().map(|bytes| decode(bytes)).transpose()? {
                Some(Checkpoint::Reserved(plan)) => {
                    self.0.abandon(job, &plan, encode(&Checkpoint::Abandoned)).await
                }
                _ => Ok(()),
            }
        })
    }
}

/// A restore reads only the present of the cluster. So if a snapshot has become too old during a wait, it tries again.
pub(crate) fn attempt<'a, T>(work: impl Future<Output = Result<T>> + Send + 'a) -> BoxFuture<'a, Result<T>> {
    Box::pin(async move {
        work.await.map_err(|error| match error {
            Error::Failed(error) if error.code() == sqlstate::SNAPSHOT_TOO_OLD => Error::Interrupted(error),
            error => error,
        })
    })
}

/// Gives a closure the signature that [`restore::Within`] has.
pub(crate) fn within<T, F>(body: F) -> F
where
    F: for<'t> Fn(&'t mut txn::Transaction, &'t T) -> BoxFuture<'t, txn::Result<()>>,
{
    body
}

impl Service {
    /// Gives up the storage of a restore or a copy, and saves this checkpoint in the same transaction.
    pub(crate) async fn abandon(&self, job: &Run, plan: &Plan, checkpoint: Bytes) -> Result<()> {
        let saver = job.saver();
        let within = within(move |txn, _: &()| saver.save_in(txn, checkpoint.clone()));
        Ok(restore::abandon(self.node(), plan, &within).await?)
    }

    async fn input(&self, job: JobId, details: &Details) -> Result<Shared<Input>> {
        let load = async {
            let collection = self.unlock(&details.location, &details.key).await?;
            let path = details.path.layers(&collection).await?;
            // The node of the statement had the version of the backup. This one may not have learned of it yet.
            self.require_version_of(&path).map_err(|error| jobs::Error::Interrupted(error.into_sql()))?;
            let source = self.source(&collection, &path, details.path.at).await?;
            Ok(Input { collection, path, source })
        };
        self.restores.get(job, Box::pin(load)).await
    }

    /// All up to the publication.
    async fn restore_rows(
        &self,
        job: &Run,
        details: &Details,
        plan: Option<Plan>,
    ) -> Result<(Plan, Totals, Vec<datum::Error>)> {
        let (node, input) = (self.node(), self.input(job.id(), details).await?);
        let plan = match plan {
            Some(plan) => plan,
            None => {
                let saver = job.saver();
                let within = within(move |txn, plan: &Plan| {
                    saver.save_in(txn, encode(&Checkpoint::Reserved(plan.clone())))
                });
                restore::prepare(node, &input.source, &details.options, &within).await?
            }
        };
        let from: Vec<_> = plan.moves.iter().map(|moved| moved.from.clone()).collect();
        if job.stage() < WRITING {
            restore::place(node, &plan).await?;
            let stage = Stage { number: WRITING, activity: "writing rows".to_owned(), percent: 0..100 };
            job.begin_stage(stage, spans::pieces_of_files(&input.path, &from, &input.collection.limits))
                .await?;
        }
        let mut totals = Totals::default();
        for output in job.outputs().await? {
            totals += decode(&output)?;
        }
        let (saver, saved_plan) = (job.saver(), plan.clone());
        let within = within(move |txn, warnings: &Vec<datum::Error>| {
            let (plan, warnings) = (saved_plan.clone(), warnings.iter().map(Problem::from).collect());
            saver.commit_in(txn, encode(&Checkpoint::Published { plan, totals, warnings }))
        });
        let warnings = restore::publish(node, &input.source, &details.options, &plan, &within).await?;
        Ok((plan, totals, warnings))
    }
}
