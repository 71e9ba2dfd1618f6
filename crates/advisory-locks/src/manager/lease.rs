//! The lease under which this process holds its claims, and what happens to its sessions when the lease ends.
//!
//! ```text
//!   this node    renews ─ renews ─╳ cut off ─────── LEASE ──────► ends its holders
//!   another one                     challenges ─────── LEASE and a margin ───────► revokes, removes the claims
//! ```
//! Two rules keep a lock from having two holders. By the clocks that measure durations, the sessions end before the
//! revocation (AL1). That fails if the process stands still. By timestamps, their commits lie before the revocation (AL2,
//! AL3), whatever the clocks do. `docs/internals/advisory-locks.md` has these invariants.

use std::sync::{Arc, Weak};
use std::time::Duration;

use base::{Span, Timestamp};
use catalog::keys;
use datum::error::sqlstate;
use datum::{Error, Result};
use tokio::time::Instant;

use super::{Inner, Manager, refusal};
use crate::LockKey;
use crate::planted::{self, Bug};

/// How long a renewal lasts. All nodes must agree on it, so a change needs a new cluster version.
pub(super) const LEASE: Duration = Duration::from_secs(10);
/// How often a process that uses locks renews its lease.
const RENEW_EVERY: Duration = Duration::from_secs(1);
/// A new claim needs a renewal of at most this age, so that its holder outlasts a failover too.
const FRESH_FOR: Duration = Duration::from_secs(2);

/// What a process knows of its lease.
#[derive(Default)]
pub(super) struct Lease {
    /// `None`: the process has no lease, and so no holders.
    renewal: Option<Renewal>,
    /// Counts the ends of the lease. A claim counts only in the epoch in which it was made.
    pub epoch: u64,
    /// The value of the node's fence.
    revocations: u64,
    /// Counts the events after which a commit of a former holder may be under way.
    fences_due: u64,
    /// The number of these events before the last write of the fence.
    fences_done: u64,
    /// No other node exists that could revoke the lease.
    is_sole_gateway: bool,
}

/// The clocks before a read that has found no challenge.
#[derive(Clone, Copy)]
struct Renewal {
    began: Instant,
    /// Unlike `began`, this counts the time for which the machine is suspended.
    uptime: Option<Duration>,
    start_ts: Timestamp,
}

impl Manager {
    /// Says whether this is the only node. Its lease does not expire then.
    pub fn set_sole_gateway(&self, is_sole: bool) {
        self.inner.lock().lease.is_sole_gateway = is_sole;
    }

    /// Whether the process has a lease. If that has just expired, this ends the holders (AL1).
    pub fn check_lease(self: &Arc<Self>) -> bool {
        self.live_renewal(&mut self.inner.lock()).is_some()
    }

    /// AL2: makes sure that no revocation lies below the present timestamp, or else ends the holders. Returns the span
    /// in which a later one would be written. It sends a request only after a jump of the clock or a pause.
    ///
    /// # Errors
    /// If the lease must be read, and cannot.
    pub(crate) async fn confirm_lease(self: &Arc<Self>) -> Result<Span> {
        let now = self.records.now().await?;
        let renewal = self.live_renewal(&mut self.inner.lock());
        if renewal.is_some_and(|renewal| now > renewal.start_ts.add(LEASE)) {
            Box::pin(self.renew()).await.map_err(|error| {
                Error::new(
                    sqlstate::CANNOT_CONNECT_NOW,
                    "could not confirm the advisory locks of the session",
                )
                .detail(error.fields().message.clone())
            })?;
        }
        Ok(Span::point(keys::advisory_fence(self.claims.me().0)))
    }

    /// AL4: a commit of a holder may take effect after the holder has released its locks.
    pub(crate) fn require_fence(&self) {
        self.inner.lock().lease.fences_due += 1;
    }

    /// AL4: stops the commits of former holders, before a session begins to use a lock.
    ///
    /// # Errors
    /// If the fence must be written, and cannot.
    pub(crate) async fn fence_before_use(&self) -> Result<()> {
        self.fence_if_due().await.map_err(|error| refusal(&error))
    }

    pub(super) async fn fence_if_due(&self) -> Result<()> {
        let due = self.inner.lock().lease.fences_due;
        let is_done = || self.inner.lock().lease.fences_done >= due;
        if is_done() {
            return Ok(());
        }
        let _one_at_a_time = self.fencing.acquire().await;
        if !is_done() {
            if !planted::on(Bug::PassLockWithoutFence) {
                Box::pin(self.records.fence()).await?;
            }
            self.inner.lock().lease.fences_done = due;
        }
        Ok(())
    }

