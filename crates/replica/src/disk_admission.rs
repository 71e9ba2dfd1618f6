//! Which requests a store accepts while its disk is full.
//!
//! ```text
//!   free space          enough     │ only the reserve     │ half of it        │ none
//!   ─────────────────────────────────────────────────────────────────────────────────
//!   reads, locks        yes        │ yes                  │ yes               │ yes
//!   frees, decides      yes        │ yes                  │ yes               │ 53100
//!   resolves some keys  yes        │ yes                  │ 53100             │ 53100
//!   everything else     yes        │ 53100                │ 53100             │ 53100
//! ```
//!
//! Requests are refused only here. An accepted request is written, if necessary into the reserve. It may be in the
//! log's memory already, where later commands depend on it, so it cannot be taken back.
//!
//! If the reserve is used up too (another process fills the disk), accepted writes wait for free space. Their clients
//! do not: after a moment a write fails with "outcome unknown", and a read fails.
//!
//! A leader also counts as having only its reserve if it has no quorum without a follower whose disk is full. It learns
//! that from pings, so what it accepts until then uses the follower's reserve.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use base::env::PhysicalClock;
use proto::{Decision, KvError, MergeRequest, Request, ResolveRequest, TxnRecord};
use storage::{Engines, Error, Health};
use tokio::sync::watch;

use crate::write_throttle::WriteThrottle;

/// How long an answer may wait for a disk without free space.
const STALL_MAX: Duration = Duration::from_secs(1);
/// How long a write waits after a "disk full" error before it is tried again.
pub(crate) const DISK_FULL_RETRY: Duration = Duration::from_millis(100);
/// Asking the operating system for free space costs a system call, too much for each request. What can be written
/// within this time is far less than the reserve.
const ASK_EVERY_MS: u64 = 10;

/// Accepts or refuses the requests of a store.
pub(crate) struct DiskAdmission {
    clock: Arc<dyn PhysicalClock>,
    engines: Engines,
    writers: Writers,
    throttle: WriteThrottle,
    /// The least [`Need`] that is refused. Updated every [`ASK_EVERY_MS`].
    refused: AtomicU8,
    /// When free space was last asked for, in milliseconds of the monotonic clock, plus one; 0 = never.
    asked_ms: AtomicU64,
}

/// How much disk space a request needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
enum Need {
    /// None: it writes nothing.
    Nothing,
    /// It frees space, or decides a transaction that would otherwise hold space forever.
    Upkeep,
    /// It writes a few values again. Without that, other transactions could not read them.
    Little,
    /// Any amount.
    Much,
    /// More than any request needs: nothing is refused.
    Beyond,
}

/// A request that was accepted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Admitted {
    writes: bool,
    /// How long it must wait before it is evaluated.
    pub(crate) delay: Duration,
}

impl Need {
    fn of(request: &Request) -> Need {
        match request {
            Request::Get(_)
            | Request::Scan(_)
            | Request::Batch(_)
            | Request::Mark(_)
            | Request::Validate(_)
            | Request::Lock(_)
            | Request::Unlock(_)
            | Request::UnlockNumbers(_)
            | Request::PassLocks(_)
            | Request::Announce(_)
            | Request::QueryRecord(_)
            | Request::LockFree(_)
            | Request::Export(_)
            | Request::ExportShards(..)
            | Request::Recover(_)
            | Request::ReadLease(_) => Need::Nothing,
            Request::Merge(MergeRequest::Freeze(_)) => Need::Much,
            Request::Gc(_) | Request::ClearSpan(_) | Request::Merge(_) => Need::Upkeep,
            // The first step of a very large commit.
            Request::Record(r) if r.expect.is_none() && matches!(r.new, Some(TxnRecord::Staging { .. })) => {
                Need::Much
            }
            Request::Record(_) => Need::Upkeep,
            Request::Resolve(r) => Need::of_resolution(r),
            Request::ResolveAll(all) => all.iter().map(Need::of_resolution).max().unwrap_or(Need::Nothing),
            Request::Commit(_)
            | Request::DeferredCommit(_)
            | Request::Update(_)
            | Request::Prepare(_)
            | Request::Load(_)
            | Request::Split(_)
            | Request::Leave(_) => Need::Much,
        }
    }
}

impl Need {
    fn of_resolution(request: &ResolveRequest) -> Need {
        match request.decision {
            Decision::Aborted => Need::Upkeep,
            Decision::Committed(_) if request.spans.iter().all(|span| span.is_point()) => Need::Little,
            // This writes all values of a transaction a second time. It can wait.
            Decision::Committed(_) => Need::Much,
        }
    }
}

