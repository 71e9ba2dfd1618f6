//! Runs one seed: creates the nodes, clients and faults, advances simulated time, and checks the invariants.

use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use server::placement::Limits;

use crate::bucket::Bucket;
use crate::client::{self, Phase, Shared, Splits};
use crate::cluster::{Cluster, NODES, Settings};
use crate::faults::{Dice, Outage, Plan, clock_jump};
use crate::journal::Journal;
use crate::net::Network;
use crate::process::Process;
use crate::{Options, invariants, panics, progress, regions, thresholds, time, workload};

const CLIENTS: [&str; 5] = ["c1", "c2", "c3", "c4", "c5"];
/// How long faults happen, after the tables have been created.
const FAULTS_FOR: Duration = Duration::from_secs(25);
/// A run that takes longer, in simulated time, hangs.
const LENGTH_MAX: Duration = Duration::from_secs(300);

/// Runs a seed. Returns a summary, or the first violation.
pub fn run(options: &Options, journal: &Rc<Journal>) -> Result<String, String> {
    #[cfg(debug_assertions)]
    range::serving_checker::watch();
    #[cfg(debug_assertions)]
    replica::lease_checker::watch();
    storage::mvcc::check_whole_dead_spans();
    admission::checker::watch();
    let rng = Rng::new(options.seed);
    let temp = tempfile::tempdir().map_err(|e| format!("cannot create a temporary directory: {e}"))?;
    let hosts = NODES.into_iter().chain(["clients"]).collect();
    let network = Network::new(hosts, latency_max(options, &rng), rng.child());
    // A fourth node can replace one that is away for long.
    let nodes = options.nodes.or(regions::node_count(options)).unwrap_or(3 + rng.below(2)) as usize;
    let has_regions = regions::node_count(options).is_some();
    if has_regions {
        regions::spread(&network, nodes);
    }
    let dead_after = Duration::from_secs([3, 300][rng.below(2) as usize]);
    // If clocks may differ by more than the time of a failover, the run tests whether a new leader respects earlier
    // reads (T7).
    let max_offset =
        Duration::from_millis(options.max_offset.unwrap_or(if options.seed % 3 == 2 { 2_500 } else { 250 }));
    // In half of the runs, ranges are split by size or load all the time. In all runs, they are merged soon.
    let (bytes, requests) = match options.seed % 4 {
        0 => (20_000, Some(0)),
        3 => (100_000, Some(30)),
        _ => (1 << 40, None),
    };
    // In some of the other runs, a few requests fill a node.
    let cores = if options.seed % 8 == 2 { 0.002 } else { 1.0 };
    let range_limits = Limits { bytes, requests, merge_after: Duration::from_secs(1), ..Limits::default() };
    let upgrades = has_upgrade(options);
    // In most runs, replicas hibernate between two heartbeats, or between two writes.
    let hibernate_after = Duration::from_millis([5_000, 5, 5_000, 50, 20][(options.seed % 5) as usize]);
    // The other runs have the deadlines of a real node.
    let needs_old_versions = options.workloads.iter().any(|name| name == "cut-off-served");
    let collects = options.seed % 11 < 8 && !options.original && !needs_old_versions;
    // With slices of eight keys, a commit of more than 64 is open.
    let is_sliced = options.workloads.iter().any(|name| name == "bulk") || options.seed % 13 < 6;
    let slice_keys = if is_sliced && !options.original { 8 } else { admission::SLICE_KEYS };
    let settings = Settings {
        slice_keys,
        dead_after,
        max_offset,
        hibernate_after,
        range_limits,
        cores,
        upgrades,
        collects,
        has_regions,
        log_bytes_max: options.raft_log_bytes,
    };
    let settings = if options.garbage { crate::garbage::settings(settings) } else { settings };
    let max_offset = settings.max_offset;
    // A generator of their own, so that runs without backups do not depend on what these draw.
    let backup_rng = Rng::new(!options.seed);
    let bucket = Bucket::new(backup_rng.child());
    let mut cluster =
        Cluster::new(network.clone(), bucket.clone(), journal.clone(), temp.path(), &rng, nodes, settings);
    for node in 0..nodes {
        cluster.set_clock(node, clock_jump::ahead(&rng, max_offset));
        if options.seed % 4 == 1 {
            // Leases allow the rates of two clocks to differ by a tenth (T7a).
            let drawn = (options.seed / 4 + 1).wrapping_mul(7919 * (node as u64 + 1)) % 90;
            cluster.set_fast(node, drawn as i64 * 1000 - 45_000);
        }
        cluster.start(node);
    }
    let check_progress = |cluster: &mut Cluster, outage: &Outage| {
        let dice = Dice { rng: rng.child(), count: nodes, max_offset };
        match progress::check(cluster, outage, &dice, journal) {
            Ok(slowest) => Ok(format!("outage {}: served within {} ms", outage.name, slowest.as_millis())),
            Err(why) => Err(format!("outage {}: {why}", outage.name)),
        }
    };
    if options.garbage {
        return crate::garbage::check(&mut cluster, journal, &rng);
    }
    if options.full_stop {
        return crate::full_stop::check(&mut cluster, &rng);
    }
    if options.record_collection {
        return crate::record_collection::check(&mut cluster, journal, &rng);
    }
    if let Some(name) = &options.outage {
        let outage = Outage::named(name)?;
        let mut no_clients = Process::new();
        while !(0..nodes).all(|node| cluster.has_served(node))
            || invariants::replicated(&cluster.disks()).is_err()
        {
            step(&mut cluster, &mut no_clients)?;
        }
        return check_progress(&mut cluster, outage);
    }
    let backup = workload::Backup::new(&bucket, cluster.had_full_disk.clone(), temp.path(), &backup_rng);
    let workloads = workload::choose(&rng, options, backup)?;
    let names: Vec<&str> = workloads.iter().map(|(name, _)| *name).collect();
    cluster.follows_exports.set(names.contains(&"export"));
    let has_builds = names.contains(&"online-ddl");
    let names = names.join(", ");
    // Frequent splits test whether new ranges respect earlier reads.
    let splits = if options.many_splits || options.seed % 8 == 5 {
        Splits { one_of: 10, max: 50 }
    } else {
        Splits { one_of: 200, max: 6 }
    };
    let shared = Rc::new(Shared::new(workloads, nodes, splits, &cluster, journal.clone()));
    let mut clients = Process::new();
    while has_regions && !(0..nodes).all(|node| cluster.has_served(node)) {
        step(&mut cluster, &mut clients)?;
    }
    clients.spawn(client::create_tables(shared.clone(), rng.child()));
    for name in CLIENTS {
        clients.spawn(client::work(name, shared.clone(), rng.child()));
    }
    clients.spawn(client::check_end(shared.clone(), rng.child()));
    // A generator of their own too, so that the seeds of `regressions.txt` keep their faults.
    let follower_rng = Rng::new(options.seed ^ (1 << 63));
    for position in 0..shared.workloads.len() {
        clients.spawn(client::follow(shared.clone(), position, follower_rng.child()));
    }

    let mut step = |cluster: &mut Cluster| {
        step(cluster, &mut clients)?;
        shared.wrong.take().map_or(Ok(()), Err)
    };
    while shared.phase.get() == Phase::Setup {
        step(&mut cluster)?;
    }
    let dice = Dice { rng: rng.child(), count: nodes, max_offset };
    let mut plan = Plan::new(dice, options)?;
    journal.note("", format_args!("── workloads: {names}; faults: {}", plan.kinds()));
    let end = time::now() + FAULTS_FOR;
    if upgrades {
        // The other nodes follow while the first faults happen.
        cluster.restart(0);
    }
    bucket.set_faulty(true);
    while time::now() < end {
        cluster.target = shared.workloads.iter().find_map(|(_, workload)| workload.target());
        plan.tick(&mut cluster);
        step(&mut cluster)?;
    }
    plan.end_all(&mut cluster);
    bucket.set_faulty(false);
    shared.phase.set(Phase::Recovery);
    journal.note("", "── all faults have ended");
    while shared.phase.get() != Phase::Over {
        step(&mut cluster)?;
    }
    thresholds::end_forced_changes(options).map_err(|error| error.to_string())?;
    invariants::tiling(&cluster.disks())?;
    if has_builds {
        cluster.leftovers.ask();
    }
    let until = time::now() + invariants::WHOLE_WITHIN;
    let replicated = if has_regions { invariants::stored_as_listed } else { invariants::replicated };
    while let Err(why) = replicated(&cluster.disks())
        .and_then(|()| invariants::upgraded(&cluster, nodes))
        .and_then(|()| cluster.leftovers.check())
        .and_then(|()| invariants::same_data_with_blocks(&cluster.disks()))
    {
        if time::now() > until {
            return Err(why);
        }
        step(&mut cluster)?;
    }
    let (succeeded, failed) = shared.steps.get();
    let (took, faults) = (time::now().as_secs(), plan.kinds());
    let drawn = if thresholds::are_drawn() { "drawn thresholds and " } else { "" };
    let summary = format!(
        "{names} with {drawn}faults {faults}: {succeeded} steps succeeded, {failed} failed, in {took} s"
    );
    let Some(outage) = Outage::after_clients(options) else { return Ok(summary) };
    // The clients of the workloads expect no more faults.
    drop(clients);
    Ok(format!("{summary}; {}", check_progress(&mut cluster, outage)?))
}

