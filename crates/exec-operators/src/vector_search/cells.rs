//! [`CellScan`]: reads the cells of a vector index, the nearest first, and picks the entries with the best estimates.
//!
//! Leaseholders return an estimate for each entry, and the choice is made here. So it does not depend on ranges, pages or
//! threads (VX6), and a later round reads no cell again.

use std::sync::Arc;

use base::memory::Reservation;
use base::{Key, Span};
use catalog::{IndexDescriptor, IndexId, IndexLayout, TableLayout};
use datum::{Datum, Error, Result};
use exec_state::basics::bounds::keep_filtered_shards;
use exec_state::basics::error::corrupt;
use exec_state::basics::planted::{self, Bug};
use exec_state::session::counters::ScanTarget;
use proto::ScanRows;
use sql_eval::program::{EstimatedEntry, Output};
use sql_eval::{Expr, Program};
use txn::{OwnWrites, ScanOptions};
use vector_codes::{Cell, Query};

use crate::Cx;
use crate::homes::Access;

/// The candidates are picked from at least so many times as many entries, also if the nearest cells are small.
const ENTRIES_FOR_CANDIDATE: usize = 4;

pub(super) struct CellScan {
    table: Arc<TableLayout>,
    index: IndexId,
    target: ScanTarget,
    /// It may rule out regions.
    filter: Option<Expr>,
    query: Query,
    /// All cells, the nearest first.
    cells: Vec<Cell>,
    cells_read: usize,
    /// What the leaseholders have returned.
    pages: Vec<Arc<[u8]>>,
    /// The entries in these that have not been taken.
    entries: Vec<Entry>,
    memory: Reservation,
}

#[derive(Clone, Copy)]
struct Entry {
    estimate: f32,
    page: u32,
    offset: u32,
}

impl CellScan {
    /// `None` if the index knows no distances from this value.
    pub fn new(
        table: Arc<TableLayout>,
        index: &IndexDescriptor,
        vector: &Datum,
        filter: Option<Expr>,
        cx: &Cx<'_>,
    ) -> Result<Option<CellScan>> {
        let elements = catalog::vector_elements(vector)?;
        let query = index.cells().zip(elements).and_then(|(own, elements)| own.codebook.query(&elements));
        Ok(query.map(|query| CellScan {
            index: index.id,
            target: ScanTarget::index(&table.table, index),
            table,
            filter,
            cells: query.nearest_cells(),
            query,
            cells_read: 0,
            pages: Vec::new(),
            entries: Vec::new(),
            memory: cx.state.memory.reservation(),
        }))
    }

    pub fn cells_read(&self) -> usize {
        self.cells_read
    }

    /// Whether all entries have been taken.
    pub fn is_exhausted(&self) -> bool {
        self.entries.is_empty() && self.cells_read == self.cells.len()
    }

    /// The sorted keys of the rows of the best `count` entries that are left in at least so many of the nearest cells.
    /// `None` if there is no memory for the entries.
    pub async fn take(&mut self, count: usize, cells: usize, cx: &mut Cx<'_>) -> Result<Option<Vec<Key>>> {
        let entries_min = count.saturating_mul(ENTRIES_FOR_CANDIDATE);
        let mut end = cells.max(1).min(self.cells.len());
        loop {
            if end > self.cells_read && !self.read_up_to(end, cx).await? {
                return Ok(None);
            }
            if self.entries.len() >= entries_min || self.cells_read == self.cells.len() {
                break;
            }
            end = (2 * self.cells_read).min(self.cells.len());
        }
        let keys = self.take_best(count)?;
        let bytes = keys.iter().map(|key| (key.as_bytes().len() + size_of::<Key>()) as u64).sum();
        Ok(self.memory.grow(bytes).is_ok().then_some(keys))
    }

    fn layout(&self) -> Result<&IndexLayout> {
        self.table.index(self.index).ok_or_else(|| Error::internal("a vector index has no layout"))
    }

    /// The spans of these cells. Neighbours share one.
    fn spans(&self, cells: &[Cell]) -> Result<Vec<Span>> {
        let (index, mut spans) = (self.layout()?, Vec::new());
        for run in cells.chunk_by(|a, b| b - a == 1) {
            spans.extend(index.cell_spans(run[0], run[run.len() - 1])?);
        }
        keep_filtered_shards(&mut spans, &index.layout, self.filter.as_ref());
        Ok(spans)
    }

