//! [`WaitGraph`]: which transactions wait for which, over all ranges that one node leads. A wait that would close a
//! cycle is refused.
//!
//! ```text
//!   t1 ──waits for──► t2 ──► t3
//!    ▲                        │
//!    └──────── refused ───────┘     t3 gets 40P01
//! ```
//!
//! If a member of the cycle only stands in a queue, it overtakes instead (K11). Cycles through several nodes, or through
//! other kinds of locks, are found by [`lock_waits`], to which this graph reports.

mod edges;
mod report;

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use base::map::HashMap;
use base::{Key, TxnId};
use hybrid_clock::Timestamp;
use lock_waits::{Mailbox, Party, Verdict};
use parking_lot::Mutex;
use proto::{LockStrength, TxnRef};
use smallvec::SmallVec;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::edges::Edges;

/// The number of failed waits that are kept, so that their errors can name the cycle.
const FAILED_MAX: usize = 64;

/// The waits of transactions on one node. Shared by all of its ranges.
#[derive(Default)]
pub struct WaitGraph {
    inner: Mutex<Inner>,
    /// Wakes the search for deadlocks.
    alarm: OnceLock<Arc<Notify>>,
}

#[derive(Default)]
struct Inner {
    next: u64,
    /// A transaction may wait for several locks at once.
    waits: HashMap<TxnId, SmallVec<Place, 1>>,
    /// The targets of all `waits`. They have no cycle.
    edges: Edges,
    /// The last waits that have failed in a deadlock, the newest first.
    failed: VecDeque<(TxnId, Place)>,
}

#[derive(Clone)]
struct Place {
    id: WaitId,
    age: Timestamp,
    key: Key,
    strength: LockStrength,
    targets: Targets,
    /// No holder conflicts with it.
    is_only_queued: bool,
    /// It ends by itself within milliseconds, and its transaction then queues anew. So it is not reported: a session
    /// that is seen to wait has its place in the queue.
    is_brief: bool,
    /// How often it has got new targets, and when last.
    changes: (u64, Instant),
    mailbox: Arc<Mailbox>,
}

/// Each waiting transaction, the start of its first attempt, and the transactions that it waits for.
pub type Waits = Vec<(TxnId, Timestamp, Vec<TxnId>)>;

/// The transactions that a transaction waits for.
pub(crate) type Targets = SmallVec<TxnId, 4>;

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
        let wait = |(txn, places): (&TxnId, &SmallVec<Place, 1>)| {
            let targets = inner.edges.targets(*txn);
            (!targets.is_empty()).then(|| (*txn, places[0].age, targets.to_vec()))
        };
        inner.waits.iter().filter_map(wait).collect()
    }

    /// A wait begins, without targets. The mailbox tells it if it has to end a cycle.
    pub(crate) fn begin(
        &self,
        txn: &TxnRef,
        key: &Key,
        strength: LockStrength,
        is_brief: bool,
    ) -> (WaitId, Arc<Mailbox>) {
        let mut inner = self.inner.lock();
        inner.next += 1;
        let (id, mailbox) = (WaitId(inner.next), Arc::new(Mailbox::default()));
        inner.waits.entry(txn.id).or_default().push(Place {
            id,
            age: txn.age,
            key: key.clone(),
            strength,
            targets: Targets::new(),
            is_only_queued: false,
            is_brief,
            changes: (0, Instant::now()),
            mailbox: mailbox.clone(),
        });
        (id, mailbox)
    }

    /// Sets the transactions that this wait of `waiter` is for. Returns `false` if that would close a cycle that no
    /// wait can end by overtaking; the wait then has no targets.
    #[must_use]
    pub(crate) fn set(&self, id: WaitId, waiter: TxnId, targets: Targets, is_only_queued: bool) -> bool {
        let mut inner = self.inner.lock();
        let Some(place) = inner.retarget(id, waiter, targets) else { return true };
        place.is_only_queued = is_only_queued;
        if inner.edges.is_in_cycle(waiter) && !inner.reorder(waiter) {
            inner.note_failure(id, waiter);
            inner.retarget(id, waiter, Targets::new());
            return false;
        }
        self.alarm.get().inspect(|alarm| alarm.notify_one());
        true
    }

    /// This wait is over.
    pub(crate) fn remove(&self, id: WaitId, waiter: TxnId) {
        let mut inner = self.inner.lock();
        let Some(places) = inner.waits.get_mut(&waiter) else { return };
        let Some(at) = places.iter().position(|place| place.id == id) else { return };
        let place = places.remove(at);
        if places.is_empty() {
            inner.waits.remove(&waiter);
        }
        inner.edges.remove(waiter, &place.targets);
    }
}

impl Inner {
    fn place(&self, id: WaitId, waiter: TxnId) -> Option<&Place> {
        self.waits.get(&waiter)?.iter().find(|place| place.id == id)
    }

