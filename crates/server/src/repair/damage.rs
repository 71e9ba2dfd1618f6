//! A node whose data engine has a damaged file gets an empty engine, and all its replicas are rebuilt
//! ([`replica::damaged_engine`]).
//!
//! ```text
//!   a read fails ──► leaderships move ──► waits until the others can do without it ──► restart
//!   start ──► the leaders confirm a quorum for each of its ranges ──► empty engine, all replicas in quarantine
//!                  └─ they do not ──► starts with the damaged engine
//! ```
//!
//! The node asks the leaders only after it has been silent for longer than a lease. So no confirmation counts on it, and
//! two damaged nodes cannot both give up the majority of a range.

use std::collections::BTreeSet;
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId};
use futures::future::join_all;
use proto::RangeDescriptor;
use replica::damaged_engine;
use serde::{Deserialize, Serialize};
use storage::{Engine, Engines};
use tokio::time::Instant;

use super::{Repair, RepairAnswer, RepairCall, RepairQuestion};
use crate::membership::join_service::{Answer, Question};
use crate::membership::{admin, identity};

/// Interval between two looks at the engine, and at the other nodes.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The node serves on for this long without its leaderships, so that a running check can report the damage.
const REPORT_WITHIN: Duration = Duration::from_secs(3);
/// Longer than a lease.
const SILENT_FOR: Duration = Duration::from_secs(2);
/// How long a start waits for the confirmations. The other nodes may have to elect leaders first.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(15);

/// The condition of a node's data.
#[derive(Serialize, Deserialize)]
pub(crate) struct Condition {
    /// Its data engine has a damaged file.
    damaged: bool,
    /// It has replicas in quarantine.
    rebuilding: bool,
}

impl Repair {
    pub(super) fn condition(&self) -> Condition {
        Condition {
            damaged: self.engines.data.damage().is_some(),
            rebuilding: !self.ranges.store.quarantined().is_empty(),
        }
    }

    /// Resolves when the data engine has a damaged file, and all ranges have a quorum without this node. Then the node
    /// should restart, with [`prepare_replacement`].
    pub async fn wait_for_damage(&self) {
        let why = loop {
            match self.engines.data.damage() {
                Some(why) => break why,
                None => tokio::time::sleep(LOOK_EVERY).await,
            }
        };
        self.found(format!(
            "a data file of this node is damaged. Check its disk. Its replicas are rebuilt when all its ranges have a \
             quorum on other nodes: {why}"
        ));
        loop {
            // Requests to the other replicas do not fail.
            let usable = self.usable_nodes().await;
            let intact = |node: &NodeId| usable.iter().any(|(other, damaged)| other == node && !damaged);
            let moving = self.ranges.store.transfer_leaderships(|range| range.voters().find(intact));
            let _timeout = tokio::time::timeout(REPORT_WITHIN, moving).await;
            tokio::time::sleep(REPORT_WITHIN).await;
            let usable = self.usable_nodes().await;
            let has_quorum = |range: &RangeDescriptor| {
                let others = range.voters().filter(|node| usable.iter().any(|(other, _)| other == node));
                others.count() * 2 > range.voters().count()
            };
            // If not even the descriptors can be read, the next start decides.
            let all_have_quorum =
                self.ranges.store.descriptors().map_or(true, |all| all.iter().all(has_quorum));
            if !usable.is_empty() && all_have_quorum {
                return;
            }
        }
    }

    /// Resolves when no replica of this node is in quarantine. Then no range depends on a replaced engine.
    pub async fn wait_for_end_of_quarantine(&self) {
        while self.condition().rebuilding {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// The other nodes that can be a part of a quorum, and whether each is damaged. Of two damaged nodes, the one with
    /// the lower id is rebuilt first.
    async fn usable_nodes(&self) -> Vec<(NodeId, bool)> {
        let (peers, call) = (&self.ranges.peers, &RepairCall::condition());
        let asking = peers.live().into_iter().map(|node| async move {
            let Condition { damaged, rebuilding } = peers.look_up(node, call).await?;
            let is_first = damaged && node < peers.me().node;
            (!rebuilding && !is_first).then_some((node, damaged))
        });
        join_all(asking).await.into_iter().flatten().collect()
    }
}

/// Whether the cluster has enough nodes for a quorum without this one.
pub fn has_other_replicas(log: &dyn Engine) -> bool {
    identity::load_nodes(log).is_ok_and(|nodes| nodes.len() >= 3)
}

/// Before a start: asks the other nodes whether they can do without this one. If so, prepares `engines.data`, which is
/// empty, to replace the damaged data engine.
///
/// # Errors
/// Why the damaged engine must stay.
pub async fn prepare_replacement(env: &Env, engines: &Engines) -> Result<(), String> {
    let log = &*engines.log;
    let read = || {
        Ok::<_, storage::Error>((
            identity::load(log)?,
            identity::load_nodes(log)?,
            damaged_engine::ranges_with_log(log)?,
        ))
    };
    let (identity, mut nodes, ranges) = read().map_err(|error| error.to_string())?;
    let identity = identity.ok_or("the node belongs to no cluster")?;
    nodes.retain(|entry| entry.node != identity.node);
    tokio::time::sleep(SILENT_FOR).await;
    let (begun, mut open) = (Instant::now(), ranges.iter().copied().collect::<BTreeSet<GroupId>>());
    while let Some(first) = open.first() {
        if begun.elapsed() > CONFIRMED_WITHIN {
            return Err(format!("range {} has no quorum without this node", first.0));
        }
        let asking = nodes.iter().map(|entry| {
            let question = RepairQuestion::WithQuorum(identity.cluster, open.iter().copied().collect());
            admin::ask(env, &entry.addr, Question::Repair(question), CONFIRMED_WITHIN / 3)
        });
        for answer in join_all(asking).await.into_iter().flatten() {
            if let Answer::Repair(RepairAnswer::WithQuorum(confirmed)) = answer {
                confirmed.iter().for_each(|range| _ = open.remove(range));
            }
        }
        tokio::time::sleep(LOOK_EVERY / 4).await;
    }
    let data = engines.data.clone();
    let prepared = env.run_blocking(move || damaged_engine::prepare_replacement(&*data, &ranges)).await;
    prepared.map_err(|error| error.to_string())
}
