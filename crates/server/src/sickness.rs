//! Keeps a node whose disk hangs or is full from holding up the others (docs/internals/sick-nodes.md).
//!
//! ```text
//!   pending writes, free space ──► Judge ──► condition in the pings ──► withdrawn: cut off, as if it were dead
//!   conditions of the peers ──────►  │
//!                                    └─────► leaderships move, sessions end
//! ```
//!
//! Only progress depends on this. Nothing here waits for the disk or for a timestamp, except the probe and the transfers
//! of a node that is merely full.

mod judge;
pub mod probe;
mod reads;
mod report;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use base::NodeId;
use base::metrics::Registry;
use gateway::Gateway;
use replica::{Disks, PendingWrites, Store, Voters};
use rpc::{Condition, Trouble};
use storage::Engine;

use self::judge::{Judge, Quorums, Signs, Verdict};
use self::reads::Reads;
use self::report::Report;
use crate::peers::Peers;
use crate::placement::successor::next_leader;

/// Time is counted in looks. So a process that was paused does not take the pause for a stall of its disk.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A node returns its replica leases long before it withdraws, so that no write waits for them.
const RETURN_LEASES_AFTER: Duration = Duration::from_secs(2);
/// How long a full node waits for its transfers before it withdraws all the same.
const TRANSFERS_WITHIN: Duration = Duration::from_secs(2);

/// Watches the disk of this node, and acts on what it finds.
pub struct Watchdog {
    /// The other nodes.
    pub peers: Peers,
    /// The replicas of this node.
    pub store: Store,
    /// The sessions of this node, once it has started.
    pub gateway: Arc<OnceLock<Weak<Gateway>>>,
    /// Counts the reads that have failed.
    pub data: Arc<dyn Engine>,
    /// Counts the syncs that have ended.
    pub log: Arc<dyn Engine>,
    /// The writes to the disk.
    pub writes: PendingWrites,
    /// Set by the [`probe`].
    pub is_full: Arc<AtomicBool>,
    /// Where the metrics are registered.
    pub metrics: Registry,
}

/// The other nodes at one look.
struct Others<'w> {
    watchdog: &'w Watchdog,
    /// Of those that answer pings.
    conditions: BTreeMap<NodeId, Condition>,
}

impl Watchdog {
    /// Runs until it is dropped.
    pub async fn run(self) {
        let (network, me) = (self.peers.network(), self.store.node());
        let (mut judge, mut report) = (Judge::default(), Report::new(me, &self.metrics));
        let (mut stalled_for, mut waited_after) = (Duration::ZERO, None);
        let (mut before, mut reads) = (Verdict::default(), Reads::new(self.data.io_errors()));
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let is_full = self.is_full.load(Ordering::Relaxed);
            // SN4: one write may wait for several syncs in a row. But a disk without space syncs, and takes no write.
            let syncs = (!is_full).then(|| self.log.device_syncs());
            let waits_after = self.writes.waiting_after().map(|writes| (writes, syncs));
            let is_stalled = waits_after.is_some() && waits_after == waited_after;
            stalled_for = if is_stalled { stalled_for + LOOK_EVERY } else { Duration::ZERO };
            waited_after = waits_after;
            let signs = Signs { stalled_for, is_full, is_rebuilding: !self.store.quarantined().is_empty() };
            let others = self.others();
            self.store.set_disks(others.disks(signs.is_full));
            self.store.set_bad_disk(is_full || stalled_for >= RETURN_LEASES_AFTER);
            let verdict = judge.look(LOOK_EVERY, signs, &others);
            if verdict.sheds_ranges {
                self.shed_ranges(&others).await;
            }
            network.set_condition(verdict.condition);
            self.treat_sessions(before, verdict);
            before = verdict;
            report.set_gauges(verdict.condition);
            // Caches may let the node go on applying entries. It would then keep its ranges, and fail each statement that
            // needs the disk.
            if reads.keep_failing(LOOK_EVERY, self.data.io_errors()) && others.can_all_go_on() {
                self.store.fail("reads of the data directory keep failing with input/output errors");
            }
            // The log may be on the same disk, and a line that waits for it must not keep the node from withdrawing.
            if !is_stalled || verdict.condition.is_withdrawn {
                report.log(me, verdict.condition);
                others.conditions.iter().for_each(|(node, condition)| report.log(*node, *condition));
            }
        }
    }

    fn others(&self) -> Others<'_> {
        let (network, me) = (self.peers.network(), self.store.node());
        let nodes = network.nodes().into_iter().map(|entry| entry.node).filter(|node| *node != me);
        let conditions = nodes.filter_map(|node| Some((node, network.condition_of(node)?))).collect();
        Others { watchdog: self, conditions }
    }

    /// A full disk still has its reserve, so the clients of these ranges need not wait for elections.
    async fn shed_ranges(&self, others: &Others<'_>) {
        let transferring = self.store.transfer_leaderships(|range| {
            self.store.voters(range.id).filter(|voters| voters.has_quorum(|node| others.can_write(node)))?;
            next_leader(self.peers.network(), range).filter(|node| others.can_write(*node))
        });
        let _timeout = tokio::time::timeout(TRANSFERS_WITHIN, transferring).await;
    }

    fn treat_sessions(&self, before: Verdict, now: Verdict) {
        let Some(gateway) = self.gateway.get().and_then(Weak::upgrade) else { return };
        let why = now.condition.sickness().filter(|_| now.condition.is_withdrawn);
        gateway.refuse_logins(why.map(|why| format!("node {} is sick: {why}", self.store.node().0)));
        if now.ends_sessions && !before.ends_sessions {
            base::sometimes!("a sick node left its ranges and its clients to the others");
            gateway.end_sessions();
        }
    }
}

