//! [`RmwQueue`]: queues for rows that a transaction reads and then writes (read-modify-write).
//!
//! ```text
//!   t1  SELECT n WHERE id = 1 ─ … ─ UPDATE ─ COMMIT
//!   t2     SELECT n WHERE id = 1 ─ waits ──────────► reads the newest version ─ … ─ UPDATE ─ COMMIT
//! ```
//!
//! Without the queue both transactions see the same value, and one of them must fail.
//!
//! The head of a queue is not a lock. Only reads that ask for a place in the queue wait for it; UPDATE, FOR UPDATE
//! and scans do not. The place comes with the answer to the read, whichever gateway sends it, and ends with the
//! transaction's locks. A transaction also loses it if its client sends nothing for a while and others wait, when the
//! incarnation ends, and when a split moves the row. Validation guarantees correctness.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::map::HashMap;
use base::trace::{self, Kind};
use base::{Key, TxnId};
use parking_lot::Mutex;
use proto::TxnRef;
use smallvec::SmallVec;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::settings::{Coordinators, Owner};

/// A program sends its next statement within this time; a person does not.
const SILENT_MAX: Duration = Duration::from_millis(200);
/// How often the gateway of the transaction at the head is asked whether its client is still active.
const ASK_INTERVAL: Duration = Duration::from_millis(100);

/// The queues of an incarnation.
pub(crate) struct RmwQueue {
    coordinators: Arc<dyn Coordinators>,
    /// The number of rows with a queue. Commits look at this before they take the mutex.
    rows: AtomicUsize,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    rows: HashMap<Key, Row>,
    by_txn: HashMap<TxnId, SmallVec<Key, 1>>,
}

struct Row {
    /// Its only permit belongs to the head of the queue. Permits are granted in the order of arrival.
    queue: Arc<Semaphore>,
    holder: Option<(TxnRef, OwnedSemaphorePermit)>,
    /// When the gateway of the holder was last asked about it.
    asked: Instant,
}

impl Row {
    fn new() -> Row {
        Row { queue: Arc::new(Semaphore::new(1)), holder: None, asked: Instant::now() }
    }

    fn is_held_by(&self, txn: TxnId) -> bool {
        self.holder.as_ref().is_some_and(|(holder, _)| holder.id == txn)
    }
}

impl Inner {
    /// Makes the transaction the head of the queue, if the row is still in this range.
    fn set_head(&mut self, key: &Key, txn: &TxnRef, permit: OwnedSemaphorePermit) {
        let Some(row) = self.rows.get_mut(key) else { return };
        if Arc::ptr_eq(&row.queue, permit.semaphore()) {
            row.holder = Some((txn.clone(), permit));
            row.asked = Instant::now();
            self.by_txn.entry(txn.id).or_default().push(key.clone());
        }
    }

    fn remove(&mut self, key: &Key, txn: TxnId) {
        if let Some(keys) = self.by_txn.get_mut(&txn) {
            keys.retain(|other| other != key);
            if keys.is_empty() {
                self.by_txn.remove(&txn);
            }
        }
        if let Some(row) = self.rows.get_mut(key)
            && row.is_held_by(txn)
        {
            row.holder = None;
        }
        self.remove_if_unused(key);
    }

    /// Removes the queue of a row if no transaction holds a place in it.
    fn remove_if_unused(&mut self, key: &Key) {
        if self.rows.get(key).is_some_and(|row| row.holder.is_none() && Arc::strong_count(&row.queue) == 1) {
            self.rows.remove(key);
        }
    }
}

impl RmwQueue {
    pub fn new(coordinators: Arc<dyn Coordinators>) -> RmwQueue {
        RmwQueue { coordinators, rows: AtomicUsize::new(0), inner: Mutex::default() }
    }

