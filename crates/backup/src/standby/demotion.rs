//! How a primary stops taking writes: by ALTER CLUSTER DEMOTE, or because it has found a fence (SB3, SB6).
//!
//! ```text
//!   primary ── DEMOTE ──► demoted ── fence ──► replaced ── FOLLOW, if it has lost nothing ──► following
//!      │  ◄── PROMOTE ──────┘                     ▲
//!      └──────────────── fence ───────────────────┘
//! ```
//! Each step can be repeated, at any node.

use backup_files::Moment;
use base::Timestamp;
use catalog::keys;
use jobs::{Action, Error, JobId, Protection, Result, Schedule, ScheduleRef};
use txn::{RetryPolicy, Transaction};

use super::notes::{Fence, Fences};
use super::promotion::warning;
use super::record::{Demoted, Promotion, Standby};
use super::{next_microsecond, refused};
use crate::schedule::{LAG, State};
use crate::stored_key::StoredKey;
use crate::{BACKUP, MERGE, STANDBY, Service};

/// The owner of the protection that keeps the lost commits of a replaced primary.
pub const LOST_TAIL: &str = "lost commits of a primary";

/// Kinds of jobs of other crates.
pub const CHANGEFEED: &str = "CHANGEFEED";
const SUBSCRIPTION: &str = "SUBSCRIPTION";

const NO_SCHEDULE: &str =
    "CREATE SCHEDULE FOR BACKUP INTO ... WITH standby writes the backups that a standby follows.";
const NOT_NOTED: &str = "This cluster is demoted, but the standby may not know it. Run the statement again. \
     ALTER CLUSTER PROMOTE WITH force undoes it without the store.";

impl Service {
    pub(super) async fn demote(&self) -> Result<()> {
        let schedule = self.standby_schedule().await?;
        match (self.read_standby().await?, &schedule) {
            (Some(Standby::Following(_)), _) => {
                return Err(refused("this cluster is a standby", "Run this statement at the primary."));
            }
            (Some(Standby::Demoted(_)), _) => {}
            (None, None) => return Err(refused("this cluster has no schedule for a standby", NO_SCHEDULE)),
            (None, Some((schedule, _))) if schedule.is_paused() => {
                let message = format!("schedule \"{}\" is paused", schedule.name());
                return Err(refused(message, "The standby needs its next increment: use RESUME SCHEDULE."));
            }
            (None, Some(_)) => {
                self.node().coordinator.repeat(RetryPolicy::DEFAULT, || self.demote_once(None)).await?;
            }
        }
        let demoted_at = self.finish_demotion().await?.and_then(|demoted| demoted.at);
        if let (Some((schedule, state)), Some(at)) = (schedule, demoted_at) {
            let noting = async { self.fences_of(&state).await?.note_demotion(at).await };
            noting.await.map_err(|error| Error::Failed(error.into_sql().hint(NOT_NOTED)))?;
            // From then on an increment ends after the demotion. The writers wait for it, so it is due at once.
            let due = at.add(LAG);
            self.node().coordinator.wait_until(due).await?;
            let hurry = |schedule: &mut Schedule| -> datum::Result<bool> {
                schedule.run_by(due);
                Ok(true)
            };
            let jobs = &self.node().durable_jobs;
            jobs.update_schedule(schedule.id(), &hurry).await?;
            jobs.wake();
        }
        Ok(())
    }

