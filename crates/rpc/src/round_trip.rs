//! [`RoundTrips`]: how far away another node is.

use std::collections::VecDeque;
use std::time::Duration;

/// How many pings count: those of five seconds.
const SAMPLES: usize = 25;

/// The round trips of the last pings on a connection.
#[derive(Default)]
pub(crate) struct RoundTrips(VecDeque<Duration>);

impl RoundTrips {
    /// A ping was answered after this time.
    pub fn record(&mut self, round_trip: Duration) {
        if self.0.len() == SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(round_trip);
    }

    /// The shortest one, so that a busy node does not seem distant. Zero before the first answer.
    pub fn shortest(&self) -> Duration {
        self.0.iter().min().copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_delay_counts() {
        let mut round_trips = RoundTrips::default();
        round_trips.record(Duration::from_millis(1));
        for _ in 0..SAMPLES {
            assert_eq!(round_trips.shortest(), Duration::from_millis(1));
            round_trips.record(Duration::from_millis(60));
        }
        assert_eq!(round_trips.shortest(), Duration::from_millis(60));
    }
}
