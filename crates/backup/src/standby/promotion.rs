//! ALTER CLUSTER PROMOTE. The statement stores a goal, and waits. The job does the rest (SB5 to SB7).
//!
//! ```text
//!   apply layers up to the goal ─► store that the position is final ─► create the fence ─► one commit: primary
//! ```

use std::time::Duration;

use backup_files::Moment;
use base::Timestamp;
use catalog::backup::Scope;
use catalog::{Descriptor, DescriptorId, Snapshot, keys};
use datum::error::sqlstate;
use exec::backups::{Caller, Reach, Secret};
use exec_state::transaction::Tx;
use jobs::{Error, Jobs, NewSchedule, Result, encode};
use serde::{Deserialize, Serialize};
use txn::Transaction;

use super::apply::{discard, published_spans, with_unpublished};
use super::follower::{Follower, try_again};
use super::notes::{Fence, Fences, Origin, was_demoted_at};
use super::record::{Following, Goal, Promotion, Standby};
use super::span_sets::difference;
use super::{next_microsecond, refused};
use crate::backing_up::Target;
use crate::destination::Destination;
use crate::planted::{self, Bug};
use crate::schedule::State;
use crate::stored_key::StoredKey;
use crate::{BACKUP, Service};

/// How often the statement looks whether the job is done.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The fence of a forced promotion. As the checkpoint of the job it is stored, so its fields keep their order.
#[derive(Serialize, Deserialize)]
pub struct OwedFence {
    destination: Destination,
    key: StoredKey,
    owner: u64,
    fence: Fence,
}

impl Service {
    /// Returns warnings.
    pub(super) async fn promote(
        &self,
        caller: Caller,
        into: Option<Secret>,
        reach: Reach,
    ) -> Result<Vec<datum::Error>> {
        match self.read_standby().await? {
            None => return Ok(vec![warning("this cluster already is a primary")]),
            Some(Standby::Demoted(_))
                if into.is_some() || matches!(reach, Reach::Demotion(_) | Reach::Until(_)) =>
            {
                let hint = "Run this statement at the standby. Without options it undoes the demotion.";
                return Err(refused("this cluster follows no other one", hint));
            }
            Some(Standby::Demoted(_)) => return self.undo_demotion(reach == Reach::Position).await,
            Some(Standby::Following(following)) => self.check_demotion(&following, reach).await?,
        }
        let into = into.map(|url| self.destination(&url.0)).transpose()?;
        if let Some(destination) = &into {
            // It may name a connection that does not exist. The store itself may be down, with the old primary.
            self.locate(destination).await?;
        }
        let Caller { role: user, description } = caller;
        let goal = Goal { reach, into, owner: self.env.rng().next_u64(), user, description, is_final: false };
        let jobs = &self.node().durable_jobs;
        let context = (self, goal);
        let stored =
            jobs.transact(&context, |txn, (service, goal)| Box::pin(service.set_goal(txn, goal))).await;
        jobs.announce().await;
        stored?;
        self.await_promotion().await?;
        self.node().announce_role().await;
        let catalog = self.node().catalog_at(self.now().await?).await?;
        let mut warnings = Vec::new();
        if !tables_with_ttl(&catalog).is_empty() {
            let hint = "The primary may have paused them. SHOW SCHEDULES lists them, and RESUME SCHEDULE starts one.";
            warnings.push(warning("the schedules of row TTL are paused").hint(hint));
        }
        if !matches!(reach, Reach::Demotion(_)) && catalog.all_crons().next().is_some() {
            let hint = "The old primary may have run jobs that this cluster does not know of. \
                        SHOW SCHEDULES lists the schedules, and RESUME SCHEDULE starts one.";
            warnings.push(warning("the schedules of pg_cron are paused").hint(hint));
        }
        if reach == Reach::Position {
            let hint = "Stop it, or keep its clients away. The job STANDBY ends when it has told it through the store.";
            warnings.push(warning("the old primary may still take writes").hint(hint));
        }
        Ok(warnings)
    }

    /// SB6: with any other moment than that of a demotion, a switchover would lose commits.
    async fn check_demotion(&self, following: &Following, reach: Reach) -> Result<()> {
        let is_final = following.goal.as_ref().is_some_and(|goal| goal.is_final);
        let (Reach::Demotion(at), false) = (reach, is_final) else { return Ok(()) };
        let collection = self.open_with_key(&following.destination, &following.key).await?;
        if was_demoted_at(&collection, following.owner, at).await? {
            return Ok(());
        }
        let hint = "ALTER CLUSTER DEMOTE at the primary returns the moment, also if it is run again.";
        Err(refused(format!("the primary was not demoted at {}", Moment(at)), hint))
    }

