//! Tells admission control whether an engine that gets this node's writes falls behind (A5).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admission::Admission;
use base::NodeId;
use parking_lot::Mutex;
use replica::Store;
use serde::{Deserialize, Serialize};
use storage::Engines;

use super::Peers;
use super::calls::Call;

/// An engine has some debt after any burst of writes, and soon pays this much of it.
const DEBT_BYTES_HARMLESS: u64 = 2 << 30;
/// See [`SharingNodes`].
const LIST_EVERY: Duration = Duration::from_secs(5);

/// How far the engines of a node are behind its writes.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct WritePressure {
    /// Whether all writes are delayed.
    is_stalled: bool,
    /// Bytes that wait for compaction.
    debt_bytes: u64,
    /// See [`storage::Engine::backlog_percent`]. It is known only for this node.
    #[serde(skip)]
    backlog: u8,
}

impl WritePressure {
    /// That of these engines now.
    pub fn of(engines: &Engines) -> WritePressure {
        let (data, log) = (engines.data.stats(), engines.log.stats());
        let backlog = engines.data.backlog_percent().max(engines.log.backlog_percent());
        WritePressure {
            is_stalled: data.is_stalled || log.is_stalled || backlog > replica::HIGH_BACKLOG,
            backlog,
            debt_bytes: data.pending_compaction_bytes,
        }
    }

    fn is_high(&self, before: Option<&WritePressure>) -> bool {
        let grows = before.is_some_and(|before| self.debt_bytes > before.debt_bytes);
        let falls_behind = before.is_some_and(|before| self.backlog > before.backlog);
        self.is_stalled || falls_behind || (grows && self.debt_bytes > DEBT_BYTES_HARMLESS)
    }
}

/// The nodes that share a range with this one. A node with many replicas lists them less often.
#[derive(Default)]
struct SharingNodes {
    nodes: BTreeSet<NodeId>,
    listed_at: Option<tokio::time::Instant>,
}

impl SharingNodes {
    fn get(&mut self, store: &Store) -> BTreeSet<NodeId> {
        if self.listed_at.is_none_or(|at| at.elapsed() >= LIST_EVERY * store.idle_factor()) {
            let ranges = store.descriptors().unwrap_or_default();
            self.nodes =
                ranges.iter().flat_map(|range| &range.replicas).map(|replica| replica.node).collect();
            self.listed_at = Some(tokio::time::Instant::now());
        }
        self.nodes.clone()
    }
}

/// Watches this node, and the live ones that share a range with it. It sends nothing while there are no bulk writes.
pub async fn run(admission: Admission, engines: Engines, store: Store, peers: Peers) {
    let seen: Mutex<BTreeMap<NodeId, WritePressure>> = Mutex::default();
    let sharing: Mutex<SharingNodes> = Mutex::default();
    let (seen, sharing, engines, store, peers) = (&seen, &sharing, &engines, &store, &peers);
    let is_pressed = move || async move {
        let sharing = sharing.lock().get(store);
        let others: Vec<NodeId> = peers.live().into_iter().filter(|node| sharing.contains(node)).collect();
        let asking = others
            .into_iter()
            .map(|node| async move { Some((node, peers.look_up(node, &Call::write_pressure()).await?)) });
        let answers = futures::future::join_all(asking).await;
        let mut now: BTreeMap<NodeId, WritePressure> = answers.into_iter().flatten().collect();
        now.insert(peers.me().node, WritePressure::of(engines));
        let before = std::mem::replace(&mut *seen.lock(), now.clone());
        now.iter().any(|(node, pressure)| pressure.is_high(before.get(node)))
    };
    admission.watch_engines(is_pressed).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stall_or_a_growing_backlog_or_debt_counts() {
        let debt =
            |gibibytes: u64| WritePressure { is_stalled: false, debt_bytes: gibibytes << 30, backlog: 0 };
        let behind = WritePressure { backlog: 10, ..debt(0) };
        assert!(behind.is_high(Some(&debt(0))) && !behind.is_high(Some(&behind)));
        assert!(WritePressure { is_stalled: true, ..debt(0) }.is_high(None));
        assert!(debt(4).is_high(Some(&debt(3))));
        assert!(!debt(4).is_high(Some(&debt(5))) && !debt(1).is_high(Some(&debt(0))));
    }
}
