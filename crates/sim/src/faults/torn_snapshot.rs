//! A node is away until it may need snapshots. While it installs the first one, a write fails, and the node stops.
//! Its next start must finish the installation (CU2).

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

/// Longer than a leader waits for a silent follower.
const AWAY: Duration = Duration::from_secs(7);

struct TornSnapshot {
    node: Host,
    /// How many writes succeed after the mark.
    writes: u64,
    /// `None` while the node runs.
    returns_at: Option<Duration>,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(TornSnapshot { node: dice.node(), writes: dice.rng.below(3), returns_at: None })
}

impl Fault for TornSnapshot {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Disk), (self.node, Part::Process)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.excuse(self.node);
        cluster.kill(self.node);
        self.returns_at = Some(time::now() + AWAY);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        if self.returns_at.take_if(|at| *at <= time::now()).is_some() {
            cluster.start(self.node);
            cluster.note(self.node, format_args!("will fail at write {} of its next snapshot", self.writes));
            cluster.disk(self.node).tear_snapshot(Some(self.writes));
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.disk(self.node).tear_snapshot(None);
        cluster.disk(self.node).cancel_failures();
        cluster.end_excuse(self.node);
        if self.returns_at.is_some() {
            cluster.start(self.node);
        }
    }

    fn lasts(&self, _: &Rng) -> Duration {
        AWAY + Duration::from_secs(4)
    }
}
