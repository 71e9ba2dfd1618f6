//! Draws the thresholds of the nodes from the seed, so that the small tables of a run reach the code for large data.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Rng;
use base::thresholds::{Draw, DrawError};

use crate::faults::Outage;
use crate::{Options, world};

/// With tiny batches, a statement needs a round trip for every few rows. On a slower network it would miss the time
/// limits of a run, so such runs test the defaults.
const LATENCY_MAX: Duration = Duration::from_millis(10);

/// For the same reason, if a round of a log takes seconds: with one small entry in each round, the background work of the
/// nodes alone would fill the log of the system's range.
const SLOW_QUORUM_PINS: &str = "raft.entries_in_flight=default,raft.entry_bytes=default";

/// If the workload `vectors` is named, its small table gets many cells, and is measured and trained in the background.
const VECTOR_PINS: &str = "ddl.vector_cell_rows=2,vector.check_changes=30,vector.background_training_rows=16,vector.training_round=2000";

/// When Raft groups change, or when replica leases do.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Changes {
    /// Never.
    Off,
    /// As in a real cluster.
    ByLoad,
    /// All the time, until the clients are done.
    Forced,
}

/// What changes by load in a real cluster.
struct Mechanism {
    changes: Changes,
    /// The threshold that turns it off.
    setting: &'static str,
    /// The pins that make it work whatever the load is.
    forced: &'static str,
}

fn mechanisms(options: &Options) -> [Mechanism; 2] {
    let usual = if options.has_one_check() { Changes::ByLoad } else { Changes::Forced };
    let usual = if options.original { Changes::Off } else { usual };
    [
        Mechanism {
            changes: options.raft_groups.unwrap_or(usual),
            setting: "kv.raft_groups.enabled",
            forced: "test.forced_regrouping=1",
        },
        Mechanism {
            changes: options.replica_leases.unwrap_or(usual),
            setting: "kv.replica_leases.enabled",
            forced: "test.forced_replica_leases=1,test.forced_marks=1",
        },
    ]
}

static ARE_DRAWN: AtomicBool = AtomicBool::new(false);

/// Sets the thresholds of the process. Call it before a node starts.
///
/// # Errors
/// If a pin is wrong.
pub fn draw(options: &Options) -> Result<(), DrawError> {
    apply(options, true)
}

/// Lets Raft groups and replica leases come to rest. While they change all the time, some replica is always on its way,
/// and a sick holder delays writes again and again.
///
/// # Errors
/// As for [`draw`].
pub fn end_forced_changes(options: &Options) -> Result<(), DrawError> {
    let is_forced = mechanisms(options).iter().any(|it| it.changes == Changes::Forced);
    if is_forced { apply(options, false) } else { Ok(()) }
}

fn apply(options: &Options, is_forced: bool) -> Result<(), DrawError> {
    let is_fast = world::latency_max(options, &Rng::new(options.seed)) <= LATENCY_MAX
        && crate::regions::node_count(options).is_none();
    let are_drawn = is_fast && !options.default_thresholds && !options.original;
    ARE_DRAWN.store(are_drawn, Ordering::Relaxed);
    let pins = options.pin.clone().unwrap_or(Draw::from_environment()?.pins);
    let named = options.outage.as_deref().and_then(|name| Outage::named(name).ok());
    let has_slow_quorum =
        named.or(Outage::after_clients(options)).is_some_and(|outage| outage.has_slow_quorum);
    let pins = if has_slow_quorum { format!("{SLOW_QUORUM_PINS},{pins}") } else { pins };
    let has_vectors = options.workloads.iter().any(|name| name == "vectors");
    let pins = if has_vectors { format!("{VECTOR_PINS},{pins}") } else { pins };
    let pins = mechanisms(options).iter().fold(pins, |pins, it| match it.changes {
        Changes::Off => format!("{}=0,{pins}", it.setting),
        Changes::ByLoad => pins,
        Changes::Forced if is_forced => format!("{},{pins}", it.forced),
        Changes::Forced => format!("{},{pins}", it.forced.replace("=1", "=0")),
    });
    Draw { seed: are_drawn.then_some(options.seed), pins }.apply()
}

/// Whether this run has drawn its thresholds.
pub fn are_drawn() -> bool {
    ARE_DRAWN.load(Ordering::Relaxed)
}

/// The size of a table that needs `rows` to exceed a default threshold. A tenth is enough for most drawn ones.
pub fn scaled(rows: u64) -> u64 {
    if are_drawn() { rows / 10 } else { rows }
}
