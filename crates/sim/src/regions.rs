//! The regions of a run with `--regions`: which node is where, and how far they are apart.

use std::time::Duration;

use placement_planner::Locality;

use crate::Options;
use crate::net::{Host, Network};

/// The nodes take these regions in turn.
pub const REGIONS: [&str; 3] = ["eu", "us", "asia"];

const ROUND_TRIPS_MS: [[u64; 3]; 3] = [[0, 60, 220], [60, 0, 140], [220, 140, 0]];

/// One of so many seeds has regions, if no option says what to run.
const ONE_SEED_OF: u64 = 41;
/// These seeds take these workloads in turn.
const WORKLOADS: [&str; 4] =
    ["regions", "register,bank,region-tables", "region-residency", "append,region-survival"];

/// The options, with workloads for regions if it is the turn of their seed.
pub fn for_some_seeds(mut options: Options) -> Options {
    let is_special = options.original || options.has_one_check();
    let is_open = options.workloads.is_empty() && options.faults.is_empty() && options.nodes.is_none();
    if is_open && !is_special && options.seed % ONE_SEED_OF == ONE_SEED_OF - 1 {
        let names = WORKLOADS[(options.seed / ONE_SEED_OF) as usize % WORKLOADS.len()];
        options.workloads = names.split(',').map(str::to_owned).collect();
    }
    options
}

/// The number of nodes of a run with regions; `None` for other runs.
pub fn node_count(options: &Options) -> Option<u64> {
    if let Some(outage) = &options.outage {
        // An outage has one victim.
        return outage.starts_with("region").then_some(REGIONS.len() as u64);
    }
    let is_implied = options.workloads.iter().chain(&options.faults).any(|name| name.starts_with("region"));
    // A restricted range survives the loss of a disk only with three nodes at home.
    let is_restricted = options.workloads.iter().any(|name| name == "region-residency");
    let drawn = if is_restricted { 3 } else { 1 + options.seed % 9 / 3 };
    options.regions.or(is_implied.then_some(drawn)).map(|each| each * REGIONS.len() as u64)
}

/// The region of a node.
pub fn of(node: Host) -> &'static str {
    REGIONS[node % REGIONS.len()]
}

/// Its `--locality`. Each node has a zone of its own.
pub fn locality(node: Host) -> Locality {
    Locality::parse(&format!("region={},zone={node}", of(node))).expect("two pairs are a locality")
}

/// The round trip between two nodes, before the usual latency of the run is added.
pub fn round_trip(a: Host, b: Host) -> Duration {
    Duration::from_millis(ROUND_TRIPS_MS[a % REGIONS.len()][b % REGIONS.len()])
}

/// A text that may be stored only in this region. The invariant `resident` looks for it.
pub fn resident(region: &str) -> String {
    format!("resident-of-{region}")
}

/// Moves so many nodes to their regions. Clients stay near all nodes.
pub fn spread(network: &Network, nodes: usize) {
    for from in 0..nodes {
        for to in 0..nodes {
            network.change(from, to, |path| path.between_regions = round_trip(from, to) / 2);
        }
    }
}
