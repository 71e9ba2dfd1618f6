//! A standby cluster: a restore that keeps the ids and keys of its source, and never ends. docs/internals/standby.md has
//! the invariants SB1 to SB9.
//!
//! ```text
//!   primary ── schedule ──► layers ──► the job STANDBY ──► one transaction: rows, descriptors, position
//!      ▲                                    │ PROMOTE
//!      └──────── watch ◄─── fence ◄─────────┘
//! ```
//! The clusters share only a store.

mod apply;
mod check;
mod demotion;
mod follow;
mod follower;
mod gauges;
mod layers;
mod load;
mod notes;
mod promotion;
mod record;
mod span_sets;
mod watch;

use backup_files::Collection;
use base::Timestamp;
use datum::error::sqlstate;
use exec::backups::{Caller, RoleChange, StandbyState, StandbyStatus};
use exec_state::transaction::{ReadsAt, Tx};
use jobs::{Error, Result, State};

pub use self::check::{CheckInput, CheckWorker};
pub use self::follower::StandbyWorker;
pub use self::gauges::Gauges;
pub use self::record::Standby;
use self::record::{Check, Promotion};
use crate::destination::Destination;
use crate::error::failed;
use crate::stored_key::StoredKey;
use crate::{Service, whole_microseconds};

impl Service {
    /// ALTER CLUSTER. Returns warnings.
    pub(crate) async fn alter_cluster(
        &self,
        caller: Caller,
        change: RoleChange,
    ) -> Result<Vec<datum::Error>> {
        match change {
            RoleChange::Follow { from, delay } => Box::pin(self.follow(caller, from, delay)).await,
            RoleChange::Demote => Box::pin(self.demote()).await.map(|()| Vec::new()),
            RoleChange::Promote { into, reach } => Box::pin(self.promote(caller, into, reach)).await,
        }
    }

    pub(crate) async fn standby_status(&self) -> Result<StandbyStatus> {
        let jobs = &self.node().durable_jobs;
        let reading = jobs.transact(&(), |txn, ()| {
            Box::pin(async move {
                Ok((Standby::read(txn).await?, Promotion::read(txn).await?, Check::read(txn).await?))
            })
        });
        let (standby, promotion, check) = reading.await?;
        let mut status = StandbyStatus { cluster: self.parts.cluster, ..StandbyStatus::default() };
        match standby {
            None => {
                status.source_cluster = promotion.as_ref().map(|it| it.source_cluster);
                status.position = promotion.map(|it| it.position);
            }
            Some(Standby::Demoted(demoted)) => {
                status.state =
                    if demoted.fence.is_some() { StandbyState::Replaced } else { StandbyState::Demoted };
                status.source_cluster = demoted.fence.map(|fence| fence.winner);
                status.position = demoted.fence.map(|fence| fence.position);
                status.demoted_at = demoted.at;
            }
            Some(Standby::Following(following)) => {
                status.state = match (&following.goal, following.position) {
                    (Some(_), _) => StandbyState::Promoting,
                    (None, Some(_)) => StandbyState::Following,
                    (None, None) => StandbyState::Loading,
                };
                status.source_cluster = Some(following.cluster);
                status.position = following.position;
                status.delay = following.delay;
                status.job = Some(following.job);
                if let Some(finding) =
                    check.filter(|it| it.full.chain == following.chain).and_then(|it| it.finding)
                {
                    (status.checked_at, status.difference) = (Some(finding.position), finding.difference);
                }
                status.error = match jobs.status(following.job).await {
                    Ok(job) if job.state == State::Running => job.obstacle,
                    Ok(job) if job.state == State::Paused => {
                        job.obstacle.or_else(|| Some("paused".to_owned()))
                    }
                    // The record of a job is kept only for some days after its end.
                    Ok(_) | Err(txn::Error::User(_)) => Some("its job has ended".to_owned()),
                    Err(error) => return Err(error.into()),
                };
            }
        }
        Ok(status)
    }

    pub(crate) async fn read_standby(&self) -> Result<Option<Standby>> {
        Ok(self.node().durable_jobs.transact(&(), |txn, ()| Box::pin(Standby::read(txn))).await?)
    }

    async fn open_with_key(&self, destination: &Destination, key: &StoredKey) -> Result<Collection> {
        self.unlock(&self.locate(destination).await?, key).await
    }

    async fn begin_tx(&self) -> datum::Result<Tx> {
        let node = self.node();
        let memory = node.memory.child("standby", node.config.session_bytes_max);
        Tx::begin(&node.catalog, &memory, None, ReadsAt::Now).await
    }
}

/// The error for a statement that does not fit the role of the cluster.
#[track_caller]
fn refused(message: impl Into<String>, hint: &str) -> Error {
    failed(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message, hint)
}

/// The first moment after a timestamp that a `timestamptz` can say.
fn next_microsecond(at: Timestamp) -> Timestamp {
    whole_microseconds(at.add(std::time::Duration::from_micros(1)))
}
