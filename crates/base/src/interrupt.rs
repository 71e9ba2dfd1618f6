//! Stops synchronous code that computes for too long, or needs too much memory.
//!
//! ```text
//!   watch(future, source)            a statement, or a call of another node: may be asked to stop
//!     └ check()?                     fails if it has to
//!     └ stoppable(|| …)              code that cannot return errors: the planner, a comparison of documents
//!         └ checkpoint()             unwinds to the outermost `stoppable`, if there is one
//! ```
//!
//! Both tests compare two numbers, and do more only after a [tick](crate::long_polls::Ticker) or after the thread has
//! [allocated](crate::heap) much. They also let a long computation [leave its worker](crate::long_polls). The simulator
//! has neither ticks nor counts, so there they do nothing.
//!
//! A [`stoppable`] region must leave nothing half done when it unwinds. So it may only compute a result, and whatever
//! it sets for its thread needs a destructor. The initialiser of a `LazyLock` must be [`shielded`].

use std::cell::Cell;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::task::Poll;

use crate::{heap, long_polls};

/// Why a computation has to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interrupt {
    /// Nobody wants its result any more.
    Canceled,
    /// Its deadline has passed.
    TimedOut,
    /// It has allocated more than its own limit, which has this many bytes.
    TooLarge(u64),
    /// It holds much memory, and the process is near its limit.
    OutOfMemory,
    /// Its recursion is too deep.
    TooDeep,
    /// It needs a thread of its own, and all are taken.
    NoThread,
}

/// Says whether work has to stop. It is asked once for each tick during which the work computes.
pub type Source<'a> = &'a (dyn Fn() -> Option<Interrupt> + Sync);

/// Work that runs in this thread now.
struct Frame<'a> {
    source: Option<Source<'a>>,
    /// The reading of [`heap::thread_bytes`] at which the work would hold nothing.
    zero_bytes: isize,
    bytes_max: u64,
    outer: *const Frame<'static>,
}

struct Thread {
    /// The tick at the last look, or `UNSEEN`.
    seen: Cell<u64>,
    /// The tick at which the sources were last asked.
    asked: Cell<u64>,
    innermost: Cell<*const Frame<'static>>,
    is_stoppable: Cell<bool>,
    /// What the work was told. Code may swallow an error, so each later test tells it again.
    delivered: Cell<Option<Interrupt>>,
}

/// No tick has this number.
const UNSEEN: u64 = u64::MAX;

thread_local! {
    /// Constant and without a destructor, because the allocator uses it.
    static THREAD: Thread = const {
        Thread {
            seen: Cell::new(0),
            asked: Cell::new(0),
            innermost: Cell::new(std::ptr::null()),
            is_stoppable: Cell::new(false),
            delivered: Cell::new(None),
        }
    };
}

/// Fails if the work of this thread has to stop.
#[inline]
pub fn check() -> Result<(), Interrupt> {
    if is_due() { look().map_or(Ok(()), |interrupt| Err(deliver(interrupt))) } else { Ok(()) }
}

/// The same for code that cannot fail. Outside of a [`stoppable`] region it goes on.
#[inline]
pub fn checkpoint() {
    if is_due() {
        stop_if_asked();
    }
}

#[cold]
fn stop_if_asked() {
    if let Some(interrupt) = look().filter(|_| can_unwind()) {
        stop(deliver(interrupt));
    }
}

/// Ends the outermost [`stoppable`] region. Returns if there is none.
pub fn stop(interrupt: Interrupt) {
    if can_unwind() {
        resume_unwind(Box::new(interrupt));
    }
}

/// Runs code that may end at any [`checkpoint`].
///
/// # Errors
/// If it has ended there. A region within another one never fails, so no code between them can swallow the error.
pub fn stoppable<T>(work: impl FnOnce() -> T) -> Result<T, Interrupt> {
    if THREAD.with(|thread| thread.is_stoppable.replace(true)) {
        return Ok(work());
    }
    let outcome = catch_unwind(AssertUnwindSafe(work));
    THREAD.with(|thread| thread.is_stoppable.set(false));
    outcome.map_err(|cause| *cause.downcast::<Interrupt>().unwrap_or_else(|panic| resume_unwind(panic)))
}

