//! [`Manager`]: the sessions of this process that hold advisory locks, and those that wait for them.
//!
//! ```text
//!   key ─► holders  12 Exclusive        a session holds a lock in one mode or in both
//!          queue    15 Exclusive ← 19 Shared
//!          claim    Exclusive           the mode that the row grants to this process; `settle` adjusts it
//! ```
//!
//! A session gets a lock when no other session holds a conflicting lock or has requested one earlier, and the claim
//! covers it. Everything except changing the claim happens under one mutex, without waiting. So a rollback or the end
//! of a session releases its locks at once. [`turns`] puts the requests of other nodes into the order.
//! Claims count only under the [`lease`] of the process; [`revocation`] removes those of other nodes without one.

mod lease;
mod revocation;
mod turns;

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use base::NodeId;
use base::backoff::Backoff;
use base::env::Env;
use base::map::HashMap;
use datum::error::sqlstate;
use datum::{Error, Result};
use lock_waits::{Blocker, Extent, Hindrance, Holders, Lock, Party, Waits};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, SemaphorePermit, oneshot};
use tokio::time::Instant;
use txn::Coordinator;

use self::lease::Lease;
pub use self::revocation::Peers;
use self::turns::Contest;
pub use self::turns::{Announcement, Usage};
use super::claim::{Claims, VoidClaims};
use super::lease_records::LeaseRecords;
use super::{Announcer, Host, LockKey, Mode, SessionHandle};

/// How often a claim is retried while another process holds a conflicting one.
const POLL: Duration = Duration::from_millis(50);
/// How long `pg_try_…` waits for another process to drop a claim that it no longer uses.
const GRACE: Duration = Duration::from_millis(200);
/// The maximum number of locks that the sessions of a process hold: they are in memory.
const LOCKS_MAX: usize = 200_000;
/// The unused claims that are dropped at the same time. Each takes a transaction, and a session may release all its locks at once.
const DROPS_MAX: usize = 1_024;
/// Attempts to change a row, with growing pauses, before the waiting sessions get the error. The pauses then
/// stop growing, and the attempts to drop a claim go on.
const ATTEMPTS_OF_WAITERS: u32 = 5;
/// The pause between two attempts to remove the claims of earlier runs.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);

base::threshold! {
    /// How long a node keeps its claim of an advisory lock after the last use, so that its next session gets the lock
    /// quickly.
    LINGER: Duration = Duration::from_millis(50), Time "locks.advisory_linger",
        drawn Duration::from_millis(1)..=Duration::from_millis(20);
}

/// The advisory locks of a process.
pub struct Manager {
    claims: Claims,
    records: LeaseRecords,
    /// Has one permit, for the task that writes the fence.
    fencing: Semaphore,
    /// Has [`DROPS_MAX`] permits.
    dropping: Semaphore,
    env: Env,
    pub(super) waits: Arc<Waits>,
    pub(super) host: Arc<dyn Host>,
    announcer: OnceLock<Weak<dyn Announcer>>,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    entries: HashMap<LockKey, Entry>,
    held: usize,
    /// The last ticket that this process has given out or heard of.
    next: u64,
    lease: Lease,
    /// Nodes with claims that may have no lease.
    suspects: BTreeSet<NodeId>,
    /// The node has stopped, so no request can succeed any more.
    is_stopped: bool,
}

#[derive(Default)]
struct Entry {
    holders: Vec<Holder>,
    waiters: VecDeque<Waiter>,
    /// The mode that the row grants for certain.
    claim: Option<Mode>,
    /// The row may grant more than `claim`, because an update of it may have failed half way.
    unsure: bool,
    /// Wakes the task that changes the claim, if it runs.
    settling: Option<Arc<Notify>>,
    /// Until then, requests that the claim covers do not wait for other nodes.
    turn_ends: Option<Instant>,
    contest: Option<Contest>,
}

/// A session's lock in one mode.
struct Holder {
    /// The id of its request.
    id: u64,
    pid: i32,
    mode: Mode,
    /// Ends the session if the lock is lost.
    session: Arc<dyn SessionHandle>,
}

