//! Asks the disk for its free space, and gives it a write while there is doubt that it answers.
//!
//! This has a task of its own, because it stops when the disk does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::env::Env;
use replica::PendingWrites;
use rpc::{Condition, Network, Trouble};
use storage::keys::{NodeState, node_state_key};
use storage::{Engines, Health, Space, WriteBatch};

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Keeps `is_full` up to date, until it is dropped.
pub async fn run(
    env: Env,
    engines: Engines,
    network: Network,
    writes: PendingWrites,
    is_full: Arc<AtomicBool>,
) {
    loop {
        let has_no_space = |health| matches!(health, Health::DiskFull | Health::ReserveLow);
        let is_full_now = has_no_space(engines.log.health()) || has_no_space(engines.data.health());
        is_full.store(is_full_now, Ordering::Relaxed);
        if is_in_doubt(&network) {
            let mut batch = WriteBatch::new();
            batch.delete(Space::Log, &node_state_key(NodeState::Probe));
            let (log, write) = (engines.log.clone(), writes.begin());
            write.end(env.run_blocking(move || log.write_reserved(&batch, true)).await.is_ok());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// An idle node writes only every few seconds. That is too seldom to prove that its disk is well again, or to notice
/// in time that it stalls together with that of another node.
fn is_in_doubt(network: &Network) -> bool {
    let is_stalled = |condition: Condition| matches!(condition.trouble, Some(Trouble::Slow | Trouble::Hung));
    let mut conditions = network.nodes().into_iter().filter_map(|entry| network.condition_of(entry.node));
    is_stalled(network.condition()) || conditions.any(|other| is_stalled(other) && !other.is_withdrawn)
}
