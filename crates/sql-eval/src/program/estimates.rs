//! [`Estimates`]: what a scan of a vector index returns. Since cluster version 9.
//!
//! A search reads thousands of entries, and needs about a hundred. So an entry becomes no row and no [`Datum`]: its
//! estimated distance and its key are appended to one `bytea`.
//!
//! ```text
//!   an entry   estimate (4 bytes) · length · key without the prefix · length · value without the code
//! ```

use base::encoding::DecodeError;
use bytes::Bytes;
use datum::batch::Batch;
use datum::codec::{self, take_slice, take_varint};
use datum::error::{Error, Result, sqlstate};
use datum::row::{EntryCursor, RowLayout};
use datum::value::Datum;
use datum::wire::put_slice;

/// The output of [`super::Output::Estimates`] so far.
#[derive(Debug)]
pub(super) struct Estimates {
    query: Bytes,
    packed: Vec<u8>,
}

impl Estimates {
    pub(super) fn new(query: Bytes) -> Estimates {
        Estimates { query, packed: Vec::new() }
    }

    /// Adds an entry of the index with this layout.
    #[inline]
    pub(super) fn add(&mut self, layout: &RowLayout, key: &[u8], value: &[u8]) -> Result<()> {
        let (head, code) = split_value(layout, value).ok_or_else(unreadable)?;
        self.packed.extend_from_slice(&vector_codes::estimate(&self.query, code).to_le_bytes());
        put_slice(&mut self.packed, key.get(layout.prefix.len()..).ok_or_else(unreadable)?);
        put_slice(&mut self.packed, head);
        Ok(())
    }

    pub(super) fn bytes(&self) -> usize {
        self.packed.len()
    }

    /// One row, or none without entries.
    pub(super) fn finish(self) -> Batch {
        let mut batch = Batch::new(1);
        if !self.packed.is_empty() {
            batch.push([Datum::bytea(self.packed)]);
        }
        batch
    }
}

/// The start of an entry's value, which has the key columns that its key stores incompletely, and the code.
#[inline]
fn split_value<'v>(layout: &RowLayout, value: &'v [u8]) -> Option<(&'v [u8], &'v [u8])> {
    let mut columns = EntryCursor::new(value, 0, value.len(), layout.key.len())?;
    let head = value.get(..columns.position())?;
    let at = columns.find(value, layout.value.last()?.id).ok()??;
    let mut entry = value.get(at..)?;
    let has_bytes = (take_varint(&mut entry).ok()? & 7) == codec::BYTES;
    Some((head, if has_bytes { take_slice(&mut entry).ok()? } else { &[] }))
}

#[cold]
fn unreadable() -> Error {
    Error::new(sqlstate::DATA_CORRUPTED, "an entry of a vector index cannot be read")
}

/// One entry in the output of [`super::Output::Estimates`].
#[derive(Clone, Copy, Debug)]
pub struct EstimatedEntry<'a> {
    /// A nearer entry probably has a smaller one.
    pub estimate: f32,
    /// The key of the entry, without the prefix of its index.
    pub key: &'a [u8],
    /// Enough of its value to decode its key columns.
    pub value: &'a [u8],
}

impl<'a> EstimatedEntry<'a> {
    /// Takes the first entry from the `bytea` of an output. XX001 if it is invalid.
    #[inline]
    pub fn take(packed: &mut &'a [u8]) -> Result<EstimatedEntry<'a>> {
        EstimatedEntry::decode(packed).map_err(|_| unreadable())
    }

    #[inline]
    fn decode(packed: &mut &'a [u8]) -> std::result::Result<EstimatedEntry<'a>, DecodeError> {
        let whole: &'a [u8] = packed;
        let (estimate, rest) = whole.split_first_chunk().ok_or(DecodeError("too short"))?;
        *packed = rest;
        let key = take_slice(packed)?;
        Ok(EstimatedEntry { estimate: f32::from_le_bytes(*estimate), key, value: take_slice(packed)? })
    }
}
