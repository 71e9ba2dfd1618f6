//! Snapshots and cursors that keep their instance open.
//!
//! RocksDB's own types borrow the instance. Here they must live as long as a request, longer than any borrow. So each
//! of them holds the instance by `Arc`, next to the value that borrows it.

use std::mem::ManuallyDrop;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rocksdb::{DB, ReadOptions, SnapshotWithThreadMode};
use storage::{Cursor, CursorOptions, Result, Snapshot, Space};

use crate::disk_reads;
use crate::engine::Shared;
use crate::iterator::RawIterator;

/// A snapshot keeps this many iterators of each [`Kind`] for its next readers.
const IDLE_MAX: usize = 16;

/// The cursors that can take over each other's iterators.
#[derive(Clone, Copy)]
enum Kind {
    /// A point cursor in [`Space::Mvcc`], without bounds.
    Point,
    /// The same in [`Space::Past`].
    PastPoint,
    /// A cursor in [`Space::Mvcc`] with both bounds, which uses the cache.
    Span,
}

impl Kind {
    fn of(space: Space, options: &CursorOptions) -> Option<Kind> {
        let is_bounded = !options.lower.is_empty() && !options.upper.is_empty();
        match space {
            Space::Mvcc if *options == CursorOptions::point() => Some(Kind::Point),
            Space::Past if *options == CursorOptions::point() => Some(Kind::PastPoint),
            Space::Mvcc if is_bounded && !options.point && !options.bypass_cache => Some(Kind::Span),
            _ => None,
        }
    }
}

/// The state of an instance at one moment. All clones are the same snapshot.
#[derive(Clone)]
pub(crate) struct RocksSnapshot(Arc<Inner>);

struct Inner {
    /// The iterators of cursors that were dropped, by [`Kind`]. They borrow `snapshot`, and are dropped before it.
    idle: Mutex<[Vec<RawIterator>; 3]>,
    /// Borrows `shared.db`. It is dropped explicitly, before `shared`.
    snapshot: ManuallyDrop<SnapshotWithThreadMode<'static, DB>>,
    shared: Arc<Shared>,
}

impl RocksSnapshot {
    pub fn new(shared: Arc<Shared>) -> RocksSnapshot {
        // SAFETY: the DB is allocated in an `Arc`, so it does not move, and `Inner` holds that `Arc` until after the
        // snapshot is dropped. The borrow never leaves this module.
        let db: &'static DB = unsafe { &*std::ptr::from_ref(&shared.db) };
        RocksSnapshot(Arc::new(Inner {
            idle: Mutex::default(),
            snapshot: ManuallyDrop::new(db.snapshot()),
            shared,
        }))
    }

    fn cursor_on(&self, iterator: RawIterator, kind: Option<Kind>, is_watched: bool) -> Box<dyn Cursor> {
        let iterator = ManuallyDrop::new(iterator);
        Box::new(RocksCursor { entry: None, iterator, kind, is_watched, snapshot: self.clone() })
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.idle.get_mut().iter_mut().for_each(Vec::clear);
        // SAFETY: it is dropped once, here, while `shared` is alive.
        unsafe { ManuallyDrop::drop(&mut self.snapshot) };
    }
}

