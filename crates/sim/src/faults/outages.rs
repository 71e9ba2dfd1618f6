//! [`Outage`]: a fault that lasts for the whole check of [`crate::progress`], with its stated fate.
//!
//! A node survives a short fault on its reserves: a lease, the stored bound of its clock, a timeout that has not come yet.
//! So each kind of fault also has such a form that never ends. [`Outage::list`] fails if one has none.

use std::time::Duration;

use base::env::Rng;
use storage::fault::Call;

use super::Fate::{Halts, Keeps, Lost, Reads, Returns, Serves, Wavers};
use super::again::{self, Then};
use super::{
    Draw, bad_clock, blackout, broken_disk, clock_jump, clock_step, departure, distance, far_bad_clock,
    fast_leader, firewall, frozen_machine, full_disk, held, hung_disk, isolation, kill, lone_learner, lossy,
    lost_answers, lost_region, one_way, pause, power, restart, set_back, slow_apply, slow_disk, system_split,
    torn_log, torn_snapshot, transfer, turncoat, understudy, unruly, usurper,
};
use crate::Options;

/// A fault that does not end until its fate has been checked.
pub struct Outage {
    /// For `--outage`. It is the endless form of the kind of fault with this name.
    pub name: &'static str,
    /// Creates the fault.
    pub draw: Draw,
    /// What becomes of the cluster, and of the fault's victim.
    pub fate: Fate,
    /// The time within which each healthy node serves logins, reads and writes, also of rows that the victim had locked.
    pub serves_within: Duration,
    /// Some ranges need seconds for each round of their log.
    pub has_slow_quorum: bool,
    /// The clocks pass the time for which the record of a job is kept after its end.
    pub expires_jobs: bool,
    /// Other kinds whose endless form it is too.
    stands_for: &'static [&'static str],
}

/// What must happen under an outage. With the first five, all nodes but the victim serve, and jobs go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The victim serves too.
    Serves,
    /// Also, the victim is ready all the time, its sessions keep their locks, and leaderships do not go to and fro.
    Keeps,
    /// The victim comes and goes. After the fault it serves again.
    Wavers,
    /// The victim stops being ready, and loses its locks. After the fault it serves again.
    Returns,
    /// The same, but it never returns.
    Lost,
    /// All nodes stay ready and serve logins and reads. Writes fail with 53100. After the fault all nodes serve again.
    Reads,
    /// No write succeeds. After the fault all nodes serve again.
    Halts,
}

/// The number of outages at the beginning of [`OUTAGES`] that seeds take in turn.
const IN_TURN: usize = 14;

const OUTAGES: &[Outage] = &[
    outage("closed-port", firewall::draw_closed_port, Returns),
    outage("no-egress", firewall::draw_no_egress, Returns),
    outage("closed-link", firewall::draw_closed_link, Serves),
    outage("power", power::draw, Lost).also(&["exile"]),
    outage("isolation", isolation::draw, Returns).also(&["ambush", "exile"]),
    outage("one-way", one_way::draw, Serves),
    outage("pause", pause::draw, Returns).also(&["exile"]),
    outage("kill", kill::draw, Returns),
    outage("distance", distance::draw, Serves),
    outage("far-bad-clock", far_bad_clock::draw, Returns),
    outage("clock-step", clock_step::draw_brief, Serves),
    outage("lasting-clock-step", clock_step::draw_lasting, Serves).also(&["clock-step"]).expiring_jobs(),
    outage("wrong-clock-at-boot", clock_step::draw_wrong_boot, Returns),
    outage("frozen-machine", frozen_machine::draw, Returns),
    // Disks.
    outage("hung-disk", hung_disk::draw, Returns),
    outage("all-disks-hung", hung_disk::draw_all, Halts),
    outage("full-disk", full_disk::draw, Returns),
    outage("all-disks-full", full_disk::draw_all, Reads),
    outage("slow-disk", slow_disk::draw_crawling, Keeps),
    outage("all-disks-slow", slow_disk::draw_all, Keeps),
    outage("slow-apply", slow_apply::draw, Serves),
    outage("broken-disk", |dice| broken_disk::draw_dead(Call::Write, dice), Returns),
    outage("worn-disk", |dice| broken_disk::draw_dead(Call::Sync, dice), Returns),
    outage("unreadable-disk", |dice| broken_disk::draw_dead(Call::Read, dice), Returns).also(&["worn-disk"]),
    outage("torn-log", |dice| again::draw(torn_log::draw, Then::Repeat, dice), Wavers),
    outage("torn-snapshot", |dice| again::draw(torn_snapshot::draw, Then::Repeat, dice), Wavers),
    outage("set-back", |dice| again::draw(set_back::draw, Then::End, dice), Wavers),
    // Processes and clocks.
    outage("blackout", blackout::draw, Halts),
    outage("crash-loop", |dice| again::draw(kill::draw, Then::Repeat, dice), Wavers).also(&["kill"]),
    outage("restart", |dice| again::draw(restart::draw, Then::Repeat, dice), Wavers),
    outage("hand-over", |dice| again::draw(transfer::draw, Then::Repeat, dice), Serves),
    outage("departure", departure::draw, Wavers),
    outage("system-split", |dice| again::draw(system_split::draw, Then::Repeat, dice), Serves),
    outage("unruly", unruly::draw, Serves),
    outage("clock-jump", |dice| again::draw(clock_jump::draw, Then::Repeat, dice), Serves),
    outage("bad-clock", bad_clock::draw, Returns),
    // Cuts.
    outage("held", held::draw, Serves),
    outage("lossy", lossy::draw, Serves),
    outage("lost-answers", |dice| again::draw(lost_answers::draw, Then::Repeat, dice), Serves),
    outage("flapping", |dice| again::draw(isolation::draw, Then::Repeat, dice), Wavers).also(&["isolation"]),
    outage("usurper", |dice| again::draw(usurper::draw, Then::Stay, dice), Returns),
    outage("turncoat", |dice| again::draw(turncoat::draw, Then::Stay, dice), Returns),
    outage("fast-leader", |dice| again::draw(fast_leader::draw, Then::Stay, dice), Returns),
    // One of the other nodes is down for the first 6 s.
    // The first round begins up to 6 s before the cut, while one of the nodes that must serve is still down.
    // After the cut, some ranges have no quorum without the slow disk. Four nodes queue for the same rows, each commit
    // has up to three log entries, and each entry waits for up to two syncs of 1.5 s. The last node of that queue then
    // writes two single rows, each with one entry.
    // Readiness fits into a round: a node starts after 6 s, looks for the victim for 5 s, and waits 30 s for its ranges (R2).
    outage("understudy", |dice| again::draw(understudy::draw, Then::Stay, dice), Wavers)
        .within(6 + (4 * 3 + 2) * 3)
        .slow_quorum(),
    outage("lone-learner", lone_learner::draw, Wavers),
    outage("region-cut", lost_region::draw_cut, Returns),
    outage("region-kill", lost_region::draw_kill, Lost),
];

