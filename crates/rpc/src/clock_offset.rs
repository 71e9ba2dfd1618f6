//! The offset between this node's physical clock and those of the other nodes (T12).
//!
//! Each greeting and each ping gives a sample: the reading of the other clock, halfway between request and answer. If
//! the clock of a node differs from the median of a majority by more than 0.4 * max_offset, the node must stop.
//! Otherwise it could move the HLC of a healthy node so far ahead that a third node refuses that node's messages.

use std::collections::BTreeMap;
use std::time::Duration;

use base::NodeId;
use parking_lot::Mutex;

/// Older samples are ignored: the clock of either node may have been set since then. Live nodes give several samples a
/// second.
const FRESH: Duration = Duration::from_secs(1);

/// The median must be too far away this many times in a row, because one slow answer proves nothing.
const SIGNS: u32 = 5;

#[derive(Default)]
struct State {
    /// For each node: the time of its sample by this clock, and how far its clock was ahead, in nanoseconds.
    ahead: BTreeMap<NodeId, (u64, i64)>,
    signs: u32,
    /// How far the median of all clocks was ahead at the last sample.
    median: i64,
}

/// The offsets of the other nodes' clocks.
pub(crate) struct ClockOffset {
    max_offset: Duration,
    state: Mutex<State>,
}

impl ClockOffset {
    pub fn new(max_offset: Duration) -> ClockOffset {
        ClockOffset { max_offset, state: Mutex::default() }
    }

    /// Adds a sample: the node's clock showed `there` at a time between `asked` and `answered` on this clock. `known`
    /// is the number of nodes in the cluster. Returns the offset of this clock once it is certainly too large.
    pub fn sample(
        &self,
        node: NodeId,
        asked: u64,
        there: u64,
        answered: u64,
        known: usize,
    ) -> Option<Duration> {
        let took = answered.saturating_sub(asked);
        let bound = self.bound();
        if answered < asked || took > bound / 2 {
            // The answer took too long for a useful sample.
            return None;
        }
        let mut state = self.state.lock();
        let here = asked + took / 2;
        state.ahead.insert(node, (here, there as i64 - here as i64));
        let fresh = |at: u64| u128::from(at.abs_diff(here)) <= FRESH.as_nanos();
        state.ahead.retain(|_, (at, _)| fresh(*at));
        if state.ahead.len() < known / 2 || state.ahead.len() < 2 {
            // Too few clocks to say which one is wrong. The only other clock is still worth reporting.
            state.median = there as i64 - here as i64;
            return None;
        }
        let mut all: Vec<i64> = state.ahead.values().map(|(_, ahead)| *ahead).chain([0]).collect();
        all.sort_unstable();
        state.median = all[all.len() / 2];
        let off = state.median.unsigned_abs();
        state.signs = if off > bound { state.signs + 1 } else { 0 };
        (state.signs >= SIGNS).then(|| Duration::from_nanos(off))
    }

    /// How far this clock was ahead of the median of all clocks at the last sample, in nanoseconds.
    pub fn ahead(&self) -> i64 {
        self.state.lock().median.saturating_neg()
    }

    /// Whether the last sample has shown that this clock is out of bounds.
    pub fn is_wrong(&self) -> bool {
        let state = self.state.lock();
        state.signs > 0 && state.median.unsigned_abs() > self.bound()
    }

    /// The greatest allowed distance from the median, in nanoseconds.
    fn bound(&self) -> u64 {
        u64::try_from(self.max_offset.as_nanos()).unwrap_or(u64::MAX) / 10 * 4
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn samples(clock_offset: &ClockOffset, ahead: [i64; 2]) -> Option<Duration> {
        let mut last = None;
        for i in 0..u64::from(SIGNS) {
            for (node, ahead) in (2..).zip(ahead) {
                let (asked, answered) = (i * 1000 * MS + 10_000 * MS, i * 1000 * MS + 10_002 * MS);
                let there = (asked + MS).checked_add_signed(ahead * MS as i64).expect("a time");
                last = clock_offset.sample(NodeId(node), asked, there, answered, 3);
            }
        }
        last
    }

    #[test]
    fn a_node_with_a_wrong_clock_notices_it() {
        let max_offset = Duration::from_millis(250);
        assert_eq!(samples(&ClockOffset::new(max_offset), [110, 120]), Some(Duration::from_millis(110)));
        assert_eq!(samples(&ClockOffset::new(max_offset), [-110, -120]), Some(Duration::from_millis(110)));
        // One of the other clocks is wrong.
        assert_eq!(samples(&ClockOffset::new(max_offset), [110, 10]), None);
        assert_eq!(samples(&ClockOffset::new(max_offset), [90, 95]), None);
    }

    #[test]
    fn the_first_wrong_sample_is_reported_and_the_next_right_one_ends_that() {
        let clock_offset = ClockOffset::new(Duration::from_millis(250));
        for (ahead, is_wrong) in [(10, false), (150, true), (20, false)] {
            for node in 2..4 {
                assert_eq!(clock_offset.sample(NodeId(node), 0, (1 + ahead) * MS, 2 * MS, 3), None);
            }
            assert_eq!((clock_offset.ahead(), clock_offset.is_wrong()), (-((ahead * MS) as i64), is_wrong));
        }
    }

    #[test]
    fn samples_of_a_stopped_node_do_not_count() {
        let clock_offset = ClockOffset::new(Duration::from_millis(250));
        let sample = |node, at: u64, ahead: u64| {
            clock_offset.sample(NodeId(node), at * MS, (at + 1 + ahead) * MS, (at + 2) * MS, 3)
        };
        // Node 3 had a wrong clock. It has stopped since then.
        assert_eq!(sample(3, 1000, 190), None);
        // Now the clock of node 2 is wrong.
        for i in 0..20 {
            assert_eq!(sample(2, 5000 + i * 200, 450), None, "the clock of this node is right");
        }
    }

    #[test]
    fn slow_answers_prove_nothing() {
        let clock_offset = ClockOffset::new(Duration::from_millis(250));
        for _ in 0..20 {
            for node in 2..4 {
                assert_eq!(clock_offset.sample(NodeId(node), 0, 900 * MS, 200 * MS, 3), None);
            }
        }
    }
}
