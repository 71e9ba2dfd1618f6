//! [`SharedKeys`]: finds the delete and the insert of a transaction that a consumer knows by the same key.
//!
//! They have different stored keys if the row has changed its region, or if its table was rewritten. Both
//! have one timestamp, so a consumer that skips repeats would keep the delete, and lose the row.

use base::Key;
use bytes::Bytes;
use datum::Result;

use crate::history::History;
use crate::sorter::Sorter;

/// A record's kind and its number follow the consumer's key.
const SUFFIX_BYTES: usize = 1 + size_of::<u64>();

/// Sorts deletes and inserts by the keys of their consumer, in bounded memory.
pub(crate) struct SharedKeys {
    sorter: Sorter,
    count: u64,
    /// It was popped to find out whether it belongs to the record before it.
    next: Option<(Key, Bytes)>,
}

impl SharedKeys {
    pub fn new(history: &History) -> SharedKeys {
        SharedKeys { sorter: Sorter::new(history), count: 0, next: None }
    }

    pub fn push(&mut self, key: &[u8], is_insert: bool, record: Bytes) -> Result<()> {
        self.count += 1;
        let length = (key.len() as u64).to_be_bytes();
        let order = [&length[..], key, &[u8::from(is_insert)], &self.count.to_be_bytes()].concat();
        self.sorter.push(order, record)
    }

    /// The next record. If it is a delete, also the insert with the same key. Nothing is pushed after the first call.
    pub fn pop(&mut self) -> Result<Option<(Bytes, Option<Bytes>)>> {
        if self.count == 0 {
            return Ok(None);
        }
        let first = if self.next.is_some() { self.next.take() } else { self.sorter.pop()? };
        let Some((order, record)) = first else { return Ok(None) };
        self.next = self.sorter.pop()?;
        let (key, is_insert) = split(&order);
        let insert = self.next.take_if(|(next, _)| !is_insert && split(next) == (key, true));
        Ok(Some((record, insert.map(|(_, record)| record))))
    }
}

fn split(order: &Key) -> (&[u8], bool) {
    let (key, suffix) = order.as_bytes().split_at(order.as_bytes().len().saturating_sub(SUFFIX_BYTES));
    (key, suffix.first() == Some(&1))
}
