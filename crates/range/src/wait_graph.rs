//! [`WaitGraph`]: which transactions wait for which, over all ranges that one node leads. A wait that would close a
//! cycle is refused.
//!
//! ```text
//!   t1 ──waits for──► t2 ──► t3
//!    ▲                        │
//!    └──────── refused ───────┘     t3 gets 40P01
//! ```
//!
//! Cycles through the leaseholders of several nodes are not found here. A node that has collected the waits of all
//! nodes finds them with [`victims`], and tells each node which of its waiters must fail.

mod edges;

use std::collections::BTreeSet;

use base::TxnId;
use base::map::{HashMap, HashSet};
use hybrid_clock::Timestamp;
use parking_lot::Mutex;
use smallvec::SmallVec;

use self::edges::Edges;

/// The waits of transactions on one node. Shared by all of its ranges.
#[derive(Default)]
pub struct WaitGraph {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    next: u64,
    waits: HashMap<TxnId, Waiter>,
    /// The targets of all `waits`. They have no cycle.
    edges: Edges,
    /// Waiters that must fail.
    condemned: HashSet<TxnId>,
}

struct Waiter {
    age: Timestamp,
    /// A transaction may wait for several locks at once.
    places: SmallVec<[(WaitId, Targets); 1]>,
}

/// Each waiting transaction, the start of its first attempt, and the transactions that it waits for.
pub type Waits = Vec<(TxnId, Timestamp, Vec<TxnId>)>;

/// Chooses the youngest transaction of each cycle, so that all nodes choose the same. A retry keeps the age of the
/// first attempt, and the oldest transaction is never chosen. So every transaction succeeds in the end.
pub fn victims(waits: &Waits) -> BTreeSet<TxnId> {
    let mut edges = Edges::default();
    waits.iter().for_each(|(waiter, _, targets)| edges.add(*waiter, targets));
    // Otherwise each waiter of a long queue would search that queue.
    edges.trim(
        waits.iter().flat_map(|(waiter, _, targets)| targets.iter().chain([waiter])).copied().collect(),
    );
    let by_age: BTreeSet<_> = waits.iter().map(|(waiter, age, _)| (*age, *waiter)).collect();
    let mut victims = BTreeSet::new();
    for (_, txn) in by_age.into_iter().rev() {
        if edges.is_in_cycle(txn) {
            victims.insert(txn);
            let neighbours = edges.remove_txn(txn);
            edges.trim(neighbours);
        }
    }
    victims
}

/// The transactions that a transaction waits for.
pub(crate) type Targets = SmallVec<[TxnId; 4]>;

/// One wait of one transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WaitId(u64);

impl WaitGraph {
    /// A graph without waits.
    pub fn new() -> WaitGraph {
        WaitGraph::default()
    }

    /// The number of waiting transactions.
    pub fn len(&self) -> usize {
        self.inner.lock().waits.len()
    }

    /// Whether no transaction waits.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The transactions that `waiter` waits for.
    pub fn blockers(&self, waiter: TxnId) -> Vec<TxnId> {
        self.inner.lock().edges.targets(waiter).to_vec()
    }

    /// All waits on this node.
    pub fn all(&self) -> Waits {
        let inner = self.inner.lock();
        inner
            .waits
            .iter()
            .map(|(txn, waiter)| (*txn, waiter.age, inner.edges.targets(*txn).to_vec()))
            .collect()
    }

    /// Makes these transactions fail, if they wait here.
    pub fn condemn(&self, victims: &BTreeSet<TxnId>) {
        let mut inner = self.inner.lock();
        let waiting: Vec<TxnId> =
            victims.iter().filter(|victim| inner.waits.contains_key(*victim)).copied().collect();
        inner.condemned = waiting.into_iter().collect();
    }

    /// Whether a waiting transaction must fail.
    pub(crate) fn is_condemned(&self, waiter: TxnId) -> bool {
        self.inner.lock().condemned.contains(&waiter)
    }

    pub(crate) fn wait_id(&self) -> WaitId {
        let mut inner = self.inner.lock();
        inner.next += 1;
        WaitId(inner.next)
    }

    /// Sets the transactions that this wait of `waiter` is for. Returns `false` if that would close a cycle; the wait
    /// then has no targets. A condemned waiter stays condemned.
    #[must_use]
    pub(crate) fn set(&self, id: WaitId, waiter: TxnId, age: Timestamp, targets: Targets) -> bool {
        let mut inner = self.inner.lock();
        inner.remove(id, waiter);
        inner.edges.add(waiter, &targets);
        if inner.edges.is_in_cycle(waiter) {
            inner.edges.remove(waiter, &targets);
            return false;
        }
        if !targets.is_empty() {
            let waiting = inner.waits.entry(waiter);
            waiting.or_insert_with(|| Waiter { age, places: SmallVec::new() }).places.push((id, targets));
        }
        true
    }

    /// This wait is over.
    pub(crate) fn remove(&self, id: WaitId, waiter: TxnId) {
        let mut inner = self.inner.lock();
        inner.remove(id, waiter);
        if !inner.waits.contains_key(&waiter) {
            inner.condemned.remove(&waiter);
        }
    }
}

