//! [`Deep`]: a future that can be nested in itself without overflowing the stack.
//!
//! After a yield, the next poll passes through all nested futures again. At a depth of hundreds that takes longer than a
//! time slice, so each poll would make one step and yield again. [`yield_point`] therefore gives deep calls more time.

use std::cell::Cell;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;

/// The stack that the statements of one routine may need before they call the next one.
const NEEDED_BYTES: usize = if cfg!(debug_assertions) { 1536 << 10 } else { 512 << 10 };
const GROWTH_BYTES: usize = 8 << 20;
/// A poll may last this many times as long as it took to reach its innermost future.
const DESCENT_FACTOR: u32 = 4;
/// The limit of that time for each level, so that shallow calls keep the usual slice.
const TIME_PER_LEVEL_MAX: Duration = Duration::from_millis(1);

thread_local! {
    static DESCENT: Cell<Option<Descent>> = const { Cell::new(None) };
}

/// Polls and drops a future with enough stack.
pub struct Deep<'a, T> {
    future: Option<Pin<Box<dyn Future<Output = T> + Send + 'a>>>,
    was_polled: bool,
}

impl<'a, T> Deep<'a, T> {
    pub fn new(future: impl Future<Output = T> + Send + 'a) -> Deep<'a, T> {
        Deep { future: Some(Box::pin(future)), was_polled: false }
    }
}

impl<T> Future for Deep<'_, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let _level = std::mem::replace(&mut self.was_polled, true).then(ResumedLevel::enter);
        let Some(future) = &mut self.future else { return Poll::Pending };
        stacker::maybe_grow(NEEDED_BYTES, GROWTH_BYTES, || future.as_mut().poll(context))
    }
}

impl<T> Drop for Deep<'_, T> {
    fn drop(&mut self) {
        let future = self.future.take();
        stacker::maybe_grow(NEEDED_BYTES, GROWTH_BYTES, || drop(future));
    }
}

/// The same future, as a [`Deep`] if the stack is nearly full. A plan can have thousands of levels.
#[inline]
pub(crate) fn with_room<'a, T: 'a>(next: proto::BoxFuture<'a, T>) -> proto::BoxFuture<'a, T> {
    if stacker::remaining_stack().is_some_and(|left| left < NEEDED_BYTES / 2) {
        Box::pin(Deep::new(next))
    } else {
        next
    }
}

/// [`admission::yield_point`] for code that may run inside of a [`Deep`]. A limited role waits here for its share (RL4).
pub async fn yield_point() {
    if let Some(turn) = admission::due_turn() {
        turn.await;
    }
    if DESCENT.get().is_none_or(|descent| Instant::now() >= descent.yields_from) {
        admission::yield_point().await;
    }
}

/// The way of the current poll through futures that had yielded before.
#[derive(Clone, Copy)]
struct Descent {
    began: Instant,
    levels: u32,
    yields_from: Instant,
}

/// One level of the [`Descent`]. Dropping it returns to the level above, also after a panic.
struct ResumedLevel {
    above: Option<Descent>,
}

impl ResumedLevel {
    fn enter() -> ResumedLevel {
        let above = DESCENT.get();
        let now = Instant::now();
        let began = above.map_or(now, |above| above.began);
        let levels = above.map_or(1, |above| above.levels + 1);
        let allowed = ((now - began) * DESCENT_FACTOR).min(TIME_PER_LEVEL_MAX * levels);
        DESCENT.set(Some(Descent { began, levels, yields_from: began + allowed }));
        ResumedLevel { above }
    }
}

impl Drop for ResumedLevel {
    fn drop(&mut self) {
        DESCENT.set(self.above);
    }
}
