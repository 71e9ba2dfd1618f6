//! Which locks a leadership transfer carries. They are one entry of the log, so their number is limited.
//!
//! The loss of a lock that SELECT … FOR has taken can fail its transaction. Other losses only risk a conflict. So
//! transactions with such *holds* go first, and small ones before large ones.

use std::collections::BTreeMap;

use base::{Key, TxnId};
use proto::wire::replication::HeldLock;

use super::{Inner, LockTable};

/// What a transaction has in the table.
#[derive(Clone, Copy, Default)]
struct Share {
    grants: usize,
    has_holds: bool,
}

impl LockTable {
    /// At most `max` of the locks that are held.
    pub(crate) fn all(&self, max: usize) -> Vec<HeldLock> {
        let inner = self.inner.lock();
        let mut shares: Vec<(TxnId, Share)> = inner.shares().into_iter().collect();
        shares.sort_by_key(|(_, share)| (!share.has_holds, share.grants));
        let mut all = Vec::new();
        for (txn, _) in shares {
            let keys = inner.by_txn.get(&txn).into_iter().flat_map(|locks| &locks.keys);
            let queued = keys.filter_map(|key: &Key| {
                let holder = inner.queues.get(key)?.holder(txn)?;
                Some((key.clone(), &holder.txn, &holder.grants))
            });
            let packed = (inner.packed.get(&txn).into_iter())
                .flat_map(|locks| locks.iter().map(move |(key, grants)| (key, &locks.txn, grants)));
            for (key, holder, grants) in queued.chain(packed) {
                // A lock with only some of its grants would be weaker, and no check would notice that.
                if all.len() + grants.iter().count() > max {
                    return all;
                }
                let held = |grant| HeldLock { key: key.clone(), txn: holder.clone(), grant };
                all.extend(grants.iter().copied().map(held));
            }
        }
        all
    }

    /// Whether [`LockTable::all`] would leave out locks of a transaction that has holds.
    pub(crate) fn has_more_holds_than(&self, max: usize) -> bool {
        let mut inner = self.inner.lock();
        self.release_gone_packed(&mut inner);
        let shares = inner.shares();
        shares.values().filter(|share| share.has_holds).map(|share| share.grants).sum::<usize>() > max
    }
}

impl Inner {
    fn shares(&self) -> BTreeMap<TxnId, Share> {
        let mut shares: BTreeMap<TxnId, Share> = BTreeMap::new();
        for (txn, locks) in &self.packed {
            shares.insert(*txn, Share { grants: locks.grant_count(), has_holds: locks.has_holds() });
        }
        for holder in self.queues.values().flat_map(|queue| &queue.holders) {
            let share = shares.entry(holder.txn.id).or_default();
            share.grants += holder.grants.iter().count();
            share.has_holds |= holder.grants.iter().any(|grant| grant.is_hold);
        }
        shares
    }
}
