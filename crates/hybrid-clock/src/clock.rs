//! [`Clock`]: gives out timestamps and learns from those of others.
//!
//! Invariants
//!   - every timestamp given out is above every one given out before, in this process and in earlier ones of the
//!     same node;
//!   - after `update(remote)` succeeded, every timestamp given out is above `remote`;
//!   - no timestamp given out or heard is above the persisted bound (T12);
//!   - no remote timestamp moves the clock more than `max_offset` ahead of the physical one.
//!
//! A timestamp below the known limit takes no lock: the module `last` says why the invariants hold then. All others, and
//! each change of the bound, take the mutex.
//!
//! The clock itself never waits for a disk. One task of the node stores a new bound well before the old one is reached:
//!
//! ```text
//!   loop: needs_extension().await ──► extension() ──► Extension::store(), on a thread that may block ──► extended()
//! ```
//!
//! If the disk does not write for longer than the bound lies ahead, [`Clock::now`] returns [`Error::Behind`], and
//! [`Clock::wait_now`] waits without a thread.
//!
//! HAZARD: the second and third make single keys linearizable only while physical clocks differ by less than
//! `max_offset`. A node whose clock probes show a larger difference must stop serving. That is not checked here.

use std::fmt;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::bound::{Bound, BoundError, NearBound, UpperBound, Uptime};
use crate::last::LastTimestamp;
use crate::offset::Offset;
use crate::timestamp::Timestamp;

/// Readings of the physical clock.
pub trait PhysicalTime: Send + Sync + 'static {
    /// Now, in nanoseconds since the Unix epoch. It may jump.
    fn nanos(&self) -> u64;

    /// For how long the machine has been running, where that is known.
    fn uptime(&self) -> Option<Uptime> {
        None
    }

    /// Learns the offset of another node's clock. Returns `true` if both clocks are taking the same step, one of them a
    /// moment earlier. Then the offset does not show that either is wrong.
    fn explains(&self, _other: Offset) -> bool {
        false
    }
}

impl<F: Fn() -> u64 + Send + Sync + 'static> PhysicalTime for F {
    fn nanos(&self) -> u64 {
        self()
    }
}

/// Settings of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The most that two clocks of a cluster may differ.
    pub max_offset: Duration,
    /// How far ahead of itself the clock stores its bound. The disk may be stalled for that long before reads wait for it.
    /// After a restart of the machine the node waits until its clock has passed the bound.
    pub bound_ahead: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Options { max_offset: Duration::from_millis(250), bound_ahead: Duration::from_secs(10) }
    }
}

/// The bound of a clock that cannot tell a restart of the process from one of the machine: each crash costs such a wait.
const AHEAD_WITHOUT_UPTIME: Duration = Duration::from_secs(1);
/// The distance from the latest timestamp that a message can bring to the near bound.
const NEAR_MARGIN: Duration = Duration::from_millis(300);
/// The bound lies ahead by the duration of the slowest recent sync, times this.
const SLOWEST_SYNCS: u32 = 4;
/// The bound never lies further ahead, however slow the disk is.
const BOUND_AHEAD_MAX: Duration = Duration::from_secs(60);

/// Why the clock refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// A remote timestamp is too far ahead of the physical clock: one of the two clocks is wrong.
    TooFarAhead {
        /// The timestamp that was received.
        remote: Timestamp,
        /// The reading of the physical clock.
        physical: u64,
        /// The most that it may be ahead.
        max_offset: Duration,
    },
    /// The disk has not stored the next bound yet.
    Behind,
    /// The bound could not be made durable: no further timestamp may be given out.
    Bound(BoundError),
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::TooFarAhead { remote, physical, max_offset } => {
                let ahead = Duration::from_nanos(remote.wall.saturating_sub(*physical));
                // Rounded up, so that it is above the limit.
                let (ahead, allowed) = (ahead.as_micros() / 1000 + 1, max_offset.as_millis());
                write!(f, "remote clock is {ahead} ms ahead of this node's; at most {allowed} ms are allowed")
            }
            Error::Behind => {
                f.write_str("the disk of this node has not stored the clock's next upper bound yet")
            }
            Error::Bound(e) => fmt::Display::fmt(e, f),
        }
    }
}