    /// Another cluster has taken over from this schedule.
    pub(super) async fn give_way(&self, fence: Fence, schedule: &Schedule, state: &State) -> Result<()> {
        let replaced = Some((fence, &state.target.key));
        self.node().coordinator.repeat(RetryPolicy::DEFAULT, || self.demote_once(replaced)).await?;
        self.finish_demotion().await?;
        // This comes last, because the nodes look for the fence as long as the schedule exists.
        let wanted = ScheduleRef::Id(schedule.id());
        match self.node().durable_jobs.control_schedule(&wanted, Action::Cancel).await {
            // Another node has dropped it.
            Ok(()) | Err(txn::Error::User(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    async fn demote_once(&self, replaced: Option<(Fence, &StoredKey)>) -> datum::Result<()> {
        let mut tx = self.begin_tx().await?;
        let promoted_at = Promotion::read(tx.system_keys()).await?.map(|it| it.position);
        // A node that was stopped for long may act on a fence from before the last promotion of this cluster.
        if replaced.is_some_and(|(fence, _)| promoted_at >= Some(fence.position)) {
            return Ok(());
        }
        let mut demoted = match Standby::read(tx.system_keys()).await? {
            Some(Standby::Demoted(demoted)) if demoted.fence.is_none() && replaced.is_some() => demoted,
            Some(_) => return Ok(()),
            None => {
                tx.demote().await?;
                Demoted::default()
            }
        };
        let mut lost_after = None;
        if let Some((fence, key)) = replaced {
            demoted.fence = Some(fence);
            demoted.key = key.clone();
            lost_after = demoted.has_lost_tail(&fence).then_some(fence.position);
        }
        let protection = lost_after.map(|from| Protection { from, until: Timestamp::MAX });
        Protection::store(tx.system_keys(), LOST_TAIL, protection)?;
        Standby::Demoted(demoted).write(tx.system_keys())?;
        tx.commit(self.node()).await?;
        match (lost_after, replaced) {
            (Some(after), _) => {
                tracing::error!(after = %Moment(after), "a standby has taken over without the last commits of this cluster");
            }
            (None, Some(_)) => tracing::info!("a standby has taken over from this cluster"),
            (None, None) => tracing::info!("this cluster has been demoted"),
        }
        Ok(())
    }

    /// The steps after the commit of a demotion. Returns the record, unless the cluster has another role by now.
    pub(super) async fn finish_demotion(&self) -> Result<Option<Demoted>> {
        let demoted = self.node().durable_jobs.transact(&(), |txn, ()| Box::pin(date_demotion(txn))).await?;
        if demoted.is_some() {
            self.node().announce_role().await;
            self.stop_jobs(false).await?;
        }
        Ok(demoted)
    }

    /// SB9: stops the jobs that write. Changefeeds may deliver the last commits, until the cluster follows another one.
    /// Returns the changefeeds that it has cancelled.
    pub(super) async fn stop_jobs(&self, ends_feeds: bool) -> Result<Vec<JobId>> {
        let jobs = &self.node().durable_jobs;
        let mut feeds = Vec::new();
        for job in jobs.list().await? {
            let action = match job.kind.as_str() {
                _ if !matches!(job.state, jobs::State::Running | jobs::State::Paused) => continue,
                BACKUP | MERGE | STANDBY => continue,
                CHANGEFEED if !ends_feeds => continue,
                SUBSCRIPTION => Action::Pause,
                _ => Action::Cancel,
            };
            match jobs.control(job.id, action).await {
                Ok(()) => feeds.extend((job.kind == CHANGEFEED).then_some(job.id)),
                // It has ended or committed meanwhile.
                Err(txn::Error::User(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(feeds)
    }

    /// PROMOTE at a demoted cluster. It races with the standby for the fence (SB6). Returns warnings.
    pub(super) async fn undo_demotion(&self, is_forced: bool) -> Result<Vec<datum::Error>> {
        let Some(Demoted { at: Some(at), fence, .. }) = self.finish_demotion().await? else {
            return Err(changed_role());
        };
        let taken_over =
            || refused("a standby has taken over from this cluster", "Use ALTER CLUSTER FOLLOW.");
        if fence.is_some() {
            return Err(taken_over());
        }
        let mut warnings = Vec::new();
        if is_forced {
            warnings.push(warning("a standby may have been promoted, and take writes too"));
        } else {
            let Some((schedule, state)) = self.standby_schedule().await? else {
                let hint = "WITH force this cluster takes writes without asking the store.";
                return Err(refused("this cluster has no schedule for a standby", hint));
            };
            let mut fences = self.fences_of(&state).await?;
            fences
                .claim(Fence { winner: self.parts.cluster, position: at, successor: None }, Some(at))
                .await?;
            if let Some(fence) = fences.of_standby().await? {
                self.give_way(fence, &schedule, &state).await?;
                return Err(taken_over());
            }
        }
        self.node().coordinator.repeat(RetryPolicy::DEFAULT, || self.undo_once(at)).await?;
        self.node().announce_role().await;
        Ok(warnings)
    }

    async fn undo_once(&self, at: Timestamp) -> datum::Result<()> {
        let mut tx = self.begin_tx().await?;
        match Standby::read(tx.system_keys()).await? {
            None => return Ok(()),
            Some(Standby::Demoted(demoted)) if demoted.at == Some(at) && demoted.fence.is_none() => {}
            Some(_) => return Err(changed_role().into_sql()),
        }
        tx.promote().await?;
        tx.delete(keys::standby())?;
        tx.commit(self.node()).await?;
        tracing::info!("the demotion of this cluster has been undone");
        Ok(())
    }

    pub(super) async fn fences_of(&self, state: &State) -> Result<Fences> {
        let collection = self.open_with_key(&state.target.destination, &state.target.key).await?;
        Ok(Fences::new(collection, state.owner))
    }
}

/// Stores [`Demoted::at`]. The transaction sees the demotion, so it reads above that commit.
async fn date_demotion(txn: &mut Transaction) -> txn::Result<Option<Demoted>> {
    let Some(Standby::Demoted(mut demoted)) = Standby::read(txn).await? else { return Ok(None) };
    if demoted.at.is_none() {
        demoted.at = Some(next_microsecond(txn.snapshot_ts()));
        Standby::Demoted(demoted.clone()).write(txn)?;
    }
    Ok(Some(demoted))
}

pub fn changed_role() -> Error {
    refused("the role of this cluster has changed meanwhile", "The view holdfast_standby shows it.")
}
