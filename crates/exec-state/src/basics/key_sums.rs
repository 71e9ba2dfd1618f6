//! [`Sums`]: compares sets of keys with values without keeping them, in any order.

use std::hash::Hasher as _;

use base::{Key, Span, Timestamp};
use catalog::IndexId;
use serde::{Deserialize, Serialize};
use siphasher::sip128::{Hasher128 as _, SipHasher13};

const BUCKETS: usize = 256;

/// Stands for a set of keys with values. It is a part of stored checkpoints.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Sums {
    pub(crate) hash: u128,
    /// The number of keys, by a byte of their hash. A key that was written twice lies where one is missing later.
    /// Large values are not counted, so this is the number of rows or entries.
    pub counts: Vec<u64>,
}

impl Sums {
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.hash = self.hash.wrapping_add(hash_bytes(key, value));
        self.counts.resize(BUCKETS, 0);
        self.counts[bucket(key)] += u64::from(datum::apart::column_of_key(key).is_none());
    }

    pub fn join(&mut self, other: &Sums) {
        self.hash = self.hash.wrapping_add(other.hash);
        self.counts.resize(BUCKETS, 0);
        self.counts.iter_mut().zip(&other.counts).for_each(|(own, other)| *own += other);
    }
}

/// What one range has of one index, in the comparison of a table with its indexes. It is a message between nodes.
#[derive(Clone, Serialize, Deserialize)]
pub struct CheckPart {
    pub table: u32,
    pub index: IndexId,
    pub spans: Vec<Span>,
    /// The same for all parts of a comparison.
    pub read_ts: Timestamp,
    /// The limit of the scan; 0 means none.
    pub bytes_per_second: u64,
}

/// The result of one or more [`CheckPart`]s.
#[derive(Default, Serialize, Deserialize)]
pub struct PartSums {
    pub rows: u64,
    /// Rows that cannot be decoded, or lie in the wrong shard.
    pub damaged_rows: u64,
    /// The hashes of the entries that the rows should have, less those of the stored entries.
    pub balance: u128,
}

impl PartSums {
    pub fn join(&mut self, other: &PartSums) {
        self.rows += other.rows;
        self.damaged_rows += other.damaged_rows;
        self.balance = self.balance.wrapping_add(other.balance);
    }

    /// For all parts of a table: whether its indexes match its rows.
    pub fn is_balanced(&self) -> bool {
        self.damaged_rows == 0 && self.balance == 0
    }
}

/// The position of a key in [`Sums::counts`].
pub fn bucket(key: &[u8]) -> usize {
    hash_bytes(key, &[]) as usize % BUCKETS
}

pub fn hash(key: &Key, value: &[u8]) -> u128 {
    hash_bytes(key.as_bytes(), value)
}

fn hash_bytes(key: &[u8], value: &[u8]) -> u128 {
    let mut hasher = SipHasher13::new();
    hasher.write_usize(value.len());
    hasher.write(value);
    hasher.write(key);
    hasher.finish128().as_u128()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checkpoints of index builds store these hashes, and nodes of different releases compare them.
    #[test]
    fn the_hash_does_not_change() {
        assert_eq!(hash(&Key::from(&b"key"[..]), b"value"), 0x3dbb_f6f4_445b_85c8_4d7d_83b0_71f8_08e0);
    }
}
