//! The job of a full backup or an increment.
//!
//! ```text
//!   pieces write files ─► commit: the manifest's content ─► upload it ─► check the chain before ─► expire
//!                         (B7; no cancel from here on)                   └─────── full backups only ──────┘
//! ```

mod check;
mod events;
mod piece;
mod selection;

use std::sync::Arc;
use std::time::Duration;

use backup_files::{Collection, Keyring, LayerName, Manifest, Piece, Totals};
use base::{Span, Timestamp};
use bytes::Bytes;
use catalog::backup::Scope;
pub use check::ChainCheck;
use datum::error::sqlstate;
pub use events::name_of;
use external_storage::Location;
use jobs::{Error, NewJob, Outcome, PieceRun, Problem, Result, Run, Stage, Worker, decode, encode};
use proto::BoxFuture;
pub use selection::Selection;
use serde::{Deserialize, Serialize};

use self::piece::Output;
use crate::destination::Destination;
use crate::error::{OrJobError as _, failed};
use crate::reading::PathEnds;
use crate::stored_key::StoredKey;
use crate::{BACKUP, Check, Service, Shared, Summary, spans};

/// How long a scheduled backup waits for a node. Then its schedule shows the error, and can go on elsewhere.
const SCHEDULED_WAIT: Duration = Duration::from_secs(600);
const WRITING: u8 = 1;
const CHECKING: u8 = 2;
/// A shorter increment is one piece. The leaseholders still find their changes at the same time.
const SHORT: Duration = Duration::from_secs(60);
/// The same while indexes are being filled. All nodes write these, so one alone would fall behind.
const SHORT_BESIDE_LOADS: Duration = Duration::from_secs(3);

/// What is backed up, and where to.
#[derive(Clone, Serialize, Deserialize)]
pub struct Target {
    pub scope: Scope,
    pub destination: Destination,
    pub key: StoredKey,
    pub has_history: bool,
}

/// The details of the job.
#[derive(Clone, Serialize, Deserialize)]
pub struct Details {
    pub target: Target,
    pub layer: LayerName,
    /// See [`Manifest::follows`]. The first one ends where this layer begins. Empty for the first layer of a chain.
    pub follows: Vec<LayerName>,
    pub schedule: Option<Scheduled>,
}

/// What a job knows of its schedule.
#[derive(Clone, Serialize, Deserialize)]
pub struct Scheduled {
    /// Of the chains that a full backup expires.
    pub owner: u64,
    pub retention: Option<Duration>,
    /// The ends of the full backups that no check has found good.
    pub unchecked: Vec<Timestamp>,
}

#[derive(Serialize, Deserialize)]
struct Checkpoint {
    /// A connection may be changed while the job runs.
    location: Location,
    step: Step,
}

#[derive(Serialize, Deserialize)]
enum Step {
    Writing,
    /// The manifest lacks only what the outputs of the pieces have. So each attempt uploads the same one (B7).
    Committed {
        manifest: Box<Manifest>,
        warnings: Vec<Problem>,
    },
    /// The manifest is stored. `before` is what must be checked.
    Published {
        totals: Totals,
        warnings: Vec<Problem>,
        before: std::result::Result<Option<PathEnds>, Problem>,
    },
}

impl Details {
    pub fn job(&self, description: String, is_routine: bool) -> NewJob {
        NewJob {
            kind: BACKUP,
            description,
            details: encode(self),
            protected: Some(self.oldest()),
            is_routine,
        }
    }

    /// The oldest timestamp at which it reads.
    fn oldest(&self) -> Timestamp {
        self.layer.start.unwrap_or(self.layer.end)
    }