impl Inner {
    fn remove(&mut self, id: WaitId, waiter: TxnId) {
        if let Some(waiting) = self.waits.get_mut(&waiter)
            && let Some(at) = waiting.places.iter().position(|(other, _)| *other == id)
        {
            self.edges.remove(waiter, &waiting.places.remove(at).1);
            if waiting.places.is_empty() {
                self.waits.remove(&waiter);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn of_each_circle_one_gives_way() {
        // The greater the number, the younger the transaction.
        let age = |txn: u128| Timestamp { wall: txn as u64, ..Timestamp::default() };
        let wait = |(a, b): &(u128, u128)| (TxnId(*a), age(*a), vec![TxnId(*b)]);
        let waits = |edges: &[(u128, u128)]| edges.iter().map(wait).collect();
        let found = |edges| victims(&waits(edges)).into_iter().map(|txn| txn.0).collect::<Vec<_>>();
        assert_eq!(found(&[(1, 2), (2, 3), (3, 4)]), []);
        assert_eq!(found(&[(1, 2), (2, 1), (7, 8), (8, 9), (9, 7), (10, 1)]), [2, 9]);
        // One victim breaks both cycles.
        assert_eq!(found(&[(1, 5), (5, 1), (5, 2), (2, 5)]), [5]);
        // The age decides, whatever the transaction's current id is.
        let renamed = vec![(TxnId(9), age(1), vec![TxnId(2)]), (TxnId(2), age(2), vec![TxnId(9)])];
        assert_eq!(victims(&renamed), [TxnId(2)].into());
        let graph = WaitGraph::new();
        let (a, b) = (graph.wait_id(), graph.wait_id());
        assert!(graph.set(a, TxnId(1), Timestamp::default(), SmallVec::from_slice(&[TxnId(2)])));
        graph.condemn(&[TxnId(1), TxnId(2)].into());
        assert!(graph.is_condemned(TxnId(1)) && !graph.is_condemned(TxnId(2)));
        graph.remove(a, TxnId(1));
        assert!(graph.set(b, TxnId(1), Timestamp::default(), SmallVec::from_slice(&[TxnId(2)])));
        assert!(!graph.is_condemned(TxnId(1)), "its wait has ended");
    }

    /// Whether a path of at most `steps` edges exists.
    fn reaches(edges: &BTreeSet<(u128, u128)>, from: u128, to: u128, steps: u32) -> bool {
        steps > 0 && edges.iter().any(|(a, b)| *a == from && (*b == to || reaches(edges, *b, to, steps - 1)))
    }

    proptest! {
        #[test]
        fn the_youngest_of_each_remaining_cycle_is_a_victim(
            mut edges in proptest::collection::btree_set((0u128..7, 0u128..7), 0..14)
        ) {
            let waits = edges.iter().map(|(a, b)| (TxnId(*a), Timestamp::ZERO, vec![TxnId(*b)])).collect();
            let mut expected = BTreeSet::new();
            while let Some(victim) = (0..7).rfind(|txn| reaches(&edges, *txn, *txn, 7)) {
                edges.retain(|(waiter, _)| *waiter != victim);
                expected.insert(TxnId(victim));
            }
            prop_assert_eq!(victims(&waits), expected);
        }
    }

    /// A search from each waiter would take a billion steps.
    #[test]
    fn a_cycle_is_found_beside_a_very_long_queue() {
        let graph = WaitGraph::new();
        for txn in 1..50_000 {
            assert!(graph.set(
                graph.wait_id(),
                TxnId(txn),
                Timestamp::ZERO,
                Targets::from_slice(&[TxnId(txn - 1)])
            ));
        }
        let mut waits = graph.all();
        waits.push((TxnId(0), Timestamp::ZERO, vec![TxnId(20_000)]));
        assert_eq!(victims(&waits), [TxnId(20_000)].into());
    }

    #[test]
    fn a_wait_that_closes_a_cycle_is_refused() {
        let graph = WaitGraph::new();
        let [a, b, c] = [TxnId(1), TxnId(2), TxnId(3)];
        let (wa, wb, wc) = (graph.wait_id(), graph.wait_id(), graph.wait_id());
        assert!(graph.set(wa, a, Timestamp::default(), SmallVec::from_slice(&[b])));
        assert!(graph.set(wb, b, Timestamp::default(), SmallVec::from_slice(&[c])));
        assert!(!graph.set(wc, c, Timestamp::default(), SmallVec::from_slice(&[a])));
        assert_eq!(graph.len(), 2);
        assert_eq!((graph.blockers(a), graph.blockers(c)), (vec![b], vec![]));
        graph.remove(wb, b);
        assert!(graph.set(wc, c, Timestamp::default(), SmallVec::from_slice(&[a])));
        assert!(!graph.set(wb, b, Timestamp::default(), SmallVec::from_slice(&[c])));
        graph.remove(wa, a);
        graph.remove(wc, c);
        assert!(graph.is_empty());
    }
}
