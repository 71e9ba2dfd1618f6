//! A disk is full except for the reserve: writes fail with 53100, and reads continue. Later there is free space again.
//! Only a node that has never served with this disk may stop because of it.

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct FullDisk {
    nodes: Vec<Host>,
    excused: Vec<Host>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(FullDisk { nodes: vec![dice.node()], excused: Vec::new() })
}

/// An outage: all disks fill together.
pub fn draw_all(dice: &Dice) -> Box<dyn Fault> {
    Box::new(FullDisk { nodes: dice.nodes(), excused: Vec::new() })
}

impl Fault for FullDisk {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.nodes.iter().map(|node| (*node, Part::Disk)).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.had_full_disk.set(true);
        for &node in &self.nodes {
            cluster.note(node, "has a full disk");
            if !cluster.has_served(node) {
                self.excused.push(node);
                cluster.excuse(node);
            }
            cluster.disk(node).set_full(true);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for &node in &self.nodes {
            cluster.note(node, "has free disk space again");
            cluster.disk(node).set_full(false);
        }
        self.excused.drain(..).for_each(|node| cluster.end_excuse(node));
    }
}
