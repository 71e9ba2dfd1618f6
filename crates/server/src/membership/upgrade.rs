//! [`Upgrade`]: raises the cluster version when all nodes run a binary that knows it.
//!
//! Each node sees the [`Versions`] of the others on its connections, and takes two steps by itself:
//!
//! ```text
//!   all nodes want version v, or one has the minimum v     ─►  minimum = v   older binaries are kept out of this node
//!   all nodes have the minimum v, or one has v active      ─►  active = v    this node writes the formats of v
//! ```
//!
//! Each step is durable before other nodes learn of it. So when any node writes a new format, no node talks to an older
//! binary, and no older binary opens the disk of a node. One step would not do: a node could go back to its old binary
//! after another one has seen its new one, and stay connected to a third.
//!
//! This needs no range and no quorum, but a connection to every node that is listed.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::metrics::Registry;
use base::version::Version;
use base::{NodeId, ProcessId};
use rpc::{Network, NodeEntry, Versions};
use serde::{Deserialize, Serialize};
use storage::{Engine, Error};
use tokio_util::sync::CancellationToken;

use super::identity::{self, Identity};

/// Interval between two attempts if no other node has changed meanwhile.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// The task that raises the cluster version when all nodes run a binary that knows it.
pub struct Upgrade {
    /// The environment.
    pub env: Env,
    /// The engine with the identity of this node. The versions are stored with it.
    pub log: Arc<dyn Engine>,
    /// This node.
    pub identity: Identity,
    /// The other nodes.
    pub network: Network,
    /// See [`Config::hold_version`](crate::Config::hold_version).
    pub hold: Option<Version>,
    /// How long to wait for a founder that has never started.
    pub dead_after: Duration,
    /// Where the versions are reported.
    pub metrics: Registry,
}

/// The versions of the cluster, as one node sees them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionReport {
    /// Those of the node that answers.
    pub here: Versions,
    /// Those of all nodes; `None` for a node that does not answer.
    pub nodes: Vec<(NodeId, Option<Versions>)>,
}

/// What this node knows about the versions of all nodes.
pub fn report(network: &Network) -> VersionReport {
    let (me, here) = (network.me().node, network.versions());
    let of = |node| (node, if node == me { Some(here) } else { network.versions_of(node) });
    VersionReport { here, nodes: network.nodes().into_iter().map(|entry| of(entry.node)).collect() }
}

/// The newest version that a node with this binary and this option agrees to.
pub fn wanted(hold: Option<Version>) -> Version {
    hold.unwrap_or(Version::NEWEST).clamp(Version::OLDEST, Version::NEWEST)
}

/// Checks that a binary which knows these versions may join the cluster of a node.
///
/// # Errors
/// One line for the operator of the new node.
pub fn check_join(here: Versions, known: &RangeInclusive<Version>) -> Result<(), String> {
    let (Versions { active, minimum, .. }, oldest, newest) = (here, *known.start(), *known.end());
    if newest < minimum {
        return Err(format!(
            "the binary is too old: it knows versions up to {newest}, and the cluster needs version {minimum}"
        ));
    }
    if oldest > active {
        return Err(format!(
            "the binary is too new: it needs cluster version {oldest}, and the cluster has version {active}"
        ));
    }
    Ok(())
}

/// The versions of a node after its next step. `others` are those of all other nodes; `None` if one does not answer.
fn next(here: Versions, others: &[Option<Versions>]) -> Versions {
    let known = || others.iter().flatten();
    let any = |of: fn(&Versions) -> Version| known().map(of).fold(of(&here), Version::max);
    let all = |of: fn(&Versions) -> Version, own: Version| {
        others.iter().try_fold(own, |least, other| Some(least.min(of(other.as_ref()?))))
    };
    let minimum = any(|node| node.minimum).max(all(|node| node.wanted, here.wanted).unwrap_or(here.minimum));
    let minimum = minimum.min(here.newest);
    let active = any(|node| node.active).max(all(|node| node.minimum, minimum).unwrap_or(here.active));
    Versions { active: active.min(minimum), minimum, wanted: here.wanted.max(minimum), newest: here.newest }
}

impl Upgrade {
    /// Agrees to newer versions, and takes the first step. To be called when the start of the node has succeeded: a binary
    /// that cannot start must not keep the older one out.
    pub async fn begin(&self) {
        let here = self.network.versions();
        if let Some(hold) = self.hold.filter(|hold| *hold < here.minimum) {
            tracing::warn!("--hold-version {hold} comes too late: the node needs version {}", here.minimum);
        }
        let wanted = wanted(self.hold).max(here.minimum);
        if wanted != here.wanted {
            self.network.set_versions(Versions { wanted, ..here });
        }
        let help = "The newest cluster version that the binary of this node knows.";
        self.metrics.gauge("binary_version", &[], help).set(here.newest.0.into());
        self.step().await;
    }

    /// Runs until the newest version of this binary is active, or `stop`.
    pub async fn run(self, stop: CancellationToken) {
        let (mut links, mut nodes) = (self.network.watch_links(), self.network.watch_nodes());
        let upgrading = async {
            loop {
                self.step().await;
                if self.network.version().is_active(Version::NEWEST) {
                    return;
                }
                // `network` owns the senders, so these never fail.
                tokio::select! {
                    biased;
                    _ = links.changed() => {}
                    _ = nodes.changed() => {}
                    () = tokio::time::sleep(LOOK_EVERY) => {}
                }
            }
        };
        stop.run_until_cancelled(upgrading).await;
    }

