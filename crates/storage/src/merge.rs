//! [`MergeCursor`]: shows further entries among those of a cursor.

use crate::engine::Cursor;
use crate::error::Result;

/// A position in ordered entries, within the bounds of the cursor that they are merged with.
pub(crate) trait Layer: Send {
    /// Moves to the first entry at or above `key`.
    fn move_to_key(&mut self, key: &[u8]) -> Result<()>;
    /// Moves to the last entry below `key`; `None` = to the last entry.
    fn move_before(&mut self, key: Option<&[u8]>) -> Result<()>;
    /// Moves to the next or the previous entry.
    fn advance(&mut self, forward: bool) -> Result<()>;
    /// The key of the entry, if there is one.
    fn current_key(&self) -> Option<&[u8]>;
    /// Gets the value of the entry ready. Returns false if the entry is a deletion.
    fn load_value(&mut self) -> bool;
    /// The value after [`Layer::load_value`].
    fn loaded_value(&self) -> &[u8];
}

/// Merges two ordered sequences. An entry of `over` hides the same key in `base`, or marks it as deleted.
pub(crate) struct MergeCursor<L> {
    base: Box<dyn Cursor>,
    over: L,
    forward: bool,
    on: On,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum On {
    Nothing,
    Base,
    Over,
}

impl<L: Layer> MergeCursor<L> {
    pub fn new(base: Box<dyn Cursor>, over: L) -> MergeCursor<L> {
        MergeCursor { base, over, forward: true, on: On::Nothing }
    }

    /// Chooses the current entry. Both cursors are at or beyond the wanted position, in the direction of movement.
    fn settle(&mut self) -> Result<bool> {
        loop {
            let order = match (self.base.valid(), self.over.current_key()) {
                (false, None) => {
                    self.on = On::Nothing;
                    return Ok(false);
                }
                (true, None) => std::cmp::Ordering::Less,
                (false, Some(_)) => std::cmp::Ordering::Greater,
                (true, Some(key)) => {
                    let order = self.base.key().cmp(key);
                    if self.forward { order } else { order.reverse() }
                }
            };
            if order.is_lt() {
                self.on = On::Base;
                return Ok(true);
            }
            if order.is_eq() {
                if self.forward {
                    self.base.next()?
                } else {
                    self.base.prev()?
                };
            }
            if self.over.load_value() {
                self.on = On::Over;
                return Ok(true);
            }
            self.over.advance(self.forward)?;
        }
    }

    fn step(&mut self, forward: bool) -> Result<bool> {
        if forward != self.forward {
            let key = self.key().to_vec();
            // Seek with both cursors: the hidden one is on the wrong side.
            if !forward {
                return self.seek_before(&key);
            }
            self.seek(&key)?;
        }
        match self.on {
            On::Base if forward => _ = self.base.next()?,
            On::Base => _ = self.base.prev()?,
            On::Over => self.over.advance(forward)?,
            On::Nothing => return Ok(false),
        }
        self.settle()
    }
}

impl<L: Layer> Cursor for MergeCursor<L> {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.forward = true;
        self.base.seek(key)?;
        self.over.move_to_key(key)?;
        self.settle()
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<bool> {
        self.forward = false;
        self.base.seek_before(key)?;
        self.over.move_before(Some(key))?;
        self.settle()
    }

    fn seek_to_first(&mut self) -> Result<bool> {
        self.forward = true;
        self.base.seek_to_first()?;
        self.over.move_to_key(&[])?;
        self.settle()
    }

    fn seek_to_last(&mut self) -> Result<bool> {
        self.forward = false;
        self.base.seek_to_last()?;
        self.over.move_before(None)?;
        self.settle()
    }

    fn next(&mut self) -> Result<bool> {
        self.step(true)
    }

    fn prev(&mut self) -> Result<bool> {
        self.step(false)
    }

    fn valid(&self) -> bool {
        self.on != On::Nothing
    }

    fn key(&self) -> &[u8] {
        match (self.on, self.over.current_key()) {
            (On::Over, Some(key)) => key,
            _ => self.base.key(),
        }
    }

    fn value(&self) -> &[u8] {
        if self.on == On::Over { self.over.loaded_value() } else { self.base.value() }
    }
}
