//! [`Reads`]: tells a disk that cannot be read any more from one that has failed a read.

use std::time::Duration;

/// The errors of an engine are compared this often …
const COMPARE_EVERY: Duration = Duration::from_secs(1);
/// … and the disk is unreadable if so many comparisons in a row find new ones.
const FAILING_COMPARISONS: u32 = 3;

/// What the watchdog remembers of an engine's count of input/output errors.
pub struct Reads {
    errors: u64,
    since_comparison: Duration,
    failing: u32,
}

impl Reads {
    pub fn new(errors: u64) -> Reads {
        Reads { errors, since_comparison: Duration::ZERO, failing: 0 }
    }

    /// Call this with the time since the last call, and the present count.
    pub fn keep_failing(&mut self, elapsed: Duration, errors: u64) -> bool {
        self.since_comparison += elapsed;
        if self.since_comparison >= COMPARE_EVERY {
            let failing = if errors > self.errors { self.failing + 1 } else { 0 };
            *self = Reads { failing, ..Reads::new(errors) };
        }
        self.failing >= FAILING_COMPARISONS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_in_three_seconds_in_a_row_count() {
        let mut reads = Reads::new(7);
        let verdicts =
            [7, 900, 901, 901, 902, 903, 904, 904].map(|errors| reads.keep_failing(COMPARE_EVERY, errors));
        assert_eq!(verdicts, [false, false, false, false, false, false, true, false]);
    }

    #[test]
    fn a_burst_within_one_second_counts_once() {
        let mut reads = Reads::new(0);
        assert!((1..=8).all(|errors| !reads.keep_failing(COMPARE_EVERY / 4, errors)));
    }
}