impl Snapshot for RocksSnapshot {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        let inner = &*self.0;
        let cf = inner.shared.column_family(space)?;
        let found = inner.snapshot.get_pinned_cf(cf, key).map_err(|e| inner.shared.error(&e))?;
        Ok(found.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>> {
        crate::engine::stop_counting();
        let has_versions = matches!(space, Space::Mvcc | Space::Past);
        let kind = Kind::of(space, &options);
        if let Some(mut iterator) = kind.and_then(|kind| self.0.idle.lock()[kind as usize].pop()) {
            if !options.point {
                iterator.set_bounds(options.lower, options.upper);
            }
            return Ok(self.cursor_on(iterator, kind, true));
        }
        let mut read = ReadOptions::default();
        if options.point {
            read.set_prefix_same_as_start(true);
        } else {
            read.set_total_order_seek(true);
        }
        if !options.lower.is_empty() {
            read.set_iterate_lower_bound(options.lower);
        }
        if !options.upper.is_empty() {
            read.set_iterate_upper_bound(options.upper);
        }
        if options.bypass_cache {
            read.fill_cache(false);
        }
        if options.skipped_max > 0 {
            read.set_max_skippable_internal_keys(options.skipped_max);
        }
        let inner = &*self.0;
        read.set_snapshot(&*inner.snapshot);
        let family = inner.shared.column_family(space)?;
        // SAFETY: `RocksCursor` holds the snapshot and the DB by an `Arc` until after the iterator is dropped, or moved
        // to `Inner::idle`.
        let iterator = unsafe { RawIterator::new(&inner.shared.db, family, read) };
        Ok(self.cursor_on(iterator, kind, has_versions && !options.bypass_cache))
    }
}

struct RocksCursor {
    /// The current entry, cached so that `key` and `value` are cheap. It points into `iterator`, and every move
    /// replaces it.
    entry: Option<(&'static [u8], &'static [u8])>,
    /// Borrows `snapshot`. It is dropped explicitly, before `snapshot`.
    iterator: ManuallyDrop<RawIterator>,
    /// `None` also after an error.
    kind: Option<Kind>,
    /// See [`disk_reads::watch_block_reads`].
    is_watched: bool,
    snapshot: RocksSnapshot,
}

impl Drop for RocksCursor {
    fn drop(&mut self) {
        self.entry = None;
        // SAFETY: it is taken once, here, while `snapshot` is alive.
        let iterator = unsafe { ManuallyDrop::take(&mut self.iterator) };
        if let Some(kind) = self.kind {
            let idle = &mut self.snapshot.0.idle.lock()[kind as usize];
            if idle.len() < IDLE_MAX {
                idle.push(iterator);
            }
        }
    }
}

impl RocksCursor {
    /// Moves the iterator. The blocks that this reads count for the key that is sought, or else for the one that is found.
    #[inline(always)]
    fn step(&mut self, sought: Option<&[u8]>, step: impl FnOnce(&mut RawIterator)) -> Result<bool> {
        let before = disk_reads::count();
        step(&mut self.iterator);
        let landed = self.landed();
        let blocks = disk_reads::count().wrapping_sub(before);
        if blocks > 0 && self.is_watched {
            disk_reads::report(sought.unwrap_or_else(|| self.key()), blocks);
        }
        landed
    }

    /// Updates `entry` after a move. Returns whether the cursor is on an entry.
    #[inline(always)]
    fn landed(&mut self) -> Result<bool> {
        self.entry = match self.iterator.item() {
            // SAFETY: RocksDB keeps both slices unchanged until the iterator moves or is dropped. Every move calls
            // this function, which replaces them, and `key` and `value` borrow them no longer than `&self`.
            Some((key, value)) => Some(unsafe { (&*std::ptr::from_ref(key), &*std::ptr::from_ref(value)) }),
            None => {
                self.entry = None;
                self.check_status()?;
                None
            }
        };
        Ok(self.entry.is_some())
    }

    /// Without an entry, the iterator is at the end of the data or has failed.
    #[inline(never)]
    fn check_status(&mut self) -> Result<()> {
        if let Some(error) = self.iterator.error() {
            self.kind = None;
            return Err(self.snapshot.0.shared.error(&error));
        }
        Ok(())
    }
}

impl Cursor for RocksCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.step(Some(key), |iterator| iterator.seek(key))
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<bool> {
        if self.step(None, |iterator| iterator.seek_for_prev(key))? && self.key() == key {
            return self.step(None, RawIterator::prev);
        }
        Ok(self.valid())
    }

    fn seek_to_first(&mut self) -> Result<bool> {
        self.step(None, RawIterator::seek_to_first)
    }

    fn seek_to_last(&mut self) -> Result<bool> {
        self.step(None, RawIterator::seek_to_last)
    }

    #[inline]
    fn next(&mut self) -> Result<bool> {
        self.step(None, RawIterator::next)
    }

    #[inline]
    fn prev(&mut self) -> Result<bool> {
        self.step(None, RawIterator::prev)
    }

    #[inline]
    fn valid(&self) -> bool {
        self.entry.is_some()
    }

    #[inline]
    fn key(&self) -> &[u8] {
        self.entry.map_or(&[], |(key, _)| key)
    }

    #[inline]
    fn value(&self) -> &[u8] {
        self.entry.map_or(&[], |(_, value)| value)
    }

    fn next_entry(&mut self) -> Result<Option<(&[u8], &[u8])>> {
        self.step(None, RawIterator::next)?;
        Ok(self.entry)
    }
}
