//! [`Loader`]: fills storage that no table names yet, in blocks of sorted keys (docs/internals/ingestion.md).
//!
//! *Operations*: add keys and values, mostly in ascending order; flush.
//! *Guarantees*: after a flush, all that was added is durable, and visible at the returned timestamp. A key that is
//! added twice meets its first value as [`ExistingKeys`] says.
//! *Not guaranteed*: atomicity. Each block commits by itself, and takes no row locks.
//! *Failure*: the first error ends the loader, and any of its blocks may have been written. One whose answer has not
//! arrived can still be accepted for [`LOAD_DEADLINE`].

mod delivery;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, Timestamp};
use proto::{Block, BlockBuilder, BoxFuture, ExistingKeys, RangeAdmin};
use tokio::task::JoinHandle;

use self::delivery::{Delivery, range_end};
use crate::coordinator::Coordinator;
use crate::error::Error;

/// No range accepts a block later than this after it was sent.
pub const LOAD_DEADLINE: Duration = Duration::from_secs(60);

base::threshold! {
    /// A block of a load ends at this size before compression. Each replica writes one file for it.
    BLOCK_BYTES: u64 = 16 << 20, Bytes "load.block_bytes", drawn (1 << 10)..=(64 << 10);
    /// A block of a load also ends at this compressed size, which is that of its log entry.
    COMPRESSED_BYTES: usize = 4 << 20, Bytes "load.block_compressed_bytes", drawn 512..=(16 << 10);
    /// A block of this size does not go on into another shard, because it holds up the other tables between its keys.
    CROSSING_BYTES: u64 = 768 << 10, Bytes "load.block_across_shards_bytes", drawn 512..=(16 << 10);
    /// The blocks that one load has in flight.
    BLOCKS_AT_ONCE: usize = 3, Count "load.blocks_at_once", drawn 1..=2;
    /// The blocks that all loads of a node have in flight.
    pub(crate) NODE_BLOCKS_AT_ONCE: usize = 8, Count "load.node_blocks_at_once", drawn 2..=4;
}

/// Writes sorted keys and values in blocks. If the future of a call is dropped, the loader must be dropped too.
pub struct Loader {
    coordinator: Arc<Coordinator>,
    options: LoadOptions,
    block: BlockBuilder,
    /// The end of the range in which the block begins.
    range_end: Key,
    /// The end of the shard in which the block begins, if it lies in one.
    shard_end: Option<Key>,
    /// The oldest first. They go on while the caller computes.
    in_flight: VecDeque<Flight>,
    /// The bytes that were sent since the last split.
    unsplit_bytes: u64,
    has_split: bool,
    /// See [`Loader::for_restore`].
    is_restore: bool,
    /// The timestamp of the newest applied block, or the first error.
    outcome: Result<Timestamp, LoadError>,
}

/// How a [`Loader`] writes.
#[derive(Clone, Default)]
pub struct LoadOptions {
    /// What happens to a key that has a value.
    pub existing: ExistingKeys,
    /// Asked before each send.
    pub guard: Option<Arc<dyn LoadGuard>>,
    /// For input whose size is not known in advance.
    pub splits: Option<LoadSplits>,
    /// Finds the shard of a key, if keys may lie in shards.
    pub shard_around: Option<fn(&Key) -> Option<Span>>,
}

/// Makes a loader begin a new range before its first full block, and then at regular distances. A range that is split
/// and moved while it is empty copies no data.
#[derive(Clone)]
pub struct LoadSplits {
    /// Splits and moves ranges.
    pub ranges: Arc<dyn RangeAdmin>,
    /// The bytes for one range, before compression.
    pub range_bytes: u64,
}

/// The right to write, which a loader can lose to a successor that writes the same keys (IN3).
pub trait LoadGuard: Send + Sync + 'static {
    /// Reads the right in a new transaction, and returns the timestamp of that read. Fails if the right is gone.
    fn check(&self) -> BoxFuture<'_, Result<Timestamp, Error>>;
}

/// Why a load has failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum LoadError {
    /// The key has a value that [`LoadOptions::existing`] does not allow.
    #[error("a load has met the key {0} twice")]
    Duplicate(Key),
    /// The cluster or the guard has refused a block.
    #[error(transparent)]
    Failed(#[from] Error),
}

/// A block on its way. Dropping it ends its resends.
struct Flight {
    span: Span,
    task: JoinHandle<Result<Timestamp, LoadError>>,
}

impl Coordinator {
    /// Begins a load.
    pub fn loader(self: &Arc<Self>, options: LoadOptions) -> Loader {
        Loader {
            coordinator: self.clone(),
            options,
            block: BlockBuilder::default(),
            range_end: Key::MIN,
            shard_end: None,
            in_flight: VecDeque::new(),
            unsplit_bytes: 0,
            has_split: false,
            is_restore: false,
            outcome: Ok(Timestamp::ZERO),
        }
    }
}

