//! [`Relocations`]: joins the delete and the insert of a row in shards that has got another primary key.
//!
//! The notes only choose the pairs. Any delete and insert of one table have the effect of an update: no other change of the
//! transaction has one of their keys. So a note that later statements have outdated does no harm.

use std::collections::BTreeMap;

use base::Key;

use crate::window::KeyChange;

/// Beyond this size of the waiting halves, further ones are not joined. It decides positions, so it never changes (N2).
const WAITING_BYTES_MAX: usize = 16 << 20;

/// The rows of one transaction that have changed their keys.
#[derive(Default)]
pub(crate) struct Relocations {
    /// The first key of each row by its last one, and the reverse.
    origins: BTreeMap<Key, Key>,
    targets: BTreeMap<Key, Key>,
    /// The deletes and inserts whose other half has not come yet, with the ranks of their tables.
    waiting: BTreeMap<Key, (u32, KeyChange)>,
    waiting_bytes: usize,
}

impl Relocations {
    /// Takes the notes in their order, before all rows.
    pub fn note(&mut self, from: Key, to: Key) {
        let origin = self.origins.remove(&from).unwrap_or(from);
        self.targets.insert(origin.clone(), to.clone());
        self.origins.insert(to, origin);
    }

    /// The change, or the update that it completes. `None` if it waits for its other half.
    pub fn join(&mut self, rank: u32, change: KeyChange) -> Option<KeyChange> {
        let (partner, bytes) = match (&change.old, &change.new) {
            (Some(old), None) => (self.targets.get(&change.key), old.len()),
            (None, Some(new)) => (self.origins.get(&change.key), new.len()),
            _ => (None, 0),
        };
        let Some(partner) = partner else { return Some(change) };
        if *partner > change.key && self.waiting_bytes + bytes <= WAITING_BYTES_MAX {
            self.waiting_bytes += bytes;
            self.waiting.insert(change.key.clone(), (rank, change));
            return None;
        }
        if self.waiting.get(partner).is_none_or(|(_, other)| other.old.is_some() == change.old.is_some()) {
            return Some(change);
        }
        let Some((_, other)) = self.waiting.remove(partner) else { return Some(change) };
        let (delete, insert) = if change.old.is_some() { (change, other) } else { (other, change) };
        Some(KeyChange { key: insert.key, moved_from: Some(delete.key), old: delete.old, new: insert.new })
    }

    /// The changes that have found no other half.
    pub fn into_waiting(self) -> impl Iterator<Item = (u32, KeyChange)> {
        self.waiting.into_values()
    }
}
