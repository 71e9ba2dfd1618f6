//! [`KeptRows`]: the rows of a scrollable or held cursor, in memory up to work_mem and beyond that in a temporary
//! file.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use base::memory::Reservation;
use datum::{Batch, Result};

use crate::error::out_of_memory;
use crate::node::Node;
use crate::operators::batch_bytes;
use crate::operators::spill::{corrupt, io, put_row, take_row, temporary_file};

/// A page is full at this number of rows or bytes.
const PAGE_ROWS: usize = 1024;
const PAGE_BYTES: u64 = 256 << 10;

/// Rows in their original order, with random access.
pub(super) struct KeptRows {
    width: usize,
    pages: Vec<Page>,
    /// The newest rows: a page that is not full yet.
    tail: Batch,
    tail_bytes: u64,
    len: u64,
    memory: Reservation,
    file: Option<Arc<File>>,
    file_bytes: u64,
}

struct Page {
    /// The position of its first row.
    first: u64,
    place: Place,
}

enum Place {
    Memory { rows: Arc<Batch>, bytes: u64 },
    Disk { at: u64, bytes: usize },
}

/// The page that was read last.
pub(super) type LastPage = Option<(usize, Arc<Batch>)>;

impl KeptRows {
    pub fn new(width: usize, memory: Reservation) -> KeptRows {
        KeptRows {
            width,
            pages: Vec::new(),
            tail: Batch::new(width),
            tail_bytes: 0,
            len: 0,
            memory,
            file: None,
            file_bytes: 0,
        }
    }

    /// How many rows there are.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Appends rows.
    pub async fn push(&mut self, batch: Batch, work_mem: u64, node: &Node) -> Result<()> {
        let bytes = batch_bytes(&batch);
        self.len += batch.len() as u64;
        self.tail_bytes += bytes;
        self.tail.append(batch);
        if self.tail.len() >= PAGE_ROWS || self.tail_bytes >= PAGE_BYTES {
            self.close_page();
        }
        if self.memory.grow(bytes).is_err() || self.memory.bytes() > work_mem {
            Box::pin(self.spill(node)).await?;
        }
        Ok(())
    }

    fn close_page(&mut self) {
        if self.tail.is_empty() {
            return;
        }
        let rows = Arc::new(std::mem::replace(&mut self.tail, Batch::new(self.width)));
        let first = self.len - rows.len() as u64;
        self.pages.push(Page { first, place: Place::Memory { rows, bytes: self.tail_bytes } });
        self.tail_bytes = 0;
    }

    /// Writes pages to disk, except those with values that cannot be written.
    async fn spill(&mut self, node: &Node) -> Result<()> {
        self.close_page();
        let (mut chunks, mut end, mut left) = (Vec::new(), self.file_bytes, 0);
        for page in &mut self.pages {
            let Place::Memory { rows, bytes } = &page.place else { continue };
            let mut chunk = Vec::new();
            let mut whole = true;
            for row in rows.rows() {
                whole = whole && put_row(row, &mut chunk)?;
            }
            if whole {
                page.place = Place::Disk { at: end, bytes: chunk.len() };
                end += chunk.len() as u64;
                chunks.push(chunk);
            } else {
                left += *bytes;
            }
        }
        // If this fails, the cursor fails too, and these rows are never read.
        match self.file.clone() {
            None => self.file = Some(Arc::new(temporary_file(node, "cursor", chunks).await?)),
            Some(_) if !node.coordinator.settings().temp_room.is_there() => {
                return Err(io(std::io::ErrorKind::StorageFull.into()));
            }
            Some(file) => {
                let mut at = self.file_bytes;
                let write = move || {
                    chunks.into_iter().try_for_each(|chunk| {
                        file.write_all_at(&chunk, at)?;
                        at += chunk.len() as u64;
                        Ok(())
                    })
                };
                node.env.run_blocking(write).await.map_err(io)?;
            }
        }
        self.file_bytes = end;
        self.memory.clear();
        self.memory.grow(left).map_err(out_of_memory)
    }

    /// Reads at most `max` rows from row `from` on (the first is 0), forward or backward. Returns only rows of one
    /// page.
    pub async fn read(
        &self,
        from: u64,
        backward: bool,
        max: u64,
        last: &mut LastPage,
        node: &Node,
    ) -> Result<Batch> {
        let max = usize::try_from(max).unwrap_or(usize::MAX);
        let in_tail = self.len - self.tail.len() as u64;
        if from >= in_tail {
            return Ok(part(&self.tail, from - in_tail, backward, max));
        }
        let index = self.pages.partition_point(|page| page.first <= from).saturating_sub(1);
        let page = self.pages.get(index).ok_or_else(corrupt)?;
        let rows = match (&page.place, &*last) {
            (Place::Memory { rows, .. }, _) => rows.clone(),
            (Place::Disk { .. }, Some((before, rows))) if *before == index => rows.clone(),
            (Place::Disk { at, bytes }, _) => {
                let rows = Arc::new(Box::pin(self.load(*at, *bytes, node)).await?);
                *last = Some((index, rows.clone()));
                rows
            }
        };
        Ok(part(&rows, from - page.first, backward, max))
    }

    async fn load(&self, at: u64, bytes: usize, node: &Node) -> Result<Batch> {
        let file = self.file.clone().ok_or_else(corrupt)?;
        let read = move || {
            let mut buffer = vec![0; bytes];
            file.read_exact_at(&mut buffer, at).map(|()| buffer)
        };
        let buffer = node.env.run_blocking(read).await.map_err(io)?;
        let mut rows = Batch::new(self.width);
        let mut rest = &buffer[..];
        while let Some((length, behind)) = rest.split_first_chunk::<4>() {
            let length = u32::from_le_bytes(*length) as usize;
            let (row, next) = behind.split_at_checked(length).ok_or_else(corrupt)?;
            let row = take_row(row)?;
            if row.len() != self.width {
                return Err(corrupt());
            }
            rows.push(row);
            rest = next;
        }
        Ok(rows)
    }
}

fn part(rows: &Batch, from: u64, backward: bool, max: usize) -> Batch {
    let from = usize::try_from(from).unwrap_or(usize::MAX).min(rows.len());
    let count = if backward { max.min(from + 1) } else { max.min(rows.len() - from) };
    let mut out = Batch::with_capacity(rows.width(), count);
    for i in 0..count {
        out.push_row(rows.row(if backward { from - i } else { from + i }));
    }
    out
}