    async fn set_goal(&self, txn: &mut Transaction, goal: &Goal) -> txn::Result<()> {
        let Some(Standby::Following(mut following)) = Standby::read(txn).await? else { return Ok(()) };
        let refuse = |message: String, hint: &str| -> txn::Result<()> {
            Err(txn::Error::User(refused(message, hint).into_sql()))
        };
        match (following.position, goal.reach) {
            (None, _) => {
                let message = "this standby has not loaded the full backup yet".to_owned();
                return refuse(message, "SHOW JOBS shows how far it is.");
            }
            (Some(position), Reach::Until(until)) if until < position => {
                let message = format!("this standby has already reached {}", Moment(position));
                return refuse(message, "A standby cannot go back. RESTORE can read an earlier moment.");
            }
            _ => {}
        }
        let mut goal = goal.clone();
        if let Some(earlier) = following.goal.as_ref().filter(|earlier| earlier.is_final) {
            // Its fence may exist already.
            goal.reach = if goal.reach == Reach::Position { goal.reach } else { earlier.reach };
            goal.owner = earlier.owner;
            goal.is_final = true;
        }
        let caller = Caller { role: goal.user.clone(), description: goal.description.clone() };
        following.job = self.restart_follower(txn, Some(following.job), &caller).await?;
        following.goal = Some(goal);
        following.failure = None;
        following.write(txn)
    }

