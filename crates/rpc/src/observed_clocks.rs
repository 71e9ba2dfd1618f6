//! [`ObservedClocks`]: readings of another node's clock, each with a time on this node's clock that is earlier.
//!
//! ```text
//!   this node:   ── t ── call ──╮                 ╭── answer ──►
//!   that node:                  ╰── reading u ────╯                 u was read after this node's clock showed t
//! ```
//! Every packet carries its sender's clock, so the ordinary calls and answers of two nodes are enough.

use std::collections::VecDeque;

use hybrid_clock::Timestamp;

/// The number of readings kept. When it is reached, every second reading of the older half is dropped.
const KNOWN_MAX: usize = 4096;

/// Readings of another node's clock, each with an earlier time of this node's clock. Both clocks increase from each
/// reading to the next.
#[derive(Default)]
pub(crate) struct ObservedClocks(VecDeque<Reading>);

/// The other node's clock showed `there` after the clock of this node had shown `here`.
struct Reading {
    here: Timestamp,
    there: Timestamp,
}

impl ObservedClocks {
    /// Records an answer. `here` is the greatest time that the clock of this node had shown before the call was sent;
    /// `there` is the clock in the packet with the answer. Call this in the order of the packets.
    pub fn learn(&mut self, here: Timestamp, there: Timestamp) {
        if self.0.back().is_some_and(|last| here <= last.here) {
            // The last reading has a later `here` and an earlier `there`, so this one adds nothing.
            return;
        }
        if self.0.len() == KNOWN_MAX {
            let mut index = 0;
            self.0.retain(|_| {
                index += 1;
                index > KNOWN_MAX / 2 || index % 2 == 0
            });
        }
        self.0.push_back(Reading { here, there });
    }

    /// The smallest known reading of the other clock that was taken after the clock of this node had shown `here`.
    pub fn since(&self, here: Timestamp) -> Option<Timestamp> {
        let first = self.0.partition_point(|reading| reading.here < here);
        self.0.get(first).map(|reading| reading.there)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(wall: u64) -> Timestamp {
        Timestamp::new(wall, 0)
    }

    #[test]
    fn the_first_answer_to_a_later_call_counts() {
        let mut observed_clocks = ObservedClocks::default();
        assert_eq!(observed_clocks.since(at(0)), None);
        observed_clocks.learn(at(10), at(1010));
        observed_clocks.learn(at(20), at(1020));
        // This call was sent before the one at 20 and answered after it.
        observed_clocks.learn(at(15), at(1030));
        observed_clocks.learn(at(30), at(1040));
        assert_eq!(observed_clocks.since(at(10)), Some(at(1010)));
        assert_eq!(
            observed_clocks.since(at(11)),
            Some(at(1020)),
            "the call at 10 may have been answered before 11"
        );
        assert_eq!(observed_clocks.since(at(21)), Some(at(1040)));
        assert_eq!(observed_clocks.since(at(31)), None);
    }

    #[test]
    fn a_later_reading_remains_for_each_dropped_one() {
        let (mut observed_clocks, all) = (ObservedClocks::default(), 10 * KNOWN_MAX as u64);
        for now in 1..=all {
            observed_clocks.learn(at(now), at(now));
        }
        assert!(observed_clocks.0.len() <= KNOWN_MAX);
        for now in 1..=all {
            assert!(observed_clocks.since(at(now)) >= Some(at(now)));
        }
        assert_eq!(observed_clocks.since(at(all - 9)), Some(at(all - 9)));
    }
}