/// The first choice of a run. Like the others, it is drawn even if an option replaces it, so that the option changes no
/// later choice.
pub fn latency_max(options: &Options, rng: &Rng) -> Duration {
    Duration::from_millis(options.latency.unwrap_or([2, 10, 50][rng.below(3) as usize]))
}

/// Advances the whole simulation by one tick.
///
/// # Errors
/// If an invariant is violated, the run takes too long, or [`time::is_up`].
pub fn step(cluster: &mut Cluster, clients: &mut Process) -> Result<(), String> {
    time::advance();
    if time::is_up() {
        return Err("the time is up".to_owned());
    }
    let now = time::now();
    cluster.network.tick();
    let ticked = cluster.tick();
    clients.tick();
    // First, because a panic may be the reason why a node stops.
    if let Some(panic) = panics::first() {
        return Err(format!("a task has panicked: {panic}"));
    }
    ticked?;
    #[cfg(debug_assertions)]
    if let Some(broken) = range::serving_checker::wrong() {
        return Err(broken);
    }
    #[cfg(debug_assertions)]
    if let Some(broken) = replica::lease_checker::take_overlap().or(range::serving_checker::take_forgotten_read())
        // A low-water mark is computed from `--max-offset`, and a wrong one can show long after its clock was corrected.
        && cluster.clocks_right_since.get().is_zero()
    {
        return Err(broken);
    }
    if let Some(broken) = admission::checker::wrong() {
        return Err(broken);
    }
    if now.as_nanos().is_multiple_of(invariants::LOOK_EVERY.as_nanos()) {
        invariants::same_data(&cluster.disks())?;
        invariants::purged(cluster)?;
        if cluster.settings.has_regions {
            invariants::resident(&cluster.disks())?;
        }
    }
    if now > LENGTH_MAX { Err("the run does not end".to_owned()) } else { Ok(()) }
}

/// Whether the cluster begins at the version of the last release.
fn has_upgrade(options: &Options) -> bool {
    options.full_stop || (options.outage.is_none() && (options.seed % 7 == 6 || options.seed % 21 == 12))
}
