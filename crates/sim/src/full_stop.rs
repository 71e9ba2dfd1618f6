//! The check of an upgrade by a full stop, on disks whose stored cluster version was set back to 7.
//!
//! While one node stays away, no disk changes (FS1). Then it starts too, and machines lose power during the two steps.
//! No node may activate the version before all have the minimum (FS2), and all must serve in the end (FS4).

use std::sync::Arc;
use std::time::Duration;

use base::env::{Blocking, Env, Rng};
use base::version::Version;
use futures::FutureExt as _;
use rpc::Versions;
use server::membership::identity;
use storage::{Engine, Space};

use crate::clock::SimClock;
use crate::cluster::{Cluster, NODES};
use crate::process::Process;
use crate::world::step;
use crate::{invariants, time};

/// Longer than the shorter `--dead-after` of a run.
const ABSENCE: Duration = Duration::from_secs(5);
const POWER_CUTS: u32 = 6;

/// Runs the check on nodes that have just been started, and hold the oldest version. Returns a summary.
///
/// # Errors
/// If an invariant is violated.
pub fn check(cluster: &mut Cluster, rng: &Rng) -> Result<String, String> {
    let nodes = cluster.disks().len();
    let mut no_clients = Process::new();
    while !(0..nodes).all(|node| cluster.has_served(node))
        || invariants::replicated(&cluster.disks()).is_err()
    {
        step(cluster, &mut no_clients)?;
    }
    for node in 0..nodes {
        cluster.kill(node);
        set_version_back(Arc::new(cluster.disk(node).log.clone())).map_err(|error| error.to_string())?;
    }
    let content = |cluster: &Cluster| -> Vec<_> {
        let disks = (0..nodes).map(|node| cluster.disk(node));
        disks.map(|disk| (disk.log.dump(Space::Log), disk.data.dump(Space::Local))).collect()
    };
    let before = content(cluster);
    let absent = rng.below(nodes as u64) as usize;
    (0..nodes).filter(|node| *node != absent).for_each(|node| cluster.start(node));
    let mut run = |cluster: &mut Cluster, duration: Duration| -> Result<(), String> {
        let end = time::now() + duration;
        while time::now() < end {
            step(cluster, &mut no_clients)?;
            check_steps(cluster, nodes)?;
        }
        Ok(())
    };
    run(cluster, ABSENCE)?;
    if content(cluster) != before {
        return Err(format!("a disk has changed while {} was away (FS1)", NODES[absent]));
    }
    cluster.start(absent);
    for _ in 0..POWER_CUTS {
        run(cluster, Duration::from_millis(rng.below(500)))?;
        let node = rng.below(nodes as u64) as usize;
        cluster.cut_power(node);
        cluster.start(node);
    }
    while !(0..nodes).all(|node| cluster.is_serving(node)) || invariants::upgraded(cluster, nodes).is_err() {
        run(cluster, Duration::from_millis(10))?;
    }
    Ok(format!("{nodes} nodes were upgraded by a full stop"))
}

fn set_version_back(log: Arc<dyn Engine>) -> Result<(), storage::Error> {
    let env = Env::new(Arc::new(SimClock::default()), 0, Blocking::Inline);
    let identity = identity::load(&*log)?.expect("the node has served");
    let storing = identity::store(&env, &log, &identity, Versions::at(Version(7)));
    storing.now_or_never().expect("nothing delays this disk")
}

/// FS2.
fn check_steps(cluster: &Cluster, nodes: usize) -> Result<(), String> {
    let stored = (0..nodes).map(|node| identity::load_versions(&cluster.disk(node).log));
    let stored: Vec<Versions> = stored.collect::<Result<_, _>>().map_err(|error| error.to_string())?;
    if stored.iter().any(|it| it.active >= Version::OLDEST)
        && stored.iter().any(|it| it.minimum < Version::OLDEST)
    {
        return Err(format!(
            "a node has gone on while an old binary could start on another (FS2): {stored:?}"
        ));
    }
    Ok(())
}