    /// Waits until the transaction is at the head of this row's queue, at most for `patience`. After that it goes on
    /// without a place.
    pub async fn enter(&self, key: &Key, txn: &TxnRef, patience: Duration) {
        let queue = {
            let mut inner = self.inner.lock();
            let row = inner.rows.entry(key.clone()).or_insert_with(Row::new);
            if row.is_held_by(txn.id) {
                return;
            }
            let queue = row.queue.clone();
            match queue.clone().try_acquire_owned() {
                Ok(permit) => {
                    inner.set_head(key, txn, permit);
                    self.rows.store(inner.rows.len(), Ordering::Release);
                    return;
                }
                Err(_) if patience.is_zero() => return,
                Err(_) => queue,
            }
        };
        let _span = trace::span(Kind::LockWait);
        // Dropped after the place in the queue, also if the request of the reader is given up.
        let _remove = RemoveIfUnused { rmw_queue: self, key };
        let mut next = pin!(queue.acquire_owned());
        let mut deadline = pin!(tokio::time::sleep(patience));
        loop {
            tokio::select! {
                biased;
                permit = &mut next => {
                    base::sometimes!("a read waited in the queue of its row");
                    if let Ok(permit) = permit {
                        self.inner.lock().set_head(key, txn, permit);
                    }
                    return;
                }
                () = &mut deadline => return,
                () = self.check_head(key) => {}
            }
        }
    }

    /// Removes the head of the queue if its transaction is over or its client is silent.
    async fn check_head(&self, key: &Key) {
        tokio::time::sleep(ASK_INTERVAL).await;
        let holder = {
            let mut inner = self.inner.lock();
            let Some(row) = inner.rows.get_mut(key) else { return };
            // It is enough that one of the waiters asks.
            if row.asked.elapsed() < ASK_INTERVAL {
                return;
            }
            row.asked = Instant::now();
            let Some((holder, _)) = &row.holder else { return };
            holder.clone()
        };
        let id = holder.id;
        match self.coordinators.owner(holder).await {
            Owner::Silent(silent) if silent < SILENT_MAX => {}
            Owner::Silent(_) | Owner::Over => self.inner.lock().remove(key, id),
        }
    }

    /// The transaction is over, or writes its rows now.
    pub fn release(&self, txn: TxnId) {
        if self.rows.load(Ordering::Acquire) == 0 {
            return;
        }
        let mut inner = self.inner.lock();
        for key in inner.by_txn.remove(&txn).unwrap_or_default() {
            inner.remove(&key, txn);
        }
        self.rows.store(inner.rows.len(), Ordering::Release);
    }

    /// The transaction does not read these rows here after all.
    pub fn give_up(&self, keys: &[Key], txn: TxnId) {
        let mut inner = self.inner.lock();
        keys.iter().for_each(|key| inner.remove(key, txn));
        self.rows.store(inner.rows.len(), Ordering::Release);
    }

    /// These rows have left this range, or the incarnation is over. Waiting reads go on, and find that
    /// out.
    pub fn close_in(&self, span: &base::Span) {
        let mut inner = self.inner.lock();
        let gone: Vec<Key> = inner.rows.keys().filter(|key| span.contains(key.as_bytes())).cloned().collect();
        for row in gone.iter().filter_map(|key| inner.rows.remove(key)) {
            row.queue.close();
        }
        let Inner { rows, by_txn } = &mut *inner;
        by_txn.retain(|_, keys| {
            keys.retain(|key| rows.contains_key(key));
            !keys.is_empty()
        });
        self.rows.store(inner.rows.len(), Ordering::Release);
    }
}

struct RemoveIfUnused<'a> {
    rmw_queue: &'a RmwQueue,
    key: &'a Key,
}

