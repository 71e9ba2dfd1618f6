//! A node is away for so long that the others take it for lost, and free its advisory locks. Then it returns.

use std::time::Duration;

use base::env::Rng;

use super::{Dice, Draw, Fault, Part, isolation, pause, power};
use crate::cluster::Cluster;
use crate::net::Host;

/// Another fault, which lasts longer.
struct Exile(Box<dyn Fault>);

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    let ways: [Draw; 4] = [isolation::draw, isolation::draw, pause::draw, power::draw];
    Box::new(Exile(ways[dice.rng.below(4) as usize](dice)))
}

impl Fault for Exile {
    /// It also reserves a part that all exiles share: with two nodes away, no lock could be freed.
    fn parts(&self) -> Vec<(Host, Part)> {
        [self.0.parts(), vec![(0, Part::Backup)]].concat()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.0.begin(cluster);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        self.0.end(cluster);
    }

    fn echoes(&self) -> Duration {
        Duration::from_secs(10)
    }

    /// It may return just before the revocation, during it, or after it.
    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_millis(13_000 + rng.below(9_000))
    }
}