impl std::error::Error for Error {}

/// Which clock of this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockId(usize);

/// A hybrid logical clock. Cheap to clone; clones are the same clock.
#[derive(Clone)]
pub struct Clock(Arc<Inner>);

struct Inner {
    physical: Arc<dyn PhysicalTime>,
    store: Arc<dyn UpperBound>,
    options: Options,
    last: LastTimestamp,
    state: Mutex<State>,
    /// Held while a bound is stored; [`Inner::state`] is free meanwhile. `true` after [`Clock::stop`].
    storing: Mutex<bool>,
}

struct State {
    /// What is durable.
    stored: Bound,
    /// What is being stored, or may have been stored by an attempt that failed. Both bounds hold until that is known.
    pending: Option<Bound>,
    /// What both bounds allowed when they were last compared with the uptime. Revoke the headroom before lowering it.
    limit: Timestamp,
    /// The bound as it was at the start: what earlier runs may have given out.
    earlier: Timestamp,
    /// The far bound that was found at the start.
    at_start: Timestamp,
    /// The greatest timestamp that [`Clock::cover`] has promised.
    covered: Timestamp,
    /// A timestamp beyond the limit that a caller needs.
    wanted: Option<Timestamp>,
    /// Why the last attempt to store a bound failed.
    failure: Option<BoundError>,
    /// How long a sync has taken lately.
    slowest_sync: Duration,
    /// Tasks that wait for a timestamp, and the one that stores the bound.
    waiting: Vec<Waker>,
    extending: Option<Waker>,
}

/// A bound that has to be stored.
pub struct Extension {
    clock: Clock,
    bound: Bound,
}

impl Extension {
    /// Stores it. Blocks the thread until it is durable. [`Clock::extended`] takes the result.
    pub fn store(&self) -> Stored {
        let stopped = self.clock.0.storing.lock().unwrap_or_else(|e| e.into_inner());
        let before = self.clock.physical();
        // The last bound of a clean stop is exact, and stays.
        let done = if *stopped { Ok(()) } else { self.clock.0.store.store(self.bound) };
        let took = Duration::from_nanos(self.clock.physical().saturating_sub(before));
        Stored { bound: self.bound, done, took }
    }
}

/// The result of an [`Extension`].
pub struct Stored {
    bound: Bound,
    done: Result<(), BoundError>,
    took: Duration,
}

impl Clock {
    /// A clock that goes on from the bound found in the store. Ask [`Clock::wait_until_safe`] before serving, and call
    /// [`Clock::extend`] before the first [`Clock::now`].
    pub fn new(
        physical: Arc<dyn PhysicalTime>,
        store: Arc<dyn UpperBound>,
        options: Options,
    ) -> Result<Clock, Error> {
        let stored = store.load().map_err(Error::Bound)?.unwrap_or(Bound::fixed(Timestamp::ZERO));
        let earlier = stored.at(physical.uptime());
        let state = State {
            stored,
            pending: None,
            limit: earlier,
            earlier,
            at_start: stored.far,
            covered: Timestamp::ZERO,
            wanted: None,
            failure: None,
            slowest_sync: Duration::ZERO,
            waiting: Vec::new(),
            extending: None,
        };
        let last = LastTimestamp::new(earlier);
        let inner =
            Inner { physical, store, options, last, state: Mutex::new(state), storing: Mutex::new(false) };
        Ok(Clock(Arc::new(inner)))
    }

    /// A clock without a disk, for tests: it has no bound.
    pub fn in_memory(physical: Arc<dyn PhysicalTime>, max_offset: Duration) -> Clock {
        let options = Options { max_offset, ..Options::default() };
        let bound = Arc::new(crate::bound::MemoryBound::default());
        let clock = Clock::new(physical, bound, options).expect("a bound in memory can be read");
        {
            let mut state = clock.0.lock();
            state.stored = Bound::fixed(Timestamp::MAX);
            state.limit = Timestamp::MAX;
            state.at_start = Timestamp::MAX;
        }
        clock
    }

