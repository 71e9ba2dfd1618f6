//! Compares a table with its indexes at the leaseholders: each node sums its own parts, and only the sums travel (IB5).

use std::collections::BTreeMap;
use std::time::Duration;

use base::{NodeId, Timestamp};
use exec::Node;
use exec::index_check::{CheckPart, IndexCheck, PartSums, check_indexes, parts_of_check, sum_part};
use jobs::Protection;
use proto::BoxFuture;
use tokio::time::{sleep, timeout};

use super::{Pace, Repair, RepairCall};

/// A part that its node has not answered after this time is read from here.
const PART_WITHIN: Duration = Duration::from_secs(600);
/// How long the protection of a check outlasts a node that has died.
const PROTECTED_FOR: Duration = Duration::from_secs(1800);

base::threshold! {
    /// A comparison of indexes protects its timestamp from garbage collection after this time, and renews that as often.
    PROTECT_EVERY: Duration = Duration::from_secs(60), Time "check.protection_interval",
        drawn Duration::from_secs(1)..=Duration::from_secs(5);
}

impl Repair {
    /// Compares the indexes of a table with its rows, however long that takes.
    pub(super) fn compare_indexes<'a>(
        &'a self,
        sql: &'a Node,
        table: u32,
        pace: Pace,
    ) -> BoxFuture<'a, datum::Result<IndexCheck>> {
        Box::pin(async move {
            let (read_ts, parts) = parts_of_check(sql, table, pace.bytes_per_second()).await?;
            let comparing = async {
                let sums = self.sum_parts(sql, parts).await?;
                if sums.is_balanced() {
                    return Ok(IndexCheck { rows: sums.rows, ..IndexCheck::default() });
                }
                // Only lookups can tell which entries differ.
                check_indexes(sql, table, pace.bytes_per_second()).await
            };
            // The next check of this kind replaces a protection that a crash has left.
            let owner = format!("check {table} {} {}", self.ranges.store.node().0, pace as u8);
            let mut is_protected = false;
            let result = tokio::select! {
                biased;
                result = comparing => result,
                never = protect(sql, &owner, read_ts, &mut is_protected) => never,
            };
            if is_protected {
                store_protection(sql, &owner, None).await;
            }
            result
        })
    }

    /// All nodes work at once, each on one part at a time. So the pace holds for each node.
    async fn sum_parts(
        &self,
        sql: &Node,
        parts: Vec<(Option<NodeId>, CheckPart)>,
    ) -> datum::Result<PartSums> {
        let mut by_node: BTreeMap<Option<NodeId>, Vec<CheckPart>> = BTreeMap::new();
        for (node, part) in parts {
            by_node.entry(node.filter(|node| *node != self.ranges.store.node())).or_default().push(part);
        }
        let summing: Vec<_> =
            by_node.into_iter().map(|(node, parts)| self.sum_at(sql, node, parts)).collect();
        let mut total = PartSums::default();
        for sums in futures::future::try_join_all(summing).await? {
            total.join(&sums);
        }
        Ok(total)
    }

    /// This node reads the parts that have no other node, or whose node fails.
    async fn sum_at(
        &self,
        sql: &Node,
        mut node: Option<NodeId>,
        parts: Vec<CheckPart>,
    ) -> datum::Result<PartSums> {
        let mut total = PartSums::default();
        for part in parts {
            if let Some(other) = node {
                let call = RepairCall::index_sums(part.clone());
                let answer = timeout(PART_WITHIN, self.ranges.peers.call_around(other, &call)).await;
                if let Ok(Ok(Some(sums))) = answer {
                    total.join(&sums);
                    continue;
                }
                node = None;
            }
            total.join(&sum_part(sql, &part).await?);
        }
        Ok(total)
    }

    /// Answers [`RepairCall::IndexSums`]. After an error the caller reads the part itself, and meets the error there.
    pub(super) async fn index_sums(&self, part: &CheckPart) -> Option<PartSums> {
        let sql = self.sql.get()?;
        sum_part(&sql, part).await.ok()
    }
}

/// Keeps a timestamp readable. A short check writes nothing, because young versions are never collected (J5).
async fn protect(sql: &Node, owner: &str, from: Timestamp, is_protected: &mut bool) -> ! {
    loop {
        sleep(PROTECT_EVERY.get()).await;
        *is_protected = true;
        let until = sql.coordinator.clock().last().add(PROTECTED_FOR);
        store_protection(sql, owner, Some(Protection { from, until })).await;
    }
}

async fn store_protection(sql: &Node, owner: &str, protection: Option<Protection>) {
    let context = (owner.to_owned(), protection);
    let storing = sql.durable_jobs.transact(&context, |txn, (owner, protection)| {
        Box::pin(async move { Protection::store(txn, owner, *protection) })
    });
    if let Err(error) = storing.await {
        tracing::debug!(%error, "cannot store the protection of a check of indexes");
    }
}