/// [`stoppable`] for code that may allocate at most `bytes_max`.
///
/// # Errors
/// As [`stoppable`].
pub fn limited<T>(bytes_max: u64, work: impl FnOnce() -> T) -> Result<T, Interrupt> {
    within_frame(None, heap::thread_bytes(), bytes_max, || stoppable(work))
}

/// Runs code that nothing stops, because others depend on its result.
pub fn shielded<T>(work: impl FnOnce() -> T) -> T {
    struct Restore(*const Frame<'static>, bool, Option<Interrupt>);
    impl Drop for Restore {
        fn drop(&mut self) {
            THREAD.with(|thread| {
                thread.innermost.set(self.0);
                thread.is_stoppable.set(self.1);
                thread.delivered.set(self.2);
                if self.2.is_some() {
                    thread.seen.set(UNSEEN);
                }
            });
        }
    }
    let _restore = THREAD.with(|thread| {
        let innermost = thread.innermost.replace(std::ptr::null());
        Restore(innermost, thread.is_stoppable.replace(false), thread.delivered.take())
    });
    work()
}

/// Runs `work`, whose tests ask `source`. Also returns what the work was told, even if it has swallowed the error.
pub fn watching<T>(source: Source<'_>, work: impl FnOnce() -> T) -> (T, Option<Interrupt>) {
    watching_from(source, heap::thread_bytes(), work)
}

fn watching_from<T>(
    source: Source<'_>,
    zero_bytes: isize,
    work: impl FnOnce() -> T,
) -> (T, Option<Interrupt>) {
    /// After a panic, the next task of this thread must not get the interrupt.
    struct Clear;
    impl Drop for Clear {
        fn drop(&mut self) {
            THREAD.with(|thread| thread.delivered.set(None));
        }
    }
    let _clear = Clear;
    let outcome = within_frame(Some(source), zero_bytes, u64::MAX, work);
    (outcome, THREAD.with(|thread| thread.delivered.get()))
}

/// A future's part of [`watching`]: it remembers the memory that earlier polls have allocated.
#[derive(Debug, Default)]
pub struct Watch {
    held_bytes: isize,
}

impl Watch {
    /// [`watching`] for one poll.
    pub fn poll<T>(
        &mut self,
        source: Source<'_>,
        poll: impl FnOnce() -> Poll<T>,
    ) -> (Poll<T>, Option<Interrupt>) {
        let zero_bytes = heap::thread_bytes().wrapping_sub(self.held_bytes);
        let outcome = long_polls::poll(|| watching_from(source, zero_bytes, poll));
        self.held_bytes = heap::thread_bytes().wrapping_sub(zero_bytes);
        outcome
    }
}

/// Runs a future whose tests ask `source`. It handles their errors by itself.
pub fn watch<'a, F: Future + ?Sized>(
    source: Source<'a>,
    mut work: Pin<&'a mut F>,
) -> impl Future<Output = F::Output> + 'a {
    let mut watch = Watch::default();
    poll_fn(move |cx| watch.poll(source, || work.as_mut().poll(cx)).0)
}

/// Makes the next test of this thread look at its work.
pub(crate) fn look_soon() {
    THREAD.with(|thread| thread.seen.set(UNSEEN));
}

#[inline]
fn is_due() -> bool {
    THREAD.with(|thread| thread.seen.get()) != long_polls::ticks()
}

fn can_unwind() -> bool {
    // A destructor that runs during an unwinding must not begin another one.
    THREAD.with(|thread| thread.is_stoppable.get()) && !std::thread::panicking()
}

