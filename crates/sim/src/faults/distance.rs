//! The nodes are far apart, as on several continents. Clients stay near their nodes.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

/// The round trip between any two nodes, before the usual latency of the run is added.
pub const ROUND_TRIP: Duration = Duration::from_millis(300);

struct Distance {
    nodes: Vec<Host>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(Distance { nodes: dice.nodes() })
}

impl Distance {
    fn set(&self, cluster: &Cluster, round_trip: Duration) {
        cluster.note_all(format_args!("the nodes are {} ms apart", round_trip.as_millis()));
        for from in &self.nodes {
            for to in self.nodes.iter().filter(|to| *to != from) {
                cluster.network.change(*from, *to, |path| path.distance = round_trip / 2);
            }
        }
    }
}

impl Fault for Distance {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.nodes.iter().map(|node| (*node, Part::Place)).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.set(cluster, ROUND_TRIP);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        self.set(cluster, Duration::ZERO);
    }

    fn round_trip(&self) -> Duration {
        ROUND_TRIP
    }

    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_secs(5 + rng.below(15))
    }
}
