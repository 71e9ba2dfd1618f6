//! Brings back ranges whose quorum is lost for good. `holdfast debug recover` drives these steps on all survivors:
//!
//! ```text
//!   survey ──► plan ──► stage ──► commit: the node stops ──► carry out, before its replicas open ──► finish
//! ```
//!
//! - The survivors restart, because their caches may know of writes that are lost.
//! - They get a new cluster id. So the lost nodes can never connect to them, nor to any node that joins later.
//! - No node commits before all have staged. If the command is interrupted after that, a second run commits the rest.

mod plan;

use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId};
use proto::RangeDescriptor;
use proto::wire::Durable as _;
use replica::lost_quorum::{self, Orders, Survivor};
use serde::{Deserialize, Serialize};
use storage::keys::{NodeState, node_state_key};
use storage::{Engine, Engines, Error, Space, WriteBatch};
use txn::{Coordinator, TxnOptions};

pub use self::plan::{Empty, KeptRange, Plan, plan};
use super::Repair;
use crate::membership::{Identity, identity};
use crate::placement::departures::{self, Departure};
use crate::start_error::StartError;

/// The node stops this long after its answer to a commit.
const STOP_AFTER: Duration = Duration::from_millis(500);
/// Pause between two attempts to finish.
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// The counter of catalog ids may have lost writes, while rows with these ids have survived in other ranges. It skips
/// this many ids.
const CATALOG_IDS_SKIPPED: u64 = 1_000_000;

/// What a surviving node reports.
#[derive(Debug, Serialize, Deserialize)]
pub struct Survey {
    /// The node.
    pub node: NodeId,
    /// Its cluster id.
    pub cluster: u128,
    /// The new cluster id of the plan that it has staged.
    pub staged: Option<u128>,
    /// Its replicas.
    pub replicas: Vec<Survivor>,
}

/// The part of a plan for one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Assignment {
    /// The new id of the cluster.
    pub cluster: u128,
    /// The nodes that are lost.
    pub lost: Vec<NodeId>,
    /// What the node does with its replicas.
    pub orders: Orders,
    /// New ranges get ids from this one on.
    pub next_range: GroupId,
    /// New nodes get higher ids than this one.
    pub last_node: NodeId,
    /// The range with the counter of catalog ids may have lost writes.
    #[serde(rename = "has_first_range")]
    pub has_id_counter: bool,
}

/// The stored form of an [`Assignment`]; see [`identity::write`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Stored {
    step: Step,
    cluster: u128,
    lost: Vec<u64>,
    /// Descriptors in their own versioned encoding.
    keep: Vec<Vec<u8>>,
    create: Vec<Vec<u8>>,
    discard: Vec<u64>,
    next_range: u64,
    last_node: u64,
    has_id_counter: bool,
}

/// The last step that is done. The order is on disk and must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Step {
    Staged,
    Committed,
    CarriedOut,
}

impl From<Assignment> for Stored {
    fn from(assignment: Assignment) -> Stored {
        let Assignment { cluster, lost, orders, next_range, last_node, has_id_counter } = assignment;
        Stored {
            step: Step::Staged,
            cluster,
            lost: lost.iter().map(|node| node.0).collect(),
            keep: orders.keep.iter().map(RangeDescriptor::encode).collect(),
            create: orders.create.iter().map(RangeDescriptor::encode).collect(),
            discard: orders.discard.iter().map(|range| range.0).collect(),
            next_range: next_range.0,
            last_node: last_node.0,
            has_id_counter,
        }
    }
}

fn load(log: &dyn Engine) -> Result<Option<Stored>, Error> {
    identity::read(log, NodeState::Recovery)
}

async fn store(env: &Env, log: &Arc<dyn Engine>, stored: &Stored) -> Result<(), Error> {
    identity::write(env, log, NodeState::Recovery, stored, true).await
}

impl Repair {
    pub(super) async fn survey(&self) -> Result<Survey, String> {
        let stored = load(&*self.engines.log).map_err(|error| error.to_string())?;
        let staged = stored.filter(|stored| stored.step != Step::CarriedOut).map(|stored| stored.cluster);
        let replicas = self.ranges.store.survivors().await.map_err(|error| error.to_string())?;
        Ok(Survey { node: self.ranges.store.node(), cluster: self.cluster, staged, replicas })
    }

    pub(super) async fn stage(&self, assignment: Assignment) -> Result<(), String> {
        if let Some(live) = assignment.lost.iter().find(|node| self.ranges.peers.network().is_live(**node)) {
            return Err(format!("node {} is not lost: it answers", live.0));
        }
        let staging = async {
            if load(&*self.engines.log)?.is_some_and(|stored| stored.step == Step::Committed) {
                return Ok(Err("the node stops to carry out an earlier plan".to_owned()));
            }
            store(&self.env, &self.engines.log, &assignment.into()).await.map(Ok)
        };
        staging.await.map_err(|error: Error| error.to_string())?
    }

    pub(super) async fn commit(&self, cluster: u128) -> Result<(), String> {
        let stored = load(&*self.engines.log).map_err(|error| error.to_string())?;
        let stored = stored.filter(|stored| stored.cluster == cluster && stored.step != Step::CarriedOut);
        let stored = Stored { step: Step::Committed, ..stored.ok_or("the node has not staged this plan")? };
        let Repair { env, engines, ranges, .. } = self.clone();
        let (done, answer) = tokio::sync::oneshot::channel();
        // In a task of its own: the node must stop even if the operator no longer waits.
        self.env.spawn("recovery", async move {
            // The replicas of the survey must be on disk at the next start.
            let synced = env.run_blocking(move || engines.data.sync()).await;
            let committed = match synced {
                Ok(()) => store(&env, &engines.log, &stored).await,
                Err(error) => Err(error),
            };
            let stops = committed.is_ok();
            drop(done.send(committed));
            if stops {
                tokio::time::sleep(STOP_AFTER).await;
                ranges.store.fail("it must restart to recover ranges that have lost their quorum");
            }
        });
        answer.await.map_err(|_| "the node is stopping")?.map_err(|error| error.to_string())
    }
}

