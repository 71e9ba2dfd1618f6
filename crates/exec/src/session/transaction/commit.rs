//! The steps of COMMIT in a session. The protocol between the ranges is in `txn::commit`.
//!
//! ```text
//!   1. finish pending work    deferred checks, cursors, DDL, loads     may fail, and can be cancelled
//!   2. add conditions         the id, a token, advisory locks          may fail
//!   3. Tx::commit             cannot be cancelled                      may end with an unknown outcome
//!   4. after the commit       counters, predictions, commit wait       cannot fail
//! ```

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Span, Timestamp};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::dml::{boxed, foreign_keys};
use exec_state::basics::api::Severity;
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::error::{from_txn, is_retryable};
use exec_state::node::hot_rows::ReadKeys;
use exec_state::node::tokens::wait_for_token;
use exec_state::transaction::Tx;
use exec_state::transaction::placing::PendingPlaces;
use exec_state::transaction::private_load::PrivateLoad;
use sql::Statement;

use crate::session::run::cancellable;
use crate::session::{Block, Session};

/// What features leave for step 1, in the order in which it is done.
#[derive(Clone, Copy)]
enum Pending {
    /// Constraints and triggers that were deferred.
    DeferredChecks,
    /// The rest of the rows of cursors WITH HOLD.
    CursorsToHold,
    /// The limits of its role and its database. No wait for them may follow the locks of the later steps (RL4).
    Limits,
    /// ON COMMIT of temporary tables.
    TemporaryTables,
    /// The builds of online schema changes.
    Builds,
    /// Rows that are better written as a private load.
    PrivateLoad,
    /// The check that its table locks still stand (K6).
    Barriers,
    /// The lock of the catalog, for its schema changes.
    Ddl,
}

impl Pending {
    /// The work that reads the transaction's snapshot.
    const AT_SNAPSHOT: [Pending; 2] = [Pending::DeferredChecks, Pending::CursorsToHold];
    /// The work that follows it, and reads the present.
    const IN_PRESENT: [Pending; 6] = [
        Pending::Limits,
        Pending::TemporaryTables,
        Pending::Builds,
        Pending::PrivateLoad,
        Pending::Barriers,
        Pending::Ddl,
    ];
}

impl Session {
    /// Commits the current transaction, in a block or not. After an error the transaction is rolled back.
    pub(in crate::session) async fn commit(&mut self) -> Result<()> {
        let result = self.commit_once().await;
        match &result {
            Ok(()) => self.leave_block(true),
            // The block stays open: the caller decides whether to run the statement again.
            Err(_) if self.block == Block::Implicit => self.tx = None,
            Err(_) => self.leave_block(false),
        }
        result
    }

    /// Commits the transaction block. After a conflict it is retried. After an error it is rolled back.
    pub(in crate::session) async fn commit_log(&mut self) -> Result<()> {
        self.refuse_doomed_commit()?;
        let cancel = self.shared.cancel.clone();
        let deadline = self.statement_deadline();
        loop {
            let earlier_notices = self.shared.notice_count();
            let failure = match self.commit_once().await {
                Ok(()) => {
                    self.leave_block(true);
                    return Ok(());
                }
                Err(failure) => failure,
            };
            let again = if is_retryable(&failure) {
                // Deferred triggers fire again. Their notices must not count as results of a replayed statement.
                self.shared.notices.lock().truncate(earlier_notices);
                // A cancel request is reported only now, because this commit is known to have failed.
                cancellable(&cancel, deadline, Box::pin(self.replay(failure, None))).await
            } else {
                Err(failure)
            };
            if let Err(error) = again {
                self.restore_portals();
                self.audit_transaction(Some(&error), true);
                // After a failed deferred check the transaction is still there, and no caller at Sync or COPY ends it.
                self.rollback();
                return Err(self.node.explain_other_commit(error));
            }
        }
    }

    /// One attempt. A transaction that has changed nothing needs no message.
    async fn commit_once(&mut self) -> Result<()> {
        if Pending::AT_SNAPSHOT.into_iter().chain(Pending::IN_PRESENT).any(|work| self.has(work)) {
            Box::pin(self.finish_pending_work()).await?;
        }
        if self.must_check_row_locks() {
            boxed(self.check_row_locks()).await?;
        }
        if !self.waits_out_commits()
            && let Some(tx) = self.tx.take_if(|tx| tx.changes_nothing())
        {
            self.last = Some(tx.txn().id());
            self.learn_from_commit(&tx.reads.seen, false);
            tx.commit_read_only();
            return Ok(());
        }
        Box::pin(self.send_commit()).await
    }

