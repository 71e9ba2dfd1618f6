//! [`Backoff`]: the growing pauses between attempts.
//!
//! It only computes lengths. The caller sleeps, and supplies the random numbers from its `Env`, so a seed of the
//! simulator determines every pause.

use std::time::Duration;

use crate::env::Rng;

/// Pauses that double from `first` until they reach `max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The first pause.
    pub first: Duration,
    /// No pause is longer.
    pub max: Duration,
}

impl Backoff {
    /// The pause that follows `earlier_pauses` others.
    pub fn pause(self, earlier_pauses: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(earlier_pauses)).min(self.max)
    }

    /// A random length between half of [`Backoff::pause`] and all of it, so that rivals do not retry in step.
    pub fn jittered(self, earlier_pauses: u32, rng: &Rng) -> Duration {
        let full = self.pause(earlier_pauses);
        full / 2 + full.mul_f64(rng.next_f64() / 2.0)
    }

    /// The pause that follows one of length `last`, for callers that keep no count. After zero comes the first pause.
    pub fn after(self, last: Duration) -> Duration {
        last.saturating_mul(2).max(self.first).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff { first: Duration::from_millis(10), max: Duration::from_millis(50) };

    #[test]
    fn pauses_double_up_to_the_limit() {
        let mut last = Duration::ZERO;
        for (earlier_pauses, millis) in [(0, 10), (1, 20), (2, 40), (3, 50), (32, 50), (u32::MAX, 50)] {
            last = BACKOFF.after(last);
            assert_eq!(last, Duration::from_millis(millis));
            assert_eq!(BACKOFF.pause(earlier_pauses), last);
        }
    }

    #[test]
    fn the_seed_determines_the_jitter() {
        let pause = |seed| BACKOFF.jittered(2, &Rng::new(seed));
        assert_eq!(pause(1), pause(1));
        assert_ne!(pause(1), pause(2));
        assert!((0..100).all(|seed| (20..=40).contains(&pause(seed).as_millis())));
    }
}
