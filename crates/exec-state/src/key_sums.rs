//! [`Sums`]: compares sets of keys with values without keeping them, in any order.

use std::hash::Hasher as _;

use base::Key;
use serde::{Deserialize, Serialize};
use siphasher::sip128::{Hasher128 as _, SipHasher13};

const BUCKETS: usize = 256;

/// Stands for a set of keys with values. It is a part of stored checkpoints.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Sums {
    pub(crate) hash: u128,
    /// The number of keys, by a byte of their hash. A key that was written twice lies where one is missing later.
    pub counts: Vec<u64>,
}

impl Sums {
    pub fn add(&mut self, key: &Key, value: &[u8]) {
        self.hash = self.hash.wrapping_add(hash(key, value));
        self.counts.resize(BUCKETS, 0);
        self.counts[bucket(key)] += 1;
    }

    pub fn join(&mut self, other: &Sums) {
        self.hash = self.hash.wrapping_add(other.hash);
        self.counts.resize(BUCKETS, 0);
        self.counts.iter_mut().zip(&other.counts).for_each(|(own, other)| *own += other);
    }
}

/// The position of a key in [`Sums::counts`].
pub fn bucket(key: &Key) -> usize {
    hash(key, &[]) as usize % BUCKETS
}

pub fn hash(key: &Key, value: &[u8]) -> u128 {
    let mut hasher = SipHasher13::new();
    hasher.write_usize(value.len());
    hasher.write(value);
    hasher.write(key.as_bytes());
    hasher.finish128().as_u128()
}
