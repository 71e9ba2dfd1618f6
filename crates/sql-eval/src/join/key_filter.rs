//! [`KeyFilter`]: a Bloom filter of the values that one key column of a build side has.
//!
//! A value sets four bits of one word, so a test reads memory once. With 16 bits for each value, about one in 200 other
//! values passes. Filters are sent between nodes: a change of [`hash_key`] or of the bits needs a new kind of filter.

use std::sync::Arc;

use datum::hash::hash_key;
use datum::types::Type;
use datum::value::Datum;

use crate::kernels::Kind;

const VALUES_PER_WORD: usize = 4;
/// A small filter costs nothing, and with more words fewer other values pass.
const WORDS_MIN: usize = 64;
/// A filter lists its integers if it has at most so many.
const LISTED_INTS_MAX: usize = 64;

/// A set of values that may have further members. NULL is never one.
#[derive(Debug)]
pub struct KeyFilter {
    /// Their number is a power of two.
    words: Vec<u64>,
    /// These two are not sent.
    int_range: Option<(i64, i64)>,
    ints: Vec<i64>,
}

/// Rows are needed only if this column passes the filter. Those that do not may be dropped, but need not be.
#[derive(Clone, Debug)]
pub struct ColumnFilter {
    /// Its position in the rows.
    pub column: usize,
    /// The values that are needed.
    pub keys: Arc<KeyFilter>,
}

impl ColumnFilter {
    /// The same for rows that have the column in another position.
    pub fn at(&self, column: usize) -> ColumnFilter {
        ColumnFilter { column, keys: self.keys.clone() }
    }
}

impl KeyFilter {
    /// Whether a scan can test a column of this type without decoding its rows.
    pub fn supports(ty: Type) -> bool {
        Kind::of(ty).is_some()
    }

    /// `None` unless the number of words is a power of two.
    pub(crate) fn from_words(words: Vec<u64>) -> Option<KeyFilter> {
        words.len().is_power_of_two().then_some(KeyFilter { words, int_range: None, ints: Vec::new() })
    }

    /// Its bits.
    pub fn words(&self) -> &[u64] {
        &self.words
    }

    /// The least and the greatest value, if there are values and all are integers.
    pub fn int_range(&self) -> Option<(i64, i64)> {
        self.int_range
    }

    /// All values in ascending order, if there are only a few and all are integers.
    pub fn few_ints(&self) -> Option<&[i64]> {
        (self.int_range.is_some() && self.ints.len() <= LISTED_INTS_MAX).then_some(self.ints.as_slice())
    }

    /// False if the value is certainly no member.
    pub(crate) fn admits(&self, value: &Datum) -> bool {
        !value.is_null() && self.admits_hash(hash_key(std::slice::from_ref(value)))
    }

    /// The same for the [`hash_key`] of a value that is not NULL.
    #[inline(always)]
    pub(crate) fn admits_hash(&self, hash: u64) -> bool {
        let (word, bits) = place(hash, self.words.len());
        (self.words[word] & bits) == bits
    }
}

/// The word of a hash, and its bits in it.
#[inline(always)]
fn place(hash: u64, words: usize) -> (usize, u64) {
    let bit = |shift: u32| 1_u64 << ((hash >> shift) & 63);
    ((hash >> 32) as usize & (words - 1), bit(0) | bit(6) | bit(12) | bit(18))
}

/// Collects the values of a [`KeyFilter`], whose size depends on their number.
#[derive(Debug, Default)]
pub struct KeyCollector {
    hashes: Vec<u64>,
    int_range: Option<(i64, i64)>,
    /// The distinct integers in ascending order, up to the first one that is too many.
    ints: Vec<i64>,
    has_other_types: bool,
}

impl KeyCollector {
    /// Adds a value. NULL is ignored.
    #[inline]
    pub fn add(&mut self, value: &Datum) {
        let int = match value {
            Datum::Null => return,
            Datum::Int2(int) => Some(i64::from(*int)),
            Datum::Int4(int) => Some(i64::from(*int)),
            Datum::Int8(int) => Some(*int),
            _ => None,
        };
        match int {
            Some(int) => {
                let (least, greatest) = self.int_range.unwrap_or((int, int));
                self.int_range = Some((least.min(int), greatest.max(int)));
                if self.ints.len() <= LISTED_INTS_MAX
                    && let Err(at) = self.ints.binary_search(&int)
                {
                    self.ints.insert(at, int);
                }
            }
            None => self.has_other_types = true,
        }
        let hash = hash_key(std::slice::from_ref(value));
        if self.hashes.last() != Some(&hash) {
            self.hashes.push(hash);
        }
    }

    /// Approximate memory use in bytes. The filter needs at most half of it.
    pub fn bytes(&self) -> usize {
        self.hashes.len() * size_of::<u64>()
    }

    /// The filter of the values.
    pub fn finish(self) -> KeyFilter {
        let count = self.hashes.len().div_ceil(VALUES_PER_WORD).max(WORDS_MIN).next_power_of_two();
        let mut words = vec![0; count];
        for hash in self.hashes {
            let (word, bits) = place(hash, count);
            words[word] |= bits;
        }
        KeyFilter { words, int_range: self.int_range.filter(|_| !self.has_other_types), ints: self.ints }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_members_pass_in_each_width_and_few_others() {
        let mut collector = KeyCollector::default();
        (0..4096).for_each(|n| collector.add(&Datum::Int4(7 * n)));
        collector.add(&Datum::Null);
        let filter = collector.finish();
        assert_eq!(filter.int_range(), Some((0, 7 * 4095)));
        assert_eq!(filter.few_ints(), None);
        assert!((0..4096).all(|n| filter.admits(&Datum::Int8(7 * n))));
        assert!(filter.admits(&Datum::Int2(14)) && !filter.admits(&Datum::Null));
        assert!((0..4096).filter(|n| filter.admits(&Datum::Int4(7 * n + 1))).count() < 100);
    }
}