    /// Steps 2 to 4.
    async fn send_commit(&mut self) -> Result<()> {
        if let Some(id) = self.shared.shown_transaction_id() {
            Box::pin(self.guard_transaction_id(id)).await?;
        }
        let Some(mut tx) = self.tx.take() else { return Ok(()) };
        self.last = Some(tx.txn().id());
        self.add_conditions(&mut tx).await?;

        let (first_attempt, seen) = (tx.txn().first_attempt(), std::mem::take(&mut tx.reads.seen));
        let (wrote, write_count, places) = (tx.txn().has_writes(), tx.writes.count, tx.effects.places.take());
        let past = tx.is_as_of().then(|| tx.read_ts());
        self.log.has_sent_counters |= tx.writes.deferred_updates > 0;
        self.shared.note_commit_sent();
        let result = tx.commit(&self.node).await;
        self.shared.note_commit_result(&result);
        let committed = match result {
            Ok(committed) => committed,
            Err(error) => {
                (self.first_attempt, self.log.seen) = (Some(first_attempt), seen);
                return Err(self.commit_failed(error));
            }
        };

        self.shared.routines.has_changed_cron.store(false, Ordering::Relaxed);
        self.count_committed_ranges(write_count, committed.pieces);
        self.learn_from_commit(&seen, wrote);
        if let Some(places) = places {
            self.wait_for_places(&places).await;
        }
        self.acknowledge(committed.commit_ts, past).await;
        Ok(())
    }

    /// Whether the transaction has left this work. Earlier work can leave more of a later kind.
    fn has(&mut self, work: Pending) -> bool {
        let Some(tx) = &mut self.tx else {
            return matches!(work, Pending::CursorsToHold) && self.has_cursors_to_hold();
        };
        match work {
            Pending::DeferredChecks => tx.effects.has_deferred(),
            Pending::CursorsToHold => self.has_cursors_to_hold(),
            // A transaction AS OF SYSTEM TIME has written and locked nothing.
            _ if tx.is_as_of() => false,
            Pending::Limits => self.shared.limits().is_some() && !tx.changes_nothing(),
            Pending::TemporaryTables => self.shared.on_commit.load(Ordering::Relaxed),
            Pending::Builds => self.has_online_changes(),
            Pending::PrivateLoad => PrivateLoad::is_worthwhile(tx),
            Pending::Barriers => !self.shared.table_locks.barriers().is_empty(),
            Pending::Ddl => tx.has_ddl(),
        }
    }

    /// Step 1. No part of the commit has been sent yet, so a time limit may still stop it.
    async fn finish_pending_work(&mut self) -> Result<()> {
        if let Some(tx) = &mut self.tx {
            tx.for_commit().forget_pause();
        }
        self.next_snapshot().await?;
        self.finish_work(&Pending::AT_SNAPSHOT).await?;
        self.release_snapshot().await?;
        self.finish_work(&Pending::IN_PRESENT).await
    }

    async fn finish_work(&mut self, kinds: &[Pending]) -> Result<()> {
        let cancel = self.shared.cancel.clone();
        let mut load = None;
        for &work in kinds {
            if !self.has(work) {
                continue;
            }
            let deadline = self.statement_deadline();
            match work {
                Pending::DeferredChecks => {
                    cancellable(&cancel, deadline, Box::pin(self.check_deferred(true))).await?;
                }
                Pending::CursorsToHold => self.hold_cursors().await?,
                Pending::Limits => Box::pin(self.wait_before_commit(deadline)).await?,
                Pending::TemporaryTables => {
                    self.ddl_context(&Statement::Nothing(""), Arc::from([])).await?.on_commit().await?;
                }
                Pending::Builds => cancellable(&cancel, deadline, boxed(self.publish_builds())).await?,
                Pending::PrivateLoad => {
                    // Like the commit that it stands for, a load is not subject to `statement_timeout`.
                    let Some(tx) = &mut self.tx else { continue };
                    load =
                        cancellable(&cancel, None, PrivateLoad::fill(&self.node, &self.shared, tx)).await?;
                }
                Pending::Barriers => self.check_barriers().await?,
                Pending::Ddl => {
                    let Some(tx) = &mut self.tx else { continue };
                    tx.note_changes_beside_rewrites(&self.shared)?;
                    self.lock_catalog().await?;
                }
            }
        }
        if let (Some(load), Some(tx)) = (load, &mut self.tx) {
            cancellable(&cancel, None, load.publish(&self.node, &self.shared, tx)).await?;
        }
        Ok(())
    }