struct Waiter {
    /// Its ticket: about the time of the request, and later than all that its process knew then.
    id: u64,
    pid: i32,
    mode: Mode,
    /// Does not wait for other sessions (`pg_try_…`).
    no_wait: bool,
    /// K11: does not wait behind requests at other nodes.
    overtakes: bool,
    since: Instant,
    /// Microseconds since 2000-01-01 UTC, for pg_locks.
    began: i64,
    session: Arc<dyn SessionHandle>,
    answer: oneshot::Sender<Result<bool>>,
}

/// A row of pg_locks.
pub struct LockRow {
    pub key: LockKey,
    pub pid: i32,
    pub mode: Mode,
    /// When the wait began, if the session does not hold the lock yet.
    pub waits_since: Option<i64>,
}

impl Waiter {
    /// Whether it is a `pg_try_…` that has waited long enough for other nodes.
    fn is_overdue(&self) -> bool {
        self.no_wait && self.since.elapsed() >= GRACE
    }
}

impl Entry {
    /// The strongest mode that a session holds.
    fn held(&self) -> Option<Mode> {
        self.holders.iter().map(|held| held.mode).max()
    }

    /// Whether another session holds a conflicting lock.
    fn is_held_against(&self, pid: i32, mode: Mode) -> bool {
        self.holders.iter().any(|held| held.pid != pid && held.mode.conflicts(mode))
    }

    /// Whether one of the first `before` waiters requests a conflicting mode. A session that already holds the lock
    /// goes first, because these waiters may be waiting for it.
    fn is_behind(&self, before: usize, pid: i32, mode: Mode) -> bool {
        !self.holders.iter().any(|held| held.pid == pid)
            && self.waiters.iter().take(before).any(|other| other.pid != pid && other.mode.conflicts(mode))
    }

    /// The mode that the claim must have for the holders, and for the waiters that only need the claim.
    fn needed(&self) -> Option<Mode> {
        let ready = self.waiters.iter().enumerate().filter(|(i, waiter)| {
            !self.is_held_against(waiter.pid, waiter.mode)
                && !self.is_behind(*i, waiter.pid, waiter.mode)
                && !self.is_behind_rival(waiter)
        });
        ready.map(|(_, waiter)| waiter.mode).max().max(self.held())
    }

    fn is_settled(&self) -> bool {
        !self.unsure && self.needed() == self.claim
    }

    /// Whether nobody has or wants the lock. Such an entry is removed once it is settled.
    fn is_unused(&self) -> bool {
        self.claim.is_none() && self.waiters.is_empty() && self.contest.is_none()
    }
}

impl Inner {
    /// Grants all locks that can be granted.
    fn grant(&mut self, key: LockKey) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        if let Some(contest) = &entry.contest {
            contest.changed.notify_one();
        }
        let mut i = 0;
        while let Some(waiter) = entry.waiters.get(i) {
            let (pid, mode, no_wait) = (waiter.pid, waiter.mode, waiter.no_wait);
            let blocked = entry.is_held_against(pid, mode) || entry.is_behind(i, pid, mode);
            let answer = match (blocked, entry.claim >= Some(mode)) {
                (true, _) if no_wait => false,
                (false, true) if !entry.is_behind_rival(waiter) => true,
                _ => {
                    i += 1;
                    continue;
                }
            };
            let Some(waiter) = entry.waiters.remove(i) else { return };
            if waiter.answer.send(Ok(answer)).is_ok() && answer {
                entry.holders.push(Holder { id: waiter.id, pid, mode, session: waiter.session });
                self.held += 1;
            }
            // The waiters behind this one may be able to continue.
            i = 0;
        }
    }

    /// Sends this answer to some of the waiters, and removes them. Returns whether there were any.
    fn refuse(
        &mut self,
        key: LockKey,
        which: impl Fn(&Entry, &Waiter) -> bool,
        answer: &Result<bool>,
    ) -> bool {
        let Some(entry) = self.entries.get_mut(&key) else { return false };
        let places = 0..entry.waiters.len();
        let refused: Vec<usize> = places.filter(|at| which(entry, &entry.waiters[*at])).collect();
        if refused.is_empty() {
            return false;
        }
        for waiter in refused.into_iter().rev().filter_map(|at| entry.waiters.remove(at)) {
            // The session may have stopped waiting.
            let _stopped = waiter.answer.send(answer.clone());
        }
        self.grant(key);
        true
    }

    fn release(&mut self, key: LockKey, pid: i32, mode: Mode) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        if let Some(at) = entry.holders.iter().position(|held| held.pid == pid && held.mode == mode) {
            entry.holders.swap_remove(at);
            self.held -= 1;
        }
    }
}

