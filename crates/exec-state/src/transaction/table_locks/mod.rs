//! Table locks for a transaction. The crate `table-locks` grants them. What is here ties them to the transaction's
//! snapshot and read set.
//!
//! | file | |
//! |---|---|
//! | `statement.rs` | the weak locks that a statement needs |
//! | `late.rs` | those that it takes while it runs |
//! | `sequences.rs` | the locks of nextval, setval and a restart |
//! | `barriers.rs` | barriers in the database |
//! | `kept_snapshot.rs` | what differs under snapshot isolation |

mod kept_snapshot;
mod late;
mod sequences;
mod statement;

use std::sync::Arc;

use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;
use table_locks::{Options, StrongLock, conflict};

pub use late::is_locked;
pub use statement::{ReachedTables, WeakLocks};
pub use table_locks::{Fence, Mode, Noted, Wait};

use crate::basics::conflict::serialization_failure;
use crate::basics::error::{is_retryable, lock_timeout};
use crate::basics::planted::{self, Bug};
use crate::node::{Node, waits};
use crate::session::SessionShared;
use crate::transaction::Tx;

/// Takes table locks for a session's transaction.
pub struct Locker<'a> {
    pub node: &'a Arc<Node>,
    pub shared: &'a SessionShared,
    pub tx: &'a mut Tx,
}

/// Why a commit must not be sent.
pub enum LostLock {
    /// The transaction may be retried.
    Conflict(Error),
    /// Another session may have had a lock that the client relies on. No retry can undo that.
    Explicit(Error),
}

/// The table, and then its partitions and children.
pub fn with_descendants(catalog: &Snapshot, table: DescriptorId) -> Vec<DescriptorId> {
    catalog.with_descendants(table).iter().map(|table| table.id).collect()
}

/// Whether other sessions can use a relation, and it can change.
pub(crate) fn is_shared(catalog: &Snapshot, id: DescriptorId) -> bool {
    id.0 >= catalog::FIRST_USER_ID
        && catalog.table_by_id(id).is_none_or(|table| {
            catalog.schema_by_id(table.schema).is_none_or(|schema| schema.temporary.is_none())
        })
}

/// Whether the holder of this mode must not commit under any barrier that keeps writers out.
fn needs_guard(mode: Mode) -> bool {
    conflict(mode, Mode::Share)
}

