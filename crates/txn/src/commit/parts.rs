//! [`Parts`]: divides the writes of a commit among its commands.

use base::Key;
use proto::Place;

use super::Part;

/// The cost of a write in a command, beside its bytes.
pub(super) const WRITE_BYTES: u64 = 24;

base::threshold! {
    /// The size of the single keys that the record of a commit lists, with their overhead. Further keys are listed as
    /// spans.
    LISTED_BYTES_MAX: u64 = 8 << 10, Bytes "commit.listed_key_bytes", drawn 32..=(1 << 10);
    /// A larger part of a commit lists no single keys. Those are resolved on a full disk too, so their values must be
    /// small.
    LISTED_PART_BYTES_MAX: u64 = 64 << 10, Bytes "commit.listed_part_bytes", drawn 64..=(2 << 10);
}

/// The parts for the keys that were added so far.
#[derive(Default)]
pub(super) struct Parts {
    /// In the order of their first keys.
    pub parts: Vec<Part>,
    pub keys: usize,
    pub bytes: u64,
    /// Until placement has split a range, it can hold them among other keys.
    pub has_global_rows: bool,
    keys_max: usize,
    bytes_max: u64,
    /// Those of the last part.
    part_keys: usize,
    listed_bytes: u64,
}

impl Parts {
    /// The limits are those of one part.
    pub fn new(keys_max: usize, bytes_max: u64) -> Parts {
        Parts { keys_max, bytes_max, ..Parts::default() }
    }

    /// Adds the next key. A part stays within one interval: without its list it is resolved as one span.
    pub fn add(&mut self, key: Key, bytes: u64, Place { piece, interval }: Place) {
        self.has_global_rows |= datum::regions::is_global(key.as_bytes());
        self.keys += 1;
        self.part_keys += 1;
        self.bytes += bytes;
        let has_room = self.part_keys <= self.keys_max;
        let size = |key: &Key| key.as_bytes().len() as u64 + WRITE_BYTES;
        match self.parts.last_mut() {
            Some(part)
                if has_room
                    && (part.piece, part.interval) == (piece, interval)
                    && part.bytes + bytes <= self.bytes_max =>
            {
                part.bytes += bytes;
                let previous = std::mem::replace(&mut part.last, key);
                // A list that was given up must not begin again: it would lack keys.
                if part.listed.is_empty() && previous != part.first {
                    return;
                }
                self.listed_bytes += size(&previous);
                part.listed.push(previous);
                if self.listed_bytes > LISTED_BYTES_MAX.get() || part.bytes > LISTED_PART_BYTES_MAX.get() {
                    self.listed_bytes -= std::mem::take(&mut part.listed).iter().map(size).sum::<u64>();
                }
            }
            _ => {
                self.part_keys = 1;
                // A key from a temporary file would keep its whole block in memory, for each part until the commit ends.
                let is_large = self.bytes > self.bytes_max;
                let key = if is_large { Key::from(key.as_bytes()) } else { key };
                if is_large && let Some(full) = self.parts.last_mut() {
                    full.last = Key::from(full.last.as_bytes());
                }
                let (listed, reads) = Default::default();
                self.parts.push(Part {
                    piece,
                    interval,
                    first: key.clone(),
                    last: key,
                    listed,
                    bytes,
                    reads,
                });
            }
        }
    }

    /// Makes one part of those in the same piece, as far as they list their keys and the limits allow. The record names
    /// the same keys as before.
    pub fn join_by_piece(&mut self) {
        let bytes_max = self.bytes_max.min(LISTED_PART_BYTES_MAX.get());
        let is_listed = |part: &Part| !part.listed.is_empty() || part.first == part.last;
        let mut kept = 0;
        for at in 0..self.parts.len() {
            let (before, [next, ..]) = self.parts.split_at_mut(at) else { break };
            let earlier = before[..kept].iter_mut().rfind(|part| part.piece == next.piece).filter(|part| {
                is_listed(part)
                    && is_listed(next)
                    && part.listed.len() + next.listed.len() + 2 <= self.keys_max
                    && part.bytes + next.bytes <= bytes_max
            });
            if let Some(part) = earlier {
                part.listed.push(std::mem::replace(&mut part.last, next.last.clone()));
                part.listed.append(&mut next.listed);
                part.bytes += next.bytes;
            } else {
                self.parts.swap(kept, at);
                kept += 1;
            }
        }
        self.parts.truncate(kept);
    }
}

#[cfg(test)]
mod tests {
    use proto::Piece;

    use super::*;

    /// The keys of each part, if key `n` has the piece and the size at index `n`.
    fn joined(keys_max: usize, writes: &[(u64, u64)]) -> Vec<Vec<u8>> {
        let key = |n: u8| Key::from(vec![3, n]);
        let (mut parts, mut interval) = (Parts::new(keys_max, 1 << 20), 0);
        for (n, (piece, bytes)) in writes.iter().enumerate() {
            interval += usize::from(n > 0 && writes[n - 1].0 != *piece);
            parts.add(key(n as u8), *bytes, Place { piece: Piece(*piece), interval });
        }
        parts.join_by_piece();
        let keys = |part: &Part| (0..writes.len() as u8).filter(|n| part.has(&key(*n))).collect();
        parts.parts.iter().map(keys).collect()
    }

    #[test]
    fn a_piece_gets_one_part_within_the_limits() {
        let small = [1, 2, 2, 1, 1, 3, 2].map(|piece| (piece, 50));
        assert_eq!(joined(100, &small), [vec![0, 3, 4], vec![1, 2, 6], vec![5]]);
        assert_eq!(joined(2, &small), [vec![0], vec![1, 2], vec![3, 4], vec![5], vec![6]]);
        let unlisted = [(1, 50), (2, 50), (1, 40_000), (1, 40_000), (2, 50), (1, 50)];
        assert_eq!(joined(100, &unlisted), [vec![0], vec![1, 4], vec![2, 3], vec![5]]);
    }
}
