//! [`Grants`]: why a transaction holds the lock of a row, and how ROLLBACK TO SAVEPOINT takes some reasons away.
//!
//! ```text
//!   SELECT … FOR SHARE; SAVEPOINT s; UPDATE …      grants: Share (0), NoKeyUpdate (1)
//!   ROLLBACK TO s                                  frees 1..=1, and Share is left
//!   UPDATE …                                       NoKeyUpdate (2): a late request for 1..=1 does not free it (K3)
//! ```

use base::{Key, Timestamp, TxnId};
use proto::{Grant, KvError, LockNumbers, LockStrength};
use smallvec::SmallVec;

use super::{Inner, LockTable};
use crate::planted::{self, Bug};

/// With more numbered grants the two oldest are joined. They are then freed only together.
const NUMBERED_MAX: usize = 8;

/// The grants of one holder, the oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Grants(SmallVec<Grant, 1>);

impl Grants {
    pub fn iter(&self) -> impl Iterator<Item = &Grant> {
        self.0.iter()
    }

    /// The strength of the lock; `None` without grants.
    pub fn strength(&self) -> Option<LockStrength> {
        self.iter().map(|grant| grant.strength).max()
    }

    /// Whether the holder changes the row, or has claimed its key.
    pub fn is_writer(&self) -> bool {
        self.iter().any(|grant| !grant.is_hold && grant.strength >= LockStrength::NoKeyUpdate)
    }

    /// Whether a grant gives as much as this one, for at least as long.
    pub fn covers(&self, new: &Grant) -> bool {
        self.iter().any(|old| {
            (old.numbers.last == 0 || old.numbers == new.numbers)
                && old.strength >= new.strength
                && (new.is_hold || !old.is_hold)
        })
    }

    /// Adds a grant. Returns a number at which no grant begins any more.
    pub fn add(&mut self, new: Grant) -> Option<u64> {
        self.0.push(new);
        let mut numbered = (0..self.0.len()).filter(|at| self.0[*at].numbers.last != 0);
        let (oldest, next) = (numbered.next()?, numbered.next()?);
        if numbered.count() + 2 <= NUMBERED_MAX {
            return None;
        }
        let (a, b) = (self.0[oldest], self.0.remove(next));
        self.0[oldest] = Grant {
            strength: a.strength.max(b.strength),
            numbers: LockNumbers {
                first: a.numbers.first.min(b.numbers.first),
                last: a.numbers.last.max(b.numbers.last),
            },
            since: a.since.or(b.since),
            is_hold: a.is_hold && b.is_hold,
        };
        Some(a.numbers.first.max(b.numbers.first)).filter(|number| !self.begins_at(*number))
    }

    /// Removes the grants that have these numbers.
    pub fn release(&mut self, numbers: LockNumbers) {
        self.0.retain(|grant| !numbers.contains(grant.numbers));
    }

    /// Whether these are the same grants as the others, except that they may be older.
    pub fn stands_for(&self, others: &Grants) -> bool {
        self.0.len() == others.0.len()
            && self.iter().zip(others.iter()).all(|(own, other)| {
                let is_older = own.since.is_some() == other.since.is_some() && own.since <= other.since;
                is_older && *own == Grant { since: own.since, ..*other }
            })
    }

    fn begins_at(&self, number: u64) -> bool {
        self.iter().any(|grant| grant.numbers.first == number)
    }
}

impl LockTable {
    /// When the transaction requested the lock that it has held ever since; `MAX` if that is not known. `None` if it
    /// holds no lock on the key.
    pub(crate) fn held_since(&self, txn: TxnId, key: &Key) -> Option<Timestamp> {
        let inner = self.inner.lock();
        let grants = match inner.queues.get(key).and_then(|queue| queue.holder(txn)) {
            Some(holder) => &holder.grants,
            None => inner.packed.get(&txn)?.grants(key)?,
        };
        Some(grants.iter().filter_map(|grant| grant.since).min().unwrap_or(Timestamp::MAX))
    }

    /// Frees the grants of a transaction that have these numbers. Its requests with these numbers that still wait for
    /// one of `keys` fail: their statement was cancelled.
    pub(crate) fn release_numbers(&self, txn: TxnId, keys: &[Key], mut numbers: LockNumbers) {
        if planted::on(Bug::LateUnlockFrees) {
            numbers.last = u64::MAX;
        }
        let mut inner = self.inner.lock();
        for key in keys {
            self.withdraw(&mut inner, key, txn, numbers);
        }
        if let Some(packed) = inner.packed.get_mut(&txn) {
            packed.release_numbers(numbers);
            if packed.count() == 0 {
                inner.packed.remove(&txn);
            }
        }
        let entries: Vec<(u64, Key)> = (inner.by_txn.get(&txn).into_iter())
            .flat_map(|locks| locks.numbered.range((numbers.first, Key::MIN)..))
            .take_while(|(number, _)| *number <= numbers.last)
            .cloned()
            .collect();
        for entry in entries {
            let (number, key) = &entry;
            let Some(queue) = inner.queues.get_mut(key) else { continue };
            let Some(mut holder) = queue.release(txn) else { continue };
            holder.grants.release(numbers);
            let (is_left, is_held) = (holder.grants.begins_at(*number), holder.grants.strength().is_some());
            queue.hold(holder);
            if !is_left && let Some(locks) = inner.by_txn.get_mut(&txn) {
                locks.numbered.remove(&entry);
            }
            if !is_held {
                inner.held -= 1;
                inner.forget_key(txn, key);
            }
            self.pump(&mut inner, key, 0);
        }
        self.count(&inner);
    }