impl Locker<'_> {
    /// Takes locks in this order, except on temporary tables, system tables and those that the transaction has made.
    /// If it has taken any, the transaction [catches up](Tx::catch_up), and the catalog with it. Returns whether all
    /// are granted.
    ///
    /// # Errors
    /// 55P03, 40P01, or 40001 if the snapshot cannot move. Under [`Fence::Explicit`] it stays then.
    pub async fn lock(&mut self, locks: &[(DescriptorId, Mode)], wait: Wait, fence: Fence) -> Result<bool> {
        if self.tx.is_as_of() || self.tx.is_detached {
            return Ok(false);
        }
        self.tx.before_wait().await?;
        let (session, committed) = (&self.shared.table_locks, self.node.catalog.latest());
        let temporary = self.shared.temporary();
        let is_new = |id| {
            self.tx.has_changed(id)
                && committed.table_by_id(id).is_none()
                && committed.sequence_by_id(id).is_none_or(|it| Some(it.schema) == temporary)
        };
        let wanted = locks.iter().filter(|(id, _)| is_shared(&self.tx.catalog, *id) && !is_new(*id));
        let locks: Vec<(u32, Mode)> = wanted.map(|(id, mode)| (id.0, *mode)).collect();
        let had_all = locks.iter().all(|(table, mode)| session.holds(*table, *mode));
        let (options, barriers) = (self.options(wait, fence), session.barriers().len());
        let is_granted = session.lock(&locks, options).await.map_err(|error| self.explain(error))?;
        if !had_all || session.barriers().len() != barriers {
            match fence {
                Fence::Explicit => self.catch_up_if_valid().await?,
                // This lock only stands for row locks.
                _ if self.tx.txn().keeps_snapshot() && matches!(wait, Wait::Drain(_)) => {}
                _ => self.tx.catch_up().await?,
            }
            self.tx.follow_catalog().await?;
        }
        // A barrier of its own keeps all others away. A lock that is not granted promises nothing.
        if is_granted && !matches!(fence, Fence::Always | Fence::Explicit) {
            return self.guard(&locks, options).await;
        }
        Ok(is_granted)
    }

    /// Waits for these locks, in this order and without barriers. Then the snapshot moves to the present.
    pub async fn lock_strong(&mut self, locks: &[StrongLock]) -> Result<()> {
        let options = self.options(Wait::Block, Fence::Never);
        for lock in locks {
            self.shared.table_locks.take(*lock, options).await.map_err(|error| self.explain(error))?;
        }
        self.tx.catch_up().await?;
        self.tx.follow_catalog().await
    }

    /// Takes the weak locks of a statement, as far as that needs no waiting. If it returns something,
    /// [`Locker::finish_weak`] must follow. `runs`: the statement is about to run. Only then it adds its guards,
    /// because its snapshot may be a later one than at its binding.
    pub fn begin_weak(&mut self, weak: &WeakLocks, runs: bool) -> Option<Noted> {
        if weak.locks.is_empty() || self.tx.is_as_of() || self.tx.is_detached {
            return None;
        }
        let noted = self.shared.table_locks.note(&weak.locks, self.tx.read_ts());
        if noted != Noted::Held {
            return Some(noted);
        }
        if weak.guards.is_empty() || !runs || self.shared.is_read_only() {
            return None;
        }
        let known = &self.node.barriers;
        for (table, spans) in &weak.guards {
            if self.tx.table_locks.guarded.contains(table) {
                continue;
            }
            if self.tx.has_moved()
                || self.tx.may_lag_behind_catalog()
                || !known.is_known_free(self.tx.catalog.shared_version, *table)
            {
                return Some(noted);
            }
            self.add_guard(*table, spans.clone());
        }
        None
    }

    /// Waits for the rest of a statement's weak locks. The snapshot and the catalog may move.
    pub async fn finish_weak(
        &mut self,
        weak: &WeakLocks,
        noted: Noted,
        wait: Wait,
        runs: bool,
    ) -> Result<()> {
        let (options, is_read_only) = (self.options(wait, Fence::Never), self.shared.is_read_only());
        if noted == Noted::Blocked {
            self.tx.before_wait().await?;
            let _span = base::trace::span(base::trace::Kind::LockWait);
            self.shared.table_locks.lock(&weak.locks, options).await.map_err(|error| self.explain(error))?;
        }
        if noted == Noted::Blocked || (noted == Noted::HeldLate && !is_read_only) {
            self.follow_strong_lock(weak).await?;
        }
        if runs && !is_read_only {
            self.guard(&weak.locks, options).await?;
        }
        Ok(())
    }

    /// [`Locker::finish_weak`] for a pure reader. It passes requests that only hold back blocks, without a lock.
    pub async fn finish_reading(&mut self, weak: &WeakLocks, noted: Noted) -> Result<()> {
        if noted == Noted::HeldLate {
            // The client may have been told the columns, and nothing has kept them from changing since.
            return match self.tx.table_locks.are_skipped {
                true => Ok(()),
                false => self.finish_weak(weak, noted, Wait::Block, false).await,
            };
        }
        self.tx.table_locks.are_skipped = true;
        let session = &self.shared.table_locks;
        if session.note_to_read(&weak.locks, self.tx.read_ts()) != Noted::Blocked {
            return Ok(());
        }
        self.tx.before_wait().await?;
        {
            let _span = base::trace::span(base::trace::Kind::LockWait);
            let options = self.options(Wait::Block, Fence::Never);
            session.lock_to_read(&weak.locks, options).await.map_err(|error| self.explain(error))?;
        }
        self.follow_strong_lock(weak).await
    }

    /// K6: checks that the transaction's barriers stand, and lets its commit validate that.
    pub async fn check_barriers(&mut self) -> std::result::Result<(), LostLock> {
        if planted::on(Bug::CommitAfterLift) {
            return Ok(());
        }
        let own = self.shared.table_locks.barriers();
        // A commit without writes validates nothing.
        let standing = self.node.barriers.now().await.map_err(LostLock::Conflict)?;
        let lost: Vec<_> = own.iter().filter(|barrier| !standing.contains(barrier)).collect();
        if !lost.is_empty() {
            base::sometimes!("the holder of a table lock lost its barrier");
            let explicit = lost.iter().filter(|barrier| self.shared.table_locks.lose(barrier)).count();
            let error = serialization_failure().detail(
                "The transaction has lost a lock on a table, because other nodes could not reach its node.",
            );
            return Err(if explicit > 0 { LostLock::Explicit(error) } else { LostLock::Conflict(error) });
        }
        self.read_barriers(&own).await.map_err(LostLock::Conflict)
    }

    async fn read_barriers(&mut self, own: &[table_locks::Barrier]) -> Result<()> {
        if self.tx.changes_nothing() {
            return Ok(());
        }
        // A snapshot from before a barrier could not move when that was set.
        let seen = self.standing().await?;
        if own.iter().any(|barrier| !seen.contains(barrier)) {
            self.move_or_conflict().await?;
            // One that is missing now was lifted since the check.
            let seen = self.standing().await?;
            if own.iter().any(|barrier| !seen.contains(barrier)) {
                return Err(serialization_failure());
            }
        }
        for barrier in own {
            self.tx
                .for_commit()
                .add_read_with(crate::node::barriers::span(barrier), &self.node.catalog.version);
        }
        Ok(())
    }

    /// K5: waits until the snapshot has no barrier against these locks, and lets the commit validate that none was set
    /// since. Returns `false` if a [`Wait::Drain`] has ended first.
    async fn guard(&mut self, locks: &[(u32, Mode)], options: Options) -> Result<bool> {
        let owner = self.shared.table_locks.owner();
        let is_open =
            |(table, mode): &&(u32, Mode)| needs_guard(*mode) && !self.tx.table_locks.guarded.contains(table);
        let open: Vec<(u32, Mode)> = locks.iter().filter(is_open).copied().collect();
        if self.tx.txn().keeps_snapshot() && !open.is_empty() {
            return self.guard_in_present(&open, options).await;
        }
        let mut is_present = false;
        while !open.is_empty() && !planted::on(Bug::WriterIgnoresBarrier) {
            let standing = self.standing().await?;
            let stopped = open.iter().find_map(|&(table, mode)| {
                Some((*standing.iter().find(|barrier| barrier.stops(owner, table, mode))?, mode))
            });
            let Some((barrier, mode)) = stopped else { break };
            // In an older snapshot it has most likely been lifted since.
            if is_present && !self.outwait(barrier, mode, options).await? {
                return Ok(false);
            }
            self.move_or_conflict().await?;
            is_present = true;
        }
        for (table, _) in open {
            self.add_guard(table, crate::node::barriers::guard_spans(table, owner));
        }
        Ok(true)
    }

    /// Waits until a barrier is lifted. Returns `false` if a [`Wait::Drain`] has ended first.
    fn outwait(
        &mut self,
        barrier: table_locks::Barrier,
        mode: Mode,
        options: Options,
    ) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            self.tx.before_wait().await?;
            let ended = self.shared.table_locks.outwait(barrier, mode, options).await;
            ended.map_err(|error| self.explain(error))
        })
    }

    fn add_guard(&mut self, table: u32, spans: [base::Span; 2]) {
        if self.tx.note_guard(table, &spans) && !planted::on(Bug::WriterIgnoresBarrier) {
            spans.into_iter().for_each(|span| self.tx.add_catalog_read(span));
        }
    }

    /// The barriers in the transaction's snapshot.
    async fn standing(&mut self) -> Result<Arc<[table_locks::Barrier]>> {
        self.tx.follow_catalog().await?;
        self.node.barriers.at(self.tx.catalog.shared_version, self.tx.read_ts()).await
    }

    async fn move_or_conflict(&mut self) -> Result<()> {
        let before = self.tx.read_ts();
        self.tx.catch_up_unless_kept().await?;
        if self.tx.read_ts() == before { Err(serialization_failure()) } else { Ok(()) }
    }

    /// After a strong lock of another transaction on one of these tables has ended.
    async fn follow_strong_lock(&mut self, weak: &WeakLocks) -> Result<()> {
        self.tx.end_shared_snapshot();
        if self.tx.reads.is_watched && weak.guards.is_empty() {
            return Ok(());
        }
        self.catch_up_if_valid().await?;
        self.tx.follow_catalog().await
    }

    /// Moves the snapshot to the present, unless something that the transaction has read has changed. It can still
    /// commit then if it only reads.
    async fn catch_up_if_valid(&mut self) -> Result<()> {
        if self.tx.txn().reads_kept_snapshot() && self.shared.is_read_only() {
            return Ok(());
        }
        match self.tx.catch_up().await {
            Err(error) if is_retryable(&error) && !self.tx.txn().reads_kept_snapshot() => Ok(()),
            moved => moved,
        }
    }

    fn options(&self, wait: Wait, fence: Fence) -> Options {
        Options { wait, fence, timeout: self.shared.rare_settings().lock_timeout }
    }

    /// The error for the client.
    pub fn explain(&self, error: table_locks::Error) -> Error {
        match error {
            table_locks::Error::NotAvailable { table } => {
                let table = self.tx.catalog.table_by_id(DescriptorId(table));
                let name = table.map_or("", |table| table.name.as_str());
                Error::new(
                    sqlstate::LOCK_NOT_AVAILABLE,
                    format!("could not obtain lock on relation \"{name}\""),
                )
            }
            table_locks::Error::Timeout => lock_timeout(),
            table_locks::Error::Deadlock { detail } => {
                let error = waits::deadlock_detected(detail);
                self.shared.count_if_deadlock(&error);
                error
            }
            table_locks::Error::Barrier(error) => error,
        }
    }
}
