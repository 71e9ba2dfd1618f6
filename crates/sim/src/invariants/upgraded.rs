//! After all faults, every node has stored the newest cluster version.

use base::version::Version;
use server::membership::identity::load_versions;

use crate::cluster::{Cluster, NODES};

/// Checks the disks of this many nodes.
///
/// # Errors
/// The first node that violates this.
pub fn upgraded(cluster: &Cluster, nodes: usize) -> Result<(), String> {
    for (node, name) in NODES.iter().enumerate().take(nodes) {
        let versions = load_versions(&cluster.disk(node).log).map_err(|error| format!("{name}: {error}"))?;
        if versions.active != Version::NEWEST {
            return Err(format!("{name} must have the newest cluster version, but has {versions:?}"));
        }
    }
    Ok(())
}
