//! A leader's lease rests on one follower alone, because the other one has been cut off from the leader. That follower
//! restarts, and at that moment the leader is isolated. If the follower forgets its promise to elect no other leader,
//! there are two leaseholders (T7a). Clients can reach all nodes.
//!
//! Unlike in `usurper`, the follower reaches the leader while it drains, so it is back long before the lease ends.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::{Cluster, NODES};
use crate::net::Host;
use crate::time;

/// The time for the outsider to transfer its leaderships.
const CUT_AFTER: Duration = Duration::from_millis(400);
/// By then the outsider's own promise has expired.
const DRAIN_AFTER: Duration = Duration::from_millis(1300);

struct Turncoat {
    leader: Host,
    /// The follower that restarts.
    follower: Host,
    /// The follower that is cut off first.
    outsider: Host,
    begun: Duration,
    next: Option<Step>,
}

#[derive(Clone, Copy)]
enum Step {
    Cut,
    Drain,
    Isolate,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let nodes = dice.nodes();
    let next = Some(Step::Cut);
    Box::new(Turncoat { leader: nodes[0], follower: nodes[1], outsider: nodes[2], begun: time::now(), next })
}

impl Fault for Turncoat {
    fn parts(&self) -> Vec<(Host, Part)> {
        let nodes = [self.leader, self.follower, self.outsider];
        nodes.into_iter().flat_map(|node| [(node, Part::Process), (node, Part::Network)]).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.transfer_leaderships(self.outsider);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        let elapsed = time::now() - self.begun;
        match self.next {
            Some(Step::Cut) if elapsed >= CUT_AFTER => {
                cluster.note(self.leader, format_args!("is cut off from {}", NODES[self.outsider]));
                cluster.network.block(self.leader, self.outsider);
                cluster.network.block(self.outsider, self.leader);
                self.next = Some(Step::Drain);
            }
            Some(Step::Drain) if elapsed >= DRAIN_AFTER && cluster.is_serving(self.follower) => {
                // It is not killed, because after a crash a node waits for its clock for longer than the lease.
                cluster.restart(self.follower);
                self.next = Some(Step::Isolate);
            }
            Some(Step::Isolate) if !cluster.is_serving(self.follower) => {
                base::sometimes!("a leader was isolated while its last follower restarted");
                cluster.isolate(self.leader);
                self.next = None;
            }
            _ => {}
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.reconnect(self.leader);
    }

    fn echoes(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn lasts(&self, _: &Rng) -> Duration {
        Duration::from_secs(5)
    }
}
