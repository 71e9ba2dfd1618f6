//! [`LeasedKey`]: a key that every transaction reads and that hardly ever changes. It is read without a message.
//!
//! The leaseholder promises that the key keeps its value for a while (a read lease). During that time a transaction
//! knows the value, and its commit need not validate it. Before the key is written, the leaseholder asks for the
//! lease back, and writes above every commit that has used it (module `read_leases` of crate `range`).

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::shards::ReadMostly;
use base::{Key, Timestamp};
use bytes::Bytes;
use proto::{ReadLease, ReadLeaseRequest, Request, Response};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::coordinator::Coordinator;

/// How long to wait for a lease. After that the transaction goes on without one.
const ASK_MAX: Duration = Duration::from_millis(200);
/// A new lease is requested when the current one ends within this time.
const RENEW_AT: Duration = Duration::from_millis(250);
/// A commit uses a lease only if it lasts at least this long.
const LEFT_MIN: Duration = Duration::from_millis(50);
/// The pause after a request for a lease, granted or not.
const PAUSE: Duration = Duration::from_millis(20);
/// The pause after a request without an answer.
const PAUSE_UNAVAILABLE: Duration = Duration::from_millis(500);
/// How long a writer of the key waits for commits that use the lease. After that it waits until the lease has
/// expired.
const COMMITS_MAX: Duration = Duration::from_millis(100);

/// A key whose value this node caches under a read lease. One for each key and node.
pub struct LeasedKey {
    coordinator: Arc<Coordinator>,
    key: Key,
    state: ReadMostly<State>,
    /// The number of running commits that use the lease. It rises only under the read lock that has checked the lease. So
    /// [`LeasedKey::give_back`] finds a commit here, or the commit finds the lease shortened.
    commits: AtomicUsize,
    /// Only one task requests a lease at a time.
    asking: tokio::sync::Mutex<()>,
    /// Notified when no commit uses the lease any more.
    idle: Notify,
    /// See [`LeasedKey::renew_with`].
    companion: OnceLock<Arc<LeasedKey>>,
}

#[derive(Default)]
struct State {
    /// The value from `since` to `until`, both inclusive. If `until` is zero, nothing is known.
    lease: Lease,
    /// Incremented each time the lease is given back. Leases that were requested earlier are then void.
    given_back: u64,
    /// The latest end of any lease so far, given back or not.
    promised: Timestamp,
    /// Commits with an unknown outcome may still take effect up to here.
    unknown_until: Timestamp,
    /// No lease is requested before this time.
    pause: Option<Instant>,
    /// The round trip to the leaseholder, if that is in another region. A lease is renewed so much earlier.
    round_trip: Duration,
}

#[derive(Default)]
struct Lease {
    value: Option<Bytes>,
    since: Timestamp,
    until: Timestamp,
    /// The clock's steps forward before the request that brought this lease.
    steps_forward: u32,
}

impl Lease {
    fn covers(&self, from: Timestamp, to: Timestamp) -> bool {
        self.since <= from && to <= self.until && self.until > Timestamp::ZERO
    }
}

impl LeasedKey {
    /// A key whose value is not known yet.
    pub fn new(coordinator: Arc<Coordinator>, key: Key) -> Arc<LeasedKey> {
        let (state, commits, asking, idle) = Default::default();
        Arc::new(LeasedKey { coordinator, key, state, commits, asking, idle, companion: OnceLock::new() })
    }

    /// The key.
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// The coordinator of the transactions that use the lease.
    pub fn coordinator(&self) -> &Arc<Coordinator> {
        &self.coordinator
    }

    /// From now on, each request for the lease on `other` comes with one for this key. So a key that is read less often
    /// than that one causes no wait of its own. Only the first call for `other` counts.
    pub fn renew_with(self: &Arc<Self>, other: &LeasedKey) {
        other.companion.get_or_init(|| self.clone());
    }

