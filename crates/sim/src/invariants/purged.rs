//! A log is purged only up to an entry whose effects are durable in the data engine (T13). Otherwise a loss of power
//! at this moment would leave a replica that cannot be opened.

use std::error::Error;

use proto::wire::Durable;
use proto::wire::replication::{Applied, LogId};
use storage::keys::{self, RaftState, RangeState};
use storage::{Engine, Space};

use crate::cluster::Cluster;
use crate::disk::Disk;

/// Checks each replica on each disk.
///
/// # Errors
/// The first replica that violates this.
pub fn purged(cluster: &Cluster) -> Result<(), String> {
    for (node, (name, _)) in cluster.disks().into_iter().enumerate() {
        check(cluster.disk(node)).map_err(|error| format!("{name}: {error}"))?;
    }
    Ok(())
}

fn check(disk: &Disk) -> Result<(), Box<dyn Error>> {
    for range in replica::descriptors(&disk.data)? {
        let id = range.id;
        // During a snapshot's installation, the applied state is durable in its staged pieces.
        if disk.data.get_durable(Space::Local, &keys::range_state_key(id, RangeState::Replication))?.is_some()
        {
            continue;
        }
        let Some(purged) = disk.log.get(Space::Log, &keys::raft_state_key(id, RaftState::Purged))? else {
            continue;
        };
        let purged = LogId::decode(&purged)?.index;
        let durable =
            match disk.data.get_durable(Space::Local, &keys::range_state_key(id, RangeState::Applied))? {
                Some(applied) => Applied::decode(&applied)?.last.map_or(0, |last| last.index),
                None => 0,
            };
        if purged > durable {
            return Err(format!(
                "the log of {id} is purged up to {purged}, but only {durable} is durable (T13)"
            )
            .into());
        }
    }
    Ok(())
}
