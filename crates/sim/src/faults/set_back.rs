//! A machine gets back an older copy of its disk, as from a backup or a snapshot of its volume. The node has lost log entries
//! that it had acknowledged, and votes. It may take part in nothing until its replicas are rebuilt from the other nodes.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::disk::DiskCopy;
use crate::net::Host;

struct SetBack {
    node: Host,
    nodes: usize,
    /// The copy is made while the node runs.
    is_running: bool,
    copy: Option<DiskCopy>,
    is_over: bool,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let is_running = dice.rng.below(2) == 0;
    Box::new(SetBack { node: dice.node(), nodes: dice.count, is_running, copy: None, is_over: false })
}

impl Fault for SetBack {
    fn parts(&self) -> Vec<(Host, Part)> {
        let backups = (0..self.nodes).map(|node| (node, Part::Backup));
        let machine = [(self.node, Part::Process), (self.node, Part::Disk)];
        backups.chain(machine.into_iter().filter(|_| !self.is_over)).collect()
    }

    fn victim(&self) -> Host {
        self.node
    }

    /// One node in each world: before it is rebuilt, what a second one has lost may be lost for good. The node itself
    /// may be stopped again, also before it has reached another node.
    fn echoes(&self) -> Duration {
        Duration::MAX / 2
    }

    /// A copy of a running node is noticed once the node's clock has passed the bound in the copy.
    fn lasts(&self, rng: &Rng) -> Duration {
        let least_ms = if self.is_running { 14_000 } else { 200 };
        Duration::from_millis(least_ms + rng.below(6000))
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        // A node that creates the cluster anew with an empty disk is a different fault.
        if cluster.is_member(self.node) {
            if !self.is_running {
                cluster.kill(self.node);
            }
            cluster.note(self.node, "has its disk copied");
            self.copy = Some(cluster.disk(self.node).copy());
            cluster.start(self.node);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        if let Some(copy) = self.copy.take() {
            cluster.kill(self.node);
            let mut others = (0..self.nodes).filter(|other| *other != self.node && cluster.is_member(*other));
            // Otherwise it may go unnoticed while the nodes that remember more are down (docs/operate/failures.md).
            if others.all(|other| cluster.disk(other).reveals(&copy)) {
                cluster.note(self.node, "gets its old disk");
                cluster.disk(self.node).set_back(&copy);
                if self.is_running {
                    base::sometimes!("a node got back a copy of its disk that was made while it ran");
                }
            }
        }
        cluster.start(self.node);
        self.is_over = true;
    }
}
