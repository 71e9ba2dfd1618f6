//! BEGIN, COMMIT, ROLLBACK, savepoints, and what happens to a transaction when a statement fails. The steps of a commit
//! are in `commit.rs`.

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::{Completion, Severity};
use exec_state::session::read_only;
use exec_state::transaction::Tx;
use sql::statement::TransactionModes;
use sql::{Statement, StatementKind};

use crate::session::portal::Prepared;
use crate::session::replay::{Log, ReplayState};
use crate::session::transaction::as_of::BlockTime;
use crate::session::{Block, Session};

const DEFERRABLE: &str = "transaction_deferrable";

fn done(tag: &str) -> Result<Completion> {
    Ok(Completion::Done(tag.to_owned()))
}

impl Session {
    /// Runs a transaction control statement.
    pub(in crate::session) async fn control(
        &mut self,
        prepared: &Prepared,
        kind: StatementKind,
    ) -> Result<Completion> {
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

    pub(in crate::session) fn bind_control(&mut self, prepared: &Prepared) -> Result<Option<Statement>> {
        prepared.parsed.as_ref().map(sql::bind_control).transpose()
    }

    /// Runs BEGIN and the savepoint statements.
    pub(in crate::session) async fn mark(
        &mut self,
        prepared: &Prepared,
        kind: StatementKind,
    ) -> Result<Completion> {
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
    pub(in crate::session) fn set_modes(
        &mut self,
        modes: &TransactionModes,
        read_at: Option<BlockTime>,
    ) -> Result<()> {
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
            if !read_only && (self.shared.is_on_standby() || self.node.is_standby()) {
                return Err(read_only::never_on_standby());
            }
            if !read_only && self.reads_stale() {
                return Err(read_only::refused_on_stale_snapshot());
            }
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
    pub(in crate::session) fn set_mode(&mut self, value: Option<&str>) -> Result<()> {
        self.set_modes(
            &TransactionModes { read_only: Some(read_only::parse(value)?), ..Default::default() },
            None,
        )
    }

    /// COMMIT or ROLLBACK. Returns the command tag.
    async fn end(&mut self, chain: bool, commit: bool) -> Result<&'static str> {
        let block = self.block;
        let read_only = self.shared.is_read_only() && !self.is_read_only_by_cut;
        let (read_at, isolation) = (self.read_at, self.isolation);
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

    /// Rolls back the current transaction, if there is one.
    pub(in crate::session) fn rollback(&mut self) {
        if let Some(tx) = self.tx.take() {
            self.last = Some(tx.txn().id());
            self.node.contention.hot_rows.ended(&tx.reads.seen, tx.txn().has_writes());
        }
        self.leave_block(false);
    }

    pub(in crate::session) fn leave_block(&mut self, committed: bool) {
        self.audit_transaction(None, committed);
        if self.block != Block::None && !self.is_nested() {
            self.shared.counters.end_transaction(committed);
        }
        self.block = Block::None;
        self.first_attempt = None;
        self.shared.set_read_only(false);
        self.is_read_only_by_cut = false;
        (self.read_at, self.isolation) = (None, None);
        self.log = Log::default();
        self.writing.clear();
        self.end_listening(committed);
        self.shared.end_frame(committed);
        self.shared.forget_xact_start();
        self.observer.end_transaction();
        self.end_portals(committed);
    }

    /// Ends an implicit transaction.
    pub(in crate::session) async fn end_implicit(&mut self) -> Result<()> {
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
    pub(in crate::session) fn fail_with(&mut self, error: Error) -> Error {
        let error = self.explained(error);
        self.fail();
        error
    }

    /// Handles the failure of a statement.
    pub(in crate::session) fn fail_block(&mut self) {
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
