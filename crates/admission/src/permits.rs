//! [`Permits`]: how many workers do bulk work at once (A2).
//!
//! ```text
//!   queued ──► called ──► yields once ──► holds the permit for one step ──► returns it, and calls the next
//! ```
//!
//! The yield lets the runtime poll its sockets and timers, and run all other tasks, between two steps of one permit.
//!
//! There are two queues, which take turns. A commit has many commands in its queue, and a statement would otherwise wait
//! for all of them before each of its slices.
//!
//! A semaphore would not do. It hands a permit to a future that its owner may not poll for long, for example in a
//! suspended cursor. Here such a call expires.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::task::{Poll, Waker};
use std::time::Duration;

use base::metrics::{Counter, Gauge, Histogram, Registry};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::checker;
use crate::paced::SLICE;

/// How often the timer fires whose delay is measured.
const TICK: Duration = Duration::from_millis(5);
/// With a timer this late, small work waits for more than one slice. Then half of the workers are kept for it.
const LATE: Duration = Duration::from_millis(8);
/// With a timer this late, that does not help: the process lacks CPU. Then bulk work rests.
const VERY_LATE: Duration = Duration::from_millis(25);
/// How long one late timer counts.
const REMEMBERED: Duration = Duration::from_millis(250);
/// Short statements get this many times the CPU time that they use in their sessions. The rest is for the log, the
/// network and the kernel, and for idle time: without it they would queue.
const ROOM: f64 = 6.0;
/// The period over which their CPU time is measured.
const DEMAND_PERIOD: Duration = Duration::from_millis(100);
/// The longest rest.
const REST_MAX: Duration = Duration::from_millis(50);
/// How long a permit is kept for work that was called.
const CALL_EXPIRES: Duration = Duration::from_millis(50);
/// So many polls between two looks of the shares are work of another client. A single one is often a timer.
const OTHER_POLLS: u32 = 2;

/// The permits of a node.
pub(crate) struct Permits {
    workers: usize,
    state: Mutex<State>,
    /// Wakes [`Permits::watch_timers`].
    wanted: Notify,
    /// Polls of work without a share, up to [`OTHER_POLLS`]. Only a share resets it, so usually nobody writes it.
    other_polls: AtomicU32,
    /// Whether [`Permits::watch_timers`] ticks. It changes only under the lock of `state`.
    is_watched: AtomicBool,
    /// The CPU time of short messages of clients in the present period. It is counted only while there is bulk work.
    short_micros: AtomicU64,
    limit: Gauge,
    waited: Histogram,
    rests: Counter,
}

#[derive(Default)]
struct State {
    limit: usize,
    held: usize,
    next_ticket: u64,
    /// By [`Queue`].
    queued: [BTreeMap<u64, Option<Waker>>; 2],
    /// The queue whose turn it is.
    next_queue: usize,
    called: BTreeMap<u64, Instant>,
    late_until: Option<Instant>,
    rests_until: Option<Instant>,
    /// The time of steps for which the permits have not rested yet.
    owed: Duration,
    /// When a permit was last asked for.
    asked_at: Option<Instant>,
    period_began: Option<Instant>,
    /// The workers that short statements need, by the last period.
    room: f64,
}

/// What waits for a permit.
#[derive(Clone, Copy)]
pub(crate) enum Queue {
    Steps,
    PacedWork,
}

/// Allows one step of bulk work.
#[must_use]
pub struct Permit {
    of: Option<(Arc<Permits>, Instant)>,
    /// Work that was done without a permit, and is charged to this one.
    pub(crate) earlier: Duration,
}

/// A place in the queue.
struct Ticket<'a> {
    permits: &'a Permits,
    queue: usize,
    number: u64,
}

impl Permits {
    pub fn new(workers: usize, metrics: &Registry) -> Permits {
        let limit = metrics.gauge("admission_permits", &[], "Workers that may do bulk work at once.");
        limit.set(workers as i64);
        Permits {
            workers,
            state: Mutex::new(State { limit: workers, ..State::default() }),
            wanted: Notify::new(),
            other_polls: AtomicU32::new(OTHER_POLLS),
            is_watched: AtomicBool::new(false),
            short_micros: AtomicU64::new(0),
            limit,
            waited: metrics.histogram(
                "admission_wait_seconds",
                &[],
                "Time that steps of bulk work have waited for a permit.",
            ),
            rests: metrics.counter(
                "admission_rests_total",
                &[],
                "Pauses of 5 ms in all bulk work, because the process lacked CPU or short statements needed it.",
            ),
        }
    }

