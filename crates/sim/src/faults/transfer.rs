//! A node transfers all of its leaderships and continues to run (T7). No statement of its clients may fail.

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct Transfer(Host);

pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    Box::new(Transfer(dice.node()))
}

impl Fault for Transfer {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.0, Part::Process)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.transfer_leaderships(self.0);
    }

    fn end(&mut self, _cluster: &mut Cluster) {}
}
