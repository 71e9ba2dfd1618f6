//! Simulated time. It is global, because the program simulates one cluster, and advances in steps of a millisecond.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The length of one step.
pub const TICK: Duration = Duration::from_millis(1);

static NOW: AtomicU64 = AtomicU64::new(0);
static END: OnceLock<Duration> = OnceLock::new();

/// The time since the start of the run.
pub fn now() -> Duration {
    Duration::from_nanos(NOW.load(Ordering::Relaxed))
}

/// Cuts the run short after this time.
pub fn end_at(end: Duration) {
    END.get_or_init(|| end);
}

/// Whether the time of [`end_at`] has passed.
pub fn is_up() -> bool {
    END.get().is_some_and(|end| now() > *end)
}

/// Advances time by one tick.
pub fn advance() {
    NOW.fetch_add(TICK.as_nanos() as u64, Ordering::Relaxed);
}
