//! K11: a waiter that is in a cycle only because of its place in a queue gets its lock out of turn.
//!
//! ```text
//!   x: t1 holds KeyShare, queue: t2 Update ← t3 KeyShare        y: t3 holds it, t1 waits
//! ```
//!
//! No holder of x conflicts with t3. So t3 goes before t2, and no transaction has to fail.

use super::{LockTable, QueuePlace};

impl LockTable {
    /// Grants the lock of a waiter if a new request would get it by now.
    pub(super) fn pass_long_waiters(&self, place: &QueuePlace) {
        let is_free = self
            .inner
            .lock()
            .queues
            .get(&place.key)
            .is_some_and(|it| it.is_free_for(&place.txn, place.strength));
        if is_free {
            self.overtake(place);
        }
    }

    /// Grants the lock of a waiter unless a holder conflicts with it by now. Then the waiter stays where it is.
    pub(super) fn overtake(&self, place: &QueuePlace) {
        let mut inner = self.inner.lock();
        let Some(queue) = inner.queues.get_mut(&place.key) else { return };
        let Some(at) = queue.position(place.wait) else { return };
        if queue.is_only_queued(at) {
            base::sometimes!("a waiter overtook another one");
            queue.waiters[at].overtakes = true;
        } else {
            // The wait graph may have dropped its targets.
            queue.waiters[at].targets.clear();
        }
        self.pump(&mut inner, &place.key, at);
        // As a holder it also blocks those that it has passed.
        self.pump(&mut inner, &place.key, 0);
        self.count(&inner);
    }
}
