//! [`HeadCache`]: an engine that caches the first entry of recently used keys.
//!
//! A point read, a row lock, a commit's first look and its validation need only the newest entry of a key. A cursor
//! of the engine costs some microseconds for each, most of them for the first seek.
//!
//! ```text
//!   snapshot   seen = written ──► snapshot of the engine ──► it contains a head unchanged since n ≤ seen
//!   write      slots marked ────► write to the engine ─────► n = ++written; slots released, changed at n
//! ```
//!
//! *Guarantee*: a point cursor returns what the engine's own cursor on the same snapshot would return.
//! *Why*: a write gets its number after it has returned, so a snapshot contains every write up to the number that it
//! has seen. If a head has not changed since `n`, and no write to its slot is in progress, then every snapshot that
//! has seen `n` contains that head. A head is cached under the same condition: its slot was not written to since.
//! *Not guaranteed*: anything, if the inner engine is written to directly.
//!
//! It counts each write anyway, so it also tells the [cache of columns](crate::stripes) of them.

mod ingestions;
mod slot;

use std::hash::BuildHasher as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use base::Span;
use bytes::Bytes;
use parking_lot::Mutex;

use self::ingestions::Ingestions;
use self::slot::{SLOT_BYTES, Slot, Way};
use crate::batch::{Op, WriteBatch};
use crate::engine::{Cursor, CursorOptions, Engine, EngineStats, Health, Snapshot, Space};
use crate::error::Result;
use crate::keys::{INTENT_SUFFIX, SUFFIX_LEN, Suffix, mvcc_prefix, split_mvcc, user_key_prefix};
use crate::mvcc::{Version, VersionMeta, decode_version};
use crate::sorted::{Sorted, SortedWriter};
use crate::stripes::{NumberedWrite, StripeLimits, StripeView, Stripes, WriteCounts};

base::threshold! {
    /// A larger newest version of a key is not cached: copying it costs as much as finding it.
    HEAD_BYTES_MAX: usize = 1024, Bytes "cache.newest_version_bytes", drawn 48..=256;
    /// A write of this many keys empties the cache of newest versions. That costs less than two visits to a slot for
    /// each key.
    BULK_OPS: usize = 4096, Count "cache.bulk_write_keys", drawn 4..=64;
}

/// An engine that wraps another one, and caches the first entry of recently used keys.
#[derive(Clone)]
pub struct HeadCache {
    inner: Arc<dyn Engine>,
    table: Arc<Table>,
}

/// Each key has one slot, and each slot caches up to four keys.
struct Table {
    slots: Box<[Mutex<Slot>]>,
    hasher: foldhash::fast::FixedState,
    counts: Arc<WriteCounts>,
    /// The number of writes in progress that remove whole spans.
    clearing: AtomicU32,
    /// The number of the last write that has removed a whole span.
    cleared: AtomicU64,
    ingestions: Ingestions,
    stripes: Stripes,
}

/// The first entry of a user key, or that the key has no entries.
struct Head {
    /// The key and value of the entry. Without an entry, the prefix that its key would have.
    bytes: Box<[u8]>,
    prefix_len: usize,
    key_len: usize,
}

impl Head {
    fn new(prefix_len: usize, key: &[u8], value: &[u8]) -> Option<Arc<Head>> {
        if key.len() + value.len() > HEAD_BYTES_MAX.get() {
            return None;
        }
        Some(Arc::new(Head { bytes: [key, value].concat().into(), prefix_len, key_len: key.len() }))
    }

    /// With the counts of its `Arc`, and about what the allocator adds.
    fn memory_bytes(&self) -> usize {
        size_of::<Head>() + 32 + self.bytes.len()
    }

    fn prefix(&self) -> &[u8] {
        &self.bytes[..self.prefix_len]
    }

    fn entry(&self) -> Option<(&[u8], &[u8])> {
        (self.key_len > self.prefix_len).then(|| self.bytes.split_at(self.key_len))
    }
}

impl Table {
    fn slot(&self, prefix: &[u8]) -> &Mutex<Slot> {
        &self.slots[self.hasher.hash_one(prefix) as usize % self.slots.len()]
    }

    /// Whether a head that is unchanged since this write may have been removed with a span.
    fn cleared_since(&self, since: u64) -> bool {
        // In this order: a removal that ends in between has already stored its number.
        self.clearing.load(Ordering::SeqCst) != 0 || self.cleared.load(Ordering::SeqCst) > since
    }

