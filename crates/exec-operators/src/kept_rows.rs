//! [`KeptRows`]: the rows of a window's partition, or of a scrollable or held cursor. They are in memory up to work_mem,
//! and beyond that in a temporary file.

use std::collections::VecDeque;
use std::sync::Arc;

use base::memory::Reservation;
use datum::{Batch, Datum, Result};
use exec_state::node::Node;
use exec_state::session::SessionShared;

use super::spill::{SpillFile, block_bytes, corrupt, put_row, take_rows};
use super::{StatementState, row_bytes};

base::threshold! {
    /// The pages of spilled rows that a window or a cursor caches. The default is half of work_mem.
    CACHED_PAGES: usize = 32, Count "spill.cached_pages", drawn 1..=4;
    /// The pages that a window or a cursor spills at once, after the first ones.
    WRITTEN_PAGES: u64 = 8, Count "spill.written_pages", drawn 1..=4;
}

/// Rows in their original order, with random access.
pub struct KeptRows {
    pages: Vec<Page>,
    file: SpillFile,
    /// The rows after those of the pages.
    tail: Batch,
    tail_bytes: u64,
    len: usize,
    memory: Reservation,
    /// It counts the file.
    session: Arc<SessionShared>,
}

/// Rows in the file.
struct Page {
    /// The position of its first row.
    first: usize,
    at: u64,
    bytes: usize,
}

/// The pages that were read, the most recently used one first, each with the position of its first row.
#[derive(Default)]
pub struct PageCache(VecDeque<(usize, Batch)>);

impl KeptRows {
    pub fn new(width: usize, state: &StatementState) -> KeptRows {
        let file = SpillFile::new("rows");
        let (memory, session) = (state.memory.reservation(), state.session.shared.clone());
        KeptRows { pages: Vec::new(), file, tail: Batch::new(width), tail_bytes: 0, len: 0, memory, session }
    }

    /// How many rows there are.
    #[expect(clippy::len_without_is_empty, reason = "readers compare it with their position")]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Appends a row. After an error, the rows must not be read.
    #[inline]
    pub async fn push(
        &mut self,
        row: impl IntoIterator<Item = Datum>,
        work_mem: u64,
        node: &Node,
    ) -> Result<()> {
        self.tail.push(row);
        self.len += 1;
        self.tail_bytes += row_bytes(self.tail.row(self.tail.len() - 1));
        let page_bytes = block_bytes(work_mem) as u64;
        let bytes_max = if self.pages.is_empty() { work_mem } else { WRITTEN_PAGES.get() * page_bytes };
        // Reserve in steps, since all sessions of the node share the account.
        let lacking = self.tail_bytes.saturating_sub(self.memory.bytes());
        if self.tail_bytes > bytes_max || (lacking > page_bytes && self.memory.grow(lacking).is_err()) {
            Box::pin(self.write_tail(page_bytes, node)).await?;
        }
        Ok(())
    }

    async fn write_tail(&mut self, page_bytes: u64, node: &Node) -> Result<()> {
        let mut first = self.len - self.tail.len();
        let (mut encoded, mut start, mut bytes) = (Vec::new(), 0, 0);
        for (row, next) in self.tail.rows().zip(first + 1..) {
            put_row(row, &mut encoded)?;
            bytes += row_bytes(row);
            if bytes < page_bytes && next < self.len {
                continue;
            }
            self.pages.push(Page {
                first,
                at: self.file.size() + start as u64,
                bytes: encoded.len() - start,
            });
            (first, start, bytes) = (next, encoded.len(), 0);
            if start as u64 >= WRITTEN_PAGES.get() * page_bytes || next == self.len {
                self.file
                    .append(
                        std::mem::take(&mut encoded),
                        &node.temp_files,
                        &self.session,
                        &self.session.counters,
                    )
                    .await?;
                start = 0;
            }
        }
        (self.tail, self.tail_bytes) = (Batch::new(self.tail.width()), 0);
        self.memory.clear();
        Ok(())
    }

    /// The row at a position. The first is 0.
    #[inline]
    pub async fn row<'a>(&'a self, at: usize, cache: &'a mut PageCache, node: &Node) -> Result<&'a [Datum]> {
        let (rows, at) = self.page(at, cache, node).await?;
        Ok(rows.row(at))
    }

    /// The same, if that needs no read of the file.
    #[inline]
    pub(crate) fn in_memory<'a>(&'a self, at: usize, cache: &'a PageCache) -> Option<&'a [Datum]> {
        if let Some(in_tail) = at.checked_sub(self.len - self.tail.len()) {
            return (at < self.len).then(|| self.tail.row(in_tail));
        }
        let (first, rows) =
            cache.0.iter().find(|(first, rows)| (*first..first + rows.len()).contains(&at))?;
        Some(rows.row(at - first))
    }

    /// Reads at most `max` rows from row `from` on, forward or backward. Returns only rows of one page.
    pub async fn read(
        &self,
        from: usize,
        backward: bool,
        max: usize,
        cache: &mut PageCache,
        node: &Node,
    ) -> Result<Batch> {
        // A cursor does not come back to earlier pages soon.
        cache.0.truncate(1);
        let (rows, from) = self.page(from, cache, node).await?;
        let count = max.min(super::BATCH_ROWS.get()).min(if backward { from + 1 } else { rows.len() - from });
        let mut out = Batch::with_capacity(rows.width(), count);
        for i in 0..count {
            out.push_row(rows.row(if backward { from - i } else { from + i }));
        }
        Ok(out)
    }

    /// The page that has a row, and the row's position in it.
    #[inline]
    async fn page<'a>(
        &'a self,
        at: usize,
        cache: &'a mut PageCache,
        node: &Node,
    ) -> Result<(&'a Batch, usize)> {
        if at >= self.len {
            return Err(datum::Error::internal("a position is beyond the kept rows"));
        }
        if let Some(in_tail) = at.checked_sub(self.len - self.tail.len()) {
            return Ok((&self.tail, in_tail));
        }
        let cached = cache.0.iter().position(|(first, rows)| (*first..first + rows.len()).contains(&at));
        let page = match cached.and_then(|place| cache.0.remove(place)) {
            Some(page) => page,
            None => Box::pin(self.load(at, node)).await?,
        };
        cache.0.truncate(CACHED_PAGES.get() - 1);
        cache.0.push_front(page);
        let (first, rows) = &cache.0[0];
        Ok((rows, at - first))
    }

    async fn load(&self, row: usize, node: &Node) -> Result<(usize, Batch)> {
        let index = self.pages.partition_point(|page| page.first <= row).saturating_sub(1);
        let page = self.pages.get(index).ok_or_else(corrupt)?;
        let rows =
            take_rows(&self.file.read(page.at, page.bytes, &node.temp_files).await?, self.tail.width())?;
        if row - page.first < rows.len() { Ok((page.first, rows)) } else { Err(corrupt()) }
    }
}
