//! Creates, changes and advances schedules.

use std::sync::atomic::{AtomicU32, Ordering};

use base::Timestamp;
use bytes::Bytes;
use datum::error::sqlstate;
use proto::BoxFuture;
use txn::Transaction;

use crate::control::{self, Action};
use crate::error::refused;
use crate::records::{self, Schedule, ScheduleId, encode};
use crate::recurrence::Recurrence;
use crate::status::ScheduleStatus;
use crate::worker::{Event, Planner};
use crate::{Jobs, keys};

/// Each node reads all schedules whenever it looks for work.
const SCHEDULES_MAX: usize = 1_000;
/// So many attempts take no lock. Mostly the first succeeds, or the second finds that another node has done the work.
const UNLOCKED_ATTEMPTS: u32 = 2;

/// A schedule as a statement names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScheduleRef {
    /// By its id.
    Id(ScheduleId),
    /// By its name.
    Name(String),
}

/// A schedule to be created.
pub struct NewSchedule {
    /// `None`: it is named after its kind and id.
    pub name: Option<String>,
    /// The name of its planner.
    pub kind: &'static str,
    /// Its statement, without secrets.
    pub description: String,
    /// The role that creates it.
    pub user: String,
    /// When it is due.
    pub recurrence: Recurrence,
    /// When it is due first. `None`: now.
    pub first_run: Option<Timestamp>,
    /// For its planner.
    pub state: Bytes,
}

impl Jobs {
    /// Creates a schedule. If one has the name, `on_conflict` may change that one, and says whether it has.
    /// `check_beside` gets each other schedule, and may refuse the new one. `None`: nothing was written.
    pub fn create_schedule<'a>(
        &'a self,
        new: NewSchedule,
        on_conflict: &'a (dyn Fn(&mut Schedule) -> datum::Result<bool> + Send + Sync),
        check_beside: &'a (dyn Fn(&Schedule) -> datum::Result<()> + Send + Sync),
    ) -> BoxFuture<'a, txn::Result<Option<ScheduleStatus>>> {
        Box::pin(async move {
            let context = (new, on_conflict, check_beside, self.now().await?);
            let creating = self.transact(&context, |txn, (new, on_conflict, check_beside, now)| {
                Box::pin(async move {
                    let all: Vec<Schedule> = records::scan(txn, keys::all_schedules()).await?;
                    for other in all.iter().filter(|other| Some(&other.name) != new.name.as_ref()) {
                        check_beside(other).map_err(txn::Error::User)?;
                    }
                    let count = all.iter().filter(|other| other.id.owner().is_none()).count();
                    let schedule = match all.into_iter().find(|other| Some(&other.name) == new.name.as_ref())
                    {
                        Some(other) if other.id.owner().is_some() => return Err(owned(&other)),
                        Some(mut other) => {
                            if !on_conflict(&mut other).map_err(txn::Error::User)? {
                                return Ok(None);
                            }
                            let (description, recurrence) = (new.description.clone(), new.recurrence.clone());
                            Schedule {
                                description,
                                recurrence,
                                next_run: new.first_run.unwrap_or(*now),
                                ..other
                            }
                        }
                        None if count >= SCHEDULES_MAX => {
                            let message = format!("a cluster has at most {SCHEDULES_MAX} schedules");
                            return Err(refused(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
                        }
                        None => new.record(ScheduleId(records::next_id(txn).await?), *now),
                    };
                    txn.put(keys::schedule(schedule.id), encode(&schedule))?;
                    Ok(Some(schedule.status()))
                })
            });
            let created = creating.await;
            self.wake_all().await;
            created
        })
    }

    /// Pauses, resumes or drops a schedule. 42704 if there is none.
    pub fn control_schedule<'a>(
        &'a self,
        schedule: &'a ScheduleRef,
        action: Action,
    ) -> BoxFuture<'a, txn::Result<()>> {
        Box::pin(async move {
            let context = (schedule, action);
            let changed = self
                .transact(&context, |txn, &(schedule, action)| Box::pin(change(txn, schedule, action)))
                .await;
            self.wake_all().await;
            changed
        })
    }

    /// Starts the jobs of a schedule, unless another node has done so (J3).
    pub(crate) async fn fire(&self, id: ScheduleId, planner: &dyn Planner) -> txn::Result<()> {
        let context = (id, planner, self.now().await?, ScheduleReads::default());
        self.transact(&context, |txn, &(id, planner, now, ref reads)| {
            Box::pin(async move {
                let found = reads.read(txn, id).await?;
                let Some(mut schedule) = found.filter(|it| !it.is_paused && it.next_run <= now) else {
                    return Ok(());
                };
                schedule.due_since.get_or_insert(schedule.next_run);
                // Runs that were missed are not made up for.
                let next = schedule.recurrence.next(schedule.next_run);
                schedule.next_run = if next > now { next } else { schedule.recurrence.next(now) };
                advance(txn, schedule, planner, Event::Due, now).await
            })
        })
        .await
    }
}

