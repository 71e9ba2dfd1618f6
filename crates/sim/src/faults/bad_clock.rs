//! The clock of a node is wrong by more than `--max-offset`. The node must stop, and the other nodes must not adopt its
//! time (T12). Then the clock is corrected.

use std::time::Duration;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

struct BadClock {
    node: Host,
    ahead: i64,
    nodes: usize,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let off = dice.max_offset.as_nanos() as i64 / 10 * 12 + dice.rng.below(2_000_000_000) as i64;
    let ahead = if dice.rng.below(2) == 0 { off } else { -off };
    Box::new(BadClock { node: dice.node(), ahead, nodes: dice.count })
}

impl Fault for BadClock {
    // One node at a time: with several wrong clocks, the nodes cannot tell which clock is right.
    fn parts(&self) -> Vec<(Host, Part)> {
        (0..self.nodes).map(|node| (node, Part::Clock)).collect()
    }

    fn victim(&self) -> Host {
        self.node
    }

    // Nodes use clock samples of the last second.
    fn echoes(&self) -> Duration {
        Duration::from_millis(1500)
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.excuse(self.node);
        cluster.set_clock(self.node, self.ahead);
        cluster.clocks_right_since.set(Duration::MAX);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.set_clock(self.node, 0);
        cluster.clocks_right_since.set(time::now());
        cluster.end_excuse(self.node);
    }
}