    /// What an error means for this backup.
    fn explain(&self, error: Error, service: &Service) -> Error {
        let is_late = self.layer.end.add(SCHEDULED_WAIT) < service.node().coordinator.clock().last();
        match error {
            Error::Interrupted(error)
                if self.schedule.is_some() && is_late && error.code() == sqlstate::CANNOT_CONNECT_NOW =>
            {
                Error::External(error)
            }
            Error::Failed(error) if error.code() == sqlstate::SNAPSHOT_TOO_OLD => {
                let (since, hint) = match self.layer.start {
                    Some(_) => (
                        "the last backup",
                        "Make a full backup. A schedule keeps the versions that its increments need.",
                    ),
                    None => ("the moment of the backup", "Choose a later moment."),
                };
                let message = format!("snapshot too old: the versions of {since} have been removed");
                let detail = format!(
                    "That was {}. --gc-ttl sets how long versions are kept.",
                    backup_files::Moment(self.oldest())
                );
                Error::Failed(
                    datum::Error::new(sqlstate::SNAPSHOT_TOO_OLD, message).detail(detail).hint(hint),
                )
            }
            error => error,
        }
    }
}

pub struct BackupWorker(pub Arc<Service>);

impl Worker for BackupWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let details: Details = decode(job.details())?;
            self.0.back_up(job, &details).await.map_err(|error| details.explain(error, &self.0))
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move {
            let details: Details = decode(piece.details())?;
            let Checkpoint { location, step } =
                decode(piece.job_checkpoint().map_or(&[][..], |bytes| bytes))?;
            let collection = self.0.unlock(&location, &details.target.key).await?;
            let output = match step {
                Step::Published { before: Ok(Some(before)), .. } if piece.stage() == CHECKING => {
                    self.0.check_piece(piece, &collection, &details.layer, &before).await
                }
                _ => self.0.write_piece(piece, &collection, &details).await.map(|output| encode(&output)),
            };
            output.map_err(|error| details.explain(error, &self.0))
        })
    }

    fn revert<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let Some(checkpoint) = job.checkpoint() else { return Ok(()) };
            let (details, checkpoint): (Details, Checkpoint) = (decode(job.details())?, decode(checkpoint)?);
            let collection = self.0.collection(&checkpoint.location, Keyring::default())?;
            // Files without a manifest do no harm, so the job does not wait for its store.
            collection
                .discard(&details.layer, None)
                .await
                .or_job_error()
                .map_err(|error| Error::Failed(error.into_sql()))
        })
    }
}

impl Service {
    async fn back_up(&self, job: &Run, details: &Details) -> Result<Outcome> {
        let (location, step) = match job.checkpoint() {
            Some(bytes) => decode(bytes).map(|Checkpoint { location, step }| (location, Some(step)))?,
            None => (self.locate(&details.target.destination).await?, None),
        };
        let collection = self.unlock(&location, &details.target.key).await?;
        let checkpoint = |step| Checkpoint { location: location.clone(), step };
        let mut step = match step {
            Some(step) => step,
            None => {
                if let Some(previous) = details.follows.first() {
                    self.check_continues(
                        &collection.layer(previous).await.or_job_error()?.manifest,
                        &details.target.scope,
                    )?;
                }
                for layer in details.follows.iter().skip(1) {
                    collection.find(layer).await.or_job_error()?;
                }
                job.save(encode(&checkpoint(Step::Writing))).await?;
                Step::Writing
            }
        };
        loop {
            step = match step {
                Step::Writing => {
                    let saved = checkpoint(Box::pin(self.write_files(job, &collection, details)).await?);
                    job.commit(encode(&saved)).await?;
                    saved.step
                }
                Step::Committed { mut manifest, warnings } => {
                    let is_divided = add_pieces(&mut manifest, &job.outputs().await?)?;
                    collection.publish(&manifest, collection.keys.given()).await.or_job_error()?;
                    if is_divided || details.layer.is_full() {
                        // What stopped attempts have left. If it stays, it expires with this layer.
                        drop(collection.discard(&details.layer, Some(&manifest)).await);
                    }
                    if !details.layer.is_full() {
                        return Ok(outcome(details, manifest.totals, &warnings, Check::Skipped));
                    }
                    let before = check::path_before(&collection, &details.layer).await?;
                    let saved = checkpoint(Step::Published { totals: manifest.totals, warnings, before });
                    job.save(encode(&saved)).await?;
                    saved.step
                }
                Step::Published { totals, mut warnings, before } => {
                    let problem = Box::pin(self.check_and_expire(job, &collection, details, before)).await?;
                    warnings.extend(problem.as_ref().map(|problem| Problem::from(&problem.warning)));
                    return Ok(outcome(
                        details,
                        totals,
                        &warnings,
                        problem.map_or(Check::Passed, |problem| problem.check),
                    ));
                }
            };
        }
    }

