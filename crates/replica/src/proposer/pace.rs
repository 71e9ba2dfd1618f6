//! [`Pace`]: more entries in flight while the quorum of a range is distant.
//!
//! With a few entries in flight, a command would wait up to a round trip for one of them to end. A greater limit alone
//! does not help: a burst of commands uses it up, and the next command waits as long. So the further entries are spread
//! evenly over the round trip.

use std::time::Duration;

use tokio::time::Instant;

use crate::config::DISTANT_ROUND_TRIP;

/// A command waits for its entry at most this part of a round trip.
const ENTRIES_PER_ROUND_TRIP: u32 = 16;
/// The resolution of timers.
const INTERVAL_MIN: Duration = Duration::from_millis(1);
/// The round trip is looked up again after this time.
const FRESH_FOR: Duration = Duration::from_millis(200);

/// When a proposer may exceed its usual number of entries in flight.
#[derive(Default)]
pub(super) struct Pace {
    /// The round trip to a quorum, if that is distant.
    round_trip: Option<Duration>,
    updated: Option<Instant>,
    last_entry: Option<Instant>,
}

impl Pace {
    /// When the next entry may be proposed, if `extra` entries above the usual number are in flight. `None`: not before
    /// one has ended.
    pub(super) fn next_entry(&self, extra: usize) -> Option<Instant> {
        let round_trip = self.round_trip?;
        let interval = (round_trip / ENTRIES_PER_ROUND_TRIP).max(INTERVAL_MIN);
        // Entries that take more than two round trips wait for a disk or a CPU, and more of them would not help.
        (interval * (extra as u32) < round_trip * 2).then_some(self.last_entry? + interval)
    }

    /// An entry is proposed now.
    pub(super) fn proposed(&mut self) {
        self.last_entry = Some(Instant::now());
    }

    /// Whether [`Pace::update`] is due.
    pub(super) fn is_stale(&self) -> bool {
        self.updated.is_none_or(|updated| updated.elapsed() > FRESH_FOR)
    }

    /// Sets the round trip to the nearest quorum that takes pipelined appends.
    pub(super) fn update(&mut self, round_trip: Option<Duration>) {
        self.round_trip = round_trip.filter(|round_trip| *round_trip >= DISTANT_ROUND_TRIP.get());
        self.updated = Some(Instant::now());
    }
}