impl Manager {
    /// A manager without locks.
    pub fn new(
        coordinator: &Arc<Coordinator>,
        env: Env,
        waits: Arc<Waits>,
        host: Arc<dyn Host>,
    ) -> Arc<Manager> {
        Arc::new(Manager {
            claims: Claims::new(coordinator.clone(), host.clone()),
            records: LeaseRecords::new(coordinator.clone(), host.clone()),
            fencing: Semaphore::new(1),
            dropping: Semaphore::new(DROPS_MAX),
            env,
            waits,
            host,
            announcer: OnceLock::new(),
            inner: Mutex::default(),
        })
    }

    /// Removes the claims of earlier runs of this process. While a disk is full, that goes on in the background: the node
    /// must serve, so that a client can free space.
    ///
    /// # Errors
    /// If they cannot be read or written for another reason.
    pub async fn sweep(self: &Arc<Self>) -> Result<()> {
        match self.sweep_once().await {
            Err(error) if error.code() == sqlstate::DISK_FULL => {
                self.env.spawn("advisory-sweep", Manager::sweep_later(Arc::downgrade(self)));
                Ok(())
            }
            swept => swept,
        }
    }

    async fn sweep_later(manager: Weak<Manager>) {
        while let Some(manager) = manager.upgrade()
            && manager.sweep_once().await.is_err()
        {
            drop(manager);
            tokio::time::sleep(SWEEP_PAUSE).await;
        }
    }

    async fn sweep_once(&self) -> Result<()> {
        let (node, process) = self.claims.me();
        let void = VoidClaims::EarlierRuns(node, process);
        let rows = self.claims.rows_with(void).await?;
        if !rows.is_empty() {
            self.require_fence();
            self.fence_if_due().await?;
        }
        self.claims.remove(&rows, void).await
    }

    /// Waits until the process has no claims.
    pub async fn claims_dropped(&self) {
        let has_claims = || {
            self.inner.lock().entries.values().any(|entry| entry.claim.is_some() || entry.settling.is_some())
        };
        while has_claims() {
            tokio::time::sleep(POLL).await;
        }
    }

    /// Requests a lock that the session does not hold in this mode.
    ///
    /// # Errors
    /// 53200 if the sessions of this process hold too many locks.
    pub(crate) fn request(
        self: &Arc<Self>,
        key: LockKey,
        pid: i32,
        mode: Mode,
        no_wait: bool,
        now: i64,
        session: Arc<dyn SessionHandle>,
    ) -> Result<LockRequest> {
        let mut inner = self.inner.lock();
        if inner.held >= LOCKS_MAX {
            return Err(Error::new(sqlstate::OUT_OF_MEMORY, "out of shared memory")
                .detail(format!("The sessions of this node hold {LOCKS_MAX} advisory locks.")));
        }
        inner.next = (inner.next + 1).max(u64::try_from(now).unwrap_or(0));
        let id = inner.next;
        let (answer, answered) = oneshot::channel();
        let waiter = Waiter {
            id,
            pid,
            mode,
            no_wait,
            overtakes: false,
            since: Instant::now(),
            began: now,
            session,
            answer,
        };
        inner.entries.entry(key).or_default().waiters.push_back(waiter);
        self.settle(&mut inner, key);
        Ok(LockRequest {
            manager: self.clone(),
            key,
            pid,
            mode,
            id,
            answered: Some(answered),
            is_granted: false,
        })
    }

