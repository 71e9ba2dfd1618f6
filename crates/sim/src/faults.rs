//! Faults, and the plan that starts and ends them.
//!
//! Each run uses only some kinds of faults, so that each kind is also tested alone. A fault reserves parts of machines,
//! and a part can have one fault at a time: a disk may be slow while its node is isolated, but no process is killed
//! twice.

mod again;
mod ambush;
mod bad_clock;
mod blackout;
mod broken_disk;
pub mod clock_jump;
mod clock_step;
mod departure;
mod distance;
mod exile;
mod far_bad_clock;
mod fast_leader;
mod firewall;
mod frozen_machine;
mod full_disk;
mod held;
mod hung_disk;
mod isolation;
mod kill;
mod lone_learner;
mod lossy;
mod lost_answers;
mod lost_region;
mod one_way;
mod outages;
mod pause;
mod power;
mod restart;
mod set_back;
mod slow_apply;
mod slow_disk;
mod system_split;
mod torn_log;
mod torn_snapshot;
mod transfer;
mod turncoat;
mod understudy;
mod unruly;
mod usurper;

use std::time::Duration;

use base::env::Rng;

pub use self::outages::{Fate, Outage};
use crate::Options;
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

/// A temporary fault.
pub trait Fault {
    /// The parts that it reserves.
    fn parts(&self) -> Vec<(Host, Part)>;
    /// The node that it takes out of service, if any.
    fn victim(&self) -> Host {
        self.parts().first().map_or(0, |(node, _)| *node)
    }
    /// Starts the fault.
    fn begin(&mut self, cluster: &mut Cluster);
    /// Called at each tick during the fault.
    fn tick(&mut self, _: &mut Cluster) {}
    /// Ends the fault.
    fn end(&mut self, cluster: &mut Cluster);
    /// How long its parts stay reserved after its end.
    fn echoes(&self) -> Duration {
        Duration::ZERO
    }
    /// How long its last step, or the intended reaction of the nodes, takes to come. The check of progress goes on for
    /// that much longer.
    fn takes_effect_after(&self) -> Duration {
        Duration::ZERO
    }
    /// How much longer each round trip between nodes takes.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }
    /// The duration of the fault.
    fn lasts(&self, rng: &Rng) -> Duration {
        Duration::from_millis([200, 1500, 6000][rng.below(3) as usize] + rng.below(500))
    }
}

/// A part of a machine that a fault can reserve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Process,
    Network,
    Clock,
    Disk,
    Log,
    /// The data that the other nodes could rebuild.
    Backup,
    /// Its distance from the other machines.
    Place,
}

/// Creates a fault of one kind, with random parameters.
type Draw = fn(&Dice) -> Box<dyn Fault>;

const KINDS: &[(&str, Draw)] = &[
    ("kill", kill::draw),
    ("power", power::draw),
    ("blackout", blackout::draw),
    ("restart", restart::draw),
    ("usurper", usurper::draw),
    ("understudy", understudy::draw),
    ("hand-over", transfer::draw),
    ("departure", departure::draw),
    ("pause", pause::draw),
    ("isolation", isolation::draw),
    ("one-way", one_way::draw),
    ("held", held::draw),
    ("lossy", lossy::draw),
    ("clock-jump", clock_jump::draw),
    ("bad-clock", bad_clock::draw),
    ("slow-disk", slow_disk::draw),
    ("slow-apply", slow_apply::draw),
    ("broken-disk", broken_disk::draw),
    ("full-disk", full_disk::draw),
    ("worn-disk", broken_disk::draw_worn),
    ("unruly", unruly::draw),
    ("set-back", set_back::draw),
    ("torn-log", torn_log::draw),
    (FAST_LEADER, fast_leader::draw),
    (AMBUSH, ambush::draw),
];

/// Kinds that are not drawn, so that the other seeds keep their faults. A run has one of them beside the drawn kinds if
/// its function accepts the seed, but never with `--original`.
const BESIDE: &[(&str, fn(u64) -> bool, Draw)] = &[
    // Half of the seeds with the workload `advisory`.
    ("exile", |seed| seed % 43 % 8 == 3, exile::draw),
    ("closed-port", |seed| seed % 31 % 5 == 1, firewall::draw_closed_port),
    ("no-egress", |seed| seed % 37 % 7 == 4, firewall::draw_no_egress),
    ("closed-link", |seed| seed % 41 % 6 == 2, firewall::draw_closed_link),
    ("distance", |seed| seed % 43 % 9 == 7, distance::draw),
    ("clock-step", |seed| seed % 47 % 6 == 3, clock_step::draw_brief),
    ("frozen-machine", |seed| seed % 53 % 15 == 12, frozen_machine::draw),
    ("lost-answers", |seed| seed % 59 % 12 == 10, lost_answers::draw),
    ("torn-snapshot", |seed| seed % 79 % 16 == 14, torn_snapshot::draw),
    ("turncoat", |seed| seed % 61 % 15 == 11, turncoat::draw),
    ("system-split", |seed| seed % 71 % 4 == 3, system_split::draw),
    ("lone-learner", |seed| seed % 67 % 16 == 13, lone_learner::draw),
    ("hung-disk", |seed| (seed % 73).is_multiple_of(5), hung_disk::draw),
    // Each run with regions has these.
    ("region-cut", |_| false, lost_region::draw_cut),
    ("region-kill", |_| false, lost_region::draw_kill),
];

/// Each kind of fault, with the function that creates it.
fn all_kinds() -> impl Iterator<Item = (&'static str, Draw)> {
    KINDS.iter().copied().chain(BESIDE.iter().map(|(name, _, draw)| (*name, *draw)))
}

