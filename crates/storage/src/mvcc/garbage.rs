//! [`Garbage`]: an estimate of the versions that garbage collection will be able to remove.

use base::Timestamp;

/// Tombstones, and versions that newer ones hide. Each can go when the GC threshold reaches the write that has made it
/// garbage. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Garbage {
    /// Their number.
    pub versions: u64,
    /// The size of their keys and values.
    pub bytes: u64,
    /// The earliest of these writes.
    pub oldest: Timestamp,
    /// The latest one.
    pub newest: Timestamp,
}

impl Garbage {
    /// One version, which has become garbage at this timestamp.
    pub fn one(bytes: u64, at: Timestamp) -> Garbage {
        Garbage { versions: 1, bytes, oldest: at, newest: at }
    }

    /// Adds other versions.
    pub fn join(&mut self, other: Garbage) {
        if self.versions == 0 {
            *self = other;
        } else if other.versions > 0 {
            self.versions = self.versions.saturating_add(other.versions);
            self.bytes = self.bytes.saturating_add(other.bytes);
            self.oldest = self.oldest.min(other.oldest);
            self.newest = self.newest.max(other.newest);
        }
    }

    /// Takes away this many versions of the average size.
    pub fn remove(&mut self, versions: u64) {
        let removed = versions.min(self.versions);
        self.bytes -=
            (u128::from(self.bytes) * u128::from(removed) / u128::from(self.versions.max(1))) as u64;
        self.versions -= removed;
    }

    /// The share that a pass with this threshold would remove, if the writes were spread evenly over their time.
    pub fn share_below(&self, threshold: Timestamp) -> f64 {
        if self.versions == 0 || threshold < self.oldest {
            return 0.0;
        }
        if threshold.wall >= self.newest.wall {
            return 1.0;
        }
        (threshold.wall - self.oldest.wall) as f64 / (self.newest.wall - self.oldest.wall) as f64
    }
}
