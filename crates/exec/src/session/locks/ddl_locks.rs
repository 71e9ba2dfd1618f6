//! Takes the table locks of a DDL statement between its binding and its run.

use std::time::Duration;

use catalog::{DescriptorId, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_ddl::{Commutes, commutes, has_changed_routine};
use exec_state::transaction::table_locks::{Fence, Mode, Wait};
use sql::Statement;
use table_locks::stops_writers;

use super::detach::detaches_concurrently;
use crate::session::portal::Bound;
use crate::session::{Block, Session};

/// How long CREATE INDEX waits for another one on the same small table, before it builds beside that.
const INDEX_TURN_WAIT_MAX: Duration = Duration::from_secs(1);

impl Session {
    /// Locks what a statement names, if it is DDL. Returns whether the catalog has changed meanwhile: then the caller
    /// binds the statement again, and calls this again.
    pub(in crate::session) async fn lock_for(&mut self, bound: &Bound) -> Result<bool> {
        // A statement that is going to be refused must not wait first.
        let Some(statement) = bound.statement.as_ref().filter(|_| bound.denied.is_none()) else {
            return Ok(false);
        };
        if self.tx.is_none() || self.shared.is_read_only() || self.check_outside_block(statement).is_err() {
            return Ok(false);
        }
        let mut locks = exec_ddl::named_locks(statement, &self.statement_session());
        // The statement of a function must not undo the choice of the online statement that calls it.
        let may_choose = exec_builds::is_available(&self.node)
            && self
                .tx
                .as_ref()
                .is_some_and(|tx| !tx.is_as_of() && !tx.is_detached && tx.effects.online.draft.is_none());
        let has_resumed = may_choose && self.resume_locks().await?;
        if may_choose {
            self.judge_commutation(statement, &locks)?;
        }
        let is_online = may_choose && self.choose_way(statement, &locks).await?;
        // Locks that begin suspended hold up nobody either.
        let suspends = is_online && self.parts()?.0.effects.online.may_suspend;
        if may_choose && !suspends && detaches_concurrently(statement) {
            Box::pin(self.lock_detached(&locks)).await?;
        }
        if is_online {
            self.lock_online(statement, &mut locks).await?;
        } else if !locks.is_empty() {
            if may_choose && self.parts()?.0.effects.online.may_suspend_later {
                self.shared.table_locks.announce(&exec_builds::locks_against_writers(&self.node, &locks));
            }
            self.lock_blocking(statement, &mut locks).await?;
        }
        let is_in_block = self.block == Block::Explicit;
        self.parts()?.0.effects.online.is_in_block = is_in_block;
        Ok((has_resumed || !locks.is_empty()) && self.versions().version != bound.versions().version)
    }

    /// Decides whether the locks of a statement may be suspended. If not, the earlier ones are kept too (S10).
    fn judge_commutation(&mut self, statement: &Statement, locks: &[(DescriptorId, Mode)]) -> Result<()> {
        let is_alone = self.is_alone();
        let shared = self.shared.clone();
        let (tx, _) = self.parts()?;
        if shared.table_locks.has_suspendable() && has_changed_routine(tx) {
            shared.table_locks.keep_locks();
        }
        let mut verdict = commutes(statement, tx);
        tx.effects.online.obstacle = None;
        if !tx.effects.online.is_chosen {
            tx.effects.online.first_locked.clear();
        }
        let kept = if locks.is_empty() { Vec::new() } else { shared.table_locks.kept_tables() };
        for (id, _) in locks.iter().filter(|(_, mode)| stops_writers(*mode)) {
            let Some(name) = tx.committed_catalog().table_by_id(*id).map(|table| table.name.clone()) else {
                continue;
            };
            if shared.uses_table(id.0) {
                tx.effects.online.obstacle =
                    Some(format!("The transaction has used the rows of table \"{name}\"."));
            }
            if shared.uses_table(id.0) || kept.contains(&id.0) {
                verdict = Commutes::Never;
            }
        }
        if verdict == Commutes::Never {
            shared.table_locks.keep_locks();
        }
        tx.effects.online.is_alone = is_alone;
        tx.effects.online.may_suspend = verdict != Commutes::Never;
        tx.effects.online.may_suspend_later = verdict == Commutes::Always && !is_alone;
        Ok(())
    }

    /// For a statement that is online. Locks that may be suspended begin so, and it takes them before it returns (S9).
    async fn lock_online(&mut self, statement: &Statement, locks: &mut [(DescriptorId, Mode)]) -> Result<()> {
        if matches!(statement, Statement::Drop(drop) if drop.concurrently) {
            // As in PostgreSQL it waits for the open writers, which would otherwise fail.
            locks.iter_mut().for_each(|(_, mode)| *mode = Mode::Exclusive);
        }
        let mut locker = self.locker()?;
        let strong = exec_builds::split_locks(locker.node, locker.tx, locks);
        if locker.tx.effects.online.may_suspend {
            let held = locker.shared.table_locks.strong_locks();
            let first = strong.iter().filter(|lock| held.iter().all(|(table, _)| *table != lock.table));
            locker.tx.effects.online.first_locked.extend(first.map(|lock| DescriptorId(lock.table)));
            locker.lock(locks, Wait::Block, Fence::Never).await?;
            locker.shared.table_locks.announce(&strong);
            return Ok(());
        }
        if commutes(statement, locker.tx) == Commutes::Never {
            let why = "The statement makes a change that writers must not overtake.";
            locker.tx.effects.online.obstacle = Some(why.to_owned());
        }
        if strong.iter().any(|lock| lock.mode == Mode::Share) {
            // Two holders of SHARE would wait for each other at the weaker lock.
            locker.lock(locks, Wait::Block, Fence::Never).await?;
        }
        let limit = exec_builds::max_pause(locker.shared);
        let taking = locker.lock_strong(&strong);
        let taken = match limit {
            Some(limit) => tokio::time::timeout(limit, taking).await.ok(),
            None => Some(taking.await),
        };
        taken.ok_or_else(|| {
            let message = "could not lock the table within schema_change_max_pause";
            Error::new(sqlstate::LOCK_NOT_AVAILABLE, message)
                .hint("Set schema_change_max_pause higher, or to 0.")
        })??;
        locker.lock(locks, Wait::Block, Fence::Never).await.map(drop)
    }

    /// For a statement that works on rows itself, if at all.
    async fn lock_blocking(
        &mut self,
        statement: &Statement,
        locks: &mut Vec<(DescriptorId, Mode)>,
    ) -> Result<()> {
        if !self.parts()?.0.effects.online.may_suspend_later {
            self.shared.table_locks.keep_locks();
        }
        // Two transactions can index a small table at once, as in PostgreSQL. Both change its descriptor, so the one
        // that commits second is replayed.
        let may_repeat = self.log.wanted
            && self.log.barred.is_none()
            && !self.is_nested()
            && exec_builds::is_available(&self.node)
            && exec_builds::large_rows(&self.shared).is_some();
        let shared_build = match statement {
            Statement::CreateIndex(create)
                if may_repeat && exec_builds::is_shared(&self.node, create.table.id) =>
            {
                locks.retain(|(_, mode)| *mode != Mode::ShareUpdateExclusive);
                Some(create.table.id)
            }
            _ => None,
        };
        if let Some(table) = shared_build {
            self.wait_for_index_turn(table).await?;
        }
        self.locker()?.lock(locks, Wait::Block, Fence::Never).await.map(drop)
    }

    /// Most transactions that index the same table end soon. To wait for them saves a replay.
    async fn wait_for_index_turn(&mut self, table: DescriptorId) -> Result<()> {
        // The holder of the turn may be waiting for a lock that this transaction has.
        let has_lock = self.shared.uses_table(table.0)
            || self.shared.table_locks.has_explicit()
            || self.shared.table_locks.strong_locks().iter().any(|(id, _)| *id == table.0);
        if has_lock {
            return Ok(());
        }
        match self.parts()?.0.queue_at(&[keys::index_turn(table)], INDEX_TURN_WAIT_MAX).await {
            Err(error) if error.code() != sqlstate::LOCK_NOT_AVAILABLE => Err(error),
            _ => Ok(()),
        }
    }
}
