//! [`Breakdown`]: the time of a statement by [`Part`].
//!
//! Spans nest, and requests to several ranges run at once. Each moment counts once, so the parts never add up to more
//! than the statement took.

use std::time::Duration;

use super::kind::Part;

/// At most this many intervals are kept. Then they are added up, and a span that is still open loses its time so far.
const INTERVALS_MAX: usize = 4096;

/// The time of a statement, divided by [`Part`]. Times are nanoseconds since the start of the recording.
#[derive(Debug, Default)]
pub struct Breakdown {
    intervals: Vec<(u64, u64, Part)>,
    /// The time before `counted_to`, by part.
    counted: [u64; Part::COUNT],
    counted_to: u64,
}

impl Breakdown {
    pub(super) fn add(&mut self, part: Part, start: u64, end: u64) {
        self.intervals.push((start, end, part));
        if self.intervals.len() >= INTERVALS_MAX {
            self.count();
        }
    }

    /// The time of a part.
    pub fn of(&mut self, part: Part) -> Duration {
        self.count();
        Duration::from_nanos(self.counted[part as usize])
    }

    /// The time of all parts together.
    pub fn total(&mut self) -> Duration {
        self.count();
        Duration::from_nanos(self.counted.iter().sum())
    }

    fn count(&mut self) {
        self.intervals.sort_unstable();
        // For each part: the time that it and the parts before it cover, and where that ends.
        let mut covered = [(0, self.counted_to); Part::COUNT];
        for (start, end, part) in self.intervals.drain(..) {
            for (time, to) in &mut covered[part as usize..] {
                *time += end.saturating_sub(start.max(*to));
                *to = end.max(*to);
            }
        }
        let mut before = 0;
        for (counted, (time, to)) in self.counted.iter_mut().zip(covered) {
            *counted += time.saturating_sub(before);
            before = time;
            self.counted_to = to;
        }
    }
}
