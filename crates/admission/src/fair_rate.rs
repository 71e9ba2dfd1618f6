//! [`FairRate`]: a rate for work whose cost is known only afterwards.
//!
//! ```text
//!   turn(estimate) ──► work ──► charge(cost)
//!     └ the first in the queue waits until the earlier estimates and costs are paid (RL3)
//! ```
//!
//! A waiter owns nothing that the others need. If its future is no longer polled, it loses its place.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::planted::{self, Bug};

/// An unused rate is saved for this long, because timers fire late.
const SAVED: Duration = Duration::from_millis(5);
/// The first waiter looks this often whether the rate has changed. It may be late by as much.
const FIRST_LOOKS: Duration = Duration::from_millis(100);
/// The others look this often whether the first one is still there.
const OTHERS_LOOK: Duration = Duration::from_secs(1);
/// An urgent waiter passes those that have not waited for this long.
const HEAD_START: Duration = Duration::from_secs(5);

/// A rate of some unit per second. The default has no limit.
#[derive(Default)]
pub struct FairRate(Mutex<State>);

/// What a [`FairRate`] has seen.
#[derive(Clone, Debug, Default)]
pub struct RateUsage {
    /// The recent costs per second.
    pub per_second: f64,
    /// The process ids of those that wait now.
    pub waiting: Vec<i32>,
    /// The number of waits that have ended.
    pub waits: u64,
    /// Their total time.
    pub waited: Duration,
}

#[derive(Default)]
struct State {
    per_second: Option<f64>,
    /// When `paid` and `recent` were brought up to date.
    updated: Option<Instant>,
    /// Three sums that only grow: what the rate has allowed, the costs, and the estimates.
    paid: f64,
    charged: f64,
    estimated: f64,
    /// The costs, each of which fades within about a second.
    recent: f64,
    next_ticket: u64,
    queue: BTreeMap<(Instant, u64), Waiter>,
    waits: u64,
    waited: Duration,
}

struct Waiter {
    pid: i32,
    expires: Instant,
    call: Arc<Notify>,
}

/// A place in the queue.
struct Place<'a> {
    rate: &'a FairRate,
    key: (Instant, u64),
    pid: i32,
    call: Arc<Notify>,
    /// What had to be paid when it became the first. Later costs are left to the next one, so that it cannot starve.
    target: Option<f64>,
    waits_since: Option<Instant>,
}

impl FairRate {
    /// Changes the rate, which must be above zero. `None` lifts it, and forgives all costs.
    pub fn set(&self, per_second: Option<f64>) {
        let mut state = self.0.lock();
        state.advance();
        state.per_second = per_second;
        if per_second.is_none() {
            state.paid = state.paid.max(state.charged).max(state.estimated);
        }
    }

    /// Whether there is a rate.
    pub fn is_set(&self) -> bool {
        self.0.lock().per_second.is_some()
    }

    /// Counts work that was done.
    pub fn charge(&self, cost: f64) {
        let mut state = self.0.lock();
        state.advance();
        state.recent += cost;
        if state.per_second.is_some() {
            state.charged += cost;
        }
    }

    /// Waits until work of about this cost may begin, or until `gives_up` says so.
    pub async fn turn(&self, pid: i32, estimate: f64, is_urgent: bool, gives_up: impl Fn() -> bool) {
        let rank = Instant::now() + if is_urgent { Duration::ZERO } else { HEAD_START };
        let key = (rank, self.0.lock().ticket());
        let mut place = Place { rate: self, key, pid, call: Arc::default(), target: None, waits_since: None };
        while !gives_up() {
            let Some(pause) = place.look(estimate) else { return };
            // Either way it looks again.
            let _ = tokio::time::timeout(pause, place.call.notified()).await;
        }
    }

    /// The time until all costs are paid, for a caller that will wait elsewhere. It counts as a wait.
    pub(crate) fn pause(&self, at_most: Duration) -> Duration {
        let mut state = self.0.lock();
        state.advance();
        let seconds = state.per_second.map_or(0.0, |rate| (state.charged - state.paid) / rate);
        let pause = Duration::from_secs_f64(seconds.clamp(0.0, at_most.as_secs_f64()));
        state.waits += u64::from(!pause.is_zero());
        state.waited += pause;
        pause
    }

    pub(crate) fn waiters(&self) -> usize {
        self.0.lock().queue.len()
    }

    /// What it has seen.
    pub fn usage(&self) -> RateUsage {
        let mut state = self.0.lock();
        state.advance();
        let waiting = state.queue.values().map(|waiter| waiter.pid).collect();
        RateUsage { per_second: state.recent, waiting, waits: state.waits, waited: state.waited }
    }
}

impl State {
    fn ticket(&mut self) -> u64 {
        self.next_ticket += 1;
        self.next_ticket
    }

    /// Pays for the time that has passed, and returns the present.
    fn advance(&mut self) -> Instant {
        let now = Instant::now();
        let seconds = self.updated.replace(now).map_or(0.0, |then| (now - then).as_secs_f64());
        let rate = self.per_second.unwrap_or(0.0);
        self.recent *= (-seconds).exp();
        self.paid += rate * seconds;
        let floor = self.paid - rate * SAVED.as_secs_f64();
        self.charged = self.charged.max(floor);
        self.estimated = self.estimated.max(floor);
        now
    }

    fn call_first(&mut self, now: Instant) {
        if let Some(first) = self.queue.values_mut().next() {
            first.expires = now + FIRST_LOOKS;
            first.call.notify_one();
        }
    }
}

impl Place<'_> {
    /// Takes the turn, or says when to look again.
    fn look(&mut self, estimate: f64) -> Option<Duration> {
        let rate = self.rate;
        let mut state = rate.0.lock();
        let now = state.advance();
        let per_second = state.per_second?;
        if state.queue.first_key_value().is_some_and(|(key, first)| *key != self.key && first.expires < now) {
            state.queue.pop_first();
            state.call_first(now);
        }
        let pause = if state.queue.first_key_value().is_none_or(|(first, _)| *first >= self.key) {
            let owed = *self.target.get_or_insert(state.charged.max(state.estimated)) - state.paid;
            if owed <= 0.0 {
                if !planted::on(Bug::TurnsNotSpaced) {
                    state.estimated += estimate;
                }
                return None;
            }
            Duration::from_secs_f64((owed / per_second).clamp(0.001, FIRST_LOOKS.as_secs_f64()))
        } else {
            self.target = None;
            OTHERS_LOOK
        };
        let waiter = Waiter { pid: self.pid, expires: now + pause + FIRST_LOOKS, call: self.call.clone() };
        state.queue.insert(self.key, waiter);
        self.waits_since.get_or_insert(now);
        Some(pause)
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let Some(since) = self.waits_since else { return };
        let now = Instant::now();
        let mut state = self.rate.0.lock();
        state.waits += 1;
        state.waited += now - since;
        state.queue.remove(&self.key);
        state.call_first(now);
    }
}