    /// The head of this key in a snapshot that has seen `seen`, if it is cached.
    fn find(&self, prefix: &[u8], seen: u64) -> Option<Arc<Head>> {
        let slot = &mut *self.slot(prefix).lock();
        if slot.writing != 0 {
            return None;
        }
        let way = slot.touch(prefix)?;
        way.ingestions = self.ingestions.count_beside(prefix, way.ingestions)?;
        let stands = way.since <= seen && !self.cleared_since(way.since);
        stands.then(|| way.head.clone())
    }

    /// Caches a head from a snapshot that has seen `seen`.
    fn remember(&self, seen: u64, head: Arc<Head>) {
        let Some(ingestions) = self.ingestions.count_in(seen) else { return };
        let mut slot = self.slot(head.prefix()).lock();
        if slot.writing == 0 && slot.changed <= seen && !self.cleared_since(seen) {
            slot.insert(Way { head, below: None, since: seen, ingestions });
        }
    }
}

/// A write in progress. If it is dropped while `applied` is false, the write may or may not have happened.
struct Writing<'a> {
    table: &'a Table,
    batch: &'a WriteBatch,
    applied: bool,
    for_stripes: Option<NumberedWrite<'a>>,
}

/// The operations of a batch, as far as the cache is concerned.
fn effects(batch: &WriteBatch) -> impl Iterator<Item = Op<'_>> {
    let is_bulk = batch.len() >= BULK_OPS.get();
    let everything = is_bulk.then_some(Op::DeleteRange { space: Space::Mvcc, start: &[], end: &[] });
    everything.into_iter().chain(batch.iter().take(if is_bulk { 0 } else { BULK_OPS.get() }))
}

impl<'a> Writing<'a> {
    fn begin(table: &'a Table, batch: &'a WriteBatch) -> Writing<'a> {
        let mut writing = Writing::of_heads(table, batch);
        writing.for_stripes = table.stripes.begin_write(batch);
        writing
    }

    /// The caller must tell the stripes.
    fn of_heads(table: &'a Table, batch: &'a WriteBatch) -> Writing<'a> {
        let id = table.counts.begun.fetch_add(1, Ordering::SeqCst) + 1;
        for op in effects(batch) {
            match op {
                Op::Put { space: Space::Mvcc, key, .. } | Op::Delete { space: Space::Mvcc, key } => {
                    let mut slot = table.slot(user_key_prefix(key)).lock();
                    if slot.writing == 0 {
                        slot.writer = id;
                    } else if slot.writer != id {
                        slot.writer = 0;
                        // It is not known which of two concurrent writes the engine applies first.
                        slot.remove(user_key_prefix(key));
                    }
                    slot.writing += 1;
                }
                Op::DeleteRange { space: Space::Mvcc, .. } => {
                    table.clearing.fetch_add(1, Ordering::SeqCst);
                }
                _ => {}
            }
        }
        Writing { table, batch, applied: false, for_stripes: None }
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        drop(self.for_stripes.take());
        let table = self.table;
        let number = table.counts.written.fetch_add(1, Ordering::SeqCst) + 1;
        for op in effects(self.batch) {
            match op {
                Op::Put { space: Space::Mvcc, key, .. } | Op::Delete { space: Space::Mvcc, key } => {
                    let prefix = user_key_prefix(key);
                    let mut slot = table.slot(prefix).lock();
                    slot.writing -= 1;
                    slot.changed = slot.changed.max(number);
                    if let Some(way) = slot.remove(prefix)
                        && !table.cleared_since(way.since)
                        && self.applied
                        && let Some(way) = way.after(op, number)
                    {
                        slot.insert(way);
                    }
                }
                Op::DeleteRange { space: Space::Mvcc, .. } => {
                    table.cleared.fetch_max(number, Ordering::SeqCst);
                    table.clearing.fetch_sub(1, Ordering::SeqCst);
                }
                _ => {}
            }
        }
    }
}

impl HeadCache {
    /// Wraps `inner`, which must not be written to directly from now on. The cache takes at most about
    /// `bytes_max`, but has at least one slot.
    pub fn new(inner: Arc<dyn Engine>, bytes_max: usize) -> HeadCache {
        HeadCache::with_stripes(inner, bytes_max, StripeLimits::default())
    }

