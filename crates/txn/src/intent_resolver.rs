//! [`IntentResolver`]: resolves the intents of decided transactions in the background.
//!
//! ```text
//!   small jobs ─► collected for a moment ─► one command for each range, for many transactions
//!   large jobs ─► a few at once: cleaning up after a bulk load does not slow down other transactions
//! ```
//!
//! No request waits for this: readers read through the intents of decided transactions, and writers resolve the ones
//! they meet. The queue is bounded. If it is full, the intents are left to the transactions that meet them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Span, TxnId};
use futures::StreamExt as _;
use parking_lot::Mutex;
use proto::{Decision, KvError, Piece, Request, ResolveRequest};
use tokio::sync::{Notify, Semaphore};

use crate::coordinator::Coordinator;

/// Large jobs that run at once.
const LARGE_AT_ONCE: usize = 4;
/// Commands for small jobs that run at once. Those for one node share a call if they begin together.
const COMMANDS_AT_ONCE: usize = 64;

base::threshold! {
    /// The clean-up of a larger commit does not share its commands with others.
    SMALL_BYTES: u64 = 64 << 10, Bytes "commit.small_cleanup_bytes", drawn 64..=(4 << 10);
    /// The transactions whose intents one command resolves.
    GATHERED_MAX: usize = 128, Count "commit.cleanup_transactions", drawn 1..=8;
}

/// The number of small jobs that are not delayed after [`IntentResolver::hurry`].
const HURRIED: usize = 8;

/// Intents to resolve.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cleanup {
    /// The transaction.
    pub txn: TxnId,
    /// The decision. It was durably recorded before (T3).
    pub decision: Decision,
    /// The spans with the intents of each prepare. As far as known, they lie within its piece.
    pub spans: Vec<(Piece, Vec<Span>)>,
    /// The approximate number of bytes written there.
    pub bytes: u64,
}

impl Cleanup {
    /// Leaves out spans whose intents were resolved together with the record.
    pub(crate) fn leave_out(&mut self, resolved: &[Span]) {
        self.spans.retain_mut(|(_, spans)| {
            spans.retain(|span| !resolved.contains(span));
            !spans.is_empty()
        });
    }
}

pub(crate) struct IntentResolver {
    queue_max: usize,
    delay: Duration,
    queued: AtomicUsize,
    /// The next jobs that are not delayed.
    hurried: AtomicUsize,
    gathered: Mutex<Vec<Cleanup>>,
    slots: Semaphore,
    busy: Arc<AtomicUsize>,
    idle: Arc<Notify>,
}

/// A background task is running.
pub(crate) struct Busy {
    busy: Arc<AtomicUsize>,
    idle: Arc<Notify>,
}

impl Drop for Busy {
    fn drop(&mut self) {
        if self.busy.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.idle.notify_waiters();
        }
    }
}

impl IntentResolver {
    /// `delay`: how long small jobs are collected.
    pub fn new(queue_max: usize, delay: Duration) -> IntentResolver {
        IntentResolver {
            queue_max,
            delay,
            queued: AtomicUsize::new(0),
            hurried: AtomicUsize::new(0),
            gathered: Mutex::default(),
            slots: Semaphore::new(LARGE_AT_ONCE),
            busy: Arc::default(),
            idle: Arc::default(),
        }
    }

    /// Counts as a background task until dropped.
    pub fn busy(&self) -> Busy {
        self.busy.fetch_add(1, Ordering::AcqRel);
        Busy { busy: self.busy.clone(), idle: self.idle.clone() }
    }

    /// Waits until no background task is running.
    pub async fn settled(&self) {
        loop {
            let idle = self.idle.notified();
            if self.busy.load(Ordering::Acquire) == 0 {
                return;
            }
            idle.await;
        }
    }

    /// A transaction of this node had to look up and resolve an intent that was only waiting for its clean-up. That costs
    /// a log entry while it holds its locks. So rows are contended, and this node's next intents should not wait either.
    pub fn hurry(&self) {
        self.hurried.store(HURRIED, Ordering::Relaxed);
    }

