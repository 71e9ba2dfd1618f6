//! Raft refuses some proposals of leaders, and reorders others.

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct Unruly {
    one_of: u64,
}

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(Unruly { one_of: [3, 20, 100][dice.rng.below(3) as usize] })
}

impl Fault for Unruly {
    fn parts(&self) -> Vec<(Host, Part)> {
        // Affects all leaders at once.
        vec![(0, Part::Log)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.note_all(format_args!("Raft refuses or delays one of {} entries", self.one_of));
        #[cfg(debug_assertions)]
        replica::misbehave(self.one_of);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.note_all("Raft accepts all entries in order again");
        #[cfg(debug_assertions)]
        replica::misbehave(0);
    }
}