    /// Gets a lease for a new claim, and returns its epoch.
    pub(super) async fn lease_for_claim(self: &Arc<Self>) -> Result<u64> {
        // The first renewal may have waited for a failover, and is old when it ends.
        for _ in 0..2 {
            let renewal = self.live_renewal(&mut self.inner.lock());
            if renewal.is_some_and(|renewal| self.age(renewal) <= FRESH_FOR) {
                break;
            }
            self.renew().await?;
        }
        let mut inner = self.inner.lock();
        match self.live_renewal(&mut inner) {
            Some(_) => Ok(inner.lease.epoch),
            None => Err(Error::new(sqlstate::CANNOT_CONNECT_NOW, "the cluster answers too slowly")),
        }
    }

    async fn renew(self: &Arc<Self>) -> Result<()> {
        let start_ts = self.records.now().await?;
        let renewal = Renewal { began: Instant::now(), uptime: self.uptime(), start_ts };
        let revocations = self.records.renew().await?;
        self.note_renewal(renewal, revocations);
        Ok(())
    }

    /// Renewals may end in any order.
    fn note_renewal(self: &Arc<Self>, renewal: Renewal, revocations: u64) {
        let inner = &mut *self.inner.lock();
        if revocations < inner.lease.revocations {
            return;
        }
        if revocations > inner.lease.revocations {
            inner.lease.revocations = revocations;
            self.end_lease(inner);
        }
        match inner.lease.renewal {
            Some(last) if last.start_ts > renewal.start_ts => return,
            Some(_) => {}
            None => {
                self.env
                    .spawn("advisory-lease", Manager::keep_lease(Arc::downgrade(self), inner.lease.epoch));
            }
        }
        inner.lease.renewal = Some(renewal);
    }

    /// Renews the lease while locks are in use, and ends it on time.
    async fn keep_lease(manager: Weak<Manager>, epoch: u64) {
        while let Some(pause) = manager.upgrade().and_then(|manager| manager.tend_lease(epoch)) {
            tokio::time::sleep(pause).await;
        }
    }

    /// Returns the time until the next call, or `None` if the epoch has ended.
    fn tend_lease(self: &Arc<Self>, epoch: u64) -> Option<Duration> {
        let inner = &mut *self.inner.lock();
        let age = self.age(self.live_renewal(inner)?);
        if inner.lease.epoch != epoch || inner.is_stopped {
            return None;
        }
        if !inner.entries.is_empty() && age >= RENEW_EVERY / 2 {
            // In a task of its own, so that a request to a node that has died does not hold up the next one.
            let manager = self.clone();
            self.env.spawn("advisory-renewal", async move {
                if let Ok(Err(error)) = tokio::time::timeout(LEASE, manager.renew()).await {
                    tracing::debug!(
                        target: crate::LOG_TARGET,
                        %error,
                        "cannot renew the lease of advisory locks; will try again"
                    );
                }
            });
        }
        Some(if age < LEASE { RENEW_EVERY.min(LEASE - age) } else { RENEW_EVERY })
    }

    /// The last renewal, unless the lease has expired. Then this ends it.
    fn live_renewal(self: &Arc<Self>, inner: &mut Inner) -> Option<Renewal> {
        let lasts = inner.lease.is_sole_gateway || planted::on(Bug::HoldersOutliveLease);
        if self.age(inner.lease.renewal?) >= LEASE && (!lasts || inner.entries.is_empty()) {
            self.end_lease(inner);
        }
        inner.lease.renewal
    }

    /// Ends the sessions that hold locks, and forgets all claims. Sessions that only wait go on waiting.
    fn end_lease(self: &Arc<Self>, inner: &mut Inner) {
        inner.lease.renewal = None;
        inner.lease.epoch += 1;
        let locks = std::mem::take(&mut inner.held);
        if locks > 0 {
            base::sometimes!("a node ended the holders of its advisory locks");
            tracing::warn!(
                target: crate::LOG_TARGET,
                locks,
                "the lease of this node's advisory locks has expired; ending their sessions"
            );
            inner.lease.fences_due += 1;
        }
        for entry in inner.entries.values_mut() {
            entry.holders.drain(..).for_each(|holder| holder.session.end_for_lost_locks());
            entry.unsure |= entry.claim.take().is_some();
        }
        let keys: Vec<LockKey> = inner.entries.keys().copied().collect();
        for key in keys {
            self.settle(inner, key);
        }
    }

    fn age(&self, renewal: Renewal) -> Duration {
        let by_uptime = self.uptime().zip(renewal.uptime).map(|(now, then)| now.saturating_sub(then));
        renewal.began.elapsed().max(by_uptime.unwrap_or_default())
    }

    fn uptime(&self) -> Option<Duration> {
        self.env.clock().uptime().map(|uptime| uptime.elapsed)
    }
}
