//! [`Outage`]: a fault of one node that lasts for the whole check of [`crate::progress`].

use super::{
    Draw, clock_step, distance, far_bad_clock, firewall, frozen_machine, isolation, kill, one_way, pause,
    power,
};

/// A fault under which the cluster must go on serving. Its *victim* is the node of the first part that it reserves.
pub struct Outage {
    /// For `--outage`.
    pub name: &'static str,
    /// Creates the fault.
    pub draw: Draw,
    /// What becomes of the victim.
    pub fate: Fate,
}

/// What becomes of the victim of an outage.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It must go on serving, like all other nodes.
    Serves,
    /// It must stop being ready, and lose its locks. After the fault it must serve again.
    Returns,
    /// The same, but the fault never ends.
    Lost,
}

const OUTAGES: &[Outage] = &[
    Outage { name: "closed-port", draw: firewall::draw_closed_port, fate: Fate::Returns },
    Outage { name: "no-egress", draw: firewall::draw_no_egress, fate: Fate::Returns },
    Outage { name: "closed-link", draw: firewall::draw_closed_link, fate: Fate::Serves },
    Outage { name: "power", draw: power::draw, fate: Fate::Lost },
    Outage { name: "isolation", draw: isolation::draw, fate: Fate::Returns },
    Outage { name: "one-way", draw: one_way::draw, fate: Fate::Serves },
    Outage { name: "pause", draw: pause::draw, fate: Fate::Returns },
    Outage { name: "kill", draw: kill::draw, fate: Fate::Returns },
    Outage { name: "distance", draw: distance::draw, fate: Fate::Serves },
    Outage { name: "far-bad-clock", draw: far_bad_clock::draw, fate: Fate::Returns },
    Outage { name: "clock-step", draw: clock_step::draw_brief, fate: Fate::Serves },
    Outage { name: "lasting-clock-step", draw: clock_step::draw_lasting, fate: Fate::Serves },
    Outage { name: "wrong-clock-at-boot", draw: clock_step::draw_wrong_boot, fate: Fate::Returns },
    Outage { name: "frozen-machine", draw: frozen_machine::draw, fate: Fate::Returns },
];

impl Outage {
    /// The outage with this name.
    ///
    /// # Errors
    /// If it is unknown.
    pub fn named(name: &str) -> Result<&'static Outage, String> {
        OUTAGES.iter().find(|outage| outage.name == name).ok_or_else(|| {
            let known: Vec<&str> = OUTAGES.iter().map(|outage| outage.name).collect();
            format!("unknown outage `{name}`; the outages are {}", known.join(", "))
        })
    }

    /// Consecutive seeds take the outages in turn. Each pass begins one later, so that an outage meets all the other
    /// settings that depend on a remainder of the seed.
    pub fn of_seed(seed: u64) -> &'static Outage {
        let count = OUTAGES.len() as u64;
        &OUTAGES[((seed % count + seed / count) % count) as usize]
    }
}
