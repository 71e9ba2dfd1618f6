//! [`Operator`]: keeps the schedule, pauses, resumes and cancels jobs, and judges how each job has ended.
//!
//! One client at a time acts for it. It disturbs each job only once, so a statement that takes effect late contradicts no
//! answer that it has got.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;

use super::ask;
use super::collection::Collection;
use super::restores::Restores;
use crate::session::{Failure, Session};
use crate::{bucket, time};

/// In a run that collects garbage, old versions and dropped rows would be removed during so long a pause.
const LONG_PAUSE: Duration = Duration::from_secs(12);

/// A row of SHOW JOBS.
#[derive(Debug)]
pub struct Job {
    id: u64,
    pub description: String,
    pub status: String,
    /// Why it waits, or its error and its warnings.
    notes: Vec<String>,
    is_restore: bool,
    is_scheduled: bool,
}

impl Job {
    fn of_row(row: &[String]) -> Option<Job> {
        let [id, kind, description, _, status, activity, _, _, _, error, _, schedule, warnings] = row else {
            return None;
        };
        Some(Job {
            id: id.parse().ok()?,
            description: description.clone(),
            status: status.clone(),
            notes: [activity, error, warnings]
                .iter()
                .flat_map(|text| text.lines())
                .map(str::to_owned)
                .collect(),
            is_restore: kind == "RESTORE",
            is_scheduled: !schedule.is_empty(),
        })
    }

    pub fn has_ended(&self) -> bool {
        matches!(&*self.status, "succeeded" | "failed" | "canceled")
    }
}

/// What was done to a job.
#[derive(Clone, Copy, Debug)]
enum Order {
    /// The pause was acknowledged, and is ended at this time.
    Paused { until: Duration },
    /// The cancel was acknowledged.
    Canceled,
    /// It was resumed, or there was no acknowledgement.
    Unknown,
}

/// The user who looks after the jobs.
pub struct Operator {
    /// The end of CREATE SCHEDULE.
    recurrence: String,
    /// When the schedule was first seen.
    scheduled_at: Cell<Option<Duration>>,
    /// When the schedule is paused, counted from then.
    schedule_pause: RefCell<Range<Duration>>,
    /// As they were last seen.
    jobs: RefCell<Rc<[Job]>>,
    orders: RefCell<BTreeMap<u64, Order>>,
    /// Manual backups whose protection has come in time.
    protected: RefCell<BTreeSet<u64>>,
    had_full_disk: Rc<Cell<bool>>,
    /// Jobs whose end was judged. What explains an error may be gone later.
    judged: RefCell<BTreeSet<u64>>,
}

impl Operator {
    pub fn new(had_full_disk: Rc<Cell<bool>>, rng: &Rng) -> Operator {
        let pause_at = Duration::from_millis(6_000 + rng.below(10_000));
        let pause = if rng.below(2) == 0 { LONG_PAUSE } else { Duration::from_millis(rng.below(2_000)) };
        let (increments, fulls) = (1 + rng.below(2), 3 + rng.below(6));
        Operator {
            recurrence: format!("RECURRING '@every {increments}s' FULL BACKUP '@every {fulls}s'"),
            scheduled_at: Cell::new(None),
            schedule_pause: RefCell::new(pause_at..pause_at + pause),
            jobs: RefCell::default(),
            orders: RefCell::default(),
            protected: RefCell::default(),
            had_full_disk,
            judged: RefCell::default(),
        }
    }

    pub fn has_schedule(&self) -> bool {
        self.scheduled_at.get().is_some()
    }

    pub fn jobs(&self) -> Rc<[Job]> {
        self.jobs.borrow().clone()
    }

    /// A node with a full disk ignores them (J5).
    pub fn protections_hold(&self) -> bool {
        !self.had_full_disk.get()
    }

    /// This job must not fail for lack of old versions.
    pub fn note_protected(&self, job: u64) {
        self.protected.borrow_mut().insert(job);
    }

    /// From the next look on, the schedule stays paused.
    pub fn stop_schedule(&self) {
        self.schedule_pause.replace(Duration::ZERO..Duration::MAX);
    }

    /// Creates, pauses or resumes the schedule. Then checks all jobs, and resumes those whose pause is over.
    pub async fn look(
        &self,
        session: &Session,
        into: &Collection,
        restores: &Restores,
    ) -> Result<(), Failure> {
        self.keep_schedule(session, into).await?;
        let mut rows = ask(session, "SHOW JOBS", &[]).await?;
        // Other workloads have jobs too.
        rows.retain(|row| row.get(1).is_none_or(|kind| kind == "BACKUP" || kind == "RESTORE"));
        let jobs: Option<Rc<[Job]>> = rows.iter().map(|row| Job::of_row(row)).collect();
        let jobs = jobs.ok_or_else(|| Failure::Wrong(format!("expected jobs, not {rows:?}")))?;
        for job in &*jobs {
            self.judge(job, into, restores).map_err(|why| Failure::Wrong(format!("{why}: {job:?}")))?;
        }
        self.jobs.replace(jobs.clone());
        for job in jobs.iter().filter(|job| job.status == "paused") {
            if !matches!(self.orders.borrow().get(&job.id), Some(Order::Paused { until }) if *until > time::now())
            {
                self.orders.borrow_mut().insert(job.id, Order::Unknown);
                ask(session, &format!("RESUME JOB {}", job.id), &[]).await?;
            }
        }
        Ok(())
    }