    /// Adds a job, unless the queue is full.
    pub fn take(coordinator: &Arc<Coordinator>, job: Cleanup) {
        let intent_resolver = &coordinator.intent_resolver;
        if intent_resolver.queued.fetch_add(1, Ordering::AcqRel) >= intent_resolver.queue_max {
            intent_resolver.queued.fetch_sub(1, Ordering::AcqRel);
            coordinator.metrics.cleanups_dropped.inc();
            return;
        }
        let take_one = |left: usize| left.checked_sub(1);
        let is_hurried =
            intent_resolver.hurried.try_update(Ordering::Relaxed, Ordering::Relaxed, take_one).is_ok();
        let large = if job.bytes > SMALL_BYTES.get() {
            Some(job)
        } else {
            let mut gathered = intent_resolver.gathered.lock();
            gathered.push(job);
            if gathered.len() > 1 && !is_hurried {
                // A task is already waiting, and will do this job too.
                return;
            }
            None
        };
        let (owned, busy) = (coordinator.clone(), intent_resolver.busy());
        coordinator.env.spawn("resolve-intents", async move {
            let intent_resolver = &owned.intent_resolver;
            let done = if let Some(job) = large {
                let _slot = intent_resolver.slots.acquire().await;
                for (_, spans) in job.spans {
                    owned.resolve_or_leave(job.txn, &spans, job.decision).await;
                }
                1
            } else {
                if !is_hurried {
                    tokio::time::sleep(intent_resolver.delay).await;
                }
                let jobs = std::mem::take(&mut *intent_resolver.gathered.lock());
                let count = jobs.len();
                owned.resolve_together(jobs).await;
                count
            };
            intent_resolver.queued.fetch_sub(done, Ordering::AcqRel);
            drop(busy);
        });
    }
}

impl Coordinator {
    /// Resolves all intents of one piece with one command. Returns the transactions that may still have intents.
    pub(crate) async fn resolve_together(&self, jobs: Vec<Cleanup>) -> BTreeSet<TxnId> {
        let mut pieces: BTreeMap<Piece, Vec<ResolveRequest>> = BTreeMap::new();
        for Cleanup { txn, decision, spans, .. } in jobs {
            for (piece, spans) in spans {
                let request = ResolveRequest { txn, spans, decision, number: None };
                pieces.entry(piece).or_default().push(request);
            }
        }
        let commands: Vec<Vec<ResolveRequest>> = pieces
            .into_values()
            .flat_map(|of| of.chunks(GATHERED_MAX.get()).map(<[_]>::to_vec).collect::<Vec<_>>())
            .collect();
        let unresolved = Mutex::new(BTreeSet::new());
        let resolving = futures::stream::iter(commands).map(|all| async {
            match self.send_idempotent(Request::ResolveAll(all.clone())).await {
                Ok(_) => {}
                // The spans lie in several ranges by now.
                Err(KvError::RangeChanged { .. }) => {
                    for ResolveRequest { txn, spans, decision, .. } in all {
                        if !self.resolve_or_leave(txn, &spans, decision).await {
                            unresolved.lock().insert(txn);
                        }
                    }
                }
                Err(error) => {
                    tracing::debug!(%error, "intents are left to the transactions that meet them");
                    unresolved.lock().extend(all.iter().map(|request| request.txn));
                }
            }
        });
        resolving.buffer_unordered(COMMANDS_AT_ONCE).count().await;
        unresolved.into_inner()
    }

    /// Returns whether the intents were resolved.
    pub(crate) async fn resolve_or_leave(&self, txn: TxnId, spans: &[Span], decision: Decision) -> bool {
        let resolved = self.resolve_spans(txn, spans, decision).await;
        if let Err(error) = &resolved {
            tracing::debug!(%txn, %error, "intents are left to the transactions that meet them");
        }
        resolved.is_ok()
    }

    /// Single keys share a request. A wider span can have many intents, so it gets its own.
    pub(crate) async fn resolve_spans(
        &self,
        txn: TxnId,
        spans: &[Span],
        decision: Decision,
    ) -> Result<(), KvError> {
        let send = |spans| {
            self.send_idempotent(Request::Resolve(ResolveRequest { txn, spans, decision, number: None }))
        };
        for together in spans.chunk_by(|a, b| a.is_point() && b.is_point()) {
            match send(together.to_vec()).await {
                Ok(_) => {}
                // Not every sender divides a request among ranges.
                Err(KvError::RangeChanged { .. }) if together.len() > 1 => {
                    for span in together {
                        send(vec![span.clone()]).await?;
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