    /// Releases a lock.
    pub fn release(self: &Arc<Self>, key: LockKey, pid: i32, mode: Mode) {
        let mut inner = self.inner.lock();
        inner.release(key, pid, mode);
        self.settle(&mut inner, key);
    }

    /// Every lock that is held or waited for.
    pub fn all(&self) -> Vec<LockRow> {
        let inner = self.inner.lock();
        let mut all = Vec::new();
        for (key, entry) in &inner.entries {
            let held = entry.holders.iter().map(|held| (held.pid, held.mode, None));
            let waiting = entry.waiters.iter().map(|waiter| (waiter.pid, waiter.mode, Some(waiter.began)));
            all.extend(held.chain(waiting).map(|(pid, mode, waits_since)| LockRow {
                key: *key,
                pid,
                mode,
                waits_since,
            }));
        }
        all.sort_by_key(|shown| (shown.key, shown.pid, shown.mode));
        all
    }

    /// Grants all locks that can be granted, and starts the task that changes the claim if necessary.
    fn settle(self: &Arc<Self>, inner: &mut Inner, key: LockKey) {
        inner.grant(key);
        let Some(entry) = inner.entries.get_mut(&key) else { return };
        if let Some(changed) = &entry.settling {
            changed.notify_one();
            return;
        }
        if entry.is_settled() {
            if entry.is_unused() {
                inner.entries.remove(&key);
            }
            return;
        }
        // Without a runtime the process is ending, and its claims become void.
        if tokio::runtime::Handle::try_current().is_err() {
            return;
        }
        let changed = Arc::new(Notify::new());
        entry.settling = Some(changed.clone());
        let manager = self.clone();
        self.env.spawn("advisory-lock", async move { manager.keep_claim(key, &changed).await });
    }

    /// Changes the row until it grants what is needed.
    async fn keep_claim(self: Arc<Self>, key: LockKey, changed: &Notify) {
        let mut attempts: u32 = 0;
        let mut last = LastEvent::Change;
        loop {
            let step = self.next_step(key, std::mem::replace(&mut last, LastEvent::Change));
            let (wait, done) = match step {
                Step::Stop => return,
                Step::Linger(time) => (time, None),
                Step::Change(needed) => {
                    let _permit = tokio::select! {
                        biased;
                        permit = self.permit_for(key, needed) => permit,
                        () = changed.notified() => continue,
                    };
                    // Boxed, so that a task which waits for its permit is small.
                    (POLL, Some((needed, Box::pin(self.change_claim(key, needed)).await)))
                }
            };
            let wait = match done {
                None => wait,
                Some((_, Ok(true))) => {
                    attempts = 0;
                    continue;
                }
                Some((needed, Ok(false))) => {
                    attempts = 0;
                    self.inner.lock().refuse(key, |_, waiter| waiter.is_overdue(), &Ok(false));
                    let has_spare_claim = self.with(key, |entry| {
                        self.begin_contest(entry, key);
                        needed > entry.held() && (entry.unsure || entry.claim > entry.held())
                    });
                    if has_spare_claim == Some(true) {
                        last = LastEvent::Refusal;
                        continue;
                    }
                    wait
                }
                Some((_, Err(error))) => {
                    attempts = (attempts + 1).min(ATTEMPTS_OF_WAITERS);
                    if attempts >= ATTEMPTS_OF_WAITERS || !is_passing(&error) {
                        let needs_row = |entry: &Entry, waiter: &Waiter| Some(waiter.mode) > entry.claim;
                        self.inner.lock().refuse(key, needs_row, &Err(refusal(&error)));
                    }
                    Backoff { first: wait, max: Duration::MAX }.pause(attempts)
                }
            };
            if tokio::time::timeout(wait, changed.notified()).await.is_err() {
                last = LastEvent::Pause;
            }
        }
    }

