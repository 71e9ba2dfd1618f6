//! [`Offset`]: what one request and its answer prove about the clock of another node.
//!
//! ```text
//!   this node:  ── asked ──╮             ╭── answered ──►
//!   that node:             ╰─── there ───╯                  it is ahead by there - answered to there - asked
//! ```

use std::time::Duration;

/// How far another clock is ahead of this one: an interval as wide as the round trip. Negative values mean behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offset {
    /// The least possible value, in nanoseconds.
    pub min: i128,
    /// The greatest possible value, in nanoseconds.
    pub max: i128,
}

impl Offset {
    /// The other clock showed `there` while this one went from `asked` to `answered`. `None` if this one went back.
    pub fn measure(asked: u64, there: u64, answered: u64) -> Option<Offset> {
        let there = i128::from(there);
        (asked <= answered)
            .then(|| Offset { min: there - i128::from(answered), max: there - i128::from(asked) })
    }

    /// The best estimate. It is exact if the request and the answer took equally long.
    pub fn middle(self) -> i128 {
        (self.min + self.max) / 2
    }

    /// The duration of the round trip.
    pub fn width(self) -> Duration {
        duration(self.max - self.min)
    }

    /// By how much the true offset differs from `ahead` nanoseconds at least.
    pub fn distance_from(self, ahead: i128) -> Duration {
        duration((self.min - ahead).max(ahead - self.max))
    }
}

fn duration(nanos: i128) -> Duration {
    Duration::from_nanos(u64::try_from(nanos.max(0)).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_as_uncertain_as_its_round_trip_is_long() {
        let offset = Offset::measure(1000, 1500, 1300).unwrap();
        assert_eq!(offset, Offset { min: 200, max: 500 });
        assert_eq!((offset.middle(), offset.width().as_nanos()), (350, 300));
        assert_eq!([0, 300, 600].map(|ahead| offset.distance_from(ahead).as_nanos()), [200, 0, 100]);
        assert_eq!(Offset::measure(1000, 1500, 999), None);
    }
}
