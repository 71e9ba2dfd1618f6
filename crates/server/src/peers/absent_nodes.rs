//! Tells the store which nodes are away and may return, so that it keeps their part of the Raft logs (CU4).

use std::collections::BTreeMap;
use std::time::Duration;

use base::NodeId;
use replica::Store;
use tokio::time::{Instant, timeout};

use super::Peers;
use crate::settings::DEAD_AFTER;

/// A node connects before it has opened its replicas, and their leaders then have to learn what each one lacks.
const RETURN_TAKES: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Runs until it is dropped. `dead_after` is the value of the flag.
pub async fn run(store: Store, peers: Peers, dead_after: Duration) {
    let network = peers.network();
    let mut links = network.watch_links();
    let mut last_absent: BTreeMap<NodeId, Instant> = BTreeMap::new();
    loop {
        let dead_after = DEAD_AFTER.setting_or(dead_after);
        for entry in network.nodes() {
            match network.silent_for(entry.node) {
                Some(silent) if silent <= dead_after => last_absent.insert(entry.node, Instant::now()),
                Some(_) => last_absent.remove(&entry.node),
                None => None,
            };
        }
        last_absent.retain(|_, at| at.elapsed() < RETURN_TAKES * store.idle_factor());
        store.keep_logs_for(last_absent.keys().copied().collect(), peers.live().into_iter().collect());
        // `network` owns the sender, so the only error is the timeout.
        let _timeout = timeout(LOOK_EVERY, links.changed()).await;
    }
}
