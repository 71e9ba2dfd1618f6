//! [`AlignedIndexes`]: the indexes whose keys begin with the same value in most transactions, such as a tenant. No I/O.
//!
//! It needs no catalog. Equal values have equal bytes, so after their prefixes the keys of one transaction have more in
//! common with each other than with those of another transaction.

use std::collections::{BTreeMap, BTreeSet};

use base::key::common_length;
use base::{Key, Span};
use catalog::{KeyOwner, Place};

/// Two indexes are judged by at least so many transactions.
const VOTES_MIN: usize = 4;
/// Each of them adds a range to each part, and a Raft group has a limited number.
const INDEXES_MAX: usize = 64;

/// The index of a key. `None` for system keys and in shards.
fn unsharded_index(key: &Key) -> Option<KeyOwner<'_>> {
    KeyOwner::of(key.as_bytes()).filter(|owner| owner.place == Place::Unsharded && owner.index.is_some())
}

/// Its prefix.
pub fn index_prefix(key: &Key) -> Option<&[u8]> {
    unsharded_index(key).map(|index| index.prefix)
}

/// Their prefixes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AlignedIndexes(BTreeSet<Vec<u8>>);

impl AlignedIndexes {
    /// From the keys of some transactions. Each has at most one key of an index.
    pub fn of(footprints: &[Vec<Key>]) -> AlignedIndexes {
        // For two indexes: the second key in the last transaction with both, the votes, and the lead of those in favour.
        let mut pairs: BTreeMap<[&[u8]; 2], (&[u8], usize, isize)> = BTreeMap::new();
        for keys in footprints {
            let keys: Vec<_> =
                keys.iter().filter_map(unsharded_index).map(|index| (index.prefix, index.rest)).collect();
            for (at, (low, first)) in keys.iter().enumerate() {
                for (high, second) in &keys[at + 1..] {
                    let vote = |(foreign, votes, lead): &mut (_, usize, isize)| {
                        let foreign = std::mem::replace(foreign, *second);
                        *lead += common_length(first, second).cmp(&common_length(first, foreign)) as isize;
                        *votes += 1;
                    };
                    pairs.entry([low, high]).and_modify(vote).or_insert((second, 0, 0));
                }
            }
        }
        pairs.retain(|_, (_, votes, lead)| *votes >= VOTES_MIN && 2 * *lead > votes.cast_signed());
        let indexes: BTreeSet<Vec<u8>> = pairs.into_keys().flatten().map(<[u8]>::to_vec).collect();
        AlignedIndexes(indexes.into_iter().take(INDEXES_MAX).collect())
    }

    /// What follows the prefix of a key, if its index is one of these.
    pub fn value<'k>(&self, key: &'k Key) -> Option<&'k [u8]> {
        unsharded_index(key).filter(|index| self.0.contains(index.prefix)).map(|index| index.rest)
    }

    /// The keys of these indexes from one value up to another, or up to their ends.
    pub fn spans(&self, from: &Key, to: Option<&Key>) -> impl Iterator<Item = Span> {
        self.0.iter().map(move |index| {
            let at = |value: &Key| Key::from([index, value.as_bytes()].concat());
            Span::new(at(from), to.map_or_else(|| Key::from(index.clone()).prefix_end(), at))
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use base::env::Rng;
    use datum::Datum;

    use super::*;

    pub(crate) fn key(table: u32, columns: &[u64]) -> Key {
        let mut bytes = Place::Unsharded.prefix(table, Some(1)).as_bytes().to_vec();
        for value in columns {
            datum::key::encode(&Datum::Int4(*value as i32), false, false, &mut bytes).unwrap();
        }
        Key::from(bytes)
    }

    /// The tables 1 to 3 begin with one of 180 tenants, and table 4 does not.
    pub(crate) fn order(rng: &Rng) -> Vec<Key> {
        let tenant = rng.below(180);
        (1..=4)
            .map(|table| key(table, &[if table < 4 { tenant } else { rng.below(180) }, rng.below(200)]))
            .collect()
    }

    #[test]
    fn only_indexes_that_begin_with_the_tenant_are_aligned() {
        for seed in 0..50 {
            let rng = Rng::new(seed);
            let aligned = AlignedIndexes::of(&(0..12).map(|_| order(&rng)).collect::<Vec<_>>());
            assert_eq!(
                [1, 2, 3, 4].map(|table| aligned.value(&key(table, &[7])).is_some()),
                [true, true, true, false]
            );
        }
    }
}
