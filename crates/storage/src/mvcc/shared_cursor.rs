//! [`SharingSnapshot`]: many short scans, one after the other, on one cursor of the engine.
//!
//! To make a cursor costs more than to read a few rows with it. The shared one has the bounds of all scans together, so
//! the step that ends a scan may pass many of the engine's marks of deletion. It remembers where that step has landed,
//! so scans that follow each other in their own direction pass each mark at most once.

use std::sync::Arc;

use base::{Span, Timestamp};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::Result;
use crate::keys::mvcc_span;
use crate::stripes::StripeView;

/// A snapshot whose cursors within a span take turns at one cursor of another snapshot.
pub(super) struct SharingSnapshot(Arc<Pool>);

struct Pool {
    snapshot: Arc<dyn Snapshot>,
    bounds: CursorOptions,
    idle: Mutex<Option<SharedCursor>>,
}

struct SharedCursor {
    cursor: Box<dyn Cursor>,
    /// The [`CursorOptions::since`] that it was opened with.
    since: Option<Timestamp>,
    gap: Option<Gap>,
}

/// Keys without an entry that the cursor has passed in its last move.
enum Gap {
    /// From this key up to the position of the cursor.
    From(Vec<u8>),
    /// Behind the position of the cursor, and below this key.
    Until(Vec<u8>),
}

impl SharingSnapshot {
    pub fn new(snapshot: Arc<dyn Snapshot>, hull: &Span) -> SharingSnapshot {
        let (lower, upper) = mvcc_span(hull);
        let bounds = CursorOptions::within(lower, upper);
        SharingSnapshot(Arc::new(Pool { snapshot, bounds, idle: Mutex::new(None) }))
    }
}

impl Snapshot for SharingSnapshot {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        self.0.snapshot.get(space, key)
    }

    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>> {
        let hull = &self.0.bounds;
        let is_within =
            hull.lower <= options.lower && !options.upper.is_empty() && options.upper <= hull.upper;
        if space != Space::Mvcc || options.point || !is_within {
            return self.0.snapshot.cursor(space, options);
        }
        let (pool, lower, upper) = (self.0.clone(), options.lower, options.upper);
        Ok(Box::new(PartCursor { pool, shared: None, lower, upper, since: options.since, is_valid: false }))
    }

    fn stripes(&self) -> Option<StripeView<'_>> {
        self.0.snapshot.stripes()
    }
}

/// A cursor with narrower bounds. It has the shared one from its first move until it is dropped.
struct PartCursor {
    pool: Arc<Pool>,
    shared: Option<SharedCursor>,
    lower: Vec<u8>,
    upper: Vec<u8>,
    since: Option<Timestamp>,
    is_valid: bool,
}

impl Pool {
    /// The cursor in the slot. An empty slot gets the idle one if that has the same `since`, or else a new one.
    fn lend<'s>(
        &self,
        slot: &'s mut Option<SharedCursor>,
        since: Option<Timestamp>,
    ) -> Result<&'s mut SharedCursor> {
        let known = slot.take().or_else(|| self.idle.lock().take_if(|idle| idle.since == since));
        let shared = match known {
            Some(shared) => shared,
            None => SharedCursor {
                cursor: self.snapshot.cursor(Space::Mvcc, CursorOptions { since, ..self.bounds.clone() })?,
                since,
                gap: None,
            },
        };
        Ok(slot.insert(shared))
    }
}

impl SharedCursor {
    /// Whether a seek of this key would end where the cursor is.
    fn is_at(&self, target: &[u8]) -> bool {
        matches!(&self.gap, Some(Gap::From(start)) if start.as_slice() <= target)
            && (!self.cursor.valid() || target <= self.cursor.key())
    }

    /// The same for a seek of the last entry before this key.
    fn is_before(&self, target: &[u8]) -> bool {
        matches!(&self.gap, Some(Gap::Until(end)) if target <= end.as_slice())
            && (!self.cursor.valid() || self.cursor.key() < target)
    }

    /// Ends a backward move that began above `lower`. Returns whether the cursor is still at or above it.
    fn has_stayed_above(&mut self, lower: &[u8]) -> bool {
        let has_stayed = self.cursor.valid() && self.cursor.key() >= lower;
        self.gap = (!has_stayed).then(|| Gap::Until(lower.to_vec()));
        has_stayed
    }

    /// Ends a forward move that began below `upper`. Returns whether the cursor is still there.
    fn is_below(&mut self, upper: &[u8]) -> bool {
        let is_below = self.cursor.valid() && self.cursor.key() < upper;
        self.gap = (!is_below).then(|| Gap::From(upper.to_vec()));
        is_below
    }
}

