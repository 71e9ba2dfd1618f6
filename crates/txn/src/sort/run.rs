//! The sorted runs of a sorter in temporary files.
//!
//! ```text
//!   block = length of the entries, their crc32c, entry…
//!   entry = key length, value length, key, value              (numbers have four bytes)
//! ```

use std::sync::Arc;

use super::Entries;
use crate::buffer::run::{SpillDir, damaged, io_error};
use crate::{Error, Result, TempFile};

/// The two numbers at the start of a block or an entry.
const HEADER_BYTES: usize = 8;

/// Runs of about the same size. They share one file, so a sorter needs few file descriptors.
#[derive(Default)]
pub(super) struct Level {
    file: Option<Arc<TempFile>>,
    len: u64,
    runs: Vec<Run>,
    /// Of the run that is being written.
    largest_block: usize,
}

/// The blocks of a run that are still to be read.
#[derive(Clone)]
pub(super) struct Run {
    file: Arc<TempFile>,
    start: u64,
    end: u64,
    largest_block: usize,
}

impl Level {
    /// Appends entries to the run that is being written.
    pub fn append(&mut self, entries: &Entries, block_bytes: usize, dir: &SpillDir) -> Result<()> {
        if !dir.has_room() {
            return Err(Error::DiskFull);
        }
        let file = match &self.file {
            Some(file) => file.clone(),
            None => Arc::new(dir.create().map_err(io_error)?),
        };
        let mut block = vec![0; HEADER_BYTES];
        for (position, (key, value)) in entries.iter().enumerate() {
            block.extend_from_slice(&header(key.len() as u32, value.len() as u32));
            block.extend_from_slice(key);
            block.extend_from_slice(value);
            if block.len() >= block_bytes || position + 1 == entries.len() {
                let (head, body) = block.split_at_mut(HEADER_BYTES);
                head.copy_from_slice(&header(body.len() as u32, crc32c::crc32c(body)));
                file.write_all_at(&mut block, self.len).map_err(io_error)?;
                self.len += block.len() as u64;
                self.largest_block = self.largest_block.max(block.len());
                block.truncate(HEADER_BYTES);
            }
        }
        self.file = Some(file);
        Ok(())
    }

    pub fn end_run(&mut self) {
        let Some(file) = self.file.clone() else { return };
        let start = self.runs.last().map_or(0, |run| run.end);
        let largest_block = std::mem::take(&mut self.largest_block);
        self.runs.push(Run { file, start, end: self.len, largest_block });
    }

    /// Whether a merge of its runs, which holds one block of each, may need this much memory.
    pub fn is_full(&self, memory_bytes: usize) -> bool {
        self.runs.len() > 1 && self.runs.iter().map(|run| run.largest_block).sum::<usize>() >= memory_bytes
    }

    pub fn into_runs(self) -> Vec<Run> {
        self.runs
    }
}

impl Run {
    /// The entries of the next block. There is at least one.
    pub fn next_block(&mut self) -> Result<Option<Entries>> {
        if self.start >= self.end {
            return Ok(None);
        }
        let mut head = [0; HEADER_BYTES];
        self.file.read_exact_at(&mut head, self.start).map_err(io_error)?;
        let (len, sum) = numbers(head);
        if len == 0 || len as usize > self.largest_block {
            return Err(damaged());
        }
        let mut body = vec![0; len as usize];
        self.file.read_exact_at(&mut body, self.start + HEADER_BYTES as u64).map_err(io_error)?;
        self.start += (HEADER_BYTES + body.len()) as u64;
        if crc32c::crc32c(&body) != sum {
            return Err(damaged());
        }
        decode(&body).map(Some).ok_or_else(damaged)
    }
}

fn decode(mut body: &[u8]) -> Option<Entries> {
    let mut entries = Entries::default();
    while !body.is_empty() {
        let (head, rest) = body.split_first_chunk::<HEADER_BYTES>()?;
        let (key_len, value_len) = numbers(*head);
        let (key, rest) = rest.split_at_checked(key_len as usize)?;
        let (value, rest) = rest.split_at_checked(value_len as usize)?;
        entries.push(key, value);
        body = rest;
    }
    Some(entries)
}

fn header(first: u32, second: u32) -> [u8; HEADER_BYTES] {
    (u64::from(first) | (u64::from(second) << 32)).to_le_bytes()
}

fn numbers(header: [u8; HEADER_BYTES]) -> (u32, u32) {
    let both = u64::from_le_bytes(header);
    (both as u32, (both >> 32) as u32)
}
