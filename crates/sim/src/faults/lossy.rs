//! The connection from one node to another is slow or loses packets, which TCP sends again.

use std::time::Duration;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct Lossy {
    from: Host,
    to: Host,
    percent: u64,
    slow: Duration,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let nodes = dice.nodes();
    let (percent, slow) =
        ([0, 5, 30][dice.rng.below(3) as usize], Duration::from_millis(dice.rng.below(300)));
    Box::new(Lossy { from: nodes[0], to: nodes[1], percent, slow })
}

impl Fault for Lossy {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.from, Part::Network)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        let (to, percent, slow) = (self.to + 1, self.percent, self.slow);
        let slow_ms = slow.as_millis();
        cluster.note(
            self.from,
            format_args!("sends to n{to} with {slow_ms} ms delay and {percent} % packet loss"),
        );
        cluster.network.change(self.from, self.to, |path| (path.lossy, path.slow) = (percent, slow));
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.note(self.from, format_args!("sends to n{} normally again", self.to + 1));
        cluster.network.change(self.from, self.to, |path| (path.lossy, path.slow) = (0, Duration::ZERO));
    }

    /// A packet that is lost is sent again after 200 ms, and then after twice that each time.
    fn round_trip(&self) -> Duration {
        self.slow + Duration::from_millis(10 * self.percent)
    }
}
