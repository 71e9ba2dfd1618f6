//! [`IntentBlocks`]: an engine that stores the intents of a large prepare as one entry.
//!
//! An intent lives for seconds, but costs four entries in the engine: itself, its mark, and the deletions of both.
//! They pass through flushes and compactions, and later scans step over the deletions.
//!
//! ```text
//!   prepare      put 1,024 intents and marks        ──►  put one block; keep it in memory
//!   read         cursor                             ──►  the engine's entries, merged with those of the blocks
//!   resolution   delete them, put 1,024 versions    ──►  delete the block, put 1,024 versions
//! ```
//!
//! *Guarantee* (BL1): snapshots show what the inner engine would show if it had got the same batches, also after a
//! crash. So transactions, splits, snapshots of ranges and checksums know nothing of blocks.
//! *Not guaranteed*: anything, if the inner engine gets intents or marks directly, if an intent is written without
//! its mark, or if ingested entries replace intents. Two writes of one key must not run at the same time.
//! [`Engine::get_durable`] does not find the intents of a block.

mod block;
mod cursor;
mod rewrite;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::Span;
use base::metrics::{Counter, Gauge, Registry};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use self::block::{Block, Blocks, prefix_of};
use self::cursor::BlockSnapshot;
use self::rewrite::Change;
use crate::batch::WriteBatch;
use crate::engine::{CursorOptions, Engine, EngineStats, Health, Snapshot, Space, share_of_block_cache};
use crate::error::Result;
use crate::keys::{decode_intent_block_key, intent_block_key, intent_blocks_span};
use crate::planted::{self, Bug};
use crate::sorted::{Sorted, SortedWriter};

base::threshold! {
    /// Fewer intents of one prepare are stored one by one, and not as a block.
    BLOCK_INTENTS_MIN: usize = 128, Count "storage.block_intents", drawn 2..=16;
    /// The memory of a node's blocks of intents, unless that follows from its block cache. Further intents are stored
    /// one by one.
    BLOCKS_BYTES: usize = 32 << 20, Bytes "storage.intent_blocks_bytes", drawn (4 << 10)..=(1 << 20);
}

/// How many blocks may be made.
pub struct BlockLimits {
    bytes_max: usize,
    bytes: Gauge,
    intents: Counter,
}

impl BlockLimits {
    /// For an engine with a block cache of this size; 0 if it has none.
    pub fn new(cache_bytes: u64, metrics: &Registry) -> BlockLimits {
        BlockLimits {
            bytes_max: share_of_block_cache(cache_bytes, &BLOCKS_BYTES),
            bytes: metrics.gauge("storage_intent_blocks_bytes", &[], "Memory of the blocks of intents."),
            intents: metrics.counter(
                "storage_block_intents_total",
                &[],
                "Intents of large commits that were stored in blocks, and not one by one.",
            ),
        }
    }
}

/// An engine that wraps another one, and stores the intents of a large prepare as one entry of it.
pub struct IntentBlocks {
    inner: Arc<dyn Engine>,
    limits: BlockLimits,
    state: RwLock<Arc<State>>,
    /// Grows with each change of `state`, and is odd while that has a block or a change. So without large commits a
    /// read or a write takes no lock here.
    epoch: AtomicU64,
    /// The number of the next block. A write that changes blocks holds it: after a split two ranges share a block.
    next_number: Mutex<u64>,
}

#[derive(Default)]
struct State {
    /// As of the last write that has returned.
    blocks: Blocks,
    /// The write that is under way.
    change: Option<Change>,
}

impl IntentBlocks {
    /// Wraps `inner`, and reads its blocks into memory. Without limits it makes no new ones.
    ///
    /// # Errors
    /// If the blocks cannot be read.
    pub fn open(inner: Arc<dyn Engine>, limits: Option<BlockLimits>) -> Result<IntentBlocks> {
        let none = || BlockLimits { bytes_max: 0, bytes: Gauge::default(), intents: Counter::default() };
        let limits = limits.unwrap_or_else(none);
        let (lower, upper) = intent_blocks_span();
        let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(lower, upper) };
        let mut cursor = inner.snapshot()?.cursor(Space::Local, options)?;
        let (mut blocks, mut next_number) = (Blocks::default(), 0);
        cursor.seek_to_first()?;
        while cursor.valid() {
            let number = decode_intent_block_key(cursor.key())?;
            blocks.insert(Arc::new(Block::decode(number, cursor.value(), &limits.bytes)?));
            next_number = number.saturating_add(1);
            cursor.next()?;
        }
        let (state, epoch) = (RwLock::default(), AtomicU64::new(0));
        let engine = IntentBlocks { inner, limits, state, epoch, next_number: Mutex::new(next_number) };
        engine.publish(State { blocks, change: None });
        Ok(engine)
    }

    fn publish(&self, next: State) {
        let is_used = !next.blocks.is_empty() || next.change.is_some();
        let mut state = self.state.write();
        let epoch = (self.epoch.load(Ordering::SeqCst) | 1) + 1;
        self.epoch.store(epoch | u64::from(is_used), Ordering::SeqCst);
        let earlier = std::mem::replace(&mut *state, Arc::new(next));
        // Its blocks are freed without the lock.
        drop(state);
        drop(earlier);
    }

    /// The state at this epoch or a later one, unless it is empty.
    fn state_at(&self, epoch: u64) -> Option<Arc<State>> {
        (epoch & 1 == 1).then(|| self.state.read().clone())
    }

    fn state_now(&self) -> Option<Arc<State>> {
        self.state_at(self.epoch.load(Ordering::SeqCst))
    }

    /// Whether the batch writes an entry of a block, or may make a new block.
    fn concerns_blocks(&self, batch: &WriteBatch) -> bool {
        rewrite::has_many_intents(batch) && self.limits.bytes_max > 0
            || self.state_now().is_some_and(|state| batch.iter().any(|op| state.blocks.is_written_by(op)))
    }

    /// Gives `write` the batch that the inner engine needs in place of this one. If it fails, it has written nothing, or
    /// the engine is poisoned.
    fn write_with(&self, batch: &WriteBatch, write: impl FnOnce(&WriteBatch) -> Result<()>) -> Result<()> {
        let mut next_number = self.next_number.lock();
        let blocks = self.state.read().blocks.clone();
        let memory = (&self.limits.bytes, self.limits.bytes_max);
        let Some((rewritten, change)) =
            rewrite::rewrite(&*self.inner, &blocks, batch, memory, &mut next_number)
        else {
            drop(next_number);
            return write(batch);
        };
        let (after, intents) = (change.blocks.clone(), change.new_intents);
        self.publish(State { blocks: blocks.clone(), change: Some(change) });
        let written = write(&rewritten);
        self.publish(State { blocks: if written.is_ok() { after } else { blocks }, change: None });
        written.inspect(|()| self.limits.intents.add(intents as u64))
    }
}

