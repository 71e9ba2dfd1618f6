//! [`JoinTable`]: rows by their keys.
//!
//! ```text
//!   key ── hash ──► number of the key ──► its first row ──► the following one ──► …
//! ```
//! The rows of a key keep their order. Neither a row nor a key needs an allocation of its own.

use datum::batch::Batch;
use datum::hash::hash_key;
use datum::value::Datum;

use crate::grouping::GroupIndex;

/// In place of the row that follows the last one of a key.
const END: u32 = u32::MAX;
/// The memory of a row and of a key, beside their values.
const ROW_BYTES: usize = 16;
const KEY_BYTES: usize = 48;

/// The rows of a build side. They are numbered in the order of their insertion.
#[derive(Debug)]
pub struct JoinTable {
    rows: Batch,
    /// For each row, the next one with its key.
    following: Vec<u32>,
    /// Each key once.
    keys: Batch,
    chains: Vec<Chain>,
    index: GroupIndex,
    longest_chain: u32,
    bytes: usize,
}

/// The rows of one key.
#[derive(Debug)]
struct Chain {
    first: u32,
    last: u32,
    len: u32,
}

impl JoinTable {
    /// An empty table for keys and rows of these widths.
    pub fn new(key_width: usize, width: usize) -> JoinTable {
        JoinTable {
            rows: Batch::new(width),
            following: Vec::new(),
            keys: Batch::new(key_width),
            chains: Vec::new(),
            index: GroupIndex::default(),
            longest_chain: 0,
            bytes: 0,
        }
    }

    /// Adds a row. A key with a NULL is kept too, but [`JoinTable::first`] never finds it.
    pub fn insert(&mut self, key: &[Datum], row: &[Datum]) {
        let size = |values: &[Datum]| values.iter().map(Datum::memory_size).sum::<usize>();
        let (at, hash) = (self.rows.len() as u32, hash_key(key));
        self.rows.push_row(row);
        self.following.push(END);
        self.bytes += size(row) + ROW_BYTES;
        let len = match self.find(hash, key) {
            Some(known) => {
                let chain = &mut self.chains[known];
                self.following[chain.last as usize] = at;
                (chain.last, chain.len) = (at, chain.len + 1);
                chain.len
            }
            None => {
                self.index.insert(hash, self.chains.len());
                self.keys.push_row(key);
                self.chains.push(Chain { first: at, last: at, len: 1 });
                self.bytes += size(key) + KEY_BYTES;
                1
            }
        };
        self.longest_chain = self.longest_chain.max(len);
    }

    /// Appends a column that has the number of each row, as a `bigint`.
    pub fn with_row_numbers(mut self) -> JoinTable {
        let mut rows = Batch::with_capacity(self.rows.width() + 1, self.rows.len());
        for number in 0..self.rows.len() {
            let values = self.rows.row_mut(number).iter_mut().map(std::mem::take);
            rows.push(values.chain([Datum::Int8(number as i64)]));
        }
        JoinTable { bytes: self.bytes + rows.len() * size_of::<Datum>(), rows, ..self }
    }

    #[inline(always)]
    fn find(&self, hash: u64, key: &[Datum]) -> Option<usize> {
        self.index.find(hash, |known| self.keys.row(known) == key)
    }

    /// The first row that matches a key.
    #[inline]
    pub fn first(&self, key: &[Datum]) -> Option<u32> {
        if key.iter().any(Datum::is_null) {
            return None;
        }
        self.find(hash_key(key), key).map(|known| self.chains[known].first)
    }

    /// Finds the numbers of [`JoinTable::keys`].
    pub(crate) fn index(&self) -> &GroupIndex {
        &self.index
    }

    /// The first row of the key with this number.
    #[inline(always)]
    pub(crate) fn first_of(&self, key: u32) -> u32 {
        // With one row for each key the numbers are equal, which saves a read from memory.
        if self.longest_chain == 1 { key } else { self.chains[key as usize].first }
    }

    /// The next row with the key of this one.
    #[inline]
    pub fn following(&self, row: u32) -> Option<u32> {
        Some(self.following[row as usize]).filter(|next| *next != END)
    }

    /// All rows.
    #[inline]
    pub fn rows(&self) -> &Batch {
        &self.rows
    }

    /// Each key once.
    pub fn keys(&self) -> &Batch {
        &self.keys
    }

    /// Each row with its key, key by key.
    pub fn entries(&self) -> Vec<(&[Datum], &[Datum])> {
        let mut entries = Vec::with_capacity(self.rows.len());
        for (key, chain) in self.keys.rows().zip(&self.chains) {
            let rows = std::iter::successors(Some(chain.first), |row| self.following(*row));
            entries.extend(rows.map(|row| (key, self.rows.row(row as usize))));
        }
        entries
    }

    /// The most rows that one key has.
    pub fn longest_chain(&self) -> u32 {
        self.longest_chain
    }

    /// Approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}
