//! Chooses the isolation level of a session's transaction.

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::conflict::RETRY_HINT;
use exec_state::basics::error::from_txn;
use exec_state::session::isolation::{expected_rules, too_late};
use sql::StatementKind;
use sql::statement::IsolationLevel;

use crate::session::portal::{Hold, Portal, Progress};
use crate::session::{Block, Session};

impl Session {
    /// SET TRANSACTION ISOLATION LEVEL, and the same in BEGIN.
    pub(in crate::session) fn request_isolation(&mut self, level: IsolationLevel) -> Result<()> {
        if self.has_run_a_query() {
            let is_honoured = self.shared.default_isolation().is_some();
            return if is_honoured && level == self.shared.isolation() { Ok(()) } else { Err(too_late()) };
        }
        self.isolation = Some(level);
        self.choose_isolation();
        Ok(())
    }

    /// Sets the level from the request and the settings, unless it is too late for that.
    pub(in crate::session) fn choose_isolation(&mut self) {
        if self.has_run_a_query() {
            return;
        }
        let honoured = self.shared.default_isolation().map(|default| self.isolation.unwrap_or(default));
        self.shared.set_isolation(honoured.unwrap_or(IsolationLevel::Serializable));
        self.pass_isolation();
    }

    /// Gives the level to the transaction, if it has begun.
    pub(in crate::session) fn pass_isolation(&mut self) {
        if let Some(tx) = &mut self.tx {
            tx.set_isolation(self.shared.isolation_in_effect());
        }
    }

    /// The rules of the level that the client has asked for, in the transaction or by a setting, whether or not they
    /// are in effect.
    pub(in crate::session) fn asked_rules(&self) -> Option<txn::Rules> {
        let asked = self.isolation.or_else(|| self.shared.change_settings(|it| it.asked_isolation()));
        asked.map(expected_rules)
    }

    fn has_run_a_query(&self) -> bool {
        self.tx
            .as_ref()
            .is_some_and(|tx| tx.statements > 0 || tx.txn().keeps_snapshot() || self.nesting.depth > 0)
    }

    /// Under READ COMMITTED, between two statements: takes a new snapshot, and the catalog of that time. Under
    /// snapshot isolation it takes only the catalog.
    pub(in crate::session) async fn next_snapshot(&mut self) -> Result<()> {
        let Some(tx) = self.tx.as_mut().filter(|tx| !tx.txn().rules().moves_snapshot()) else {
            return Ok(());
        };
        tx.begin_statement()?;
        match tx.may_lag_behind_catalog() && !self.shared.is_read_only() {
            true => tx.take_present_catalog().await,
            false => Box::pin(tx.follow_catalog()).await,
        }
    }

    /// Under snapshot isolation: takes the transaction's snapshot, if this is the first statement that needs it. A
    /// later one takes the catalog of the present, unless the transaction is read-only.
    ///
    /// As in PostgreSQL, LOCK TABLE does not, so that a client can lock first. DDL that is a whole transaction works
    /// in the present anyway.
    pub(in crate::session) async fn keep_snapshot(&mut self, kind: StatementKind) -> Result<()> {
        let is_exempt = kind == StatementKind::Utility(sql::Utility::LockTable)
            || self.autocommit && matches!(kind, StatementKind::Ddl(_));
        let Some(tx) = &mut self.tx else { return Ok(()) };
        match tx.txn().rules().snapshot {
            txn::SnapshotRule::PerStatement if !is_exempt && self.shared.rules().keeps_snapshot() => {
                tx.reads.has_new_snapshot = true;
                tx.keep_snapshot(self.node.is_sole_gateway()).await
            }
            txn::SnapshotRule::Kept => {
                tx.reads.has_new_snapshot = false;
                let follows = tx.may_lag_behind_catalog() && !self.shared.is_read_only();
                if follows { tx.take_present_catalog().await } else { Ok(()) }
            }
            _ => Ok(()),
        }
    }

    /// The last steps before a commit show the client nothing, and need the present.
    pub(in crate::session) async fn release_snapshot(&mut self) -> Result<()> {
        let Some(tx) = &mut self.tx else { return Ok(()) };
        let was_kept = tx.txn().keeps_snapshot();
        tx.for_commit().release_snapshot();
        if was_kept { self.next_snapshot().await } else { Ok(()) }
    }

    /// Whether the conflict of a statement goes to the client without a replay, as in PostgreSQL (SI2).
    pub(in crate::session) fn has_lost_row(&self) -> bool {
        self.block == Block::Explicit && self.tx.as_ref().is_some_and(|tx| tx.txn().has_lost_row())
    }

    /// Whether a replay would give a cursor the rows of a later snapshot (SI4). Its digests cover only fetched rows.
    pub(in crate::session) fn has_cursor_at_kept_snapshot(&self) -> bool {
        let has_rows_left = |portal: &Portal| match &portal.progress {
            Progress::New => true,
            Progress::Open(rows) => !rows.is_at_end(),
            Progress::Done | Progress::Failed => false,
        };
        // A commit has consumed the transaction.
        let lasts = |portal: &Portal| self.tx.is_some() || portal.hold == Hold::AtCommit;
        self.block == Block::Explicit
            && self.shared.rules().keeps_snapshot()
            && self.portals.values().any(|it| it.sees.is_some() && has_rows_left(it) && lasts(it))
    }

    /// A conflict reaches the client. `asked` is the level of its BEGIN, which a failed COMMIT has already forgotten.
    pub(in crate::session) fn note_shown_conflict(&self, error: &Error, asked: Option<IsolationLevel>) {
        self.node.counters.conflicts_shown.inc();
        if error.code() == sqlstate::SERIALIZATION_FAILURE {
            self.node
                .note_shown_conflict(&self.shared, asked.map(expected_rules).or_else(|| self.asked_rules()));
        }
    }

    /// The error of a conflict as PostgreSQL has it at the transaction's level.
    pub(in crate::session) fn error_at_level(
        &self,
        mut error: Error,
        conflict: Option<&txn::Error>,
    ) -> Error {
        if expected_rules(self.shared.isolation()).validates_reads || error.fields().is_raised {
            return error;
        }
        if let Some(deadlock @ txn::Error::Deadlock { .. }) = conflict {
            return from_txn(deadlock);
        }
        if error.code() == sqlstate::SERIALIZATION_FAILURE {
            let fields = error.fields_mut();
            fields.hint = Some(RETRY_HINT.to_owned());
            if conflict.is_some() {
                fields.message = "could not serialize access due to concurrent update".to_owned();
            }
        }
        error
    }
}