    fn retarget(&mut self, id: WaitId, waiter: TxnId, targets: Targets) -> Option<&mut Place> {
        let place = self.waits.get_mut(&waiter)?.iter_mut().find(|place| place.id == id)?;
        self.edges.remove(waiter, &place.targets);
        self.edges.add(waiter, &targets);
        (place.targets, place.changes) = (targets, (place.changes.0 + 1, Instant::now()));
        Some(place)
    }

    fn note_failure(&mut self, id: WaitId, waiter: TxnId) {
        if let Some(place) = self.place(id, waiter).cloned() {
            self.failed.truncate(FAILED_MAX - 1);
            self.failed.push_front((waiter, place));
        }
    }

    /// K11: ends all cycles through `waiter` by waits that overtake. If that is not possible, changes nothing and
    /// returns `false`.
    fn reorder(&mut self, waiter: TxnId) -> bool {
        let members = self.edges.cycles_through(waiter);
        let places = members
            .iter()
            .flat_map(|txn| self.waits.get(txn).into_iter().flatten().map(move |it| (*txn, it)));
        let queued: Vec<(TxnId, Place)> = places
            .filter(|(_, place)| place.is_only_queued)
            .map(|(txn, place)| (txn, place.clone()))
            .collect();
        queued.iter().for_each(|(txn, place)| self.edges.remove(*txn, &place.targets));
        let is_possible = !self.edges.is_in_cycle(waiter);
        // Each one gets its place back unless that closes a cycle, so that no more overtake than is necessary.
        for (txn, place) in queued {
            self.edges.add(txn, &place.targets);
            if is_possible
                && let Some(first) = place.targets.first()
                && self.edges.is_in_cycle(waiter)
            {
                self.retarget(place.id, txn, Targets::new());
                place.mailbox.post(Verdict::Overtake { party: Party::Txn(*first) });
            }
        }
        is_possible
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use lock_waits::RowWaits as _;

    use super::*;

    /// Begins a wait for these transactions. Returns its id and mailbox, unless it is refused.
    fn wait(
        graph: &WaitGraph,
        waiter: u128,
        target: u128,
        is_only_queued: bool,
    ) -> Option<(WaitId, Arc<Mailbox>)> {
        let (id, age) = (TxnId(waiter), Timestamp::ZERO);
        let txn = TxnRef { id, age, coordinator: base::NodeId(1), process: base::ProcessId(1) };
        let (wait, mailbox) = graph.begin(&txn, &Key::MIN, LockStrength::Update, false);
        if graph.set(wait, id, Targets::from([TxnId(target)]), is_only_queued) {
            return Some((wait, mailbox));
        }
        graph.remove(wait, id);
        None
    }

    #[test]
    fn a_verdict_reaches_only_the_wait_that_it_names() {
        let graph = WaitGraph::new();
        let (first, _) = wait(&graph, 1, 2, false).expect("it waits");
        graph.remove(first, TxnId(1));
        let (second, mailbox) = wait(&graph, 1, 2, false).expect("it waits");
        let fail = Verdict::Fail { detail: String::new() };
        graph.post(TxnId(1), first.0, fail.clone());
        assert_eq!(mailbox.next().now_or_never(), None);
        graph.post(TxnId(1), second.0, fail.clone());
        assert_eq!(mailbox.next().now_or_never(), Some(fail));
    }

    #[test]
    fn one_wait_that_only_stands_in_a_queue_ends_a_cycle() {
        let graph = WaitGraph::new();
        let queued = [(1, 2), (2, 3)].map(|(a, b)| wait(&graph, a, b, true).expect("it waits").1);
        assert!(wait(&graph, 3, 1, false).is_some());
        let verdicts: Vec<_> = queued.iter().filter_map(|mailbox| mailbox.next().now_or_never()).collect();
        assert_eq!(verdicts, [Verdict::Overtake { party: Party::Txn(TxnId(3)) }]);
    }

    #[test]
    fn a_wait_that_closes_a_cycle_is_refused() {
        let graph = WaitGraph::new();
        let (first, _) = wait(&graph, 1, 2, false).expect("it waits");
        let (second, _) = wait(&graph, 2, 3, false).expect("it waits");
        assert!(wait(&graph, 3, 1, false).is_none());
        assert_eq!(graph.len(), 2);
        assert_eq!((graph.blockers(TxnId(1)), graph.blockers(TxnId(3))), (vec![TxnId(2)], vec![]));
        assert_eq!(graph.report(Some(TxnId(3))).len(), 3, "its error can still name the cycle");
        graph.remove(second, TxnId(2));
        let (third, _) = wait(&graph, 3, 1, false).expect("it waits");
        assert!(wait(&graph, 2, 3, false).is_none());
        graph.remove(first, TxnId(1));
        graph.remove(third, TxnId(3));
        assert!(graph.is_empty());
    }
}
