//! A *doomed* transaction has been told of a duplicate key that its snapshot does not contain, and cannot commit (K2).
//!
//! ```text
//!   SELECT … (no row)   another transaction inserts the key   INSERT: 23505   ROLLBACK TO: ok   SELECT, COMMIT: 40001
//! ```
//! "Absent, then present" has no serial order. But 23505 is true, and is what applications expect of this INSERT.

use datum::{Error, Result};
use exec_state::basics::api::Completion;
use exec_state::basics::conflict::serialization_failure;
use exec_state::basics::error::is_retryable;
use exec_state::basics::planted::{self, Bug};
use exec_state::transaction::idempotency;
use sql::{Statement, StatementKind};

use super::ReplayState;
use crate::session::portal::{Portal, Progress};
use crate::session::{Block, Session};

/// A conflict about a duplicate key.
pub(in crate::session) struct Duplicate {
    error: Error,
    /// The names of the transaction's savepoints.
    savepoints: Vec<String>,
}

impl Session {
    /// Before a replay: the duplicate that caused the conflict, if any.
    pub(in crate::session) fn take_duplicate(&mut self) -> Option<Box<Duplicate>> {
        let tx = self.tx.as_mut()?;
        let error = tx.duplicate().take()?;
        let savepoints = tx.savepoints.iter().map(|frame| frame.name.clone()).collect();
        Some(Box::new(Duplicate { error, savepoints }))
    }

    /// The error for the client after a replay has failed with `error`.
    pub(in crate::session) fn doom(&mut self, error: Error, duplicate: Option<Box<Duplicate>>) -> Error {
        // PostgreSQL reports 40001 at SERIALIZABLE too, and clients that ask for that level retry it.
        // But no retry helps against a used idempotency key.
        let is_key = duplicate.as_ref().is_some_and(|it| idempotency::is_refusal(&it.error));
        let is_told = is_retryable(&error)
            && (is_key || !self.asked_rules().is_some_and(|rules| rules.validates_reads));
        let Some(duplicate) = duplicate.filter(|_| is_told) else { return error };
        base::sometimes!("a transaction was doomed by a duplicate key");
        if self.log.replay_state == ReplayState::Complete {
            // It could not be replayed at all.
            self.log.at_conflict = (self.block, self.shared.is_read_only(), self.read_at);
            self.fail_portals();
            self.lose();
        }
        self.log.doomed = Some(duplicate.savepoints);
        duplicate.error
    }

    /// Runs ROLLBACK TO and RELEASE in a doomed transaction. Drivers hide the errors of these statements, and the client
    /// would then take the ROLLBACK that answers its COMMIT for success.
    pub(in crate::session) fn leave_doomed_savepoint(
        &mut self,
        portal: &mut Portal,
        kind: StatementKind,
    ) -> Result<Option<Completion>> {
        if self.log.doomed.is_none() || !kind.is_transaction_control() {
            return Ok(None);
        }
        let (name, kept, tag) = match self.bind_control(&portal.prepared.clone())? {
            Some(Statement::RollbackToSavepoint(name)) => (name, 1, "ROLLBACK"),
            Some(Statement::ReleaseSavepoint(name)) => (name, 0, "RELEASE"),
            _ => return Ok(None),
        };
        let Some(names) = &mut self.log.doomed else { return Ok(None) };
        let Some(at) = names.iter().rposition(|other| *other == name) else { return Ok(None) };
        names.truncate(at + kept);
        self.block = Block::Explicit;
        portal.progress = Progress::Done;
        Ok(Some(Completion::Done(tag.to_owned())))
    }

    /// Whether a doomed transaction runs this statement as usual. psycopg sends DEALLOCATE as a part of its ROLLBACK TO.
    pub(super) fn runs_although_doomed(&self, kind: Option<StatementKind>) -> bool {
        self.log.doomed.is_some()
            && matches!(kind, Some(StatementKind::Session("DEALLOCATE" | "DEALLOCATE ALL")))
    }

    /// The error for a statement of a transaction that is lost.
    pub(super) fn lost_error(&self) -> Error {
        serialization_failure().detail(match self.log.doomed {
            Some(_) => "The transaction has met a duplicate key that was committed after its earlier reads.",
            None => "An earlier conflict has ended the transaction.",
        })
    }

    /// Before COMMIT: rolls a doomed transaction back.
    pub(in crate::session) fn refuse_doomed_commit(&mut self) -> Result<()> {
        if self.log.doomed.is_none() || planted::on(Bug::DoomedCommits) {
            return Ok(());
        }
        let error = self.lost_error();
        self.rollback();
        Err(error)
    }
}