impl DiskAdmission {
    pub(crate) fn new(clock: Arc<dyn PhysicalClock>, engines: Engines, writers: Writers) -> DiskAdmission {
        DiskAdmission {
            throttle: WriteThrottle::new(clock.clone(), engines.clone()),
            clock,
            engines,
            writers,
            refused: AtomicU8::new(Need::Beyond as u8),
            asked_ms: AtomicU64::new(0),
        }
    }

    /// Accepts a request, or refuses it.
    pub(crate) fn admit(
        &self,
        request: &Request,
        needs_full_follower: impl FnOnce() -> bool,
    ) -> Result<Admitted, KvError> {
        let need = Need::of(request);
        let is_refused_here = need > Need::Nothing && need as u8 >= self.refused();
        if is_refused_here || (need == Need::Much && needs_full_follower()) {
            base::sometimes!("a write was refused because the disk was full");
            return Err(KvError::DiskFull);
        }
        // Other transactions may wait for a resolution.
        let is_new = need == Need::Much && !matches!(request, Request::Resolve(_) | Request::ResolveAll(_));
        let delay = if is_new { self.throttle.delay() } else { Duration::ZERO };
        Ok(Admitted { writes: need > Need::Nothing, delay })
    }

    /// Completes once accepted writes have waited too long for free space. Returns the error for this request.
    pub(crate) async fn stalled(&self, admitted: Admitted) -> KvError {
        self.writers.stalled().await;
        match admitted.writes {
            true => KvError::Unknown("the write waits for free space on a full disk".into()),
            false => KvError::DiskFull,
        }
    }

    /// Whether less than half of the reserve is left.
    pub(crate) fn is_reserve_low(&self) -> bool {
        self.refused() <= Need::Little as u8
    }

    fn refused(&self) -> u8 {
        if self.writers.any_waits() {
            return Need::Upkeep as u8;
        }
        let now_ms = u64::try_from(self.clock.monotonic().as_millis()).unwrap_or(u64::MAX - 1) + 1;
        let asked_ms = self.asked_ms.load(Ordering::Relaxed);
        if asked_ms == 0 || now_ms >= asked_ms + ASK_EVERY_MS {
            self.asked_ms.store(now_ms, Ordering::Relaxed);
            let refused = [&self.engines.log, &self.engines.data].map(|engine| match engine.health() {
                // A poisoned engine reports its own error.
                Health::Ok | Health::Poisoned(_) => Need::Beyond,
                Health::DiskFull => Need::Much,
                Health::ReserveLow => Need::Little,
            });
            let least = refused.into_iter().min().unwrap_or(Need::Beyond);
            self.refused.store(least as u8, Ordering::Relaxed);
        }
        self.refused.load(Ordering::Relaxed)
    }
}

/// The writers of accepted requests: how many of them wait for free space. Clones share the count.
#[derive(Clone)]
pub(crate) struct Writers(Arc<watch::Sender<Waiting>>);

#[derive(Clone, Copy, Default)]
struct Waiting {
    count: usize,
    closed: bool,
}

/// One waiting writer, until this is dropped.
pub(crate) struct WaitingWriter(Writers);

impl Default for Writers {
    fn default() -> Writers {
        Writers(Arc::new(watch::Sender::new(Waiting::default())))
    }
}

impl Writers {
    /// Counts one more waiting writer.
    pub(crate) fn waiting(&self) -> WaitingWriter {
        self.0.send_modify(|waiting| waiting.count += 1);
        WaitingWriter(self.clone())
    }

    /// Whether a write with this result has to be tried again after [`DISK_FULL_RETRY`]. `waiting` counts the writer
    /// until its write needs no retry.
    pub(crate) fn must_wait<T>(
        &self,
        written: &Result<T, Error>,
        waiting: &mut Option<WaitingWriter>,
    ) -> bool {
        let must = matches!(written, Err(Error::DiskFull)) && !self.closed();
        *waiting = must.then(|| waiting.take().unwrap_or_else(|| self.waiting()));
        must
    }

    /// The store is closing: writers stop waiting for free space.
    pub(crate) fn close(&self) {
        self.0.send_modify(|waiting| waiting.closed = true);
    }

    /// Whether the store is closing.
    pub(crate) fn closed(&self) -> bool {
        self.0.borrow().closed
    }

    fn any_waits(&self) -> bool {
        self.0.borrow().count > 0
    }

    /// Completes once some writer has waited longer than an answer may wait.
    async fn stalled(&self) {
        let mut waiting = self.0.subscribe();
        loop {
            // `self` holds the sender, so neither wait ends because the sender is dropped.
            drop(waiting.wait_for(|waiting| waiting.count > 0).await);
            tokio::select! {
                biased;
                _ = waiting.wait_for(|waiting| waiting.count == 0) => {}
                () = tokio::time::sleep(STALL_MAX) => return,
            }
        }
    }
}

impl Drop for WaitingWriter {
    fn drop(&mut self) {
        self.0.0.send_modify(|waiting| waiting.count -= 1);
    }
}