    /// Checks constraints that were deferred.
    pub(in crate::session) async fn check_deferred(&mut self, at_commit: bool) -> Result<()> {
        if self.has_online_changes() && self.has(Pending::DeferredChecks) {
            boxed(self.resume_locks()).await?;
        }
        if self.tx.is_none() {
            return Ok(());
        }
        let mut state = self.statement_state(Arc::from([]))?;
        foreign_keys::check_deferred(at_commit, &mut self.cx(&mut state)?).await
    }

    /// XS3: returns 40001 if pg_current_snapshot() may have reported that the transaction with this id had ended.
    async fn guard_transaction_id(&mut self, id: u64) -> Result<()> {
        let Some(tx) = self.tx.as_mut().filter(|tx| tx.txn().has_writes()) else { return Ok(()) };
        if self.node.guard_id(id, tx.for_commit()).await? {
            return Ok(());
        }
        // It may have locked the catalog's version, which a change of the roll needs.
        self.drop_tx();
        self.shared.give_up_transaction_id();
        self.node.join_roll().await;
        Err(serialization_failure()
            .detail("The id of the transaction has expired, because other nodes could not reach its node."))
    }

    /// Waits for the client's token, and lets the commit validate the session's advisory locks and the claim of its job.
    async fn add_conditions(&mut self, tx: &mut Tx) -> Result<()> {
        // SB3: a read-only transaction may write temporary tables, statistics and messages.
        if tx.catalog.is_standby() && tx.txn().has_writes() {
            return Err(exec_state::session::read_only::refused_on_standby());
        }
        if let Some(token) = self.shared.read_after().filter(|token| tx.read_ts() < *token) {
            // No statement has followed the one that set it (G2).
            Box::pin(wait_for_token(&self.node, token)).await?;
            tx.for_commit().forget_pause();
        }
        if !tx.changes_nothing()
            && let Some(fence) = self.commit_fence().await?
        {
            tx.for_commit().add_read_with(fence, &self.node.catalog.version);
        }
        if let Some(claim) = self.claim.as_ref().filter(|_| !tx.changes_nothing()) {
            claim.hold_in(tx.for_commit()).await.map_err(|error| from_txn(&error))?;
        }
        if self.shared.routines.has_changed_cron.load(Ordering::Relaxed) && tx.txn().has_writes() {
            tx.effects.changed_cron = Some(self.shared.database);
        }
        Ok(())
    }

    /// What each commit that writes must validate for the session, also that of one row at its leaseholder (AL2).
    pub(in crate::session) async fn commit_fence(&mut self) -> Result<Option<Span>> {
        self.shared.advisory.commit_fence(&self.shared.cancel).await
    }

    /// The error for the client after such a commit has failed, or has an unknown outcome (AL4).
    pub(in crate::session) fn commit_failed(&self, error: Error) -> Error {
        self.shared.advisory.note_failed_commit(error.cause_as());
        self.node.commit_failure(error)
    }

    /// A leaseholder has run a one-row change for the transaction, which itself has only provided the snapshot.
    /// [`Session::commit`] follows, and does the rest of step 4.
    pub(in crate::session) fn note_commit_at_leaseholder(&mut self, commit_ts: Option<Timestamp>) {
        if let (Some(tx), Some(commit_ts)) = (&mut self.tx, commit_ts) {
            tx.for_commit().set_counted();
            self.note_commit(commit_ts);
        }
    }

    fn learn_from_commit(&self, seen: &ReadKeys, wrote: bool) {
        self.node.contention.hot_rows.ended(seen, wrote);
        self.node.contention.rmw_prediction.learn_from(seen);
    }

    /// After a commit that has changed regions. Ranges go on moving if this wait ends early, so that is no error.
    async fn wait_for_places(&mut self, places: &PendingPlaces) {
        let deadline = self.statement_deadline();
        if let Err(cause) = cancellable(&self.shared.cancel, deadline, places.settle(&self.node)).await {
            let warning =
                Error::new(sqlstate::WARNING, "the change is committed, but some ranges are still moving")
                    .detail(cause.fields().message.clone())
                    .hint(
                        "SHOW RANGES lists their replicas. Setting the same PLACEMENT again waits for them.",
                    );
            self.shared.notice(Severity::Warning, warning);
        }
    }

    /// The last step before the client is told. `past` is the timestamp of a transaction AS OF SYSTEM TIME.
    async fn acknowledge(&mut self, commit_ts: Option<Timestamp>, past: Option<Timestamp>) {
        match commit_ts {
            Some(commit_ts) => self.acknowledge_commit(commit_ts).await,
            None => {
                // The clock has passed all that it has read, and a one-row change at the leaseholder.
                let seen_ts = past.unwrap_or_else(|| self.node.coordinator.clock().last());
                self.wait_out(seen_ts).await;
            }
        }
    }
}