const fn outage(name: &'static str, draw: Draw, fate: Fate) -> Outage {
    Outage {
        name,
        draw,
        fate,
        serves_within: Duration::from_secs(10),
        has_slow_quorum: false,
        expires_jobs: false,
        stands_for: &[],
    }
}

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

    /// The outage that follows the other checks of a run, unless it has regions or its options choose what it does.
    ///
    /// Consecutive seeds take the first outages in turn. Each pass begins one later, so that an outage meets all the
    /// other settings that depend on a remainder of the seed. Half of the seeds draw one of the others instead, from a
    /// generator of their own, so that no other choice depends on the list.
    pub fn after_clients(options: &Options) -> Option<&'static Outage> {
        let is_chosen = options.original || !options.faults.is_empty() || !options.workloads.is_empty();
        if options.has_one_check() || is_chosen || crate::regions::node_count(options).is_some() {
            return None;
        }
        let (seed, count) = (options.seed, IN_TURN as u64);
        let rng = Rng::new(seed ^ (1 << 62));
        if options.outages_in_turn || rng.below(2) == 0 {
            return Some(&OUTAGES[((seed % count + seed / count) % count) as usize]);
        }
        let others: Vec<&Outage> =
            OUTAGES[IN_TURN..].iter().filter(|outage| !outage.name.starts_with("region")).collect();
        Some(others[rng.below(others.len() as u64) as usize])
    }

    /// A line for each outage: its name, its fate, and the seconds within which the healthy nodes serve.
    ///
    /// # Errors
    /// If a kind of fault has no outage.
    pub fn list() -> Result<Vec<String>, String> {
        let has_form = |kind: &str| {
            OUTAGES.iter().any(|outage| outage.name == kind || outage.stands_for.contains(&kind))
        };
        if let Some((kind, _)) = super::all_kinds().find(|(kind, _)| !has_form(kind)) {
            return Err(format!(
                "the fault `{kind}` has no form that never ends: add one to faults/outages.rs"
            ));
        }
        let line =
            |outage: &Outage| format!("{} {:?} {}", outage.name, outage.fate, outage.serves_within.as_secs());
        Ok(OUTAGES.iter().map(line).collect())
    }

    const fn slow_quorum(self) -> Outage {
        Outage { has_slow_quorum: true, ..self }
    }

    const fn expiring_jobs(self) -> Outage {
        Outage { expires_jobs: true, ..self }
    }

    const fn within(self, seconds: u64) -> Outage {
        Outage { serves_within: Duration::from_secs(seconds), ..self }
    }

    const fn also(self, stands_for: &'static [&'static str]) -> Outage {
        Outage { stands_for, ..self }
    }
}
