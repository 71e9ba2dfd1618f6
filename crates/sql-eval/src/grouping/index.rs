//! [`GroupIndex`]: finds the number of a group by the hash of its key. The caller has the keys, and compares them.

/// Open addressing, at most half full.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupIndex {
    /// The upper half of a hash, then the number of its group plus one. 0 is free.
    slots: Vec<u64>,
}

const HASH_BITS: u64 = !0 << 32;
const SLOTS_MIN: usize = 16;

impl GroupIndex {
    /// The group with this hash for which `has_key` is true.
    #[inline(always)]
    pub fn find(&self, hash: u64, mut has_key: impl FnMut(usize) -> bool) -> Option<usize> {
        let mask = self.slots.len().wrapping_sub(1);
        let mut at = (hash >> 32) as usize;
        loop {
            let slot = *self.slots.get(at & mask)?;
            let group = (slot as u32).checked_sub(1)? as usize;
            if (slot ^ hash) & HASH_BITS == 0 && has_key(group) {
                return Some(group);
            }
            at += 1;
        }
    }

    /// Adds a group. Groups are numbered from 0, in the order of these calls.
    pub fn insert(&mut self, hash: u64, group: usize) {
        if group >= self.slots.len() / 2 {
            let larger = vec![0; SLOTS_MIN.max(2 * self.slots.len())];
            for slot in std::mem::replace(&mut self.slots, larger) {
                if slot != 0 {
                    self.place(slot);
                }
            }
        }
        self.place((hash & HASH_BITS) | (group as u64 + 1));
    }

    #[inline]
    fn place(&mut self, slot: u64) {
        let mask = self.slots.len() - 1;
        let mut at = (slot >> 32) as usize;
        while self.slots[at & mask] != 0 {
            at += 1;
        }
        self.slots[at & mask] = slot;
    }
}
