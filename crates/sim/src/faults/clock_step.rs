//! Clocks are set by an hour or more. A wrong time must reach no stored bound, and a lasting one must be followed (CL3,
//! CL5).

use std::time::Duration;

use base::env::{PhysicalClock as _, Rng};

use super::{Dice, Fault, Part};
use crate::clock::SimClock;
use crate::cluster::{CLOCK_STEP_WAIT, Cluster};
use crate::net::Host;
use crate::time;

const HOUR: i64 = 3_600_000_000_000;

/// The clocks of one, several or all machines are wrong for some seconds. Their nodes go on serving.
struct BriefStep {
    nodes: Vec<Host>,
    by: i64,
    repair_at: Duration,
    /// The nodes whose clocks are wrong now.
    stepped: Vec<Host>,
}

/// An outage: all clocks are set forward for good, one after the other.
struct LastingStep {
    nodes: Vec<Host>,
    by: i64,
    /// The nodes whose clocks are still to be set, and when the next one is.
    waiting: Vec<Host>,
    next_at: Duration,
}

/// An outage: a machine boots with a clock that is far ahead.
struct WrongBoot {
    node: Host,
    by: i64,
}

pub fn draw_brief(dice: &Dice) -> Box<dyn Fault> {
    let mut nodes = dice.nodes();
    nodes.truncate(1 + dice.node());
    let by = if dice.rng.below(3) == 0 { -size(&dice.rng) } else { size(&dice.rng) };
    Box::new(BriefStep { nodes, by, repair_at: Duration::MAX, stepped: Vec::new() })
}

pub fn draw_lasting(dice: &Dice) -> Box<dyn Fault> {
    Box::new(LastingStep {
        nodes: dice.nodes(),
        by: size(&dice.rng),
        waiting: Vec::new(),
        next_at: Duration::ZERO,
    })
}

pub fn draw_wrong_boot(dice: &Dice) -> Box<dyn Fault> {
    Box::new(WrongBoot { node: dice.node(), by: size(&dice.rng) })
}

impl Fault for BriefStep {
    // A machine that boots with the wrong time while no other node answers cannot notice it.
    fn parts(&self) -> Vec<(Host, Part)> {
        let parts = [Part::Clock, Part::Process, Part::Disk];
        self.nodes.iter().flat_map(|node| parts.map(|part| (*node, part))).collect()
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        self.repair_at = time::now() + CLOCK_STEP_WAIT / 2;
        self.stepped = self.nodes.iter().copied().filter(|node| cluster.is_serving(*node)).collect();
        self.stepped.iter().for_each(|node| step(cluster, *node, self.by));
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        if time::now() >= self.repair_at {
            self.end(cluster);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for node in std::mem::take(&mut self.stepped) {
            step(cluster, node, -self.by);
            if is_bound_ahead(cluster, node) {
                cluster.report(node, "has stored a bound after a wrong step of its clock (CL3)");
            }
        }
    }

    // Steps in close succession would count as one that lasts.
    fn echoes(&self) -> Duration {
        Duration::from_secs(3)
    }
}

impl Fault for LastingStep {
    fn parts(&self) -> Vec<(Host, Part)> {
        self.nodes.iter().map(|node| (*node, Part::Clock)).collect()
    }

    fn begin(&mut self, _: &mut Cluster) {
        self.waiting.clone_from(&self.nodes);
    }

    fn tick(&mut self, cluster: &mut Cluster) {
        if time::now() >= self.next_at
            && let Some(node) = self.waiting.pop()
        {
            step(cluster, node, self.by);
            self.next_at = time::now() + Duration::from_millis(700);
        }
    }

    fn end(&mut self, cluster: &mut Cluster) {
        for node in &self.nodes {
            if !is_bound_ahead(cluster, *node) {
                cluster.report(*node, "has not followed a lasting step of all clocks (CL3)");
            }
        }
    }

    fn takes_effect_after(&self) -> Duration {
        CLOCK_STEP_WAIT
    }
}

impl Fault for WrongBoot {
    fn parts(&self) -> Vec<(Host, Part)> {
        vec![(self.node, Part::Process), (self.node, Part::Clock)]
    }

    fn begin(&mut self, cluster: &mut Cluster) {
        cluster.excuse(self.node);
        cluster.cut_power(self.node);
        step(cluster, self.node, self.by);
        cluster.start(self.node);
    }

    fn end(&mut self, cluster: &mut Cluster) {
        step(cluster, self.node, -self.by);
        cluster.end_excuse(self.node);
        if is_bound_ahead(cluster, self.node) {
            cluster.report(self.node, "has stored a bound after a start with a wrong clock (CL5)");
        }
    }
}

/// An hour, a day or a year, in nanoseconds.
fn size(rng: &Rng) -> i64 {
    HOUR * [1, 24, 24 * 365][rng.below(3) as usize]
}

fn step(cluster: &mut Cluster, node: Host, by: i64) {
    let ahead = cluster.clock(node).ahead() + by;
    cluster.set_clock(node, ahead);
}

/// Whether the bound on the node's disk shows a step forward.
fn is_bound_ahead(cluster: &Cluster, node: Host) -> bool {
    let limit = SimClock::default().wall().saturating_add_signed(HOUR / 2);
    server::stored_bound(&cluster.disk(node).log).is_ok_and(|bound| bound.wall > limit)
}