/// It needs a large `--max-offset` to do more than `kill`. So a run has it only if it is named.
const FAST_LEADER: &str = "fast-leader";
/// It keeps all other faults of the network away. So a run has it only if it is named.
const AMBUSH: &str = "ambush";

/// Draws the parameters of faults.
pub struct Dice {
    /// The random number generator.
    pub rng: Rng,
    /// The number of nodes.
    pub count: usize,
    /// The greatest allowed difference between two clocks.
    pub max_offset: Duration,
}

impl Dice {
    /// A random node.
    pub fn node(&self) -> Host {
        self.rng.below(self.count as u64) as usize
    }

    /// All nodes, in random order.
    pub fn nodes(&self) -> Vec<Host> {
        let mut nodes: Vec<Host> = (0..self.count).collect();
        for i in (1..nodes.len()).rev() {
            nodes.swap(i, self.rng.below(i as u64 + 1) as usize);
        }
        nodes
    }
}

/// Starts and ends the faults of a run.
pub struct Plan {
    dice: Dice,
    kinds: Vec<(&'static str, Draw)>,
    /// The greatest time between two faults, in milliseconds.
    gap_max: u64,
    /// See [`Options::fault_length`].
    length: Option<Duration>,
    next: Duration,
    /// Active faults, each with the time of its end.
    active: Vec<(Duration, Box<dyn Fault>)>,
    /// Parts that stay reserved after a fault, each with the end of that time.
    resting: Vec<(Duration, Vec<(Host, Part)>)>,
}

impl Plan {
    /// A plan with the kinds of `--faults`, or else with some random kinds. Those of `--without` are never used.
    ///
    /// # Errors
    /// If a kind is unknown.
    pub fn new(dice: Dice, options: &Options) -> Result<Plan, String> {
        let only = &options.faults[..];
        let without = &options.without[..];
        if let Some(unknown) =
            only.iter().chain(without).find(|name| all_kinds().all(|(kind, _)| kind != name.as_str()))
        {
            let known: Vec<&str> = all_kinds().map(|(name, _)| name).collect();
            return Err(format!("unknown fault `{unknown}`; the faults are {}", known.join(", ")));
        }
        let drawn = |name: &str| match only {
            [] if name.starts_with("region") => crate::regions::node_count(options).is_some(),
            [] => match BESIDE.iter().find(|(beside, ..)| *beside == name) {
                Some((_, runs, _)) => runs(options.seed) && !options.original,
                None => name != FAST_LEADER && name != AMBUSH && dice.rng.below(3) == 0,
            },
            _ => only.iter().any(|wanted| wanted == name),
        };
        let there = all_kinds().filter(|(name, _)| without.iter().all(|other| other != name));
        let kinds = there.filter(|(name, _)| drawn(name)).collect();
        let gap_max = options.fault_gap.unwrap_or([400, 1500, 5000][dice.rng.below(3) as usize]);
        let length = options.fault_length.map(Duration::from_millis);
        Ok(Plan { dice, kinds, gap_max, length, next: time::now(), active: Vec::new(), resting: Vec::new() })
    }

    /// A plan for work that must go on between its faults: they are short, and come one at a time. It has those of
    /// these kinds that `--faults` names, or else all of them.
    ///
    /// # Errors
    /// As [`Plan::new`].
    pub fn brief(dice: Dice, options: &Options, kinds: &[&str]) -> Result<Plan, String> {
        let plan = Plan::new(dice, options)?;
        let is_named = |name: &str| options.faults.is_empty() || options.faults.iter().any(|it| it == name);
        let kinds = all_kinds().filter(|(name, _)| kinds.contains(name) && is_named(name)).collect();
        let rng = &plan.dice.rng;
        let gap_max = options.fault_gap.unwrap_or([8_000, 30_000][rng.below(2) as usize]);
        let length = plan.length.or(Some(Duration::from_millis([200, 1_500][rng.below(2) as usize])));
        let next = time::now() + Duration::from_millis(rng.below(gap_max));
        Ok(Plan { kinds, gap_max, length, next, ..plan })
    }

    /// The names of the kinds.
    pub fn kinds(&self) -> String {
        let names: Vec<&str> = self.kinds.iter().map(|(name, _)| *name).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(", ") }
    }

    /// Starts and ends faults that are due.
    pub fn tick(&mut self, cluster: &mut Cluster) {
        self.end(cluster, time::now());
        self.active.iter_mut().for_each(|(_, fault)| fault.tick(cluster));
        if self.kinds.is_empty() || time::now() < self.next {
            return;
        }
        self.next = time::now() + Duration::from_millis(50 + self.dice.rng.below(self.gap_max));
        let (_, draw) = self.kinds[self.dice.rng.below(self.kinds.len() as u64) as usize];
        let mut fault = draw(&self.dice);
        let parts = fault.parts();
        self.resting.retain(|(until, _)| *until > time::now());
        let active = self.active.iter().flat_map(|(_, other)| other.parts());
        if active
            .chain(self.resting.iter().flat_map(|(_, parts)| parts).copied())
            .any(|part| parts.contains(&part))
        {
            return;
        }
        fault.begin(cluster);
        self.next += self.length.unwrap_or_default();
        let lasts = self.length.unwrap_or_else(|| fault.lasts(&self.dice.rng));
        self.active.push((time::now() + lasts, fault));
    }

    /// Ends all faults.
    pub fn end_all(&mut self, cluster: &mut Cluster) {
        self.end(cluster, Duration::MAX);
    }

    fn end(&mut self, cluster: &mut Cluster, by: Duration) {
        while let Some(i) = self.active.iter().position(|(until, _)| *until <= by) {
            let (_, mut fault) = self.active.remove(i);
            fault.end(cluster);
            self.resting.push((time::now() + fault.echoes(), fault.parts()));
        }
    }
}
