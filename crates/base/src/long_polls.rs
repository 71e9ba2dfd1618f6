//! Keeps the workers of the runtime free while polls compute for a long time.
//!
//! An expression cannot yield. So its thread gives its place as a worker to a new thread, and goes on alone until the
//! poll ends:
//!
//! ```text
//!   on a worker ── 10 ms of CPU time, a large value, or `leave_worker` ──► on a thread of its own
//! ```
//!
//! This happens at the [tests for interrupts](crate::interrupt). The threads that have left share the cores by sleeping
//! there, so that any number of them slow the workers down no more than one for each core does.
//!
//! Some code has no such test. If it holds half of the workers, each further poll of a user's work begins by leaving its
//! worker, so the other half stays free.
//!
//! Nothing of this happens without a [`Ticker`], and only a real node has one.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak, mpsc};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

/// The most threads that have left their workers. The runtime must allow so many more for blocking work.
pub const THREADS_MAX: usize = 1024;
/// The time between two ticks while polls run.
const TICK: Duration = Duration::from_millis(5);
/// More than the slice after which bulk work yields.
const LONG: Duration = Duration::from_millis(10);
/// A poll that stays on its worker for so long has no tests.
const STUCK: Duration = Duration::from_millis(100);
/// Even a function that reads such a value once takes long.
const LARGE_VALUE_BYTES: usize = 4 << 20;
/// The new thread needs a moment to take the worker's place. If it is late, the old one gets the place back.
const PAUSE_MIN: Duration = Duration::from_micros(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// On a cache line of its own, because all threads read it all the time.
#[repr(align(128))]
struct Shared {
    ticks: AtomicU64,
    /// Zero without a ticker.
    cores: AtomicUsize,
    are_workers_scarce: AtomicBool,
}

static SHARED: Shared = Shared {
    ticks: AtomicU64::new(0),
    cores: AtomicUsize::new(0),
    are_workers_scarce: AtomicBool::new(false),
};
/// The threads that have left their workers, and those of them that compute for a long time.
static THREADS: AtomicUsize = AtomicUsize::new(0);
static COMPUTING: AtomicUsize = AtomicUsize::new(0);
/// See [`set_short_of_threads`].
static IS_SHORT_OF_THREADS: AtomicBool = AtomicBool::new(false);
/// One of these threads has finished.
static CORE_FREED: (Mutex<()>, Condvar) = (Mutex::new(()), Condvar::new());
static SLOTS: Mutex<Vec<Observed>> = Mutex::new(Vec::new());

/// What a thread shows to the ticker: `IDLE`, `ALONE`, or the number of its poll.
#[repr(align(128))]
struct Slot(AtomicU64);

const IDLE: u64 = 0;
const ALONE: u64 = u64::MAX;

struct Observed {
    slot: Weak<Slot>,
    poll: u64,
    age: Duration,
}

/// The poll that runs in this thread.
struct Current {
    is_polling: Cell<bool>,
    count: Cell<u64>,
    /// The CPU time of the thread at the first tick of the poll, or after its last pause.
    cpu_since: Cell<Option<Duration>>,
    has_large_value: Cell<bool>,
    is_alone: Cell<bool>,
}

thread_local! {
    /// Constant and without a destructor, because the allocator uses it.
    static CURRENT: Current = const {
        Current {
            is_polling: Cell::new(false),
            count: Cell::new(0),
            cpu_since: Cell::new(None),
            has_large_value: Cell::new(false),
            is_alone: Cell::new(false),
        }
    };
    static SLOT: Arc<Slot> = {
        let slot = Arc::new(Slot(AtomicU64::new(IDLE)));
        SLOTS.lock().push(Observed { slot: Arc::downgrade(&slot), poll: IDLE, age: Duration::ZERO });
        slot
    };
}

/// Tells computations that time passes, so that they need not read a clock.
#[derive(Debug)]
pub struct Ticker {
    workers: usize,
}

impl Ticker {
    /// The ticker of a process with so many workers and cores.
    pub fn new(workers: usize, cores: usize) -> Ticker {
        SHARED.cores.store(cores.max(1), Relaxed);
        Ticker { workers }
    }

    /// Call it from a thread outside of the runtime, with the time since the last call. Returns when the next tick is
    /// due. `None`: no poll runs, so that may be much later.
    pub fn tick(&self, elapsed: Duration) -> Option<Duration> {
        SHARED.ticks.fetch_add(1, Relaxed);
        let (mut is_busy, mut stuck) = (false, 0);
        SLOTS.lock().retain_mut(|observed| {
            let Some(slot) = observed.slot.upgrade() else { return false };
            let poll = slot.0.load(Relaxed);
            observed.age = if poll == observed.poll { observed.age + elapsed } else { Duration::ZERO };
            observed.poll = poll;
            is_busy |= poll != IDLE;
            stuck += usize::from(poll != IDLE && poll != ALONE && observed.age >= STUCK);
            true
        });
        // In a burst of long statements, each would hold a worker for a while before it leaves.
        let is_burst = COMPUTING.load(Relaxed) >= 2 * self.workers;
        SHARED.are_workers_scarce.store(2 * stuck >= self.workers || is_burst, Relaxed);
        is_busy.then_some(TICK)
    }
}

#[inline]
pub(crate) fn ticks() -> u64 {
    SHARED.ticks.load(Relaxed)
}

/// Runs one poll of a task, or a part of it. Only code within this can leave its worker.
#[inline]
pub fn poll<T>(poll: impl FnOnce() -> T) -> T {
    let is_outermost = SHARED.cores.load(Relaxed) > 0 && !CURRENT.with(|current| current.is_polling.get());
    let _polling = is_outermost.then(Polling::begin);
    poll()
}

/// The same for a poll that may evaluate a user's expressions.
#[inline]
pub fn poll_of_user<T>(work: impl FnOnce() -> T) -> T {
    if SHARED.are_workers_scarce.load(Relaxed)
        && is_in_runtime()
        && let Some(_thread) = ExtraThread::take()
    {
        return offer_worker(|| poll(work));
    }
    poll(work)
}

/// Wakes or starts a thread for this worker, and lets it have the core first. While all cores are busy, short work would
/// otherwise end before that thread runs, and the next call would start another one. Hundreds would pile up and serve as
/// workers in turn, each with megabytes of memory.
pub fn offer_worker<T>(work: impl FnOnce() -> T) -> T {
    if IS_SHORT_OF_THREADS.load(Relaxed) {
        return work();
    }
    block_in_place(|| {
        std::thread::yield_now();
        work()
    })
}

/// Says whether the system refuses new threads. No poll leaves its worker then, because no thread might take its place.
pub fn set_short_of_threads(is_short: bool) {
    IS_SHORT_OF_THREADS.store(is_short, Relaxed);
}

/// Call this before code that may compute for a long time without a test for interrupts.
pub fn leave_worker() {
    leave();
}

/// Whether the poll of this thread has left its worker.
pub fn is_long() -> bool {
    CURRENT.with(|current| current.is_alone.get())
}

struct Polling;

impl Polling {
    fn begin() -> Polling {
        let number = CURRENT.with(|current| {
            current.is_polling.set(true);
            current.cpu_since.set(None);
            current.has_large_value.set(false);
            current.count.set(current.count.get() + 1);
            current.count.get()
        });
        show(number);
        Polling
    }
}

impl Drop for Polling {
    fn drop(&mut self) {
        show(IDLE);
        CURRENT.with(|current| {
            current.is_polling.set(false);
            if current.is_alone.replace(false) {
                COMPUTING.fetch_sub(1, Relaxed);
                CORE_FREED.1.notify_one();
                drop(ExtraThread);
            }
        });
    }
}

fn show(poll: u64) {
    // A thread that is ending has no slot any more.
    let _ = SLOT.try_with(|slot| slot.0.store(poll, Relaxed));
}

/// One of [`THREADS_MAX`].
struct ExtraThread;

impl ExtraThread {
    fn take() -> Option<ExtraThread> {
        let (before, thread) = (THREADS.fetch_add(1, Relaxed), ExtraThread);
        (before < THREADS_MAX && !IS_SHORT_OF_THREADS.load(Relaxed)).then_some(thread)
    }
}

impl Drop for ExtraThread {
    fn drop(&mut self) {
        THREADS.fetch_sub(1, Relaxed);
    }
}

pub(crate) fn note_allocation(bytes: usize) {
    if bytes >= LARGE_VALUE_BYTES {
        CURRENT.with(|current| current.has_large_value.set(true));
    }
}

/// Leaves the worker if the poll is long, and lets the other long polls run. Returns false if it lacks a thread.
pub(crate) fn take_turn(is_new_tick: bool) -> bool {
    CURRENT.with(|current| {
        if !current.is_polling.get() {
            return true;
        }
        if current.has_large_value.take() {
            leave();
        }
        if !is_new_tick {
            return true;
        }
        let now = cpu_time();
        let since = current.cpu_since.get().unwrap_or(now);
        current.cpu_since.set(Some(since));
        let used = now.saturating_sub(since);
        if used < LONG {
            return true;
        }
        current.cpu_since.set(Some(now));
        if !current.is_alone.get() {
            return leave();
        }
        let pause = pause(used, COMPUTING.load(Relaxed), SHARED.cores.load(Relaxed));
        block_in_place(|| leave_core(pause));
        true
    })
}

/// Lets other threads have the core for this long, or until another computing thread has finished.
fn leave_core(pause: Duration) {
    CORE_FREED.1.wait_for(&mut CORE_FREED.0.lock(), pause);
}

/// How long each of so many threads sleeps after it has computed, so that together they use these cores.
fn pause(used: Duration, threads: usize, cores: usize) -> Duration {
    (used.min(2 * LONG) * threads.saturating_sub(cores) as u32 / cores as u32).clamp(PAUSE_MIN, PAUSE_MAX)
}

/// Returns false if there is no thread for it.
fn leave() -> bool {
    if !CURRENT.with(|current| current.is_polling.get() && !current.is_alone.get()) || !is_in_runtime() {
        return true;
    }
    let Some(thread) = ExtraThread::take() else { return false };
    // The end of the poll returns it.
    std::mem::forget(thread);
    COMPUTING.fetch_add(1, Relaxed);
    CURRENT.with(|current| current.is_alone.set(true));
    show(ALONE);
    // After `block_in_place`, this thread is a worker again only if no other has taken its place. A task that runs
    // meanwhile proves that at least one worker is free.
    block_in_place(|| {
        let (ran, has_run) = mpsc::channel::<()>();
        drop(tokio::spawn(async move { drop(ran) }));
        let _ = has_run.recv_timeout(PAUSE_MAX);
        leave_core(PAUSE_MIN);
    });
    true
}

fn is_in_runtime() -> bool {
    Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}

/// The CPU time of this thread. A poll that only waits for a core or a disk is not long.
fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call only writes to `time`, which outlives it.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_polls_together_use_no_more_than_the_cores() {
        let pauses = [1, 4, 8, 40].map(|threads| pause(LONG, threads, 4));
        assert_eq!(pauses, [PAUSE_MIN, PAUSE_MIN, LONG, 9 * LONG]);
    }
}
