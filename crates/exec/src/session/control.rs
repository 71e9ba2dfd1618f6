//! BEGIN, COMMIT, ROLLBACK, savepoints, and what happens to a transaction when a statement fails.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_operators::Cx;
use exec_operators::dml::foreign_keys;
use exec_state::api::{Completion, Severity};
use exec_state::conflict::serialization_failure;
use exec_state::error::is_retryable;
use exec_state::hot_rows::ReadKeys;
use exec_state::private_load::PrivateLoad;
use exec_state::state::tokens::wait_for_token;
use exec_state::state::{Tx, read_only};
use sql::statement::TransactionModes;
use sql::{Statement, StatementKind};
use tokio::time::Instant;

use super::as_of::BlockTime;
use super::portal::Prepared;
use super::replay::{Log, ReplayState};
use super::run::guard;
use super::{Block, Session};

const DEFERRABLE: &str = "transaction_deferrable";

fn done(tag: &str) -> Result<Completion> {
    Ok(Completion::Done(tag.to_owned()))
}

impl Session {
    /// Runs a transaction control statement.
    pub(super) async fn control(&mut self, prepared: &Prepared, kind: StatementKind) -> Result<Completion> {
        if !matches!(kind, StatementKind::Commit | StatementKind::Rollback) {
            return self.mark(prepared, kind).await;
        }
        match self.bind_control(prepared)? {
            Some(Statement::Commit { chain }) => {
                let tag = self.end(chain, true).await?;
                done(tag)
            }
            Some(Statement::Rollback { chain }) => {
                self.end(chain, false).await?;
                done("ROLLBACK")
            }
            _ => Err(Error::internal("neither COMMIT nor ROLLBACK")),
        }
    }

    pub(super) fn bind_control(&mut self, prepared: &Prepared) -> Result<Option<Statement>> {
        let Some(parsed) = &prepared.parsed else { return Ok(None) };
        let session = self.statement_session();
        let context = session.bind_context(&[]);
        sql::bind(parsed, &session.catalog, &context).map(Some)
    }

    /// Runs BEGIN and the savepoint statements.
    pub(super) async fn mark(&mut self, prepared: &Prepared, kind: StatementKind) -> Result<Completion> {
        let Some(statement) = self.bind_control(prepared)? else { return Ok(Completion::Empty) };
        match statement {
            Statement::Begin(modes) => {
                let read_at = self.block_moment(prepared, &modes)?;
                self.begin(&modes, read_at)?;
                done(kind.command_tag())
            }
            Statement::Savepoint(name) => {
                self.need_block("SAVEPOINT")?;
                self.ensure_tx().await?;
                if let Some(tx) = &mut self.tx {
                    tx.set_savepoint(&name, &self.shared);
                }
                done("SAVEPOINT")
            }
            Statement::ReleaseSavepoint(name) => {
                self.need_block("RELEASE SAVEPOINT")?;
                let at = match &mut self.tx {
                    Some(tx) => tx.release(&name, &self.shared)?,
                    None => return Err(no_savepoint(&name)),
                };
                self.end_savepoint(at, false);
                done("RELEASE")
            }
            Statement::RollbackToSavepoint(name) => {
                self.need_block("ROLLBACK TO SAVEPOINT")?;
                let at = match &mut self.tx {
                    Some(tx) => tx.rollback_to(&name, &self.shared)?,
                    None => return Err(no_savepoint(&name)),
                };
                self.end_savepoint(at, true);
                self.block = Block::Explicit;
                done("ROLLBACK")
            }
            _ => Err(Error::internal("not a transaction control statement")),
        }
    }

    fn need_block(&self, what: &str) -> Result<()> {
        if matches!(self.block, Block::Explicit | Block::Failed) {
            return Ok(());
        }
        Err(Error::new(
            sqlstate::NO_ACTIVE_SQL_TRANSACTION,
            format!("{what} can only be used in transaction blocks"),
        ))
    }

