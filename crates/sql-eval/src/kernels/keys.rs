//! The keys of groups and of joins as columns: their hashes, and their search in a table of keys.
//!
//! Each loop does one thing for all rows. No row then waits for the one before it, so the processor fetches the slots
//! and the keys of many rows from memory at the same time.

use std::hash::Hasher;

use datum::hash::KeyHasher;
use datum::value::Datum;

use super::column::{BATCH_ROWS, Cell, Column, Form, Frame, Kind, is_same_text};
use super::node::Node;
use super::rows::StoredRows;
use crate::grouping::GroupIndex;

/// In place of the number of a key, or of a row of a table.
pub(super) const NONE: u32 = u32::MAX;

/// A column with its type.
#[derive(Clone, Copy)]
pub(super) struct Typed<'f> {
    pub kind: Kind,
    pub cells: &'f Column,
}

/// The keys of some rows. The results have one entry for each of these rows, in their order.
pub(super) struct Keys<'f> {
    pub columns: &'f [Typed<'f>],
    pub texts: &'f StoredRows,
    pub rows: &'f [u8],
}

impl<'f> Typed<'f> {
    /// The column of a node that is evaluated.
    pub fn of(node: &Node, frame: &'f Frame) -> Typed<'f> {
        Typed { kind: node.kind, cells: &frame.columns[node.column] }
    }

    #[inline(always)]
    pub fn cell(self, row: u8) -> Cell {
        self.cells[usize::from(row)]
    }

    #[inline]
    pub fn datum(self, row: u8, texts: &StoredRows) -> Datum {
        self.kind.datum(self.cell(row), texts)
    }

    /// Writes what [`datum::hash::hash_key`] writes for the value of a row.
    #[inline(always)]
    pub fn hash_into(self, row: u8, texts: &StoredRows, hasher: &mut KeyHasher) {
        let cell = self.cell(row);
        if !cell.is_null && self.kind.form() == Form::Word {
            hasher.write_i64(cell.word);
        } else if !cell.is_null && self.kind == Kind::Text {
            hasher.write_text(texts.text(cell));
        } else {
            self.hash_other(row, texts, hasher);
        }
    }

    #[inline(never)]
    fn hash_other(self, row: u8, texts: &StoredRows, hasher: &mut KeyHasher) {
        self.datum(row, texts).hash_into(hasher);
    }

    /// Whether a row has this value. NULL equals NULL.
    #[inline(always)]
    fn has(self, row: u8, texts: &StoredRows, value: &Datum) -> bool {
        let cell = self.cell(row);
        match (value, self.kind) {
            _ if cell.is_null => value.is_null(),
            (Datum::Int8(int), Kind::Int8) | (Datum::TimestampTz(int), Kind::TimestampTz) => {
                *int == cell.word
            }
            (Datum::Int4(int), Kind::Int4) | (Datum::Date(int), Kind::Date) => i64::from(*int) == cell.word,
            (Datum::Text(text), Kind::Text) => is_same_text(text.as_bytes(), texts.text(cell)),
            _ => self.has_other(row, texts, value),
        }
    }

    #[inline(never)]
    fn has_other(self, row: u8, texts: &StoredRows, value: &Datum) -> bool {
        *value == self.datum(row, texts)
    }
}

impl Keys<'_> {
    /// The [`datum::hash::hash_key`] of each key.
    #[inline(never)]
    pub fn hashes(&self) -> [u64; BATCH_ROWS] {
        let mut hashers: [KeyHasher; BATCH_ROWS] = std::array::from_fn(|_| KeyHasher::default());
        for column in self.columns {
            for (hasher, &row) in hashers.iter_mut().zip(self.rows) {
                column.hash_into(row, self.texts, hasher);
            }
        }
        let mut hashes = [0; BATCH_ROWS];
        for (hash, hasher) in hashes.iter_mut().zip(&hashers[..self.rows.len()]) {
            *hash = hasher.finish();
        }
        hashes
    }

    /// The number of each key in a table, or [`NONE`]. `known` has the values of the table's keys, key by key.
    #[inline(never)]
    pub fn find(&self, hashes: &[u64], index: &GroupIndex, known: &[Datum]) -> [u32; BATCH_ROWS] {
        let width = self.columns.len();
        let number = |key: Option<usize>| key.map_or(NONE, |key| key as u32);
        let mut found = [NONE; BATCH_ROWS];
        // The first key with the same upper half of the hash is nearly always the right one.
        for (found, hash) in found.iter_mut().zip(&hashes[..self.rows.len()]) {
            *found = number(index.find(*hash, |_| true));
        }
        for ((found, hash), &row) in found.iter_mut().zip(hashes).zip(self.rows) {
            let is_key = |key: usize| self.has(row, &known[key * width..][..width]);
            if *found != NONE && !is_key(*found as usize) {
                *found = number(index.find(*hash, is_key));
            }
        }
        found
    }

    /// Whether a row has this key. NULL equals NULL.
    #[inline(always)]
    pub fn has(&self, row: u8, key: &[Datum]) -> bool {
        self.columns.iter().zip(key).all(|(column, value)| column.has(row, self.texts, value))
    }

    /// Whether the key of a row contains a NULL.
    #[inline(always)]
    pub fn has_null(&self, row: u8) -> bool {
        self.columns.iter().any(|column| column.cell(row).is_null)
    }
}
