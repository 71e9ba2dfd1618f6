//! Recursion over trees: the stack that it needs, and the limit on nesting that keeps it finite.

use datum::Error;
use datum::error::sqlstate;
use datum::stack::{SCALE, with_room};

/// Most levels of nested constructs. More give 54001.
pub const DEPTH_MAX: u32 = 2500;

/// Calls `f` with enough stack for one more level of a recursive walk.
pub fn with_stack<T>(f: impl FnOnce() -> T) -> T {
    with_room(SCALE * (128 << 10), SCALE * (2 << 20), f)
}

/// The error for nesting that is too deep.
pub fn too_deep() -> Error {
    Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
        .hint("Nest the statement less deeply: the limit is a fixed number of levels.")
}
