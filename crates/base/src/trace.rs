//! Records where the time of one statement goes, for the slow-statement log and for traces.
//!
//! A [`Recording`] is a tree of spans. Code adds to the recording of the future that is being polled, so no function
//! needs a parameter for it:
//!
//! ```text
//!   scope(context, future)     the future adds its spans below this one
//!   span(kind)                 a span from now until its guard is dropped
//!   within(kind, future)       both: a span that has those of the future as children
//!   inherit(future)            for a new task that works for the same statement
//! ```
//!
//! Without a recording, each of these reads one thread-local value. Recording only observes: it never waits, draws no
//! random numbers, and takes the time from tokio. Another node makes a recording of its own, and returns the spans with
//! its answer ([`Context::adopt`]).

mod breakdown;
mod kind;
mod parent;
mod recording;

use std::cell::RefCell;
use std::pin::Pin;
use std::task::Poll;

pub use breakdown::Breakdown;
pub use kind::{Kind, Part};
pub use parent::TraceParent;
pub use recording::{Context, Recorded, Recording, SpanGuard, SpanRecord};

crate::threshold! {
    /// How many of a million transactions without a traceparent are traced, on nodes that export traces.
    /// Replaces `--trace-sample-ratio`.
    pub SAMPLES_PER_MILLION: u64 = 10_000, Count "sql.trace.samples_per_million", settable 0..=1_000_000;
}

thread_local! {
    static CURRENT: RefCell<Option<Context>> = const { RefCell::new(None) };
}

/// The span that new spans are children of, if the current future is recorded.
#[inline]
pub fn current() -> Option<Context> {
    CURRENT.try_with(|current| current.borrow().clone()).ok().flatten()
}

/// Begins a span, if the current future is recorded. It ends when the guard is dropped.
#[inline]
pub fn span(kind: Kind) -> SpanGuard {
    current().map_or_else(SpanGuard::default, |parent| parent.child(kind))
}

/// Runs a future with this context. Without one, the future stays in the context of its caller.
pub fn scope<F: Future>(context: Option<Context>, future: F) -> Scoped<F> {
    Scoped { context, future, _span: SpanGuard::default() }
}

/// Runs a future in a new span.
pub fn within<F: Future>(kind: Kind, future: F) -> Scoped<F> {
    let span = span(kind);
    Scoped { context: span.context(), future, _span: span }
}

/// Keeps the current context for a future that another task polls.
pub fn inherit<F: Future>(future: F) -> Scoped<F> {
    scope(current(), future)
}

/// A future with a context. See [`scope`].
#[must_use = "a future does nothing unless it is polled"]
pub struct Scoped<F> {
    context: Option<Context>,
    future: F,
    /// After the future, so that it ends after the spans in it.
    _span: SpanGuard,
}

impl<F: Future> Future for Scoped<F> {
    type Output = F::Output;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> Poll<F::Output> {
        // SAFETY: `future` is never moved out of a `Scoped`, which has no `Drop` and is `Unpin` only if `F` is.
        let (context, future) = unsafe {
            let this = self.get_unchecked_mut();
            (&mut this.context, Pin::new_unchecked(&mut this.future))
        };
        let _entered = context.is_some().then(|| ContextGuard::new(context));
        future.poll(cx)
    }
}

/// Exchanges a context with the current one until it is dropped.
struct ContextGuard<'a>(&'a mut Option<Context>);

impl ContextGuard<'_> {
    fn new(context: &mut Option<Context>) -> ContextGuard<'_> {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, context));
        ContextGuard(context)
    }
}

impl Drop for ContextGuard<'_> {
    fn drop(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, self.0));
    }
}

#[cfg(test)]
mod tests;
