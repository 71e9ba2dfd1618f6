//! [`Pace`]: gives the transactions of all terminals their times, for `run --rate`.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// What a stall has held up is made up for, but not more than the work of this time.
const BACKLOG_MAX: Duration = Duration::from_secs(60);

/// Evenly spaced turns. Any terminal takes the next one, so a terminal that hangs does not lower the rate.
pub struct Pace {
    gap: Duration,
    next: Mutex<Instant>,
}

impl Pace {
    /// `per_second` is at least 1.
    pub fn new(per_second: u32, first: Instant) -> Pace {
        Pace { gap: Duration::from_secs(1) / per_second, next: Mutex::new(first) }
    }

    /// When the caller may begin a transaction. After a stall that lies in the past.
    pub fn take_turn(&self, now: Instant) -> Instant {
        let mut next = self.next.lock();
        let dropped = now.saturating_duration_since(*next).saturating_sub(BACKLOG_MAX);
        let turn = *next + dropped;
        *next = turn + self.gap;
        turn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn turns_are_even_and_a_stall_is_made_up_for_within_a_bound() {
        let first = Instant::now();
        let pace = Pace::new(4, first);
        let turn_ms = |now_s: u64| (pace.take_turn(first + Duration::from_secs(now_s)) - first).as_millis();
        assert_eq!([0, 0, 10, 10, 100, 100].map(turn_ms), [0, 250, 500, 750, 40_000, 40_250]);
    }
}
