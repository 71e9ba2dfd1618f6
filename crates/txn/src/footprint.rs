//! [`Footprints`]: a sample of the keys that single transactions use together. Placement learns from it which ranges one
//! node should lead. No guarantee depends on it.

use base::{Key, Span, TxnId};
use parking_lot::Mutex;

use crate::read_set::ReadSet;

/// One of this many transactions is sampled.
const SAMPLED: u64 = 16;
/// The keys of one footprint. Of more, those with the longest common prefix are dropped, so each table keeps one.
const KEYS_MAX: usize = 64;
/// A transaction with more reads and writes has no footprint: round trips are a small part of its cost.
const USES_MAX: u32 = 1_000;
/// Longer keys are cut off. The prefix nearly always lies in the same range.
const KEY_BYTES_MAX: usize = 128;
/// So many footprints wait until they are taken. Further ones are only counted.
const FOOTPRINTS_MAX: usize = 256;

/// The keys that a sampled transaction has read or written so far. Its read set would not do: under READ COMMITTED
/// that has only one statement.
pub(crate) struct Footprint(Option<Box<Uses>>);

struct Uses {
    keys: ReadSet,
    count: u32,
}

impl Footprint {
    /// Ids are random, so they choose the sample.
    pub fn new(txn: TxnId) -> Footprint {
        let is_sampled = txn.0.is_multiple_of(u128::from(SAMPLED));
        Footprint(is_sampled.then(|| Box::new(Uses { keys: ReadSet::new(KEYS_MAX), count: 0 })))
    }

    /// The transaction writes this key, or a read begins there.
    pub fn note(&mut self, key: &Key) {
        let Some(uses) = &mut self.0 else { return };
        uses.count += 1;
        if uses.count > USES_MAX {
            self.0 = None;
            return;
        }
        // A copy, because a key of a message keeps the whole message in memory.
        let bytes = key.as_bytes();
        uses.keys.add(Span::point(Key::from(&bytes[..bytes.len().min(KEY_BYTES_MAX)])));
    }
}

/// The footprints of a node's transactions that have come to their COMMIT.
#[derive(Default)]
pub(crate) struct Footprints(Mutex<FootprintSample>);

/// Some of the transactions with several keys.
#[derive(Debug, Default)]
pub struct FootprintSample {
    /// The keys of each, in their order.
    pub footprints: Vec<Vec<Key>>,
    /// The estimated number of all such transactions.
    pub transactions: u64,
}

impl Footprints {
    /// Adds a footprint, and leaves it empty.
    pub fn add(&self, footprint: &mut Footprint) {
        let Some(uses) = footprint.0.take().filter(|uses| uses.keys.len() > 1) else { return };
        let mut sample = self.0.lock();
        sample.transactions += SAMPLED;
        if sample.footprints.len() < FOOTPRINTS_MAX {
            sample.footprints.push(uses.keys.spans().map(|span| span.start).collect());
        }
    }

    /// Returns the sample, and begins a new one.
    pub fn take(&self) -> FootprintSample {
        std::mem::take(&mut *self.0.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(table: u8, row: u32) -> Key {
        Key::from([&[3, table][..], &row.to_be_bytes()[..]].concat())
    }

    fn run(all: &Footprints, txn: u128, keys: impl IntoIterator<Item = Key>) {
        let mut footprint = Footprint::new(TxnId(txn));
        for key in keys {
            footprint.note(&key);
        }
        all.add(&mut footprint);
    }

    #[test]
    fn a_bounded_sample_stands_for_all_transactions() {
        let all = Footprints::default();
        for txn in 0..16_000 {
            run(&all, txn, [key(2, 7), key(1, 7), key(2, 7)]);
        }
        let sample = all.take();
        assert_eq!(sample.transactions, 16_000);
        assert_eq!(sample.footprints, vec![vec![key(1, 7), key(2, 7)]; FOOTPRINTS_MAX]);
        assert_eq!(all.take().transactions, 0);
    }

    #[test]
    fn many_rows_of_one_table_do_not_hide_another_table() {
        let all = Footprints::default();
        run(&all, 0, (0..500).map(|row| key(1, row)).chain([key(2, 0)]));
        let keys = all.take().footprints.remove(0);
        assert!(keys.len() <= KEYS_MAX && keys.contains(&key(1, 0)) && keys.contains(&key(2, 0)), "{keys:?}");
    }

    #[test]
    fn single_keys_and_large_transactions_are_left_out() {
        let all = Footprints::default();
        run(&all, 0, [key(1, 7), key(1, 7)]);
        run(&all, 0, (0..=USES_MAX).map(|row| key(1, row)));
        assert_eq!(all.take().transactions, 0);
    }
}
