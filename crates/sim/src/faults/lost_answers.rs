//! For a moment nothing from the other nodes arrives at a node, and then its connections to them are reset. So its last
//! requests have taken effect, but it does not know that (T9). No lease expires in that time.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct LostAnswers {
    node: Host,
    others: Vec<Host>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let mut others = dice.nodes();
    let node = others.remove(0);
    Box::new(LostAnswers { node, others })
}

impl Fault for LostAnswers {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.others.iter().chain([&self.node]).map(|node| (*node, Part::Network)).collect()
    }

    fn victim(&self) -> Host {
        self.node
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, "gets no answers");
        self.others.iter().for_each(|other| cluster.network.block(*other, self.node));
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, "has its connections reset");
        for other in &self.others {
            cluster.network.reset(self.node, *other);
            cluster.network.release(*other, self.node);
        }
    }

    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_millis(30 + rng.below(200))
    }
}