impl Drop for RemoveIfUnused<'_> {
    fn drop(&mut self) {
        self.rmw_queue.inner.lock().remove_if_unused(self.key);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use base::{NodeId, ProcessId, Timestamp};
    use futures::FutureExt as _;
    use proto::BoxFuture;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(2);

    fn txn(id: u128) -> TxnRef {
        TxnRef { id: TxnId(id), age: Timestamp::ZERO, coordinator: NodeId(1), process: ProcessId(1) }
    }

    /// The client at the head of each queue has been silent for this many milliseconds.
    struct Silent(Arc<AtomicU64>);

    impl Coordinators for Silent {
        fn owner(&self, _: TxnRef) -> BoxFuture<'_, Owner> {
            let silent = Duration::from_millis(self.0.load(Ordering::Relaxed));
            Box::pin(async move { Owner::Silent(silent) })
        }
    }

    fn rmw_queue(silent: &Arc<AtomicU64>) -> RmwQueue {
        RmwQueue::new(Arc::new(Silent(silent.clone())))
    }

    #[tokio::test(start_paused = true)]
    async fn transactions_proceed_in_the_order_of_arrival() {
        let (rmw_queue, key) = (rmw_queue(&Arc::default()), Key::from(vec![1]));
        rmw_queue.enter(&key, &txn(1), PATIENCE).await;
        rmw_queue.enter(&key, &txn(1), PATIENCE).now_or_never().expect("it is at the head already");
        let other = Key::from(vec![2]);
        rmw_queue.enter(&other, &txn(2), PATIENCE).now_or_never().expect("another row");
        rmw_queue.enter(&key, &txn(9), Duration::ZERO).now_or_never().expect("it does not wait");
        let (a, b) = (txn(3), txn(4));
        let mut second = Box::pin(rmw_queue.enter(&key, &a, PATIENCE));
        let mut third = Box::pin(rmw_queue.enter(&key, &b, PATIENCE));
        assert!((&mut second).now_or_never().is_none() && (&mut third).now_or_never().is_none());
        rmw_queue.release(TxnId(1));
        assert!((&mut third).now_or_never().is_none());
        second.await;
        assert!((&mut third).now_or_never().is_none());
        rmw_queue.release(a.id);
        third.await;
        rmw_queue.release(b.id);
        rmw_queue.release(TxnId(2));
        let inner = rmw_queue.inner.lock();
        assert!(inner.rows.is_empty() && inner.by_txn.is_empty(), "nothing is left");
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_client_loses_its_place() {
        let silent = Arc::new(AtomicU64::new(0));
        let (rmw_queue, key) = (rmw_queue(&silent), Key::from(vec![1]));
        rmw_queue.enter(&key, &txn(1), PATIENCE).await;
        let begun = Instant::now();
        rmw_queue.enter(&key, &txn(2), PATIENCE).await;
        assert!(begun.elapsed() >= PATIENCE && rmw_queue.inner.lock().rows[&key].is_held_by(TxnId(1)));
        silent.store(SILENT_MAX.as_millis() as u64, Ordering::Relaxed);
        let begun = Instant::now();
        rmw_queue.enter(&key, &txn(2), PATIENCE).await;
        assert!(begun.elapsed() < 2 * ASK_INTERVAL && rmw_queue.inner.lock().rows[&key].is_held_by(TxnId(2)));
        assert!(
            !rmw_queue.inner.lock().by_txn.contains_key(&TxnId(1)),
            "the first transaction may never release its place"
        );
        rmw_queue.release(TxnId(1));
        assert!(rmw_queue.inner.lock().rows[&key].is_held_by(TxnId(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn reads_stop_waiting_when_a_split_moves_the_row() {
        let (rmw_queue, key) = (rmw_queue(&Arc::default()), Key::from(vec![1]));
        rmw_queue.enter(&key, &txn(1), PATIENCE).await;
        let second = txn(2);
        let mut waiting = Box::pin(rmw_queue.enter(&key, &second, PATIENCE));
        assert!((&mut waiting).now_or_never().is_none());
        rmw_queue.close_in(&base::Span::point(key.clone()));
        waiting.now_or_never().expect("nothing to wait for");
        let inner = rmw_queue.inner.lock();
        assert!(inner.rows.is_empty() && inner.by_txn.is_empty());
    }
}
