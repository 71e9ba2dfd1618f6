//! [`OpenObjects`]: the descriptors of large objects that a transaction has opened.

use datum::error::sqlstate;
use datum::{Error, Result};

/// A large object that is open.
#[derive(Clone, Copy)]
pub struct OpenObject {
    pub oid: u32,
    /// Where the next read or write begins.
    pub position: u64,
    pub is_writable: bool,
    /// The number of savepoints that it belongs to.
    pub depth: usize,
}

/// The open large objects, by their descriptors.
#[derive(Default)]
pub struct OpenObjects {
    all: Vec<Option<OpenObject>>,
    /// The transaction has called a function for large objects.
    pub is_used: bool,
}

impl OpenObjects {
    /// Returns the lowest free descriptor. Dumps rely on the first one being 0.
    pub fn open(&mut self, object: OpenObject) -> Result<i32> {
        const OPEN_MAX: usize = 1 << 20;
        let free = self.all.iter().position(Option::is_none).unwrap_or(self.all.len());
        if free == OPEN_MAX {
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "too many large objects are open"));
        }
        self.all.resize(self.all.len().max(free + 1), None);
        self.all[free] = Some(object);
        Ok(free as i32)
    }

    pub fn get(&mut self, descriptor: i64) -> Result<&mut OpenObject> {
        let slot = usize::try_from(descriptor).ok().and_then(|at| self.all.get_mut(at));
        slot.and_then(Option::as_mut).ok_or_else(|| {
            Error::new(sqlstate::UNDEFINED_OBJECT, format!("invalid large-object descriptor: {descriptor}"))
        })
    }

    pub fn close(&mut self, descriptor: i64) -> Result<()> {
        self.get(descriptor)?;
        self.all[descriptor as usize] = None;
        Ok(())
    }

    pub fn close_where(&mut self, is_closed: impl Fn(&OpenObject) -> bool) {
        for slot in &mut self.all {
            slot.take_if(|object| is_closed(object));
        }
    }

    /// The savepoint at this position is released: its descriptors stay open.
    pub fn release(&mut self, at: usize) {
        self.all.iter_mut().flatten().for_each(|object| object.depth = object.depth.min(at));
    }
}
