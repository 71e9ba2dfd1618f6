//! Which transactions of the cluster were running at a timestamp: pg_current_snapshot() and pg_xact_status().
//! docs/internals/transaction-ids.md has the invariants XS1 to XS3.
//!
//! ```text
//!   caller ── the roll at read_ts ──► asks each member ─┬─ all answer ────► xmin : xmax : running
//!                                                       └─ one is silent ─► strikes it off, and runs again
//!   COMMIT with a shown id ─────────► validates that its node has been on the roll since the id was made
//! ```

mod roll;

use std::sync::Arc;

use base::{NodeId, ProcessId, Span, Timestamp};
use catalog::keys;
use datum::builtin::snapshot::IdSnapshot;
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::Transaction;

use self::roll::{FOUNDER, Member, Roll, StoredRoll};
use crate::basics::conflict::serialization_failure;
use crate::basics::planted::{self, Bug};
use crate::node::Node;
use crate::node::stored_catalog::StoredCatalog;
use crate::session::id_registry::{IdRegistry, IdStatus, first_id_above, time_below};

/// What a node needs to tell which transactions are running.
pub(crate) struct RunningIds {
    pub registry: Arc<IdRegistry>,
    roll: StoredRoll,
    /// An admission of this node, and a timestamp at which the roll had it.
    admitted: Mutex<Option<(u64, Timestamp)>>,
}

/// What a node says of its transactions at some timestamp.
#[derive(Debug, Serialize, Deserialize)]
pub struct IdReport {
    process: ProcessId,
    /// `None` if it does not remember that time.
    running: Option<Vec<u64>>,
}

impl RunningIds {
    pub fn new(catalog: &Arc<StoredCatalog>) -> RunningIds {
        RunningIds {
            registry: Arc::new(IdRegistry::new(catalog.coordinator().clone())),
            roll: StoredRoll::new(catalog.clone()),
            admitted: Mutex::default(),
        }
    }
}

impl Node {
    /// The transactions of this node that were running at a timestamp.
    pub fn running_ids_here(&self, read_ts: Timestamp) -> IdReport {
        IdReport { process: self.coordinator.process(), running: self.ids.registry.running_at(read_ts) }
    }

    /// The status of a transaction of this node.
    pub fn id_status_here(&self, id: u64) -> Option<IdStatus> {
        self.ids.registry.status(id)
    }

    /// The status of a transaction, if a node remembers it.
    pub(crate) async fn id_status(&self, id: u64) -> Option<IdStatus> {
        match (self.id_status_here(id), self.gateways.get()) {
            (None, Some(gateways)) => gateways.id_status(id).await,
            (status, _) => status,
        }
    }

    /// The transactions that a snapshot sees. Returns 40001 if only a later snapshot can tell, unless `is_past` says
    /// that the caller cannot take one.
    pub(crate) fn id_snapshot(&self, read_ts: Timestamp, is_past: bool) -> BoxFuture<'_, Result<IdSnapshot>> {
        Box::pin(async move {
            let mut reports = vec![(self.coordinator.node(), self.running_ids_here(read_ts))];
            if let Some(gateways) = self.gateways.get().filter(|_| !self.is_sole_gateway()) {
                let (roll, _) = self.ids.roll.at(Some(read_ts)).await?;
                let members: Option<Vec<NodeId>> = (!roll.is_empty()).then(|| roll.keys().copied().collect());
                reports.extend(gateways.running_ids(members, read_ts).await);
                if !self.confirm_roll(&roll, &reports).await? {
                    let again = serialization_failure()
                        .detail("pg_current_snapshot() has found other nodes than its snapshot has.");
                    return Err(if is_past { too_old() } else { again });
                }
                reports.retain(|(node, _)| roll.contains_key(node));
            }
            let mut running = Vec::new();
            for (_, report) in reports {
                running.extend(report.running.ok_or_else(too_old)?);
            }
            running.sort_unstable();
            let xmax = first_id_above(read_ts);
            Ok(IdSnapshot { xmin: running.first().copied().unwrap_or(xmax), xmax, running })
        })
    }

    /// Whether each member of a roll has answered. If not, later snapshots get a roll of those that have (XS2).
    async fn confirm_roll(&self, roll: &Roll, reports: &[(NodeId, IdReport)]) -> Result<bool> {
        let present: Vec<(NodeId, ProcessId)> =
            reports.iter().map(|(node, report)| (*node, report.process)).collect();
        let mut silent = roll.clone();
        silent.retain(|node, member| !present.contains(&(*node, member.process)));
        if !roll.is_empty() && silent.is_empty() {
            return Ok(true);
        }
        self.ids.roll.change(&present, &silent).await?;
        Ok(false)
    }

    /// Puts this run on the roll, if there is one. After a failure, the next commit that needs it tries again.
    pub fn join_roll(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Err(error) = self.try_join_roll().await {
                tracing::debug!(%error, "cannot join the roll of gateways");
            }
            self.ids.registry.skip_to_present();
        })
    }

    async fn try_join_roll(&self) -> Result<()> {
        let (roll, _) = self.ids.roll.at(None).await?;
        if roll.is_empty() || self.member_of(&roll).is_some() {
            return Ok(());
        }
        let (own, nobody) = ([(self.coordinator.node(), self.coordinator.process())], Roll::new());
        self.ids.roll.change(&own, &nobody).await
    }

    fn member_of(&self, roll: &Roll) -> Option<Member> {
        roll.get(&self.coordinator.node())
            .copied()
            .filter(|member| member.process == self.coordinator.process())
    }

    /// XS3: whether no snapshot has taken this id for ended. If so, the commit validates that none does meanwhile.
    pub fn guard_id<'a>(&'a self, id: u64, txn: &'a mut Transaction) -> BoxFuture<'a, Result<bool>> {
        Box::pin(async move {
            if planted::on(Bug::CommitOffTheRoll) {
                return Ok(true);
            }
            let (roll, read_ts) = self.ids.roll.at(None).await?;
            txn.add_later_read(Span::point(keys::gateway_roll()), &self.catalog.version, read_ts);
            let Some(Member { admission, .. }) = self.member_of(&roll) else { return Ok(roll.is_empty()) };
            let drawn_ts = time_below(id).min(read_ts);
            let known = *self.ids.admitted.lock();
            if admission == FOUNDER || known.is_some_and(|(known, at)| known == admission && at <= drawn_ts) {
                return Ok(true);
            }
            let (earlier, _) = self.ids.roll.at(Some(drawn_ts)).await?;
            let was_member =
                earlier.get(&self.coordinator.node()).is_some_and(|own| own.admission == admission);
            if was_member {
                *self.ids.admitted.lock() = Some((admission, drawn_ts));
            }
            Ok(was_member)
        })
    }
}

fn too_old() -> Error {
    Error::new(sqlstate::SNAPSHOT_TOO_OLD, "snapshot too old")
        .detail("The nodes do not know which transactions were running at that time.")
}