    /// Reads further cells, all in one batch if they fit. Returns false if there is no memory for their entries.
    async fn read_up_to(&mut self, end: usize, cx: &mut Cx<'_>) -> Result<bool> {
        let mut cells = self.cells[self.cells_read..end].to_vec();
        cells.sort_unstable();
        self.cells_read = end;
        let spans = self.spans(&cells)?;
        cx.require_home_spans(&self.table.table, &spans, Access::Read)?;
        let output = Output::Estimates(self.query.encode(&cells).into());
        let program = Program { layout: self.layout()?.layout.clone(), filter: None, output };
        let options = ScanOptions {
            program: Some(Arc::new(program)),
            plain: true,
            untracked: planted::on(Bug::CellsNotInReadSet),
            own_writes: match planted::on(Bug::CandidatesWithoutOwnWrites) {
                true => OwnWrites::Ignored,
                false => OwnWrites::BeforeStatement,
            },
            ..ScanOptions::default()
        };
        for (at, span) in spans.iter().enumerate() {
            cx.tx.read_first_pages(span, &spans[at + 1..], &options).await;
            let mut stream = cx.tx.scan(span.clone(), options.clone());
            while let Some(page) = cx.tx.next_page(&mut stream).await? {
                let ScanRows::Program(batch) = page else {
                    return Err(corrupt("a scan with a program returned raw rows"));
                };
                cx.counters().scanned(self.target, 0, stream.last_examined());
                for packed in batch.values() {
                    if !self.add_page(packed)? {
                        return Ok(false);
                    }
                }
                cx.yield_point().await?;
            }
        }
        Ok(true)
    }

    fn add_page(&mut self, packed: &Datum) -> Result<bool> {
        let Datum::Bytea(packed) = packed else { return Err(corrupt("estimates are not bytes")) };
        let (page, before) = (self.pages.len() as u32, self.entries.len());
        let mut rest: &[u8] = packed;
        while !rest.is_empty() {
            let offset = (packed.len() - rest.len()) as u32;
            self.entries.push(Entry { estimate: EstimatedEntry::take(&mut rest)?.estimate, page, offset });
        }
        self.pages.push(packed.clone());
        let bytes = packed.len() + (self.entries.len() - before) * size_of::<Entry>();
        Ok(self.memory.grow(bytes as u64).is_ok())
    }

    fn take_best(&mut self, count: usize) -> Result<Vec<Key>> {
        let pages = &self.pages;
        let whole =
            |entry: &Entry| EstimatedEntry::take(&mut &pages[entry.page as usize][entry.offset as usize..]);
        let left = self.entries.len().saturating_sub(count);
        if (1..self.entries.len()).contains(&left) {
            // The best come last. Of equal estimates, the lower key is better.
            let key = |entry: &Entry| whole(entry).ok().map(|whole| whole.key);
            let ties = |a: &Entry, b: &Entry| match planted::on(Bug::TiesByPage) {
                true => b.offset.cmp(&a.offset),
                false => key(b).cmp(&key(a)),
            };
            self.entries.select_nth_unstable_by(left, |a, b| {
                b.estimate.total_cmp(&a.estimate).then_with(|| ties(a, b))
            });
        }
        let best = self.entries.split_off(left);
        let index = &self.layout()?.layout;
        let is_key = |ordinal: u32| self.table.primary.key.iter().any(|column| column.ordinal == ordinal);
        let decoder = index.decoder_into(index.width as usize, |ordinal| is_key(ordinal).then_some(ordinal));
        let mut row = vec![Datum::Null; index.width as usize];
        let mut key = index.prefix.to_vec();
        let mut keys = Vec::with_capacity(best.len());
        for entry in &best {
            let entry = whole(entry)?;
            key.truncate(index.prefix.len());
            key.extend_from_slice(entry.key);
            decoder.decode_over(&key, entry.value, &mut row)?;
            keys.push(self.table.row_key(&row)?);
        }
        keys.sort_unstable();
        Ok(keys)
    }
}
