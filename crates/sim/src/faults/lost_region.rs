//! A whole region is cut off from the others, or loses power. Clients can reach all nodes that run.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::regions;

struct LostRegion {
    inside: Vec<Host>,
    outside: Vec<Host>,
    loses_power: bool,
}

pub fn draw_cut(dice: &Dice) -> Box<dyn Fault> {
    draw(dice, false)
}

pub fn draw_kill(dice: &Dice) -> Box<dyn Fault> {
    draw(dice, true)
}

fn draw(dice: &Dice, loses_power: bool) -> Box<dyn Fault> {
    let region = regions::of(dice.node());
    let (inside, outside) = (0..dice.count).partition(|node| regions::of(*node) == region);
    Box::new(LostRegion { inside, outside, loses_power })
}

impl Fault for LostRegion {
    /// One region at a time: it reserves the place of every node.
    fn parts(&self) -> Vec<(Host, Part)> {
        let parts: &[Part] = if self.loses_power { &[Part::Process, Part::Disk] } else { &[Part::Network] };
        let places = self.inside.iter().chain(&self.outside).map(|node| (*node, Part::Place));
        self.inside
            .iter()
            .flat_map(|node| parts.iter().map(move |part| (*node, *part)))
            .chain(places)
            .collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        for &node in &self.inside {
            if self.loses_power {
                cluster.cut_power(node);
                continue;
            }
            cluster.note(node, "is cut off with its region");
            for &other in &self.outside {
                cluster.network.block(node, other);
                cluster.network.block(other, node);
            }
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for &node in &self.inside {
            if self.loses_power {
                cluster.start(node);
            } else {
                cluster.reconnect(node);
            }
        }
    }

    fn round_trip(&self) -> Duration {
        regions::round_trip(self.outside[0], self.outside[1])
    }

    fn echoes(&self) -> Duration {
        Duration::from_secs(3)
    }

    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_millis([500, 4000, 10_000][rng.below(3) as usize] + rng.below(500))
    }
}