impl Loader {
    /// For the rows of a backup. They may be larger than the memory of the nodes allows for new rows.
    pub fn for_restore(mut self) -> Loader {
        self.is_restore = true;
        self
    }

    /// Adds a key. One that does not lie above the last one begins a new block.
    ///
    /// # Errors
    /// If the value is larger than a row may be, or an earlier block has failed.
    pub async fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), LoadError> {
        match self.is_restore {
            true => self.coordinator.check_stored_row_size(value.len())?,
            false => self.coordinator.check_row_size(value.len())?,
        }
        let follows = self.block.last_key().is_some_and(|last| last < key);
        let leaves_shard = self.block.expanded_bytes() >= CROSSING_BYTES.get()
            && self.shard_end.as_ref().is_some_and(|end| key >= end.as_bytes());
        if !follows || leaves_shard || key >= self.range_end.as_bytes() || self.is_full() {
            self.begin_block(Key::from(key)).await?;
        }
        if self.block.add(key, value) {
            admission::yield_point().await;
        }
        Ok(())
    }

    /// Sends the keys so far, without waiting for the answer. Call it before a jump over keys that others use: a block
    /// holds up all requests between its first and its last key.
    ///
    /// # Errors
    /// If an earlier block has failed.
    pub fn end_block(&mut self) -> BoxFuture<'_, Result<(), LoadError>> {
        Box::pin(async move {
            self.outcome.clone()?;
            let is_full = self.is_full();
            let Some(block) = self.block.finish() else { return Ok(()) };
            // Blocks that overlap are applied in their order.
            while self.in_flight.len() >= BLOCKS_AT_ONCE.get() || self.overlaps_flight(&block.span) {
                self.await_oldest().await;
                self.outcome.clone()?;
            }
            self.split_before(&block, is_full).await;
            let span = block.span.clone();
            let delivery = Delivery::new(self.coordinator.clone(), &self.options);
            let task = self.coordinator.env.spawn("load", delivery.run(block));
            self.in_flight.push_back(Flight { span, task });
            Ok(())
        })
    }

    /// Waits until all keys so far are applied. Returns a timestamp at which they are visible.
    ///
    /// # Errors
    /// If a block has failed.
    pub fn flush(&mut self) -> BoxFuture<'_, Result<Timestamp, LoadError>> {
        Box::pin(async move {
            self.end_block().await?;
            while !self.in_flight.is_empty() && self.outcome.is_ok() {
                self.await_oldest().await;
            }
            self.outcome.clone()
        })
    }

    /// Drops the keys that were not sent, and waits for the blocks in flight.
    pub async fn abandon(mut self) {
        while !self.in_flight.is_empty() {
            self.await_oldest().await;
        }
    }

    fn begin_block(&mut self, first: Key) -> BoxFuture<'_, Result<(), LoadError>> {
        Box::pin(async move {
            self.end_block().await?;
            self.shard_end = self.options.shard_around.and_then(|find| find(&first)).map(|shard| shard.end);
            match range_end(&self.coordinator, &first).await {
                Ok(end) => self.range_end = end,
                Err(error) => self.outcome = Err(error.into()),
            }
            self.outcome.clone().map(drop)
        })
    }

    fn is_full(&self) -> bool {
        let range_bytes = self.options.splits.as_ref().map_or(u64::MAX, |splits| splits.range_bytes);
        self.block.expanded_bytes() >= BLOCK_BYTES.get().min(range_bytes)
            || self.block.compressed_bytes() >= COMPRESSED_BYTES.get()
    }

    fn overlaps_flight(&self, span: &Span) -> bool {
        self.in_flight.iter().any(|flight| flight.span.overlaps(span))
    }

    async fn split_before(&mut self, block: &Block, is_full: bool) {
        let Some(splits) = &self.options.splits else { return };
        if (is_full && !self.has_split) || self.unsplit_bytes >= splits.range_bytes {
            splits.ranges.split_and_spread(vec![block.span.start.clone()]).await;
            (self.unsplit_bytes, self.has_split) = (0, true);
        }
        self.unsplit_bytes += block.expanded_bytes;
    }

    async fn await_oldest(&mut self) {
        let Some(flight) = self.in_flight.front_mut() else { return };
        let landed = (&mut flight.task).await.unwrap_or_else(|stopped| {
            Err(Error::Unavailable { waited: Duration::ZERO, why: stopped.to_string() }.into())
        });
        self.in_flight.pop_front();
        if let Ok(newest_ts) = self.outcome {
            self.outcome = landed.map(|commit_ts| commit_ts.max(newest_ts));
        }
    }
}

impl Drop for Flight {
    fn drop(&mut self) {
        self.task.abort();
    }
}