    /// The value at this timestamp, if it is known without a request.
    pub fn value_at(self: &Arc<Self>, read_ts: Timestamp) -> Option<Option<Bytes>> {
        let state = self.state.read();
        // CL4: after a step, a timestamp that stands for the present may be old.
        if !state.lease.covers(read_ts, read_ts) || state.lease.steps_forward != self.steps_forward() {
            return None;
        }
        let value = state.lease.value.clone();
        let is_due = state.lease.until < read_ts.add(RENEW_AT + state.round_trip) && !state.pauses();
        drop(state);
        if is_due {
            self.renew();
        }
        Some(value)
    }

    /// Requests a lease in the background if there is none, or if it ends soon.
    pub fn keep_leased(self: &Arc<Self>) {
        if self.coordinator.clock.now().is_ok_and(|now| self.value_at(now).is_none()) {
            self.renew();
        }
    }

    /// Requests the next lease in the background, unless another thread has just done so.
    #[cold]
    fn renew(self: &Arc<Self>) {
        let mut state = self.state.write();
        if state.pauses() {
            return;
        }
        state.pause = Some(Instant::now() + PAUSE + state.round_trip / 4);
        drop(state);
        let this = self.clone();
        self.coordinator.env.spawn("read-lease", async move { this.ask().await });
    }

    /// The same, with a request if necessary. `None`: the key must be read like any other.
    pub async fn read_at(self: &Arc<Self>, read_ts: Timestamp) -> Option<Option<Bytes>> {
        if let Some(value) = self.value_at(read_ts) {
            return Some(value);
        }
        // CO7: no lease can be had, and a read of the past needs none.
        if self.coordinator.sender.is_cut_off(&self.key).await {
            return None;
        }
        let _one = self.asking.lock().await;
        let known = self.value_at(read_ts);
        if known.is_some() || self.state.read().pauses() {
            return known;
        }
        self.ask().await;
        self.value_at(read_ts)
    }

    /// [`LeasedKey::read_at`] that does not wait for another region if a follower in this one can serve the key. The lease is
    /// then requested for later transactions.
    pub async fn read_nearby(self: &Arc<Self>, read_ts: Timestamp) -> Option<Option<Bytes>> {
        if !self.coordinator.sender.has_near_holder(&self.key) {
            return self.read_at(read_ts).await;
        }
        let known = self.value_at(read_ts);
        if known.is_none() && self.asking.try_lock().is_ok() && !self.state.read().pauses() {
            let this = self.clone();
            self.coordinator.env.spawn("read-lease", async move { drop(this.read_at(read_ts).await) });
        }
        known
    }

    /// Whether the key is known to keep its value in this interval.
    pub(crate) fn covers(&self, from: Timestamp, to: Timestamp) -> bool {
        self.state.read().lease.covers(from, to)
    }

    fn steps_forward(&self) -> u32 {
        self.coordinator.env.clock().steps_forward()
    }

    /// Requests the lease in the background. A reader that needs it meanwhile waits for this request.
    fn accompany(self: &Arc<Self>) {
        if self.state.read().pauses() {
            return;
        }
        let this = self.clone();
        self.coordinator.env.spawn("read-lease", async move {
            if let Ok(_one) = this.asking.try_lock() {
                this.ask().await;
            }
        });
    }

    async fn ask(&self) {
        if let Some(companion) = self.companion.get() {
            companion.accompany();
        }
        let (before, steps_forward) = (self.state.read().given_back, self.steps_forward());
        let Coordinator { node: holder, process, .. } = *self.coordinator;
        let request = Request::ReadLease(ReadLeaseRequest { key: self.key.clone(), holder, process });
        let topology = self.coordinator.env.topology();
        let answer =
            tokio::time::timeout(ASK_MAX + topology.farthest() * 2, self.coordinator.send(request)).await;
        let leaseholder = self.coordinator.sender.far_leaseholder(&self.key);
        let mut state = self.state.write();
        state.round_trip = leaseholder.map_or(Duration::ZERO, |node| topology.round_trip(node));
        let pause = if matches!(answer, Ok(Ok(_))) { PAUSE } else { PAUSE_UNAVAILABLE };
        state.pause = Some(Instant::now() + pause);
        if let Ok(Ok(Response::ReadLease(Some(lease)))) = answer
            && state.given_back == before
        {
            state.learn(lease, steps_forward);
        }
    }

