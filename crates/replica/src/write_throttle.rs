//! [`WriteThrottle`]: delays each new write a little while compactions fall behind.
//!
//! A stalled engine stops all writes for seconds, also those that finish a transaction. So writers are slowed before
//! that. The first half of the [backlog](storage::Engine::backlog_percent) slows only bulk work (A5). In the second half
//! the delay grows with its square, until the writes are as slow as the compactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use base::env::PhysicalClock;
use storage::Engines;

base::threshold! {
    /// The delay of each write when the storage engine of its leaseholder is about to stall; 0 means none.
    DELAY_MAX: Duration = Duration::from_millis(100), Time "storage.max_write_delay",
        settable Duration::ZERO..=Duration::from_millis(500);
}

/// Above this backlog, in percent, all writes are delayed.
pub const HIGH_BACKLOG: u8 = 50;
/// The engines take a lock to answer, which is too much for each write.
const ASK_EVERY_MS: u64 = 100;

/// The delay of the writes of a store.
pub(crate) struct WriteThrottle {
    clock: Arc<dyn PhysicalClock>,
    engines: Engines,
    backlog: AtomicU8,
    /// When the engines are asked again, on the monotonic clock.
    due_ms: AtomicU64,
}

impl WriteThrottle {
    pub(crate) fn new(clock: Arc<dyn PhysicalClock>, engines: Engines) -> WriteThrottle {
        WriteThrottle { clock, engines, backlog: AtomicU8::new(0), due_ms: AtomicU64::new(0) }
    }

    /// How long a write that arrives now has to wait.
    pub(crate) fn delay(&self) -> Duration {
        let now_ms = self.clock.monotonic().as_millis() as u64;
        if now_ms >= self.due_ms.load(Relaxed) {
            self.due_ms.store(now_ms + ASK_EVERY_MS, Relaxed);
            self.backlog
                .store(self.engines.data.backlog_percent().max(self.engines.log.backlog_percent()), Relaxed);
        }
        delay_at(self.backlog.load(Relaxed))
    }
}

fn delay_at(backlog: u8) -> Duration {
    DELAY_MAX.get() * u32::from(backlog.saturating_sub(HIGH_BACKLOG)).pow(2)
        / u32::from(100 - HIGH_BACKLOG).pow(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_grows_without_a_jump() {
        assert_eq!([0, 50, 55, 75, 100].map(|backlog| delay_at(backlog).as_millis()), [0, 0, 1, 25, 100]);
    }
}
