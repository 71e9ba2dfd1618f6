//! [`KeySet`]: the keys of the rows that a statement has changed. A large set goes to a temporary file.

use base::Key;
use base::map::HashSet;
use datum::Result;
use exec_state::basics::error::from_txn;
use txn::{OwnWrites, WriteBuffer};

use crate::Cx;

base::threshold! {
    /// UPDATE FROM, MERGE and ON CONFLICT remember so many changed rows in a hash table, and the others in a sorted buffer.
    HASHED_MAX: usize = 100_000, Count "spill.changed_keys", drawn 1..=64;
}

/// A set of keys.
#[derive(Default)]
pub(crate) struct KeySet {
    first: HashSet<Key>,
    others: Option<Box<WriteBuffer>>,
}

impl KeySet {
    pub fn contains(&self, key: &Key) -> Result<bool> {
        if self.first.contains(key) {
            return Ok(true);
        }
        let Some(others) = &self.others else { return Ok(false) };
        let found =
            others.get(key, others.read_sequence(OwnWrites::All)).map_err(|error| from_txn(&error))?;
        Ok(found.is_some())
    }

    /// Returns whether the key is new.
    pub fn insert(&mut self, key: Key, cx: &Cx<'_>) -> Result<bool> {
        if self.first.len() < HASHED_MAX.get() {
            return Ok(self.first.insert(key));
        }
        if self.contains(&key)? {
            return Ok(false);
        }
        let coordinator = &cx.node.coordinator;
        let bytes_max = coordinator.settings().write_buffer_bytes_max / 2;
        let others =
            self.others.get_or_insert_with(|| Box::new(coordinator.sort_buffer(&cx.state.memory, bytes_max)));
        others.put(key, None).map_err(|error| from_txn(&error))?;
        Ok(true)
    }
}
