//! The node with the fastest clock leads all ranges. It is cut off, serves its own clients for a moment, and is killed. So
//! it has served timestamps that its successors have neither heard of nor reached (T7, RC5).

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part, clock_jump};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

struct FastLeader {
    leader: Host,
    others: Vec<Host>,
    /// How far its clock is ahead of true time, and the other clocks behind.
    ahead: i64,
    /// What is still to come, and when, the last one first.
    steps: Vec<(Duration, Step)>,
}

enum Step {
    Transfer(Host),
    Isolate,
    Kill,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let mut others = dice.nodes();
    let leader = others.remove(0);
    let after = |ms| time::now() + Duration::from_millis(ms);
    let mut steps = vec![(after(2300), Step::Kill), (after(2000), Step::Isolate)];
    steps.extend(
        (0..4).rev().map(|turn| (after(400 * turn), Step::Transfer(others[turn as usize % others.len()]))),
    );
    Box::new(FastLeader { leader, others, ahead: clock_jump::ahead_max(dice.max_offset), steps })
}

impl Fault for FastLeader {
    fn parts(&self) -> Vec<(Host, Part)> {
        let nodes = self.others.iter().copied().chain([self.leader]);
        nodes.flat_map(|node| [Part::Process, Part::Network, Part::Clock].map(|part| (node, part))).collect()
    }

    fn victim(&self) -> Host {
        self.leader
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.set_clock(self.leader, self.ahead);
        self.others.iter().for_each(|node| cluster.set_clock(*node, -self.ahead));
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        match self.steps.pop_if(|(at, _)| *at <= time::now()) {
            Some((_, Step::Transfer(from))) => cluster.transfer_leaderships(from),
            Some((_, Step::Isolate)) => cluster.isolate(self.leader),
            Some((_, Step::Kill)) => {
                cluster.reconnect(self.leader);
                cluster.kill(self.leader);
            }
            None => {}
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.reconnect(self.leader);
        // Does nothing if the node is running.
        cluster.start(self.leader);
    }

    fn lasts(&self, _: &Rng) -> Duration {
        Duration::from_secs(5)
    }
}