    /// The drop of a claim that no session of any node wants waits for a permit. Other changes need none.
    async fn permit_for(&self, key: LockKey, needed: Option<Mode>) -> Option<SemaphorePermit<'_>> {
        let can_wait = needed.is_none() && self.with(key, |entry| entry.is_unused())?;
        if can_wait { self.dropping.acquire().await.ok() } else { None }
    }

    /// Changes the row, and notes what it grants then. Returns `false` if the claim of another node is in the way.
    async fn change_claim(self: &Arc<Self>, key: LockKey, needed: Option<Mode>) -> Result<bool> {
        let epoch = if needed.is_some() { Some(self.lease_for_claim().await?) } else { None };
        self.fence_if_due().await?;
        let others = self.claims.change(key, needed).await.inspect_err(|error| {
            // A request that a full disk refuses has written nothing.
            self.with(key, |entry| entry.unsure |= error.code() != sqlstate::DISK_FULL);
        })?;
        self.check_lease();
        let inner = &mut *self.inner.lock();
        if !others.is_empty() {
            inner.suspects.extend(others);
            return Ok(false);
        }
        if let Some(entry) = inner.entries.get_mut(&key) {
            if epoch.is_none_or(|epoch| epoch == inner.lease.epoch) {
                entry.set_claim(needed);
            } else {
                // AL5: the lease has ended meanwhile, so another node may have removed the claim.
                entry.unsure = true;
            }
        }
        Ok(true)
    }

    fn next_step(&self, key: LockKey, last: LastEvent) -> Step {
        let mut inner = self.inner.lock();
        inner.grant(key);
        let is_stopped = inner.is_stopped;
        let Some(entry) = inner.entries.get_mut(&key) else { return Step::Stop };
        // Two processes that kept their shared claims while they wait for an exclusive one would wait for ever.
        let needed = if last == LastEvent::Refusal { entry.held() } else { entry.needed() };
        if entry.is_settled() || is_stopped && entry.waiters.is_empty() {
            entry.settling = None;
            if entry.is_settled() && entry.is_unused() {
                inner.entries.remove(&key);
            }
            return Step::Stop;
        }
        if needed < entry.claim {
            let linger = if entry.has_rivals() { entry.rest_of_turn() } else { LINGER.get() };
            if last == LastEvent::Change && !linger.is_zero() {
                return Step::Linger(linger);
            }
            // From here on, no session gets a lock that needs the old claim.
            entry.claim = needed;
            entry.unsure = true;
        }
        Step::Change(needed)
    }

    fn with<T>(&self, key: LockKey, look: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        self.inner.lock().entries.get_mut(&key).map(look)
    }
}

impl Holders for Manager {
    fn blockers(&self, pid: i32, lock: &Lock, extent: Extent) -> Vec<Blocker> {
        let Some((key, mode)) = LockKey::of(lock) else { return Vec::new() };
        let inner = self.inner.lock();
        let Some(entry) = inner.entries.get(&key) else { return Vec::new() };
        let blocker = |hindrance, pid, grant| Blocker { party: Party::Session(pid), hindrance, grant };
        let held = entry.holders.iter().filter(|held| held.pid != pid && held.mode.conflicts(mode));
        // A session that holds the lock does not stand in the queue of its process.
        let holds = entry.holders.iter().any(|held| held.pid == pid);
        let at = entry.waiters.iter().position(|waiter| waiter.pid == pid);
        let rivals = at.into_iter().flat_map(|at| entry.rivals_before(&entry.waiters[at]));
        let rivals = rivals.filter(|rival| !rival.no_wait).map(|rival| (rival.pid, rival.ticket));
        let before = entry.waiters.range(..at.filter(|_| !holds).unwrap_or(0)).rev();
        let before = before.filter(|other| !other.no_wait && other.mode.conflicts(mode));
        // Only an exclusive request keeps a waiter from a lock that it could have, and each waits for all holders.
        let before = before.take(if extent == Extent::Cycles { 1 } else { usize::MAX });
        let held = held.map(|held| blocker(Hindrance::Holds, held.pid, held.id));
        let queued = before.map(|other| (other.pid, other.id)).chain(rivals);
        held.chain(queued.map(|(pid, ticket)| blocker(Hindrance::Queued, pid, ticket))).collect()
    }
}

