//! Below cluster version 6: finds deadlocks whose row locks are held at the leaseholders of several nodes, together
//! with nodes of 0.2.0. From that version on [`lock_waits`] finds them.
//!
//! A deadlock within one node is refused at once by the leaseholder. For the others, each node with waiting
//! transactions regularly compares the waits of all nodes. All nodes choose the same victims, and each aborts those
//! that wait in its own ranges. A deadlock counts only if two checks in a row find it, because the nodes report their
//! waits at different times.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::version::Version;
use range::{WaitGraph, Waits, victims};
use tokio_util::sync::CancellationToken;

use super::Peers;
use super::calls::Call;

/// Two checks take as long as PostgreSQL's deadlock_timeout.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Runs until `stop`, or until the cluster has version 6.
pub async fn run(peers: Peers, waits: Arc<WaitGraph>, stop: CancellationToken) {
    let mut before = BTreeSet::new();
    while !peers.network().version().is_active(Version::RELEASE_0_3) {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            () = tokio::time::sleep(LOOK_EVERY) => {}
        }
        if waits.is_empty() || peers.live().is_empty() {
            before.clear();
            continue;
        }
        let now = victims(&all_waits(&peers, &waits).await);
        waits.condemn(&now.intersection(&before).copied().collect());
        before = now;
    }
}

/// The waits for row locks at all nodes.
async fn all_waits(peers: &Peers, here: &WaitGraph) -> Waits {
    let mut all = here.all();
    for node in peers.live() {
        let there: Option<Waits> = peers.look_up(node, &Call::waits()).await;
        all.extend(there.into_iter().flatten());
    }
    all
}