    async fn step(&self) {
        if let Err(error) = self.try_step().await {
            tracing::warn!(%error, "cannot store a new cluster version");
        }
        let help = "The cluster version, as this node knows it.";
        self.metrics.gauge("cluster_version", &[], help).set(self.network.version().get().0.into());
    }

    async fn try_step(&self) -> Result<(), Error> {
        let others = self.network.nodes().into_iter().filter(|entry| self.is_awaited(entry));
        let others: Vec<_> = others.map(|entry| self.network.versions_of(entry.node)).collect();
        let before = self.network.versions();
        let after = next(before, &others);
        if after == before {
            return Ok(());
        }
        identity::store(&self.env, &self.log, &self.identity, after).await?;
        self.network.set_versions(after);
        if after.minimum > before.minimum {
            tracing::info!(version = %after.minimum, "binaries older than this version are kept out from now on");
        }
        if after.active > before.active {
            base::sometimes!("the cluster version was raised");
            tracing::info!(version = %after.active, "raised the cluster version");
        }
        Ok(())
    }

    /// Whether the upgrade needs this other node. A founder that has never started stays listed forever, but has no data.
    fn is_awaited(&self, entry: &NodeEntry) -> bool {
        let dead_after = crate::settings::DEAD_AFTER.setting_or(self.dead_after);
        let is_silent = || self.network.silent_for(entry.node).is_some_and(|silent| silent > dead_after);
        entry.node != self.identity.node && !(entry.process == ProcessId(0) && is_silent())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const OLD: Version = Version(4);
    const NEW: Version = Version(5);

    /// A new binary that agrees to the new version, on a disk with these versions.
    fn new(active: Version, minimum: Version) -> Versions {
        Versions { active, minimum, wanted: NEW, newest: NEW }
    }

    #[test]
    fn an_old_a_silent_or_a_holding_node_keeps_the_version() {
        let ready = new(OLD, OLD);
        for other in [Some(Versions::only(OLD)), None, Some(Versions { wanted: OLD, ..ready })] {
            assert_eq!(next(ready, &[Some(ready), other]), ready);
        }
        let holding = Versions { wanted: OLD, ..ready };
        assert_eq!(next(holding, &[Some(ready), Some(ready)]), holding);
        assert_eq!(next(holding, &[]), holding);
    }

    #[test]
    fn the_minimum_rises_first_and_a_late_node_follows() {
        let (ready, fenced, done) = (new(OLD, OLD), new(OLD, NEW), new(NEW, NEW));
        assert_eq!(next(ready, &[Some(ready), Some(ready)]), fenced);
        assert_eq!(next(fenced, &[Some(fenced), Some(ready)]), fenced);
        assert_eq!(next(fenced, &[Some(fenced), None]), fenced);
        assert_eq!(next(fenced, &[Some(fenced), Some(fenced)]), done);
        assert_eq!(next(Versions { wanted: OLD, ..ready }, &[Some(done), None]), done);
        assert_eq!(next(ready, &[]), done, "a cluster of one node");
    }

    #[test]
    fn a_binary_that_is_too_old_or_too_new_cannot_join() {
        assert_eq!(check_join(new(OLD, OLD), &(OLD..=OLD)), Ok(()));
        assert_eq!(check_join(new(NEW, NEW), &(NEW..=Version(7))), Ok(()));
        assert!(check_join(new(OLD, NEW), &(OLD..=OLD)).is_err_and(|why| why.contains("too old")));
        assert!(check_join(new(OLD, NEW), &(NEW..=NEW)).is_err_and(|why| why.contains("too new")));
    }

    /// Three nodes step in any order, on anything that the others have ever reported, and go back to the old binary
    /// whenever their disks allow it.
    #[test]
    fn no_old_binary_runs_once_a_node_writes_new_formats() {
        /// A node: 0 runs the old binary, 1 the new one, 2 has the new minimum, 3 has the new version active.
        fn versions(stage: usize) -> Versions {
            [Versions::only(OLD), new(OLD, OLD), new(OLD, NEW), new(NEW, NEW)][stage]
        }
        // For each node: its stage, and the highest one that it has reported.
        let mut open = vec![[(0, 0); 3]];
        let mut seen = BTreeSet::new();
        while let Some(nodes) = open.pop() {
            if !seen.insert(nodes) {
                continue;
            }
            let is_active = nodes.iter().any(|(stage, _)| *stage == 3);
            assert!(!is_active || nodes.iter().all(|(stage, _)| *stage >= 2), "{nodes:?}");
            for (me, (stage, highest)) in nodes.into_iter().enumerate() {
                let reports =
                    |other: usize| (0..=nodes[(me + other) % 3].1).map(versions).map(Some).chain([None]);
                let mut stages = if stage <= 1 { vec![0, 1] } else { vec![] };
                for others in reports(1).flat_map(|a| reports(2).map(move |b| [a, b])).filter(|_| stage > 0) {
                    let after = next(versions(stage), &others);
                    stages.push((0..4).find(|stage| versions(*stage) == after).expect("one of the stages"));
                }
                for stage in stages {
                    let mut after = nodes;
                    after[me] = (stage, highest.max(stage));
                    open.push(after);
                }
            }
        }
        assert!(seen.contains(&[(3, 3); 3]));
    }
}