    /// Checks that a layer of this cluster and scope may follow another.
    pub(crate) fn check_continues(&self, previous: &Manifest, scope: &Scope) -> Result<()> {
        let why = if previous.cluster != self.parts.cluster {
            "is of another cluster"
        } else if decode::<Scope>(&previous.scope)? != *scope {
            "has other objects"
        } else {
            return Ok(());
        };
        let (message, hint) =
            (format!("the latest backup at this location {why}"), "Make a full backup: leave out LATEST IN.");
        Err(failed(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message, hint))
    }

    async fn selection(&self, job: jobs::JobId, details: &Details) -> Result<Shared<Selection>> {
        self.node().coordinator.wait_until(details.layer.end).await?;
        self.selections.get(job, Box::pin(Selection::read(self, details))).await
    }

    /// Makes all files durable.
    async fn write_files(&self, job: &Run, collection: &Collection, details: &Details) -> Result<Step> {
        let (layer, selection) = (&details.layer, self.selection(job.id(), details).await?);
        if job.stage() < WRITING {
            let is_below = |time: Duration| layer.start.is_some_and(|start| start.add(time) > layer.end);
            let divided = match (is_below(SHORT_BESIDE_LOADS), is_below(SHORT)) {
                (true, _) => Vec::new(),
                (_, true) => selection.unpublished_spans(),
                _ => selection.spans(),
            };
            let ranges =
                match divided.is_empty() {
                    true => Vec::new(),
                    false => self.node().ranges.statuses(&Span::all()).await.map_err(|error| {
                        datum::Error::new(sqlstate::CANNOT_CONNECT_NOW, error.to_string())
                    })?,
                };
            let percent = 0..if layer.is_full() { 80 } else { 100 };
            let stage = Stage { number: WRITING, activity: "writing files".to_owned(), percent };
            job.begin_stage(stage, spans::pieces_of_ranges(&ranges, &divided)).await?;
        }
        let mut manifest = Manifest {
            name: layer.clone(),
            cluster: self.parts.cluster,
            cluster_version: (self.parts.written_version)().0,
            scope: encode(&details.target.scope),
            has_history: details.target.has_history,
            follows: details.follows.clone(),
            catalog: Vec::new(),
            pieces: Vec::new(),
            fresh: if layer.is_full() { Vec::new() } else { selection.fresh.clone() },
            sums: Default::default(),
            totals: Totals::default(),
            events: selection.events.clone(),
        };
        self.write_catalog(collection, details, &selection, &mut manifest).await?;
        let (mut pieces, mut transactions) = (Vec::new(), Vec::new());
        for output in job.outputs().await? {
            let output: Output = decode(&output)?;
            pieces.push(output.piece);
            transactions.push(output.transactions);
        }
        // Before the commit, after which nothing would be reverted.
        require_whole(&pieces)?;
        manifest.events.extend(events::of_transactions(transactions, &selection.names));
        Ok(Step::Committed {
            manifest: Box::new(manifest),
            warnings: selection.warnings.iter().map(Problem::from).collect(),
        })
    }
}

/// Returns whether there are several.
fn add_pieces(manifest: &mut Manifest, outputs: &[Bytes]) -> Result<bool> {
    for output in outputs {
        let Output { piece, sums, totals, .. } = decode(output)?;
        manifest.pieces.push(piece);
        manifest.sums.join(&sums);
        manifest.totals += totals;
    }
    require_whole(&manifest.pieces)?;
    Ok(outputs.len() > 1)
}

fn require_whole(pieces: &[Piece]) -> Result<()> {
    if !Piece::are_whole(pieces) {
        return Err(datum::Error::internal("the pieces of the backup do not cover all keys").into());
    }
    Ok(())
}

fn outcome(details: &Details, totals: Totals, warnings: &[Problem], check: Check) -> Outcome {
    let result = encode(&Summary { totals, moment: details.layer.end, check });
    Outcome { result, warnings: warnings.iter().map(Into::into).collect() }
}
