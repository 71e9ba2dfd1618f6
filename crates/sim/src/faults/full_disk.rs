//! A disk is full except for the reserve: writes fail with 53100, and reads continue. Later there is free space again.
//! Only a node that has never served with this disk may stop because of it.

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct FullDisk {
    node: Host,
    excused: bool,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(FullDisk { node: dice.node(), excused: false })
}

impl Fault for FullDisk {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Disk)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, "has a full disk");
        self.excused = !cluster.has_served(self.node);
        if self.excused {
            cluster.excuse(self.node);
        }
        cluster.had_full_disk.set(true);
        cluster.disk(self.node).set_full(true);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, "has free disk space again");
        cluster.disk(self.node).set_full(false);
        if self.excused {
            cluster.end_excuse(self.node);
        }
    }
}
