//! [`Overview`]: what this node knows about the placement of replicas. The planner sends it to all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use base::{GroupId, NodeId, ProcessId};
use catalog::zone::ZoneMap;
use parking_lot::{Mutex, RwLock};
use placement_planner::Locality;
use proto::{RangeDescriptor, RangeLoad};
use rpc::Network;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::range_log::RangeLog;
use super::reporter::Reporter;
use super::tie_recorder::TieRecorder;
use crate::peers::txn_status::LocalSql;

/// The cores that ranges take on the nodes of their leaseholders.
pub type RangeCosts = BTreeMap<GroupId, f64>;

/// What the planner tells all nodes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// The nodes of the cluster, in the order of their ids.
    pub nodes: Vec<NodeSummary>,
    /// Nodes that have left the cluster for good.
    pub left: Vec<NodeId>,
    /// Nodes that were lost and have been replaced, with the last run of their process. They need no longer be listed.
    pub replaced: Vec<(NodeId, ProcessId)>,
}

impl Summary {
    /// What is known of a node.
    pub fn node(&self, node: NodeId) -> Option<&NodeSummary> {
        self.nodes.iter().find(|known| known.node == node)
    }

    /// The nodes that have left the cluster or were replaced.
    pub fn gone(&self) -> impl Iterator<Item = NodeId> {
        self.left.iter().copied().chain(self.replaced.iter().map(|(node, _)| *node))
    }
}

/// The replicas of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeSummary {
    /// The node.
    pub node: NodeId,
    /// Where it is.
    pub locality: Locality,
    /// The number of its replicas.
    pub replicas: u64,
    /// The number of ranges that it leads.
    pub leaders: u64,
    /// The size of its replicas in bytes.
    pub bytes: u64,
    /// Its replicas move to other nodes, because it leaves the cluster.
    pub leaving: bool,
}

/// A range that a node leads.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LedRange {
    /// Its keys and replicas.
    pub descriptor: RangeDescriptor,
    /// The size of a replica in bytes.
    pub bytes: u64,
    /// Its load.
    pub load: RangeLoad,
    /// It may be merged into its left neighbour.
    pub mergeable: bool,
}

/// What this node knows about the placement of replicas in the cluster. Cheap to clone.
#[derive(Clone)]
pub struct Overview(Arc<Inner>);

struct Inner {
    locality: Locality,
    dead_after: Duration,
    summary: RwLock<Summary>,
    /// With the number of the read that has brought them.
    zones: RwLock<(u64, Option<Arc<ZoneMap>>)>,
    zone_reads: AtomicU64,
    sql: LocalSql,
    /// Whether this node has left the cluster.
    left: watch::Sender<bool>,
    draining: AtomicBool,
    moving: Mutex<BTreeSet<GroupId>>,
    log: RangeLog,
    ties: TieRecorder,
    reporter: Reporter,
    costs: Mutex<RangeCosts>,
}

/// While this exists, nothing else changes the replicas of the range.
pub struct Claim {
    overview: Overview,
    group: GroupId,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.overview.0.moving.lock().remove(&self.group);
    }
}

impl Overview {
    /// For a node at this place. A node is lost when it has been silent for `dead_after`.
    pub fn new(locality: Locality, dead_after: Duration, reporter: Reporter, sql: LocalSql) -> Overview {
        Overview(Arc::new(Inner {
            locality,
            dead_after,
            summary: RwLock::default(),
            zones: RwLock::default(),
            zone_reads: AtomicU64::new(0),
            sql,
            left: watch::Sender::new(false),
            draining: AtomicBool::new(false),
            moving: Mutex::default(),
            log: RangeLog::default(),
            ties: TieRecorder::default(),
            reporter,
            costs: Mutex::default(),
        }))
    }

    /// Which ranges the transactions of this node use together.
    pub fn ties(&self) -> &TieRecorder {
        &self.0.ties
    }

    /// Measures this node for the planner.
    pub fn reporter(&self) -> &Reporter {
        &self.0.reporter
    }

    /// Keeps the costs that this node has found as the planner.
    pub fn set_costs(&self, costs: RangeCosts) {
        *self.0.costs.lock() = costs;
    }

