//! [`Payer`]: a session with a limit of CPU time, or one of its requests at another node.
//!
//! Each of its polls is charged to its [`Shares`]. But a poll may end anywhere, also under a latch or inside of a commit.
//! So it waits only where its code asks for [`due_turn`] (RL4).

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::paced::SLICE;
use crate::planted::{self, Bug};
use crate::{Share, Shares};

/// During a pause, a payer looks this often whether its limit is still there.
const PAUSE_STEP: Duration = Duration::from_millis(250);

thread_local! {
    /// The payer whose poll runs in this thread, and the thread's CPU time up to which it was charged.
    static CURRENT: RefCell<Option<(Arc<Payer>, Duration)>> = const { RefCell::new(None) };
}

/// A wait for a share of CPU time. It ends when it is dropped.
pub type Turn = Pin<Box<dyn Future<Output = ()> + Send>>;

/// What another node must know to limit a request as its session is limited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// The process id of the session.
    pub pid: i32,
    /// Its limits.
    pub shares: Vec<Share>,
    /// Others may wait for its locks, so it passes sessions that have none.
    pub is_urgent: bool,
    /// It must not wait at all.
    pub is_committing: bool,
}

/// Work that is charged to some shares.
pub struct Payer {
    shares: Arc<Shares>,
    /// Whether its terms have a share.
    is_limited: AtomicBool,
    waits: AtomicU32,
    state: Mutex<State>,
}

struct State {
    terms: Terms,
    /// Its CPU time since its last turn.
    used: Duration,
    paused_until: Option<Instant>,
}

/// The payer of the current poll.
pub fn payer() -> Option<Arc<Payer>> {
    CURRENT.with_borrow(|current| current.as_ref().map(|(payer, _)| payer.clone()))
}

/// Work for another thread, which is charged to the payer of the current poll.
pub fn charged<T, F: FnOnce() -> T>(work: F) -> impl FnOnce() -> T {
    let payer = payer();
    move || match payer {
        Some(payer) => payer.poll(work),
        None => work(),
    }
}

pub(crate) fn has_payer() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// The wait that is due between two batches, if the current poll has a payer. The caller must hold no latch.
pub fn due_turn() -> Option<Turn> {
    payer()?.turn_after(SLICE)
}

/// Charges the current poll up to now. A long computation calls this, so that no other one begins beside it (RL3).
pub fn charge_so_far() {
    CURRENT.with_borrow_mut(|current| {
        let Some((payer, since)) = current else { return };
        let now = payer.shares.cpu.thread_time();
        let took = now.saturating_sub(std::mem::replace(since, now));
        let mut state = payer.state.lock();
        state.used += took;
        payer.shares.charge(&state.terms.shares, took);
    });
}

impl Payer {
    /// A session without shares. Its first statement needs a turn, so that a new connection gains nothing.
    pub fn of_session(shares: Arc<Shares>, pid: i32) -> Arc<Payer> {
        Payer::new(shares, Terms { pid, ..Terms::default() }, SLICE)
    }

    /// A request of a session of another node. A short one never waits here: its session [pauses](Shares::pause).
    pub fn of_request(shares: Arc<Shares>, terms: Terms) -> Arc<Payer> {
        Payer::new(shares, terms, Duration::ZERO)
    }

    fn new(shares: Arc<Shares>, terms: Terms, used: Duration) -> Arc<Payer> {
        let is_limited = AtomicBool::new(!terms.shares.is_empty());
        let state = Mutex::new(State { terms, used, paused_until: None });
        Arc::new(Payer { shares, is_limited, waits: AtomicU32::new(0), state })
    }

    /// Its terms now.
    pub fn terms(&self) -> Terms {
        self.state.lock().terms.clone()
    }

    /// Changes its terms, also while it works or waits.
    pub fn change(&self, change: impl FnOnce(&mut Terms)) {
        let mut state = self.state.lock();
        change(&mut state.terms);
        self.is_limited.store(!state.terms.shares.is_empty(), Ordering::Relaxed);
    }

    /// Runs one poll of its work.
    #[inline]
    pub fn poll<T>(self: &Arc<Self>, poll: impl FnOnce() -> T) -> T {
        let _metering = (self.is_limited() && !has_payer()).then(|| Metering::begin(self));
        poll()
    }

    /// Runs a future as its work.
    pub async fn scope<F: Future>(self: Arc<Self>, work: F) -> F::Output {
        let mut work = pin!(work);
        poll_fn(|cx| self.poll(|| work.as_mut().poll(cx))).await
    }

    /// The wait that is due before a statement. It comes early, so that a short statement does not wait with its locks.
    pub fn turn_before_statement(self: &Arc<Self>) -> Option<Turn> {
        self.clone().turn_after(SLICE / 2)
    }

    /// Another node has asked for a pause. It is made at the next turn.
    pub fn pause(&self, pause: Duration) {
        if !pause.is_zero() {
            let mut state = self.state.lock();
            state.paused_until = state.paused_until.max(Instant::now().checked_add(pause));
        }
    }

    /// Whether one of its shares holds now at this node.
    pub fn is_held(&self) -> bool {
        !self.shares.holding(&self.state.lock().terms.shares).is_empty()
    }

    /// Whether it waits at this node.
    pub fn is_waiting(&self) -> bool {
        self.waits.load(Ordering::Relaxed) > 0
    }

    fn is_limited(&self) -> bool {
        self.is_limited.load(Ordering::Relaxed)
    }

    fn turn_after(self: Arc<Self>, used_min: Duration) -> Option<Turn> {
        let is_due = {
            let state = self.state.lock();
            let may_wait = !state.terms.is_committing || planted::on(Bug::CommitWaitsForShare);
            may_wait && (state.used >= used_min || state.paused_until.is_some())
        };
        if is_due && self.is_limited() { Some(Box::pin(self.take_turn())) } else { None }
    }

    async fn take_turn(self: Arc<Self>) {
        let _waiting = Waiting::begin(&self.waits);
        while let Some(step) = self.next_pause() {
            tokio::time::sleep(step).await;
        }
        let (terms, used) = {
            let state = self.state.lock();
            (state.terms.clone(), state.used)
        };
        for rate in self.shares.holding(&terms.shares) {
            let has_changed = || self.state.lock().terms.shares != terms.shares;
            rate.turn(terms.pid, used.min(SLICE).as_secs_f64(), terms.is_urgent, has_changed).await;
        }
        self.state.lock().used = Duration::ZERO;
    }

    fn next_pause(&self) -> Option<Duration> {
        let now = Instant::now();
        let mut state = self.state.lock();
        state.paused_until = state.paused_until.filter(|until| now < *until && self.is_limited());
        state.paused_until.map(|until| (until - now).min(PAUSE_STEP))
    }
}

/// Ends a poll, also after a panic.
struct Metering;

impl Metering {
    fn begin(payer: &Arc<Payer>) -> Metering {
        CURRENT.set(Some((payer.clone(), payer.shares.cpu.thread_time())));
        Metering
    }
}

impl Drop for Metering {
    fn drop(&mut self) {
        charge_so_far();
        CURRENT.set(None);
    }
}

/// Counts a wait until it is dropped.
pub struct Waiting<'a>(&'a AtomicU32);

impl Waiting<'_> {
    /// Adds one to `waits`.
    pub fn begin(waits: &AtomicU32) -> Waiting<'_> {
        waits.fetch_add(1, Ordering::Relaxed);
        Waiting(waits)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