    /// The most that two clocks of a cluster may differ.
    pub fn max_offset(&self) -> Duration {
        self.0.options.max_offset
    }

    /// Tells the clocks of one process apart, as long as both are there.
    pub fn id(&self) -> ClockId {
        ClockId(Arc::as_ptr(&self.0) as usize)
    }

    /// The bound that was found in the store: earlier runs on this disk have given out nothing above it.
    pub fn bound_at_start(&self) -> Timestamp {
        self.0.lock().at_start
    }

    /// The reading of the physical clock, nanoseconds since the Unix epoch.
    pub fn physical(&self) -> u64 {
        self.0.physical.nanos()
    }

    /// See [`PhysicalTime::explains`].
    pub fn explains(&self, other: Offset) -> bool {
        self.0.physical.explains(other)
    }

    /// What the physical clock would show if it had not been set since the bound was stored, perhaps by an earlier run.
    /// `None` if the machine was restarted since then.
    pub fn physical_by_uptime(&self) -> Option<u64> {
        let now = self.0.physical.uptime()?;
        let near = self.0.lock().stored.near.filter(|near| near.since.boot == now.boot)?;
        let then = near.ts.sub(self.0.options.max_offset + NEAR_MARGIN);
        Some(then.add(now.elapsed.checked_sub(near.since.elapsed)?).wall)
    }

    /// When the machine was started, according to the physical clock. It changes only when that clock is set, and by as
    /// much. `None` where the uptime is not known.
    pub fn boot_time(&self) -> Option<u64> {
        let uptime = u64::try_from(self.0.physical.uptime()?.elapsed.as_nanos()).ok()?;
        self.physical().checked_sub(uptime)
    }

    /// How long until the physical clock has passed everything that earlier runs of this node may have given out
    /// (T12); `None` = it has. Until then the node must not serve.
    pub fn wait_until_safe(&self) -> Option<Duration> {
        let earlier = self.0.lock().earlier;
        let physical = self.physical();
        (physical <= earlier.wall && earlier > Timestamp::ZERO)
            .then(|| Duration::from_nanos((earlier.wall - physical).saturating_add(1)))
    }

    /// A timestamp above every one given out or heard before. Never blocks.
    pub fn now(&self) -> Result<Timestamp, Error> {
        let physical = Timestamp::new(self.physical(), 0);
        match self.0.last.try_next(physical) {
            Some(next) => Ok(next),
            None => self.0.now(&mut self.0.lock(), physical),
        }
    }

