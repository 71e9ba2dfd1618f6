//! Ends a suspension: takes the locks again (S9), and *settles* the builds with a last round under barriers (S5).
//!
//! ```text
//!   rounds until one is short ─► wait for open users ──► locks, barrier, last round ─► the transaction goes on
//!        ▲ writers are slowed down                             │ not within the pause: the writers go on
//!        └─ if the rounds do not shrink ◄──────────────────────┘
//! ```

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Timestamp;
use catalog::DescriptorId;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::error::lock_timeout;
use exec_state::basics::planted::{self, Bug};
use exec_state::session::SessionShared;
use exec_state::session::builds::OwnedJob;
use exec_state::session::builds::records::Work;
use exec_state::session::counters::RowChange;
use exec_state::transaction::table_locks::{Fence, Wait};
use proto::BoxFuture;
use table_locks::Options;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::partner::Partner;
use super::rounds::{Round, now};

const MAX_PAUSE: &str = "schema_change_max_pause";
/// The pause without that setting, unless even the shortest round needs more. It doubles after each second attempt that
/// has failed.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// With that setting, the change fails after so many attempts.
const ATTEMPTS_MAX: u32 = 10;
/// A change that nobody has asked for fails after so many.
const MAINTENANCE_ATTEMPTS_MAX: u32 = 3;
/// A round of so few rows does not get shorter by waiting.
const FEW_CHANGES: usize = 256;
/// How often the share of the writers is halved before a pause is tried anyway.
const SLOWDOWNS_MAX: u32 = 5;

/// The setting that limits how long a change may keep writers waiting while it waits for others.
pub fn max_pause(shared: &SessionShared) -> Option<Duration> {
    shared.change_settings(|settings| settings.timeout(MAX_PAUSE))
}

/// The attempts to end a suspension.
pub(super) struct Pause {
    /// The table that messages name.
    pub name: String,
    /// How long writers may wait.
    pub length: Duration,
    /// See [`max_pause`].
    pub limit: Option<Duration>,
    pub failures: u32,
    /// What is left of lock_timeout.
    pub lock_timeout: Option<Duration>,
    /// The tables that are locked before the others, because their users were in the way.
    pub first_tables: Vec<u32>,
    /// The migration no longer backs off from a cycle of waits.
    pub insists: bool,
    /// It has let other DDL in, and must keep that out again before the next round.
    pub has_stepped_aside: bool,
    /// The number of rounds that have not shrunk. After a pause that was too short, the writers stay slowed down.
    stalled: u32,
    /// The number of complete rounds, before all attempts so far.
    rounds: u32,
    /// The time of the quickest of them that had few changes.
    quickest_round: Option<Duration>,
}

impl Pause {
    /// Counts a wait towards lock_timeout.
    pub fn spend(&mut self, waited: Duration) -> Result<()> {
        self.lock_timeout = self.lock_timeout.map(|left| left.saturating_sub(waited));
        if self.lock_timeout == Some(Duration::ZERO) { Err(lock_timeout()) } else { Ok(()) }
    }

    /// Returns whether further rounds would be no shorter. If their time is that of round trips between regions, a pause
    /// of the usual length would hold up the writers in vain. So it is made long enough.
    fn note_round(&mut self, changes: usize, took: Duration) -> bool {
        self.rounds += 1;
        if changes > FEW_CHANGES {
            return false;
        }
        let quickest = *self.quickest_round.insert(self.quickest_round.map_or(took, |it| it.min(took)));
        // The first two exports of a busy range scan it.
        let is_minimal = self.rounds > 2;
        if is_minimal && self.limit.is_none() {
            self.length = self.length.max(quickest * 4);
        }
        is_minimal
    }

    /// Lets the writers run for this long, and then keeps them out for half a pause. It never ends.
    async fn slow_down(&self, open: Duration, shared: &SessionShared) {
        let mut suspended = shared.table_locks.suspended();
        suspended.retain(|lock| !lock.spares_readers);
        let locks: Vec<_> = suspended.iter().map(|lock| (lock.table, lock.mode)).collect();
        let options = Options { wait: Wait::Drain(self.length / 2), fence: Fence::Never, timeout: None };
        loop {
            let until = Instant::now() + self.length / 2;
            drop(shared.table_locks.lock(&locks, options).await);
            sleep_until(until).await;
            shared.table_locks.suspend();
            shared.table_locks.released().await;
            sleep(open).await;
        }
    }
}

