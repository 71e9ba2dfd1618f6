//! Read leases: a key keeps its value until some timestamp, so that a gateway can use it without asking.
//!
//! ```text
//!   gateway ── value of k? ──► v, since s, until u ─► it reads and commits at s..=u as if it had just asked
//!   a writer of k ─┬─► "give it back" ──► "I have relied on it up to r" ──► writes above r
//!                  └─► no answer ─────► waits until u has passed ─────────► writes above u
//! ```
//!
//! See Gray and Cheriton, "Leases" (SOSP 1989). For all rules, a read lease until `u` counts as a read of the key at
//! `u`. So the range's own lease must cover `u` (T7a), which keeps the next leaseholder's writes above it (T7). In
//! the end it is entered in the timestamp cache (T1).
//!
//! A writer first registers as in flight, and then looks here. A grant is first noted here, and then looks for
//! writers.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Span, Timestamp};
use parking_lot::Mutex;
use proto::ReadLeaseRequest;

use crate::in_flight::Footprint;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};

/// The read leases that an incarnation has granted.
#[derive(Default)]
pub(crate) struct ReadLeases {
    /// Writers look at this before they take the mutex.
    count: AtomicUsize,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    granted: Vec<Grant>,
    /// The number of commands that are taking leases back. No lease is granted during that time.
    writers: usize,
}

#[derive(Clone, PartialEq, Eq)]
struct Grant {
    key: Key,
    holder: NodeId,
    process: ProcessId,
    until: Timestamp,
}

impl ReadLeases {
    /// Notes a lease, before the value of the key is read. Returns whether it may be granted.
    pub fn grant(&self, request: &ReadLeaseRequest, until: Timestamp) -> bool {
        let ReadLeaseRequest { key, holder, process } = request.clone();
        let mut inner = self.inner.lock();
        if inner.writers > 0 {
            return false;
        }
        let is_same = |g: &&mut Grant| g.key == key && g.holder == holder && g.process == process;
        match inner.granted.iter_mut().find(is_same) {
            Some(granted) => granted.until = until.max(granted.until),
            None => inner.granted.push(Grant { key, holder, process, until }),
        }
        self.count.store(inner.granted.len(), Ordering::SeqCst);
        true
    }

    /// Whether a lease covers something that the command may write.
    pub fn cover(&self, of: &Footprint) -> bool {
        self.count.load(Ordering::SeqCst) != 0
            && !planted::on(Bug::WriteUnderReadLease)
            && !self.on(of).is_empty()
    }

    fn on(&self, footprint: &Footprint) -> Vec<Grant> {
        let Footprint { keys, spans, .. } = footprint;
        let is_hit = |key: &Key| keys.contains(key) || spans.iter().any(|span| span.contains(key.as_bytes()));
        self.inner.lock().granted.iter().filter(|granted| is_hit(&granted.key)).cloned().collect()
    }

    fn forget(&self, given_back: &Grant) {
        let mut inner = self.inner.lock();
        inner.granted.retain(|granted| granted != given_back);
        self.count.store(inner.granted.len(), Ordering::SeqCst);
    }

    /// The latest end of any lease.
    pub fn latest(&self) -> Timestamp {
        self.inner.lock().granted.iter().map(|granted| granted.until).max().unwrap_or(Timestamp::ZERO)
    }
}

/// No read lease is granted while this lives.
pub(crate) struct Suspended<'a>(&'a ReadLeases);

impl Drop for Suspended<'_> {
    fn drop(&mut self) {
        self.0.inner.lock().writers -= 1;
    }
}

impl Core {
    /// Takes back the leases on what a command writes. No lease is granted while the result lives.
    pub(crate) async fn take_back(&self, of: &Footprint) -> Suspended<'_> {
        self.read_leases.inner.lock().writers += 1;
        let suspended = Suspended(&self.read_leases);
        // All holders are asked at once, so the writer waits for one round trip however many gateways there are.
        let asking = self.read_leases.on(of).into_iter().map(|granted| async move {
            let relied = self.ask_back(&granted).await;
            self.ts_cache.bump_keys(std::slice::from_ref(&granted.key), relied, None);
            self.read_leases.forget(&granted);
        });
        futures::future::join_all(asking).await;
        suspended
    }

    /// Takes back all leases, and grants none from now on: the range is about to be handed off.
    pub(crate) async fn take_back_all(&self) {
        let all = Footprint { spans: vec![Span::all()], ..Footprint::default() };
        std::mem::forget(self.take_back(&all).await);
    }

    /// Returns up to which timestamp the holder has relied on the lease, or may still do so. In the second case that
    /// time has passed when this returns.
    async fn ask_back(&self, granted: &Grant) -> Timestamp {
        let Grant { key, holder, process, until } = granted;
        // The lease must have ended by the holder's clock too.
        let over = until.add(self.clock.max_offset());
        let answer = self.settings.coordinators.return_lease(*holder, *process, key.clone());
        let relied = tokio::select! {
            biased;
            relied = answer => relied,
            () = self.passed(over) => None,
        };
        match relied {
            // The holder answers with its present time, by which the lease may have ended.
            Some(relied) => relied.min(*until),
            None => {
                base::sometimes!("a read lease was waited out");
                self.passed(over).await;
                *until
            }
        }
    }

    /// Waits until the physical clock has passed `ts`, so that a write above `ts` does not lie in the future.
    async fn passed(&self, ts: Timestamp) {
        loop {
            let now = self.clock.physical();
            if now > ts.wall {
                return;
            }
            tokio::time::sleep(Duration::from_nanos(ts.wall - now + 1)).await;
        }
    }
}
