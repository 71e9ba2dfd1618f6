//! The marks to which a transaction can return: savepoints, and the state before DDL that may have to run again.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::Tx;
use super::effects::{EffectsMark, Undo};
use super::own_catalog::SavedCatalog;
use crate::session::counters::SavedChanges;
use crate::session::settings::Settings;
use crate::session::{SessionShared, SettingsFrame};

/// The writes, the catalog and the effects of a transaction at some moment.
#[derive(Clone)]
pub struct Mark {
    writes: txn::Savepoint,
    catalog: SavedCatalog,
    effects: EffectsMark,
}

/// A named savepoint, and the state of the session that it restores.
pub struct SavepointFrame {
    pub name: String,
    mark: Mark,
    settings: Settings,
    frame: Option<SettingsFrame>,
    read_only: bool,
    /// See [`Tx::forget_dependences`].
    dependences: usize,
    changes: SavedChanges,
    /// The position to restore in [`SessionLocks`](advisory_locks::SessionLocks).
    pub advisory: usize,
}

impl Tx {
    /// Notes the present state. [`Tx::forget`] must follow, unless the transaction ends first.
    pub fn mark(&mut self, undo: Undo) -> Mark {
        Mark { writes: self.txn.savepoint(), catalog: self.save_catalog(), effects: self.effects.mark(undo) }
    }

    /// Takes back what the transaction has done since the mark. Its locks stay, and so does the mark.
    pub fn return_to(&mut self, mark: &Mark) {
        self.undo_writes(mark.writes);
        self.effects.return_to(&mark.effects);
        self.restore_catalog(mark.catalog.clone());
    }

    /// The transaction will not return to this mark any more.
    pub fn forget(&mut self, mark: Mark) {
        self.txn.release(mark.writes);
    }

    /// SAVEPOINT.
    pub fn set_savepoint(&mut self, name: &str, shared: &SessionShared) {
        let mark = self.mark(Undo::Savepoint);
        shared.transaction_ids.lock().enter(self.savepoints.len());
        shared.table_locks.set_savepoints(self.savepoints.len() + 1);
        self.savepoints.push(SavepointFrame {
            name: name.to_owned(),
            mark,
            settings: shared.settings(),
            frame: shared.frame.lock().clone(),
            read_only: shared.is_read_only(),
            dependences: self.dependences.undoable.len(),
            changes: shared.counters.savepoint(),
            advisory: shared.advisory.mark(),
        });
    }

    fn find_savepoint(&self, name: &str) -> Result<usize> {
        self.savepoints.iter().rposition(|frame| frame.name == name).ok_or_else(|| {
            Error::new(sqlstate::INVALID_SAVEPOINT, format!("savepoint \"{name}\" does not exist"))
        })
    }

    /// ROLLBACK TO SAVEPOINT. Returns the savepoint's position, counted from the first.
    pub fn rollback_to(&mut self, name: &str, shared: &SessionShared) -> Result<usize> {
        let at = self.find_savepoint(name)?;
        self.savepoints.truncate(at + 1);
        shared.transaction_ids.lock().enter(at);
        self.open_objects.close_where(|object| object.depth > at);
        let Some(frame) = self.savepoints.pop() else { return Ok(at) };
        self.return_to(&frame.mark);
        let mut settings = frame.settings.clone();
        shared.change_settings(|now| {
            settings.generation = now.generation + 1;
            *now = settings;
        });
        *shared.frame.lock() = frame.frame.clone();
        shared.advisory.rollback_to(frame.advisory);
        shared.table_locks.rollback_to(at + 1);
        self.forget_dependences(frame.dependences);
        shared.set_read_only(frame.read_only);
        shared.counters.rollback_to(&frame.changes);
        self.savepoints.push(frame);
        self.unlock_since_savepoint();
        Ok(at)
    }

    /// Frees the row locks that were taken since the last savepoint.
    pub fn unlock_since_savepoint(&mut self) {
        if let Some(frame) = self.savepoints.last() {
            self.row_locks.is_unlocking |= self.txn.unlock_since(frame.mark.writes);
        }
    }

    /// RELEASE SAVEPOINT. Returns the savepoint's position, counted from the first.
    pub fn release(&mut self, name: &str, shared: &SessionShared) -> Result<usize> {
        let at = self.find_savepoint(name)?;
        shared.transaction_ids.lock().leave(at);
        shared.table_locks.set_savepoints(at);
        self.open_objects.release(at);
        for frame in self.savepoints.drain(at..).rev() {
            self.txn.release(frame.mark.writes);
            shared.set_read_only(frame.read_only);
        }
        Ok(at)
    }
}