impl Partner<'_> {
    /// Takes the locks that are suspended, and settles all builds. Returns whether there was anything to do: then the
    /// snapshot has moved.
    pub fn resume(&mut self) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let Some(mut pause) = self.plan_pause() else { return Ok(false) };
            self.keep_ddl_out().await?;
            let round = loop {
                // So that the validation in the pause has little left to do.
                self.tx.move_to_present().await?;
                self.catch_up(&mut pause).await?;
                self.outwait_holders(&mut pause).await?;
                let began = Instant::now();
                if let Some(round) = self.attempt(&mut pause).await? {
                    break round;
                }
                base::sometimes!("a schema change let its writers in again");
                self.shared.table_locks.suspend();
                let took = began.elapsed();
                pause.spend(took)?;
                self.note_failure(&mut pause)?;
                sleep(took.min(pause.length)).await;
            };
            let settled_at = now(self.node).await?;
            self.read_above(settled_at).await?;
            self.count_rows(&self.unsettled(), &round);
            let held = self.shared.table_locks.locks_against_writers();
            for build in self.tx.effects.online.builds.iter_mut().filter(|build| !build.is_settled(&held)) {
                build.settled_under.clone_from(&held);
                build.settled_at = settled_at;
            }
            Ok(true)
        })
    }

    /// `None` if the transaction has all its locks, and its builds are settled.
    fn plan_pause(&self) -> Option<Pause> {
        let jobs = self.unsettled();
        let built = jobs.last().and_then(|job| job.details.tables.first().copied());
        let table = built.or(self.shared.table_locks.suspended().first().map(|lock| lock.table))?;
        let committed = self.node.catalog.latest();
        let limit = max_pause(self.shared);
        let lock_timeout = self.shared.rare_settings().lock_timeout;
        // A short lock_timeout is meant to protect other sessions, and must not throw a long build away.
        let built_for =
            self.tx.effects.online.builds.iter().map(|it| it.job.began.elapsed()).max().unwrap_or_default();
        Some(Pause {
            name: committed.table_by_id(DescriptorId(table)).map(|it| it.name.clone()).unwrap_or_default(),
            length: limit.unwrap_or(FIRST_PAUSE),
            limit,
            failures: 0,
            lock_timeout: lock_timeout.map(|timeout| timeout.max(built_for)),
            first_tables: Vec::new(),
            insists: false,
            has_stepped_aside: false,
            stalled: 0,
            rounds: 0,
            quickest_round: None,
        })
    }

    /// Moves the snapshot to this time at least. No target of a build is read at a kept snapshot that lacks it (SI5).
    pub(super) async fn read_above(&mut self, at: Timestamp) -> Result<()> {
        if self.tx.txn().reads_kept_snapshot() {
            return Ok(());
        }
        if self.tx.read_ts() < at {
            self.tx.move_to_present().await?;
        }
        if self.tx.read_ts() < at { Err(serialization_failure()) } else { Ok(()) }
    }

    /// Before a step that puts the change first. Fails if nobody has asked for the change (VX8).
    pub(super) fn require_precedence(&self, pause: &Pause) -> Result<()> {
        if !self.shared.is_maintenance.load(Ordering::Relaxed) {
            return Ok(());
        }
        let message = format!("the maintenance of table \"{}\" gives way to its writers", pause.name);
        Err(Error::new(sqlstate::LOCK_NOT_AVAILABLE, message))
    }

    fn note_failure(&self, pause: &mut Pause) -> Result<()> {
        pause.failures += 1;
        if pause.failures == MAINTENANCE_ATTEMPTS_MAX {
            self.require_precedence(pause)?;
        }
        let (name, millis) = (&pause.name, pause.length.as_millis());
        let message = format!("a pause of {millis} ms is too short to finish the change of table \"{name}\"");
        if pause.limit.is_some() && pause.failures == ATTEMPTS_MAX {
            let hint = format!("Set {MAX_PAUSE} higher, or to 0.");
            return Err(Error::new(sqlstate::LOCK_NOT_AVAILABLE, message).hint(hint));
        }
        if pause.limit.is_none() && pause.failures.is_multiple_of(2) {
            pause.length = pause.length.saturating_mul(2);
            self.tell(message, format!("The next pause may be twice as long. {MAX_PAUSE} sets a limit."));
        }
        Ok(())
    }

    /// Runs rounds until the next one is likely to fit into a pause.
    async fn catch_up(&mut self, pause: &mut Pause) -> Result<()> {
        let mut previous = usize::MAX;
        while self.shared.table_locks.has_suspendable() {
            let jobs = self.unsettled();
            if jobs.is_empty() {
                break;
            }
            let slowdowns = pause.stalled.saturating_sub(1);
            let activity = match slowdowns {
                0 => "catching up with writers",
                _ => "slowing down writers, which change rows faster than it can follow",
            };
            self.say(&jobs, activity, Vec::new()).await;
            let (began, following) = (Instant::now(), self.follower().round(&jobs));
            let round = if slowdowns == 0 {
                following.await
            } else {
                base::sometimes!("a schema change slowed its writers down");
                let round = tokio::select! {
                    biased;
                    round = following => round,
                    () = pause.slow_down(pause.length / (1 << slowdowns), self.shared) => Ok(None),
                };
                self.shared.table_locks.suspend();
                round
            };
            let Some(round) = round? else {
                pause.stalled = 0;
                continue;
            };
            let took = began.elapsed();
            let is_minimal = pause.note_round(round.changes, took);
            if took <= pause.length / 4 || is_minimal || slowdowns == SLOWDOWNS_MAX {
                break;
            }
            if round.changes > FEW_CHANGES && round.changes > previous / 4 * 3 {
                pause.stalled += 1;
                if pause.stalled == 2 {
                    self.require_precedence(pause)?;
                    let message = format!(
                        "writers of table \"{}\" outpace its change, and are slowed down",
                        pause.name
                    );
                    self.tell(message, format!("A higher {MAX_PAUSE} lets the change end sooner."));
                }
            }
            previous = round.changes;
        }
        Ok(())
    }

    /// `None` if the pause was too short. The caller lets the writers in again then.
    async fn attempt(&mut self, pause: &mut Pause) -> Result<Option<Round>> {
        let began = Instant::now();
        let deadline = began + pause.length;
        let is_drained = self.drain(pause, began + pause.length / 4 * 3).await?;
        if std::mem::take(&mut pause.has_stepped_aside) {
            if !is_drained {
                self.shared.table_locks.suspend();
            }
            self.keep_ddl_out().await?;
        }
        if !is_drained {
            return Ok(None);
        }
        let jobs = self.unsettled();
        let mut held = self.shared.table_locks.locks_against_writers();
        held.retain(|lock| jobs.iter().any(|job| job.details.tables.contains(&lock.table)));
        let locks: Vec<_> = held.iter().map(|lock| (DescriptorId(lock.table), lock.mode)).collect();
        let is_fenced = !planted::on(Bug::PublishWithoutBarrier);
        let wait = Wait::Drain(deadline.saturating_duration_since(Instant::now()));
        match self.locker().lock(&locks, wait, if is_fenced { Fence::Always } else { Fence::Never }).await {
            Ok(true) => {}
            Err(error) if error.code() != sqlstate::CANNOT_CONNECT_NOW => return Err(error),
            _ => return Ok(None),
        }
        let jobs = if planted::on(Bug::SkipLastRound) { &[][..] } else { &jobs[..] };
        if !self.shared.table_locks.has_suspendable() || pause.insists && pause.limit.is_none() {
            // No writer would gain from another attempt.
            return self.round(jobs).await.map(Some);
        }
        // The writers have waited for most of the pause if it ends now. So the round gets a share in any case.
        let deadline = deadline.max(Instant::now() + pause.length / 4);
        timeout_at(deadline, self.follower().round(jobs)).await.unwrap_or(Ok(None))
    }

    /// Counts the rows of new storages, when their builds are settled for the first time.
    fn count_rows(&self, jobs: &[Arc<OwnedJob>], round: &Round) {
        for (job, counts) in jobs.iter().zip(&round.keys) {
            if self
                .tx
                .effects
                .online
                .builds
                .iter()
                .any(|it| it.job.id == job.id && !it.settled_under.is_empty())
            {
                continue;
            }
            let tables =
                job.details.tables.iter().filter_map(|id| self.tx.catalog.table_by_id(DescriptorId(*id)));
            for table in tables {
                let storage = table.spans();
                for (step, rows) in job.details.steps.iter().zip(counts) {
                    if matches!(step.work, Work::Rewrite { .. })
                        && step.targets.iter().all(|it| storage.contains(it.start.as_bytes()))
                    {
                        self.shared.counters.changed(table, RowChange::Copy, *rows as usize);
                    }
                }
            }
        }
    }
}