    /// [`Clock::now`] that waits while the disk has not stored the next bound.
    pub async fn wait_now(&self) -> Result<Timestamp, Error> {
        poll_fn(|cx: &mut Context<'_>| {
            let physical = Timestamp::new(self.physical(), 0);
            match self.0.last.try_next(physical) {
                Some(next) => Poll::Ready(Ok(next)),
                None => self.poll_locked(cx, |state| self.0.now(state, physical)),
            }
        })
        .await
    }

    /// The last timestamp given out or heard: below whatever [`Clock::now`] will give.
    pub fn last(&self) -> Timestamp {
        self.0.last.get()
    }

    /// Learns a timestamp that came with a message: later ones will be above it. Refuses, and forgets, one that is
    /// more than `max_offset` ahead of the physical clock (T12). Never blocks.
    pub fn update(&self, remote: Timestamp) -> Result<(), Error> {
        self.check(remote)?;
        if self.0.last.try_raise(remote) {
            return Ok(());
        }
        self.0.update(&mut self.0.lock(), remote)
    }

    /// [`Clock::update`] that waits while the disk has not stored the next bound.
    pub async fn wait_update(&self, remote: Timestamp) -> Result<(), Error> {
        self.check(remote)?;
        if self.0.last.try_raise(remote) {
            return Ok(());
        }
        poll_fn(|cx: &mut Context<'_>| self.poll_locked(cx, |state| self.0.update(state, remote))).await
    }

    fn check(&self, remote: Timestamp) -> Result<(), Error> {
        let physical = self.physical();
        let max_offset = self.0.options.max_offset;
        if remote > Timestamp::new(physical, u32::MAX).add(max_offset) {
            return Err(Error::TooFarAhead { remote, physical, max_offset });
        }
        Ok(())
    }

    /// The attempt and the registration of the waker share the mutex, so [`Clock::extended`] cannot come between them.
    fn poll_locked<T>(
        &self,
        cx: &Context<'_>,
        attempt: impl FnOnce(&mut State) -> Result<T, Error>,
    ) -> Poll<Result<T, Error>> {
        let state = &mut *self.0.lock();
        match attempt(state) {
            Err(Error::Behind) => {
                if !state.waiting.iter().any(|waker| waker.will_wake(cx.waker())) {
                    state.waiting.push(cx.waker().clone());
                }
                Poll::Pending
            }
            done => Poll::Ready(done),
        }
    }

    /// For promises about the future, such as leases. Returns up to which timestamp, at most `ts`, a later run of this node
    /// will wait before it serves, even if this run crashes now.
    pub fn cover(&self, ts: Timestamp) -> Timestamp {
        let state = &mut *self.0.lock();
        if ts > state.limit {
            self.0.raise_limit(state);
        }
        let covered = ts.min(state.limit);
        state.covered = state.covered.max(covered);
        covered
    }

    /// Resolves when a task waits for a timestamp that no stored bound allows.
    pub async fn needs_extension(&self) {
        poll_fn(|cx: &mut Context<'_>| {
            let state = &mut *self.0.lock();
            if state.wanted.is_some() && state.failure.is_none() {
                return Poll::Ready(());
            }
            state.extending = Some(cx.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// How often [`Clock::extension`] should be asked for even if no task waits.
    pub fn extend_interval(&self) -> Duration {
        self.0.bound_ahead(Duration::ZERO) / 8
    }

    /// The next bound, if it is due: the clock has used up a quarter of the present one. Only one may be stored at a time.
    pub fn extension(&self) -> Option<Extension> {
        let uptime = self.0.physical.uptime();
        let physical = Timestamp::new(self.physical(), 0);
        let state = &mut *self.0.lock();
        // The new bound may be lower than the old one, and must cover all that was given out.
        let last = self.0.last.revoke();
        // What the clock may be asked for next; a message may come with a later timestamp.
        let want = physical.max(last).max(state.wanted.unwrap_or_default());
        let near = want.max(physical.add(self.0.options.max_offset));
        let ahead = self.0.bound_ahead(state.slowest_sync);
        // The uptime and the physical clock differ in rate, and the second one can be set.
        let is_near = uptime.is_none()
            || state.stored.near.is_some() && state.stored.at(uptime) >= near.add(NEAR_MARGIN / 4);
        // A sync as slow as the slowest one uses up the first quarter. The next one begins half a sync after that.
        let left_min = (ahead * 3 / 4).saturating_sub(state.slowest_sync / 2);
        if is_near && state.stored.far >= want.add(left_min) && state.pending.is_none() {
            state.wanted = None;
            return None;
        }
        let near = uptime.map(|since| NearBound { ts: near.add(NEAR_MARGIN).max(state.covered), since });
        let bound = Bound { far: want.add(ahead).max(state.covered), near };
        // Until it is known which of the two is on disk, both must hold.
        state.stored = narrower(state.stored, state.pending.take(), uptime);
        state.pending = Some(bound);
        state.limit = state.limit.min(state.stored.at(uptime)).min(bound.at(uptime));
        Some(Extension { clock: self.clone(), bound })
    }

    /// Takes the result of [`Extension::store`].
    pub fn extended(&self, stored: Stored) -> Result<(), Error> {
        let state = &mut *self.0.lock();
        state.slowest_sync = stored.took.max(state.slowest_sync * 3 / 4);
        let done = match stored.done {
            Ok(()) => {
                (state.stored, state.pending) = (stored.bound, None);
                (state.wanted, state.failure) = (None, None);
                self.0.raise_limit(state);
                Ok(())
            }
            Err(error) => {
                state.failure = Some(error.clone());
                Err(Error::Bound(error))
            }
        };
        state.waiting.drain(..).for_each(Waker::wake);
        done
    }

    /// Stores the next bound if it is due. Blocks the thread. Says whether it was due.
    pub fn extend(&self) -> Result<bool, Error> {
        let Some(extension) = self.extension() else { return Ok(false) };
        self.extended(extension.store())?;
        Ok(true)
    }

    /// The clean end of this run: persists exactly what was given out, so that the next start need not wait. Blocks the
    /// thread. Nothing may be asked of this clock afterwards.
    pub fn stop(&self) -> Result<Timestamp, Error> {
        let mut stopped = self.0.storing.lock().unwrap_or_else(|e| e.into_inner());
        let last = {
            let state = &mut *self.0.lock();
            // What this run did not give out, an earlier one may have.
            let last = self.0.last.revoke().max(state.earlier);
            state.limit = last;
            last
        };
        // This near bound is not below the far one, so it limits nothing. It is for `physical_by_uptime`.
        let ts = Timestamp::new(self.physical(), 0).add(self.0.options.max_offset + NEAR_MARGIN).max(last);
        let bound = Bound { far: last, near: self.0.physical.uptime().map(|since| NearBound { ts, since }) };
        self.0.store.store(bound).map_err(Error::Bound)?;
        *stopped = true;
        let state = &mut *self.0.lock();
        (state.stored, state.pending) = (bound, None);
        Ok(last)
    }
}

impl Inner {
    fn now(&self, state: &mut State, physical: Timestamp) -> Result<Timestamp, Error> {
        // Another thread may have granted headroom meanwhile. To revoke it would send all others to the mutex again.
        if let Some(next) = self.last.try_next(physical) {
            return Ok(next);
        }
        let next = self.last.revoke().next().max(physical);
        self.allow(state, next)?;
        self.last.grant(next, state.limit);
        Ok(next)
    }

    fn update(&self, state: &mut State, remote: Timestamp) -> Result<(), Error> {
        if self.last.try_raise(remote) {
            return Ok(());
        }
        let last = self.last.revoke();
        // T12: this node may serve at this timestamp and pass it on, so a later run must not start below it.
        self.allow(state, remote)?;
        self.last.grant(last.max(remote), state.limit);
        Ok(())
    }

    /// Whether the stored bound allows this timestamp. If not, it is stored next.
    fn allow(&self, state: &mut State, ts: Timestamp) -> Result<(), Error> {
        if ts <= state.limit {
            return Ok(());
        }
        self.raise_limit(state);
        if ts <= state.limit {
            return Ok(());
        }
        state.wanted = state.wanted.max(Some(ts));
        state.extending.take().into_iter().for_each(Waker::wake);
        Err(state.failure.clone().map_or(Error::Behind, Error::Bound))
    }

    /// The near bound rises with the uptime, which is read only when the limit is reached.
    fn raise_limit(&self, state: &mut State) {
        let uptime = self.physical.uptime();
        let pending = state.pending.map_or(Timestamp::MAX, |bound| bound.at(uptime));
        let limit = state.stored.at(uptime).min(pending);
        if limit < state.limit {
            self.last.revoke();
        }
        state.limit = limit;
    }

    fn bound_ahead(&self, slowest_sync: Duration) -> Duration {
        let least = match self.physical.uptime() {
            Some(_) => self.options.bound_ahead,
            None => self.options.bound_ahead.min(AHEAD_WITHOUT_UPTIME),
        };
        (slowest_sync * SLOWEST_SYNCS).clamp(least, BOUND_AHEAD_MAX.max(least))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // After a panic the state is still consistent: only assignments follow the last `?`.
        self.state.lock().unwrap_or_else(|e| e.into_inner())
    }
}

/// A bound that holds if both do.
fn narrower(a: Bound, b: Option<Bound>, uptime: Option<Uptime>) -> Bound {
    let Some(b) = b else { return a };
    let near = match (a.near, b.near) {
        (Some(_), Some(_)) if a.at(uptime) <= b.at(uptime) => a.near,
        (near, None) => near,
        (_, near) => near,
    };
    Bound { far: a.far.min(b.far), near }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Clock").field(&self.last()).finish()
    }
}