    fn withdraw(&self, inner: &mut Inner, key: &Key, txn: TxnId, numbers: LockNumbers) {
        let Some(queue) = inner.queues.get_mut(key) else { return };
        let is_undone = |grant: Grant| numbers.contains(grant.numbers);
        let at = queue.waiters.iter().position(|it| it.txn.id == txn && it.takes.is_some_and(is_undone));
        let Some(waiter) = at.and_then(|at| queue.waiters.remove(at)) else { return };
        self.waits.remove(waiter.wait, txn);
        let _ = waiter.answer.send(Err(KvError::LockNotAvailable { key: key.clone(), holder: txn }));
        self.pump(inner, key, 0);
    }
}

#[cfg(test)]
mod tests {
    use proto::LockStrength::{KeyShare, NoKeyUpdate, Share, Update};
    use proto::LockWait::NoWait;

    use super::super::tests::{BOUND, key, table, txn};
    use super::*;

    fn grant(strength: LockStrength, number: u64) -> Grant {
        let since = Some(Timestamp::new(100 + number, 0));
        Grant { strength, numbers: LockNumbers::of(number), since, is_hold: false }
    }

    #[tokio::test(start_paused = true)]
    async fn an_unlock_leaves_earlier_and_later_grants() {
        let (table, k, a, b) = (table(), key("k"), txn(1, 1), txn(2, 2));
        table.acquire_grant(&k, &a, grant(KeyShare, 0), NoWait).await.unwrap();
        table.acquire_grant(&k, &a, grant(Update, 1), NoWait).await.unwrap();
        table.acquire_grant(&k, &a, grant(NoKeyUpdate, 2), NoWait).await.unwrap();
        table.release_numbers(a.id, &[], LockNumbers::of(1));
        assert!(table.blocker(b.id, [(&k, KeyShare)]).is_none());
        assert!(table.blocker(b.id, [(&k, Share)]).is_some(), "K3");
        table.release_numbers(a.id, &[], LockNumbers { first: 1, last: 2 });
        assert!(table.blocker(b.id, [(&k, NoKeyUpdate)]).is_none());
        assert_eq!(table.held_since(a.id, &k), Some(Timestamp::new(100, 0)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_grants_of_many_savepoints_take_little_room_and_are_all_freed() {
        let (table, k, a) = (table(), key("k"), txn(1, 1));
        for number in 1..=100 {
            table.acquire_grant(&k, &a, grant(Update, number), NoWait).await.unwrap();
        }
        assert_eq!(table.all(usize::MAX).len(), NUMBERED_MAX);
        table.release_numbers(a.id, &[], LockNumbers { first: 2, last: 100 });
        assert_eq!(table.held_since(a.id, &k), Some(Timestamp::new(101, 0)));
        table.release_numbers(a.id, &[], LockNumbers { first: 1, last: 100 });
        assert_eq!((table.held_since(a.id, &k), table.held()), (None, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_was_undone_stops_waiting() {
        let (table, k, a, b) = (table(), key("k"), txn(1, 1), txn(2, 2));
        table.acquire(&k, &a, Update, NoWait).await.unwrap();
        let unlock = async { table.release_numbers(b.id, std::slice::from_ref(&k), LockNumbers::of(1)) };
        let (waited, ()) = tokio::join!(table.acquire_grant(&k, &b, grant(Update, 1), BOUND), unlock);
        assert!(matches!(waited, Err(KvError::LockNotAvailable { .. })));
    }

    #[tokio::test(start_paused = true)]
    async fn numbers_and_times_pass_to_the_next_leaseholder() {
        let (old, new, k, a) = (table(), table(), key("k"), txn(1, 1));
        old.acquire_grant(&k, &a, grant(Share, 0), NoWait).await.unwrap();
        old.acquire_grant(&k, &a, grant(Update, 3), NoWait).await.unwrap();
        let locks = old.all(10).into_iter().map(|lock| (lock.key, vec![(lock.txn, lock.grant)]));
        new.take_over(None, locks.collect(), Vec::new());
        new.release_numbers(a.id, &[], LockNumbers::of(3));
        assert_eq!(new.all(10).iter().map(|lock| lock.grant).collect::<Vec<_>>(), [grant(Share, 0)]);
    }
}
