//! [`StoredRows`]: copies of the keys and values of a batch. A scan has the bytes of a row only until its next step.
//!
//! ```text
//!   texts of constants │ key · value · key · value … │ texts that kernels have made
//! ```
//! So each text of a column is a position and a length in one buffer.
//!
//! A batch can be a part of a [stripe](super::stripe) instead. Then it has no copies, and rebuilds a row on request.

use datum::error::Result;

use super::column::{BATCH_ROWS, Cell};
use super::stripe::StripeRows;
use crate::program::KeyUnpacker;

/// A larger row costs more to copy than kernels save.
pub(crate) const ROW_BYTES_MAX: usize = 2 << 10;
/// A batch ends at this size, so that it stays in the processor's cache.
const BATCH_BYTES: usize = 48 << 10;
/// The size of the buffer beyond which it takes no further text.
const BYTES_MAX: usize = 1 << 20;

/// Gives the keys of a scan the form that a layout reads.
#[derive(Clone, Debug)]
pub(crate) struct KeyReader {
    unpack: Option<KeyUnpacker>,
    key: Vec<u8>,
}

impl KeyReader {
    pub fn new(unpack: Option<KeyUnpacker>) -> KeyReader {
        KeyReader { unpack, key: Vec::new() }
    }

    #[inline]
    pub fn read<'k>(&'k mut self, stored: &'k [u8]) -> Result<&'k [u8]> {
        let Some(unpack) = self.unpack else { return Ok(stored) };
        self.key.clear();
        unpack(stored, &mut self.key).map_err(datum::key::corrupt)?;
        Ok(&self.key)
    }
}

/// Where the key and the value of a row begin, and where the value ends.
#[derive(Clone, Copy, Debug, Default)]
struct Extent {
    key: u32,
    value: u32,
    end: u32,
}

#[derive(Debug)]
pub(crate) struct StoredRows {
    /// Longer than its contents. It always has room for the next row.
    bytes: Vec<u8>,
    len: usize,
    /// Where the constants end.
    start: usize,
    extents: [Extent; BATCH_ROWS],
    count: usize,
    count_max: usize,
    keeps_values: bool,
    stripe: Option<StripeRows>,
    /// The key and the value that were last rebuilt from the stripe.
    rebuilt: (Vec<u8>, Vec<u8>),
}

impl StoredRows {
    /// A buffer that takes the texts of constants, until [`StoredRows::open`].
    pub(super) fn new() -> StoredRows {
        let extents = [Extent::default(); BATCH_ROWS];
        StoredRows {
            bytes: Vec::new(),
            len: 0,
            start: 0,
            extents,
            count: 0,
            count_max: 0,
            keeps_values: true,
            stripe: None,
            rebuilt: Default::default(),
        }
    }

    /// Makes room for rows behind the constants.
    pub(super) fn open(&mut self, keeps_values: bool) {
        let mut bytes = vec![0; self.len + BATCH_BYTES + ROW_BYTES_MAX];
        bytes[..self.len].copy_from_slice(&self.bytes[..self.len]);
        (self.bytes, self.start, self.keeps_values) = (bytes, self.len, keeps_values);
    }

    /// Begins a batch of at most so many rows.
    pub fn restart(&mut self, count_max: usize) {
        (self.len, self.count, self.count_max) = (self.start, 0, count_max.min(BATCH_ROWS));
        self.stripe = None;
    }

    /// Begins a batch of these rows. No others can be added.
    pub fn restart_with(&mut self, rows: StripeRows) {
        (self.len, self.count, self.count_max) = (self.start, rows.positions.len(), 0);
        self.stripe = Some(rows);
    }

    /// The rows of the batch, if they are those of a stripe.
    #[inline(always)]
    pub(super) fn stripe(&self) -> Option<&StripeRows> {
        self.stripe.as_ref()
    }

    /// Adds a row of at most [`ROW_BYTES_MAX`]. Returns whether there is room for another one.
    #[inline(always)]
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> bool {
        let (start, middle) = (self.len, self.len + key.len());
        self.bytes[start..middle].copy_from_slice(key);
        self.len = middle;
        if self.keeps_values {
            self.len += value.len();
            self.bytes[middle..self.len].copy_from_slice(value);
        }
        self.extents[self.count] = Extent { key: start as u32, value: middle as u32, end: self.len as u32 };
        self.count += 1;
        self.count < self.count_max && self.len < self.start + BATCH_BYTES
    }

    #[inline(always)]
    pub fn count(&self) -> usize {
        self.count
    }

    #[inline(always)]
    pub fn key(&mut self, row: u8) -> &[u8] {
        if let Some(stripe) = &self.stripe {
            stripe.rebuild_key(usize::from(row), &mut self.rebuilt.0);
            return &self.rebuilt.0;
        }
        let Extent { key, value, .. } = self.extents[usize::from(row)];
        &self.bytes[key as usize..value as usize]
    }

    /// The key and the value of a row.
    #[inline(always)]
    pub fn row(&mut self, row: u8) -> (&[u8], &[u8]) {
        if let Some(stripe) = &self.stripe {
            stripe.rebuild_key(usize::from(row), &mut self.rebuilt.0);
            stripe.rebuild_value(usize::from(row), &mut self.rebuilt.1);
            return (&self.rebuilt.0, &self.rebuilt.1);
        }
        let Extent { key, value, end } = self.extents[usize::from(row)];
        (&self.bytes[key as usize..value as usize], &self.bytes[value as usize..end as usize])
    }

    /// Where the value of a row begins and ends in [`StoredRows::bytes`].
    #[inline(always)]
    pub(super) fn value_extent(&self, row: u8) -> (usize, usize) {
        let Extent { value, end, .. } = self.extents[usize::from(row)];
        (value as usize, end as usize)
    }

    #[inline(always)]
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The bytes of a text or a uuid.
    #[inline(always)]
    pub(super) fn text(&self, cell: Cell) -> &[u8] {
        &self.bytes[cell.word as usize..][..cell.extra as usize]
    }

    /// Keeps a text for a cell. `None` if there is no room.
    pub(super) fn add_text(&mut self, text: &[u8]) -> Option<Cell> {
        let (start, end) = (self.len, self.len + text.len());
        if end > BYTES_MAX {
            return None;
        }
        if end > self.bytes.len() {
            self.bytes.resize(end.next_power_of_two(), 0);
        }
        self.bytes[start..end].copy_from_slice(text);
        self.len = end;
        Some(Cell::text(start, text.len()))
    }
}
