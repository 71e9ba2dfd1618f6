//! Waits for the transactions that are in the way of suspended locks, and takes these locks again (S11).
//!
//! All these waits are in the graph of waits. The migration makes itself the victim of each cycle, and backs off: it
//! suspends its locks again, and nobody fails. A cycle that remains then passes through a lock that it cannot suspend.
//! So it *insists*: it queues as PostgreSQL does, and the other member of each cycle is retried behind it.

use std::cmp::Reverse;
use std::time::Duration;

use base::backoff::Backoff;
use catalog::DescriptorId;
use datum::Result;
use exec_state::transaction::table_locks::{Fence, Mode, Wait};
use table_locks::{Options, StrongLock};
use tokio::time::{Instant, sleep, timeout};

use super::partner::Partner;
use super::pause::Pause;

const FIRST_LOOK_AFTER: Duration = Duration::from_millis(5);
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Before a copy, the open writers get this long to end.
const SHORT_WRITE: Duration = Duration::from_millis(100);
/// The client is told whom the change waits for after this time.
const TELL_AFTER: Duration = Duration::from_secs(2);
/// Writers that use the tables in both orders can spoil each pause. After so many the migration insists.
const FAILURES_WITH_CYCLES_MAX: u32 = 3;

impl Partner<'_> {
    /// Whether a transaction that is writing one of these tables now stays open for more than a moment.
    pub(super) async fn has_lasting_writer(&mut self, tables: &[DescriptorId]) -> bool {
        let locks = &self.shared.table_locks;
        let _patience = locks.set_patience(Duration::ZERO);
        let writers = |table: DescriptorId| async move {
            let wait = locks.watch(StrongLock { table: table.0, mode: Mode::Share, spares_readers: false });
            wait.holders().await
        };
        let mut open = Vec::new();
        for &table in tables {
            open.push((table, writers(table).await));
        }
        open.retain(|(_, earlier)| !earlier.is_empty());
        if !open.is_empty() {
            sleep(SHORT_WRITE).await;
        }
        for (table, earlier) in open {
            if writers(table).await.iter().any(|writer| earlier.contains(writer)) {
                return true;
            }
        }
        false
    }

    /// Waits for the transactions that are in the way now, without holding up later ones. A pause would be in vain
    /// while one of them stays open.
    pub(super) async fn outwait_holders(&mut self, pause: &mut Pause) -> Result<()> {
        let began = Instant::now();
        let mut strongest = self.suspended_in_order(pause);
        strongest.dedup_by_key(|lock| lock.table);
        for lock in strongest {
            while !pause.insists && !self.outwait_holders_of(lock, pause, began).await? {
                self.back_off(lock, pause).await;
            }
        }
        Ok(())
    }

    /// Returns `false` if the wait is part of a cycle, or too long for the locks that the transaction could suspend.
    async fn outwait_holders_of(
        &mut self,
        lock: StrongLock,
        pause: &mut Pause,
        began: Instant,
    ) -> Result<bool> {
        let shared = self.shared;
        let _patience = shared.table_locks.set_patience(Duration::ZERO);
        let mut wait = shared.table_locks.watch(lock);
        let mut holders = wait.holders().await;
        let mut interval = FIRST_LOOK_AFTER;
        let mut is_told = false;
        while let Some(&(pid, _)) = holders.first() {
            if began.elapsed() > pause.length.min(TELL_AFTER) / 4 {
                if self.can_back_off() {
                    return Ok(false);
                }
                let activity = format!("waiting for the transaction of process {pid}");
                let mut pids: Vec<i32> = holders.iter().map(|(pid, _)| *pid).collect();
                pids.dedup();
                let jobs = self.unsettled();
                self.say(&jobs, &activity, pids).await;
                if began.elapsed() > TELL_AFTER && !std::mem::replace(&mut is_told, true) {
                    let message = format!("the change of table \"{}\" is {activity}", pause.name);
                    self.tell(message, "Other sessions go on meanwhile.");
                }
                // Busy writers are not slowed down during this round. So it only pays in a long wait.
                if is_told {
                    self.round(&jobs).await?;
                }
            }
            if timeout(interval, wait.verdict()).await.is_ok() {
                return Ok(false);
            }
            let left = wait.holders().await;
            holders.retain(|holder| left.contains(holder));
            if !holders.is_empty() {
                pause.spend(interval)?;
            }
            interval = Backoff { first: FIRST_LOOK_AFTER, max: LOOK_EVERY }.after(interval);
        }
        Ok(true)
    }

    /// Takes all suspended locks. Returns `false` if their holders have not finished by the deadline.
    pub(super) async fn drain(&mut self, pause: &mut Pause, deadline: Instant) -> Result<bool> {
        let shared = self.shared;
        'again: loop {
            if pause.insists {
                self.require_precedence(pause)?;
            }
            for lock in self.suspended_in_order(pause) {
                let is_bounded = !pause.insists || pause.limit.is_some();
                let left = is_bounded.then(|| deadline.saturating_duration_since(Instant::now()));
                let limit = left.into_iter().chain(pause.lock_timeout).min();
                let options = Options { wait: Wait::Block, fence: Fence::Never, timeout: limit };
                let patience = if pause.insists { Duration::MAX } else { Duration::ZERO };
                let _patience = shared.table_locks.set_patience(patience);
                match shared.table_locks.take(lock, options).await {
                    Ok(_) => {}
                    Err(table_locks::Error::Timeout) => {
                        pause.first_tables.insert(0, lock.table);
                        return Ok(false);
                    }
                    Err(table_locks::Error::Deadlock { .. }) if !pause.insists => {
                        self.back_off(lock, pause).await;
                        if Instant::now() >= deadline {
                            return Ok(false);
                        }
                        continue 'again;
                    }
                    Err(error) => return Err(self.locker().explain(error)),
                }
            }
            return Ok(true);
        }
    }

    /// Lets the writers in, and asks for this lock first from now on. Insists if that cannot help.
    async fn back_off(&mut self, lock: StrongLock, pause: &mut Pause) {
        base::sometimes!("a schema change backed off");
        if !self.can_back_off() {
            self.step_aside(pause);
        }
        if !self.can_back_off() || pause.failures >= FAILURES_WITH_CYCLES_MAX {
            pause.insists = true;
            let message = format!("writers of table \"{}\" wait until its change has its locks", pause.name);
            self.tell(message, "Another transaction takes the locks of this one in the opposite order.");
        }
        pause.first_tables.insert(0, lock.table);
        self.shared.table_locks.suspend();
        self.shared.table_locks.released().await;
    }

    /// Releases the locks that only keep other DDL away from the build. An open writer may be waiting for one of them,
    /// as with LOCK TABLE or TRUNCATE, and in PostgreSQL it would go first. If it changes the table, the migration is
    /// replayed.
    fn step_aside(&mut self, pause: &mut Pause) {
        for table in std::mem::take(&mut self.first_locked) {
            let lock = StrongLock { table: table.0, mode: Mode::ShareUpdateExclusive, spares_readers: false };
            self.shared.table_locks.give_up(&[lock]);
            pause.has_stepped_aside = true;
        }
    }

    /// Whether the transaction holds a lock that it may suspend.
    fn can_back_off(&self) -> bool {
        self.shared.table_locks.suspended().len() < self.shared.table_locks.suspendable().len()
    }

    /// The tables have the order of their first locks, unless one has proved busy. The strongest lock of a table goes
    /// first, because a transaction that has read the table may write it next.
    fn suspended_in_order(&self, pause: &Pause) -> Vec<StrongLock> {
        let mut locks = self.shared.table_locks.suspended();
        let tables: Vec<u32> =
            pause.first_tables.iter().copied().chain(locks.iter().map(|lock| lock.table)).collect();
        locks.sort_by_cached_key(|lock| {
            (tables.iter().position(|table| *table == lock.table), !lock.spares_readers, Reverse(lock.mode))
        });
        locks
    }
}
