//! Checks A1 and A3 for all nodes of this thread. For the simulator, whose time passes only while tasks wait.
//!
//! Without debug assertions, which no release has, it does nothing.

use std::cell::{Cell, RefCell};
use std::time::Duration;

thread_local! {
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
    static WRONG: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Begins to check this thread. Its clock must be paused.
pub fn watch() {
    IS_WATCHED.set(true);
}

/// The first violation since the last call.
pub fn wrong() -> Option<String> {
    WRONG.take()
}

/// A step with this many keys is about to run.
#[inline]
pub(crate) fn step(keys: usize, keys_max: usize) {
    check(keys <= keys_max, || format!("a step has {keys} keys, and the limit is {keys_max} (A1)"));
}

/// A permit was held for this long.
#[inline]
pub(crate) fn held(took: Duration) {
    check(took.is_zero(), || format!("a permit was held during a wait of {took:?} (A3)"));
}

#[inline]
fn check(holds: bool, what: impl FnOnce() -> String) {
    if cfg!(debug_assertions) && !holds && IS_WATCHED.get() {
        WRONG.with_borrow_mut(|wrong| {
            wrong.get_or_insert_with(what);
        });
    }
}
