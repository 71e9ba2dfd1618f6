//! [`SimClock`]: the clock of a node. It may differ from the other clocks, jump, and run too fast or too slowly.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use base::Uptime;
use base::env::PhysicalClock;

use crate::time;

/// The start of simulated time, in nanoseconds since the Unix epoch.
const EPOCH: u64 = 1_750_000_000_000_000_000;

/// Shows simulated time, with errors.
#[derive(Default)]
pub struct SimClock {
    /// The offset of the wall clock from true time, in nanoseconds.
    ahead: AtomicI64,
    /// For how many nanoseconds the machine has been suspended. The monotonic clock does not count them.
    suspended: AtomicU64,
    /// By how many millionths the monotonic clock is too fast.
    fast: AtomicI64,
    /// The number of boots, and the time of the last one in nanoseconds.
    boots: AtomicU64,
    boot_at: AtomicU64,
}

impl SimClock {
    /// The offset from true time, in nanoseconds.
    pub fn ahead(&self) -> i64 {
        self.ahead.load(Ordering::Relaxed)
    }

    /// Sets the offset from true time, in nanoseconds.
    pub fn set_ahead(&self, ahead: i64) {
        self.ahead.store(ahead, Ordering::Relaxed);
    }

    /// Makes the monotonic clock too fast by this many millionths, since the start of the run.
    pub fn set_fast(&self, millionths: i64) {
        self.fast.store(millionths, Ordering::Relaxed);
    }

    /// Notes that the machine has rebooted.
    pub fn reboot(&self) {
        self.boots.fetch_add(1, Ordering::Relaxed);
        self.boot_at.store(time::now().as_nanos() as u64, Ordering::Relaxed);
    }

    /// Notes that the uptime has not counted this time.
    pub fn lose_uptime(&self, by: Duration) {
        self.boot_at.fetch_add(by.as_nanos() as u64, Ordering::Relaxed);
    }

    /// Notes that the machine was suspended for this time.
    pub fn suspend(&self, by: Duration) {
        self.suspended.fetch_add(by.as_nanos() as u64, Ordering::Relaxed);
    }
}

impl SimClock {
    /// A duration as this clock measures it.
    fn measured(&self, went: Duration) -> Duration {
        let millionths = 1_000_000 + self.fast.load(Ordering::Relaxed);
        Duration::from_nanos((went.as_nanos() as u64 / 1_000) * millionths.unsigned_abs() / 1_000)
    }
}

impl PhysicalClock for SimClock {
    fn wall(&self) -> u64 {
        (EPOCH + time::now().as_nanos() as u64).saturating_add_signed(self.ahead.load(Ordering::Relaxed))
    }

    fn monotonic(&self) -> Duration {
        self.measured(
            time::now().saturating_sub(Duration::from_nanos(self.suspended.load(Ordering::Relaxed))),
        )
    }

    fn uptime(&self) -> Option<Uptime> {
        let boot = self.boots.load(Ordering::Relaxed).into();
        let since = Duration::from_nanos(self.boot_at.load(Ordering::Relaxed));
        Some(Uptime { boot, elapsed: self.measured(time::now().saturating_sub(since)) })
    }
}
