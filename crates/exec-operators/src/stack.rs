//! [`Deep`]: a future that can be nested in itself without overflowing the stack.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

/// The stack that the statements of one routine may need before they call the next one.
const NEEDED_BYTES: usize = if cfg!(debug_assertions) { 1536 << 10 } else { 512 << 10 };
const GROWTH_BYTES: usize = 8 << 20;

/// Polls and drops a future with enough stack.
pub struct Deep<'a, T>(Option<Pin<Box<dyn Future<Output = T> + Send + 'a>>>);

impl<'a, T> Deep<'a, T> {
    pub fn new(future: impl Future<Output = T> + Send + 'a) -> Deep<'a, T> {
        Deep(Some(Box::pin(future)))
    }
}

impl<T> Future for Deep<'_, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let Some(future) = &mut self.0 else { return Poll::Pending };
        stacker::maybe_grow(NEEDED_BYTES, GROWTH_BYTES, || future.as_mut().poll(context))
    }
}

impl<T> Drop for Deep<'_, T> {
    fn drop(&mut self) {
        let future = self.0.take();
        stacker::maybe_grow(NEEDED_BYTES, GROWTH_BYTES, || drop(future));
    }
}