    #[inline]
    pub fn note_work(&self) {
        if self.other_polls.load(Ordering::Relaxed) < OTHER_POLLS && !crate::payer::has_payer() {
            self.other_polls.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// A message of a client has been answered. Without bulk work this is one atomic load.
    #[inline]
    pub fn note_message(&self, computed: impl FnOnce() -> Duration) {
        if self.is_watched.load(Ordering::Relaxed)
            && let computed = computed()
            && computed < SLICE
        {
            self.short_micros.fetch_add(computed.as_micros() as u64, Ordering::Relaxed);
        }
    }

    /// Whether bulk work rests: the process lacks CPU, or short statements need most of it.
    pub fn lacks_cpu(&self) -> bool {
        self.state.lock().rests_until.is_some()
    }

    pub fn take_demand(&self) -> (bool, usize) {
        let waiters: usize = self.state.lock().queued.iter().map(BTreeMap::len).sum();
        (self.other_polls.swap(0, Ordering::Relaxed) >= OTHER_POLLS, waiters)
    }

    pub async fn take(self: &Arc<Self>, queue: Queue) -> Permit {
        let asked = Instant::now();
        let ticket = self.enqueue(queue as usize, asked);
        poll_fn(|cx| match self.state.lock().queued[ticket.queue].get_mut(&ticket.number) {
            Some(waker) => {
                *waker = Some(cx.waker().clone());
                Poll::Pending
            }
            None => Poll::Ready(()),
        })
        .await;
        tokio::task::yield_now().await;
        self.state.lock().held += 1;
        drop(ticket);
        let now = Instant::now();
        self.waited.observe(now - asked);
        Permit { of: Some((self.clone(), now)), earlier: Duration::ZERO }
    }

    fn enqueue(&self, queue: usize, now: Instant) -> Ticket<'_> {
        let mut state = self.state.lock();
        let number = state.next_ticket;
        state.next_ticket += 1;
        state.asked_at = Some(now);
        state.queued[queue].insert(number, None);
        state.call();
        if !self.is_watched.swap(true, Ordering::Relaxed) {
            self.wanted.notify_one();
        }
        Ticket { permits: self, queue, number }
    }

    /// An idle node has no timer.
    pub async fn watch_timers(&self) {
        loop {
            self.wanted.notified().await;
            loop {
                let due = Instant::now() + TICK;
                tokio::time::sleep_until(due).await;
                if !self.tick(due) {
                    break;
                }
            }
        }
    }

    /// The timer that was due then has fired. Returns whether to go on.
    fn tick(&self, due: Instant) -> bool {
        let now = Instant::now();
        let state = &mut *self.state.lock();
        let period = now - *state.period_began.get_or_insert(now);
        if period >= DEMAND_PERIOD {
            let short = Duration::from_micros(self.short_micros.swap(0, Ordering::Relaxed));
            state.room = ROOM * short.div_duration_f64(period);
            state.period_began = Some(now);
        }
        let needs_rest = now - due >= VERY_LATE || 2.0 * state.room > self.workers as f64;
        for (until, is_due) in
            [(&mut state.late_until, now - due >= LATE), (&mut state.rests_until, needs_rest)]
        {
            *until = if is_due { Some(now + REMEMBERED) } else { until.filter(|at| *at > now) };
        }
        if state.is_resting() {
            self.rests.inc();
            state.owed = state.owed.saturating_sub((now - due + TICK) * state.limit as u32);
        }
        let is_pressed = state.late_until.is_some() || state.rests_until.is_some();
        let spare = if is_pressed { 0 } else { self.workers.saturating_sub(state.room.round() as usize) };
        state.limit = spare.max(self.workers / 2).max(1);
        self.limit.set(state.limit as i64);
        state.called.retain(|_, at| now - *at < CALL_EXPIRES);
        state.call();
        let has_work =
            state.queued.iter().any(|queue| !queue.is_empty()) || !state.called.is_empty() || state.held > 0;
        // A series of long statements has gaps, because each one begins as small work.
        let had_work = state.asked_at.is_some_and(|at| now - at < DEMAND_PERIOD);
        let goes_on = has_work || had_work || state.late_until.is_some();
        if !goes_on {
            *state = State { limit: self.workers, next_ticket: state.next_ticket, ..State::default() };
            self.limit.set(self.workers as i64);
            self.short_micros.store(0, Ordering::Relaxed);
        }
        self.is_watched.store(goes_on, Ordering::Relaxed);
        goes_on
    }
}

impl State {
    /// Short steps add up to a rest, because timers cannot be shorter.
    fn is_resting(&self) -> bool {
        self.owed >= TICK * self.limit as u32
    }

    fn pop(&mut self) -> Option<(u64, Option<Waker>)> {
        let queue =
            if self.queued[self.next_queue].is_empty() { 1 - self.next_queue } else { self.next_queue };
        let first = self.queued[queue].pop_first()?;
        self.next_queue = 1 - queue;
        Some(first)
    }

    /// Calls the first in the queues, as far as permits are free.
    fn call(&mut self) {
        while !self.is_resting()
            && self.held + self.called.len() < self.limit
            && let Some((number, waker)) = self.pop()
        {
            self.called.insert(number, Instant::now());
            waker.into_iter().for_each(Waker::wake);
        }
    }
}

impl Permit {
    pub(crate) fn unpaced() -> Permit {
        Permit { of: None, earlier: Duration::ZERO }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let Some((permits, taken)) = &self.of else { return };
        let took = taken.elapsed();
        checker::held(took);
        let mut state = permits.state.lock();
        state.held -= 1;
        if state.rests_until.is_some() {
            state.owed = (state.owed + took + self.earlier).min(REST_MAX * state.limit as u32);
        }
        state.call();
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let mut state = self.permits.state.lock();
        state.queued[self.queue].remove(&self.number);
        state.called.remove(&self.number);
        state.call();
    }
}