    /// The same with a cache of columns.
    pub fn with_stripes(inner: Arc<dyn Engine>, bytes_max: usize, stripes: StripeLimits) -> HeadCache {
        let counts = Arc::new(WriteCounts::default());
        let slots = (0..(bytes_max / SLOT_BYTES).max(1)).map(|_| Mutex::default()).collect();
        let table = Table {
            slots,
            hasher: foldhash::fast::FixedState::default(),
            stripes: Stripes::new(&inner, counts.clone(), stripes),
            counts,
            clearing: AtomicU32::new(0),
            cleared: AtomicU64::new(0),
            ingestions: Ingestions::default(),
        };
        HeadCache { inner, table: Arc::new(table) }
    }

    fn around(&self, batch: &WriteBatch, write: impl FnOnce() -> Result<()>) -> Result<()> {
        let mut writing = Writing::begin(&self.table, batch);
        write()?;
        writing.applied = true;
        Ok(())
    }
}

impl Engine for HeadCache {
    fn snapshot(&self) -> Result<Arc<dyn Snapshot>> {
        // Read the number first. A write in between is then in the snapshot, but the snapshot does not count on it.
        let seen = self.table.counts.written.load(Ordering::SeqCst);
        let seen_by_stripes = self.table.stripes.ended();
        let inner = self.inner.snapshot()?;
        Ok(Arc::new(HeadSnapshot { inner, table: self.table.clone(), seen, seen_by_stripes }))
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.inner.get(space, key)
    }

    fn cached_version(&self, key: &[u8]) -> Result<Option<Option<Version>>> {
        let seen = self.table.counts.written.load(Ordering::SeqCst);
        let Some(head) = self.table.find(&mvcc_prefix(key), seen) else { return Ok(None) };
        self.inner.check_readable()?;
        let Some((first, stored)) = head.entry() else { return Ok(Some(None)) };
        let Ok((_, Suffix::Version(ts))) = split_mvcc(first) else { return Ok(None) };
        let (txn, value) = decode_version(stored)?;
        let value = value.map(Bytes::copy_from_slice);
        Ok(Some(Some(Version { meta: VersionMeta { ts, txn }, value })))
    }

    fn get_durable(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.inner.get_durable(space, key)
    }

    fn write(&self, batch: &WriteBatch) -> Result<()> {
        self.around(batch, || self.inner.write(batch))
    }

    fn sync(&self) -> Result<()> {
        self.inner.sync()
    }

    fn write_synced(&self, batch: &WriteBatch) -> Result<()> {
        self.around(batch, || self.inner.write_synced(batch))
    }

    fn write_reserved(&self, batch: &WriteBatch, sync: bool) -> Result<()> {
        self.around(batch, || self.inner.write_reserved(batch, sync))
    }

    fn write_unless_stalled(&self, batch: &WriteBatch) -> Result<bool> {
        let mut writing = Writing::begin(&self.table, batch);
        writing.applied = self.inner.write_unless_stalled(batch)?;
        Ok(writing.applied)
    }

    fn sorted_writer(&self) -> Box<dyn SortedWriter> {
        self.inner.sorted_writer()
    }

    fn ingest(&self, sorted: &Sorted) -> Result<()> {
        self.ingest_within(sorted, &[Span::all()])
    }

    fn ingest_within(&self, sorted: &Sorted, spans: &[Span]) -> Result<()> {
        if let Sorted::Batch(batch) = sorted {
            return self.around(batch, || self.inner.ingest(sorted));
        }
        // For the cache it is a range deletion: any head may change.
        let mut any = WriteBatch::new();
        any.delete_range(Space::Mvcc, &[], &[0xff]);
        let mut writing = Writing::of_heads(&self.table, &any);
        writing.for_stripes = self.table.stripes.begin_ingestion(spans);
        self.inner.ingest(sorted)
    }

    fn ingest_ahead(&self, sorted: &Sorted, span: &Span) -> Result<()> {
        self.table.ingestions.begin(span);
        self.table.counts.begun.fetch_add(1, Ordering::SeqCst);
        let for_stripes = self.table.stripes.begin_ingestion(std::slice::from_ref(span));
        let ingested = self.inner.ingest_ahead(sorted, span);
        drop(for_stripes);
        self.table.ingestions.end(self.table.counts.written.fetch_add(1, Ordering::SeqCst) + 1);
        ingested
    }

