//! [`RoundTrips`]: how often a future has waited for other nodes.
//!
//! A call that is sent when the count is n raises it to n + 1 when it ends. So calls that go out together count once,
//! and the count is the length of the longest chain of calls in which each one has waited for the one before.
//!
//! The counter belongs to the future that is being polled, so no function needs a parameter for it.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::task::futures::TaskLocalFuture;

tokio::task_local! {
    static CURRENT: RefCell<Option<RoundTrips>>;
}

/// A counter of round trips. Its clones share the count.
#[derive(Clone, Debug, Default)]
pub struct RoundTrips(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    all: AtomicU64,
    far: AtomicU64,
    /// The calls that have not ended.
    open: AtomicU64,
}

/// A future whose calls are counted.
pub type Counted<F> = TaskLocalFuture<RefCell<Option<RoundTrips>>, F>;

impl RoundTrips {
    /// The count so far.
    pub fn count(&self) -> u64 {
        self.0.all.load(Ordering::Relaxed)
    }

    /// The count of waits for other regions so far.
    pub fn far_count(&self) -> u64 {
        self.0.far.load(Ordering::Relaxed)
    }

    /// Whether a call is under way.
    pub fn is_waiting(&self) -> bool {
        self.0.open.load(Ordering::Relaxed) > 0
    }

    /// Counts the calls of a future.
    pub fn scope<F: Future>(self, future: F) -> Counted<F> {
        CURRENT.scope(RefCell::new(Some(self)), future)
    }
}

fn current() -> Option<RoundTrips> {
    CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
}

/// Keeps the current counter for a future that another task polls, and that the caller waits for.
pub fn inherit<F: Future>(future: F) -> Counted<F> {
    CURRENT.scope(RefCell::new(current()), future)
}

/// Nobody waits for the current future any more, so its further calls do not count.
pub fn leave() {
    let _left = CURRENT.try_with(RefCell::take);
}

/// A call to another node. It counts when it is dropped.
pub struct RoundTrip(Option<(RoundTrips, u64)>);

impl RoundTrip {
    /// Call this before the message is sent.
    pub fn begin() -> RoundTrip {
        RoundTrip(current().map(|counter| {
            let before = counter.count();
            counter.0.open.fetch_add(1, Ordering::Relaxed);
            (counter, before)
        }))
    }
}

impl Drop for RoundTrip {
    fn drop(&mut self) {
        if let Some((counter, before)) = &self.0 {
            counter.0.all.fetch_max(*before + 1, Ordering::Relaxed);
            counter.0.open.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// A call that waits for other regions. It counts when it is dropped. Of nested ones, the longest counts.
pub struct FarWait {
    counter: RoundTrips,
    count_after: u64,
}

impl FarWait {
    /// Counts one wait if a call to another region is answered. A caller that asks several nodes, and is content with
    /// the answer of a near one, has not waited.
    pub async fn if_answered<F: Future + Unpin>(is_far: bool, call: F) -> F::Output {
        let begun = is_far.then(current).flatten().map(|counter| (counter.far_count() + 1, counter));
        let answer = call.await;
        drop(begun.map(|(count_after, counter)| FarWait { counter, count_after }));
        answer
    }

    /// Call this before a message is sent whose answer takes so many round trips between regions.
    pub fn begin(round_trips: u64) -> Option<FarWait> {
        if round_trips == 0 {
            return None;
        }
        current().map(|counter| FarWait { count_after: counter.far_count() + round_trips, counter })
    }
}

impl Drop for FarWait {
    fn drop(&mut self) {
        self.counter.0.far.fetch_max(self.count_after, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_that_go_out_together_count_once() {
        let counter = RoundTrips::default();
        let calls = async {
            let together = [RoundTrip::begin(), RoundTrip::begin(), RoundTrip::begin()];
            assert!(counter.is_waiting());
            drop(together);
            assert!(!counter.is_waiting());
            let task = tokio::spawn(inherit(async {
                drop(RoundTrip::begin());
                leave();
                drop(RoundTrip::begin());
            }));
            task.await.unwrap();
            drop(RoundTrip::begin());
        };
        counter.clone().scope(calls).await;
        drop(RoundTrip::begin());
        assert_eq!(counter.count(), 3);
    }
}