enum Step {
    Stop,
    /// The row grants more than is needed. Keep it for a moment, in case the lock is needed again.
    Linger(Duration),
    Change(Option<Mode>),
}

/// What came before a [`Step`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastEvent {
    /// The entry or the row has changed.
    Change,
    /// Nothing has happened for a while.
    Pause,
    /// A stronger claim was refused, and the row may grant more than the holders need.
    Refusal,
}

/// Whether a later attempt may succeed.
fn is_passing(error: &Error) -> bool {
    matches!(
        error.code(),
        sqlstate::SERIALIZATION_FAILURE
            | sqlstate::DEADLOCK_DETECTED
            | sqlstate::STATEMENT_COMPLETION_UNKNOWN
            | sqlstate::CANNOT_CONNECT_NOW
    )
}

fn refusal(cause: &Error) -> Error {
    // The update of the row may have taken effect, but the session has not got the lock in any case.
    let unknown = cause.code() == sqlstate::STATEMENT_COMPLETION_UNKNOWN;
    let code = if unknown { sqlstate::CANNOT_CONNECT_NOW } else { cause.code() };
    Error::new(code, "could not take an advisory lock").detail(cause.fields().message.clone())
}

/// A requested lock. Dropping this withdraws the request, or releases the lock if it was just granted.
pub(crate) struct LockRequest {
    manager: Arc<Manager>,
    key: LockKey,
    pid: i32,
    mode: Mode,
    id: u64,
    answered: Option<oneshot::Receiver<Result<bool>>>,
    /// The lock is granted, and the session has not been told.
    is_granted: bool,
}

impl LockRequest {
    /// Whether [`LockRequest::answer`] would wait for no other session.
    pub fn is_answered(&self) -> bool {
        self.answered.as_ref().is_some_and(|answered| !answered.is_empty())
    }

    /// K11: goes to the head of the queue.
    pub fn overtake(&self) {
        let mut inner = self.manager.inner.lock();
        if let Some(entry) = inner.entries.get_mut(&self.key)
            && let Some(at) = entry.waiters.iter().position(|waiter| waiter.id == self.id)
        {
            entry.waiters[at].overtakes = true;
            entry.waiters.make_contiguous()[..=at].rotate_right(1);
            self.manager.settle(&mut inner, self.key);
        }
    }

    /// Waits for the answer: whether the session has got the lock. Cancel-safe.
    ///
    /// # Errors
    /// If the claim cannot be changed, or the fence cannot be written.
    pub async fn answer(&mut self) -> Result<bool> {
        if !self.is_granted {
            self.is_granted = self.receive().await?;
        }
        if self.is_granted {
            self.manager.fence_before_use().await?;
        }
        Ok(std::mem::take(&mut self.is_granted))
    }

    async fn receive(&mut self) -> Result<bool> {
        let Some(answered) = &mut self.answered else {
            return Err(Error::internal("the answer to a lock request was read twice"));
        };
        let answer = answered.await;
        self.answered = None;
        answer.unwrap_or_else(|_| {
            Err(Error::internal("a request for an advisory lock was dropped without an answer"))
        })
    }
}

impl Drop for LockRequest {
    fn drop(&mut self) {
        if self.is_granted {
            self.manager.release(self.key, self.pid, self.mode);
        }
        let Some(mut answered) = self.answered.take() else { return };
        let mut inner = self.manager.inner.lock();
        if let Some(entry) = inner.entries.get_mut(&self.key)
            && let Some(at) = entry.waiters.iter().position(|waiter| waiter.id == self.id)
        {
            entry.waiters.remove(at);
        } else if let Ok(Ok(true)) = answered.try_recv() {
            inner.release(self.key, self.pid, self.mode);
        }
        self.manager.settle(&mut inner, self.key);
    }
}
