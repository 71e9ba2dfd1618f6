//! The checks in the background: each range and each table once in an interval.
//!
//! Each one has a fixed time within the interval, which follows from its id and the wall clock. So the work is spread
//! evenly, nothing is stored, and neither a restart nor a move of a lease delays a check. The leaseholder of a range
//! checks it. The leaseholder of the first range checks the tables.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::{Pace, Repair};
use crate::ranges::FIRST_RANGE;
use crate::settings::CHECK_INTERVAL;

/// The pause between two looks for what is due: a tenth of the interval, within these limits.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// A pause is divided into steps of this length, after each of which a new interval takes effect.
const PAUSE_STEP: Duration = Duration::from_secs(5);

/// The time between two looks, in nanoseconds of the wall clock.
struct Window {
    interval: u64,
    from: u64,
    to: u64,
}

impl Window {
    /// Whether the time of the range or table with this id lies in the window.
    fn is_due(&self, id: u64) -> bool {
        // Fibonacci hashing spreads consecutive ids evenly.
        let interval = u128::from(self.interval);
        let offset = (u128::from(id.wrapping_mul(0x9e37_79b9_7f4a_7c15)) * interval) >> 64;
        let round = |at: u64| (u128::from(at) + offset) / interval;
        round(self.from) < round(self.to)
    }
}

impl Repair {
    /// Runs until `stop`. The cluster setting replaces `interval`. An interval of zero turns the checks off.
    pub(crate) async fn run(self, interval: Duration, stop: CancellationToken) {
        let is_on = || !CHECK_INTERVAL.setting_or(interval).is_zero();
        let store = &self.ranges.store;
        let ranges = async {
            let mut window = self.first_window(interval);
            loop {
                self.advance(&mut window, interval).await;
                for range in store.led_ids().into_iter().filter(|range| window.is_due(range.0)) {
                    if is_on()
                        && let Err(error) = self.check_range(range, Pace::Background).await
                    {
                        tracing::debug!(%range, %error, "cannot check the replicas of a range now");
                    }
                }
            }
        };
        let tables = async {
            let mut window = self.first_window(interval);
            loop {
                self.advance(&mut window, interval).await;
                if !store.is_leading(FIRST_RANGE) {
                    continue;
                }
                let tables = self
                    .tables()
                    .await
                    .inspect_err(|error| tracing::debug!(%error, "cannot check indexes now"));
                for (id, name) in tables.unwrap_or_default() {
                    if is_on() && window.is_due(id.into()) && store.is_leading(FIRST_RANGE) {
                        self.check_table(id, &name, Pace::Background).await;
                    }
                }
            }
        };
        stop.run_until_cancelled(futures::future::join(ranges, tables)).await;
    }

    fn first_window(&self, interval: Duration) -> Window {
        let now = self.ranges.store.wall_time();
        Window { interval: u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX), from: now, to: now }
    }

    /// Waits for the next look, and for as long as the checks are off.
    async fn advance(&self, window: &mut Window, flag: Duration) {
        let mut waited = Duration::ZERO;
        loop {
            let interval = CHECK_INTERVAL.setting_or(flag);
            if interval.is_zero() {
                tokio::time::sleep(PAUSE_STEP).await;
                // The checks that were left out are not made up for all at once.
                window.to = self.ranges.store.wall_time();
                continue;
            }
            let step = (interval / 10).clamp(PAUSE_MIN, PAUSE_MAX).saturating_sub(waited).min(PAUSE_STEP);
            if step.is_zero() {
                window.interval = u64::try_from(interval.as_nanos()).unwrap_or(u64::MAX);
                break;
            }
            tokio::time::sleep(step).await;
            waited += step;
        }
        (window.from, window.to) = (window.to, self.ranges.store.wall_time());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_id_is_due_once_in_an_interval_and_the_work_is_even() {
        let (interval, begin) = (86_400_000_000_000, 1_700_000_000_000_000_000);
        let step = interval / 100;
        let mut all = Vec::new();
        for from in (0..100).map(|n| begin + n * step) {
            let window = Window { interval, from, to: from + step };
            let due: Vec<u64> = (1..=10_000).filter(|id| window.is_due(*id)).collect();
            assert!((90..=110).contains(&due.len()), "{}", due.len());
            all.extend(due);
        }
        all.sort_unstable();
        assert!(all.into_iter().eq(1..=10_000));
        assert!(!Window { interval, from: begin, to: begin - interval }.is_due(1), "the clock was set back");
    }
}
