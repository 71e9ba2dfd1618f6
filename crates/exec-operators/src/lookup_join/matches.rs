//! [`Matches`]: the rows that a [`KeyScan`] has found, given out as the lookups would have done (CC7).
//!
//! The rows of a key come in the order of the index. What its lookup would have read enters the read set, and no more.

use std::ops::Range;
use std::sync::Arc;

use base::memory::Reservation;
use base::{Key, Span};
use datum::{Batch, Datum, Error, Result, RowLayout};
use exec_state::basics::planted::{self, Bug};
use txn::UnrecordedRead;

use super::key_scan::{KeyScan, KeySet};
use crate::filter::filter_batch;
use crate::{BATCH_ROWS, Cx, row_bytes};

/// A lookup that may stop early reads so many times more rows in each step.
const PIECE_GROWTH: usize = 4;
/// So many rows are grouped between two yield points.
const GROUPED_ROWS: usize = 1 << 16;
/// The table's rows of one key are sorted without a yield point. With more, the scan is dropped.
const SORTED_ROWS_MAX: usize = 1 << 15;

pub(super) struct Matches {
    scan: Arc<KeyScan>,
    keys: KeySet,
    read: UnrecordedRead,
    rows: Batch,
    /// For each row, the number of its key and its position. [`Matches::group`] sorts them.
    entries: Vec<(u32, u32)>,
    /// The entries of each key. Before [`Matches::group`], only their number is right.
    ranges: Vec<Range<usize>>,
    /// Those of the current key that are left, and how many of them come next.
    rest: Range<usize>,
    piece_rows: usize,
    /// A row of the table, from which keys are encoded.
    table_row: Vec<Datum>,
    memory: Reservation,
}

impl Matches {
    pub fn new(scan: Arc<KeyScan>, keys: KeySet, read: UnrecordedRead, cx: &Cx<'_>) -> Matches {
        Matches {
            rows: Batch::new(scan.columns.len()),
            entries: Vec::new(),
            ranges: vec![0..0; keys.count()],
            rest: 0..0,
            piece_rows: 0,
            table_row: vec![Datum::Null; scan.index.width as usize],
            memory: cx.state.memory.reservation(),
            scan,
            keys,
            read,
        }
    }

    /// Adds those rows of a page that have one of the keys. Returns false if there is no room for them.
    pub fn add(&mut self, page: &Batch, bytes_max: u64) -> bool {
        let mut bytes = 0;
        for row in page.rows() {
            if let Some(number) = self.keys.number(&row[..self.scan.key_width]) {
                self.ranges[number].end += 1;
                if self.scan.table.is_some() && self.ranges[number].end > SORTED_ROWS_MAX {
                    return false;
                }
                self.entries.push((number as u32, self.rows.len() as u32));
                self.rows.push_row(row);
                bytes += row_bytes(row);
            }
        }
        self.memory.bytes() + bytes <= bytes_max
            && self.memory.is_half_free_after(bytes)
            && self.memory.grow(bytes).is_ok()
    }

    /// After the last page. The rows of a key keep their order.
    pub async fn group(&mut self, cx: &mut Cx<'_>) -> Result<()> {
        let mut start = 0;
        for range in &mut self.ranges {
            let count = std::mem::replace(range, start..start).len();
            start += count;
        }
        let found = std::mem::replace(&mut self.entries, vec![(0, 0); start]);
        for some in found.chunks(GROUPED_ROWS) {
            for entry in some {
                let range = &mut self.ranges[entry.0 as usize];
                self.entries[range.end] = *entry;
                range.end += 1;
            }
            cx.yield_point().await?;
        }
        Ok(())
    }

    /// Whether [`Matches::next`] may be called. After a move of the snapshot only rows that are in the read set are left,
    /// because the move has validated them.
    pub fn is_usable(&self, is_first: bool, cx: &Cx<'_>) -> bool {
        cx.tx.txn().is_at(self.read) || (!is_first && self.scan.first_rows.is_none())
    }

    /// The first or the next rows of a key, and whether it may have more.
    pub async fn next(&mut self, key: &[Datum], is_first: bool, cx: &mut Cx<'_>) -> Result<(Batch, bool)> {
        if is_first {
            self.begin(key)?;
        }
        let (whole, wanted) = (self.rest.clone(), self.piece_rows);
        let piece = whole.start..whole.end.min(whole.start + wanted);
        self.rest.start = piece.end;
        self.piece_rows = (wanted * PIECE_GROWTH).min(BATCH_ROWS.get());
        let has_more = if self.scan.first_rows.is_some() {
            // A lookup with a full page has not seen yet whether the key has further rows.
            let is_full = piece.len() == wanted;
            self.record(key, piece.clone(), is_full, cx)?;
            is_full
        } else {
            if is_first {
                self.record(key, whole, false, cx)?;
            }
            !self.rest.is_empty()
        };
        let scan = &*self.scan;
        let rows = self.entries[piece].iter().map(|entry| self.rows.row(entry.1 as usize));
        let Some(kept) = &scan.kept else {
            let mut out = Batch::with_capacity(scan.output.len(), rows.len());
            rows.for_each(|row| out.push(scan.output.iter().map(|at| row[*at].clone())));
            return Ok((out, has_more));
        };
        let mut out = Batch::with_capacity(scan.columns.len(), rows.len());
        rows.for_each(|row| out.push_row(row));
        Ok((filter_batch(out, kept, cx).await?.pick(&scan.output), has_more))
    }

    fn begin(&mut self, key: &[Datum]) -> Result<()> {
        let number =
            self.keys.number(key).ok_or_else(|| Error::internal("a scan was not made for this key"))?;
        self.rest = self.ranges[number].clone();
        self.piece_rows = self.scan.first_rows.unwrap_or(BATCH_ROWS.get());
        if self.scan.table.is_some() && self.rest.len() > 1 && !planted::on(Bug::KeyScanInTableOrder) {
            let index = self.scan.index.clone();
            let keyed = self.rest.clone().map(|at| Ok((self.key_in(&index, at)?, self.entries[at])));
            let mut keyed = keyed.collect::<Result<Vec<_>>>()?;
            keyed.sort_unstable();
            for (entry, (_, sorted)) in self.entries[self.rest.clone()].iter_mut().zip(keyed) {
                *entry = sorted;
            }
        }
        Ok(())
    }

    /// Adds the reads of a lookup that has found these entries to the read set. `is_cut`: it has stopped at the last one.
    fn record(&mut self, key: &[Datum], entries: Range<usize>, is_cut: bool, cx: &mut Cx<'_>) -> Result<()> {
        let scan = self.scan.clone();
        let mut span = scan.span_of(key)?;
        if is_cut {
            span.end = Key::from(self.key_in(&scan.index, entries.end - 1)?).next();
        }
        cx.tx.record_used(span);
        if let Some(table) = &scan.table {
            for at in entries {
                cx.tx.record_used(Span::point(Key::from(self.key_in(table, at)?)));
            }
        }
        Ok(())
    }

    /// The key that the row of an entry has in the index or in the table.
    fn key_in(&mut self, layout: &RowLayout, entry: usize) -> Result<Vec<u8>> {
        let row = self.rows.row(self.entries[entry].1 as usize);
        for (ordinal, value) in self.scan.columns.iter().zip(row) {
            if layout.key.iter().any(|column| column.ordinal == *ordinal) {
                self.table_row[*ordinal as usize] = value.clone();
            }
        }
        layout.encode_key(&self.table_row)
    }
}
