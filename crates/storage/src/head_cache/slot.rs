//! [`Slot`]: the cached heads of the keys that share a hash, within a fixed size.

use std::sync::Arc;

use super::Head;

/// The most memory of a slot with its heads. It holds four short rows, or one of the largest that are cached.
pub(super) const SLOT_BYTES: usize = 1536;
const WAYS: usize = 4;
/// What is left for the heads.
const ROOM_BYTES: usize = SLOT_BYTES - size_of::<parking_lot::Mutex<Slot>>() - WAYS * size_of::<Way>();

#[derive(Default)]
pub(super) struct Slot {
    /// The number of operations in progress on keys of this slot.
    pub writing: u32,
    /// The number of the last write to a key of this slot.
    pub changed: u64,
    /// At most one for each key, the most recently used first.
    ways: Vec<Way>,
}

/// One cached key.
pub(super) struct Way {
    pub head: Arc<Head>,
    /// The number of the write since which the head is unchanged.
    pub since: u64,
    /// The count of ingestions for which the head is known to be right.
    pub ingestions: u32,
}

impl Way {
    fn memory_bytes(&self) -> usize {
        self.head.memory_bytes()
    }
}

impl Slot {
    /// The way of a key. It becomes the most recently used one.
    pub fn touch(&mut self, prefix: &[u8]) -> Option<&mut Way> {
        let at = self.position(prefix)?;
        self.ways[..=at].rotate_right(1);
        self.ways.first_mut()
    }

    pub fn remove(&mut self, prefix: &[u8]) -> Option<Way> {
        let at = self.position(prefix)?;
        Some(self.ways.remove(at))
    }

    /// Adds or replaces the way of a key, and evicts the least recently used ones that do not fit.
    pub fn insert(&mut self, way: Way) {
        self.remove(way.head.prefix());
        self.ways.truncate(WAYS - 1);
        self.ways.insert(0, way);
        while self.ways.iter().map(Way::memory_bytes).sum::<usize>() > ROOM_BYTES {
            self.ways.pop();
        }
    }

    fn position(&self, prefix: &[u8]) -> Option<usize> {
        self.ways.iter().position(|way| way.head.prefix() == prefix)
    }
}
