//! [`LockGate`]: makes new transactions wait a moment before they lock rows of a range.
//!
//! A range with row locks is not merged, and a busy one always has some. Behind a closed gate the older transactions end,
//! and leave none. The gate only delays requests before their evaluation, so no invariant depends on it.

use std::sync::atomic::{AtomicBool, Ordering};

use base::Timestamp;
use proto::{Request, TxnRef};
use tokio::sync::watch;
use tokio::time::Instant;

/// The gate of one replica.
#[derive(Default)]
pub(crate) struct LockGate {
    /// A copy of `closed.is_some()`, which each request reads.
    is_closed: AtomicBool,
    /// Transactions that began after the timestamp wait, at most until the instant.
    closed: watch::Sender<Option<(Timestamp, Instant)>>,
}

impl LockGate {
    /// Closes the gate, or opens it with `None`.
    pub fn set(&self, closed: Option<(Timestamp, Instant)>) {
        self.is_closed.store(closed.is_some(), Ordering::Relaxed);
        self.closed.send_replace(closed);
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    /// Returns when the request may be evaluated.
    pub async fn pass(&self, request: &Request) {
        let mut changes = self.closed.subscribe();
        let closed = *changes.borrow_and_update();
        if let Some((closed_ts, until)) = closed
            && locker(request).is_some_and(|txn| txn.age > closed_ts)
        {
            drop(tokio::time::timeout_at(until, changes.changed()).await);
        }
    }
}

/// The transaction for which a request may take row locks.
fn locker(request: &Request) -> Option<&TxnRef> {
    match request {
        Request::Get(get) if request.is_locking_read() => get.read.txn.as_ref(),
        Request::Scan(scan) if request.is_locking_read() => scan.read.txn.as_ref(),
        Request::LockFree(free) => free.get.read.txn.as_ref(),
        Request::Lock(lock) => Some(&lock.txn),
        Request::Update(update) => Some(&update.txn),
        Request::Commit(commit) => Some(&commit.txn),
        Request::DeferredCommit(deferred) => Some(&deferred.commit.txn),
        Request::Prepare(prepare) => Some(&prepare.txn),
        _ => None,
    }
}
