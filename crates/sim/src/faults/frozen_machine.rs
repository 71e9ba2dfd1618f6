//! A hypervisor stops a machine together with its uptime, and sets its wall clock when it resumes. To the node that looks
//! like a wrong step, but its leases have ended meanwhile (CL4).

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

/// The time in which the node learns from the others that the step was right.
const FOLLOWS_WITHIN: Duration = Duration::from_secs(2);

struct FrozenMachine {
    /// The first one is frozen.
    nodes: Vec<Host>,
    max_offset: Duration,
    since: Duration,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(FrozenMachine { nodes: dice.nodes(), max_offset: dice.max_offset, since: Duration::ZERO })
}

impl Fault for FrozenMachine {
    fn parts(&self) -> Vec<(Host, Part)> {
        let parts = [Part::Process, Part::Network, Part::Clock];
        self.nodes.iter().flat_map(|node| parts.map(|part| (*node, part))).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.since = time::now();
        cluster.pause(self.nodes[0]);
        cluster.clocks_right_since.set(Duration::MAX);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.clock(self.nodes[0]).lose_uptime(time::now() - self.since);
        cluster.resume(self.nodes[0], true);
        cluster.clocks_right_since.set(time::now() + FOLLOWS_WITHIN);
    }

    fn echoes(&self) -> Duration {
        FOLLOWS_WITHIN
    }

    // A node follows a shorter step at once.
    fn lasts(&self, rng: &Rng) -> Duration {
        self.max_offset * 2 + Duration::from_millis(5500 + rng.below(2000))
    }
}
