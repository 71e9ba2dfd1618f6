//! A node is decommissioned, so that its ranges get learners. As soon as a leader has one, it is cut off from all nodes
//! but the learner's. If acknowledgements of a learner renewed the lease, there would be two leaseholders (T7a).
//!
//! Unlike `understudy`, this fault looks at the ranges to choose its moment and its nodes.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part, transfer};
use crate::cluster::{Cluster, NODES};
use crate::net::Host;
use crate::time;

/// Long enough for the voters to elect another leader.
const CUT_FOR: Duration = Duration::from_secs(3);

struct LoneLearner {
    nodes: usize,
    leaving: Host,
    /// The leader that is cut off, and until when.
    cut_off: Option<(Host, Duration)>,
}

/// With three nodes, none can leave. Then a node transfers its leaderships instead.
pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    if dice.count < 4 {
        return transfer::draw(dice);
    }
    Box::new(LoneLearner { nodes: dice.count, leaving: dice.node(), cut_off: None })
}

impl LoneLearner {
    /// A node with a learner of a range that `leader` leads.
    fn learner_of(&self, leader: Host, cluster: &Cluster) -> Option<Host> {
        let ranges = cluster.store(leader)?.led_ranges().ok()?;
        let learner = ranges.iter().flat_map(|range| &range.replicas).find(|replica| !replica.voter)?.node;
        (0..self.nodes)
            .filter(|node| *node != leader)
            .find(|node| cluster.store(*node).is_some_and(|store| store.node() == learner))
    }
}

impl Fault for LoneLearner {
    fn parts(&self) -> Vec<(Host, Part)> {
        // All disks, because this fault must not use up a failing read that is meant for a node.
        let all = (0..self.nodes).flat_map(|node| [(node, Part::Network), (node, Part::Disk)]);
        all.chain([Part::Process, Part::Clock, Part::Log, Part::Backup].map(|part| (self.leaving, part)))
            .collect()
    }

    fn victim(&self) -> Host {
        self.leaving
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.set_leaving(self.leaving, true);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        if let Some((leader, until)) = self.cut_off {
            if time::now() == until {
                cluster.reconnect(leader);
            } else if time::now() > until + CUT_FOR / 2 {
                // By now the old leader knows that it was replaced.
                self.cut_off = None;
            }
            return;
        }
        let found = (0..self.nodes).find_map(|leader| Some((leader, self.learner_of(leader, cluster)?)));
        let Some((leader, learner)) = found else { return };
        base::sometimes!("a leader could reach only a learner");
        cluster.note(leader, format_args!("can reach only {}", NODES[learner]));
        for other in (0..self.nodes).filter(|other| ![leader, learner].contains(other)) {
            cluster.network.block(leader, other);
            cluster.network.block(other, leader);
        }
        self.cut_off = Some((leader, time::now() + CUT_FOR));
    }

    fn end(&mut self, cluster: &mut Cluster) {
        if let Some((leader, _)) = self.cut_off {
            cluster.reconnect(leader);
        }
        cluster.set_leaving(self.leaving, false);
    }

    fn lasts(&self, _: &Rng) -> Duration {
        Duration::from_secs(12)
    }
}
