//! The job of a standby. It applies layers until PROMOTE gives it a goal, and then promotes the cluster.

use std::sync::Arc;
use std::time::Duration;

use backup_files::{Collection, Layer, LayerName};
use base::Timestamp;
use bytes::Bytes;
use exec::backups::Reach;
use jobs::{Error, Outcome, PieceRun, Problem, Result, Run, Stage, Worker, decode};
use proto::BoxFuture;

use super::layers::LayerFinder;
use super::promotion::OwedFence;
use super::record::{Following, Load, Standby};
use crate::Service;
use crate::planted::{self, Bug};

/// How often a standby that has caught up asks the store.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The same while it waits for the first full backup, for which it lists the manifests.
const LOOK_FOR_FULL_EVERY: Duration = Duration::from_secs(1);

/// The stages of the job take turns. In this one, its pieces are those of the stored [`Load`].
pub const LOADING: u8 = 1;
const FOLLOWING: u8 = 2;

pub struct StandbyWorker(pub Arc<Service>);

impl Worker for StandbyWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let owed =
                job.checkpoint().map(|bytes| decode::<Option<OwedFence>>(bytes)).transpose()?.flatten();
            let owed = match owed {
                Some(owed) => Some(owed),
                None => follow(&self.0, job).await.map_err(try_again)?,
            };
            if let Some(owed) = owed {
                owed.create(&self.0).await?;
            }
            Ok(Outcome::default())
        })
    }

    fn run_piece<'a>(&'a self, piece: &'a PieceRun) -> BoxFuture<'a, Result<Bytes>> {
        Box::pin(async move { self.0.load_piece(piece).await.map(|()| Bytes::new()).map_err(try_again) })
    }

    /// The cluster stays a standby. FOLLOW or PROMOTE starts another job, which goes on from its records.
    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// A standby never gives up. Its job shows the error until the next layer is applied.
pub fn try_again(error: Error) -> Error {
    match error {
        Error::External(error) | Error::Failed(error) => Error::Interrupted(error),
        other => other,
    }
}

/// One attempt of the job.
pub struct Follower<'a> {
    pub service: &'a Service,
    pub job: &'a Run,
    /// As it is stored.
    pub following: Following,
    pub load: Option<Load>,
    /// The last full backup whose check it has started.
    pub checked: Option<LayerName>,
}

/// Returns when the cluster is a primary.
async fn follow(service: &Service, job: &Run) -> Result<Option<OwedFence>> {
    let reading = service.node().durable_jobs.transact(&(), |txn, ()| {
        Box::pin(async move { Ok((Standby::read(txn).await?, Load::read(txn).await?)) })
    });
    let (standby, load) = reading.await?;
    let following = standby.as_ref().and_then(Standby::following).filter(|it| it.job == job.id());
    let Some(following) = following.cloned() else { return Ok(None) };
    let mut follower = Follower { service, job, following, load, checked: None };
    let promoted = match Box::pin(follower.catch_up()).await {
        Ok(()) => Box::pin(follower.promote()).await,
        Err(error) => Err(error),
    };
    if let Err(Error::External(error) | Error::Failed(error)) = &promoted
        && follower.following.goal.is_some()
    {
        // A promotion that has failed must not surprise anybody later.
        follower.following.goal.take_if(|goal| !goal.is_final);
        follower.following.failure = Some(Problem::from(error));
        follower.save().await?;
    }
    promoted
}

impl Follower<'_> {
    /// Applies layers. Returns when it has reached a goal.
    async fn catch_up(&mut self) -> Result<()> {
        let reach = self.following.goal.as_ref().map(|goal| goal.reach);
        if reach == Some(Reach::Position) || self.following.goal.as_ref().is_some_and(|goal| goal.is_final) {
            return Ok(());
        }
        let is_failover = matches!(reach, Some(Reach::Latest | Reach::Until(_)));
        let collection = self.service.open_with_key(&self.following.destination, &self.following.key).await?;
        let mut finder = LayerFinder::new(is_failover);
        loop {
            if self.load.is_none() {
                self.end_pieces().await?;
            }
            let limit = match reach {
                Some(Reach::Demotion(at))
                    if self.following.position >= Some(at) || planted::on(Bug::PromoteBeforeLastLayer) =>
                {
                    return Ok(());
                }
                Some(Reach::Until(at)) => at,
                None if !self.following.delay.is_zero() => {
                    self.service.now().await?.sub(self.following.delay)
                }
                _ => Timestamp::MAX,
            };
            let layers = self.next_layers(&collection, &mut finder, limit).await?;
            if !layers.is_empty() {
                self.apply(&collection, layers).await?;
            } else if is_failover {
                return Ok(());
            } else {
                let has_position = self.following.position.is_some();
                tokio::time::sleep(if has_position { LOOK_EVERY } else { LOOK_FOR_FULL_EVERY }).await;
            }
        }
    }

    async fn next_layers(
        &self,
        collection: &Collection,
        finder: &mut LayerFinder,
        limit: Timestamp,
    ) -> Result<Vec<LayerName>> {
        let Some(load) = &self.load else { return finder.next(collection, &self.following, limit).await };
        let is_due = self.following.position.is_none() || load.layers.iter().all(|layer| layer.end <= limit);
        Ok(if is_due { load.layers.clone() } else { Vec::new() })
    }

    /// After a layer was applied: starts the check against it if it is full, or else against the last full one that it names.
    pub async fn check_after(&mut self, applied: &Layer) -> Result<()> {
        let manifest = &applied.manifest;
        let full = std::iter::once(&manifest.name).chain(&manifest.follows).find(|layer| layer.is_full());
        if let Some(full) = full.filter(|full| self.checked.as_ref() != Some(*full))
            && self.following.goal.is_none()
            && self.service.start_check(full).await?
        {
            self.checked = Some(full.clone());
        }
        Ok(())
    }

    /// Removes the pieces of the last load.
    pub async fn end_pieces(&self) -> Result<()> {
        if self.job.stage() == FOLLOWING {
            return Ok(());
        }
        let stage = Stage { number: FOLLOWING, activity: "following".to_owned(), percent: 0..100 };
        self.job.begin_stage(stage, Vec::new()).await
    }

    /// Stores [`Follower::following`].
    pub async fn save(&self) -> Result<()> {
        let context = (self.job, &self.following);
        let saving = self.service.node().durable_jobs.transact(&context, |txn, (job, following)| {
            Box::pin(async move {
                job.hold_in(txn).await?;
                following.write(txn)
            })
        });
        Ok(saving.await?)
    }
}