impl NewSchedule {
    pub(crate) fn record(&self, id: ScheduleId, now: Timestamp) -> Schedule {
        Schedule {
            id,
            name: self.name.clone().unwrap_or_else(|| format!("{}_{}", self.kind.to_ascii_lowercase(), id.0)),
            kind: self.kind.to_owned(),
            user: self.user.clone(),
            created: now,
            is_paused: false,
            next_run: self.first_run.map_or(now, |first| first.max(now)),
            running: Vec::new(),
            history: Vec::new(),
            description: self.description.clone(),
            recurrence: self.recurrence.clone(),
            state: self.state.clone(),
            protected: None,
            done_until: None,
            due_since: None,
            last_error: None,
        }
    }
}

/// The reads of a schedule by the attempts of a transaction that also starts or ends jobs.
///
/// Between far nodes such a commit takes seconds. Without a lock it could lose for ever against short writes of the
/// schedule, such as those of [`Jobs::update_schedule`].
#[derive(Default)]
pub(crate) struct ScheduleReads(AtomicU32);

impl ScheduleReads {
    pub(crate) async fn read(&self, txn: &mut Transaction, id: ScheduleId) -> txn::Result<Option<Schedule>> {
        if self.0.fetch_add(1, Ordering::Relaxed) < UNLOCKED_ATTEMPTS {
            records::get(txn, keys::schedule(id)).await
        } else {
            records::locked(txn, keys::schedule(id)).await
        }
    }
}

/// Tells the planner of an event, and writes the schedule with its new jobs.
pub(crate) async fn advance(
    txn: &mut Transaction,
    mut schedule: Schedule,
    planner: &dyn Planner,
    event: Event<'_>,
    now: Timestamp,
) -> txn::Result<()> {
    let jobs = planner.advance(&mut schedule, event, now).unwrap_or_else(|error| {
        schedule.last_error = Some(error.fields().message.clone());
        Vec::new()
    });
    for job in jobs {
        let id = control::create(txn, &job, &schedule.user, Some(schedule.id), now).await?;
        schedule.running.push(id);
    }
    txn.put(keys::schedule(schedule.id), encode(&schedule))
}

async fn change(txn: &mut Transaction, wanted: &ScheduleRef, action: Action) -> txn::Result<()> {
    let all: Vec<Schedule> = records::scan(txn, keys::all_schedules()).await?;
    let (found, shown) = match wanted {
        ScheduleRef::Id(id) => (all.into_iter().find(|it| it.id == *id), id.0.to_string()),
        ScheduleRef::Name(name) => (all.into_iter().find(|it| it.name == *name), format!("\"{name}\"")),
    };
    let mut schedule = found
        .ok_or_else(|| refused(sqlstate::UNDEFINED_OBJECT, format!("schedule {shown} does not exist")))?;
    if action == Action::Cancel && schedule.id.owner().is_some() {
        return Err(owned(&schedule));
    }
    if action == Action::Cancel {
        return txn.delete(keys::schedule(schedule.id));
    }
    schedule.is_paused = action == Action::Pause;
    txn.put(keys::schedule(schedule.id), encode(&schedule))
}

/// The error for a statement that would drop or replace the schedule of an object.
fn owned(schedule: &Schedule) -> txn::Error {
    let message = format!("schedule \"{}\" belongs to a table or a database", schedule.name);
    let error = datum::Error::new(sqlstate::DEPENDENT_OBJECTS_STILL_EXIST, message);
    txn::Error::User(
        error.hint("ALTER TABLE ... RESET (ttl) drops that of a table, and DROP EXTENSION that of pg_cron."),
    )
}
