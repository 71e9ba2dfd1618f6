//! The rounds of heartbeats of a node, and its answers to those of other nodes ([`crate::node_heartbeat`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::NodeId;
use tokio::task::JoinHandle;

use super::{Inner, RangeSelection, Shared, Store};
use crate::node_heartbeat::{NodeHeartbeat, NodeHeartbeatReply, RangeHeartbeat, Verdict};
use crate::planted::Bug;
use crate::replica::Replica;

base::threshold! {
    /// The ranges in one heartbeat between two nodes. A worker handles them without a pause.
    RANGES_MAX: usize = 1024, Count "raft.heartbeat_ranges", drawn 2..=16;
    /// On a node with more replicas, the quiescent ranges also send their rare heartbeats in one call for each node.
    SEPARATE_REPLICAS_MAX: usize = 128, Count "raft.separate_quiescent_replicas", drawn 0..=16;
}

/// A leader during one round.
struct Leader {
    replica: Arc<Replica>,
    has_fallen_back: AtomicBool,
    /// The answer of a follower that needs nothing more.
    expected: Verdict,
}

impl Leader {
    /// Sends heartbeats of Raft, at most once in a round: they go to all followers.
    async fn fall_back(&self) {
        let is_due = self.expected == Verdict::Quiescent || self.replica.is_ticking();
        if is_due && !self.has_fallen_back.swap(true, Ordering::Relaxed) {
            self.replica.tell_followers().await;
        }
    }
}

impl Store {
    /// Answers the heartbeats of the ranges that `leader` leads.
    pub fn receive_heartbeat(&self, leader: NodeId, heartbeat: &NodeHeartbeat) -> NodeHeartbeatReply {
        let verdicts = heartbeat.ranges.iter().map(|part| {
            let is_out = self.0.quarantined.read().contains_key(&part.range);
            let replica = self.0.get(part.range).filter(|_| !is_out);
            (part.range, replica.map_or(Verdict::Refused, |replica| replica.answer_heartbeat(leader, part)))
        });
        NodeHeartbeatReply {
            exceptions: verdicts.filter(|(_, verdict)| *verdict != Verdict::Promised).collect(),
        }
    }
}

impl Inner {
    /// One round for the awake ranges that are led here. It waits for no answer: that of a distant node takes longer than the
    /// pause between two rounds.
    pub(super) async fn send_heartbeats(&self) {
        self.start_round(self.among(RangeSelection::Active, Replica::is_ticking), Verdict::Promised).await;
    }

    /// Renews the leases of the quiescent ranges whose turn it is. One that gets none here sends heartbeats of Raft when it
    /// closes its timestamp.
    pub(super) async fn renew_quiescent(&self, leaders: &[Arc<Replica>]) {
        let replicas = self.replicas.read().len();
        if replicas > SEPARATE_REPLICAS_MAX.get() {
            let calls = self.start_round(leaders.to_vec(), Verdict::Quiescent).await;
            // The promises of the other nodes must still count after the wait for a silent one.
            drop(tokio::time::timeout(self.shared.config.lease / 2, futures::future::join_all(calls)).await);
        }
    }

    /// Returns the tasks of the calls.
    async fn start_round(&self, leaders: Vec<Arc<Replica>>, expected: Verdict) -> Vec<JoinHandle<()>> {
        let mut calls = Vec::new();
        let mut by_node: BTreeMap<NodeId, Vec<(RangeHeartbeat, Arc<Leader>)>> = BTreeMap::new();
        let mut unlisted = Vec::new();
        for replica in leaders {
            if expected == Verdict::Promised {
                replica.watch_quorum();
            }
            let leader = Arc::new(Leader { replica, has_fallen_back: AtomicBool::new(false), expected });
            let is_listed = leader.replica.list_heartbeats(|node, part| {
                let parts = by_node.entry(node).or_default();
                parts.push((part, leader.clone()));
                if parts.len() >= RANGES_MAX.get() {
                    calls.push(self.start_call(node, std::mem::take(parts)));
                }
            });
            if !is_listed {
                unlisted.push(leader);
            }
            tokio::task::consume_budget().await;
        }
        for (node, parts) in by_node.into_iter().filter(|(_, parts)| !parts.is_empty()) {
            calls.push(self.start_call(node, parts));
        }
        for leader in unlisted {
            leader.fall_back().await;
        }
        calls
    }

    fn start_call(&self, node: NodeId, parts: Vec<(RangeHeartbeat, Arc<Leader>)>) -> JoinHandle<()> {
        let shared = self.shared.clone();
        self.shared.env.spawn("node-heartbeat", async move {
            for leader in renew(&shared, node, parts).await {
                leader.fall_back().await;
            }
        })
    }
}

/// Renews leases with one call to `node`. Returns the leaders that must send heartbeats of Raft.
async fn renew(shared: &Shared, node: NodeId, parts: Vec<(RangeHeartbeat, Arc<Leader>)>) -> Vec<Arc<Leader>> {
    // LP4. All replicas of a node have the same clocks.
    let Some(sent) = parts.first().map(|(_, leader)| leader.replica.stamp()) else { return Vec::new() };
    let heartbeat = NodeHeartbeat { ranges: parts.iter().map(|(part, _)| *part).collect() };
    let calling = shared.transport.node_heartbeat(node, heartbeat);
    let reply = match tokio::time::timeout(shared.config.lease, calling).await {
        Ok(Some(reply)) => reply,
        _ if shared.bugs.has(Bug::SilenceRenewsLease) => NodeHeartbeatReply { exceptions: BTreeMap::new() },
        // The node is away or overloaded. A call for each range would only add to its load.
        _ => return Vec::new(),
    };
    let mut falling_back = Vec::new();
    for (part, leader) in parts {
        let verdict = reply.exceptions.get(&part.range).copied().unwrap_or(Verdict::Promised);
        let is_promised = verdict != Verdict::Refused || shared.bugs.has(Bug::RefusalRenewsLease);
        let is_done = is_promised && leader.replica.count_promise(node, part.term, sent);
        if !is_done || verdict != leader.expected {
            base::sometimes!("a heartbeat between two nodes was not enough for a range");
            tracing::debug!(%node, ?part, ?verdict, "a follower needs a heartbeat of Raft");
            falling_back.push(leader);
        }
    }
    falling_back
}
