//! The launcher: the job that starts the runs of one database. It ends when no run is under way, unless an entry is
//! scheduled in seconds.
//!
//! It saves no checkpoint: each commit of a run reads the record of this job, and would conflict with a change of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use catalog::DescriptorId;
use datum::Error;
use datum::datetime::TimeZone;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use jobs::{Outcome, PieceRun, Run, Saver, Schedule, Timetable, Worker, decode, encode};
use proto::BoxFuture;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::planted::{self, Bug};
use crate::run::RunTask;
use crate::schedule::{Details, Summary};
use crate::tables::{Due, Tables};
use crate::{RUNNING_MAX, RUNS_KEPT, Service};

/// A time of the calendar still starts its run so many microseconds later, as after the loss of a node.
const LATE_MAX: i64 = 300_000_000;
/// It waits for a time within so many microseconds. The node that has fired its schedule may have a faster clock.
const NEAR: i64 = 2_000_000;
/// It looks at its clock at least so often, because that may be set.
const TICK: Duration = Duration::from_secs(1);

pub struct LauncherWorker(pub Arc<Service>);

impl Worker for LauncherWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, jobs::Result<Outcome>> {
        Box::pin(async move {
            let Details { extension, changes } = decode(job.details())?;
            let launcher = Launcher {
                service: self.0.clone(),
                extension: DescriptorId(extension),
                claim: job.saver(),
                changes,
                zone: TimeZone::utc(),
                entries: BTreeMap::new(),
                running: BTreeMap::new(),
                ends: FuturesUnordered::new(),
            };
            Ok(Outcome { result: encode(&launcher.run().await?), warnings: Vec::new() })
        })
    }

    fn run_piece<'a>(&'a self, _: &'a PieceRun) -> BoxFuture<'a, jobs::Result<Bytes>> {
        Box::pin(async { Err(Error::internal("a launcher has no pieces").into()) })
    }

    /// A takeover ends all runs for good.
    fn is_repeatable(&self) -> bool {
        false
    }

    /// The next launcher marks its runs as failed.
    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, jobs::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// An active entry.
struct Entry {
    schedule: String,
    role: String,
    timetable: Timetable,
    due: Option<i64>,
    /// How often this launcher has started it.
    runs: usize,
}

/// A run that has one of the places.
struct ActiveRun {
    role: String,
    canceled: CancellationToken,
}

struct Launcher {
    service: Arc<Service>,
    extension: DescriptorId,
    claim: Saver,
    /// The entries are at least as new as this value of [`Schedule::owner_changes`].
    changes: u64,
    zone: TimeZone,
    entries: BTreeMap<i64, Entry>,
    /// By the ids of their entries.
    running: BTreeMap<i64, ActiveRun>,
    /// Each gives the id of its entry, and the time at which the command has ended. Dropping them stops the runs.
    ends: FuturesUnordered<BoxFuture<'static, (i64, Option<i64>)>>,
}