impl PartCursor {
    /// Moves to the first entry at or above the key, or to the first one of all.
    fn seek_forward(&mut self, key: Option<&[u8]>) -> Result<bool> {
        let lower = self.lower.as_slice();
        let target = key.map_or(lower, |key| key.max(lower));
        self.is_valid = false;
        if target < self.upper.as_slice() {
            let shared = self.pool.lend(&mut self.shared, self.since)?;
            if !shared.is_at(target) {
                shared.gap = None;
                shared.cursor.seek(target)?;
            }
            self.is_valid = shared.is_below(&self.upper);
        }
        Ok(self.is_valid)
    }

    /// Moves to the last entry before the key, or to the last one of all.
    fn seek_backward(&mut self, key: Option<&[u8]>) -> Result<bool> {
        let upper = self.upper.as_slice();
        let target = key.map_or(upper, |key| key.min(upper));
        self.is_valid = false;
        if target > self.lower.as_slice() {
            let shared = self.pool.lend(&mut self.shared, self.since)?;
            if !shared.is_before(target) {
                shared.gap = None;
                shared.cursor.seek_before(target)?;
            }
            self.is_valid = shared.has_stayed_above(&self.lower);
        }
        Ok(self.is_valid)
    }
}

impl Cursor for PartCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.seek_forward(Some(key))
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<bool> {
        self.seek_backward(Some(key))
    }

    fn seek_to_first(&mut self) -> Result<bool> {
        self.seek_forward(None)
    }

    fn seek_to_last(&mut self) -> Result<bool> {
        self.seek_backward(None)
    }

    fn next(&mut self) -> Result<bool> {
        self.is_valid = false;
        if let Some(shared) = &mut self.shared {
            shared.cursor.next()?;
            self.is_valid = shared.is_below(&self.upper);
        }
        Ok(self.is_valid)
    }

    fn prev(&mut self) -> Result<bool> {
        if std::mem::take(&mut self.is_valid)
            && let Some(shared) = &mut self.shared
        {
            shared.cursor.prev()?;
            self.is_valid = shared.has_stayed_above(&self.lower);
        }
        Ok(self.is_valid)
    }

    fn valid(&self) -> bool {
        self.is_valid
    }

    fn key(&self) -> &[u8] {
        self.shared.as_ref().map_or(&[][..], |shared| shared.cursor.key())
    }

    fn value(&self) -> &[u8] {
        self.shared.as_ref().map_or(&[][..], |shared| shared.cursor.value())
    }
}

impl Drop for PartCursor {
    fn drop(&mut self) {
        if let Some(shared) = self.shared.take() {
            *self.pool.idle.lock() = Some(shared);
        }
    }
}

#[cfg(test)]
mod tests {
    use base::Key;
    use proptest::prelude::*;

    use super::*;
    use crate::keys::{intent_key, mvcc_prefix};
    use crate::{Engine as _, MemEngine, WriteBatch};

    fn entries(snapshot: &dyn Snapshot, (start, end, reverse): (u8, u8, bool)) -> Vec<Vec<u8>> {
        let bounds = CursorOptions::within(mvcc_prefix(&[start]), mvcc_prefix(&[start + end]));
        let mut cursor = snapshot.cursor(Space::Mvcc, bounds).unwrap();
        let mut more = if reverse { cursor.seek_to_last() } else { cursor.seek_to_first() }.unwrap();
        let mut found = Vec::new();
        while more {
            found.push(cursor.key().to_vec());
            more = if reverse { cursor.prev() } else { cursor.next() }.unwrap();
        }
        found
    }

    proptest! {
        #[test]
        fn each_scan_finds_what_its_own_cursor_would(
            keys in prop::collection::vec(0u8..40, 0..20),
            scans in prop::collection::vec((0u8..36, 1u8..5, any::<bool>()), 1..30),
        ) {
            let (engine, mut batch) = (MemEngine::new(), WriteBatch::new());
            for key in keys {
                batch.put(Space::Mvcc, &intent_key(&[key]), b"value");
            }
            engine.write(&batch).unwrap();
            let plain = engine.snapshot().unwrap();
            let sharing = SharingSnapshot::new(plain.clone(), &Span::new(Key::from(vec![2]), Key::from(vec![36])));
            for scan in scans {
                prop_assert_eq!(entries(&sharing, scan), entries(&*plain, scan));
            }
        }
    }
}
