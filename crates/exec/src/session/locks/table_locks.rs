//! Table locks in the life of a session: the weak locks of each statement, and what a commit and a replay do with
//! all locks.

use std::sync::atomic::Ordering;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::planted::{self, Bug};
use exec_state::transaction::Tx;
use exec_state::transaction::table_locks::{Locker, LostLock, Noted, ReachedTables, Wait, WeakLocks};
use sql::Statement;
use sql::statement::CopyWhat;

use crate::session::portal::Bound;
use crate::session::privileges::role_reads;
use crate::session::replay::ReplayState;
use crate::session::run::cancellable;
use crate::session::{Block, Session};

impl Session {
    /// Takes table locks for the current transaction.
    pub(in crate::session) fn locker(&mut self) -> Result<Locker<'_>> {
        let tx = self.tx.as_mut().ok_or_else(|| Error::internal("a table lock without a transaction"))?;
        Ok(Locker { node: &self.node, shared: &self.shared, tx })
    }

    /// Takes the weak locks of a statement that is bound for the present catalog. Returns whether the catalog has
    /// changed during a wait: then the statement must be bound again.
    pub(in crate::session) async fn lock_weakly(&mut self, bound: &Bound) -> Result<bool> {
        match self.begin_weak_locks(bound, false) {
            None => Ok(false),
            Some(noted) => Box::pin(self.finish_weak_locks(bound, noted, false)).await,
        }
    }

    /// Adds the guards of a statement (K5), and takes the weak locks that it lacks, as a cached plan of a routine does
    /// (K15). Returns 40001 if its tables change during a wait: the retry keeps the locks.
    pub(in crate::session) async fn guard_tables(&mut self, bound: &Bound) -> Result<()> {
        match self.begin_weak_locks(bound, true) {
            None => Ok(()),
            Some(noted) => Box::pin(self.finish_as_bound(bound, noted)).await,
        }
    }

    /// The same before a statement runs in the transaction. From here on the commit validates the statement's
    /// descriptors, so its plan stays valid if the snapshot moves.
    pub(in crate::session) async fn lock_weakly_to_run(&mut self, bound: &Bound) -> Result<()> {
        self.guard_tables(bound).await?;
        self.add_reads_of(bound);
        if self.tx.as_ref().is_some_and(|tx| {
            tx.effects.online.is_open() || self.shared.table_locks.has_suspendable() && !tx.is_as_of()
        }) {
            exec_operators::dml::boxed(self.use_rows_of(bound)).await?;
        }
        if let Some(tx) = self.tx.as_mut().filter(|tx| tx.has_newer_catalog())
            && let Some(weak) = bound.weak_locks.get()
        {
            let weak = weak.at_level_of(tx, &self.shared);
            tx.require_present_storage(weak).await?;
        }
        Ok(())
    }

    fn add_reads_of(&mut self, bound: &Bound) {
        if matches!(&bound.statement, Some(Statement::Explain(explain)) if !explain.analyze) {
            return;
        }
        let none = ReachedTables::default();
        let weak = self.weak_locks_of(bound);
        let reached = weak.map_or(&none, WeakLocks::reached);
        // A query that writes has its roles in its plan.
        let roles = match bound.query.is_none() && !reached.is_empty() {
            true => role_reads(&self.catalog_and_rights().1),
            false => Vec::new(),
        };
        if let Some(tx) = &mut self.tx {
            tx.add_table_reads(&roles);
            match (bound.plan(), weak) {
                (Some(query), _) => tx.add_statement_reads(query, reached),
                (None, Some(weak)) if !reached.is_empty() => tx.add_copy_reads(weak),
                (None, _) => {}
            }
        }
    }

    fn weak_locks_of<'b>(&self, bound: &'b Bound) -> Option<&'b WeakLocks> {
        Some(bound.weak_locks.get()?.at_level_of(self.tx.as_ref()?, &self.shared))
    }

    async fn finish_as_bound(&mut self, bound: &Bound, noted: Noted) -> Result<()> {
        let before = self.parts()?.0.catalog.clone();
        if !self.finish_weak_locks(bound, noted, true).await? {
            return Ok(());
        }
        let now = &self.parts()?.0.catalog;
        // Most changes are barriers, or concern other tables.
        match before.changes_to(now).iter().any(|change| uses(bound, change.id)) {
            true => Err(table_changed()),
            false => Ok(()),
        }
    }

    fn begin_weak_locks(&mut self, bound: &Bound, runs: bool) -> Option<Noted> {
        let tx = self.tx.as_mut().filter(|tx| !tx.is_as_of() && self.block != Block::Failed)?;
        if self.caller.is_none() {
            tx.table_locks.is_last_statement = self.autocommit && self.log.barred.is_none();
        }
        let owner = self.shared.table_locks.owner();
        let weak = bound.weak_locks.get_or_init(|| match (&bound.statement, bound.plan()) {
            (_, Some(query)) => WeakLocks::of_query(query, &tx.catalog, owner),
            (Some(Statement::Copy(copy)), _) => match &copy.what {
                CopyWhat::From { table, .. } if self.shared.is_subscription.load(Ordering::Relaxed) => {
                    WeakLocks::of_replica(table, &tx.catalog, owner)
                }
                CopyWhat::From { table, .. } => WeakLocks::of_copy(table, &tx.catalog, owner),
                CopyWhat::To(_) => WeakLocks::default(),
            },
            _ => WeakLocks::default(),
        });
        let weak = weak.at_level_of(tx, &self.shared);
        Locker { node: &self.node, shared: &self.shared, tx }.begin_weak(weak, runs)
    }

    async fn finish_weak_locks(&mut self, bound: &Bound, noted: Noted, runs: bool) -> Result<bool> {
        let Some(weak) = self.weak_locks_of(bound) else { return Ok(false) };
        let (before, cancel, deadline) =
            (self.versions(), self.shared.cancel.clone(), self.statement_deadline());
        let is_pure = self.is_pure_reader(bound);
        let may_replay = self.may_replay_for_write();
        let mut locker = self.locker()?;
        let locking = async {
            if is_pure {
                return locker.finish_reading(weak, noted).await;
            }
            let snapshot = locker.tx.read_ts();
            locker.finish_weak(weak, noted, Wait::Block, runs).await?;
            // If the snapshot could not move, the client would see a table as it was before a migration, and then no
            // replay could save a later write. So the transaction is replayed now, before the client sees that.
            let has_stayed = noted != Noted::Held && locker.tx.read_ts() == snapshot;
            if has_stayed
                && may_replay
                && !locker.tx.reads.is_watched
                && locker.tx.changed_by_others().await?.iter().any(|id| uses(bound, *id))
            {
                return Err(table_changed());
            }
            Ok(())
        };
        if cancel.is_running() {
            locking.await?;
        } else {
            // Parse waits too, and can be stopped like a statement.
            cancel.begin();
            let locked = cancellable(&cancel, deadline, locking).await;
            cancel.end();
            locked?;
        }
        Ok(self.versions().version != before.version)
    }

    /// Whether this is a serializable block that may write later, and that a replay can move to a new snapshot. If it
    /// has only read so far and the results differ there, the replay returns to the old snapshot.
    fn may_replay_for_write(&self) -> bool {
        self.block == Block::Explicit
            && self.log.wanted
            && self.log.barred.is_none()
            && self.log.stay_at.is_none()
            && !self.shared.is_read_only()
            && self.shared.rules().validates_reads
    }

    /// Whether a statement only reads, and a change of its tables cannot fail its transaction afterwards.
    fn is_pure_reader(&self, bound: &Bound) -> bool {
        let stores = matches!(bound.statement, Some(Statement::CreateTableAs(_) | Statement::Refresh(_)));
        if stores || bound.plan().is_none_or(|query| query.writes) {
            return false;
        }
        // Under READ COMMITTED a later statement would see the changed table.
        let rules = self.shared.rules();
        if self.shared.is_read_only() && rules.snapshot != txn::SnapshotRule::PerStatement {
            return true;
        }
        let is_last = if self.is_nested() && !rules.validates_reads {
            self.tx.as_ref().is_some_and(|tx| tx.table_locks.is_last_statement)
        } else if self.is_nested() {
            // The client's statement is one that guards none of its reads.
            !self.log.wanted
        } else if self.shared.cancel.is_running() {
            self.autocommit && self.log.barred.is_none()
        } else {
            // Parse, Describe or Bind: Execute decides.
            self.block == Block::Implicit && self.log.replay_state == ReplayState::Complete
        };
        is_last && self.tx.as_ref().is_some_and(Tx::changes_nothing)
    }

    /// Before a commit of a transaction with barriers (K6).
    pub(in crate::session) async fn check_barriers(&mut self) -> Result<()> {
        match self.locker()?.check_barriers().await {
            Ok(()) => Ok(()),
            Err(LostLock::Conflict(error)) => Err(error),
            Err(LostLock::Explicit(error)) => {
                self.log.bar("a lost table lock");
                Err(error)
            }
        }
    }

    /// Whether this error cannot be settled by a replay. The victim of a deadlock must free its table locks, and
    /// nobody may get one in between if the client has taken it with LOCK TABLE, TRUNCATE or DROP TABLE.
    pub(in crate::session) fn must_keep_table_locks(&self, error: &Error) -> bool {
        error.code() == sqlstate::DEADLOCK_DETECTED && self.shared.table_locks.has_explicit()
    }

    /// Before each run of a replay: keeps the table locks (K7), unless the last run was the victim of a deadlock.
    pub(in crate::session) async fn rewind_table_locks(&mut self, error: &Error) {
        let locks = &self.shared.table_locks;
        if error.code() == sqlstate::DEADLOCK_DETECTED || planted::on(Bug::ReplanDropsTableLock) {
            locks.end_transaction();
            locks.released().await;
        }
        locks.begin_replay();
    }
}

fn table_changed() -> Error {
    serialization_failure().detail("A table has changed while the statement waited for its lock.")
}

/// Whether a statement must be bound again if this object changes.
fn uses(bound: &Bound, id: catalog::DescriptorId) -> bool {
    bound.weak_locks.get().is_some_and(|weak| weak.has(id))
        || bound.plan().is_some_and(|query| query.depends_on.iter().any(|(used, _)| *used == id))
}
