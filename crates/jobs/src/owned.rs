//! Schedules that belong to an object of the catalog, and change in the transactions that change the object.
//!
//! The id of such a schedule follows from that of its object. So DDL reads neither the counter of ids nor other
//! schedules, and does not conflict with their jobs.

use bytes::Bytes;
use proto::BoxFuture;
use txn::Transaction;

use crate::records::{self, Schedule, ScheduleId, encode};
use crate::recurrence::Recurrence;
use crate::schedules::NewSchedule;
use crate::{Jobs, keys};

/// The id of the schedule of object 0. The counter of ids never gets there.
const FIRST_ID: u64 = 1_000_000_000_000;

/// What an object says about its schedule.
#[derive(Clone, PartialEq, Eq)]
pub struct OwnedSchedule {
    /// Its name.
    pub name: String,
    /// The name of its planner, which begins with an empty state.
    pub kind: &'static str,
    /// For people.
    pub description: String,
    /// The role that owns the object.
    pub user: String,
    /// When it is due.
    pub recurrence: Recurrence,
    /// Whether it is paused from now on. `None`: as before.
    pub pause: Option<bool>,
}

impl ScheduleId {
    /// The id of the object that it belongs to. `None` if a statement has created the schedule.
    pub fn owner(self) -> Option<u32> {
        u32::try_from(self.0.checked_sub(FIRST_ID)?).ok()
    }
}

impl Schedule {
    /// Its id.
    pub fn id(&self) -> ScheduleId {
        self.id
    }

    /// When it was created.
    pub fn created(&self) -> base::Timestamp {
        self.created
    }

    /// How often [`Jobs::note_change_of_owner`] was called for it. Its planner must keep no other state.
    pub fn owner_changes(&self) -> u64 {
        records::decode(&self.state).unwrap_or(0)
    }

    /// Whether one of its jobs has not ended.
    pub fn is_running(&self) -> bool {
        !self.running.is_empty()
    }
}

impl Jobs {
    /// Creates, changes or (`None`) drops the schedule of an object. Its running jobs go on. Returns whether it has
    /// written anything. Then call [`Jobs::announce`] after the commit.
    pub fn set_owned_schedule<'a>(
        &'a self,
        txn: &'a mut Transaction,
        owner: u32,
        wanted: Option<OwnedSchedule>,
    ) -> BoxFuture<'a, txn::Result<bool>> {
        Box::pin(async move {
            let id = ScheduleId(FIRST_ID + u64::from(owner));
            // With a lock it reads the newest version: the schedule may have advanced since the transaction began.
            let old: Option<Schedule> = records::locked(txn, keys::schedule(id)).await?;
            let Some(OwnedSchedule { name, kind, description, user, recurrence, pause }) = wanted else {
                let Some(old) = old else { return Ok(false) };
                for job in &old.history {
                    txn.delete(keys::ended(*job))?;
                }
                return txn.delete(keys::schedule(id)).map(|()| true);
            };
            let now = self.now().await?;
            let next_run = recurrence.next(now);
            let mut schedule = match old.clone() {
                Some(old) => {
                    let next_run = if old.recurrence == recurrence { old.next_run } else { next_run };
                    Schedule { name, description, user, recurrence, next_run, ..old }
                }
                None => {
                    let (name, first_run, state) = (Some(name), Some(next_run), Bytes::new());
                    NewSchedule { name, kind, description, user, recurrence, first_run, state }
                        .record(id, now)
                }
            };
            schedule.is_paused = pause.unwrap_or(schedule.is_paused);
            if old.as_ref() == Some(&schedule) {
                return Ok(false);
            }
            txn.put(keys::schedule(id), encode(&schedule)).map(|()| true)
        })
    }

    /// Pauses the schedule of an object, if it has one. Call [`Jobs::announce`] after the commit.
    pub fn pause_owned_schedule(txn: &mut Transaction, owner: u32) -> BoxFuture<'_, txn::Result<()>> {
        Box::pin(async move {
            let key = keys::schedule(ScheduleId(FIRST_ID + u64::from(owner)));
            let found: Option<Schedule> = records::locked(txn, key.clone()).await?;
            found.map_or(Ok(()), |schedule| txn.put(key, encode(&Schedule { is_paused: true, ..schedule })))
        })
    }

    /// Makes the schedule of an object due, and counts that in its state ([`Schedule::owner_changes`]). Call
    /// [`Jobs::announce`] after the commit.
    pub fn note_change_of_owner<'a>(
        &'a self,
        txn: &'a mut Transaction,
        owner: u32,
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            let key = keys::schedule(ScheduleId(FIRST_ID + u64::from(owner)));
            let found: Option<Schedule> = records::locked(txn, key.clone()).await?;
            let Some(mut schedule) = found else { return Ok(()) };
            schedule.state = encode(&(schedule.owner_changes() + 1));
            schedule.run_by(self.now().await?);
            txn.put(key, encode(&schedule))
        })
    }

    /// Lets a planner change a schedule between its events. `change` says whether it has, and may run several times.
    /// Returns whether the schedule was written. Other nodes learn of that by [`Jobs::announce`].
    pub fn update_schedule<'a>(
        &'a self,
        id: ScheduleId,
        change: &'a (dyn Fn(&mut Schedule) -> datum::Result<bool> + Send + Sync),
    ) -> BoxFuture<'a, txn::Result<bool>> {
        Box::pin(async move {
            let context = (id, change);
            self.transact(&context, |txn, &(id, change)| {
                Box::pin(async move {
                    let found: Option<Schedule> = records::get(txn, keys::schedule(id)).await?;
                    let Some(mut schedule) = found else { return Ok(false) };
                    if !change(&mut schedule).map_err(txn::Error::User)? {
                        return Ok(false);
                    }
                    txn.put(keys::schedule(id), encode(&schedule)).map(|()| true)
                })
            })
            .await
        })
    }

    /// Makes all nodes read the schedules again.
    pub fn announce(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.wake_all())
    }
}