    async fn await_promotion(&self) -> Result<()> {
        loop {
            let Some(Standby::Following(following)) = self.read_standby().await? else { return Ok(()) };
            match (&following.failure, &following.goal) {
                (Some(problem), None) => return Err(Error::Failed(problem.into())),
                (Some(problem), Some(_)) => {
                    let hint = "The promotion goes on. WITH force it does not wait for the store.";
                    return Err(Error::Failed(datum::Error::from(problem).hint(hint)));
                }
                (None, None) => {
                    return Err(refused("the promotion was withdrawn", "Another session has run FOLLOW."));
                }
                (None, Some(_)) => {}
            }
            let job = self.node().durable_jobs.status(following.job).await?;
            if !matches!(job.state, jobs::State::Running | jobs::State::Succeeded) {
                let message = format!("the status of job {} is {}", job.id.0, job.state.name());
                let hint = "Run the statement again.";
                return Err(crate::error::failed(sqlstate::QUERY_CANCELED, message, hint));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

impl Follower<'_> {
    /// Promotes the cluster at its present position. Returns the fence if that is not created yet.
    pub async fn promote(&mut self) -> Result<Option<OwedFence>> {
        let (Some(goal), Some(position)) = (self.following.goal.clone(), self.following.position) else {
            return Err(datum::Error::internal("a standby is promoted without a goal or a position").into());
        };
        let owed = OwedFence {
            destination: self.following.destination.clone(),
            key: self.following.key.clone(),
            owner: self.following.owner,
            fence: Fence { winner: self.service.parts.cluster, position, successor: Some(goal.owner) },
        };
        let is_forced = goal.reach == Reach::Position;
        if !is_forced && !planted::on(Bug::PromoteWithoutFence) {
            self.following.goal = Some(Goal { is_final: true, ..goal.clone() });
            self.save().await?;
            let demoted_at = if let Reach::Demotion(at) = goal.reach { Some(at) } else { None };
            if let Err(loss) = owed.claim(self.service, demoted_at).await? {
                self.following.goal = Some(Goal { is_final: false, ..goal });
                return Err(loss);
            }
        }
        let owed = is_forced.then_some(owed);
        self.end_pieces().await?;
        // From here to the commit the cluster has the state at its position, so its chain can start here.
        let start = next_microsecond(self.service.now().await?.max(position));
        let node = self.service.node();
        node.coordinator.wait_until(start).await?;
        let schedules = node.durable_jobs.read_schedules().await?;
        let is_name_free = schedules.iter().all(|other| other.name() != self.following.schedule.name);

        let mut tx = self.service.begin_tx().await?;
        tx.promote().await?;
        self.drop_unpublished(&mut tx).await?;
        for table in tables_with_ttl(&tx.catalog) {
            Jobs::pause_owned_schedule(tx.system_keys(), table.0).await?;
        }
        if !matches!(goal.reach, Reach::Demotion(_)) {
            // CR5: the lost tail may have runs, and the old primary may still start some.
            let extensions: Vec<DescriptorId> =
                tx.catalog.all_crons().map(|cron| cron.extension.id).collect();
            for extension in extensions {
                Jobs::pause_owned_schedule(tx.system_keys(), extension.0).await?;
            }
        }
        let origin = self.create_schedule(&mut tx, &goal, start, is_name_free).await?;
        let schedule = origin.map(|origin| (goal.owner, origin));
        tx.put(
            keys::promotion(),
            encode(&Promotion { source_cluster: self.following.cluster, position, schedule }),
        )?;
        tx.delete(keys::standby())?;
        tx.effects.wakes_jobs = true;
        self.job.saver().save_in(tx.system_keys(), encode(&owed)).await?;
        tx.commit(node).await?;
        tracing::info!(position = %Moment(position), is_forced, "this cluster has been promoted");
        node.announce_role().await;
        Ok(owed)
    }

    /// SB7: nobody will publish the storage that the primary was filling, or that was loaded for a later layer.
    async fn drop_unpublished(&self, tx: &mut Tx) -> Result<()> {
        let records = tx.system_keys().scan_now(keys::all_unpublished()).await?;
        let loaded = self.load.as_ref().map_or(&[][..], |load| &load.spans[..]);
        let filled = with_unpublished(loaded, records.iter().map(|(_, record)| record))?;
        let unnamed = difference(&filled, &published_spans(&tx.catalog));
        discard(tx, unnamed)?;
        for (key, _) in records {
            tx.delete(key)?;
        }
        Ok(tx.delete(keys::standby_load())?)
    }

    /// The schedule for the next standby, if the statement has named a place for it.
    async fn create_schedule(
        &self,
        tx: &mut Tx,
        goal: &Goal,
        start: Timestamp,
        is_name_free: bool,
    ) -> Result<Option<Origin>> {
        let Some(destination) = goal.into.clone() else { return Ok(None) };
        let options = self.following.schedule.clone();
        let key = self.following.key.clone();
        let target = Target { scope: Scope::Cluster, destination, key, has_history: options.has_history };
        let mut state = State::new(target, options.full, options.retention, goal.owner);
        let chain = state.begin_chain_at(start, self.service.env.rng()).chain;
        let schedule = NewSchedule {
            name: is_name_free.then_some(options.name),
            kind: BACKUP,
            description: goal.description.clone(),
            user: goal.user.clone(),
            recurrence: options.recurrence,
            first_run: None,
            state: state.encode(),
        };
        self.service.node().durable_jobs.create_schedule_in(tx.system_keys(), schedule, start).await?;
        Ok(Some(Origin { chain, start }))
    }
}

impl OwedFence {
    /// After a forced promotion. The job fails if another standby has been promoted too.
    pub async fn create(&self, service: &Service) -> Result<()> {
        self.claim(service, None).await.map_err(try_again)?
    }

    /// The inner error says that another cluster has won.
    async fn claim(&self, service: &Service, demoted_at: Option<Timestamp>) -> Result<Result<()>> {
        let collection = service.open_with_key(&self.destination, &self.key).await?;
        let found = Fences::new(collection, self.owner).claim(self.fence, demoted_at).await?;
        Ok(match found.successor {
            _ if found == self.fence => Ok(()),
            Some(_) => {
                Err(refused("another standby has been promoted", "Follow that one with a new cluster."))
            }
            None => {
                Err(refused("the primary has undone its demotion", "Begin again, with ALTER CLUSTER DEMOTE."))
            }
        })
    }
}

/// The tables whose row TTL is not paused by their options. No backup says whether PAUSE SCHEDULE has paused it.
fn tables_with_ttl(catalog: &Snapshot) -> Vec<DescriptorId> {
    let has_ttl = |it: &Descriptor| matches!(it, Descriptor::Table(table) if table.ttl.is_on() && !table.ttl.is_paused());
    catalog.descriptors().filter(|(_, descriptor)| has_ttl(descriptor)).map(|(id, _)| id).collect()
}

pub fn warning(message: impl Into<String>) -> datum::Error {
    datum::Error::new(sqlstate::WARNING, message)
}

#[cfg(test)]
mod tests {
    use base::encoding::Hex;

    use super::*;

    #[test]
    fn the_checkpoint_keeps_its_bytes() {
        let fence = Fence { winner: 3, position: Timestamp::new(4, 0), successor: Some(5) };
        let destination = Destination::Connection("e".into(), String::new());
        let owed = Some(OwedFence { destination, key: StoredKey::Unencrypted, owner: 2, fence });
        assert_eq!(Hex(&encode(&owed)).to_string(), concat!("0101", "01016500", "0002", "0304000105"));
    }
}
