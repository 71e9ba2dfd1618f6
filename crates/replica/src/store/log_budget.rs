//! Decides which Raft logs of a node are truncated.
//!
//! - CU4: while a member of a range is away, each replica keeps its log as long as that is smaller than the range.
//!   Followers do so too, because one of them may lead when the member returns. For a leader, a member is also
//!   away if its node is connected but its replica does not answer, as with a slow disk.
//! - CU5: all logs share one budget. Above it, the logs that are needed least are truncated first.
//!
//! Both rules change only costs: a follower whose entries are gone gets a snapshot. The log store enforces T13.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use base::{GroupId, NodeId};
use parking_lot::Mutex;
use storage::Health;

use super::Store;
use crate::replica::Replica;

base::threshold! {
    /// The size of all Raft logs of a node, above which it stops keeping entries for nodes that are away or slow.
    /// The logs also never get more than a third of the free disk space.
    BUDGET_BYTES: u64 = 8 << 30, Bytes "kv.raft_log.max_node_bytes",
        drawn (256 << 10)..=(4 << 20), settable 1 << 20..=1 << 42;
}

/// The nodes for which a store keeps its logs.
#[derive(Default)]
pub(super) struct AbsentNodes(Mutex<Absence>);

#[derive(Default)]
struct Absence {
    nodes: BTreeSet<NodeId>,
    /// These count only for the ranges in which they do not answer.
    connected: BTreeSet<NodeId>,
    /// The replicas there that need a snapshot anyway, because the log was truncated during their absence.
    abandoned: BTreeSet<(NodeId, GroupId)>,
}

/// Who still needs the applied entries of a log, in the order in which they lose them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NeededBy {
    Nobody,
    AbsentNode,
    LiveFollower,
}

impl Store {
    /// Sets the nodes that are away and may return, or have only just returned, and those that are `connected`.
    pub fn keep_logs_for(&self, nodes: BTreeSet<NodeId>, connected: BTreeSet<NodeId>) {
        let mut absence = self.0.absent_nodes.0.lock();
        absence.abandoned.retain(|(node, _)| nodes.contains(node));
        (absence.nodes, absence.connected) = (nodes, connected);
    }

    /// Truncates the logs that have grown too long. With `again` it looks at all long ones, and at the budget.
    pub(super) async fn truncate_logs(&self, again: bool) {
        let due = self.0.all_that(|replica| replica.has_long_log(again));
        for replica in &due {
            if self.is_log_kept(replica) {
                replica.postpone_truncation();
            } else {
                self.truncate_log(replica, false).await;
            }
        }
        if again {
            self.keep_log_budget(BUDGET_BYTES.get()).await;
        }
    }

    /// CU4: whether the log must stay as it is, for a node that is away.
    pub(super) fn is_log_kept(&self, replica: &Replica) -> bool {
        let shared = &self.0.shared;
        let is_small = |range_bytes: u64| {
            let bytes = replica.log_bytes();
            bytes <= shared.config.log_bytes_max || (bytes <= range_bytes && replica.may_keep_log())
        };
        !self.awaited_members(replica).is_empty()
            && self.size(replica.id()).is_ok_and(is_small)
            && shared.engines.log.health() == Health::Ok
    }

    /// The members of a range that are away, and may still catch up by this log.
    fn awaited_members(&self, replica: &Replica) -> BTreeSet<NodeId> {
        let (mut members, silent) = (replica.members(), replica.silent_followers());
        let absence = self.0.absent_nodes.0.lock();
        members.retain(|node| {
            let is_away =
                absence.nodes.contains(node) || silent.contains(node) && absence.connected.contains(node);
            is_away && !absence.abandoned.contains(&(*node, replica.id()))
        });
        members
    }

    async fn truncate_log(&self, replica: &Replica, ignores_followers: bool) {
        if replica.truncate(ignores_followers).await {
            let abandoned = self.awaited_members(replica).into_iter().map(|node| (node, replica.id()));
            self.0.absent_nodes.0.lock().abandoned.extend(abandoned);
        }
    }

    /// CU5. It frees a quarter of the budget too, so that the next look does not have to flush again.
    pub(crate) async fn keep_log_budget(&self, mut budget: u64) {
        let shared = &self.0.shared;
        let mut total: u64 =
            self.0.replicas.read().values().map(|replica| replica.purgeable_log_bytes()).sum();
        shared.metrics.log_retained_bytes.set(total as i64);
        if total > shared.config.log_bytes_flush
            && let Some(free_bytes) = shared.engines.log.stats().measured_free_bytes()
        {
            budget = budget.min(free_bytes / 3);
        }
        if total <= budget {
            return;
        }
        base::sometimes!("the logs of a node exceeded their budget");
        self.flush_for_logs().await;
        let mut logs = self.0.all_that(|replica| replica.purgeable_log_bytes() > 0);
        logs.sort_by_cached_key(|replica| (self.needed_by(replica), Reverse(replica.log_bytes())));
        // The first round takes nothing that a live follower needs.
        for (ignores_followers, aim) in [(false, budget / 4 * 3), (true, budget)] {
            for replica in &logs {
                if total <= aim {
                    break;
                }
                let before = replica.purgeable_log_bytes();
                self.truncate_log(replica, ignores_followers).await;
                total = total.saturating_sub(before.saturating_sub(replica.purgeable_log_bytes()));
            }
        }
    }

    fn needed_by(&self, replica: &Replica) -> NeededBy {
        if replica.is_log_needed() {
            NeededBy::LiveFollower
        } else if self.is_log_kept(replica) {
            NeededBy::AbsentNode
        } else {
            NeededBy::Nobody
        }
    }

    /// Makes all applied entries durable, so that they can be purged (T13).
    async fn flush_for_logs(&self) {
        let shared = &self.0.shared;
        shared.metrics.forced_flushes.inc();
        let data = shared.engines.data.clone();
        if let Err(error) = shared.env.run_blocking(move || data.sync()).await {
            tracing::warn!(%error, "cannot flush the data engine");
        }
    }
}
