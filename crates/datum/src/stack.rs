//! Grows the stack, so that deeply nested values and expressions cannot overflow it.

/// Runs `f` with enough stack for one more level of recursion. All recursive code over expressions uses it.
#[inline]
pub fn with_stack<T>(f: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(128 * 1024, 4 * 1024 * 1024, f)
}
