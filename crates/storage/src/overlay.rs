//! [`Pending`]: writes in flight, which are not applied yet. [`Overlay`]: a snapshot that already shows them.
//!
//! A leaseholder evaluates a command before the previous one is applied (T6, T10). So it must see the effects of that
//! one.
//!
//! ```text
//!   evaluate ──► pending.add(7, batch) ──► propose … applied ──► pending.retire(7, batch)
//!       ▲               │
//!       └── Overlay = pending (a persistent map, so a copy is free) over a snapshot of the engine
//! ```
//!
//! *Guarantee*: an overlay shows the base with every pending batch applied, in the order of their numbers.
//! *Not guaranteed*: anything, if a batch is applied to the engine and retired between the two copies that make an
//! overlay. So the owner first copies the pending writes, and then takes the snapshot: each batch is then in at least
//! one of the two. A batch in both does no harm if its keys are written only once (versions), or if latches keep the
//! next writer of the same key out until then.

use std::sync::Arc;

use bytes::Bytes;
use imbl::OrdMap;

use crate::batch::{Op, WriteBatch};
use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::Result;
use crate::mem::MapCursor;
use crate::merge::{Layer, MergeCursor};

type Slot = (u64, Option<Bytes>);
type Map = OrdMap<Bytes, Slot>;

/// Writes in flight. A clone is cheap and independent.
#[derive(Clone, Default)]
pub struct Pending {
    maps: [Map; Space::ALL.len()],
}

impl Pending {
    /// No writes in flight.
    pub fn new() -> Pending {
        Pending::default()
    }

    /// Whether no writes are in flight.
    pub fn is_empty(&self) -> bool {
        self.maps.iter().all(OrdMap::is_empty)
    }

    /// Adds the batch of command `number`. The numbers must grow. If the batch removes whole spans, nothing is added,
    /// and the result is `false`: the next evaluation must then wait until the batch is applied.
    #[must_use]
    pub fn add(&mut self, number: u64, batch: &WriteBatch) -> bool {
        if batch.iter().any(|op| matches!(op, Op::DeleteRange { .. })) {
            return false;
        }
        for op in batch.iter() {
            let (space, key, value) = match op {
                Op::Put { space, key, value } => (space, key, Some(Bytes::copy_from_slice(value))),
                Op::Delete { space, key } => (space, key, None),
                Op::DeleteRange { .. } => continue,
            };
            self.maps[space as usize].insert(Bytes::copy_from_slice(key), (number, value));
        }
        true
    }

    /// Command `number` was applied, or never will be: removes its writes, except where a later command has written
    /// the same key.
    pub fn retire(&mut self, number: u64, batch: &WriteBatch) {
        for op in batch.iter() {
            if let Op::Put { space, key, .. } | Op::Delete { space, key } = op {
                let map = &mut self.maps[space as usize];
                // One search in the usual case.
                if let Some((key, slot)) = map.remove_with_key(key)
                    && slot.0 != number
                {
                    map.insert(key, slot);
                }
            }
        }
    }

    /// Removes all writes.
    pub fn clear(&mut self) {
        self.maps = Default::default();
    }

    /// A snapshot that shows these writes on top of `base`; `base` itself if there are none.
    pub fn over(&self, base: Arc<dyn Snapshot>) -> Arc<dyn Snapshot> {
        if self.is_empty() { base } else { Arc::new(Overlay { base, pending: self.clone() }) }
    }
}

/// A snapshot with pending writes on top of it.
pub struct Overlay {
    base: Arc<dyn Snapshot>,
    pending: Pending,
}

impl Snapshot for Overlay {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        match self.pending.maps[space as usize].get(key) {
            Some((_, value)) => Ok(value.clone()),
            None => self.base.get(space, key),
        }
    }

    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>> {
        let map = &self.pending.maps[space as usize];
        if map.is_empty() {
            return self.base.cursor(space, options);
        }
        let over = MapCursor::new(map.clone(), &options);
        let base = self.base.cursor(space, options)?;
        Ok(Box::new(MergeCursor::new(base, over)))
    }
}

impl Layer for MapCursor<Slot> {
    fn move_to_key(&mut self, key: &[u8]) -> Result<()> {
        self.seek(key);
        Ok(())
    }

    fn move_before(&mut self, key: Option<&[u8]>) -> Result<()> {
        self.seek_before(key);
        Ok(())
    }

    fn advance(&mut self, forward: bool) -> Result<()> {
        self.step(forward);
        Ok(())
    }

    fn current_key(&self) -> Option<&[u8]> {
        self.entry().map(|(key, _)| &key[..])
    }

    fn load_value(&mut self) -> bool {
        matches!(self.entry(), Some((_, (_, Some(_)))))
    }

    fn loaded_value(&self) -> &[u8] {
        self.entry().and_then(|(_, (_, value))| value.as_deref()).unwrap_or_default()
    }
}
