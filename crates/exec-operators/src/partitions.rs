//! [`Partitions`]: the rows for which a hash table has no room, in a temporary file.
//!
//! Rows with equal keys go to one partition, in their order. The operator then processes one partition after the other.
//! If a partition is too large again, the operator divides it at the next *level*, which has another hash function.

use std::collections::VecDeque;
use std::hash::BuildHasher;

use base::memory::Reservation;
use datum::{Datum, Result};
use exec_state::basics::error::out_of_memory;

use super::spill::{SpillFile, put_row, take_rows};
use super::{BATCH_BYTES, Cx, Next, Operator};

/// The number of partitions at each level.
const FAN_OUT: usize = 32;
/// Rows that are still together at this level have equal keys, so no further level can divide them.
const LEVEL_MAX: u32 = 6;
/// The buffers of all partitions together hold an eighth of work_mem, within these limits.
const BUFFER_BYTES: (u64, u64) = (8 << 10, 1 << 20);

/// The memory of a hash table, and its limit.
pub(super) struct Budget {
    memory: Reservation,
    work_mem: u64,
    /// The limit until memory has once been short.
    hash_mem: u64,
    /// How often the rows have been divided.
    pub level: u32,
}

impl Budget {
    pub fn new(cx: &Cx<'_>, level: u32) -> Budget {
        let memory = cx.state.memory.reservation();
        Budget { memory, work_mem: cx.state.work_mem, hash_mem: cx.state.hash_mem, level }
    }

    /// Lets the table have this size, even if work_mem is smaller.
    pub fn allow(&mut self, bytes: u64) {
        self.work_mem = self.work_mem.max(bytes);
    }

    /// Reserves memory for a table of this size. Returns whether further keys should go to partitions.
    pub fn is_exceeded_by(&mut self, bytes: u64) -> Result<bool> {
        let held = self.memory.bytes();
        // The other half is for the operators that cannot spill, and for the `work_mem` of the others.
        if bytes > self.work_mem.max(held) && !self.memory.is_half_free_after(bytes - held) {
            self.hash_mem = 0;
        }
        self.reserve(bytes)?;
        Ok(bytes > self.work_mem.max(self.hash_mem) && self.level < LEVEL_MAX)
    }

    /// Holds memory for this size from now on.
    pub fn reserve(&mut self, bytes: u64) -> Result<()> {
        let held = self.memory.bytes();
        // Reserve in steps, since all sessions of the node share the account.
        let step = (self.work_mem / 16).min(64 << 10);
        if bytes > held {
            self.memory.grow(bytes - held + step).map_err(out_of_memory)?;
        } else if held - bytes > 2 * step {
            self.memory.shrink(held - bytes);
        }
        Ok(())
    }
}

/// Rows in a temporary file, divided by the hash of their keys.
pub(super) struct Partitions {
    parts: Vec<Part>,
    file: SpillFile,
    buffered: usize,
    buffer_max: usize,
    level: u32,
    memory: Reservation,
}

#[derive(Default)]
struct Part {
    buffer: Vec<u8>,
    /// The position and the length of each block in the file.
    blocks: VecDeque<(u64, usize)>,
    width: usize,
}

impl Partitions {
    /// Empty partitions for the rows that exceed a table of this level.
    pub fn new(cx: &Cx<'_>, level: u32) -> Partitions {
        Partitions {
            parts: (0..FAN_OUT).map(|_| Part::default()).collect(),
            file: SpillFile::new("hash"),
            buffered: 0,
            buffer_max: (cx.state.work_mem / 8).clamp(BUFFER_BYTES.0, BUFFER_BYTES.1) as usize,
            level,
            memory: cx.state.memory.reservation(),
        }
    }

    /// Adds a row to the partition of `key`.
    pub async fn push(&mut self, key: &[Datum], row: &[Datum], cx: &Cx<'_>) -> Result<()> {
        // The seed is fixed, so that a replay returns the rows in the same order.
        let hash = foldhash::quality::FixedState::with_seed(u64::from(self.level) + 1).hash_one(key);
        let part = &mut self.parts[hash as usize % FAN_OUT];
        let before = part.buffer.len();
        part.width = row.len();
        put_row(row, &mut part.buffer)?;
        self.buffered += part.buffer.len() - before;
        if self.buffered > self.buffer_max { self.write(cx).await } else { Ok(()) }
    }

    /// Appends each buffer to the file as one block.
    async fn write(&mut self, cx: &Cx<'_>) -> Result<()> {
        if self.memory.bytes() == 0 {
            self.memory.grow(self.buffer_max as u64).map_err(out_of_memory)?;
        }
        let mut blocks = Vec::with_capacity(std::mem::take(&mut self.buffered));
        for part in self.parts.iter_mut().filter(|part| !part.buffer.is_empty()) {
            part.blocks.push_back((self.file.size() + blocks.len() as u64, part.buffer.len()));
            blocks.extend(std::mem::take(&mut part.buffer));
        }
        self.file.append(blocks, &cx.node.temp_files, &cx.state.session.shared, cx.counters()).await?;
        cx.yield_point().await
    }

    /// One reader for each partition, also for empty ones. So the readers of two sets of one level form pairs.
    pub async fn finish(mut self, cx: &Cx<'_>) -> Result<Vec<Partition>> {
        if self.buffered > 0 {
            self.write(cx).await?;
        }
        let Partitions { parts, file, level, buffer_max, .. } = self;
        let reader =
            |part| Partition { part, file: file.clone(), level: level + 1, read_max: buffer_max / 4 };
        Ok(parts.into_iter().map(reader).collect())
    }
}

/// Returns the rows of one partition.
pub(super) struct Partition {
    part: Part,
    file: SpillFile,
    read_max: usize,
    /// The level of the table for these rows.
    pub level: u32,
}

impl Partition {
    /// Whether no rows are left.
    pub fn is_empty(&self) -> bool {
        self.part.blocks.is_empty()
    }

    /// The bytes of the next blocks.
    async fn read(&mut self, cx: &Cx<'_>) -> Result<Vec<u8>> {
        let (mut blocks, mut total) = (Vec::new(), 0);
        while total < self.read_max.min(BATCH_BYTES.get())
            && let Some((at, length)) = self.part.blocks.pop_front()
        {
            blocks.push((at, length));
            total += length;
        }
        if total == 0 { Ok(Vec::new()) } else { self.file.read_blocks(blocks, &cx.node.temp_files).await }
    }
}

impl Operator for Partition {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            cx.yield_point().await?;
            let out = take_rows(&self.read(cx).await?, self.part.width)?;
            Ok((!out.is_empty()).then_some(out))
        })
    }
}
