//! A node is cut off from the other nodes for as long as a workload names it as its target. Clients can reach all nodes.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct Ambush {
    nodes: usize,
    cut_off: Option<Host>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(Ambush { nodes: dice.count, cut_off: None })
}

impl Ambush {
    fn turn_to(&mut self, target: Option<Host>, cluster: &mut Cluster) {
        if self.cut_off == target {
            return;
        }
        if let Some(node) = std::mem::replace(&mut self.cut_off, target) {
            cluster.reconnect(node);
        }
        if let Some(node) = target {
            cluster.isolate(node);
        }
    }
}

impl Fault for Ambush {
    fn parts(&self) -> Vec<(Host, Part)> {
        (0..self.nodes).map(|node| (node, Part::Network)).collect()
    }

    fn begin(&mut self, _: &mut Cluster) {}

    fn tick(&mut self, cluster: &mut Cluster) {
        self.turn_to(cluster.target, cluster);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        self.turn_to(None, cluster);
    }

    /// Until all faults end.
    fn lasts(&self, _: &Rng) -> Duration {
        Duration::from_secs(3_600)
    }
}