    fn approximate_size(&self, space: Space, start: &[u8], end: &[u8]) -> Result<u64> {
        self.inner.approximate_size(space, start, end)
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

    fn sorted_directory(&self) -> Option<PathBuf> {
        self.inner.sorted_directory()
    }

    fn stats(&self) -> EngineStats {
        self.inner.stats()
    }
}

/// Whether this is the key of an intent: no entry of its user key lies before it.
fn is_start_of_key(key: &[u8]) -> bool {
    key.len() > SUFFIX_LEN && key.ends_with(&INTENT_SUFFIX)
}

struct HeadSnapshot {
    inner: Arc<dyn Snapshot>,
    table: Arc<Table>,
    seen: u64,
    seen_by_stripes: u64,
}

impl Snapshot for HeadSnapshot {
    fn stripes(&self) -> Option<StripeView<'_>> {
        self.table.stripes.view(self.seen_by_stripes)
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        // An intent is the first entry of its key.
        if space == Space::Mvcc
            && is_start_of_key(key)
            && let Some(head) = self.table.find(user_key_prefix(key), self.seen)
        {
            let intent = head.entry().filter(|(first, _)| *first == key);
            return Ok(intent.map(|(_, value)| Bytes::copy_from_slice(value)));
        }
        self.inner.get(space, key)
    }

    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>> {
        if space != Space::Mvcc || options != CursorOptions::point() {
            return self.inner.cursor(space, options);
        }
        Ok(Box::new(HeadCursor {
            snapshot: self.inner.clone(),
            table: self.table.clone(),
            seen: self.seen,
            inner: None,
            on: On::Nothing,
        }))
    }
}

/// A point cursor that uses the engine only for keys that are not cached.
struct HeadCursor {
    snapshot: Arc<dyn Snapshot>,
    table: Arc<Table>,
    seen: u64,
    inner: Option<Box<dyn Cursor>>,
    on: On,
}

enum On {
    Nothing,
    /// On a cached entry.
    Head(Arc<Head>),
    /// On the entry of the engine's cursor.
    Inner,
}

impl HeadCursor {
    /// The engine's cursor, moved to the entry of this one.
    fn inner(&mut self) -> Result<&mut dyn Cursor> {
        let inner = opened(&mut self.inner, &self.snapshot)?;
        if let On::Head(head) = std::mem::replace(&mut self.on, On::Inner)
            && let Some((key, _)) = head.entry()
        {
            inner.seek(key)?;
        }
        Ok(inner)
    }
}

fn opened<'a>(
    cursor: &'a mut Option<Box<dyn Cursor>>,
    snapshot: &Arc<dyn Snapshot>,
) -> Result<&'a mut dyn Cursor> {
    Ok(match cursor {
        Some(cursor) => &mut **cursor,
        None => &mut **cursor.insert(snapshot.cursor(Space::Mvcc, CursorOptions::point())?),
    })
}

impl Cursor for HeadCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.on = On::Nothing;
        let prefix = user_key_prefix(key);
        // Only a seek to the start of a key finds its head.
        let from_start = is_start_of_key(key);
        if from_start && let Some(head) = self.table.find(prefix, self.seen) {
            if head.entry().is_some() {
                self.on = On::Head(head);
            }
            return Ok(self.valid());
        }
        let inner = self.inner()?;
        let found = inner.seek(key)?;
        if from_start {
            let head = if found && user_key_prefix(inner.key()) == prefix {
                Head::new(prefix.len(), inner.key(), inner.value())
            } else {
                Head::new(prefix.len(), prefix, &[])
            };
            if let Some(head) = head {
                self.table.remember(self.seen, head);
            }
        }
        Ok(found)
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<bool> {
        self.inner()?.seek_before(key)
    }

    fn seek_to_first(&mut self) -> Result<bool> {
        self.inner()?.seek_to_first()
    }

    fn seek_to_last(&mut self) -> Result<bool> {
        self.inner()?.seek_to_last()
    }

    fn next(&mut self) -> Result<bool> {
        self.inner()?.next()
    }

    fn prev(&mut self) -> Result<bool> {
        self.inner()?.prev()
    }

    fn valid(&self) -> bool {
        match (&self.on, &self.inner) {
            (On::Head(_), _) => true,
            (On::Inner, Some(inner)) => inner.valid(),
            _ => false,
        }
    }

    fn key(&self) -> &[u8] {
        match (&self.on, &self.inner) {
            (On::Head(head), _) => head.entry().map_or(&[], |(key, _)| key),
            (_, Some(inner)) => inner.key(),
            _ => &[],
        }
    }

    fn value(&self) -> &[u8] {
        match (&self.on, &self.inner) {
            (On::Head(head), _) => head.entry().map_or(&[], |(_, value)| value),
            (_, Some(inner)) => inner.value(),
            _ => &[],
        }
    }
}
