//! A schedule and clients make backups while tables change. A restore of any moment must equal the historical read that
//! was recorded at that moment (B5 to B10), and no job may fail for a reason that the faults do not explain (J1 to J5).
//!
//! ```text
//!   tables ── historical reads ──► records ◄── compared ── copies ── renamed ──► tables
//!      └───── BACKUP, schedule ──► collections ── RESTORE ───┘
//! ```

mod collection;
mod operator;
mod record;
mod restores;
mod tables;

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use self::collection::Collection;
use self::operator::Operator;
use self::record::Record;
use self::restores::Restores;
use super::{Workload, decimal, moment_of, number};
use crate::bucket::Bucket;
use crate::session::{Failure, Rows, Session};
use crate::time;

/// The protection of a backup that is created within this time after its moment holds (J5). Versions are kept for more
/// than 4 s, and a clock may be wrong.
const IN_TIME: Duration = Duration::from_secs(1);

/// The number of restores after all faults.
const LAST_RESTORES: u32 = 3;

/// What a client does instead of a write. One client at a time does each.
#[derive(Clone, Copy)]
enum Task {
    Operate,
    Compare,
    Record,
    Restore,
    BackUp,
    ChangeTables,
}

/// Each task, and the longest pause after it in milliseconds.
const TASKS: [(Task, u64); 6] = [
    (Task::Operate, 1_000),
    (Task::Compare, 600),
    (Task::Record, 1_500),
    (Task::Restore, 2_500),
    (Task::BackUp, 5_000),
    (Task::ChangeTables, 2_000),
];

/// The workload that restores backups.
pub struct Backup {
    scheduled: Collection,
    /// With and without history.
    manual: [Collection; 2],
    records: RefCell<Vec<Rc<Record>>>,
    operator: Operator,
    restores: Restores,
    /// When each of [`TASKS`] is due.
    due: [Cell<Duration>; TASKS.len()],
    /// The record from after all faults.
    last: RefCell<Option<Rc<Record>>>,
    last_restores: Cell<u32>,
}

impl Backup {
    /// Draws the scopes and the options of its backups.
    pub fn new(bucket: &Bucket, had_full_disk: Rc<Cell<bool>>, temp_dir: &Path, rng: &Rng) -> Backup {
        let collection = |path, has_history| Collection::new(bucket, path, has_history, temp_dir, rng);
        let mut scheduled = collection("scheduled", true);
        scheduled.retention = (rng.below(2) == 0).then_some(Duration::from_secs(9));
        Backup {
            scheduled,
            manual: [collection("history", true), collection("ends", false)],
            records: RefCell::default(),
            operator: Operator::new(had_full_disk, rng),
            restores: Restores::default(),
            due: Default::default(),
            last: RefCell::default(),
            last_restores: Cell::new(0),
        }
    }

    async fn run(&self, task: Task, session: &Session) -> Result<(), Failure> {
        match task {
            Task::Operate => {
                self.operator.look(session, &self.scheduled, &self.restores).await?;
                self.operator.interfere(session).await
            }
            // The schedule needs its tables.
            _ if !self.operator.has_schedule() => Ok(()),
            Task::Compare => self.restores.compare(session, &self.operator.jobs()).await,
            Task::Record => self.record_now(session).await.map(drop),
            Task::Restore => {
                let rng = &session.rng;
                let manual =
                    self.manual.get(rng.below(5) as usize).and_then(|it| Some((it, self.covered(it, rng)?)));
                let record = match rng.below(6) {
                    // The statement waits for the increment.
                    0 => self.records.borrow().last().cloned(),
                    _ => self.covered(&self.scheduled, rng),
                };
                match manual.or(record.map(|record| (&self.scheduled, record))) {
                    Some((from, record)) => self.restores.start(session, from, record).await,
                    None => Ok(()),
                }
            }
            Task::BackUp => self.back_up(session).await,
            Task::ChangeTables => tables::change(session).await,
        }
    }

    async fn record_now(&self, session: &Session) -> Result<Rc<Record>, Failure> {
        let now: String = number(&session.ask("SELECT cluster_logical_timestamp()").await?)?;
        self.record(session, &now).await
    }

    async fn record(&self, session: &Session, moment: &str) -> Result<Rc<Record>, Failure> {
        let record = Rc::new(Record::read(session, moment_of(moment)?).await?);
        self.records.borrow_mut().push(record.clone());
        Ok(record)
    }