    /// For a commit of reads at `read_ts`: uses the lease until the result is settled or dropped.
    pub(crate) fn hold_for_commit(self: &Arc<Self>, read_ts: Timestamp) -> Option<CommitLease> {
        let now = self.coordinator.clock.now().ok()?;
        let state = self.state.read();
        if !state.lease.covers(read_ts, now.add(LEFT_MIN)) {
            return None;
        }
        self.commits.fetch_add(1, Ordering::SeqCst);
        drop(state);
        base::sometimes!("a commit used a read lease");
        Some(CommitLease { key: self.clone(), read_ts, settled: AtomicBool::new(false) })
    }

    /// Gives the lease back, because the key is about to be written. Returns up to which timestamp transactions here
    /// have used it; `None` if that may be any time up to its end.
    pub async fn give_back(&self) -> Option<Timestamp> {
        {
            let now = self.coordinator.clock.now().ok()?;
            let mut state = self.state.write();
            state.given_back += 1;
            // The value in the past stays known.
            state.lease.until = state.lease.until.min(now);
        }
        let idle = async {
            loop {
                let changed = self.idle.notified();
                if self.commits.load(Ordering::SeqCst) == 0 {
                    return;
                }
                changed.await;
            }
        };
        tokio::time::timeout(COMMITS_MAX + self.coordinator.env.topology().farthest(), idle).await.ok()?;
        // Above the commit timestamps of all these commits.
        let now = self.coordinator.clock.now().ok()?;
        (self.state.read().unknown_until < now).then_some(now)
    }
}

impl State {
    fn pauses(&self) -> bool {
        self.pause.is_some_and(|pause| Instant::now() < pause)
    }

    /// Whether one more commit with an unknown outcome would change nothing.
    fn is_all_unknown(&self) -> bool {
        self.unknown_until == self.promised
    }

    fn learn(&mut self, new: ReadLease, steps_forward: u32) {
        let ReadLease { value, since, until } = new;
        self.promised = until.max(self.promised);
        if since == self.lease.since {
            self.lease = Lease { value, since, until: until.max(self.lease.until), steps_forward };
        } else if since > self.lease.since {
            self.lease = Lease { value, since, until, steps_forward };
        }
    }
}

/// A commit that uses a [`LeasedKey`].
pub(crate) struct CommitLease {
    key: Arc<LeasedKey>,
    read_ts: Timestamp,
    settled: AtomicBool,
}

impl CommitLease {
    /// The latest timestamp at which it may commit, with the current lease.
    pub fn max_ts(&self) -> Timestamp {
        let state = self.key.state.read();
        if state.lease.covers(self.read_ts, self.read_ts) { state.lease.until } else { Timestamp::ZERO }
    }

    /// No earlier result of [`CommitLease::max_ts`] lies above this, even if the lease was given back meanwhile.
    pub fn promised_ts(&self) -> Timestamp {
        self.key.state.read().promised
    }

    /// Called before a command is sent again: requests a new lease if the current one ends soon.
    pub async fn extend(&self) {
        if let Ok(now) = self.key.coordinator.clock.now() {
            self.key.read_at(now.add(LEFT_MIN)).await;
        }
    }

    /// The outcome is known, and no message in flight can change it.
    pub fn settle(&self) {
        self.end(false);
    }

    fn end(&self, unknown: bool) {
        if self.settled.swap(true, Ordering::Relaxed) {
            return;
        }
        // This comes before the count falls, because `give_back` reads the two in the opposite order.
        if unknown && !self.key.state.read().is_all_unknown() {
            let mut state = self.key.state.write();
            state.unknown_until = state.promised;
        }
        if self.key.commits.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.key.idle.notify_waiters();
        }
    }
}

impl Drop for CommitLease {
    fn drop(&mut self) {
        self.end(true);
    }
}
