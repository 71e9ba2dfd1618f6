//! A write or a sync fails: the node must stop, because the content of its disk is unknown. It is restarted on a
//! working disk. Or a read fails once: the node must not treat that as "key not found".

use storage::fault::Call;

use super::{Dice, Fault, Part};
use crate::cluster::Cluster;
use crate::net::Host;

struct BrokenDisk {
    node: Host,
    log: bool,
    call: Call,
    calls: u64,
}

/// An outage: calls of one kind fail in both engines, also after each restart.
struct DeadDisk {
    node: Host,
    call: Call,
}

/// Makes a write fail.
pub fn draw(dice: &Dice) -> Box<dyn Fault> {
    draw_of(dice, Call::Write, 20)
}

/// Makes a sync or a read fail.
pub fn draw_worn(dice: &Dice) -> Box<dyn Fault> {
    // There are far more reads than syncs.
    let (call, soon) = [(Call::Sync, 10), (Call::Read, 2_000)][dice.rng.below(2) as usize];
    draw_of(dice, call, soon)
}

pub fn draw_dead(call: Call, dice: &Dice) -> Box<dyn Fault> {
    Box::new(DeadDisk { node: dice.node(), call })
}

fn draw_of(dice: &Dice, call: Call, soon: u64) -> Box<dyn Fault> {
    Box::new(BrokenDisk { node: dice.node(), log: dice.rng.below(2) == 0, call, calls: dice.rng.below(soon) })
}

impl Fault for BrokenDisk {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Disk), (self.node, Part::Process)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        let engine = if self.log { "log" } else { "data" };
        let what = format_args!(
            "has a broken disk: {:?} {} of the {engine} engine will fail",
            self.call, self.calls
        );
        cluster.note(self.node, what);
        cluster.excuse(self.node);
        cluster.disk(self.node).break_soon(self.log, self.call, self.calls);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.disk(self.node).cancel_failures();
        cluster.end_excuse(self.node);
    }
}

impl Fault for DeadDisk {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Disk), (self.node, Part::Process)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, format_args!("has a dead disk: {:?} fails from now on", self.call));
        cluster.excuse(self.node);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        for log in [true, false] {
            cluster.disk(self.node).break_soon(log, self.call, 0);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        cluster.note(self.node, "has a working disk");
        cluster.disk(self.node).cancel_failures();
        cluster.end_excuse(self.node);
    }
}