    async fn keep_schedule(&self, session: &Session, into: &Collection) -> Result<(), Failure> {
        let schedules = ask(session, "SHOW SCHEDULES FOR BACKUP", &[]).await?;
        let Some(schedule) = schedules.first() else {
            let (target, url, options) = (into.target(), into.url(), into.backup_options(&[]));
            let retention = into.retention.map_or(String::new(), |retention| {
                format!(" WITH SCHEDULE OPTIONS retention = '{} seconds'", retention.as_secs())
            });
            let sql = format!(
                "CREATE SCHEDULE IF NOT EXISTS frequent FOR BACKUP {target}INTO {url}{options} {}{retention}",
                self.recurrence
            );
            return ask(session, &sql, &[]).await.map(drop);
        };
        let since = self.scheduled_at.get().unwrap_or(time::now());
        self.scheduled_at.set(Some(since));
        let should_pause = self.schedule_pause.borrow().contains(&(time::now() - since));
        if should_pause != (schedule[2] == "PAUSED") {
            ask(
                session,
                &format!("{} SCHEDULE frequent", if should_pause { "PAUSE" } else { "RESUME" }),
                &[],
            )
            .await?;
        }
        Ok(())
    }

    fn judge(&self, job: &Job, scheduled: &Collection, restores: &Restores) -> Result<(), &'static str> {
        match (self.orders.borrow().get(&job.id), &*job.status) {
            (Some(Order::Paused { .. }), "paused")
            // It may have failed before the cancel.
            | (Some(Order::Canceled), "reverting" | "canceled" | "failed")
            | (Some(Order::Unknown) | None, _) => {}
            (Some(Order::Paused { .. }), _) => return Err("a job has gone on after PAUSE JOB"),
            (Some(Order::Canceled), _) => return Err("a job has gone on after CANCEL JOB"),
        }
        if !job.has_ended() || !self.judged.borrow_mut().insert(job.id) {
            return Ok(());
        }
        let may_be_unprotected = || match job {
            Job { is_restore: true, .. } => false,
            _ if !self.protections_hold() => true,
            Job { is_scheduled: true, .. } => !scheduled.has_begun(),
            _ => !self.protected.borrow().contains(&job.id),
        };
        let is_explained = |note: &String| {
            let has = |texts: &[&str]| texts.iter().any(|text| note.contains(text));
            has(&[bucket::FAILURE, "is not backed up any more", "the row TTL of"])
                // Other workloads have slots and publications in the same database.
                || job.is_restore && has(&["not send the restored rows", "not include the restored tables"])
                // CR5: the workload `cron` has jobs there.
                || job.is_restore && has(&["the jobs of pg_cron from database"])
                // The workload renames its tables.
                || job.is_restore && has(&["the original of table"])
                || has(&["snapshot too old"]) && may_be_unprotected()
                || has(&["is missing", "no backup covers", "there is no full backup"])
                    && restores.may_have_expired(job)
        };
        if job.notes.iter().all(is_explained) { Ok(()) } else { Err("no fault explains the end of a job") }
    }

    /// Sometimes pauses or cancels a job that was running at the last look.
    pub async fn interfere(&self, session: &Session) -> Result<(), Failure> {
        let (rng, jobs) = (&session.rng, self.jobs());
        let is_chosen = |job: &&Job| {
            job.status == "running"
                && !self.orders.borrow().contains_key(&job.id)
                && rng.below(if job.is_scheduled { 10 } else { 4 }) == 0
        };
        let Some(job) = jobs.iter().find(is_chosen) else { return Ok(()) };
        let (verb, order) = match rng.below(12) {
            0..5 => ("CANCEL", Order::Canceled),
            5 => ("PAUSE", Order::Paused { until: time::now() + LONG_PAUSE / 2 }),
            _ => ("PAUSE", Order::Paused { until: time::now() + Duration::from_millis(rng.below(1_500)) }),
        };
        self.orders.borrow_mut().insert(job.id, Order::Unknown);
        // The record of an increment is removed soon after its end.
        ask(session, &format!("{verb} JOB {}", job.id), &["42704"]).await?;
        self.orders.borrow_mut().insert(job.id, order);
        Ok(())
    }
}
