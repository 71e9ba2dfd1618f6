//! [`Sorter`]: sorts any amount of keys and values in bounded memory.
//!
//! ```text
//!   push ──► one buffer ── full ──► sorted run in the file of level 0 ── many runs ──► one run of level 1 ──► …
//!                └──────────────────────────┴── finish: readers merge all of them ───────────┘
//! ```
//! Equal keys are kept, in the order in which they were pushed. Sorting, merging and file access happen outside of the
//! runtime's workers (A1). The files have no names, and are encrypted if the node's directory is (E6).

mod entries;
mod reader;
mod run;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use admission::charged;
use base::env::Env;
use base::memory::{Account, Reservation};
use proto::BoxFuture;

pub use self::entries::Entries;
pub use self::reader::SortedReader;
use self::run::{Level, Run};
use crate::buffer::run::SpillDir;
use crate::{Coordinator, Error, Result};

base::threshold! {
    /// The keys and values that an index build or a load sorts in memory. More go to temporary files.
    BUFFER_BYTES: usize = 32 << 20, Bytes "spill.sorter_bytes", drawn (1 << 10)..=(64 << 10);
}

/// The largest block of a run, apart from its last entry.
const BLOCK_BYTES_MAX: usize = 32 << 10;

/// Collects keys and values, and sorts them by key.
pub struct Sorter {
    env: Env,
    dir: Option<Arc<SpillDir>>,
    buffer: Entries,
    buffer_bytes_max: usize,
    memory: Reservation,
    /// A higher level has older entries.
    levels: Vec<Level>,
    count: u64,
    bytes: u64,
    /// A spill has failed or was dropped, so entries are missing.
    is_incomplete: bool,
}

/// The result of a [`Sorter`]. Cheap to clone.
#[derive(Clone)]
pub struct Sorted {
    env: Env,
    /// The oldest first.
    runs: Vec<Run>,
    buffer: Arc<Entries>,
    count: u64,
    bytes: u64,
    _memory: Arc<Reservation>,
}

impl Coordinator {
    /// A sorter that uses the temporary files of this node.
    pub fn sorter(&self, account: &Account) -> Sorter {
        Sorter::new(self.env.clone(), self.spill_dir.clone(), account, BUFFER_BYTES.get())
    }
}

impl Sorter {
    fn new(env: Env, dir: Option<Arc<SpillDir>>, account: &Account, buffer_bytes_max: usize) -> Sorter {
        Sorter {
            env,
            dir,
            buffer: Entries::default(),
            buffer_bytes_max,
            memory: account.reservation(),
            levels: Vec::new(),
            count: 0,
            bytes: 0,
            is_incomplete: false,
        }
    }

    /// Adds an entry. Call [`Sorter::make_room`] after each batch of them.
    pub fn push(&mut self, key: &[u8], value: &[u8]) {
        self.buffer.push(key, value);
        self.count += 1;
        self.bytes += (key.len() + value.len()) as u64;
    }

    /// The number of entries.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The size of their keys and values.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The size of those that are in temporary files.
    pub fn spilled_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.buffer.bytes() as u64)
    }

    /// Moves the buffer to a temporary file if it is full, or if the account is exhausted.
    ///
    /// # Errors
    /// If the file cannot be written. All later calls then fail too, as they do if this future is dropped.
    pub async fn make_room(&mut self) -> Result<()> {
        self.check_complete()?;
        let needed = self.buffer.memory_bytes();
        let reserved = self.memory.grow((needed as u64).saturating_sub(self.memory.bytes()));
        let Some(dir) = self.dir.clone() else { return reserved.map_err(Error::from) };
        // Tiny runs would free next to nothing.
        let limit = if reserved.is_ok() { self.buffer_bytes_max } else { self.buffer_bytes_max / 32 };
        if needed > limit {
            self.is_incomplete = true;
            self.spill(dir).await?;
            self.is_incomplete = false;
        }
        Ok(())
    }

    /// Ends the input.
    ///
    /// # Errors
    /// If [`Sorter::make_room`] has failed.
    pub async fn finish(self) -> Result<Sorted> {
        self.check_complete()?;
        let Sorter { env, buffer, memory, levels, count, bytes, .. } = self;
        let buffer =
            if buffer.is_empty() { buffer } else { env.run_blocking(charged(move || buffer.sorted())).await };
        let runs = levels.into_iter().rev().flat_map(Level::into_runs).collect();
        Ok(Sorted { env, runs, buffer: Arc::new(buffer), count, bytes, _memory: Arc::new(memory) })
    }

    fn spill(&mut self, dir: Arc<SpillDir>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let block_bytes = BLOCK_BYTES_MAX.min(self.buffer_bytes_max / 32);
            let buffer = std::mem::take(&mut self.buffer);
            let mut level = self.take_level(0);
            let own_dir = dir.clone();
            let write = move || level.append(&buffer.sorted(), block_bytes, &own_dir).map(|()| level);
            let mut level = self.env.run_blocking(charged(write)).await?;
            self.memory.clear();
            let mut height = 0;
            loop {
                level.end_run();
                if !level.is_full(self.buffer_bytes_max / 4) {
                    self.levels[height] = level;
                    return Ok(());
                }
                let mut reader = SortedReader::new(self.env.clone(), level.into_runs(), Arc::default());
                height += 1;
                level = self.take_level(height);
                while let Some(chunk) = reader.next(self.buffer_bytes_max / 8).await? {
                    let dir = dir.clone();
                    let write = move || level.append(&chunk, block_bytes, &dir).map(|()| level);
                    level = self.env.run_blocking(write).await?;
                }
            }
        })
    }

    fn take_level(&mut self, height: usize) -> Level {
        if height == self.levels.len() {
            self.levels.push(Level::default());
        }
        std::mem::take(&mut self.levels[height])
    }

    fn check_complete(&self) -> Result<()> {
        if self.is_incomplete { Err(interrupted()) } else { Ok(()) }
    }
}

impl Sorted {
    /// Reads the entries from the first one on.
    pub fn reader(&self) -> SortedReader {
        SortedReader::new(self.env.clone(), self.runs.clone(), self.buffer.clone())
    }

    /// The number of entries.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// The size of their keys and values.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

fn interrupted() -> Error {
    Error::Io("an earlier step of the sort has failed".into())
}