    /// The costs of these ranges, as far as they are known.
    pub fn costs(&self, ranges: &[GroupId]) -> RangeCosts {
        let costs = self.0.costs.lock();
        ranges.iter().filter_map(|id| Some((*id, *costs.get(id)?))).collect()
    }

    /// Where this node is.
    pub fn locality(&self) -> &Locality {
        &self.0.locality
    }

    /// The last changes that this node decided on.
    pub fn log(&self) -> &RangeLog {
        &self.0.log
    }

    /// This node is about to stop.
    pub fn set_draining(&self) {
        self.0.draining.store(true, Ordering::Relaxed);
    }

    /// Whether this node is about to stop. Then it does not report to the planner, which so gives it no leaderships.
    pub fn is_draining(&self) -> bool {
        self.0.draining.load(Ordering::Relaxed)
    }

    /// After this time, the replicas of a silent node are replaced.
    pub fn dead_after(&self) -> Duration {
        crate::settings::DEAD_AFTER.setting_or(self.0.dead_after)
    }

    /// The zones as they were read last; `None` until the catalog was available.
    pub fn zones(&self) -> Option<Arc<ZoneMap>> {
        self.0.zones.read().1.clone()
    }

    /// The latest catalog that this node has read; `None` while it starts or stops.
    pub fn catalog(&self) -> Option<Arc<catalog::Snapshot>> {
        Some(self.0.sql.get()?.catalog.latest())
    }

    /// Reads the zones from the catalog as it is now, and keeps them.
    ///
    /// # Errors
    /// If the catalog is unavailable.
    pub async fn refresh_zones(&self, network: &Network) -> Result<Arc<ZoneMap>, String> {
        let sql = self.0.sql.get().ok_or("the node is starting or stopping")?;
        let number = self.0.zone_reads.fetch_add(1, Ordering::Relaxed);
        let zones = sql.zones(network.nodes().len()).await.map_err(|error| error.to_string())?;
        let mut kept = self.0.zones.write();
        // A slow read must not replace a later one.
        if number >= kept.0 {
            *kept = (number, Some(zones.clone()));
        }
        Ok(zones)
    }

    /// [`Locality::closeness`] of another node and this one; 0 if its place is not known.
    pub fn closeness(&self, node: NodeId) -> u32 {
        self.0.summary.read().node(node).map_or(0, |known| known.locality.closeness(&self.0.locality))
    }

    /// Replaces what is known.
    pub fn set(&self, summary: Summary) {
        *self.0.summary.write() = summary;
    }

    /// Learns from the planner. Nodes that have left or were replaced are not listed any more.
    pub fn learn(&self, network: &Network, summary: Summary) {
        self.apply(network, &summary);
        self.set(summary);
    }

    /// Stops listing the nodes that have left or were replaced, and lists those again that have returned.
    pub fn apply(&self, network: &Network, summary: &Summary) {
        // This run may never have been greeted by a node that is down.
        for known in summary.nodes.iter().filter(|known| !network.is_live(known.node)) {
            if network.topology().region_of(known.node).is_none() && known.locality.region().is_some() {
                network.topology().set_locality(known.node, known.locality.tiers());
            }
        }
        for node in &summary.left {
            if *node == network.me().node {
                self.0.left.send_replace(true);
            } else if !network.is_live(*node) {
                // Not before it has stopped: its sessions need the other nodes until they have ended.
                network.remove(*node);
            }
        }
        for (node, process) in &summary.replaced {
            if !network.is_live(*node) {
                network.forget(*node, *process);
            }
        }
        for NodeSummary { node, .. } in &summary.nodes {
            // It may have connected just before an older summary arrived. Or it has forgotten this node too.
            if summary.gone().all(|gone| gone != *node) {
                network.recall(*node);
            }
        }
    }

    /// Resolves when this node has left the cluster.
    pub async fn left(&self) {
        // `self` owns the sender, so this never fails.
        drop(self.0.left.subscribe().wait_for(|left| *left).await);
    }

    /// What is known.
    pub fn summary(&self) -> Summary {
        self.0.summary.read().clone()
    }

    /// Claims a range; `None` if its replicas are being changed.
    pub fn claim(&self, group: GroupId) -> Option<Claim> {
        self.0.moving.lock().insert(group).then(|| Claim { overview: self.clone(), group })
    }
}
