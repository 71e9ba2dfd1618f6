//! State that all statements of a node use, in forms that let many cores use it at once.
//!
//! Each lock, even a read lock, writes to its cache line, and only one core at a time can do that. So such state is
//! spread over several lines:
//!
//! | the state | its form |
//! |---|---|
//! | is added to often, and summed seldom | [`Sharded::local`] |
//! | has independent entries that change often | [`Sharded::by_hash`] |
//! | is read often, and changed seldom | [`ReadMostly`] |
//!
//! The default number of shards depends on the machine, and the shard of a thread on the start of other threads. No
//! result may depend on either, or a seed would no longer determine its run.

use std::cell::UnsafeCell;
use std::num::NonZero;
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// Bounds the memory of each user, and the cost of [`ReadMostly::write`].
const SHARDS_MAX: usize = 64;

static CORES: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get));
static THREADS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static THREAD_NUMBER: usize = THREADS.fetch_add(1, Ordering::Relaxed);
}

/// Several values that share no cache line. By default there are about two for each core.
#[derive(Debug)]
pub struct Sharded<T>(Box<[Padded<T>]>);

/// Processors fetch lines of 64 bytes in pairs.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Padded<T>(T);

impl<T: Default> Default for Sharded<T> {
    fn default() -> Sharded<T> {
        Sharded::at_most(CORES.next_power_of_two() * 2)
    }
}

impl<T: Default> Sharded<T> {
    /// At most so many shards, and at least one. Their number is a power of two, and the same on each machine.
    pub fn at_most(shards: usize) -> Sharded<T> {
        let count = 1_usize << shards.clamp(1, SHARDS_MAX).ilog2();
        Sharded(std::iter::repeat_with(Padded::<T>::default).take(count).collect())
    }
}

impl<T> Sharded<T> {
    /// The shard of the calling thread. Other threads may have the same one.
    #[inline]
    pub fn local(&self) -> &T {
        self.by_hash(THREAD_NUMBER.with(|number| *number))
    }

    /// The shard that the lowest bits of `hash` choose.
    #[inline]
    pub fn by_hash(&self, hash: usize) -> &T {
        &self.0[hash & (self.0.len() - 1)].0
    }

    /// The shard with which [`Sharded::iter`] begins.
    pub fn first(&self) -> &T {
        self.by_hash(0)
    }

    /// The number of shards.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// All shards, always in the same order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.0.iter().map(|shard| &shard.0)
    }
}

/// A read-write lock whose readers lock only the shard of their thread. A writer locks all shards.
///
/// There is one value and no copy, so no reader sees an old state. A thread that holds a guard must not ask for another.
#[derive(Default)]
pub struct ReadMostly<T> {
    locks: Sharded<RwLock<()>>,
    value: UnsafeCell<T>,
}

// SAFETY: only guards reach the value, and they exclude each other like those of an `RwLock`, which has these bounds.
unsafe impl<T: Send + Sync> Sync for ReadMostly<T> {}

impl<T> ReadMostly<T> {
    /// Waits until no thread writes.
    #[inline]
    pub fn read(&self) -> ReadGuard<'_, T> {
        ReadGuard { owner: self, _lock: self.locks.local().read() }
    }

    /// Waits until no thread reads or writes. All writers lock the shards in one order, so they cannot deadlock.
    pub fn write(&self) -> WriteGuard<'_, T> {
        WriteGuard { owner: self, _locks: self.locks.iter().map(|lock| lock.write()).collect() }
    }
}

/// Shared access to the value of a [`ReadMostly`].
#[must_use]
pub struct ReadGuard<'a, T> {
    owner: &'a ReadMostly<T>,
    _lock: RwLockReadGuard<'a, ()>,
}

impl<T> Deref for ReadGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        // SAFETY: a writer needs all shards, and this guard holds one.
        unsafe { &*self.owner.value.get() }
    }
}

/// Exclusive access to the value of a [`ReadMostly`].
#[must_use]
pub struct WriteGuard<'a, T> {
    owner: &'a ReadMostly<T>,
    _locks: Vec<RwLockWriteGuard<'a, ()>>,
}

impl<T> Deref for WriteGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        // SAFETY: this guard holds all shards, so there is no other guard.
        unsafe { &*self.owner.value.get() }
    }
}

impl<T> DerefMut for WriteGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        // SAFETY: there is no other guard, and this one is borrowed exclusively.
        unsafe { &mut *self.owner.value.get() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_shards_is_a_bounded_power_of_two() {
        let counts = [0, 1, 7, 8, usize::MAX].map(|shards| Sharded::<u8>::at_most(shards).count());
        assert_eq!(counts, [1, 1, 4, 8, SHARDS_MAX]);
    }

    #[test]
    fn readers_see_whole_writes_and_no_write_is_lost() {
        let shared = ReadMostly::<Vec<usize>>::default();
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for round in 0..500 {
                        let mut values = shared.write();
                        values.push(round);
                        assert!(shared.locks.iter().all(|lock| lock.try_read().is_none()));
                        values.push(round);
                        drop(values);
                        assert!(shared.read().len().is_multiple_of(2));
                    }
                });
            }
        });
        assert_eq!(shared.read().len(), 4000);
    }
}
