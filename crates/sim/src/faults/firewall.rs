//! A firewall stops the connections that some nodes open to others. Those in the other direction go on working, which
//! they do not when a path is blocked (RE1 to RE4).

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::{Cluster, NODES};
use crate::net::{Filter, Host};

struct Firewall {
    node: Host,
    /// The connections that are stopped: who opens them, and to whom.
    calls: Vec<(Host, Host)>,
    filter: Filter,
}

/// A node only calls out: no other node can connect to it.
pub fn draw_closed_port(dice: &Dice) -> Box<dyn Fault> {
    draw(dice, dice.count - 1, |node, other| (other, node))
}

/// A node can only be called: it cannot connect to any other node.
pub fn draw_no_egress(dice: &Dice) -> Box<dyn Fault> {
    draw(dice, dice.count - 1, |node, other| (node, other))
}

/// One node cannot connect to one other node.
pub fn draw_closed_link(dice: &Dice) -> Box<dyn Fault> {
    draw(dice, 1, |node, other| (other, node))
}

/// A firewall between a random node and so many `others`.
fn draw(dice: &Dice, others: usize, call: fn(Host, Host) -> (Host, Host)) -> Box<dyn Fault> {
    let nodes = dice.nodes();
    let calls = nodes[1..=others].iter().map(|other| call(nodes[0], *other)).collect();
    let filter = if dice.rng.below(2) == 0 { Filter::Drop } else { Filter::Reject };
    Box::new(Firewall { node: nodes[0], calls, filter })
}

impl Fault for Firewall {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Network)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        for &(from, to) in &self.calls {
            cluster.note(from, format_args!("cannot connect to {} ({:?})", NODES[to], self.filter));
            cluster.network.set_filter(from, to, Some(self.filter));
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for &(from, to) in &self.calls {
            cluster.note(from, format_args!("can connect to {} again", NODES[to]));
            cluster.network.set_filter(from, to, None);
        }
    }

    fn lasts(&self, rng: &Rng) -> Duration {
        // It may end before, while or after the nodes react to it.
        Duration::from_millis(500 + rng.below(8_000))
    }
}