    /// A random record whose moment can be restored. Recent ones are preferred, so that each is chosen about as often.
    fn covered(&self, collection: &Collection, rng: &Rng) -> Option<Rc<Record>> {
        let (records, listing) = (self.records.borrow(), collection.list());
        let covered: Vec<_> = records.iter().filter(|it| collection.covers(&listing, it.moment)).collect();
        let count = covered.len() as u64;
        covered.get(rng.below(count).max(rng.below(count)) as usize).map(|record| Rc::clone(record))
    }

    async fn back_up(&self, session: &Session) -> Result<(), Failure> {
        let (rng, began) = (&session.rng, time::now());
        let into = &self.manual[rng.below(2) as usize];
        let is_full = into.list().layers().is_empty() || rng.below(3) == 0;
        let start = format!("BACKUP {}{}", into.target(), if is_full { "INTO" } else { "INTO LATEST IN" });
        // A table is missing; or a later backup, whose client has stopped waiting, has come first.
        let explained = ["42P01", "22023"];
        if rng.below(2) == 0 {
            let sql = format!("{start} {}{}", into.url(), into.backup_options(&[]));
            let done = ask(session, &sql, &explained).await?;
            return self.record(session, &done[0][6]).await.map(drop);
        }
        let moment = decimal(self.record_now(session).await?.moment);
        let sql = format!(
            "{start} {} AS OF SYSTEM TIME {moment}{}",
            into.url(),
            into.backup_options(&["detached"])
        );
        let job = number(&ask(session, &sql, &explained).await?)?;
        // Nothing protects the end of the backup before an increment.
        if is_full && time::now() < began + IN_TIME {
            self.operator.note_protected(job);
        }
        Ok(())
    }

    async fn end(&self, session: &Session) -> Result<Option<String>, Failure> {
        self.operator.look(session, &self.scheduled, &self.restores).await?;
        let jobs = self.operator.jobs();
        self.restores.compare(session, &jobs).await?;
        let last = self.last.borrow().clone();
        let last = match last {
            Some(last) => last,
            None => self.record_now(session).await?,
        };
        self.last.replace(Some(last.clone()));
        let listing = self.scheduled.list();
        if self.last_restores.get() == 0 && !self.scheduled.covers(&listing, last.moment) {
            // A chain may begin after it. Whether such a gap is allowed is judged below.
            self.last.borrow_mut().take_if(|_| listing.latest().is_some_and(|layer| layer.end > last.moment));
            return Ok(Some(format!("the schedule to back up {}", decimal(last.moment))));
        }
        if self.last_restores.get() < LAST_RESTORES {
            let earlier =
                self.covered(&self.scheduled, &session.rng).filter(|_| self.last_restores.get() > 0);
            self.restores.start(session, &self.scheduled, earlier.unwrap_or(last)).await?;
            self.last_restores.set(self.last_restores.get() + 1);
            self.operator.stop_schedule();
            return Ok(Some("the last restores".to_owned()));
        }
        if let Some(job) = jobs.iter().find(|job| !job.has_ended()) {
            return Ok(Some(format!("the end of {job:?}")));
        }
        for collection in self.manual.iter().chain([&self.scheduled]) {
            collection.verify().await.map_err(Failure::Wrong)?;
        }
        if self.operator.protections_hold() {
            self.scheduled.check_has_no_gap().map_err(Failure::Wrong)?;
        }
        Ok(None)
    }
}

/// Runs a statement. An error that blames the statement, the files or the program is wrong, unless it is `explained`.
async fn ask(session: &Session, sql: &str, explained: &[&str]) -> Result<Rows, Failure> {
    let is_wrong = |code: &str| {
        ["0A", "22", "3D", "42", "58P01", "XX"].iter().any(|class| code.starts_with(class))
            && !explained.contains(&code)
    };
    match session.ask(sql).await {
        Err(Failure::Code(code)) if is_wrong(&code) => Err(Failure::Wrong(format!("{code} for {sql}"))),
        answer => answer,
    }
}

impl Workload for Backup {
    fn tables(&self) -> Vec<String> {
        tables::create_all()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let Some(((task, pause_max), due)) =
                TASKS.iter().zip(&self.due).find(|(_, due)| due.get() <= time::now())
            else {
                return tables::write(session).await;
            };
            due.set(Duration::MAX);
            let done = self.run(*task, session).await;
            due.set(time::now() + Duration::from_millis(session.rng.below(*pause_max)));
            done
        })
    }

    fn split(&self, rng: &Rng) -> String {
        tables::split(rng)
    }

    fn final_statements(&self) -> Vec<String> {
        tables::final_statements()
    }

    fn check(&self, _answers: &[Rows]) -> Result<(), String> {
        Ok(())
    }

    fn finish<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<Option<String>, Failure>> {
        Box::pin(self.end(session))
    }
}
