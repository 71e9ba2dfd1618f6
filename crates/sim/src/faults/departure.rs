//! A node is decommissioned: its replicas move to the other nodes. Then its machine joins again with an empty disk.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part, transfer};
use crate::cluster::Cluster;
use crate::net::Host;

struct Departure(Host);

/// With three nodes, none can leave. Then a node transfers its leaderships instead.
pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    if dice.count < 4 { transfer::draw(dice) } else { Box::new(Departure(dice.node())) }
}

impl Fault for Departure {
    fn parts(&self) -> Vec<(Host, Part)> {
        let parts = [Part::Process, Part::Network, Part::Clock, Part::Disk, Part::Log, Part::Backup];
        parts.map(|part| (self.0, part)).into()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.set_leaving(self.0, true);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.set_leaving(self.0, false);
    }

    /// Long enough for some plans, and sometimes too short.
    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_millis(5_000 + rng.below(15_000))
    }
}
