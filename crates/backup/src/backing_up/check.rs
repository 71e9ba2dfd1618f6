//! After a full backup: checks the backups before it, and only then deletes old ones (B8).
//!
//! In one chain, the full backup before and its increments must give the sums of the new one. That finds changes that
//! were never exported, which no checksum of a file can. Of another chain, the files are read.

use backup_files::{Collection, Layer, LayerName, Sums};
use base::Span;
use bytes::Bytes;
use datum::error::sqlstate;
use jobs::{Error, JobId, PieceRun, Problem, Result, Run, Stage, decode, encode};

use super::{CHECKING, Details, Scheduled};
use crate::error::{OrJobError as _, UNDEFINED_FILE};
use crate::reading::PathEnds;
use crate::{Check, RESTORE, Service, Shared, restoring, spans};

/// What the pieces of a check read, and what they must find.
pub struct ChainCheck {
    path: Vec<Layer>,
    expected: Sums,
}

/// Why a check or an expiry has not succeeded. The new backup is good all the same.
pub struct Finding {
    pub warning: datum::Error,
    pub check: Check,
}

/// Separates the errors after which a job that has stored its backup gives up this step.
fn attempt<T>(result: Result<T>) -> Result<std::result::Result<T, datum::Error>> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(Error::Failed(error) | Error::External(error)) => Ok(Err(error)),
        Err(error) => Err(error),
    }
}

pub async fn path_before(
    collection: &Collection,
    full: &LayerName,
) -> Result<std::result::Result<Option<PathEnds>, Problem>> {
    let ends = |path: Vec<LayerName>| Some(PathEnds { full: path.first()?.clone(), at: path.last()?.end });
    Ok(attempt(collection.path_before(full).await.or_job_error())?.map(ends).map_err(|error| (&error).into()))
}

impl Service {
    pub(super) async fn check_and_expire(
        &self,
        job: &Run,
        collection: &Collection,
        details: &Details,
        before: std::result::Result<Option<PathEnds>, Problem>,
    ) -> Result<Option<Finding>> {
        let checked = match before {
            Ok(None) => return Ok(None),
            Ok(Some(before)) => {
                attempt(self.check(job, collection, &details.layer, &before).await)?.map(|()| before)
            }
            Err(problem) => Err((&problem).into()),
        };
        let warning = |what: &str, error: &datum::Error| {
            let message = format!("the backup is complete, but {what}: {}", error.fields().message);
            tracing::warn!(job = job.id().0, "{message}");
            datum::Error::new(sqlstate::WARNING, message)
        };
        Ok(match checked {
            Ok(before) => attempt(self.expire(collection, details, &before).await)?.err().map(|error| {
                Finding { warning: warning("old backups were not deleted", &error), check: Check::Passed }
            }),
            Err(error) if matches!(error.code(), UNDEFINED_FILE | sqlstate::DATA_CORRUPTED) => {
                let warning = warning("the backups before it are damaged", &error);
                let hint =
                    "Moments from this backup on are safe. `holdfast backup verify URL` lists all damage.";
                Some(Finding { warning: warning.hint(hint), check: Check::Damaged })
            }
            Err(error) => Some(Finding {
                warning: warning("the backups before it were not checked", &error),
                check: Check::Skipped,
            }),
        })
    }

    async fn chain_check(
        &self,
        job: JobId,
        collection: &Collection,
        full: &LayerName,
        before: &PathEnds,
    ) -> Result<Shared<ChainCheck>> {
        let load = async {
            let path = before.layers(collection).await?;
            let expected = match &path[..] {
                _ if before.full.chain == full.chain => {
                    collection.layer(full).await.or_job_error()?.manifest.sums
                }
                [only] => only.manifest.sums.clone(),
                _ => Sums::default(),
            };
            Ok(ChainCheck { path, expected })
        };
        self.checks.get(job, Box::pin(load)).await
    }

    async fn check(
        &self,
        job: &Run,
        collection: &Collection,
        full: &LayerName,
        before: &PathEnds,
    ) -> Result<()> {
        let check = self.chain_check(job.id(), collection, full, before).await?;
        if job.stage() < CHECKING {
            let stage = Stage {
                number: CHECKING,
                activity: "checking the backups before it".to_owned(),
                percent: 80..100,
            };
            job.begin_stage(stage, spans::pieces_of_files(&check.path, &[Span::all()], &collection.limits))
                .await?;
        }
        let mut found = Sums::default();
        for output in job.outputs().await? {
            found.join(&decode(&output)?);
        }
        let Some(difference) = check.expected.difference(&found) else {
            base::sometimes!("a full backup has checked the backups before it");
            return Ok(());
        };
        let message = format!("backup \"{}\" with its increments has {difference}", before.full.path());
        Err(Error::Failed(datum::Error::new(sqlstate::DATA_CORRUPTED, message)))
    }

    pub(super) async fn check_piece(
        &self,
        piece: &PieceRun,
        collection: &Collection,
        full: &LayerName,
        before: &PathEnds,
    ) -> Result<Bytes> {
        let (span, check): (Span, _) =
            (decode(piece.input())?, self.chain_check(piece.job(), collection, full, before).await?);
        Ok(encode(&collection.sums(&check.path, &check.expected.spans(), &span).await.or_job_error()?))
    }

    /// The full backups that restores of this cluster are reading.
    pub(crate) async fn restored_backups(&self) -> Result<Vec<LayerName>> {
        let restores = self.node().durable_jobs.details_of(RESTORE).await?;
        restores.iter().map(|details| Ok(decode::<restoring::Details>(details)?.path.full)).collect()
    }

    async fn expire(&self, collection: &Collection, details: &Details, checked: &PathEnds) -> Result<()> {
        let Some(Scheduled { owner, retention: Some(retention), unchecked }) = &details.schedule else {
            return Ok(());
        };
        // The oldest full backup that stays is one that has been read back.
        let horizon = self.now().await?.sub(*retention).min(checked.full.end);
        let in_use = self.restored_backups().await?;
        if collection.expire(*owner, horizon, unchecked, &in_use).await.or_job_error()? > 0 {
            base::sometimes!("old backups have expired");
        }
        Ok(())
    }
}
