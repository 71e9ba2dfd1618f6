//! Grows the stack, so that deeply nested values and expressions cannot overflow it.
//!
//! Each level of a recursion is also a [checkpoint](base::interrupt::checkpoint). Within a stoppable region, a recursion
//! without an end fails with 54001.

use std::cell::Cell;

use base::interrupt::{self, Interrupt};

/// Frames of code that is not optimised are several times as large.
pub const SCALE: usize = if cfg!(debug_assertions) { 4 } else { 1 };
/// The most stack that recursions add to that of their thread. The limits on nesting need less.
const GROWN_BYTES_MAX: usize = SCALE * (64 << 20);
/// A recursion that grows the stack never comes so near to its end. So a caller that does not is about to overflow it.
const LEFT_BYTES_MIN: usize = 48 << 10;

thread_local! {
    static GROWN_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// Runs `f` with enough stack for one more level of recursion. All recursive code over expressions uses it.
#[inline]
pub fn with_stack<T>(f: impl FnOnce() -> T) -> T {
    with_room(128 << 10, 4 << 20, f)
}

/// Runs `f` with at least `needed_bytes` of stack. If there are fewer, it gets a new stack of `growth_bytes`.
#[inline]
pub fn with_room<T>(needed_bytes: usize, growth_bytes: usize, f: impl FnOnce() -> T) -> T {
    let left = stacker::remaining_stack();
    if left.is_some_and(|left| left >= needed_bytes) {
        interrupt::checkpoint();
        return f();
    }
    stacker::grow(growth_bytes, || {
        let _segment = Segment::enter(growth_bytes, left);
        f()
    })
}

/// An added stack, with its size.
struct Segment(usize);

impl Segment {
    #[cold]
    fn enter(bytes: usize, left_before: Option<usize>) -> Segment {
        let segment = Segment(bytes);
        GROWN_BYTES.set(GROWN_BYTES.get() + bytes);
        if GROWN_BYTES.get() > GROWN_BYTES_MAX || left_before.is_some_and(|left| left < LEFT_BYTES_MIN) {
            interrupt::stop(Interrupt::TooDeep);
        }
        interrupt::checkpoint();
        segment
    }
}

impl Drop for Segment {
    fn drop(&mut self) {
        GROWN_BYTES.set(GROWN_BYTES.get() - self.0);
    }
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    fn growing(depth: u64) -> u64 {
        let frame = black_box([0_u8; 16 << 10]);
        if depth == u64::MAX {
            0
        } else {
            with_stack(|| growing(depth + 1)) + u64::from(black_box(&frame)[0])
        }
    }

    /// Only what it calls grows the stack, as when a binder parses the text of a view at each level.
    fn careless(depth: u64) -> u64 {
        let frame = with_stack(|| black_box([0_u8; 1 << 10]));
        if depth == u64::MAX { 0 } else { careless(depth + 1) + u64::from(black_box(&frame)[0]) }
    }

    #[test]
    fn a_recursion_without_an_end_is_stopped() {
        assert_eq!(interrupt::stoppable(|| growing(0)), Err(Interrupt::TooDeep));
        assert_eq!(interrupt::stoppable(|| careless(0)), Err(Interrupt::TooDeep));
        assert_eq!(GROWN_BYTES.get(), 0);
    }
}
