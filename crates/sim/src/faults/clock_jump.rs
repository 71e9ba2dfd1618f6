//! The clock of a node jumps, but stays within `--max-offset` of the other clocks.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

/// A random offset of a clock from true time, in nanoseconds. A node stops if its clock differs from the others by more
/// than 0.4 of `--max-offset`, so each clock stays within less than half of that.
pub fn ahead(rng: &Rng, max_offset: Duration) -> i64 {
    let ahead_max = ahead_max(max_offset);
    rng.below(2 * ahead_max as u64) as i64 - ahead_max
}

/// The limit of [`ahead`] in both directions.
pub fn ahead_max(max_offset: Duration) -> i64 {
    max_offset.as_nanos() as i64 / 1_000 * 192
}

struct ClockJump {
    node: Host,
    ahead: [i64; 2],
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let ahead = || ahead(&dice.rng, dice.max_offset);
    Box::new(ClockJump { node: dice.node(), ahead: [ahead(), ahead()] })
}

impl Fault for ClockJump {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Clock)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.set_clock(self.node, self.ahead[0]);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.set_clock(self.node, self.ahead[1]);
    }
}
