//! [`ScanCounter`]: counts the old versions and tombstones that the scans of one statement have passed, and
//! the rows that they have read from the cache of columns instead.
//!
//! The counter belongs to the future that is being polled, as a [trace](base::trace) does. So no request or answer has
//! a field for it, and a statement without a counter pays nothing.

use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

thread_local! {
    static CURRENT: RefCell<Option<ScanCounter>> = const { RefCell::new(None) };
}

/// A counter of dead entries and of cached rows. Its clones share the counts.
#[derive(Clone, Debug, Default)]
pub struct ScanCounter(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    dead_entries: AtomicU64,
    cached_rows: AtomicU64,
}

impl ScanCounter {
    /// The counter of the future that is being polled.
    #[inline]
    pub fn current() -> Option<ScanCounter> {
        CURRENT.with_borrow(Option::clone)
    }

    /// The dead entries of the current counter; 0 without one.
    pub fn current_dead_entries() -> u64 {
        ScanCounter::current().map_or(0, |counter| counter.dead_entries())
    }

    /// Runs a future with this counter. With `None`, the counter of the caller gets nothing from it either.
    pub fn scope<F: Future + Unpin>(counter: Option<ScanCounter>, future: F) -> Counted<F> {
        Counted { counter, future }
    }

    /// [`ScanCounter::scope`] for work in another thread.
    pub fn within<T>(mut counter: Option<ScanCounter>, work: impl FnOnce() -> T) -> T {
        let _entered = CounterGuard::new(&mut counter);
        work()
    }

    /// The dead entries so far.
    pub fn dead_entries(&self) -> u64 {
        self.0.dead_entries.load(Ordering::Relaxed)
    }

    /// A scan has passed so many.
    pub fn add_dead_entries(&self, entries: u64) {
        self.0.dead_entries.fetch_add(entries, Ordering::Relaxed);
    }

    /// The cached rows of the current counter; 0 without one.
    pub fn current_cached_rows() -> u64 {
        ScanCounter::current().map_or(0, |counter| counter.cached_rows())
    }

    /// The rows from the cache of columns so far.
    pub fn cached_rows(&self) -> u64 {
        self.0.cached_rows.load(Ordering::Relaxed)
    }

    /// A scan has read so many rows from the cache of columns.
    pub fn add_cached_rows(&self, rows: u64) {
        self.0.cached_rows.fetch_add(rows, Ordering::Relaxed);
    }

    /// Adds the counts of an inner scope to the current counter, if there is one.
    pub fn add_to_current(&self) {
        if let Some(outer) = ScanCounter::current() {
            outer.add_dead_entries(self.dead_entries());
            outer.add_cached_rows(self.cached_rows());
        }
    }
}

/// See [`ScanCounter::scope`].
#[must_use = "a future does nothing unless it is polled"]
pub struct Counted<F> {
    counter: Option<ScanCounter>,
    future: F,
}

impl<F: Future + Unpin> Future for Counted<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Counted { counter, future } = self.get_mut();
        let _entered = CounterGuard::new(counter);
        Pin::new(future).poll(cx)
    }
}

/// Exchanges a counter with the current one until it is dropped.
struct CounterGuard<'a>(&'a mut Option<ScanCounter>);

impl CounterGuard<'_> {
    fn new(counter: &mut Option<ScanCounter>) -> CounterGuard<'_> {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, counter));
        CounterGuard(counter)
    }
}

impl Drop for CounterGuard<'_> {
    fn drop(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, self.0));
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Waker;

    use super::*;

    fn note(entries: u64) {
        if let Some(counter) = ScanCounter::current() {
            counter.add_dead_entries(entries);
        }
    }

    #[test]
    fn only_the_innermost_scope_counts() {
        let counter = ScanCounter::default();
        let scanning = pin!(async {
            note(1);
            ScanCounter::within(None, || {
                note(10);
                assert_eq!(ScanCounter::current_dead_entries(), 0);
            });
            let inner = ScanCounter::default();
            ScanCounter::within(Some(inner.clone()), || note(2));
            inner.add_to_current();
            ScanCounter::current_dead_entries()
        });
        let mut counted = ScanCounter::scope(Some(counter.clone()), scanning);
        assert_eq!(Pin::new(&mut counted).poll(&mut Context::from_waker(Waker::noop())), Poll::Ready(3));
        note(100);
        assert_eq!(counter.dead_entries(), 3);
    }
}
