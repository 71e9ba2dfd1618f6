//! [`Slot`]: the cached heads of the keys that share a hash, within a fixed size.

use std::sync::Arc;

use super::{Head, is_start_of_key};
use crate::batch::Op;

/// The most memory of a slot with its heads. It holds four short rows, or one of the largest that are cached.
pub(super) const SLOT_BYTES: usize = 1536;
const WAYS: usize = 4;
/// What is left for the heads.
const ROOM_BYTES: usize = SLOT_BYTES - size_of::<parking_lot::Mutex<Slot>>() - WAYS * size_of::<Way>();

#[derive(Default)]
pub(super) struct Slot {
    /// The number of operations in progress on keys of this slot.
    pub writing: u32,
    /// The id of the write that has all of these operations; 0 if several writes have overlapped.
    pub writer: u64,
    /// The number of the last write to a key of this slot.
    pub changed: u64,
    /// At most one for each key, the most recently used first.
    ways: Vec<Way>,
}

/// One cached key.
pub(super) struct Way {
    pub head: Arc<Head>,
    /// If the head is an intent: the head of the key without it, if that is known.
    pub below: Option<Arc<Head>>,
    /// The number of the write since which the head is unchanged.
    pub since: u64,
    /// The count of ingestions for which the head is known to be right.
    pub ingestions: u32,
}

impl Way {
    /// The way after an operation on its key, by the write with this number. `None` if the head is not known then.
    ///
    /// A version that replaces an intent need not be the newest one. Only the entry below the intent tells that.
    pub fn after(self, op: Op<'_>, number: u64) -> Option<Way> {
        let Way { head, below, ingestions, .. } = self;
        let has_intent = head.entry().is_some_and(|(key, _)| is_start_of_key(key));
        let (head, below) = match op {
            Op::Put { key, value, .. } if is_start_of_key(key) => {
                let intent = Head::new(head.prefix_len, key, value)?;
                (intent, if has_intent { below } else { Some(head) })
            }
            Op::Delete { key, .. } if has_intent && is_start_of_key(key) => (below?, None),
            _ if has_intent => (head, below.and_then(|below| head_after(below, op))),
            _ => (head_after(head, op)?, None),
        };
        let below = below.filter(|below| head.memory_bytes() + below.memory_bytes() <= ROOM_BYTES);
        Some(Way { head, below, since: number, ingestions })
    }

    fn memory_bytes(&self) -> usize {
        self.head.memory_bytes() + self.below.as_deref().map_or(0, Head::memory_bytes)
    }
}

/// The head after this operation, on a key whose head was `head` before.
fn head_after(head: Arc<Head>, op: Op<'_>) -> Option<Arc<Head>> {
    let first = head.entry().map(|(key, _)| key);
    match op {
        Op::Put { key, value, .. } if first.is_none_or(|first| key <= first) => {
            Head::new(head.prefix_len, key, value)
        }
        // The next entry is not known.
        Op::Delete { key, .. } if first == Some(key) => None,
        _ => Some(head),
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