impl Others<'_> {
    fn has(&self, node: NodeId, troubles: &[Option<Trouble>]) -> bool {
        self.conditions.get(&node).is_some_and(|other| troubles.contains(&other.trouble))
    }

    /// For all its ranges, if only slowly.
    fn is_healthy(&self, node: NodeId) -> bool {
        self.has(node, &[None, Some(Trouble::Slow)])
    }

    /// For all its ranges but those in quarantine, which the pings do not name.
    fn can_write(&self, node: NodeId) -> bool {
        self.is_healthy(node) || self.has(node, &[Some(Trouble::Rebuilding)])
    }

    /// A full node serves reads, and may be withdrawn only because it has not noticed yet that it is needed.
    fn is_prompt(&self, node: NodeId) -> bool {
        self.has(node, &[None, Some(Trouble::Full), Some(Trouble::Rebuilding)])
    }

    fn disks(&self, is_full_here: bool) -> Disks {
        let nodes = self.conditions.keys().copied();
        let with = |trouble| nodes.clone().filter(move |node| self.has(*node, &[Some(trouble)]));
        Disks {
            healthy: nodes.clone().filter(|node| self.is_healthy(*node)).collect(),
            rebuilding: with(Trouble::Rebuilding).collect(),
            full: with(Trouble::Full).chain(is_full_here.then(|| self.watchdog.store.node())).collect(),
        }
    }

    /// The voters of the ranges that this node votes in. A node without any is judged by a majority of all nodes.
    fn groups(&self) -> Vec<Voters> {
        let Watchdog { store, peers, .. } = self.watchdog;
        let all = store.all_voters().into_iter().map(|(_, voters)| voters);
        let groups: Vec<Voters> = all.filter(|voters| voters.contains(store.node())).collect();
        if groups.is_empty() { vec![Voters(vec![peers.members()])] } else { groups }
    }
}

impl Quorums for Others<'_> {
    fn is_any_node_prompt(&self) -> bool {
        self.conditions.keys().any(|node| self.is_prompt(*node))
    }

    fn can_any_go_on(&self) -> bool {
        self.groups().iter().any(|voters| voters.has_quorum(|node| self.is_prompt(node)))
    }

    fn can_all_go_on(&self) -> bool {
        self.groups().iter().all(|voters| voters.has_quorum(|node| self.is_healthy(node)))
    }
}