    fn begin(&mut self, modes: &TransactionModes, read_at: Option<BlockTime>) -> Result<()> {
        if self.block == Block::Explicit {
            self.shared.notice(
                Severity::Warning,
                Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, "there is already a transaction in progress"),
            );
        } else {
            self.enter_block();
            self.block = Block::Explicit;
        }
        self.set_modes(modes, read_at)
    }

    /// Sets the modes of the current transaction, and the timestamp that it reads at.
    pub(super) fn set_modes(&mut self, modes: &TransactionModes, read_at: Option<BlockTime>) -> Result<()> {
        if let Some(name) = &modes.snapshot {
            self.import_snapshot(name)?;
        }
        let begun = self.tx.as_ref().is_some_and(|tx| tx.statements > 0);
        if let Some(level) = modes.isolation {
            self.request_isolation(level)?;
        }
        if let Some(deferrable) = modes.deferrable {
            self.set_deferrable(deferrable)?;
        }
        if let Some(read_only) = modes.read_only {
            if !read_only && self.shared.is_read_only() {
                if self.tx.as_ref().is_some_and(|tx| !tx.savepoints.is_empty()) {
                    let message = "cannot set transaction read-write mode inside a read-only transaction";
                    return Err(Error::new(sqlstate::ACTIVE_SQL_TRANSACTION, message));
                }
                if begun || self.nesting.depth > 0 {
                    return Err(read_only::too_late());
                }
            }
            if !read_only && self.read_at.is_some() && self.shared.is_read_only() {
                // Only a transaction that reads the present can write.
                self.leave_present("transaction read-write mode must be set before any query")?;
                self.read_at = None;
            }
            self.shared.set_read_only(read_only);
        }
        if let Some(at) = read_at {
            self.read_block_at(at)?;
            self.shared.set_read_only(true);
        }
        Ok(())
    }

    fn is_deferrable(&self) -> bool {
        self.shared.change_settings(|settings| settings.get(DEFERRABLE)).as_deref() == Some("on")
    }

    /// The mode is only shown: a transaction that only reads does not have to wait for a safe snapshot.
    fn set_deferrable(&self, deferrable: bool) -> Result<()> {
        if deferrable != self.is_deferrable() {
            self.shared.set(DEFERRABLE, Some(if deferrable { "on" } else { "off" }), true)?;
        }
        Ok(())
    }

    /// SET and RESET of `transaction_read_only`.
    pub(super) fn set_mode(&mut self, value: Option<&str>) -> Result<()> {
        self.set_modes(
            &TransactionModes { read_only: Some(read_only::parse(value)?), ..Default::default() },
            None,
        )
    }

    /// COMMIT or ROLLBACK. Returns the command tag.
    async fn end(&mut self, chain: bool, commit: bool) -> Result<&'static str> {
        let block = self.block;
        let (read_only, read_at, isolation) = (self.shared.is_read_only(), self.read_at, self.isolation);
        if matches!(block, Block::None | Block::Implicit) {
            if chain {
                let what = if commit { "COMMIT AND CHAIN" } else { "ROLLBACK AND CHAIN" };
                return Err(Error::new(
                    sqlstate::NO_ACTIVE_SQL_TRANSACTION,
                    format!("{what} can only be used in transaction blocks"),
                ));
            }
            self.shared.notice(
                Severity::Warning,
                Error::new(sqlstate::NO_ACTIVE_SQL_TRANSACTION, "there is no transaction in progress"),
            );
        }
        let committed = commit && block != Block::Failed;
        let (deferrable, level) = (chain && self.is_deferrable(), self.shared.isolation());
        if committed {
            self.commit_log().await?;
        } else {
            self.rollback();
        }
        if chain {
            self.enter_block();
            self.block = Block::Explicit;
            self.isolation = isolation;
            self.shared.set_isolation(level);
            self.set_deferrable(deferrable)?;
            self.shared.set_read_only(read_only);
            // Under default_transaction_use_follower_reads the next transaction gets a new timestamp.
            if read_at.is_none() || self.read_at.is_none() {
                self.read_at = read_at;
            }
            self.begin_log();
        }
        Ok(if committed { "COMMIT" } else { "ROLLBACK" })
    }

    /// Commits the current transaction, in a block or not. After an error the transaction is rolled back.
    pub(super) async fn commit(&mut self) -> Result<()> {
        let result = self.commit_inner().await;
        match &result {
            Ok(()) => self.leave_block(true),
            // The block stays open: the caller decides whether to run the statement again.
            Err(_) if self.block == Block::Implicit => self.tx = None,
            Err(_) => self.leave_block(false),
        }
        result
    }

    /// Commits the transaction block. After a conflict it is retried. After an error it is rolled back.
    pub(super) async fn commit_log(&mut self) -> Result<()> {
        self.refuse_doomed_commit()?;
        let cancel = self.shared.cancel.clone();
        let timeout = self.shared.change_settings(|settings| settings.fast().statement_timeout);
        let deadline = timeout.map(|limit| Instant::now() + limit);
        loop {
            let earlier_notices = self.shared.notices.lock().len();
            let failure = match self.commit_inner().await {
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
                guard(&cancel, deadline, Box::pin(self.replay(failure, None))).await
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

    async fn commit_inner(&mut self) -> Result<()> {
        if self.has_deferred()
            || self.has_cursors_to_hold()
            || self.shared.table_locks.may_have_barriers()
            || self.tx.as_ref().is_some_and(Tx::has_ddl)
            || self.tx.as_mut().is_some_and(PrivateLoad::is_worthwhile)
            || self.shared.on_commit.load(Ordering::Relaxed)
        {
            Box::pin(self.before_commit()).await?;
        }
        if self.must_check_row_locks() {
            exec_operators::dml::erased(self.check_row_locks()).await?;
        }
        if !self.waits_out_commits()
            && let Some(tx) = self.tx.take_if(|tx| tx.changes_nothing())
        {
            self.last = Some(tx.txn.id());
            self.learn_from_commit(&tx.txn.seen, false);
            tx.txn.commit_read_only();
            return Ok(());
        }
        if let Some(id) = self.shared.shown_transaction_id() {
            Box::pin(self.guard_transaction_id(id)).await?;
        }
        Box::pin(self.commit_tx()).await
    }

    /// XS3: returns 40001 if pg_current_snapshot() may have reported that the transaction with this id had ended.
    async fn guard_transaction_id(&mut self, id: u64) -> Result<()> {
        let Some(tx) = self.tx.as_mut().filter(|tx| tx.txn.has_writes()) else { return Ok(()) };
        if self.node.guard_id(id, &mut tx.txn).await? {
            return Ok(());
        }
        // It may have locked the catalog's version, which a change of the roll needs.
        self.drop_tx();
        self.shared.give_up_transaction_id();
        self.node.join_roll().await;
        Err(serialization_failure()
            .detail("The id of the transaction has expired, because other nodes could not reach its node."))
    }

    fn has_deferred(&self) -> bool {
        self.tx.as_ref().is_some_and(|tx| !tx.deferred.lock().is_empty())
    }

    /// Deferred checks, cursors WITH HOLD, ON COMMIT of temporary tables, private loads, and the checks of barriers and DDL.
    async fn before_commit(&mut self) -> Result<()> {
        if let Some(tx) = &mut self.tx {
            tx.txn.forget_pause();
        }
        self.next_snapshot().await?;
        if self.has_deferred() {
            // No part of the commit has been sent yet, so a time limit may still stop it.
            let (cancel, deadline) = (self.shared.cancel.clone(), self.statement_deadline());
            guard(&cancel, deadline, Box::pin(self.check_deferred(true))).await?;
        }
        self.hold_cursors().await?;
        self.release_snapshot().await?;
        // A transaction AS OF SYSTEM TIME has written nothing.
        let present = self.tx.as_ref().is_some_and(|tx| !tx.is_as_of);
        if present && self.shared.on_commit.load(Ordering::Relaxed) {
            self.ddl_context(&Statement::Nothing(""), Arc::from([])).await?.on_commit().await?;
        }
        if present && self.has_online_changes() {
            let (cancel, deadline) = (self.shared.cancel.clone(), self.statement_deadline());
            guard(&cancel, deadline, exec_operators::dml::erased(self.publish_builds())).await?;
        }
        let load = self.fill_private_load().await?;
        if present && !self.shared.table_locks.barriers().is_empty() {
            self.check_barriers().await?;
        }
        if let Some(tx) = self.tx.as_mut().filter(|tx| tx.has_ddl()) {
            tx.note_changes_beside_rewrites(&self.shared)?;
            self.lock_catalog().await?;
        }
        if let (Some(load), Some(tx)) = (load, &mut self.tx) {
            guard(&self.shared.cancel, None, load.publish(&self.node, &self.shared, tx)).await?;
        }
        Ok(())
    }

    /// A load can be cancelled. Like the commit that it stands for, it is not subject to `statement_timeout`.
    async fn fill_private_load(&mut self) -> Result<Option<PrivateLoad>> {
        let Some(tx) = &mut self.tx else { return Ok(None) };
        if !PrivateLoad::is_worthwhile(tx) {
            return Ok(None);
        }
        guard(&self.shared.cancel, None, PrivateLoad::fill(&self.node, &self.shared, tx)).await
    }

    fn learn_from_commit(&self, seen: &ReadKeys, wrote: bool) {
        self.node.contention.hot_rows.ended(seen, wrote);
        self.node.contention.rmw_prediction.learn_from(seen);
    }

    async fn commit_tx(&mut self) -> Result<()> {
        match self.tx.take() {
            Some(mut tx) => {
                let first_attempt = tx.txn.first_attempt();
                self.last = Some(tx.txn.id());
                let (seen, wrote) = (std::mem::take(&mut tx.txn.seen), tx.txn.has_writes());
                if let Some(token) = self.shared.read_after().filter(|token| tx.txn.read_ts() < *token) {
                    // No statement has followed the one that set it (G2).
                    Box::pin(wait_for_token(&self.node, token)).await?;
                    tx.txn.forget_pause();
                }
                if !tx.changes_nothing() {
                    let fence = self.shared.advisory.commit_fence(&self.shared.cancel).await;
                    if let Some(fence) = fence? {
                        tx.txn.add_read_with(fence, &self.node.catalog.version);
                    }
                }
                let past = tx.is_as_of.then(|| tx.txn.read_ts());
                self.log.has_sent_counters |= tx.txn.deferred_updates > 0;
                let write_count = tx.txn.writes;
                let places = tx.places.take();
                self.shared.note_commit_sent();
                let result = tx.commit(&self.node).await;
                self.shared.note_commit_result(&result);
                match result {
                    Ok(txn::Committed { commit_ts, pieces }) => {
                        self.count_committed_ranges(write_count, pieces);
                        self.learn_from_commit(&seen, wrote);
                        if let Some(places) = places {
                            self.wait_for_places(&places).await;
                        }
                        match commit_ts {
                            Some(commit_ts) => self.acknowledge_commit(commit_ts).await,
                            None => {
                                // The clock has passed all that it has read, and a one-row change at the leaseholder.
                                let seen_ts = past.unwrap_or_else(|| self.node.coordinator.clock().last());
                                self.wait_out(seen_ts).await;
                            }
                        }
                        Ok(())
                    }
                    Err(failure) => {
                        self.first_attempt = Some(first_attempt);
                        self.log.seen = seen;
                        self.shared.advisory.note_failed_commit(failure.cause_as());
                        Err(self.node.commit_failure(failure))
                    }
                }
            }
            None => Ok(()),
        }
    }

    /// After a commit that has changed regions. Ranges go on moving if this wait ends early, so that is no error.
    async fn wait_for_places(&mut self, places: &exec_state::regions::PendingPlaces) {
        let deadline = self.statement_deadline();
        if let Err(cause) = guard(&self.shared.cancel, deadline, places.settle(&self.node)).await {
            let warning =
                Error::new(sqlstate::WARNING, "the change is committed, but some ranges are still moving")
                    .detail(cause.fields().message.clone())
                    .hint(
                        "SHOW RANGES lists their replicas. Setting the same PLACEMENT again waits for them.",
                    );
            self.shared.notice(Severity::Warning, warning);
        }
    }

    /// Checks constraints that were deferred.
    pub(super) async fn check_deferred(&mut self, at_commit: bool) -> Result<()> {
        if self.has_online_changes() && self.has_deferred() {
            exec_operators::dml::erased(self.resume_locks()).await?;
        }
        let mut state = self.statement_state(Arc::from([]))?;
        let Some(tx) = &mut self.tx else { return Ok(()) };
        let mut cx = Cx::new(tx, &mut state, &self.node);
        foreign_keys::check_deferred(at_commit, &mut cx).await
    }

    /// Rolls back the current transaction, if there is one.
    pub(super) fn rollback(&mut self) {
        if let Some(tx) = self.tx.take() {
            self.last = Some(tx.txn.id());
            self.node.contention.hot_rows.ended(&tx.txn.seen, tx.txn.has_writes());
        }
        self.leave_block(false);
    }

    fn leave_block(&mut self, committed: bool) {
        self.audit_transaction(None, committed);
        if self.block != Block::None && !self.is_nested {
            self.shared.counters.end_transaction(committed);
        }
        self.block = Block::None;
        self.first_attempt = None;
        self.shared.set_read_only(false);
        (self.read_at, self.isolation) = (None, None);
        self.log = Log::default();
        self.writing.clear();
        self.end_listening(committed);
        self.shared.end_frame(committed);
        self.observer.end_transaction();
        self.end_portals(committed);
    }

    /// Ends an implicit transaction.
    pub(super) async fn end_implicit(&mut self) -> Result<()> {
        if self.block != Block::Implicit {
            return Ok(());
        }
        Box::pin(self.observed_commit()).await
    }

    /// Handles an error outside of a statement: a message that could not be parsed, a COPY that the client ended with
    /// CopyFail.
    pub fn fail(&mut self) {
        let open = self.block == Block::Explicit;
        self.fail_block();
        if open {
            self.note_failure();
        }
    }

    /// The same for an error that is returned to the client.
    pub(super) fn fail_with(&mut self, error: Error) -> Error {
        let error = self.explained(error);
        self.fail();
        error
    }

    /// Handles the failure of a statement.
    pub(super) fn fail_block(&mut self) {
        self.copy = None;
        self.queue.clear();
        match self.block {
            Block::None | Block::Implicit => self.rollback(),
            Block::Explicit | Block::Failed => {
                self.block = Block::Failed;
                // Without a savepoint to return to, the transaction is not needed any more: its locks are released at
                // once. (During a replay, its savepoints may not have been set yet.)
                if self.log.replay_state == ReplayState::Complete
                    && self.tx.as_ref().is_some_and(|tx: &Tx| tx.savepoints.is_empty())
                {
                    self.drop_tx();
                    self.fail_portals();
                }
                self.tx.iter_mut().for_each(Tx::unlock_since_savepoint);
                let savepoint = self.tx.as_ref().and_then(|tx| tx.savepoints.last());
                self.shared.advisory.rollback_to(savepoint.map_or(0, |frame| frame.advisory));
                self.shared.table_locks.rollback_to(self.tx.as_ref().map_or(0, |tx| tx.savepoints.len()));
            }
        }
    }
}

fn no_savepoint(name: &str) -> Error {
    Error::new(sqlstate::INVALID_SAVEPOINT, format!("savepoint \"{name}\" does not exist"))
}
