//! *Settles* builds: keeps the writers of their tables out, and applies the last round (S5).
//!
//! ```text
//!   rounds until one is short ─► wait for old writers ─► gates, barrier, last round ─► the transaction goes on
//!        ▲ writers are slowed down                             │ not within the pause: the writers go on
//!        └─ if the rounds do not shrink ◄──────────────────────┘
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use catalog::{ColumnDescriptor, DescriptorId, TableDescriptor, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use table_locks::Options;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::partner::Partner;
use super::rounds::{Round, now};
use crate::conflict::serialization_failure;
use crate::counters::RowChange;
use crate::error::lock_timeout;
use crate::open_writers::open_writers;
use crate::planted::{self, Bug};
use crate::state::SessionShared;
use crate::state::builds::records::Work;
use crate::state::builds::{Build, OwnedJob};
use crate::table_locks::{Fence, Mode, Wait};

const MAX_PAUSE: &str = "schema_change_max_pause";
/// The pause without that setting. It doubles after each second attempt that has failed.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// With that setting, the change fails after so many attempts.
const ATTEMPTS_MAX: u32 = 10;
/// A round of so few rows does not get shorter by waiting.
const FEW_CHANGES: usize = 256;
/// How often the share of the writers is halved before a pause is tried anyway.
const SLOWDOWNS_MAX: u32 = 5;
/// How often the order of the tables is changed for blocks that have only read so far. They may be idle.
const TURNS_FOR_READERS: u32 = 3;
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// A wait for old writers is no wait for a lock, so no search for deadlocks sees it. From time to time it becomes one.
const PROBE_FOR: Duration = Duration::from_millis(50);
const PROBE_AFTER: Duration = Duration::from_secs(2);

/// The attempts to settle some builds.
struct Pause {
    jobs: Vec<Arc<OwnedJob>>,
    /// In the order in which they are locked.
    tables: Vec<u32>,
    /// For messages.
    name: String,
    /// The strong locks that the transaction had before.
    held: Vec<(u32, Mode)>,
    /// How long writers may wait.
    length: Duration,
    failures: u32,
    /// What is left of lock_timeout.
    patience: Option<Duration>,
}

impl Pause {
    fn let_writers_in(&self, shared: &SessionShared) {
        let mut taken = shared.table_locks.strong_locks();
        taken.retain(|lock| !self.held.contains(lock));
        shared.table_locks.give_up(&taken);
    }

    fn spend(&mut self, waited: Duration) -> Result<()> {
        self.patience = self.patience.map(|left| left.saturating_sub(waited));
        if self.patience == Some(Duration::ZERO) { Err(lock_timeout()) } else { Ok(()) }
    }

    /// Lets the writers run for this long, and then keeps them out for half a pause. It never ends.
    async fn slow_down(&self, open: Duration, shared: &SessionShared) {
        let locks: Vec<_> = self.tables.iter().map(|table| (*table, Mode::Exclusive)).collect();
        let options = Options { wait: Wait::Drain(self.length / 2), fence: Fence::Never, timeout: None };
        loop {
            let until = Instant::now() + self.length / 2;
            drop(shared.table_locks.lock(&locks, options).await);
            sleep_until(until).await;
            self.let_writers_in(shared);
            shared.table_locks.released().await;
            sleep(open).await;
        }
    }
}

impl Partner<'_> {
    /// Before the transaction reads or writes rows of these tables (S7). `is_direct`: not only for a foreign key.
    pub async fn use_rows(&mut self, tables: &[(DescriptorId, bool)], why: &str) -> Result<()> {
        let online = &self.tx.online;
        if tables.iter().any(|(table, _)| online.is_drafted(*table)) {
            return Err(super::needs_blocking("The statement reads rows that it has changed itself."));
        }
        let is_open = |(table, is_direct): &&(DescriptorId, bool)| {
            online.is_building(*table) || *is_direct && online.deferred.contains(table)
        };
        let open = tables.iter().filter(is_open).map(|(table, _)| *table).collect();
        // Under READ COMMITTED an outer statement may have a snapshot from before the last round.
        let is_used =
            |build: &&Build| tables.iter().any(|(table, _)| build.job.details.tables.contains(&table.0));
        if let Some(at) = online.builds.iter().filter(is_used).filter_map(|build| build.settled_at).max() {
            self.read_above(at).await?;
        }
        // A build is settled as a whole.
        let (open, _) = self.connected(open);
        open.iter().for_each(|table| super::tell_blocking(self.tx, self.shared, *table, why));
        self.settle(open).await
    }

    /// Before the transaction reads or sets the state of a sequence. It may rely on the locks of its DDL to keep the
    /// writers of a table from drawing values, and no validation would notice them.
    pub async fn use_sequence(&mut self, sequence: DescriptorId) -> Result<()> {
        let (committed, default) = (self.node.catalog.latest(), format!("'{}'::regclass", sequence.0));
        let draws = |column: &ColumnDescriptor| {
            [column.identity_sequence(), column.owned_sequence].contains(&Some(sequence))
                || column.default.as_ref().is_some_and(|text| text.contains(&default))
        };
        let mut tables = self.open_tables();
        tables.retain(|id| committed.table_by_id(*id).is_some_and(|table| table.columns.iter().any(draws)));
        let used: Vec<_> = tables.iter().map(|table| (*table, true)).collect();
        self.use_rows(&used, "A statement uses its sequence after a change of its schema.").await?;
        // So a replay keeps the locks too.
        let weak: Vec<_> = tables.iter().map(|table| (table.0, Mode::AccessShare)).collect();
        self.shared.table_locks.note(&weak, self.tx.txn.read_ts());
        Ok(())
    }

    /// The tables that the transaction has changed, and whose writers go on.
    fn open_tables(&self) -> BTreeSet<DescriptorId> {
        let mut tables = self.tx.online.deferred.clone();
        for job in self.unsettled() {
            tables.extend(job.details.tables.iter().map(|table| DescriptorId(*table)));
        }
        tables
    }

    /// Moves the snapshot to this time at least.
    async fn read_above(&mut self, at: Timestamp) -> Result<()> {
        if self.tx.txn.read_ts() < at {
            self.tx.txn.catch_up().await?;
            self.tx.follow_catalog().await?;
        }
        if self.tx.txn.read_ts() < at { Err(serialization_failure()) } else { Ok(()) }
    }

    /// Keeps the writers out of all tables that the transaction has changed online.
    pub async fn settle_all(&mut self) -> Result<()> {
        self.settle(self.open_tables()).await
    }

    async fn settle(&mut self, tables: BTreeSet<DescriptorId>) -> Result<()> {
        let Some(first) = tables.first() else { return Ok(()) };
        let (_, jobs) = self.connected(tables.clone());
        let (limit, patience) = self
            .shared
            .change_settings(|settings| (settings.timeout(MAX_PAUSE), settings.fast().lock_timeout));
        // A short lock_timeout is meant to protect other sessions, and must not throw a long build away.
        let built_for = jobs.iter().map(|job| job.began.elapsed()).max().unwrap_or_default();
        let mut pause = Pause {
            jobs,
            tables: tables.iter().map(|table| table.0).collect(),
            name: self
                .node
                .catalog
                .latest()
                .table_by_id(*first)
                .map(|it| it.name.clone())
                .unwrap_or_default(),
            held: self.shared.table_locks.strong_locks(),
            length: limit.unwrap_or(FIRST_PAUSE),
            failures: 0,
            patience: patience.map(|limit| limit.max(built_for)),
        };
        let round = loop {
            // So that the validation in the pause has little left to do.
            self.tx.txn.catch_up().await?;
            self.tx.follow_catalog().await?;
            self.catch_up(&pause).await?;
            self.outwait_old_writers(&mut pause).await?;
            let began = Instant::now();
            if let Some(round) = self.attempt(&mut pause).await? {
                break round;
            }
            base::sometimes!("a schema change let its writers in again");
            pause.let_writers_in(self.shared);
            let took = began.elapsed();
            pause.spend(took)?;
            self.note_failure(&mut pause, limit)?;
            sleep(took).await;
        };
        let settled_at = now(self.node).await?;
        self.read_above(settled_at).await?;
        self.count_rows(&pause.jobs, &round);
        let online = &mut self.tx.online;
        for build in &mut online.builds {
            if pause.jobs.iter().any(|job| job.id == build.job.id) {
                build.settled_at = Some(settled_at);
            }
        }
        online.deferred.retain(|table| !tables.contains(table));
        online.pinned.extend(tables);
        Ok(())
    }

    fn note_failure(&self, pause: &mut Pause, limit: Option<Duration>) -> Result<()> {
        pause.failures += 1;
        let (name, millis) = (&pause.name, pause.length.as_millis());
        let message = format!("a pause of {millis} ms is too short to finish the change of table \"{name}\"");
        if limit.is_some() && pause.failures == ATTEMPTS_MAX {
            let hint = format!("Set {MAX_PAUSE} higher, or to 0.");
            return Err(Error::new(sqlstate::LOCK_NOT_AVAILABLE, message).hint(hint));
        }
        if limit.is_none() && pause.failures.is_multiple_of(2) {
            pause.length = pause.length.saturating_mul(2);
            self.tell(message, format!("The next pause may be twice as long. {MAX_PAUSE} sets a limit."));
        }
        Ok(())
    }

    /// Runs rounds until the next one is likely to fit into a pause.
    async fn catch_up(&mut self, pause: &Pause) -> Result<()> {
        let (mut previous, mut stalled, mut rounds) = (usize::MAX, 0_u32, 0);
        while !pause.jobs.is_empty() {
            let slowdowns = stalled.saturating_sub(1);
            let activity = match slowdowns {
                0 => "catching up with writers",
                _ => "slowing down writers, which change rows faster than it can follow",
            };
            self.say(&pause.jobs, activity, Vec::new()).await;
            let (began, following) = (Instant::now(), self.follower().round(&pause.jobs));
            let round = if slowdowns == 0 {
                following.await
            } else {
                base::sometimes!("a schema change slowed its writers down");
                let round = tokio::select! {
                    biased;
                    round = following => round,
                    () = pause.slow_down(pause.length / (1 << slowdowns), self.shared) => Ok(None),
                };
                pause.let_writers_in(self.shared);
                round
            };
            let Some(round) = round? else {
                stalled = 0;
                continue;
            };
            rounds += 1;
            // The first two exports of a busy range scan it.
            let is_minimal = rounds > 2 && round.changes <= FEW_CHANGES;
            if began.elapsed() <= pause.length / 4 || is_minimal || slowdowns == SLOWDOWNS_MAX {
                break;
            }
            if round.changes > FEW_CHANGES && round.changes > previous / 4 * 3 {
                stalled += 1;
                if stalled == 2 {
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

    /// Waits for the transactions that have been open for so long that a pause would most likely be in vain.
    async fn outwait_old_writers(&mut self, pause: &mut Pause) -> Result<()> {
        let (node, pid) = (self.node, self.shared.pid);
        let opened_before =
            node.now().saturating_sub((pause.length / 2).as_micros().try_into().unwrap_or(i64::MAX));
        let mut old = open_writers(node, &pause.tables, pid).await;
        old.retain(|writer| writer.since < opened_before);
        let (began, mut probe_after, mut probe_for) = (Instant::now(), PROBE_AFTER, PROBE_FOR);
        while let Some(first) = old.first().copied() {
            let looked = Instant::now();
            let activity = format!("waiting for the transaction of process {}", first.pid);
            self.say(&pause.jobs, &activity, old.iter().map(|writer| writer.pid).collect()).await;
            if began.elapsed() > probe_after {
                if probe_after == PROBE_AFTER {
                    let message = format!("the change of table \"{}\" is {activity}", pause.name);
                    self.tell(message, "Other sessions go on meanwhile.");
                }
                probe_after += probe_after.min(8 * PROBE_AFTER);
                for table in pause.tables.clone() {
                    let locked = self.locker().try_lock(table, Mode::Exclusive, Wait::Block, probe_for).await;
                    pause.let_writers_in(self.shared);
                    locked?;
                }
                // A search among distant nodes takes longer.
                probe_for = (probe_for * 2).min(pause.length / 2);
            }
            sleep(LOOK_EVERY).await;
            let waited = looked.elapsed();
            self.round(&pause.jobs).await?;
            let open = open_writers(node, &pause.tables, pid).await;
            old.retain(|writer| open.contains(writer));
            if !old.is_empty() {
                pause.spend(waited)?;
            }
        }
        Ok(())
    }

    /// `None` if the pause was too short. The caller lets the writers in again then.
    async fn attempt(&mut self, pause: &mut Pause) -> Result<Option<Round>> {
        let began = Instant::now();
        let deadline = began + pause.length;
        if !self.drain(pause, began + pause.length / 4 * 3).await? {
            return Ok(None);
        }
        let locks: Vec<_> =
            pause.tables.iter().map(|table| (DescriptorId(*table), Mode::Exclusive)).collect();
        let is_fenced = !pause.jobs.is_empty() && !planted::on(Bug::PublishWithoutBarrier);
        let wait = Wait::Drain(deadline.saturating_duration_since(Instant::now()));
        match self.locker().lock(&locks, wait, if is_fenced { Fence::Always } else { Fence::Never }).await {
            Ok(true) => {}
            Err(error) if error.code() != sqlstate::CANNOT_CONNECT_NOW => return Err(error),
            _ => return Ok(None),
        }
        let jobs = if planted::on(Bug::SkipLastRound) { &[][..] } else { &pause.jobs[..] };
        // The writers have waited for most of the pause if it ends now. So the round gets a share in any case.
        let deadline = deadline.max(Instant::now() + pause.length / 4);
        timeout_at(deadline, self.follower().round(jobs)).await.unwrap_or(Ok(None))
    }

    /// Closes the gates of all tables, and lets their open writers finish. Returns whether they have done so in time.
    async fn drain(&mut self, pause: &mut Pause, deadline: Instant) -> Result<bool> {
        let (locks, mut at, mut turns) = (&self.shared.table_locks, 0, 0);
        // A block that has read any of them cannot move its snapshot above the commit.
        let holds_back = pause.tables.iter().any(|table| self.is_reshaped(DescriptorId(*table)));
        while let Some(&table) = pause.tables.get(at) {
            let left = deadline.saturating_duration_since(Instant::now());
            // A user of this table may be waiting at the gate of an earlier one.
            let limit = if at == 0 { left } else { left.min(pause.length / 8) };
            let mut wait = Some(if at == 0 { Wait::Block } else { Wait::Drain(limit) });
            let held_back = (table, Mode::AccessExclusive);
            let for_readers = if at == 0 { limit / 3 } else { limit };
            if holds_back
                && !pause.held.contains(&held_back)
                && !locks.hold_back_blocks(&[table], for_readers).await.unwrap_or(false)
            {
                match pause.failures {
                    _ if at > 0 && turns < TURNS_FOR_READERS => wait = None,
                    // Nobody can be let past this request to end a cycle of waits. So it is not kept for ever.
                    0 | 1 => wait = Some(Wait::Drain(limit / 3 * 2)),
                    _ => locks.give_up(&[held_back]),
                }
            }
            let limit = deadline.saturating_duration_since(Instant::now());
            if let Some(wait) = wait
                && self.locker().try_lock(table, Mode::Exclusive, wait, limit).await?
            {
                at += 1;
                continue;
            }
            pause.tables[..=at].rotate_right(1);
            if at == 0 || Instant::now() >= deadline {
                return Ok(false);
            }
            pause.let_writers_in(self.shared);
            (at, turns) = (0, turns + 1);
        }
        Ok(true)
    }

    /// Whether a query of this table may have other results after the commit. A transaction that has read it before
    /// could not be replayed then.
    fn is_reshaped(&self, id: DescriptorId) -> bool {
        let shape = |table: &Arc<TableDescriptor>| {
            let column = |column: &ColumnDescriptor| (column.id, column.name.clone(), column.ty);
            let columns: Vec<_> = table.columns.iter().filter(|column| !column.hidden).map(column).collect();
            (table.schema, table.name.clone(), columns)
        };
        self.node.catalog.latest().table_by_id(id).map(shape) != self.tx.catalog.table_by_id(id).map(shape)
    }

    /// Counts the rows of new storages.
    fn count_rows(&self, jobs: &[Arc<OwnedJob>], round: &Round) {
        for (job, counts) in jobs.iter().zip(&round.keys) {
            let tables =
                job.details.tables.iter().filter_map(|id| self.tx.catalog.table_by_id(DescriptorId(*id)));
            for table in tables {
                let storage = keys::storage_span(table.storage_id);
                for (step, rows) in job.details.steps.iter().zip(counts) {
                    if matches!(step.work, Work::Rewrite { .. })
                        && step.targets.iter().all(|it| storage.contains_span(it))
                    {
                        self.shared.counters.changed(table, RowChange::Copy, *rows as usize);
                    }
                }
            }
        }
    }
}
