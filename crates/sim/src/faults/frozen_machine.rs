//! A hypervisor stops a machine together with its uptime, and sets its wall clock when it resumes. To the node that looks
//! like a wrong step, but its leases have ended meanwhile (CL4). Its clients reach it a moment before the other nodes do.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

/// The time in which the node learns from the others that the step was right.
const FOLLOWS_WITHIN: Duration = Duration::from_secs(3);

/// How long the machine runs again before it reaches the other nodes.
const ALONE_FOR: Duration = Duration::from_secs(1);

struct FrozenMachine {
    /// The first one is frozen.
    nodes: Vec<Host>,
    frozen_for: Duration,
    frozen_since: Option<Duration>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    // A node follows a shorter step at once.
    let frozen_for = dice.max_offset * 2 + Duration::from_millis(5500 + dice.rng.below(2000));
    Box::new(FrozenMachine { nodes: dice.nodes(), frozen_for, frozen_since: None })
}

impl FrozenMachine {
    fn resume(&mut self, cluster: &mut Cluster) {
        if let Some(since) = self.frozen_since.take() {
            cluster.clock(self.nodes[0]).lose_uptime(time::now() - since);
            cluster.resume(self.nodes[0], true);
        }
    }
}

impl Fault for FrozenMachine {
    fn parts(&self) -> Vec<(Host, Part)> {
        let parts = [Part::Process, Part::Network, Part::Clock];
        self.nodes.iter().flat_map(|node| parts.map(|part| (*node, part))).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.frozen_since = Some(time::now());
        cluster.isolate(self.nodes[0]);
        cluster.pause(self.nodes[0]);
        cluster.clocks_right_since.set(Duration::MAX);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        if self.frozen_since.is_some_and(|since| time::now() >= since + self.frozen_for) {
            self.resume(cluster);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        self.resume(cluster);
        cluster.reconnect(self.nodes[0]);
        cluster.clocks_right_since.set(time::now() + FOLLOWS_WITHIN);
    }

    fn echoes(&self) -> Duration {
        FOLLOWS_WITHIN
    }

    fn lasts(&self, _: &Rng) -> Duration {
        self.frozen_for + ALONE_FOR
    }
}
