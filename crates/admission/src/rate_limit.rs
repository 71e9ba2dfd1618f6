//! [`RateLimit`]: a limit of bytes per second that an operator chooses, and can change at any time.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

/// A waiting task reads the rate again after this time, so that a higher rate ends a long wait.
const RECHECK_AFTER: Duration = Duration::from_secs(1);

/// Lets several tasks share one rate, in the order of their arrival.
#[derive(Default)]
pub struct RateLimit {
    /// When the last caller was let through, and its bytes. The next one waits until these have used up their time.
    last: Mutex<Option<(Instant, u64)>>,
}

impl RateLimit {
    /// Waits until this many more bytes may pass. A rate of 0 means no limit.
    pub async fn pay(&self, bytes: u64, bytes_per_second: impl Fn() -> u64) {
        if bytes_per_second() == 0 {
            return;
        }
        let arrived = Instant::now();
        let mut last = self.last.lock().await;
        let due = loop {
            let (Some((since, owed)), rate @ 1..) = (*last, bytes_per_second()) else { break arrived };
            let due = since + Duration::from_secs_f64(owed as f64 / rate as f64);
            let now = Instant::now();
            if due <= now {
                break due;
            }
            tokio::time::sleep_until(due.min(now + RECHECK_AFTER)).await;
        };
        // The present time would lower the rate whenever a timer fires late.
        *last = Some((due.max(arrived), bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_higher_rate_ends_a_long_wait() {
        let limit = RateLimit::default();
        let begun = Instant::now();
        let rate = || if begun.elapsed() < Duration::from_millis(2_500) { 1 } else { 1_000 };
        limit.pay(1_000, rate).await;
        limit.pay(1_000, rate).await;
        assert_eq!(begun.elapsed().as_secs(), 3);
    }
}
