//! [`Edges`]: a directed graph of transactions, and the search for its cycles.

use std::collections::BTreeSet;

use base::TxnId;
use base::map::{HashMap, HashSet};
use smallvec::SmallVec;

/// Edges from waiters to their targets. The same edge may exist several times.
#[derive(Default)]
pub(super) struct Edges {
    targets: Neighbours,
    waiters: Neighbours,
}

impl Edges {
    pub fn add(&mut self, waiter: TxnId, targets: &[TxnId]) {
        for target in targets {
            self.targets.add(waiter, *target);
            self.waiters.add(*target, waiter);
        }
    }

    pub fn remove(&mut self, waiter: TxnId, targets: &[TxnId]) {
        // Backwards, so that each is the last one of its list.
        for target in targets.iter().rev() {
            self.targets.remove(waiter, *target);
            self.waiters.remove(*target, waiter);
        }
    }

    pub fn targets(&self, waiter: TxnId) -> &[TxnId] {
        self.targets.of(waiter)
    }

    /// Searches in both directions in turn, until one search ends. So it is quick at both ends of a long queue.
    pub fn is_in_cycle(&self, txn: TxnId) -> bool {
        let mut both = self.waiters.reachable(txn).zip(self.targets.reachable(txn));
        both.any(|(waiter, target)| waiter == txn || target == txn)
    }

    /// The members of all cycles through a transaction, in order of their ids.
    pub fn cycles_through(&self, txn: TxnId) -> BTreeSet<TxnId> {
        let waiters: HashSet<TxnId> = self.waiters.reachable(txn).collect();
        self.targets.reachable(txn).filter(|target| waiters.contains(target)).collect()
    }
}

/// The edges in one direction.
#[derive(Default)]
struct Neighbours(HashMap<TxnId, SmallVec<TxnId, 1>>);

impl Neighbours {
    fn of(&self, txn: TxnId) -> &[TxnId] {
        self.0.get(&txn).map_or(&[], |list| list)
    }

    fn add(&mut self, from: TxnId, to: TxnId) {
        self.0.entry(from).or_default().push(to);
    }

    fn remove(&mut self, from: TxnId, to: TxnId) {
        let Some(list) = self.0.get_mut(&from) else { return };
        if let Some(at) = list.iter().rposition(|other| *other == to) {
            list.swap_remove(at);
        }
        if list.is_empty() {
            self.0.remove(&from);
        }
    }

    /// The end of each edge that can be reached from `start`.
    fn reachable(&self, start: TxnId) -> impl Iterator<Item = TxnId> {
        let (mut seen, mut todo) = (HashSet::default(), self.of(start).to_vec());
        std::iter::from_fn(move || {
            let txn = todo.pop()?;
            if seen.insert(txn) {
                todo.extend(self.of(txn));
            }
            Some(txn)
        })
    }
}
