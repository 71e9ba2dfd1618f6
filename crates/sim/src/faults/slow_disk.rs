//! Syncs of a disk take long.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct SlowDisk {
    nodes: Vec<Host>,
    ms: u64,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(SlowDisk { nodes: vec![dice.node()], ms: [20, 200, 4000][dice.rng.below(3) as usize] })
}

/// An outage: a disk is so slow that it could be mistaken for one that hangs (SN4).
pub fn draw_crawling(dice: &Dice) -> Box<dyn Fault> {
    Box::new(SlowDisk { nodes: vec![dice.node()], ms: [2000, 4000][dice.rng.below(2) as usize] })
}

/// An outage: the storage that all machines share is slow.
pub fn draw_all(dice: &Dice) -> Box<dyn Fault> {
    Box::new(SlowDisk { nodes: dice.nodes(), ms: 400 })
}

impl Fault for SlowDisk {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.nodes.iter().map(|node| (*node, Part::Disk)).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        for &node in &self.nodes {
            cluster.note(node, format_args!("has a slow disk: a sync takes up to {} ms", self.ms));
            cluster.disk(node).pace.sync_ms.store(self.ms, Relaxed);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for &node in &self.nodes {
            cluster.note(node, "has a fast disk");
            cluster.disk(node).pace.sync_ms.store(0, Relaxed);
        }
    }

    /// A quorum needs no single slow disk.
    fn round_trip(&self) -> Duration {
        if self.nodes.len() > 1 { Duration::from_millis(self.ms) } else { Duration::ZERO }
    }
}