fn within_frame<T>(
    source: Option<Source<'_>>,
    zero_bytes: isize,
    bytes_max: u64,
    work: impl FnOnce() -> T,
) -> T {
    struct Leave(*const Frame<'static>);
    impl Drop for Leave {
        fn drop(&mut self) {
            THREAD.with(|thread| thread.innermost.set(self.0));
        }
    }
    let outer = THREAD.with(|thread| thread.innermost.get());
    let frame = Frame { source, zero_bytes, bytes_max, outer };
    let _leave = Leave(outer);
    THREAD.with(|thread| thread.innermost.set((&raw const frame).cast()));
    work()
}

/// The first result of `test` for the frames of this thread, from the innermost on.
fn find_in_frames<T>(test: impl Fn(&Frame<'_>) -> Option<T>) -> Option<T> {
    let mut next = THREAD.with(|thread| thread.innermost.get());
    // SAFETY: a frame is in the list only while `within_frame` runs in this thread, and that keeps it and its source.
    while let Some(frame) = unsafe { next.as_ref() } {
        if let Some(found) = test(frame) {
            return Some(found);
        }
        next = frame.outer;
    }
    None
}

#[cold]
fn deliver(interrupt: Interrupt) -> Interrupt {
    // Only the end of `watching` clears it.
    if find_in_frames(|frame| frame.source.map(drop)).is_some() {
        THREAD.with(|thread| thread.delivered.set(Some(interrupt)));
    }
    interrupt
}

#[cold]
fn look() -> Option<Interrupt> {
    let tick = long_polls::ticks();
    let is_new_tick = THREAD.with(|thread| thread.asked.replace(tick)) != tick;
    let lacks_thread = !long_polls::take_turn(is_new_tick);
    let of_frame = |frame: &Frame<'_>| {
        let bytes = heap::growth_since(frame.zero_bytes);
        match frame.source.filter(|_| is_new_tick).and_then(|source| source()) {
            None if bytes > frame.bytes_max => Some(Interrupt::TooLarge(frame.bytes_max)),
            None if heap::is_too_much(bytes) => Some(Interrupt::OutOfMemory),
            None if lacks_thread => Some(Interrupt::NoThread),
            asked => asked,
        }
    };
    let found = THREAD.with(|thread| thread.delivered.get()).or_else(|| find_in_frames(of_frame));
    // A turn may have lasted for several ticks. They must not count as new ones.
    let tick = long_polls::ticks();
    THREAD.with(|thread| {
        // A checkpoint may be unable to stop. The next test then finds the same.
        thread.seen.set(if found.is_some() { UNSEEN } else { tick });
        thread.asked.set(if found.is_some() { UNSEEN } else { tick });
    });
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tick() {
        THREAD.with(|thread| thread.asked.set(UNSEEN));
        look_soon();
    }

    const CANCELED: Source<'static> = &|| Some(Interrupt::Canceled);

    #[test]
    fn a_swallowed_interrupt_is_told_again_and_ends_with_its_work() {
        let (told, delivered) = watching(CANCELED, || {
            tick();
            checkpoint();
            [check(), shielded(check), check()]
        });
        assert_eq!(told, [Err(Interrupt::Canceled), Ok(()), Err(Interrupt::Canceled)]);
        assert_eq!((delivered, check()), (Some(Interrupt::Canceled), Ok(())));
    }

    #[test]
    fn a_checkpoint_ends_the_outermost_region() {
        let inner = || {
            tick();
            checkpoint();
        };
        let (outcome, _) = watching(CANCELED, || stoppable(|| stoppable(inner).is_err()));
        assert_eq!(outcome, Err(Interrupt::Canceled));
        assert_eq!(stoppable(inner), Ok(()));
    }

    #[test]
    fn a_region_ends_when_it_has_allocated_more_than_its_limit() {
        let mut steps = 0;
        let outcome = limited(1 << 20, || {
            while steps < 100 {
                heap::count(100 << 10);
                checkpoint();
                steps += 1;
            }
        });
        assert_eq!((outcome, steps), (Err(Interrupt::TooLarge(1 << 20)), 10));
        assert_eq!(check(), Ok(()));
    }

    #[test]
    fn a_panic_passes_through_a_region() {
        assert!(catch_unwind(|| stoppable(|| resume_unwind(Box::new("a bug")))).is_err());
        assert!(!can_unwind());
    }
}