impl Launcher {
    async fn run(mut self) -> jobs::Result<Summary> {
        let node = self.service.node.clone();
        let mut schedules = node.durable_jobs.watch_schedules();
        // CR4: this node has the claim now, so the runs of earlier launchers commit nothing more.
        self.close_runs().await?;
        let mut must_load = true;
        loop {
            let is_own = |it: &&Schedule| it.id().owner() == Some(self.extension.0);
            let own = schedules.borrow_and_update().iter().find(is_own).cloned();
            // Without its schedule the extension is gone, and there is no table for the ends of its runs.
            let Some(own) = own else { return Ok(Summary { changes: self.changes, next_due: None }) };
            if must_load || own.owner_changes() > self.changes {
                self.changes = self.changes.max(own.owner_changes());
                must_load = match self.load(&own).await {
                    Ok(is_complete) => !is_complete,
                    Err(error) if self.running.is_empty() => return Err(error),
                    Err(_) => true,
                };
            }
            let is_enabled = !own.is_paused() && node.durable_jobs.fires_schedules();
            if is_enabled {
                self.start_due();
            }
            let next_due = self.waiting().next().map(|(at, _)| at);
            let is_frequent = |entry: &Entry| matches!(entry.timetable, Timetable::Seconds(_));
            let is_near = next_due.is_some_and(|at| at - node.now() < NEAR);
            let has_work = must_load || is_near || self.entries.values().any(is_frequent);
            if self.running.is_empty() && !(is_enabled && has_work) {
                // Some may have been locked at first, by a client or by a lost node.
                self.close_runs().await?;
                let next_due = if must_load { Some(node.now()) } else { next_due };
                return Ok(Summary { changes: self.changes, next_due: next_due.map(exec::from_postgres) });
            }
            let until =
                |at: i64| Duration::from_micros(u64::try_from(at - node.now()).unwrap_or(0)).min(TICK);
            let startable = self.waiting().find(|(_, id)| is_enabled && self.has_place_for(*id));
            let pause = startable.map_or(TICK, |(at, _)| until(at));
            tokio::select! {
                biased;
                Some((id, ended)) = self.ends.next() => self.note_end(id, ended.unwrap_or_else(|| node.now())),
                _ = schedules.changed() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    fn tables(&self) -> impl Future<Output = jobs::Result<Option<Tables>>> + use<> {
        let (service, extension, claim) = (self.service.clone(), self.extension, self.claim.clone());
        async move { Tables::open(&service, extension, claim).await }
    }

    async fn close_runs(&mut self) -> jobs::Result<()> {
        let Some(mut tables) = self.tables().await? else { return Ok(()) };
        tables.close_runs().await
    }

    /// Reads the entries, and cancels the runs of those that are gone or inactive. Returns whether nothing is left to do.
    async fn load(&mut self, schedule: &Schedule) -> jobs::Result<bool> {
        let (mut stored, mut zone, mut tidied) = (Vec::new(), None, Ok(()));
        if let Some(mut tables) = self.tables().await? {
            // A client's lock on one row must not keep all other entries from running.
            tidied = tables.tidy().await;
            (stored, zone) = tables.entries().await?;
        }
        let parsed = zone.as_deref().map_or(Some(TimeZone::utc()), TimeZone::parse_setting);
        let now = self.service.node.now();
        let mut earlier = std::mem::take(&mut self.entries);
        self.zone = parsed.clone().unwrap_or_else(TimeZone::utc);
        for entry in stored {
            let Ok(timetable) = Timetable::parse(&entry.schedule) else { continue };
            let known = earlier.remove(&entry.id).filter(|known| known.schedule == entry.schedule);
            let from = match timetable {
                Timetable::Seconds(_) => {
                    known.as_ref().and_then(|known| known.due).map_or(now, |due| due - 1)
                }
                Timetable::Calendar { .. } if parsed.is_none() => continue,
                Timetable::Calendar { .. } => now - LATE_MAX,
            };
            let due = timetable.next(from.max(entry.done_until), &self.zone);
            let runs = known.map_or(0, |known| known.runs);
            self.entries
                .insert(entry.id, Entry { schedule: entry.schedule, role: entry.role, timetable, due, runs });
        }
        for (_, run) in self.running.iter().filter(|(id, _)| !self.entries.contains_key(*id)) {
            run.canceled.cancel();
        }

        let problem = match (&tidied, zone.filter(|_| parsed.is_none())) {
            (_, Some(name)) => Some(format!("cron.timezone is \"{name}\", which is no time zone")),
            (Err(jobs::Error::Failed(error)), _) => Some(error.fields().message.clone()),
            _ => None,
        };
        if problem != schedule.last_error {
            let show = |schedule: &mut Schedule| -> datum::Result<bool> {
                schedule.last_error.clone_from(&problem);
                Ok(true)
            };
            let jobs = &self.service.node.durable_jobs;
            jobs.update_schedule(schedule.id(), &show).await?;
            jobs.announce().await;
        }
        Ok(matches!(tidied, Ok(()) | Err(jobs::Error::Failed(_))))
    }

    /// The due time and the id of each entry without a run, the earliest first.
    fn waiting(&self) -> impl Iterator<Item = (i64, i64)> + use<> {
        let is_idle = |id: &i64| !self.running.contains_key(id) || planted::on(Bug::CronRunsOverlap);
        let idle = self.entries.iter().filter(|(id, _)| is_idle(id));
        let mut all: Vec<(i64, i64)> = idle.filter_map(|(id, entry)| Some((entry.due?, *id))).collect();
        all.sort_unstable();
        all.into_iter()
    }

    /// CR7: the last quarter of the places is for roles without a run.
    fn has_place_for(&self, id: i64) -> bool {
        let places = RUNNING_MAX.get();
        let free = places.saturating_sub(self.running.len());
        let is_first = |entry: &Entry| self.running.values().all(|run| run.role != entry.role);
        free > places.div_ceil(4) || (free > 0 && self.entries.get(&id).is_some_and(is_first))
    }

    fn start_due(&mut self) {
        let now = self.service.node.now();
        for (at, id) in self.waiting().take_while(|(at, _)| *at <= now) {
            if !self.has_place_for(id) {
                continue;
            }
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            let canceled = CancellationToken::new();
            let task = RunTask {
                service: self.service.clone(),
                extension: self.extension,
                claim: self.claim.clone(),
                due: Due { entry: id, schedule: entry.schedule.clone(), at },
                canceled: canceled.clone(),
                // That reads all kept runs, so a frequent entry does it ten times in as many runs.
                removes_old_runs: entry.runs.is_multiple_of(RUNS_KEPT.get() / 10),
            };
            entry.runs += 1;
            entry.due = entry.timetable.next(now, &self.zone);
            self.running.insert(id, ActiveRun { role: entry.role.clone(), canceled });
            let task = self.service.node.env.spawn("scheduled SQL", task.run());
            self.ends.push(match planted::on(Bug::CronRunOutlastsClaim) {
                true => Box::pin(async move { (id, task.await.ok()) }),
                false => {
                    let task = AbortOnDropHandle::new(task);
                    Box::pin(async move { (id, task.await.ok()) })
                }
            });
        }
    }

    /// CR3: the times that have passed during a run are skipped.
    fn note_end(&mut self, id: i64, ended: i64) {
        self.running.remove(&id);
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.due = entry.timetable.next(ended, &self.zone);
        }
    }
}