impl State {
    /// BL3: the blocks of a snapshot that was taken in this state.
    fn blocks_in(&self, snapshot: &dyn Snapshot) -> Result<&Blocks> {
        let Some(change) = self.change.as_ref().filter(|_| !planted::on(Bug::SnapshotLagsBehindBlocks))
        else {
            return Ok(&self.blocks);
        };
        // Unlike a get, a cursor does not copy the block.
        let bounds =
            CursorOptions::within(intent_block_key(change.block), intent_block_key(change.block + 1));
        let exists = snapshot.cursor(Space::Local, bounds)?.seek_to_first()?;
        Ok(if exists == change.adds_block { &change.blocks } else { &self.blocks })
    }
}

impl Engine for IntentBlocks {
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>> {
        loop {
            let epoch = self.epoch.load(Ordering::SeqCst);
            let state = self.state_at(epoch);
            let inner = self.inner.snapshot()?;
            if self.epoch.load(Ordering::SeqCst) != epoch {
                continue;
            }
            let Some(state) = state else { return Ok(inner) };
            let blocks = state.blocks_in(&*inner)?.clone();
            return Ok(Arc::new(BlockSnapshot { inner, blocks }));
        }
    }

    fn check_readable(&self) -> Result<()> {
        self.inner.check_readable()
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        match prefix_of(space, key) {
            Some(_) => self.snapshot()?.get(space, key),
            None => self.inner.get(space, key),
        }
    }

    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.inner.get_durable(space, key)
    }

    fn write(&self, batch: &WriteBatch) -> Result<()> {
        if !self.concerns_blocks(batch) {
            return self.inner.write(batch);
        }
        self.write_with(batch, |batch| self.inner.write(batch))
    }

    fn sync(&self) -> Result<()> {
        self.inner.sync()
    }

    fn write_reserved(&self, batch: &WriteBatch, sync: bool) -> Result<()> {
        if !self.concerns_blocks(batch) {
            return self.inner.write_reserved(batch, sync);
        }
        self.write_with(batch, |batch| self.inner.write_reserved(batch, false))?;
        if sync { self.inner.sync() } else { Ok(()) }
    }

    /// A change of blocks may wait for another one, and reads from the disk.
    fn write_unless_stalled(&self, batch: &WriteBatch) -> Result<bool> {
        if self.concerns_blocks(batch) { Ok(false) } else { self.inner.write_unless_stalled(batch) }
    }

    fn sorted_writer(&self) -> Box<dyn SortedWriter> {
        self.inner.sorted_writer()
    }

    fn ingest(&self, sorted: &Sorted) -> Result<()> {
        self.inner.ingest(sorted)
    }

    fn ingest_ahead(&self, sorted: &Sorted, span: &Span) -> Result<()> {
        self.inner.ingest_ahead(sorted, span)
    }

    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        // With them, a range splits while a large commit fills it.
        let state = self.state_now().filter(|_| space == Space::Mvcc);
        let in_blocks = state.map_or(0, |state| state.blocks.intent_bytes(start, end));
        Ok(self.inner.approximate_size(space, start, end)? + in_blocks as u64)
    }

    fn unflushed_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        self.inner.unflushed_size(space, start, end)
    }

    fn reclaim(&self) -> Result<bool> {
        self.inner.reclaim()
    }

    fn checkpoint(&self, path: &Path) -> Result<()> {
        self.inner.checkpoint(path)
    }

    fn health(&self) -> Health {
        self.inner.health()
    }

    fn damage(&self) -> Option<String> {
        self.inner.damage()
    }

    fn device_syncs(&self) -> u64 {
        self.inner.device_syncs()
    }

    fn io_errors(&self) -> u64 {
        self.inner.io_errors()
    }

    fn backlog_percent(&self) -> u8 {
        self.inner.backlog_percent()
    }

    fn lend_cache(&self, bytes: usize) {
        self.inner.lend_cache(bytes);
    }

    fn sorted_directory(&self) -> Option<PathBuf> {
        self.inner.sorted_directory()
    }

    fn stats(&self) -> EngineStats {
        self.inner.stats()
    }
}
