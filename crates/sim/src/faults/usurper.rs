//! Two followers have just promised the leader not to elect another one. The leader is cut off from them, and both are
//! drained and restarted at once. If they forget their promise, there are two leaseholders (T7a). Clients can reach all
//! nodes.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

struct Usurper {
    leader: Host,
    others: [Host; 2],
    /// When the others must transfer their leaderships, the second one first. Then the leader leads all ranges.
    transfer_at: Vec<Duration>,
    /// When the others will be restarted; `None` after that. They are not killed, because after a crash a node waits
    /// for its clock for longer than the lease.
    restart_at: Option<Duration>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let nodes = dice.nodes();
    let after = |ms| time::now() + Duration::from_millis(ms);
    let restart_at = Some(after(900 + dice.rng.below(1500)));
    let transfer_at = vec![after(400), after(0)];
    Box::new(Usurper { leader: nodes[0], others: [nodes[1], nodes[2]], transfer_at, restart_at })
}

impl Fault for Usurper {
    fn parts(&self) -> Vec<(Host, Part)> {
        let nodes = self.others.into_iter().chain([self.leader]);
        nodes.flat_map(|node| [(node, Part::Process), (node, Part::Network)]).collect()
    }

    fn victim(&self) -> Host {
        self.leader
    }

    fn begin(&mut self, _: &mut Cluster) {}

    fn tick(&mut self, cluster: &mut Cluster) {
        if self.transfer_at.pop_if(|at| *at <= time::now()).is_some() {
            cluster.transfer_leaderships(self.others[self.transfer_at.len()]);
        }
        if self.restart_at.take_if(|at| *at <= time::now()).is_some() {
            cluster.isolate(self.leader);
            self.others.into_iter().for_each(|node| cluster.restart(node));
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.reconnect(self.leader);
    }

    fn lasts(&self, rng: &Rng) -> Duration {
        // Sometimes so long that reads in the past need data written by the next leader.
        Duration::from_millis([4000, 9000][rng.below(2) as usize])
    }
}
