//! [`Entries`]: a list of keys and values in one buffer.

use base::key::common_length;

/// A list of keys and values that needs no allocation for each of them.
#[derive(Default)]
pub struct Entries {
    bytes: Vec<u8>,
    slots: Vec<Slot>,
}

/// Where an entry lies. Its value follows its key.
#[derive(Clone, Copy)]
struct Slot {
    at: usize,
    key_len: u32,
    value_len: u32,
}

/// The first 16 bytes in which keys can differ. Most comparisons of a sort need only these, and so miss no cache.
type Abbreviation = u128;

impl Entries {
    /// Appends an entry. Its key and its value are each shorter than 4 GiB.
    pub fn push(&mut self, key: &[u8], value: &[u8]) {
        self.slots.push(Slot {
            at: self.bytes.len(),
            key_len: key.len() as u32,
            value_len: value.len() as u32,
        });
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value);
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// The size of all keys and values.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// The key and the value at a position below [`Entries::len`].
    pub fn get(&self, position: usize) -> (&[u8], &[u8]) {
        let slot = &self.slots[position];
        let value_at = slot.at + slot.key_len as usize;
        (self.key(slot), &self.bytes[value_at..value_at + slot.value_len as usize])
    }

    /// All keys with their values.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> + Send {
        (0..self.len()).map(move |position| self.get(position))
    }

    /// Whether each key is greater than the one before it.
    pub fn is_ascending(&self) -> bool {
        self.slots.is_sorted_by(|a, b| self.key(a) < self.key(b))
    }

    /// The memory that the list takes while it is sorted.
    pub(super) fn memory_bytes(&self) -> usize {
        self.bytes.len() + self.slots.len() * (size_of::<Slot>() + size_of::<(Abbreviation, Slot)>())
    }

    /// The entries by key. Equal keys keep their order.
    pub(super) fn sorted(mut self) -> Entries {
        if self.is_ascending() {
            return self;
        }
        let shared = self.shared_prefix_len();
        let mut order: Vec<(Abbreviation, Slot)> =
            self.slots.iter().map(|slot| (abbreviate(&self.key(slot)[shared..]), *slot)).collect();
        order.sort_unstable_by_key(|entry| entry.0);
        for alike in order.chunk_by_mut(|a, b| a.0 == b.0).filter(|alike| alike.len() > 1) {
            // An entry without any bytes has the same position as the next one.
            alike.sort_unstable_by_key(|(_, slot)| (self.key(slot), slot.at, slot.value_len));
        }
        self.slots.clear();
        self.slots.extend(order.into_iter().map(|(_, slot)| slot));
        self
    }

    fn shared_prefix_len(&self) -> usize {
        let mut shared = self.slots.first().map_or(&[][..], |slot| self.key(slot));
        for slot in &self.slots {
            let key = self.key(slot);
            if !key.starts_with(shared) {
                shared = &shared[..common_length(shared, key)];
            }
        }
        shared.len()
    }

    fn key(&self, slot: &Slot) -> &[u8] {
        &self.bytes[slot.at..slot.at + slot.key_len as usize]
    }
}

fn abbreviate(rest: &[u8]) -> Abbreviation {
    let mut first = [0; size_of::<Abbreviation>()];
    let len = rest.len().min(first.len());
    first[..len].copy_from_slice(&rest[..len]);
    Abbreviation::from_be_bytes(first)
}
