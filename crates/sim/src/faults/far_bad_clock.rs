//! An outage: the nodes are far apart, and one clock is wrong. Its node must stop itself (CL1).

use std::time::Duration;

use super::{Dice, Fault, Part, distance};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

struct FarBadClock {
    distance: Box<dyn Fault>,
    node: Host,
    ahead: i64,
    has_stopped: bool,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let off =
        (dice.max_offset + distance::ROUND_TRIP).as_nanos() as i64 + dice.rng.below(1_000_000_000) as i64;
    let ahead = if dice.rng.below(3) == 0 { off } else { -off };
    Box::new(FarBadClock { distance: distance::draw(dice), node: dice.node(), ahead, has_stopped: false })
}

impl Fault for FarBadClock {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Clock)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.distance.begin(cluster);
        cluster.excuse(self.node);
        cluster.set_clock(self.node, self.ahead);
        cluster.clocks_right_since.set(Duration::MAX);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        self.has_stopped |= !cluster.is_serving(self.node);
    }

    fn round_trip(&self) -> Duration {
        self.distance.round_trip()
    }

    // The distance stays, so that the node must come back across it.
    fn end(&mut self, cluster: &mut Cluster) {
        if !self.has_stopped {
            cluster.report(self.node, "runs on with a wrong clock (CL1)");
        }
        cluster.set_clock(self.node, 0);
        cluster.clocks_right_since.set(time::now());
        cluster.end_excuse(self.node);
    }
}
