//! Assertions that release builds check too. They are for conditions that only a bug can break, never for anything
//! that a client, a disk or the network can break.
//!
//! [`check_invariant!`](crate::check_invariant) returns an error, so that the caller can refuse one command or
//! quarantine one replica. [`invariant!`](crate::invariant!) panics, which ends the task. Both count the violation.
//! Their messages reach logs and clients, so they name ids and timestamps, and never keys or values.
//!
//! In a build with debug assertions, a failed `check_invariant!` depends on the test:
//!
//! | test | result |
//! |---|---|
//! | an ordinary test, or the simulator | a panic, so that no retry can hide the violation |
//! | it has planted a bug in its thread | the check passes, because the test must see the harm that the bug does |
//! | it has called [`enforce`], or planted a bug in a whole process | an error, as in a release |

use std::cell::Cell;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::planted;

static VIOLATIONS: AtomicU64 = AtomicU64::new(0);

std::thread_local! {
    static IS_ENFORCED: Cell<bool> = const { Cell::new(false) };
}

/// Panics with this text if the condition is false, in release builds too.
#[macro_export]
macro_rules! invariant {
    ($cond:expr, $($what:tt)+) => {
        if !$cond {
            panic!("{}", $crate::invariant::Violation::report(format_args!($($what)+)));
        }
    };
}

/// Evaluates to `Err(Violation)` with this text if the condition is false, and otherwise to `Ok(())`.
#[macro_export]
macro_rules! check_invariant {
    ($cond:expr, $($what:tt)+) => {
        if $cond { Ok(()) } else { $crate::invariant::check_failed(format!($($what)+)) }
    };
}

/// A violated invariant. It has been logged and counted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invariant violated: {0}")]
pub struct Violation(String);

impl Violation {
    /// Logs and counts a violation.
    #[cold]
    pub fn report(what: fmt::Arguments<'_>) -> Violation {
        let violation = Violation(what.to_string());
        VIOLATIONS.fetch_add(1, Ordering::Relaxed);
        tracing::error!("{violation}");
        violation
    }
}

/// The number of violations since this process started.
pub fn violations() -> u64 {
    VIOLATIONS.load(Ordering::Relaxed)
}

/// Makes failed checks in this thread return errors from now on, as in a release. For tests of the checks.
pub fn enforce() {
    IS_ENFORCED.set(true);
}

#[doc(hidden)]
#[cold]
#[track_caller]
pub fn check_failed(what: String) -> Result<(), Violation> {
    let is_test = cfg!(debug_assertions) && !IS_ENFORCED.get() && planted::from_environment().is_empty();
    if is_test && planted::is_any_in_thread() {
        return Ok(());
    }
    let violation = Violation::report(format_args!("{what}"));
    assert!(!is_test, "{violation}");
    Err(violation)
}

#[cfg(test)]
mod tests {
    use super::{Violation, enforce, violations};

    fn check(number: u32) -> Result<(), Violation> {
        check_invariant!(number < 10, "{number} is too large")
    }

    #[test]
    fn an_enforced_check_returns_an_error_and_counts_it() {
        enforce();
        let before = violations();
        assert_eq!(check(9), Ok(()));
        assert_eq!(check(10).unwrap_err().to_string(), "invariant violated: 10 is too large");
        assert!(violations() > before);
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "invariant violated: 10 is too large")]
    fn a_violation_fails_a_test_that_ignores_the_error() {
        drop(check(10));
    }
}
