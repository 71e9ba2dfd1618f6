//! [`Registry`]: the pending transactions of this process that hold locks or are committing.
//!
//! A transaction that meets an intent or a lock of this process asks here first, and is notified here of its end. A
//! transaction that waits for a row in a read-modify-write queue asks here how long the client of the holder has been
//! silent.

use std::sync::Arc;
use std::time::Duration;

use base::TxnId;
use base::map::HashMap;
use base::shards::Sharded;
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use crate::push::Liveness;

/// The pending transactions of this process. Cheap to clone.
#[derive(Clone, Default)]
pub struct Registry(Arc<Sharded<Mutex<HashMap<TxnId, Live>>>>);

struct Live {
    /// Created by the first waiter.
    ended: Option<watch::Sender<()>>,
    holders: u32,
    /// When its last statement began.
    active: Instant,
    /// The client was told about the commit, or is about to be.
    committed: bool,
    /// A transaction waits for its end.
    wanted: bool,
    /// Notified when the first transaction starts to wait.
    hurries: Option<oneshot::Sender<()>>,
}

impl Live {
    fn want(&mut self) {
        self.wanted = true;
        if let Some(hurries) = self.hurries.take() {
            // The receiver may be gone.
            let _ended = hurries.send(());
        }
    }
}

impl Registry {
    /// Marks a transaction as pending until the registration is dropped.
    pub(crate) fn register(&self, txn: TxnId) -> Registration {
        let active = Instant::now();
        let mut live = self.shard(txn).lock();
        let new = Live { ended: None, holders: 0, active, committed: false, wanted: false, hurries: None };
        let entry = live.entry(txn).or_insert(new);
        entry.holders += 1;
        entry.active = active;
        Registration { registry: self.clone(), txn }
    }

    /// The time since the last statement of a pending transaction began. The caller waits for the transaction's end.
    pub fn silent_for(&self, txn: TxnId) -> Option<Duration> {
        let mut live = self.shard(txn).lock();
        let live = live.get_mut(&txn)?;
        live.want();
        Some(live.active.elapsed())
    }

    /// Another transaction waits for the end of this one: work that it could delay is done now.
    pub(crate) fn want(&self, txn: TxnId) {
        if let Some(live) = self.shard(txn).lock().get_mut(&txn) {
            live.want();
        }
    }

    /// Whether the transaction is pending. An unknown one may have committed or not.
    pub fn is_live(&self, txn: TxnId) -> bool {
        self.liveness(txn) != Liveness::Gone
    }

    /// The state of the transaction as far as this process knows.
    pub fn liveness(&self, txn: TxnId) -> Liveness {
        match self.shard(txn).lock().get(&txn) {
            Some(live) if live.committed => Liveness::Committed,
            Some(_) => Liveness::Live,
            None => Liveness::Gone,
        }
    }

    /// Waits at most `wait_max` until the transaction is no longer pending. Returns whether it has ended.
    pub async fn ended(&self, txn: TxnId, wait_max: Duration) -> bool {
        let waiting = |live: &mut Live| {
            live.want();
            live.ended.get_or_insert_with(watch::Sender::default).subscribe()
        };
        let Some(mut ended) = self.shard(txn).lock().get_mut(&txn).map(waiting) else { return true };
        // The sender is dropped with its entry, and then `changed` fails.
        tokio::time::timeout(wait_max, async { while ended.changed().await.is_ok() {} }).await.is_ok()
    }

    /// Ids are random, so they need no hash.
    fn shard(&self, txn: TxnId) -> &Mutex<HashMap<TxnId, Live>> {
        self.0.by_hash(txn.0 as usize)
    }
}

/// Keeps a transaction pending.
pub(crate) struct Registration {
    registry: Registry,
    txn: TxnId,
}

impl Registration {
    /// A statement of the transaction begins.
    pub fn beat(&self) {
        if let Some(live) = self.registry.shard(self.txn).lock().get_mut(&self.txn) {
            live.active = Instant::now();
        }
    }

    /// The transaction has committed. The remaining work waits for no other transaction.
    pub fn committed(&self) {
        if let Some(live) = self.registry.shard(self.txn).lock().get_mut(&self.txn) {
            live.committed = true;
        }
    }

    /// Completes when a transaction waits for the end of this one. Only one receiver at a time.
    pub fn wanted(&self) -> oneshot::Receiver<()> {
        let (notify, notified) = oneshot::channel();
        let mut live = self.registry.shard(self.txn).lock();
        match live.get_mut(&self.txn) {
            Some(live) if !live.wanted => live.hurries = Some(notify),
            _ => drop(notify.send(())),
        }
        notified
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut live = self.registry.shard(self.txn).lock();
        if let Some(entry) = live.get_mut(&self.txn) {
            entry.holders -= 1;
            if entry.holders == 0 {
                live.remove(&self.txn);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silence_ends_with_the_next_statement() {
        let registry = Registry::default();
        let txn = registry.register(TxnId(7));
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(registry.silent_for(TxnId(7)), Some(Duration::from_secs(5)));
        txn.beat();
        assert_eq!(registry.silent_for(TxnId(7)), Some(Duration::ZERO));
        drop(txn);
        assert_eq!(registry.silent_for(TxnId(7)), None);
    }

    #[tokio::test]
    async fn a_transaction_is_notified_of_a_waiter() {
        let registry = Registry::default();
        let txn = registry.register(TxnId(7));
        let mut notified = txn.wanted();
        assert!(notified.try_recv().is_err());
        assert!(!registry.ended(TxnId(7), Duration::ZERO).await);
        assert_eq!(notified.await, Ok(()));
        assert_eq!(txn.wanted().await, Ok(()), "a later receiver is notified too");
    }

    #[tokio::test]
    async fn waiting_ends_with_the_last_registration() {
        let registry = Registry::default();
        let txn = TxnId(7);
        let first = registry.register(txn);
        let second = registry.register(txn);
        drop(first);
        assert!(registry.is_live(txn));
        assert!(!registry.ended(txn, Duration::ZERO).await);
        let waiting = tokio::spawn({
            let registry = registry.clone();
            async move { registry.ended(txn, Duration::from_secs(60)).await }
        });
        tokio::task::yield_now().await;
        drop(second);
        assert!(waiting.await.unwrap());
        assert!(!registry.is_live(txn));
    }
}
