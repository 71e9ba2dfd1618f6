//! Handles a data directory that is an older copy, for example a restored backup: its replicas lack log entries that the
//! node has acknowledged, so they are quarantined.
//!
//! Each node remembers the last run of the other nodes and the readings of their clocks, also over a restart, and reports
//! them to a node that starts ([`rpc::LastClock`]). The node compares them with what was on its disk ([`DiskHistory`]).

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use replica::Store;
use rpc::{LastClock, Network, NodeEntry};
use storage::{Engine, Error};
use tokio_util::sync::CancellationToken;

use super::disk_history::DiskHistory;
use super::identity;
use crate::clock;

/// Interval between two writes of the readings of the other nodes' clocks.
const STORE_CLOCKS_EVERY: Duration = Duration::from_secs(2);

/// Why a node stops if other nodes refuse the id of its run. Its next start has a greater id.
const RUN_REFUSED: &str = "the other nodes remember a run of this node whose clock was ahead";

/// Whether a node that has failed for this reason must be started again, and will work then.
pub fn needs_restart(why: &str) -> bool {
    why.contains(RUN_REFUSED)
}

/// Quarantines the replicas if another node reports that the data directory is an older copy.
pub async fn watch(store: Store, network: Network, history: DiskHistory, stop: CancellationToken) {
    let (mut old, mut links) = (network.set_back(), network.watch_links());
    if !matches!(stop.run_until_cancelled(old.wait_for(|old| *old)).await, Some(Ok(_))) {
        return;
    }
    if !network.is_quarantined() {
        quarantine(&store, &network, &history).await;
    }
    let telling = async {
        // The leaders can be told when there are connections to them.
        while !store.quarantined().is_empty() && links.changed().await.is_ok() {
            store.tell_leaders();
        }
    };
    stop.run_until_cancelled(futures::future::join(telling, end_refused_run(&store, &network, &history)))
        .await;
}

/// Ends this run if the other nodes refuse its id. The id of a run is a time, and a lost run may have had a fast clock.
async fn end_refused_run(store: &Store, network: &Network, history: &DiskHistory) {
    let greater = network.greater_run().wait_for(Option::is_some).await.ok().and_then(|run| *run);
    let Some(run) = greater else { return };
    match history.skip(run).await {
        Ok(()) => store.fail(RUN_REFUSED),
        Err(error) => store.fail(&format!("cannot store the id of the next run: {error}")),
    }
}

/// Quarantines all replicas, because the data directory is an older copy. They will be rebuilt from the other nodes.
pub async fn quarantine(store: &Store, network: &Network, history: &DiskHistory) {
    tracing::warn!(
        "the data directory is an older copy of this node's data; its replicas will be rebuilt from the other nodes"
    );
    match store.quarantine_all().await {
        Ok(()) => {
            if let Err(error) = history.quarantined().await {
                tracing::warn!(%error, "the replicas may be rebuilt once more after the next start");
            }
        }
        Err(error) => tracing::error!(%error, "cannot quarantine the replicas of an old data directory"),
    }
    network.quarantined();
}

/// Stores the readings of the other nodes' clocks, until `stop`.
pub async fn keep_clocks(env: Env, log: Arc<dyn Engine>, network: Network, stop: CancellationToken) {
    let mut stored = Vec::new();
    while stop.run_until_cancelled(tokio::time::sleep(STORE_CLOCKS_EVERY)).await.is_some() {
        let clocks = network.last_clocks();
        if clocks == stored {
            continue;
        }
        match identity::store_clocks(&env, &log, &clocks).await {
            Ok(()) => stored = clocks,
            Err(error) => tracing::warn!(%error, "cannot store the clocks of the other nodes"),
        }
    }
}

/// Whether the node with the log engine `other` would notice that another node has got back `copy`, an older copy of its
/// log engine. For the simulator.
///
/// # Errors
/// If one of them cannot be read.
pub fn is_noticed(other: &dyn Engine, copy: &dyn Engine) -> Result<bool, Error> {
    let Some(node) = identity::load(copy)?.map(|identity| identity.node) else { return Ok(false) };
    let bound = clock::stored_bound(copy)?.wall;
    let is_above = |clock: &LastClock| clock.node == node && clock.latest.max(clock.before) > bound;
    let last = identity::last_process(copy)?;
    let is_later = |entry: &NodeEntry| entry.node == node && entry.process > last;
    Ok(identity::load_clocks(other)?.iter().any(is_above)
        || identity::load_nodes(other)?.iter().any(is_later))
}
