//! Finds the row that a cursor is on, after the cursor's own transaction has given that row another key.
//!
//! The [`Note`]s for other transactions are in the write buffer, so they also follow a rollback to a savepoint.

use base::{Key, Span};
use catalog::{TableLayout, keys};
use datum::{Datum, Result};

use super::move_notes::Note;
use crate::basics::table_key::storage_of;
use crate::transaction::Tx;

impl Tx {
    /// A cursor opens that WHERE CURRENT OF can name. Returns the first step of the transaction that it does not see.
    pub fn watch_own_moves(&mut self) -> u64 {
        self.writes.has_cursor = true;
        self.writes.count
    }

    /// Whether [`Tx::follow_own_moves`] can change anything.
    pub fn may_have_moved_rows(&self) -> bool {
        self.writes.moved_rows > 0 || self.writes.has_reinserted
    }

    /// Takes a row with the primary key that it had before this step. Returns one with the key that it has now, or
    /// `None` if it has left the table.
    pub fn follow_own_moves(
        &self,
        layout: &TableLayout,
        mut row: Vec<Datum>,
        mut step: u64,
    ) -> Result<Option<Vec<Datum>>> {
        let first = layout.row_key(&row)?;
        let mut key = first.clone();
        while let Some(note) = self.first_own_note(&key, step)? {
            let Note::Left { to, arrival, .. } = note else { return Ok(None) };
            (key, step) = (to, arrival);
        }
        if key == first {
            return Ok(Some(row));
        }
        let value = self.txn.own_write(&key)?.flatten().filter(|_| storage_of(&key) == storage_of(&first));
        let Some(value) = value else { return Ok(None) };
        row.clear();
        layout.key_decoder().decode(key.as_bytes(), &value, &mut row)?;
        Ok(Some(row))
    }

    fn first_own_note(&self, row: &Key, first_step: u64) -> Result<Option<Note>> {
        let prefix = keys::moved_row(row);
        let mut notes = self.txn.writes_in(&Span::prefix(prefix.clone()));
        while let Some((key, _)) = notes.next()? {
            let note = key.as_bytes().strip_prefix(prefix.as_bytes()).and_then(Note::decode);
            if let Some((_, note)) = note.filter(|(step, _)| *step >= first_step) {
                return Ok(Some(note));
            }
        }
        Ok(None)
    }
}
