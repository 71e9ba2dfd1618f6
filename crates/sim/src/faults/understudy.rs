//! A node is away until a learner begins to replace it. While the learner catches up on a slow disk, it and the leader
//! are cut off from the other two nodes, and the missing node returns. If acknowledgements of a learner renewed the
//! lease, there would be two leaseholders (T7a). Clients can reach all nodes.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part, kill};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

struct Understudy {
    leader: Host,
    learner: Host,
    others: [Host; 2],
    /// When the leader will be cut off; `None` after that.
    cut_at: Option<Duration>,
}

/// With fewer than four nodes there is no replacement. Then a node is killed instead.
pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let Ok([leader, learner, others @ ..]) = <[Host; 4]>::try_from(dice.nodes()) else {
        return kill::draw(dice);
    };
    // In half of the runs, a node is replaced after 3 s.
    let cut_at = Some(time::now() + Duration::from_millis(3000 + dice.rng.below(3000)));
    Box::new(Understudy { leader, learner, others, cut_at })
}

impl Fault for Understudy {
    fn parts(&self) -> Vec<(Host, Part)> {
        let nodes = [self.leader, self.learner].into_iter().chain(self.others);
        nodes.flat_map(|node| [Part::Process, Part::Network, Part::Disk].map(|part| (node, part))).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.kill(self.others[0]);
        cluster.transfer_leaderships(self.others[1]);
        cluster.note(self.learner, "has a slow disk");
        cluster.disk(self.learner).pace.sync_ms.store(1500, Relaxed);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        if self.cut_at.take_if(|at| *at <= time::now()).is_some() {
            cluster.note(self.leader, format_args!("can reach only n{}", self.learner + 1));
            for other in self.others {
                cluster.network.block(self.leader, other);
                cluster.network.block(other, self.leader);
            }
            cluster.start(self.others[0]);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        // Does nothing if the node is running.
        cluster.start(self.others[0]);
        cluster.reconnect(self.leader);
        cluster.note(self.learner, "has a fast disk");
        cluster.disk(self.learner).pace.sync_ms.store(0, Relaxed);
    }

    fn lasts(&self, _: &Rng) -> Duration {
        Duration::from_secs(10)
    }
}
