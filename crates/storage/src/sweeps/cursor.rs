//! [`SweptSnapshot`]: shows the entries of [`Space::Past`] among those of [`Space::Mvcc`].

use std::sync::Arc;

use bytes::Bytes;

use super::horizons::Horizons;
use super::is_intent;
use crate::engine::{Cursor, CursorOptions, Snapshot, Space};
use crate::error::{Error, Result};
use crate::keys::user_key_prefix;
use crate::merge::{Layer, MergeCursor};
use crate::planted::{self, Bug};

#[derive(Clone)]
pub(super) struct SweptSnapshot {
    pub inner: Arc<dyn Snapshot>,
    pub horizons: Arc<Horizons>,
}

impl Snapshot for SweptSnapshot {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Bytes>> {
        match self.inner.get(space, key)? {
            None if space == Space::Mvcc && !is_intent(key) && self.horizons.at(key).is_some() => {
                self.inner.get(Space::Past, key)
            }
            found => Ok(found),
        }
    }

    fn cursor(&self, space: Space, options: CursorOptions) -> Result<Box<dyn Cursor>> {
        if space != Space::Mvcc {
            return self.inner.cursor(space, options);
        }
        if options.point {
            let present = self.inner.cursor(space, options.clone())?;
            let snapshot = self.clone();
            let last_key = Vec::new();
            return Ok(Box::new(PointCursor { snapshot, options, present, past: None, on: None, last_key }));
        }
        if !self.horizons.is_past_needed(&options.lower, &options.upper, options.since)
            || options.since.is_some() && planted::on(Bug::ScanIgnoresHorizon)
        {
            return self.inner.cursor(space, options);
        }
        let past = self.inner.cursor(Space::Past, options.clone())?;
        Ok(Box::new(MergeCursor::new(past, self.inner.cursor(space, options)?)))
    }
}

impl Layer for Box<dyn Cursor> {
    fn move_to_key(&mut self, key: &[u8]) -> Result<()> {
        self.seek(key).map(drop)
    }

    fn move_before(&mut self, key: Option<&[u8]>) -> Result<()> {
        match key {
            Some(key) => self.seek_before(key).map(drop),
            None => self.seek_to_last().map(drop),
        }
    }

    fn advance(&mut self, forward: bool) -> Result<()> {
        if forward { self.next() } else { self.prev() }.map(drop)
    }

    fn current_key(&self) -> Option<&[u8]> {
        self.valid().then(|| self.key())
    }

    fn load_value(&mut self) -> bool {
        true
    }

    fn loaded_value(&self) -> &[u8] {
        self.value()
    }
}

/// A point cursor that looks at [`Space::Past`] only when [`Space::Mvcc`] has nothing more for its user key (SW5).
struct PointCursor {
    snapshot: SweptSnapshot,
    options: CursorOptions,
    present: Box<dyn Cursor>,
    past: Option<Box<dyn Cursor>>,
    /// The space with the current entry.
    on: Option<Space>,
    /// The key of the entry before the last step.
    last_key: Vec<u8>,
}

impl PointCursor {
    fn current(&self) -> &dyn Cursor {
        match (&self.past, self.on) {
            (Some(past), Some(Space::Past)) => &**past,
            _ => &*self.present,
        }
    }

    /// Ends a move of `present` to the first entry at or above `key`; with `is_passed`, above it.
    fn land(&mut self, key: &[u8], is_passed: bool) -> Result<bool> {
        if is_in_key(&*self.present, key) {
            self.on = Some(Space::Mvcc);
        } else if self.snapshot.horizons.at(key).is_some() && !planted::on(Bug::PointReadSkipsPast) {
            let past = match &mut self.past {
                Some(past) => past,
                none => none.insert(self.snapshot.inner.cursor(Space::Past, self.options.clone())?),
            };
            if past.seek(key)? && is_passed && past.key() == key {
                past.next()?;
            }
            self.on = is_in_key(&**past, key).then_some(Space::Past);
        }
        Ok(self.valid())
    }
}

/// Whether the cursor is on an entry with the same user key as `key`.
fn is_in_key(cursor: &dyn Cursor, key: &[u8]) -> bool {
    cursor.valid() && user_key_prefix(cursor.key()) == user_key_prefix(key)
}

fn only_forward() -> Result<bool> {
    Err(Error::Corrupt("a point cursor moves only forward from a key".into()))
}

impl Cursor for PointCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.on = None;
        self.present.seek(key)?;
        self.land(key, false)
    }

    fn seek_before(&mut self, _key: &[u8]) -> Result<bool> {
        only_forward()
    }

    fn seek_to_first(&mut self) -> Result<bool> {
        only_forward()
    }

    fn seek_to_last(&mut self) -> Result<bool> {
        only_forward()
    }

    fn next(&mut self) -> Result<bool> {
        let mut key = std::mem::take(&mut self.last_key);
        key.clear();
        key.extend_from_slice(self.key());
        if let (Some(Space::Past), Some(past)) = (self.on.take(), &mut self.past) {
            past.next()?;
            self.on = is_in_key(&**past, &key).then_some(Space::Past);
        } else {
            self.present.next()?;
            self.land(&key, true)?;
        }
        self.last_key = key;
        Ok(self.valid())
    }

    fn prev(&mut self) -> Result<bool> {
        only_forward()
    }

    fn valid(&self) -> bool {
        self.on.is_some()
    }

    fn key(&self) -> &[u8] {
        self.current().key()
    }

    fn value(&self) -> &[u8] {
        self.current().value()
    }
}