/// Whether the next start must call [`carry_out`].
///
/// # Errors
/// If the log engine cannot be read.
pub fn is_committed(log: &dyn Engine) -> Result<bool, Error> {
    Ok(load(log)?.is_some_and(|stored| stored.step == Step::Committed))
}

/// Carries out a committed plan, before the node starts. This changes the cluster id in its identity.
///
/// # Errors
/// If an engine fails. The next call begins again.
pub async fn carry_out(env: &Env, engines: &Engines) -> Result<(), StartError> {
    let stored = load(&*engines.log)?.filter(|stored| stored.step == Step::Committed);
    let (Some(stored), Some(me)) = (stored, identity::load(&*engines.log)?) else { return Ok(()) };
    let decode = |all: &[Vec<u8>]| {
        all.iter()
            .map(|bytes| RangeDescriptor::decode(bytes))
            .collect::<Result<Vec<_>, _>>()
            .map_err(Error::from)
    };
    let discard = stored.discard.iter().copied().map(GroupId).collect();
    let orders = Orders { keep: decode(&stored.keep)?, create: decode(&stored.create)?, discard };
    lost_quorum::carry_out(env, engines, me.node, &orders).await?;
    let versions = identity::load_versions(&*engines.log)?;
    identity::store(env, &engines.log, &Identity { cluster: stored.cluster, ..me }, versions).await?;
    let ids = |ranges: &[RangeDescriptor]| ranges.iter().map(|range| range.id.0).collect::<Vec<_>>();
    let (lost, kept, empty) = (&stored.lost, ids(&orders.keep), ids(&orders.create));
    tracing::warn!(
        ?lost,
        ?kept,
        ?empty,
        "recovered ranges that had lost their quorum; their last writes may be lost"
    );
    Ok(store(env, &engines.log, &Stored { step: Step::CarriedOut, ..stored }).await?)
}

/// The last step, before the node serves: raises the counters of ids, which may have lost writes, and decommissions the
/// lost nodes. Waits for the ranges of these keys.
pub(crate) async fn finish(
    env: &Env,
    log: &Arc<dyn Engine>,
    coordinator: &Arc<Coordinator>,
) -> Result<(), Error> {
    let Some(stored) = load(&**log)?.filter(|stored| stored.step == Step::CarriedOut) else { return Ok(()) };
    let lost: Vec<NodeId> = stored.lost.iter().copied().map(NodeId).collect();
    let skipped = if stored.has_id_counter { CATALOG_IDS_SKIPPED } else { 0 };
    let finishing = async || {
        let counters = [
            (exec::next_range_key(), stored.next_range, 0),
            (exec::next_node_key(), stored.last_node, 0),
            (exec::next_id_key(), 0, skipped),
        ];
        for (key, floor, by) in counters {
            raise(coordinator, key, floor, by).await.map_err(|error| error.to_string())?;
        }
        let lost = lost.clone();
        let leaving = departures::update(coordinator, move |all| {
            for node in &lost {
                all.entry(*node).or_insert(Departure::Leaving);
            }
            Ok(())
        });
        leaving.await.map(drop)
    };
    while let Err(error) = finishing().await {
        tracing::warn!(%error, "cannot finish the recovery yet");
        tokio::time::sleep(RETRY_AFTER).await;
    }
    let (log, mut batch) = (log.clone(), WriteBatch::new());
    batch.delete(Space::Log, &node_state_key(NodeState::Recovery));
    env.run_blocking(move || log.write_reserved(&batch, true)).await
}

/// Adds to a counter, and makes it at least `floor`.
async fn raise(
    coordinator: &Arc<Coordinator>,
    key: base::Key,
    floor: u64,
    by: u64,
) -> Result<(), txn::Error> {
    let raising = coordinator.run(TxnOptions::default(), move |txn| {
        let key = key.clone();
        Box::pin(async move {
            let found = txn.get(std::slice::from_ref(&key), None).await?.into_iter().next().flatten();
            let before =
                found.map_or(Ok(0), |bytes| exec::decode_counter(&bytes)).map_err(txn::Error::User)?;
            txn.put(key, exec::encode_counter(before.saturating_add(by).max(floor)).into())
        })
    });
    raising.await
}

#[cfg(test)]
mod tests {
    use storage::MemEngine;

    use super::*;

    /// A node may be upgraded between two steps.
    #[tokio::test]
    async fn the_stored_plan_does_not_change() {
        let log: Arc<dyn Engine> = Arc::new(MemEngine::new());
        let stored = Stored {
            step: Step::Committed,
            cluster: 300,
            lost: vec![2, 3],
            keep: vec![vec![7, 8]],
            create: vec![vec![9]],
            discard: vec![4],
            next_range: 5,
            last_node: 6,
            has_id_counter: true,
        };
        store(&base::env::os::env(), &log, &stored).await.unwrap();
        let bytes = log.get(Space::Log, &node_state_key(NodeState::Recovery)).unwrap().unwrap();
        assert_eq!(bytes, [1, 1, 0xac, 2, 2, 2, 3, 1, 2, 7, 8, 1, 1, 9, 1, 4, 5, 6, 1][..]);
        assert_eq!(load(&*log), Ok(Some(stored)));
        assert_eq!(is_committed(&*log), Ok(true));
    }
}
