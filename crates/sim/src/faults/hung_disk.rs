//! The syncs of a disk do not return, or its writes neither. The process runs, and answers its peers (SN1).

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::disk::Hang;
use crate::net::Host;

struct HungDisk {
    nodes: Vec<Host>,
    hang: Hang,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    draw_at(vec![dice.node()], dice)
}

/// An outage: the storage that all machines share hangs.
pub fn draw_all(dice: &Dice) -> Box<dyn Fault> {
    draw_at(dice.nodes(), dice)
}

fn draw_at(nodes: Vec<Host>, dice: &Dice) -> Box<dyn Fault> {
    Box::new(HungDisk { nodes, hang: [Hang::Syncs, Hang::WritesAndSyncs][dice.rng.below(2) as usize] })
}

impl Fault for HungDisk {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.nodes.iter().map(|node| (*node, Part::Disk)).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        for &node in &self.nodes {
            cluster.note(node, format_args!("has a disk that hangs ({:?})", self.hang));
            cluster.disk(node).pace.set_hang(Some(self.hang));
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for &node in &self.nodes {
            cluster.note(node, "has a disk that answers again");
            cluster.disk(node).pace.set_hang(None);
        }
    }

    /// It may end before the node gives up its work, soon after that, or when its clock has reached the stored bound.
    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_millis([1500, 5500, 11_000][rng.below(3) as usize] + rng.below(3000))
    }
}
