//! A node applies log entries slowly and lags behind.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct SlowApply {
    node: Host,
    ms: u64,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(SlowApply { node: dice.node(), ms: [10, 100, 500][dice.rng.below(3) as usize] })
}

impl Fault for SlowApply {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Disk)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, format_args!("takes up to {} ms for each write to its data engine", self.ms));
        cluster.disk(self.node).pace.apply_ms.store(self.ms, Relaxed);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, "applies entries at normal speed");
        cluster.disk(self.node).pace.apply_ms.store(0, Relaxed);
    }

    /// A leaseholder answers when it has applied the command.
    fn round_trip(&self) -> Duration {
        Duration::from_millis(self.ms)
    }
}
